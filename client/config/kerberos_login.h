// KerberosLogin: the Kerberos identity of a client, and the thread that makes all its calls to MIT Kerberos.
//
// Any thread may use it, and only the destructor can wait. The thread starts with the first login, and renews the
// tickets between logins. Callers poll for results, so the thread never touches an event loop. A second thread serves
// the logins that have a service ticket already, so that they do not wait for a silent KDC.
#pragma once

#include <pthread.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "proto/kerberos/login_options.h"
#include "reactor/base/result.h"

namespace pelton::client::detail {

struct KerberosSettings {
  // `service_name` is the value of sasl.kerberos.service.name, which the entry can supply instead.
  static Result<KerberosSettings, std::string> from_jaas(const proto::sasl::JaasEntry& entry, std::string service_name);
  bool operator==(const KerberosSettings&) const = default;

  proto::kerberos::LoginOptions login;
  std::string service_name;
};

struct KerberosMessage {
  std::string bytes;
  bool is_last = false;
};

class KerberosLogin {
 public:
  using ExchangeId = uint64_t;
  using Outcome = Result<KerberosMessage, std::string>;

  // A request to the KDC cannot be cancelled, so the destructor detaches the thread after `max_close_wait`. Waiting
  // keeps exit() from finalizing the library while the thread releases its tickets.
  KerberosLogin(KerberosSettings settings, std::chrono::seconds max_close_wait);
  KerberosLogin(const KerberosLogin&) = delete;
  KerberosLogin& operator=(const KerberosLogin&) = delete;
  ~KerberosLogin();

  // Requests the first message of a login to `host`. The caller must end() the exchange.
  ExchangeId begin(std::string host);
  // Requests the message that responds to the broker's challenge.
  void submit(ExchangeId id, std::string challenge);
  // Returns the requested message once it is ready. An error may contain unprintable text.
  std::optional<Outcome> poll(ExchangeId id);
  void end(ExchangeId id);
  // Returns a text once if the client logs in as another principal than configured. It may be unprintable.
  std::string take_warning();
  // Reports that a broker has rejected a ticket, for example because its key has changed.
  void distrust_tickets();

 private:
  struct Shared;

  int start_thread();

  const std::shared_ptr<Shared> shared_;
  const std::chrono::seconds max_close_wait_;
  std::optional<pthread_t> thread_;  // The mutex of shared_ guards it.
};

}  // namespace pelton::client::detail
