#include "storage/dir/old_copies.h"

#include <cerrno>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/log/core/shard_storage.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

std::string new_stray_path(ShardStorage& storage, const LogDir& home, const TopicPartition& id) {
  return home.path() + "/" + stray_directory_name(id, random_uuid(storage.loop.io()));
}

// Moves the *.cut files of a directory to another one, which it creates only if there are such files. It runs on a
// worker thread, and a further run continues after an error.
class CutFileMove {
 public:
  CutFileMove(std::string from, std::string to) : from_(std::move(from)), to_(std::move(to)) {}

  Status run(FileSystem& files) {
    Result<std::vector<DirectoryEntry>> entries = files.list(from_);
    if (!entries) return std::unexpected(entries.error());
    std::erase_if(*entries, [](const DirectoryEntry& entry) { return !entry.name.ends_with(kCutSuffix); });
    unfinished_ = unfinished_ || !entries->empty();
    if (!unfinished_) return {};
    Status moved = files.make_directory(to_);
    if (moved) moved = sync_directory(files, directory_part(to_));
    for (const DirectoryEntry& entry : *entries) {
      if (moved) moved = files.rename(from_ + "/" + entry.name, to_ + "/" + entry.name);
    }
    if (moved) moved = sync_directory(files, to_);
    if (!moved) return moved;
    unfinished_ = false;
    log_warn("The *.cut files of a deleted copy are kept in {}. Delete it when you no longer need them", to_);
    return {};
  }

 private:
  // A failed sync is never repeated, so the copy then stays.
  Status sync_directory(FileSystem& files, const std::string& path) {
    if (synced_ || is_transient(synced_.error())) synced_ = sync_once(files, {.path = path, .is_directory = true});
    return synced_;
  }

  std::string from_;
  std::string to_;
  bool unfinished_ = false;
  Status synced_;
};

}  // namespace

void delete_old_copy(ShardStorage& storage, const LogDir& home, const TopicPartition& id, LogDeletion::Unrenamed copy) {
  copy.prepare =
      std::bind_front(&CutFileMove::run, std::make_shared<CutFileMove>(copy.path, new_stray_path(storage, home, id)));
  storage.deletions->delete_partition(std::move(copy));
}

void keep_old_copy(ShardStorage& storage, const LogDir& home, const TopicPartition& id, const std::string& path,
                   std::move_only_function<void(const std::string&)> kept) {
  const std::string to = new_stray_path(storage, home, id);
  storage.files->work().run(
      path, nullptr,
      [path, to, parent = home.path()](FileSystem& files) {
        const Status renamed = files.rename(path, to);
        // If a crash undoes the rename, the next process decides again.
        if (renamed) std::ignore = files.sync_directory(parent);
        return renamed;
      },
      [path, to, report = std::move(kept)](Status renamed) mutable {
        if (renamed || renamed.error().code != ENOENT) report(renamed ? to : path);
      });
}

}  // namespace pelton::storage
