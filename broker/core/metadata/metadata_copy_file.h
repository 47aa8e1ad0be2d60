// The file in which a broker of a cluster keeps its copy of the metadata (docs/design/membership.md#the-metadata-copy).
//
// It is a sequence of entries with big-endian fields:
//
//   0 CRC-32C of the rest u32 | 4 payload size u32 | 8 end offset i64 | 16 epoch i32 | 20 batch CRC i64 | 28 payload
//
// The first payload is "pelton-metadata-copy 1 <cluster id>". Every other one is empty or a record batch: first those
// of a snapshot, and then the batches of the controllers' log that have changed the metadata since. An entry with an
// end offset above 0 completes the state at that position. A reader stops at the first invalid entry.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/metadata/replay.h"
#include "reactor/base/bytes.h"
#include "reactor/core/file_system.h"

namespace pelton::broker {

// The end of a batch or snapshot in the metadata log. Two histories can have the same offsets and epochs, so the CRC,
// which covers a timestamp, identifies the batch.
struct MetadataPosition {
  int64_t end_offset = 0;
  int32_t epoch = 0;
  int64_t batch_crc = -1;  // It is -1 for a snapshot.

  friend auto operator<=>(const MetadataPosition&, const MetadataPosition&) = default;
};

// Returns the first entry of a file.
std::vector<uint8_t> metadata_copy_header(std::string_view cluster_id);
void add_metadata_copy_entry(std::vector<uint8_t>& out, Bytes payload, MetadataPosition completed = {});

struct MetadataCopyInfo {
  MetadataPosition position;
  bool invalid_tail = false;
};

// Fails unless the file has a complete state of this cluster. It replays the file into `state` unless that is null. The
// call blocks.
Result<MetadataCopyInfo, std::string> read_metadata_copy(FileSystem& files, const std::string& path,
                                                         std::string_view cluster_id, CatalogReplay* state);

// Writes to a file that only its owner may read, because metadata contains credentials. Position 0 replaces the file.
// The call blocks.
Status write_private_file(FileSystem& files, const std::string& path, uint64_t position, Bytes bytes, bool sync);

}  // namespace pelton::broker
