// Builds record batches for the consumer's tests. The value of each record is its offset as text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "proto/records/batch_builder.h"

namespace pelton::client::test {

using Log = std::vector<uint8_t>;
using Offsets = std::vector<int64_t>;

inline void add_batch(Log& log, const proto::BatchOptions& options, int32_t count) {
  proto::BatchBuilder builder(options);
  for (int32_t i = 0; i < count; ++i) {
    builder.append(1000 + i, std::nullopt, as_bytes(std::to_string(options.base_offset + i)));
  }
  CHECK(builder.build(log).has_value());
}

inline Offsets offset_range(int64_t first, int64_t end) {
  Offsets offsets(static_cast<size_t>(end - first));
  std::iota(offsets.begin(), offsets.end(), first);
  return offsets;
}

}  // namespace pelton::client::test
