// LookupFiles: the file system as the logs of one shard see it. Lookups (offset to bytes, time to offset) open indexes
// and segments, and read small pieces of them, where they are called; that is quick as long as inodes and pages are in
// memory. Inside a ReadsAtOnce what would wait for the disk fails with EAGAIN instead, and is remembered, so that the
// lookup can be given up, the piece be brought in off the shard's path (cold_read.h), and the lookup run again.
//
// Owner shard: one; a helper thread uses the Io's own file system. Lifetime: outlives the logs.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "reactor/core/io.h"
#include "storage/file/directory_work.h"
#include "storage/file/file_tail.h"
#include "storage/file/unsynced_files.h"

namespace pelton::storage {

// What a lookup needs and is not in memory: a piece of a file, or the inode of one that is to be opened.
struct MissingPiece {
  std::string path;  // of that one; else empty
  FileFd file = -1;
  size_t name = 0;   // hash of its path, if the lookup has opened it: an index is opened anew each time. Else 0
  uint64_t file_size = 0;
  uint64_t position = 0;
  size_t length = 0;
  bool untold = false;  // the file system does not say what is in memory: it may be
  bool is_work = false;  // The lookup waits for the jobs in the DirectoryWork queue that `path` names.
  int error = 0;     // the disk failed when it was to be brought in: it is not asked for again
  bool same_place(const MissingPiece& other) const {
    return path == other.path && name == other.name && (name != 0 || file == other.file) &&
           file_size == other.file_size && position == other.position && length == other.length;
  }
  // A lookup that missed `last` reads on through the same file, whose descriptor may be open since.
  bool goes_on_from(const MissingPiece& last) const {
    bool same_file = file >= 0 && file == last.file && (name == last.name || name == 0 || last.name == 0);
    return same_file && position > last.position;
  }
};

class LookupFiles final : public FileSystem {
 public:
  explicit LookupFiles(Io& io) : io_(io), files_(io.files()), work_(io) {}

