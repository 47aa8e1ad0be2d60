// What compressing takes, about: nanoseconds of a core for data that compresses like text. And the levels that keep
// one batch from having a helper thread for seconds: a batch may be 20 MiB when it is decompressed.
//
// A codec's working memory grows with the batch. At zstd level 22, matches are searched in the last 1 MiB.
//
// Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "proto/compression/compression.h"

namespace pelton::broker {

// A MiB at the highest level takes less, so that topics with the default max.message.bytes get the level they ask for.
inline constexpr uint64_t kMostCompressionNs = 750'000'000;

uint64_t compression_ns(proto::Codec codec, const proto::CompressionLevels& levels, size_t plain_bytes);
// The levels, or lower ones where so many bytes would take longer than kMostCompressionNs.
proto::CompressionLevels affordable_levels(proto::CompressionLevels levels, size_t plain_bytes);

}  // namespace pelton::broker
