#include "storage/file/shared_sync.h"

#include "reactor/base/log.h"

namespace pelton::storage {

bool SharedSync::sync(std::span<std::vector<SyncPath>> lists, size_t queued) {
  size_t paths = queued;
  for (const std::vector<SyncPath>& list : lists) paths += list.size();
  if (!may_replace(paths) || !file_system_->worthwhile(paths)) return false;
  // The name of a new partition is an entry of the log directory.
  const SyncPath root{.path = directory_, .is_directory = true};
  if (!file_system_->covers({&root, 1}).front()) return false;
  std::vector<bool> covered;
  std::vector<SyncPath*> segments;  // The other files can be rebuilt, or their damage is detected.
  for (std::vector<SyncPath>& list : lists) {
    const std::vector<bool> of_list = file_system_->covers(list);
    covered.insert(covered.end(), of_list.begin(), of_list.end());
    for (size_t i = 0; i < list.size(); ++i) {
      if (of_list[i] && !list[i].is_directory && list[i].path.ends_with(".log")) segments.push_back(&list[i]);
    }
  }
  if (!file_system_->write_back(segments) || !join_or_run()) return false;
  size_t index = 0;
  for (std::vector<SyncPath>& list : lists) {
    for (SyncPath& each : std::exchange(list, {})) {
      if (!covered[index++] || each.failure != 0) list.push_back(std::move(each));
    }
  }
  return true;
}

// A sync that another thread has started after this call began covers the caller's writes too.
bool SharedSync::join_or_run() {
  const uint64_t started_before = started_;
  const std::scoped_lock lock(running_);
  if (failed_ || started_ != started_before) return !failed_;
  ++started_;
  if (const Status synced = file_system_->run(); !synced) {
    failed_ = true;
    log_warn(
        "Syncing the file system of {} failed: {}. The error may belong to another program's file, so each file is "
        "synced by itself until the next restart. Check the disk",
        directory_, to_string(synced.error()));
  }
  return !failed_;
}

}  // namespace pelton::storage
