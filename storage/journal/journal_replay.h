// Replays the commit journals that an earlier process has left, before any log directory is opened.
//
// The entries are written into the segments, the segments are synced, and the journals are removed. If the entries of a
// partition cannot be written, its journals stay with only those entries live. Every load of that partition then tries
// again, and fails until they are written or the operator accepts the loss.
//
// Only the places of the entries are held in memory. Each partition reads its own entries back when it is written.
//
// All methods block. The starting thread calls replay(), and afterwards any thread may call finish().
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "reactor/core/file_system.h"
#include "storage/format/durable_marks.h"
#include "storage/format/journal_file.h"
#include "storage/journal/journal_restore.h"

namespace pelton::storage {

class JournalReplay {
 public:
  struct Context {
    std::vector<std::string> log_directories;  // A partition may have been moved to any of them.
    int64_t kafka_epoch = -1;                  // The epoch of the broker's registration if Apache Kafka wrote it.
    // If it is null, entries are dropped when their partition's directory is gone.
    std::function<bool(Uuid topic_id)> topic_exists;
    // Only hidden files are left in the log directory. No log is begun in it, and its journals are set aside.
    bool emptied = false;
  };
  struct Fault {
    std::string text;
    SysError cause;
    // These journaled offsets do not connect to the log, and `accept_loss` would give them up.
    int64_t first_offset = 0;
    int64_t end_offset = 0;
  };

  // Replays the journals of one log directory. After an error, which is a message for the operator, the directory must
  // not be used.
  Result<void, std::string> replay(FileSystem& files, const std::string& directory, const Context& context);
  // Returns whether some partition still needs finish().
  bool unfinished() const { return !waiting_.empty(); }
  // Returns the durable marks of a log directory with such partitions. A full disk may have refused to store them.
  [[nodiscard]] std::span<const DurableMark> marks(const std::string& directory) const;
  // Call before loading the partition in `directory`. Returns the offset that the log must reach, or 0.
  Result<int64_t, Fault> finish(FileSystem& files, const std::string& directory, Uuid topic_id, bool accept_loss);
  // Durably drops the postponed entries of the partitions that are removed from this broker. Any thread may call it.
  Status discard(FileSystem& files, const std::function<bool(Uuid topic_id, const std::string& name)>& is_removed);

 private:
  struct Partition {
    Uuid topic_id;
    std::string name;
    std::vector<StoredEntry> entries;
    int64_t end_offset = 0;
    int sync_error = 0;  // A failed sync is never retried.
  };
  using Partitions = std::map<uint64_t, Partition>;  // The key is journal_key().
  struct File {
    uint16_t index = 0;                 // The file's path has this index in `paths_`.
    JournalControl control;             // Its kept logs are all the logs that have live entries in the file.
    bool set_aside = false;             // The file is renamed instead of being removed.
    std::vector<JournalExtent> unused;  // A kept list may be written into these blocks, or after the last of them.
  };
  class Pass;

  Status retire(FileSystem& files, File& file, const Partitions& waiting) const;

  std::mutex mutex_;
  Partitions waiting_;
  std::map<std::string, std::vector<DurableMark>> marks_;
  std::vector<std::string> paths_;  // These are all journals that have been read.
  std::vector<File> files_;         // These journals have entries of waiting partitions.
};

}  // namespace pelton::storage
