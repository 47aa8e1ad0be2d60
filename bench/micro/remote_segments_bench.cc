// The time of a lookup at a random offset among a partition's remote segments, and the heap bytes of each segment.
#include <benchmark/benchmark.h>
#include <malloc.h>

#include <random>
#include <vector>

#include "reactor/base/check.h"
#include "storage/remote/remote_segments.h"

namespace pelton::storage {
namespace {

double heap_bytes() {
  const auto heap = mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd);
}

void remote_segment_lookup(benchmark::State& state) {
  constexpr int64_t kRecordsPerSegment = 1'000'000;
  constexpr int32_t kSegmentsPerEpoch = 100;
  std::mt19937_64 random(1);
  std::vector<LeaderEpochEntry> history;
  const double heap_before = heap_bytes();
  RemoteSegments segments;
  for (int32_t number = 0; number < state.range(0); ++number) {
    RemoteSegment segment;
    segment.id = Uuid::from_random(random(), random());
    segment.start_offset = number * kRecordsPerSegment;
    segment.end_offset = segment.start_offset + kRecordsPerSegment - 1;
    segment.epochs.push_back({number / kSegmentsPerEpoch, segment.start_offset});
    if (number % kSegmentsPerEpoch == 0) history.push_back(segment.epochs[0]);
    segments.apply(segment);
    segment.state = RemoteState::kCopyFinished;
    segments.apply(segment);
  }
  state.counters["bytes_per_segment"] = (heap_bytes() - heap_before) / static_cast<double>(state.range(0));
  std::uniform_int_distribution<int64_t> offsets(0, state.range(0) * kRecordsPerSegment - 1);
  for (auto _ : state) CHECK(segments.find(history, offsets(random)) != nullptr);
}
BENCHMARK(remote_segment_lookup)->Arg(10'000)->Arg(100'000);

}  // namespace
}  // namespace pelton::storage
