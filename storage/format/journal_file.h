// The file format of a commit journal (docs/design/journal.md). Integers are big-endian.
//
// The file consists of 4 KiB blocks. Blocks 0 and 1 are control blocks, which are written in turn, so that a torn write
// leaves the other one intact. The rest is a ring of rounds. A round starts at a block boundary and is padded with
// zeros. The reader finds rounds by scanning, so the writer may wrap or extend the ring at any block.
//
//   Control block  uint32 CRC-32C of the rest of the block, "PJCB", uint16 version (1), journal ID (16 bytes),
//                  uint64 generation, int64 Apache Kafka's broker epoch, uint64 first live sequence, uint16 count,
//                  and for each kept log: uint64 log key, uint64 the first live sequence of that log.
//                  Version 2 is written only for more than 250 kept logs. Its count is 0, and is followed by the uint64
//                  position, the uint32 count and the uint32 CRC-32C of a kept list.
//   Kept list      The two fields of each kept log, padded with zeros. It starts at a block boundary after the live
//                  rounds, and is durable before a control block refers to it.
//   Round          uint32 CRC-32C of the rest without the padding, "PJRD", journal ID, uint64 sequence,
//                  uint32 length including this header, and entries.
//   Entry          Topic ID (16 bytes), int64 base offset of the segment, uint32 position in the segment,
//                  uint32 length of the batches, uint8 length of the name, the partition directory's name, and batches.
//
// The journal ID is random and never leaves the broker, so neither an earlier file nor a record's value can pass for a
// round. A round of an earlier lap has a sequence below the first live one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

inline constexpr size_t kJournalBlock = kDirectAlignment;
inline constexpr size_t kJournalRingStart = 2 * kJournalBlock;
inline constexpr size_t kJournalRoundHeader = 36;
inline constexpr size_t kMaxKeptLogsInControl = 250;
inline constexpr uint64_t kMinJournalBytes = uint64_t{32} << 10;
inline constexpr uint64_t kMaxJournalBytes = uint64_t{1} << 30;
// The rest of the largest file is left to the kept lists.
inline constexpr uint64_t kMaxJournalRingEnd = kMaxJournalBytes - (uint64_t{64} << 20);

// The name does not end in "-<number>", so no partition directory can have it.
std::string journal_file_name(uint64_t unique);
bool is_journal_file(std::string_view name);

// Identifies a partition of one incarnation of a topic.
uint64_t journal_key(Uuid topic_id, std::string_view directory_name);

// A log whose entries stay live although the entries of other logs in the same rounds do not.
struct KeptLog {
  uint64_t key = 0;
  uint64_t live_from = 0;
};

// A range of blocks in the file.
struct JournalExtent {
  uint64_t position = 0;
  uint64_t length = 0;
};

struct JournalControl {
  Uuid id;
  uint64_t generation = 0;   // The control block with the higher generation applies.
  int64_t kafka_epoch = -1;  // The epoch of Apache Kafka's registration at the writer's startup, or -1.
  uint64_t live_from = 0;
  std::vector<KeptLog> kept;
  JournalExtent kept_list;  // It is empty if the kept logs fit into the control block.

  uint64_t position() const { return generation % 2 * kJournalBlock; }
};

// Where the batches of an entry belong.
struct JournalTarget {
  Uuid topic_id;
  std::string_view directory_name;
  int64_t segment_base = 0;
  uint32_t position = 0;
};

// Returns the place for the kept list of the control block that follows one with the list `current`. The two lists do
// not overlap, so a torn write leaves the current one intact. No live round may lie after `rounds_end`.
JournalExtent place_kept_list(size_t kept_logs, JournalExtent current, uint64_t rounds_end);
// `into` must have the length that place_kept_list() has returned.
void encode_kept_list(const std::vector<KeptLog>& kept, MutableBytes into);
void encode_journal_control(const JournalControl& control, MutableBytes block);
size_t journal_entry_header_size(std::string_view directory_name);
// Returns the place for the batches, which follows the header.
uint8_t* encode_journal_entry_header(const JournalTarget& target, uint32_t batch_bytes, uint8_t* into);
constexpr size_t padded_round_size(size_t length) {
  return (length + kJournalBlock - 1) / kJournalBlock * kJournalBlock;
}
// Fills in the header and the padding of a round whose entries end at `length`.
void seal_journal_round(Uuid id, uint64_t sequence, uint8_t* round, size_t length);

struct JournalEntry {
  JournalTarget target;
  uint64_t sequence = 0;
  int64_t base_offset = 0;
  int64_t next_offset = 0;
  Bytes batches;  // These are whole batches with consecutive offsets.
};

struct JournalContents {
  std::optional<JournalControl> control;  // It is missing if the creation of the file never finished.
  std::vector<JournalEntry> entries;      // The live entries point into the parsed bytes.
  uint64_t next_sequence = 0;
  uint64_t rounds_end = kJournalRingStart;  // No round that has a live entry lies after this position.
  bool damaged = false;                     // Something other than the newest round is unreadable.
};

// Fails with ENOTSUP if a newer release has written the file.
Result<JournalContents> parse_journal(Bytes file);

}  // namespace pelton::storage
