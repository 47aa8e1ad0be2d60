// CatalogFreshness proves that the catalog of a cluster member has everything that was committed before some moment.
//
// A topic id that the catalog lacks belongs to a deleted topic, or to one that this broker has not heard of yet. The
// proof tells the two apart without a clock. It needs new metadata records, which idle controllers write every
// metadata.max.idle.interval.ms.
#pragma once

#include <atomic>
#include <cstdint>

namespace pelton::broker {

class CatalogFreshness {
 public:
  // Only kCatalogShard calls this. Every shard has applied the metadata below `applied_end`.
  void observe(int64_t high_watermark, int64_t applied_end) {
    if (applied_end < high_watermark_ || high_watermark <= high_watermark_) return;
    high_watermark_ = high_watermark;
    ++steps_;
  }

  // Any shard may call these two.
  [[nodiscard]] uint64_t now() const { return steps_; }
  [[nodiscard]] bool covers(uint64_t moment) const { return steps_ >= moment + kProvingSteps; }

 private:
  // The first two steps may come from a fetch that began before the moment, and the third from a deposed controller.
  // The fourth shows a later commit, and the fifth shows that it has been applied.
  static constexpr uint64_t kProvingSteps = 5;

  int64_t high_watermark_ = 0;
  std::atomic<uint64_t> steps_{0};
};

}  // namespace pelton::broker
