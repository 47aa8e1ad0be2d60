#include "storage/journal/round_depth.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// The depth falls if most of this many rounds were slow. Other work on the disk delays only some of them.
constexpr uint32_t kJudgedRounds = 16;
constexpr double kSlowFactor = 1.3;
constexpr uint64_t kMedianSteps = 16;
constexpr uint64_t kMaxPauseNs = 64'000'000'000;

}  // namespace

bool RoundDepth::admits(size_t in_flight, uint64_t now_ns) const {
  return in_flight == 0 || (in_flight < depth_ && due_ns_ <= now_ns + ((kMaxRounds - 1) * gap_ns_));
}

void RoundDepth::on_started(uint64_t now_ns) {
  due_ns_ = std::min(std::max(due_ns_, now_ns) + gap_ns_, now_ns + (kMaxRounds * gap_ns_));
}

void RoundDepth::on_ended(bool overlapped, uint64_t took_ns, uint64_t now_ns) {
  if (!overlapped || took_ns < usual_ns_ / 2) {
    const uint64_t step_ns = (usual_ns_ / kMedianSteps) + 1;
    usual_ns_ = usual_ns_ == 0 ? took_ns : std::clamp(took_ns, usual_ns_ - step_ns, usual_ns_ + step_ns);
  }
  if (depth_ == 1) return raise(now_ns);
  if (!overlapped) return;
  if (static_cast<double>(took_ns) > kSlowFactor * static_cast<double>(usual_ns_)) ++slow_;
  if (++judged_ < kJudgedRounds) return;
  judged_ = 0;
  const bool was_raised = std::exchange(raised_, false);
  if (std::exchange(slow_, 0) > kJudgedRounds / 2) {
    --depth_;
    raise_after_ns_ = now_ns + pause_ns_;
    pause_ns_ = std::min(2 * pause_ns_, kMaxPauseNs);
    return;
  }
  if (was_raised) pause_ns_ = kFirstPauseNs;
  raise(now_ns);
}

void RoundDepth::raise(uint64_t now_ns) {
  if (depth_ == kMaxRounds || now_ns < raise_after_ns_) return;
  ++depth_;
  raised_ = true;
}

}  // namespace pelton::storage
