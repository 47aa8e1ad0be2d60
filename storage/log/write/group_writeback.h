// GroupWriteback is the first half of a group commit (docs/design/group-commit.md). A file thread starts the writeback
// of all files that some syncs are going to cover, and waits for it. Those syncs then share one commit of the file
// system.
//
// The writeback makes nothing durable. Any error of its calls fails the log, because the log's sync might not see it.
// For the same reason, a sync never starts while a call on one of its files is in progress. After 0.1 s, all other
// syncs start.
//
// A group for which no client waits may use a SharedSync instead, because the kernel then merges the writes of many
// small files. A log that it has made durable needs no sync of its own. All members wait for that call.
//
// One shard owns the object, which must not be destroyed while running() is true.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

class GroupWriteback {
 public:
  static constexpr size_t kMaxLogs = 64;
  // A longer queue makes a SharedSync no more worthwhile.
  static constexpr size_t kMaxQueuedLogs = 2048;

  struct Options {
    bool joins_shards = false;  // The syncs also wait for the groups of other shards that are being written.
    size_t max_open_files = 1;
    bool may_share = false;
    size_t queued_logs = 0;  // Later groups bring these.
  };

  // Returns whether work for which no client waits may fill the disk's queue, as a SharedSync does.
  static bool takes_bursts(const DiskScheduler& disk);

  explicit GroupWriteback(DirectorySync& within) : within_(within) {}

  [[nodiscard]] bool running() const { return task_.done.pending(); }
  // Returns whether syncs wait for it that are not overdue.
  [[nodiscard]] bool holds_syncs() const { return overdue_.active(); }
  // The sync has been planned. It joins DirectorySync::ready when its files have been written.
  void add(FileSync& sync);
  void start(const Options& options);

 private:
  enum class State : uint8_t { kWaiting, kInCall, kLeft };
  struct Range {
    std::string path;
    uint64_t position = 0;
    uint64_t length = 0;
  };
  struct Member {
    FileSync* sync = nullptr;  // Only the shard uses it.
    std::vector<Range> ranges;
    std::vector<SyncPath> paths;  // These are all that the sync covers, if it may be shared.
    std::atomic<State> state{State::kLeft};
    // The file thread sets these two in a call.
    int32_t result = 0;
    bool is_shared = false;
  };
  using Call = Status (FileSystem::*)(FileFd file, uint64_t position, uint64_t length);

  static bool begin_call(Member& member);
  int32_t work(FileSystem& files);
  bool share_sync();
  void write_back(FileSystem& files);
  void on_done(int32_t result);
  void release_members();

  DirectorySync& within_;
  std::array<Member, kMaxLogs> members_;
  size_t size_ = 0;
  Options options_;
  DiskWatch::Operation operation_;
  Timer overdue_ = Timer::bind<&GroupWriteback::release_members>(this);
  FileTask task_ = FileTask::bind<&GroupWriteback::work, &GroupWriteback::on_done>(this);
};

}  // namespace pelton::storage
