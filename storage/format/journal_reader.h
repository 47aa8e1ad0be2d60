// JournalReader finds the live entries of a commit journal file (journal_file.h). It reads the file in pieces, and
// keeps only the places of the live rounds and their releases in memory.
//
// All methods block. No process may write the file meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/format/journal_file.h"

namespace pelton::storage {

struct JournalSummary {
  std::optional<JournalControl> control;  // It is missing if the creation of the file never finished.
  uint64_t size = 0;
  uint64_t next_sequence = 0;  // No round from this one on counts.
  // These blocks hold no round that is needed. The extents ascend, and the last one may be empty.
  std::vector<JournalExtent> unused;
  bool damaged = false;  // Something is unreadable that no crash explains.
};

class JournalReader {
 public:
  // Scans the whole file. Fails with ENOTSUP if a newer release has written it.
  static Result<JournalReader> open(FileSystem& files, const std::string& path);

  [[nodiscard]] const JournalSummary& summary() const { return summary_; }
  // Visits the live entries in the order in which they were written. The bytes of an entry last only for the call.
  Status for_each_entry(const std::function<void(const JournalEntry&)>& visit);
  // Also passes the encoded entry and its position in the file.
  Status for_each_stored_entry(const std::function<void(const JournalEntry&, Bytes stored, uint32_t position)>& visit);

 private:
  struct Round {
    uint64_t sequence = 0;
    uint32_t position = 0;
    uint32_t length = 0;
  };
  // This is the sequence of a round and a position in it.
  using Place = std::pair<uint64_t, size_t>;
  struct Release {
    Place place;
    int64_t offset = 0;
  };

  JournalReader(FileSystem& files, OpenFile file) : files_(&files), file_(std::move(file)) {}

  // The result is short at the end of the file, and lasts until the next call.
  Result<Bytes> read(uint64_t position, uint64_t length);
  Status read_control(uint64_t position);
  Status find_rounds(const JournalControl& control);
  void drop_unacknowledged(const JournalControl& control, uint64_t acknowledged_end);
  void note_releases(uint64_t sequence, Bytes round);
  [[nodiscard]] bool is_live(const JournalEntry& entry, Place place) const;

  FileSystem* files_;
  OpenFile file_;
  std::vector<uint8_t> piece_;
  uint64_t piece_position_ = 0;
  JournalSummary summary_;
  std::vector<Round> rounds_;
  size_t header_size_ = 0;
  // The key of these two is journal_key(). The first one has the first live sequence of each kept log.
  std::unordered_map<uint64_t, uint64_t> kept_;
  std::unordered_map<uint64_t, std::vector<Release>> releases_;
};

}  // namespace pelton::storage
