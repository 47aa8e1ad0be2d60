// A placeholder is a batch without records, producer or timestamp that represents lost offsets. `pelton-cli log repair`
// writes placeholders into segments, and a leader sends them to readers for offsets that have no batch.
//
// A gap marker is a placeholder for offsets that another replica may still have. Its base timestamp, which has no
// meaning without records, is -2. A follower stores it alone in a segment, so that it can repair the gap later.
//
// These functions are pure, and run on any thread.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/records/batch.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

// A placeholder covers at most this many offsets, so that it fits a follower's segment even after a gap.
inline constexpr int64_t kMaxPlaceholderOffsets = int64_t{1} << 30;

enum class PlaceholderKind : uint8_t { kLost, kGapMarker };

// The view needs only the header.
bool is_placeholder(const proto::BatchView& batch);
bool is_gap_marker(const proto::BatchView& batch);

// Returns the leader epoch for a batch that ends at `offset`. It is never negative, because Apache Kafka's followers
// refuse such a batch. Offsets before the first known epoch get 0, because a higher epoch than the true one would look
// like a truncation to consumers.
int32_t epoch_to_stamp(const LeaderEpochs& epochs, int64_t offset);

// Appends placeholders for the offsets from `first` up to `end`. Each leader epoch in that range gets its own.
void append_placeholders(int64_t first, int64_t end, const LeaderEpochs& epochs, std::vector<uint8_t>& out,
                         PlaceholderKind kind = PlaceholderKind::kLost);

// Returns a gap marker for the offsets of `marker` from `offset` on, or nothing unless `offset` splits that marker.
std::vector<uint8_t> rest_of_gap_marker(const proto::BatchView& marker, int64_t offset);

}  // namespace pelton::storage
