// LogRemoval erases every trace of a replica from a log directory, so that a later log of the same name, or even of the
// same topic id, starts clean. It never blocks the shard.
//
// Each log directory handles its removals in rounds:
// 1. The journal releases the entries of the logs, and their durable marks are set to 0.
// 2. Their checkpoint entries are removed, and the checkpoints and marks are synced.
// 3. Their directories are renamed, and the log directory is synced.
// A crash therefore leaves either nothing, or a log of which nothing more is expected. On a full disk, step 3 goes
// ahead because it frees space, and the round is repeated every second. LogDeletion::on_blocked reports each failure.
//
// One shard owns the object. A partition's name determines its shard, so no other shard uses these names.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "storage/dir/log_dir.h"

namespace pelton::storage {

class LogRemoval {
 public:
  // kKeepForRefill makes a stray that delete_refilled() can find. If there already is one, the files are deleted.
  // kKeepReassigned uses reassigned_directory_name(), or makes an ordinary stray if that name is taken.
  enum class Files : uint8_t { kDelete, kKeepAsStray, kKeepForRefill, kKeepReassigned, kGone };
  // Reports that a removal has ended. After an error, which comes from the disk, `home` may still hold traces.
  using Done = std::function<void(LogDir& home, const TopicPartition& id, Status outcome)>;

  LogRemoval(ShardStorage& storage, Done done);
  LogRemoval(const LogRemoval&) = delete;
  LogRemoval& operator=(const LogRemoval&) = delete;
  ~LogRemoval();

  // Destroys the log, which must have a home.
  void remove(std::unique_ptr<Log> log, const TopicPartition& id, Files files);
  // Erases the traces of a log that has moved out of `home`.
  void forget(LogDir& home, const TopicPartition& id, Uuid topic_id);
  // Keeps the broker epoch out of the clean-shutdown marker, because a replica was emptied and is not complete yet.
  static void withhold_broker_epoch(LogDir& home);
  // Deletes the files that kKeepForRefill has left in `home`, if there are any. Their -delete name has the topic id.
  void delete_refilled(LogDir& home, const TopicPartition& id, Uuid topic_id);
  // Returns the names of the -stray directories that were in `home` when it was opened.
  static const std::vector<std::string>& strays_at_startup(const LogDir& home);

  // Returns whether a removal of this name is in progress. No log may get the name meanwhile.
  [[nodiscard]] bool holds(const TopicPartition& id) const;
  // Returns whether a removal in progress has durably given its files the name for kKeepReassigned. They may then be
  // deleted, although the round still has to be repeated.
  [[nodiscard]] bool has_set_aside(const TopicPartition& id) const;
  // Repeats the rounds that have failed without waiting for their time, because the disk may have room now.
  void retry_now();
  [[nodiscard]] size_t size() const { return names_.size(); }
  // After this call, a round that fails is not repeated.
  void stop() { stopped_ = true; }
  [[nodiscard]] bool busy() const;

 private:
  struct Entry {
    TopicPartition id;
    Uuid topic_id;
    Files files = Files::kGone;
    int64_t delete_delay_ms = 0;
    uint64_t bytes = 0;
    bool set_aside = false;  // The files have the name for kKeepReassigned.
  };
  class Rounds;

  void add(LogDir& home, Entry entry);
  void finish(LogDir& home, const Entry& entry, Status outcome);
  static Status erase_offsets(FileSystem& files, LogDir& home, const std::deque<Entry>& entries);

  ShardStorage& storage_;
  Done done_;
  std::vector<std::unique_ptr<Rounds>> rounds_;  // There is at most one for each log directory.
  std::multiset<std::string> names_;
  std::set<std::string> set_aside_;
  bool stopped_ = false;
};

}  // namespace pelton::storage