  Result<FileFd> open(const std::string& path, OpenMode mode) override;
  Result<int64_t> modified_ms(const std::string& path) override;
  bool exists(const std::string& path) override;
  // It also reads the tail that set_tail() has given the file.
  Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) override;
  // `tail` is null for a file that has none any more, or that is about to be closed.
  void set_tail(FileFd fd, const FileTail* tail);
  // It does nothing inside a lookup, for which ColdRead reads ahead.
  Status load(FileFd fd, uint64_t position, uint64_t length) override;
  // Later, while a piece of it is being read.
  void close(FileFd fd) override;
  void give_back(FileFd fd);
  // Closes a file that may have been unlinked on a worker thread, because the last close() frees its blocks.
  void close_off_shard(FileFd fd);
  // Returns the queue for the blocking calls of this shard.
  DirectoryWork& work() { return work_; }
  bool in_lookup() const { return scope_ != nullptr; }
  // Returns whether a lookup has missed a page of this file since the last call.
  bool take_miss(FileFd fd) { return !missed_.empty() && missed_.erase(fd) > 0; }
  // Makes the running lookup, if there is one, start again when the jobs that are now in this queue have ended.
  void await_work(const std::string& queue);
  // Returns whether the running lookup is one of try_lookup(), and gives it up if so. Call it before starting a job.
  bool gives_up_instead_of_waiting();
  // Keeps `path` usable while a worker renames the file from `from` to `to`: open() and modified_ms() try the two names
  // in that order, so they cannot miss it. `path` is usually one of the two.
  void follow_rename(const std::string& path, std::string from, std::string to);
  void end_rename(const std::string& path) { renames_.erase(path); }
  Status rename(const std::string& from, const std::string& to) override;
  Status unlink(const std::string& path) override;
  // Returns the record of what has been changed through this object and not synced since.
  UnsyncedFiles& unsynced() { return unsynced_; }
  Status sync(FileFd fd) override;
  Status sync_directory(const std::string& path) override;
  // Returns how many fsync calls of these two methods have failed.
  uint64_t failed_syncs() const { return failed_syncs_; }

  Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) override {
    return files_.pwritev(fd, pieces, count, position);
  }
  Result<uint64_t> size(FileFd fd) override { return files_.size(fd); }
  Status truncate(FileFd fd, uint64_t size) override { return files_.truncate(fd, size); }
  Status write_back(FileFd fd, uint64_t position, uint64_t length) override {
    return files_.write_back(fd, position, length);
  }
  Status make_directory(const std::string& path) override { return files_.make_directory(path); }
  Status remove_directory(const std::string& path) override { return files_.remove_directory(path); }
  Status sync_paths(std::span<const SyncPath> paths) override { return files_.sync_paths(paths); }
  Result<std::vector<DirectoryEntry>> list(const std::string& path) override { return files_.list(path); }
  Result<FileSystemSpace> space(const std::string& path) override { return files_.space(path); }
  Result<FileFd> lock(const std::string& path) override { return files_.lock(path); }

 private:
  friend class ReadsAtOnce;
  struct Lent {
    FileFd file;
    int readers;
    bool closed;  // by its owner
    bool maybe_unlinked = false;
  };
  struct Rename {
    std::string from;
    std::string to;
  };
  const FileTail* tail_of(FileFd fd) const;
  Result<size_t> read_file_part(FileFd fd, MutableBytes into, uint64_t position);
  const Rename* rename_of(const std::string& path) const;
  Result<FileFd> open_name(const std::string& path, OpenMode mode);
  Result<FileFd> open_at_once(const std::string& path, OpenMode mode);
  // Whether the file may be asked for now; if not, it is what the lookup misses.
  bool in_memory(const std::string& path);
  // Null unless it was brought in for this lookup already.
  const MissingPiece* known(const MissingPiece& piece) const;
  size_t name_of(FileFd file) const;

  Io& io_;
  FileSystem& files_;
  UnsyncedFiles unsynced_;
  DirectoryWork work_;
  std::unordered_map<std::string, Rename> renames_;
  std::unordered_map<FileFd, const FileTail*> tails_;
  std::unordered_set<FileFd> missed_;
  uint64_t failed_syncs_ = 0;
  class ReadsAtOnce* scope_ = nullptr;
  struct Opened {
    FileFd file;
    size_t name;
  };
  std::vector<Opened> opened_;  // by the lookup that runs; a number may be there again
  std::vector<Lent> lent_;      // files of which a piece is being read: few, and rarely any
};

// While it lives, reads that would wait fail. `known`: pieces that were read for this lookup already; they are read
// like any other, wherever they are now.
class ReadsAtOnce {
 public:
  ReadsAtOnce(LookupFiles& files, const std::vector<MissingPiece>* known, bool waits = true)
      : files_(files), known_(known), waits_(waits) {
    files_.scope_ = this;
    files_.opened_.clear();
  }
  ~ReadsAtOnce() { files_.scope_ = nullptr; }
  ReadsAtOnce(const ReadsAtOnce&) = delete;
  ReadsAtOnce& operator=(const ReadsAtOnce&) = delete;

  // The first; the file that a piece is of is lent until LookupFiles::give_back().
  const std::optional<MissingPiece>& missing() const { return missing_; }

 private:
  friend class LookupFiles;
  LookupFiles& files_;
  const std::vector<MissingPiece>* known_;
  bool waits_;  // The caller brings in what is missing.
  std::optional<MissingPiece> missing_;
};

// Runs `lookup` on what is in memory, and returns whether that was enough. Otherwise its result means nothing, and
// the records that it lacks are not loaded, unlike with run_lookup() (storage/log/read/cold_read.h).
template <class Lookup>
bool try_lookup(LookupFiles& files, Lookup&& lookup) {
  const ReadsAtOnce scope(files, nullptr, /*waits=*/false);
  lookup();
  const std::optional<MissingPiece>& missing = scope.missing();
  if (missing && missing->file >= 0) files.give_back(missing->file);
  return !missing;
}

}  // namespace pelton::storage
