#include "storage/file/unsynced_files.h"

#include <string_view>

namespace pelton::storage {
namespace {

std::string name_part(const std::string& path) { return path.substr(path.rfind('/') + 1); }

// Only the name of a segment, or of a file that waits for deletion, has to be synced.
bool has_tracked_contents(std::string_view path) { return !path.ends_with(".log") && !path.ends_with(".deleted"); }

}  // namespace

void UnsyncedFiles::note_opened(const std::string& path, OpenMode mode) {
  if (mode == OpenMode::kRead || mode == OpenMode::kDirectory) return;
  if (mode != OpenMode::kReadWrite || has_tracked_contents(path)) add({.path = path});
}

void UnsyncedFiles::note_renamed(const std::string& from, const std::string& to) {
  note_unlinked(from);
  add({.path = to});
}

void UnsyncedFiles::note_unlinked(const std::string& path) { changed_[directory_part(path)].erase(name_part(path)); }

void UnsyncedFiles::add(const SyncPath& changed) {
  auto& names = changed_[changed.is_directory ? changed.path : directory_part(changed.path)];
  if (!changed.is_directory && has_tracked_contents(changed.path)) names.insert(name_part(changed.path));
}

std::vector<SyncPath> UnsyncedFiles::take(const std::string& directory) {
  std::vector<SyncPath> paths;
  auto entry = changed_.extract(directory);
  if (!entry) return paths;
  std::string prefix = directory + "/";
  for (const std::string& name : entry.mapped()) paths.push_back({.path = prefix + name});
  paths.push_back({.path = directory, .is_directory = true});
  return paths;
}

int32_t UnsyncedFiles::failure_of(const std::string& directory) const {
  auto found = failures_.find(directory);
  return found == failures_.end() ? 0 : found->second;
}

void UnsyncedFiles::forget(const std::string& directory) {
  changed_.erase(directory);
  failures_.erase(directory);
}

Status sync_once(FileSystem& files, const SyncPath& path) {
  const Status synced = sync_path(files, path);
  return !synced && is_fsync_error(synced.error()) ? sys_error(EIO) : synced;
}

std::vector<SyncPath> directories_of(const std::vector<std::string>& files) {
  std::set<std::string> seen;
  std::vector<SyncPath> directories;
  for (const std::string& file : files) {
    auto [directory, added] = seen.insert(directory_part(file));
    if (added) directories.push_back({.path = *directory, .is_directory = true});
  }
  return directories;
}

}  // namespace pelton::storage
