// Tickets: a client's ticket-granting ticket (TGT) and service tickets, in a private cache in memory.
//
// It belongs to one thread, requires a loaded library, and blocks on files and the KDC. It never writes to the user's
// ticket cache.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/kerberos/gss.h"
#include "proto/kerberos/keytab.h"
#include "proto/kerberos/login_options.h"

namespace pelton::proto::kerberos {

// Returns the library's message, preceded by the cause if that is a common one.
std::string explain_client_failure(const Failure& failure);

class Tickets {
 public:
  using Clock = std::chrono::steady_clock;

  explicit Tickets(LoginOptions options) : options_(std::move(options)) {}
  Tickets(const Tickets&) = delete;
  Tickets& operator=(const Tickets&) = delete;
  ~Tickets();

  // Gets a TGT unless there is a valid one.
  Result<Credential, std::string> credential();
  // Returns the tickets as they are. Any thread may call this once credential() has succeeded.
  [[nodiscard]] Result<Credential, std::string> current_credential() const;
  // Counts the replacements of the TGT, each of which drops the service tickets.
  [[nodiscard]] uint64_t generation() const { return generation_; }
  // Returns the realm that krb5.conf assigns to the host, or an empty text. credential() must have succeeded.
  [[nodiscard]] std::string realm_of(const std::string& host) const;
  // Returns "host@REALM" in the default realm, for the host and for its canonical name. The list is empty if krb5.conf
  // assigns a realm to the host, or if the default realm is the client's own. credential() must have succeeded.
  [[nodiscard]] std::vector<std::string> names_in_default_realm(const std::string& host) const;
  // Returns a text once if the tickets belong to another principal than the expected one, and else an empty text.
  std::string take_warning() { return std::exchange(warning_, {}); }
  // Makes the next login try to replace the tickets, because one was rejected.
  void distrust() { distrusted_ = true; }

  // Returns when refresh() is due, or nothing if there is no TGT to keep valid.
  [[nodiscard]] std::optional<Clock::time_point> next_refresh() const { return next_refresh_; }
  // Tries the ticket cache, the keytabs and a renewal, in this order. If they all fail, the tickets stay in use.
  void refresh();

 private:
  krb5_error_code open();
  krb5_error_code copy_from_cache();
  krb5_error_code copy_tgt(krb5_ccache source, krb5_principal owner);
  krb5_error_code request_with_keytab();
  krb5_error_code request_with_client_keytab();
  krb5_error_code request_tgt(const Keytab& keytab, krb5_principal client);
  krb5_error_code renew();
  krb5_error_code store(krb5_creds& tgt);
  void note_result(const std::string& source, krb5_error_code code);
  void check_identity(const std::string& source);
  [[nodiscard]] int64_t now_s() const;
  [[nodiscard]] bool wants_tgt() const { return distrusted_ || now_s() >= renew_at_s_; }

  const LoginOptions options_;
  Krb5Context context_;
  krb5_ccache cache_ = nullptr;
  krb5_principal client_ = nullptr;  // Without the option principal, the first TGT determines it.
  std::string cache_owner_;          // The principal of the user's ticket cache, even if its TGT has expired.
  bool identity_checked_ = false;
  std::string warning_;
  uint64_t generation_ = 0;
  int64_t renew_at_s_ = 0;
  int64_t expires_at_s_ = 0;
  bool renewable_ = false;
  bool distrusted_ = false;
  std::string failures_;  // It explains why the most recent refresh got no TGT.
  Clock::time_point earliest_refresh_;
  std::optional<Clock::time_point> next_refresh_;
};

}  // namespace pelton::proto::kerberos
