// Records which files of each partition directory have changed since they were last synced.
//
// LookupFiles reports every file that the logs create, open for writing, rename or unlink. A roll, a recovery and a
// clean shutdown can therefore sync exactly what has changed. The contents of .log files are not recorded here, because
// the synced end of a log already tracks them.
//
// One shard owns the object. A directory without changes takes no memory, and every roll empties its entry.
#pragma once

#include <cerrno>
#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "reactor/core/file_system.h"

namespace pelton::storage {

class UnsyncedFiles {
 public:
  void note_opened(const std::string& path, OpenMode mode);
  void note_renamed(const std::string& from, const std::string& to);
  void note_unlinked(const std::string& path);
  // Records a file or a directory as changed.
  void add(const SyncPath& changed);

  // Returns the changed files of `directory`, followed by the directory itself. Returns nothing if nothing has changed.
  // The caller must sync the paths or add them again.
  std::vector<SyncPath> take(const std::string& directory);

  // Records that an fsync of `directory` returned the negative errno `result`. The kernel reports such an error only
  // once, so a later fsync that succeeds proves nothing.
  void note_failed_sync(const std::string& directory, int32_t result) { failures_.emplace(directory, result); }
  // Returns that errno, or 0.
  int32_t failure_of(const std::string& directory) const;

  // Call when the directory has been deleted or newly created.
  void forget(const std::string& directory);

 private:
  std::unordered_map<std::string, std::set<std::string>> changed_;  // Maps a directory to the names of its files.
  std::unordered_map<std::string, int32_t> failures_;
};

inline std::string directory_part(const std::string& path) { return path.substr(0, path.rfind('/')); }

// Returns whether an error of FileSystem::sync_directory comes from the fsync, and not from opening the directory.
inline bool is_fsync_error(SysError error) {
  return error.code != EMFILE && error.code != ENFILE && error.code != ENOENT && error.code != EACCES;
}

// Syncs a path for a caller that tries again after a full disk or a lack of descriptors. A failed sync must not be
// repeated, so it is reported as EIO whatever its cause. A path that does not exist is skipped.
Status sync_once(FileSystem& files, const SyncPath& path);

// Returns each directory that holds one of the files, once.
std::vector<SyncPath> directories_of(const std::vector<std::string>& files);

}  // namespace pelton::storage
