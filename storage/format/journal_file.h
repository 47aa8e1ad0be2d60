// The file format of a commit journal (docs/design/journal.md). Integers are big-endian.
//
// The file consists of 4 KiB blocks. Blocks 0 and 1 are control blocks, which are written in turn, so that a torn write
// leaves the other one intact. The rest is a ring of rounds. A round starts at a block boundary and is padded with
// zeros. The reader finds rounds by scanning, so the writer may wrap or extend the ring at any block.
//
//   Control block  uint32 CRC-32C of the rest of the block, "PJCB", uint16 version (5), journal ID (16 bytes),
//                  uint64 generation, int64 Apache Kafka's broker epoch, uint64 first live sequence, uint64 first void
//                  sequence, uint16 count, and for each kept log: uint64 log key, uint64 its first live sequence.
//                  Version 6 is written only for more than 250 kept logs. Its count is 0, and is followed by the uint64
//                  position, the uint32 count and the uint32 CRC-32C of a kept list.
//   Kept list      The two fields of each kept log, padded with zeros. It takes whole blocks that no live round
//                  has, and is durable before a control block refers to it.
//   Round          uint32 CRC-32C of the rest without the padding, "PJRD", journal ID, uint64 sequence,
//                  uint32 length including this header, uint64 the first sequence that had not been acknowledged when
//                  this round started, and entries.
//   Entry          Topic ID (16 bytes), int64 base offset of the segment, uint32 position in the segment,
//                  uint32 length of the batches, uint8 length of the name, the partition directory's name, and batches.
//                  The top bit of the position is set if the entry begins a segment whose name may not be durable. The
//                  top bit of the length is set as well if the same holds for the partition's directory.
//   Release        It takes the place of an entry: uint64 log key, 8 zeros, int64 offset and 9 zeros. The log's earlier
//                  entries that end at or below the offset are no longer live.
//
// Pelton 0.6.0 wrote versions 3 and 4, with one round at a time. They lack the void and the acknowledged sequence.
// Versions 1 and 2, from Pelton 0.5.0, also lack the two bits and releases.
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
inline constexpr size_t kJournalRoundHeader = 44;
inline constexpr uint16_t kJournalVersion = 5;
inline constexpr size_t kJournalReleaseBytes = 33;
inline constexpr size_t kMaxJournalRoundBytes = size_t{1} << 20;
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

  uint64_t end() const { return position + length; }
};

struct JournalControl {
  Uuid id;
  uint64_t generation = 0;   // The control block with the higher generation applies.
  int64_t kafka_epoch = -1;  // The epoch of Apache Kafka's registration at the writer's startup, or -1.
  uint64_t live_from = 0;
  uint64_t void_from = UINT64_MAX;  // This round was never acknowledged, so neither it nor a later one counts.
  std::vector<KeptLog> kept;
  JournalExtent kept_list;             // It is empty if the kept logs fit into the control block.
  uint16_t version = kJournalVersion;  // With a kept list, the file has the version after this one.

  // Returns whether the rounds of this version may have been written at the same time.
  [[nodiscard]] bool overlaps() const { return version >= kJournalVersion; }
  [[nodiscard]] size_t round_header_size() const { return kJournalRoundHeader - (overlaps() ? 0 : sizeof(uint64_t)); }
  uint64_t position() const { return generation % 2 * kJournalBlock; }
};

// The files that a replay may have to create for an entry. Each value includes the earlier ones.
enum class JournalBegins : uint8_t { kNothing, kSegment, kLog };

// Where the batches of an entry belong.
struct JournalTarget {
  Uuid topic_id;
  std::string_view directory_name;
  int64_t segment_base = 0;
  uint32_t position = 0;
  JournalBegins begins = JournalBegins::kNothing;
};

struct JournalRelease {
  uint64_t key = 0;
  int64_t offset = 0;
};

struct JournalRoundHeader {
  Uuid id;
  uint64_t sequence = 0;
  uint32_t length = 0;
  uint64_t acknowledged_end = 0;  // The rounds before this one had been acknowledged.
};

// Returns the place for the kept list of the control block that follows one with the list `current`. The two lists do
// not overlap, so a torn write leaves the current one intact. The place is at or after `rounds_end`.
JournalExtent place_kept_list(size_t kept_logs, JournalExtent current, uint64_t rounds_end);
// `into` must have the length that place_kept_list() has returned.
void encode_kept_list(const std::vector<KeptLog>& kept, MutableBytes into);
void encode_journal_control(const JournalControl& control, MutableBytes block);
size_t journal_entry_header_size(std::string_view directory_name);
// Returns the place for the batches, which follows the header.
uint8_t* encode_journal_entry_header(const JournalTarget& target, uint32_t batch_bytes, uint8_t* into);
// Writes kJournalReleaseBytes.
void encode_journal_release(JournalRelease release, uint8_t* into);
constexpr size_t padded_round_size(size_t length) {
  return (length + kJournalBlock - 1) / kJournalBlock * kJournalBlock;
}
// Fills in the header and the padding of a round.
void seal_journal_round(const JournalRoundHeader& header, uint8_t* round);

struct JournalEntry {
  JournalTarget target;
  uint64_t sequence = 0;
  int64_t base_offset = 0;
  int64_t next_offset = 0;
  Bytes batches;  // These are whole batches with consecutive offsets.
};

// A control block whose kept list, if it has one, has not been read yet.
struct JournalControlBlock {
  JournalControl control;
  uint32_t listed_logs = 0;
  uint32_t list_crc = 0;
};

// These functions serve JournalReader, and check all that they read.

// Returns nothing for a damaged block. Fails with ENOTSUP if a newer release has written it.
Result<std::optional<JournalControlBlock>> parse_journal_control(Bytes block);
// Fills in the kept logs, and returns whether `list` is intact.
bool parse_kept_list(Bytes list, JournalControlBlock& block);
// `header` has kJournalRoundHeader bytes.
std::optional<JournalRoundHeader> parse_round_header(Bytes header, const JournalControl& control);
bool is_intact_round(Bytes round);
// These two remove one item from the front of `rest`. The first one leaves `rest` as it is if that is no release.
std::optional<JournalRelease> take_journal_release(Bytes& rest);
std::optional<JournalEntry> take_journal_entry(Bytes& rest);

}  // namespace pelton::storage
