#include "tools/cli/rules/move_pace.h"

#include <algorithm>
#include <set>

namespace pelton::cli {
namespace {

// A throttled copy can pause for 11 s.
constexpr int64_t kPaceWindowMs = 12'000;

// Retention and compaction shrink a log, which hides its growth in that one interval.
uint64_t growth_between(uint64_t before, uint64_t after) { return after - std::min(before, after); }

}  // namespace

void MovePace::add(std::span<const CopySample> samples, int64_t now_ms) {
  const auto previous = std::exchange(copies_, {});
  if (previous.empty()) window_start_ms_ = now_ms;
  if (samples.size() != previous.size()) stall_.reset();
  for (const CopySample& sample : samples) {
    Growth& growth = copies_[{sample.partition, sample.target}];
    growth.last = sample;
    const auto found = previous.find({sample.partition, sample.target});
    if (found == previous.end() || found->second.last.source != sample.source) continue;
    const Growth& before = found->second;
    growth.arrived = before.arrived + growth_between(before.last.source_bytes, sample.source_bytes);
    growth.copied = before.copied + growth_between(before.last.copied_bytes, sample.copied_bytes);
  }
  if (now_ms - window_start_ms_ < kPaceWindowMs) return;
  stall_ = judge(static_cast<uint64_t>(now_ms - std::exchange(window_start_ms_, now_ms)));
  for (auto& [key, growth] : copies_) growth.arrived = growth.copied = 0;
}

// Apache Kafka also counts the in-sync followers against a leader's rate. The advice adds 50% to catch up with.
std::optional<MovePace::Stall> MovePace::judge(uint64_t window_ms) const {
  uint64_t arrived = 0, copied = 0, traffic = 0, busiest = 0;
  std::map<int32_t, uint64_t> sent, received;
  std::set<client::TopicPartition> counted;
  for (const auto& [key, growth] : copies_) {
    const CopySample& copy = growth.last;
    arrived += growth.arrived;
    copied += growth.copied;
    received[copy.target] += growth.arrived;
    if (counted.insert(copy.partition).second) {
      traffic += growth.arrived;
      sent[copy.source] += growth.arrived * copy.followers;
    }
    busiest = std::max({busiest, sent[copy.source], received[copy.target]});
  }
  if (copies_.empty() || copied > arrived + (arrived / 10)) return std::nullopt;
  return Stall{.traffic = traffic * 1000 / window_ms, .needed_rate = busiest * 1500 / window_ms};
}

}  // namespace pelton::cli
