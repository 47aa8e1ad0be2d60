#include "broker/control/cluster/controller_outage.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

constexpr int64_t kFirstOutageWarningMs = 5'000;
constexpr int64_t kOutageWarningIntervalMs = 30'000;
constexpr size_t kMaxOutageAddresses = 16;

}  // namespace

void ControllerOutage::note(const std::string& address, const std::string& reason, uint64_t now_ns) {
  if (reasons_.empty()) {
    since_ns_ = now_ns;
    next_warning_ns_ = now_ns + ns_of_ms(kFirstOutageWarningMs);
  }
  if (reasons_.size() < kMaxOutageAddresses || reasons_.contains(address))
    reasons_[address] = printable(reason.contains(address) ? reason : fmt::format("{}: {}", address, reason));
  if (now_ns < next_warning_ns_) return;
  next_warning_ns_ = now_ns + ns_of_ms(kOutageWarningIntervalMs);
  warned_ = true;
  log_warn("No active controller for {} s: {}. Check that a majority of the controllers is running and reachable",
           (now_ns - since_ns_) / ns_of_ms(1'000), reasons());
}

void ControllerOutage::end(uint64_t now_ns) {
  reasons_.clear();
  if (std::exchange(warned_, false))
    log_info("Reached an active controller after {} s", (now_ns - since_ns_) / ns_of_ms(1'000));
}

std::string ControllerOutage::reasons() const {
  std::string text;
  for (const auto& [address, reason] : reasons_) text.append(text.empty() ? "" : "; ").append(reason);
  return text;
}

}  // namespace pelton::broker
