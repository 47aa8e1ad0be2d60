// The description of one copy of a log segment in the object store.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "reactor/base/uuid.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

struct RemotePartition {
  std::string topic;
  Uuid topic_id;
  int32_t index = 0;

  // Returns whether the index is in range, and the name has only the characters that a topic may have.
  [[nodiscard]] bool is_valid() const;

  friend bool operator==(const RemotePartition&, const RemotePartition&) = default;
};

// The values are those of Apache Kafka's records.
enum class RemoteState : uint8_t { kCopyStarted, kCopyFinished, kDeleteStarted, kDeleteFinished };

// The leader epochs of a log, as in LeaderEpochs::entries(). The last epoch has no end.
using EpochHistory = std::span<const LeaderEpochEntry>;

struct RemoteSegment {
  struct Offsets {
    int64_t first = 0;
    int64_t end = 0;  // It is exclusive. It is not above `first` if there are no offsets.
  };

  Uuid id;  // Every attempt to copy a segment has a new id.
  int64_t start_offset = 0;
  int64_t end_offset = 0;  // It is inclusive: the base offset of the next segment minus 1.
  int64_t max_timestamp_ms = -1;
  int64_t event_timestamp_ms = 0;  // It is the time of the last change of state.
  uint32_t size_bytes = 0;
  int32_t broker_id = -1;  // This broker made the last change of state.
  RemoteState state = RemoteState::kCopyStarted;
  bool txn_index_empty = false;
  std::vector<LeaderEpochEntry> epochs;  // The epochs ascend. Apache Kafka also lists some that have no records.
  std::vector<uint8_t> custom_metadata;  // Only the plug-in of Apache Kafka writes it.

  // Returns whether the numbers are in range and the epochs are in order. The decoders accept nothing else.
  [[nodiscard]] bool is_valid() const;
  // Returns the offsets that belong to epochs[position].
  [[nodiscard]] Offsets offsets_of(size_t position) const;
  // Returns the offset after the last record that also belongs to the history, or start_offset if there is none.
  // After an unclean election that can be less than end_offset + 1, and the rest must not be served.
  [[nodiscard]] int64_t shared_end(EpochHistory history) const;

  friend bool operator==(const RemoteSegment&, const RemoteSegment&) = default;
};

}  // namespace pelton::storage
