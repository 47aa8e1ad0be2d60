#include "broker/replica/follower/fetch_admission.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace pelton::broker {
namespace {

storage::WriteGate* gate_for(storage::Log& log, const FetchAdmission::Demand& demand) {
  using enum storage::WriteClass;
  return log.write_gate(demand.lag_bytes > 0 && !demand.awaited ? kCopy : kLive);
}

}  // namespace

FetchAdmission::FetchAdmission(std::move_only_function<void()> resume)
    : waiter_([this, resume = std::move(resume)]() mutable {
        admitted_ = true;
        resume();
      }) {}

// A replica that keeps up may get nothing for a long time, so only the bytes of one that lags are counted in advance.
bool FetchAdmission::admit(storage::Log& log, const Demand& demand) {
  if (admitted_ || waiter_.is_linked()) return admitted_;
  const bool lags = demand.lag_bytes > 0;
  const uint64_t bytes = lags ? std::min<uint64_t>(demand.lag_bytes, demand.max_bytes) : last_bytes_;
  storage::WriteGate* gate = bytes > 0 ? gate_for(log, demand) : nullptr;
  delayed_ = false;
  if (gate != nullptr && !pass(*gate, bytes)) return false;
  if (gate != nullptr && lags) gate->expect(bytes);
  admitted_ = bytes > 0;
  return true;
}

// While a leader sends nothing, the disk drains and admits every replica. Their responses then arrive together.
bool FetchAdmission::accept(storage::Log& log, const Demand& demand, uint64_t bytes) {
  storage::WriteGate* gate = demand.lag_bytes > 0 && bytes > 0 && !waits() ? gate_for(log, demand) : nullptr;
  const uint64_t usual_excess = uint64_t{2} * std::max(demand.max_response_bytes, 0);
  return gate == nullptr || !gate->exceeds_bound_by(usual_excess) || pass(*gate, bytes);
}

bool FetchAdmission::pass(storage::WriteGate& gate, uint64_t bytes) {
  const auto writer = std::bit_cast<uintptr_t>(this);
  if (gate.admit(writer, bytes)) return true;
  gate.wait(writer, bytes, waiter_);
  admitted_ = false;
  delayed_ = true;
  return false;
}

void FetchAdmission::on_appended(uint64_t bytes) {
  last_bytes_ = bytes;
  admitted_ = false;
}

void FetchAdmission::reset() {
  waiter_.unlink();
  last_bytes_ = 0;
  admitted_ = delayed_ = false;
}

}  // namespace pelton::broker
