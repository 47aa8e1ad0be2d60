// The records of __share_group_state in Apache Kafka's format, as values.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/coordinator/runtime/record_buffer.h"
#include "broker/core/shard/share_state_channel.h"
#include "proto/wire/arena.h"

namespace pelton::broker::share_state {

struct StateRecord {
  enum class Type : uint8_t {
    kSnapshot,
    kUpdate,  // It has only the changed ranges, and neither a state epoch nor timestamps.
    kTombstone,
    kUnknown,  // A later release has written it.
  };

  Type type = Type::kUnknown;
  share::ShareState state;
  int32_t snapshot_epoch = 0;
  int64_t create_ms = 0;
  int64_t write_ms = 0;  // It differs from create_ms in a snapshot that only repeats an idle state.
};

// Snapshot epochs are only informative, so they may start again.
inline int32_t next_epoch(int32_t snapshot_epoch) { return snapshot_epoch == INT32_MAX ? 0 : snapshot_epoch + 1; }

// Both functions reset the arena and use it as scratch memory.
void encode_record(const share::ShareKey& key, const StateRecord& record, proto::Arena& arena,
                   coordinator::RecordBuffer& out);
// Returns nullopt if the bytes are invalid.
std::optional<StateRecord> decode_record(Bytes key_bytes, std::optional<Bytes> value, proto::Arena& arena,
                                         share::ShareKey& key);

}  // namespace pelton::broker::share_state
