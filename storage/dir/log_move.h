// LogMove moves a live log to another log directory (docs/design/replicas.md#moving-a-log).
//
// The files are copied byte for byte, so the Log object, its positions and its waiters all stay valid. For the last
// pass and the renames the log is frozen: it accepts appends and serves reads, but writes nothing.
//
// The log's shard owns the object, and runs one operation of it at a time. The log must outlive the object, and must
// not be compacted from the first copy() on.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "storage/dir/log_copy.h"
#include "storage/dir/log_dir.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::storage {

class PacedFiles;

class LogMove {
 public:
  // The callback may destroy the move. After an error, the move cannot be continued.
  using Done = std::function<void(Status outcome)>;

  // Creates the -future directory in the background. A startup that finds it knows of the move.
  LogMove(Log& log, TopicPartition id, LogDir& target);
  LogMove(const LogMove&) = delete;
  LogMove& operator=(const LogMove&) = delete;
  // Lets the log continue and deletes the copy. While finish() is in progress, only the shard's teardown may do that.
  ~LogMove();

  // Returns whether the name of the copy can hold the whole topic name.
  static bool has_future_name(const TopicPartition& id);
  // Returns the names of the -future directories that were in `home` when it was opened.
  static const std::vector<std::string>& copies_at_startup(const LogDir& home);
  // Deletes a copy in the background.
  static void delete_copy(ShardStorage& storage, LogDir& home, const TopicPartition& id, const std::string& path);

  // Returns false while the log has no files, or is changing its segments.
  [[nodiscard]] bool can_copy() const;
  // Returns false until the first sync of a new log. Copying must wait for that, because startup takes a copy without
  // its source as evidence of lost records.
  [[nodiscard]] bool source_is_durable() const;
  void copy(uint64_t max_bytes, Done done);
  // Reports what is left to the schedulers of both disks. Call it regularly, because the log may grow while it waits.
  void report_backlog();
  // Starts to freeze the log. Returns false if the copy is out of date or retention is renaming segments.
  bool freeze();
  // Returns whether nothing of the frozen log is in flight or in the journal. Poll it, and then call finish() at once.
  bool drained();
  // Copies the rest and switches the log over. Log::home() tells whether it has moved. An error after the commit fails
  // the log, and the next startup completes the move. The caller erases the traces in the other directory (LogRemoval).
  void finish(int64_t high_watermark, Done done);
  // Leaves the copy in place for the next startup.
  void keep_copy() { keep_copy_ = true; }

  [[nodiscard]] LogDir& source() const { return source_; }
  [[nodiscard]] LogDir& target() const { return target_; }
  [[nodiscard]] const LogCopy::Progress& progress() const { return progress_; }

 private:
  enum class Reached : uint8_t { kNothing, kSourceRenamed, kCommitted };

  [[nodiscard]] LogCopy::Pass next_pass() const;
  [[nodiscard]] std::string pass_queue() const;
  [[nodiscard]] std::string final_path() const;
  [[nodiscard]] std::string deleted_path() const;
  Status copy_rest(FileSystem& files, const LogCopy::Pass& pass, const PartitionCheckpoint& line);
  void on_rest_copied(Status outcome);
  Status rename_directories(FileSystem& files);
  void on_renamed(Status outcome);
  void switch_log();
  void thaw();

  Log::Parts& log_;
  TopicPartition id_;
  LogDir& source_;
  LogDir& target_;
  std::string source_path_;
  std::string future_name_;
  std::string future_path_;
  std::shared_ptr<LogCopy> copy_;      // A pass may outlive the move.
  std::shared_ptr<PacedFiles> paced_;  // All passes except the last use it.
  LogCopy::Progress progress_;
  std::list<DiskBacklog> backlogs_;  // There is one for each disk.
  uint32_t truncations_;             // The copy is from the log as it was after this many truncations.
  int64_t direct_until_ = 0;         // JournalState::direct_until gets this value back when the log thaws.
  bool holds_syncs_ = false;
  bool keep_copy_ = false;
  Reached reached_ = Reached::kNothing;
  Done finished_;
};

}  // namespace pelton::storage
