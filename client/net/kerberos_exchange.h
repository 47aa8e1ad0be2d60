// KerberosExchange: waits on the loop thread for the messages that KerberosLogin computes for one login.
//
// It may be destroyed at any time, also by its waiter.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/config/client_config.h"
#include "client/config/kerberos_login.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

class KerberosWaiter {
 public:
  virtual ~KerberosWaiter() = default;
  virtual void on_kerberos_message(Expected<KerberosMessage> message) = 0;
};

class KerberosExchange {
 public:
  // Requests the first message. `config` must outlive the exchange.
  KerberosExchange(Loop& loop, const ClientConfig& config, std::string host, KerberosWaiter& waiter);
  KerberosExchange(const KerberosExchange&) = delete;
  KerberosExchange& operator=(const KerberosExchange&) = delete;
  ~KerberosExchange();

  void respond_to(std::string_view challenge);

 private:
  void wait();
  void check();

  Loop& loop_;
  const ClientConfig& config_;
  KerberosLogin& login_;
  KerberosWaiter& waiter_;
  const KerberosLogin::ExchangeId id_;
  const int64_t limit_ms_;
  uint64_t requested_ns_;
  Timer timer_ = Timer::bind<&KerberosExchange::check>(this);
};

}  // namespace pelton::client::detail
