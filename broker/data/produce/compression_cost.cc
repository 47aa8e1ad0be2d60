#include "broker/data/produce/compression_cost.h"

#include <algorithm>
#include <array>
#include <span>

namespace pelton::broker {
namespace {

using proto::Codec;
using proto::CompressionLevels;

struct Step {
  int32_t up_to;  // this level
  uint64_t ns_per_byte;
};
constexpr std::array kGzip{Step{3, 25}, Step{6, 50}, Step{9, 100}};
constexpr std::array kLz4{Step{9, 25}, Step{17, 60}};
constexpr std::array kZstd{Step{5, 30}, Step{9, 60}, Step{12, 100}, Step{15, 300}, Step{22, 700}};
constexpr uint64_t kOtherNsPerByte = 5;

uint64_t ns_per_byte(std::span<const Step> steps, int32_t level) {
  auto step = std::ranges::find_if(steps, [&](const Step& each) { return level <= each.up_to; });
  return (step == steps.end() ? steps.back() : *step).ns_per_byte;
}

int32_t affordable(std::span<const Step> steps, int32_t level, size_t plain_bytes) {
  while (steps.size() > 1 && steps.back().ns_per_byte * plain_bytes > kMostCompressionNs)
    steps = steps.first(steps.size() - 1);
  return std::min(level, steps.back().up_to);
}

}  // namespace

uint64_t compression_ns(Codec codec, const CompressionLevels& levels, size_t plain_bytes) {
  switch (codec) {
    // -1 is gzip's own default, 6.
    case Codec::kGzip: return plain_bytes * ns_per_byte(kGzip, levels.gzip < 0 ? 6 : levels.gzip);
    case Codec::kLz4: return plain_bytes * ns_per_byte(kLz4, levels.lz4);
    case Codec::kZstd: return plain_bytes * ns_per_byte(kZstd, levels.zstd);
    default: return plain_bytes * kOtherNsPerByte;
  }
}

CompressionLevels affordable_levels(CompressionLevels levels, size_t plain_bytes) {
  levels.gzip = affordable(kGzip, levels.gzip, plain_bytes);
  levels.lz4 = affordable(kLz4, levels.lz4, plain_bytes);
  levels.zstd = affordable(kZstd, levels.zstd, plain_bytes);
  return levels;
}

}  // namespace pelton::broker
