#include "storage/journal/round_depth.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// The depth falls if most of this many rounds were slow. Other work on the disk delays only some of them.
constexpr uint32_t kJudgedRounds = 16;
constexpr double kSlowFactor = 1.3;
constexpr uint32_t kOverlapsPerSample = 128;
// The pause before the depth rises again doubles up to this time.
constexpr uint64_t kMaxDepthPauseNs = 60'000'000'000;

bool is_slower(uint64_t ns, uint64_t than_ns) {
  return static_cast<double>(ns) > kSlowFactor * static_cast<double>(than_ns);
}

}  // namespace

bool RoundDepth::admits(size_t in_flight, uint64_t now_ns) const {
  return in_flight == 0 ||
         (in_flight < depth_ && overlaps_left_ > 0 && due_ns_ <= now_ns + ((kMaxRounds - 1) * gap_ns_));
}

void RoundDepth::on_started(uint64_t now_ns) {
  due_ns_ = std::min(std::max(due_ns_, now_ns) + gap_ns_, now_ns + (kMaxRounds * gap_ns_));
}

// Other work on the disk may have slowed the earlier samples, which would make overlap look harmless.
void RoundDepth::note_lone_round(uint64_t took_ns) {
  lone_ns_[lone_rounds_++ % kSamples] = took_ns;
  std::array<uint64_t, kSamples> sorted = lone_ns_;
  std::ranges::sort(sorted);
  usual_ns_ = sorted[kSamples / 2];
  const bool is_settled = lone_rounds_ >= kSamples && !is_slower(usual_ns_, took_ns);
  overlaps_left_ = is_settled ? kOverlapsPerSample : 0;
}

void RoundDepth::on_ended(bool overlapped, uint64_t took_ns, uint64_t now_ns) {
  if (!overlapped) note_lone_round(took_ns);
  if (depth_ == 1) return raise(now_ns);
  if (!overlapped) return;
  if (overlaps_left_ > 0) --overlaps_left_;
  if (is_slower(took_ns, usual_ns_)) ++slow_;
  if (++judged_ < kJudgedRounds && slow_ <= kJudgedRounds / 2) return;
  judged_ = 0;
  const bool was_raised = std::exchange(raised_, false);
  if (std::exchange(slow_, 0) > kJudgedRounds / 2) {
    --depth_;
    raise_after_ns_ = now_ns + pause_ns_;
    pause_ns_ = std::min(2 * pause_ns_, kMaxDepthPauseNs);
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
