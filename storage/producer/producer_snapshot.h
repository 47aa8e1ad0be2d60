// Producer snapshots: the .snapshot files, producer state up to (not including) the offset in the name.
//
// Format version 1, big-endian: int16 version, uint32 CRC-32C of all that follows, int32 count, then per
// producer: int64 id, int16 epoch, int32 last sequence, int64 last offset, int32 offset delta of the last
// batch, int64 timestamp, int32 coordinator epoch, int64 first offset of the current transaction (-1).
// Pure functions, any shard.
//
// A producer has an entry for each of its last five batches, oldest first, so that a retry of any of them is still
// recognized. Apache Kafka and the first release load the entries into a map, and so keep the last one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/producer/producer_state.h"

namespace pelton::storage {

inline constexpr int16_t kSnapshotVersion = 1;
inline constexpr size_t kSnapshotEntryBytes = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8;
inline constexpr size_t kMaxSnapshotBytes = 1 << 30;

std::vector<uint8_t> encode_producer_snapshot(const ProducerState& state);
std::vector<uint8_t> encode_producer_snapshot(const ProducerMap& producers);
// nullopt when the bytes are no sound snapshot: recovery then takes an older one.
std::optional<ProducerState> decode_producer_snapshot(Bytes bytes);
// Makes the same check without building a state.
bool is_producer_snapshot(Bytes bytes);
// Replays a valid snapshot into `state`, oldest batch first, so that the state never holds more than it would keep.
void replay_producer_snapshot(Bytes bytes, ProducerState& state);

// Writes an encoded snapshot without a sync. Its checksum reveals a torn file, and recovery then uses an older one.
Status write_producer_snapshot(FileSystem& files, const std::string& path, Bytes snapshot);

}  // namespace pelton::storage
