// Writes the journal entries of one partition back into its segment files, before the log is loaded.
//
// The batches in a segment decide. An entry fills only what is missing or invalid, at the place where the valid batches
// reach its offset. A valid batch is never replaced by another. Loading then rebuilds indexes and producer state, as it
// does for every batch above the recovery point.
//
// A missing segment is created only for an entry that begins it, and only where the previous segment ends.
//
// Bytes that give EIO contradict no entry, so an entry is written over them and after them.
//
// These functions block and keep no state. They hold about 1 MiB of entries in memory at a time.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/format/journal_file.h"

namespace pelton::storage {

// A journal entry that has been copied out of its file.
struct JournaledBatches {
  static JournaledBatches of(const JournalEntry& entry);
  // Appends the entry if it continues these batches, and returns whether it does.
  bool extend(const JournalEntry& entry);

  int64_t segment_base = 0;
  uint64_t position = 0;
  int64_t base_offset = 0;
  int64_t next_offset = 0;
  std::vector<uint8_t> bytes;
  JournalBegins begins = JournalBegins::kNothing;
};

// A live entry that is still in its journal file.
struct StoredEntry {
  int64_t base_offset = 0;
  uint32_t position = 0;
  uint32_t length = 0;
  uint32_t crc = 0;   // The CRC-32C of those bytes when their round was checked.
  uint16_t file = 0;  // An index into StoredEntries::journals.
  JournalBegins begins = JournalBegins::kNothing;
};

// The entries of one partition, sorted by offset.
struct StoredEntries {
  std::span<const std::string> journals;
  std::span<const StoredEntry> entries;
  const JournaledBatches* in_memory = nullptr;  // If it is set, these batches are the only entry.
};

struct RestoreOutcome {
  enum class Kind {
    kRestored,    // The segments have all entries that are not below the oldest segment.
    kSuperseded,  // Software that ignores the journal has continued or compacted the log.
    kDamaged,     // Records before an entry are missing.
    kFailed,      // A file operation has failed with `error`.
  };

  Kind kind = Kind::kRestored;
  SysError error;
  size_t done = 0;              // This many entries, from the first on, need nothing more than the sync.
  int64_t done_offset = 0;      // Those entries end here.
  uint64_t missing_bytes = 0;   // The segments lacked these bytes.
  std::vector<SyncPath> paths;  // The caller must sync these paths.
};

RestoreOutcome restore_entries(FileSystem& files, const std::string& directory, StoredEntries stored);

// Returns how many entries, from the first on, are in their segments or below the oldest one. It changes no file.
size_t count_present_entries(FileSystem& files, const std::string& directory, StoredEntries stored);

// Durably saves the batches in a file named *.cut in the partition's directory, and returns its path.
Result<std::string> keep_entries(FileSystem& files, const std::string& directory, StoredEntries stored);

}  // namespace pelton::storage
