#include "client/net/kerberos_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {

KerberosExchange::KerberosExchange(Loop& loop, const ClientConfig& config, std::string host, KerberosWaiter& waiter)
    : loop_(loop),
      config_(config),
      login_(*config.sasl->kerberos),
      waiter_(waiter),
      id_(login_.begin(std::move(host))),
      limit_ms_(std::min(config.connection_setup_timeout_ms, config.request_timeout_ms / 2)),
      requested_ns_(loop.now_ns()) {
  wait();
}

KerberosExchange::~KerberosExchange() {
  if (timer_.active()) loop_.timers().cancel(timer_);
  login_.end(id_);
}

void KerberosExchange::respond_to(std::string_view challenge) {
  login_.submit(id_, std::string(challenge));
  requested_ns_ = loop_.now_ns();
  wait();
}

// Polling adds about 1/8 to the duration of a step.
void KerberosExchange::wait() {
  const uint64_t elapsed_ns = loop_.now_ns() - requested_ns_;
  loop_.timers().start(timer_, loop_.now_ns() + std::clamp(elapsed_ns / 8, ns_of_ms(1), ns_of_ms(100)));
}

void KerberosExchange::check() {
  if (std::optional<KerberosLogin::Outcome> outcome = login_.poll(id_)) {
    if (std::string warning = login_.take_warning(); !warning.empty()) config_.log(LogLevel::kWarn, printable(warning));
    if (*outcome) return waiter_.on_kerberos_message(std::move(**outcome));
    return waiter_.on_kerberos_message(Error(ErrorCode::kAuthentication, outcome->error()));
  }
  if (loop_.now_ns() - requested_ns_ < ns_of_ms(limit_ms_)) return wait();
  // The error is retriable, because a late ticket serves the next attempt.
  waiter_.on_kerberos_message(
      Error(ErrorCode::kTimedOut, fmt::format("the KDC is unreachable or slow: no ticket within {} ms", limit_ms_)));
}

}  // namespace pelton::client::detail
