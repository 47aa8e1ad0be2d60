#include "storage/dir/old_copies.h"

#include <cerrno>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/log/core/shard_storage.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

std::string new_stray_path(ShardStorage& storage, const LogDir& home, const TopicPartition& id) {
  return home.path() + "/" + stray_directory_name(id, random_uuid(storage.loop.io()));
}

// This runs on a worker thread. It creates `to` only if there are such files.
Status move_cut_files(FileSystem& files, const std::string& from, const std::string& to) {
  Result<std::vector<DirectoryEntry>> entries = files.list(from);
  if (!entries) return std::unexpected(entries.error());
  std::erase_if(*entries, [](const DirectoryEntry& entry) { return !entry.name.ends_with(kCutSuffix); });
  if (entries->empty()) return {};
  Status moved = files.make_directory(to);
  if (moved) moved = files.sync_directory(to.substr(0, to.rfind('/')));
  for (const DirectoryEntry& entry : *entries) {
    if (moved) moved = files.rename(from + "/" + entry.name, to + "/" + entry.name);
  }
  if (moved) moved = files.sync_directory(to);
  if (moved) log_warn("The *.cut files of a deleted copy are kept in {}. Delete it when you no longer need them", to);
  return moved;
}

}  // namespace

void delete_old_copy(ShardStorage& storage, const LogDir& home, const TopicPartition& id, LogDeletion::Unrenamed copy) {
  const std::string path = copy.path;
  storage.files->work().run(
      path, nullptr,
      [path, to = new_stray_path(storage, home, id)](FileSystem& files) { return move_cut_files(files, path, to); },
      [&storage, old = std::move(copy)](Status moved) {
        if (storage.closing) return;
        if (moved) return storage.deletions->delete_partition(old);
        if (moved.error().code == ENOENT) return;
        log_warn("Cannot delete the old copy {}: {}. Check the disk, and delete that directory to free its space",
                 old.path, to_string(moved.error()));
      });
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
