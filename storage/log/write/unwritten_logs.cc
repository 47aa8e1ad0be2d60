#include "storage/log/write/unwritten_logs.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

constexpr uint64_t kExpectedFadeDivisor = 8;

}  // namespace

// Writes to the page cache go on after the device has stopped, so they do not outweigh silent syncs.
bool UnwrittenLogs::is_disk_hung() const {
  const uint64_t silence_ns = std::max(health_.activity(DiskQueue::kSyncs).silence_ns(loop_.now_ns()),
                                       health_.activity(patience::kBound).silence_ns(loop_.now_ns()));
  return silence_ns >= patience::kBound.silent_ns() + budget_.drain_ns();
}

// If the whole disk hangs, its health shows that one check earlier.
void UnwrittenLogs::set(UnwrittenShare& share, uint64_t bytes, bool written) {
  const uint64_t before = std::exchange(share.bytes, bytes);
  if (bytes == before) return;
  if (share.is_linked()) {
    bytes_ -= before;
    --logs_;
  }
  if (before == 0 || bytes < before) {
    share.unlink();
    share.stuck_ns = loop_.now_ns() + patience::kBound.silent_ns() +
                     budget_.drain_ns(budget_.unwritten_bytes() + bytes) + WriteBudget::kMaxHorizonNs;
    if (bytes > 0) shares_.push_back(share);
  }
  if (share.is_linked()) {
    bytes_ += bytes;
    ++logs_;
  }
  if (bytes > before) expected_bytes_ -= std::min(expected_bytes_, bytes - before);
  if (bytes < before && !std::exchange(share.may_be_clean, false) && written && published_bytes_ > 0)
    written_bytes_ += before - bytes;
  publish();
}

void UnwrittenLogs::expect(uint64_t bytes) {
  expected_bytes_ += bytes;
  publish();
}

bool UnwrittenLogs::fade_expected() {
  expected_bytes_ -= (expected_bytes_ + kExpectedFadeDivisor - 1) / kExpectedFadeDivisor;
  publish();
  return expected_bytes_ > 0;
}

void UnwrittenLogs::publish() {
  const uint64_t unit = budget_.min_bound() / WriteBudget::kUnits;
  const uint64_t total = bytes_ + expected_bytes_;
  if (total >= published_bytes_ && total < published_bytes_ + unit && written_bytes_ < unit) return;
  const uint64_t bytes = total / unit * unit;
  const uint64_t logs = bytes > 0 ? logs_ : 0;
  budget_.report_logs(std::exchange(published_logs_, logs), logs);
  budget_.report(kind_, std::exchange(published_bytes_, bytes), bytes, std::exchange(written_bytes_, 0),
                 loop_.now_ns());
  if (bytes > 0 && !check_.active()) loop_.timers().start(check_, loop_.now_ns() + WriteBudget::kMaxHorizonNs);
}

void UnwrittenLogs::drop_stuck_logs() {
  const uint64_t now_ns = loop_.now_ns();
  while (!shares_.empty() && shares_.front().stuck_ns <= now_ns && !is_disk_hung()) {
    bytes_ -= shares_.front().bytes;
    --logs_;
    shares_.pop_front();
  }
  publish();
  if (published_bytes_ > 0) loop_.timers().start(check_, now_ns + WriteBudget::kMaxHorizonNs);
}

}  // namespace pelton::storage
