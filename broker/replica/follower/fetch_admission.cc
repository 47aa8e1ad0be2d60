#include "broker/replica/follower/fetch_admission.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace pelton::broker {
namespace {

constexpr double kAssumedRecordBytes = 1024;

// The size of the replica's own records stands for that of the missing ones.
uint64_t bytes_of_next_response(const storage::Log& log, const FetchAdmission::Demand& demand) {
  const auto offsets = static_cast<double>(log.next_offset() - log.local_log_start_offset());
  const double record_bytes = offsets > 0 ? static_cast<double>(log.size_bytes()) / offsets : kAssumedRecordBytes;
  return static_cast<uint64_t>(std::min<double>(static_cast<double>(demand.lag) * record_bytes, demand.max_bytes));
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
  const bool lags = demand.lag > 0;
  const uint64_t bytes = lags ? bytes_of_next_response(log, demand) : last_bytes_;
  using enum storage::WriteClass;
  storage::WriteGate* gate = bytes > 0 ? log.write_gate(lags && !demand.awaited ? kCopy : kLive) : nullptr;
  const auto writer = std::bit_cast<uintptr_t>(this);
  delayed_ = gate != nullptr && !gate->admit(writer, bytes);
  if (delayed_) {
    gate->wait(writer, bytes, waiter_);
    return false;
  }
  if (gate != nullptr && lags) gate->expect(bytes);
  admitted_ = bytes > 0;
  return true;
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
