// SimDisk: a file system in memory that survives the crashes of a simulated broker as a real one would.
//
// What is written is seen by everybody at once. After the process dies it is all still there; after a
// power loss only what was synced is sure: each other block of 512 bytes, each size and each change of
// a directory is there or not as the world draws. Changes of directories are lost from the newest on
// (a journal), or each for itself. Some power losses keep all of them and no unsynced byte, as XFS does when it has
// written its log: a file that was renamed without a sync is then empty.
//
// While it is in trouble, reads, writes and syncs fail with EIO as the world draws; a full disk takes what still
// has room and refuses the rest. A failed write may have done a part of its work.
//
// A write through a kDurableWrite descriptor makes its own sectors durable when it completes, but no other sector and
// not the file's name. If it fails, or a crash interrupts it, any subset of its sectors may have arrived.
//
// Owner: the run. Lifetime: outlives the Ios over it. Descriptors and locks die in crash().
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/core/file_system.h"
#include "tests/sim/world/sim_file.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

enum class CrashKind : uint8_t {
  kProcessKill,  // the page cache stays
  kPowerLoss,    // only what was synced stays
};

class SimDisk : public FileSystem {
 public:
  using FilePtr = std::shared_ptr<SimFile>;

  struct Faults {
    bool sync_lies = false;    // asynchronous syncs report success and do nothing
    double sync_stall = 0.0;   // chance that one takes seconds
    uint64_t syncs_hang_until_ns = 0;  // No asynchronous sync or durable write completes before this time.
    uint64_t queued_sync_ns = 0;       // Asynchronous syncs also pass through one queue, in which each takes this long.
    bool steady_syncs = false;         // Syncs and durable writes have no long tail.
    double sync_error = 0.0;   // chance that a sync fails with EIO
    double read_error = 0.0;   // that a read from the device does
    double write_error = 0.0;  // that a write, or a change of directories, does
    double short_write = 0.0;  // This is the chance that an asynchronous write takes only a part of its bytes.
    double slow_work = 0.0;    // This is the chance that an asynchronous write or a task takes up to seconds.
    bool no_direct_io = false;  // Opening a file with kDurableWrite fails with EINVAL.
    bool durable_write_lies = false;  // A kDurableWrite reports success and reaches only the page cache.
    // If set, these replace the world's draws at a power loss. The first applies to newest_durable_write().
    std::function<bool(uint64_t sector)> sector_arrives;
    bool loses_page_cache = false;
    bool keeps_only_names = false;
  };

  explicit SimDisk(World& world);

  Faults faults;
  uint64_t blocking_read_bytes = 0;  // It counts what pread() has been asked for.
  // Renaming an unsynced file over a durable one aborts the run, unless a load rebuilds that file from the batches.
  bool checks_replacements = true;
  // A FileSystemSync makes only the paths durable that covers() has accepted, so it hides no missing sync.
  struct Sharing {
    size_t min_paths = 0;  // With 0, the disk has no FileSystemSync.
    double declines = 0.0;  // This is the chance that there is too much dirty data.
    std::string foreign;   // Paths with this prefix are on another file system.
    std::string loses;     // The writeback of this path fails.
    std::string drops;     // That of this path fails too, but no later sync reports it.
  };
  Sharing sharing;
  // Chooses thresholds that the few partitions of a random simulation reach.
  void vary_sharing(uint64_t seed) { sharing = {.min_paths = seed % 3 * 2, .declines = 0.1}; }
  // Counts the successful syncs of single files and directories.
  uint64_t single_syncs() const { return single_syncs_; }
  // Returns whether faults.sync_lies applies. Directories and the metadata log are spared: a broker that has lost them
  // does not start, so no client would get to see the loss.
  bool lies_about(const SimFile& file) const;

  // The power goes away in the middle of something: after so many more changes each further one fails and
  // has no effect, until crash(). nullopt: it stays.
  void lose_power_after(std::optional<uint64_t> changes) { changes_left_ = changes; }
  bool lost_power() const { return changes_left_ == 0u; }
  // Runs `work` as a thread that dies after so many changes.
  void cut_short(uint64_t changes, const std::function<void()>& work);

  // Only so many bytes more are taken, and what is given back meanwhile. nullopt: any number.
  void set_space(std::optional<uint64_t> bytes) { space_ = bytes; }

  // EIO since the last crash: of syncs, reads and writes. (What a failed sync was for is in the page cache alone,
  // and counts as clean.)
  uint64_t io_errors() const { return io_errors_; }
  // ENOSPC, ever.
  uint64_t refusals() const { return refusals_; }
  // Whether a read from the device fails now: told to whoever reads.
  bool read_fails();
  bool read_fails(const SimFile& from, uint64_t position, uint64_t length) {
    return !from.is_readable(position, length) || read_fails();
  }

  // Lists a directory for a check. Unlike list(), it never fails.
  std::vector<std::string> names_in(const std::string& path) const;

  // The path must exist.
  FilePtr file_at(const std::string& path) const { return find(path).value().file; }
  // Reads a file for a check. It never fails.
  std::string contents_of(const std::string& path) const;
  // Replaces the disk with an empty one. No process may be using it.
  void wipe();
  // Returns a durable copy of all files as processes see them.
  FilePtr back_up() { return copy_tree(*root_); }
  // Replaces the contents of the disk with those of a backup. No process may be using it.
  void restore(const FilePtr& backup);

  // The processes of the disk die; `kind` says what is left.
  void crash(CrashKind kind);

  // --- FileSystem ---
  Result<FileFd> open(const std::string& path, OpenMode mode) override;
  void close(FileFd fd) override;
  Result<size_t> pread(FileFd fd, MutableBytes into, uint64_t position) override;
  Status pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) override;
  Result<uint64_t> size(FileFd fd) override;
  Status truncate(FileFd fd, uint64_t size) override;
  Status allocate(FileFd fd, uint64_t size) override;
  Status sync(FileFd fd) override;
  Status start_write_back(FileFd fd, uint64_t position, uint64_t length) override;
  Status write_back(FileFd fd, uint64_t position, uint64_t length) override;
  uint64_t shrink_unlinked(FileFd fd, uint64_t bytes) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status unlink(const std::string& path) override;
  Status make_directory(const std::string& path) override;
  Status remove_directory(const std::string& path) override;
  Status sync_directory(const std::string& path) override;
  Status sync_paths(std::span<const SyncPath> paths) override;
  std::unique_ptr<FileSystemSync> open_file_system_sync(const std::string& file) override;
  bool exists(const std::string& path) override;
  Result<std::vector<DirectoryEntry>> list(const std::string& path) override;
  Result<int64_t> modified_ms(const std::string& path) override;
  Result<FileSystemSpace> space(const std::string& path) override;
  Result<FileFd> lock(const std::string& path) override;

  // --- for SimIo: operations that take time keep the file, not the descriptor ---
  std::shared_ptr<SimFile> file(FileFd fd);
  // An asynchronous write is in flight between these two calls, and a crash applies a part of it. The descriptor must
  // stay open and the bytes unchanged. finish_write returns the number of bytes written or a negative errno.
  uint64_t begin_write(FileFd fd, const iovec* pieces, int count, uint64_t position);
  int64_t finish_write(uint64_t write, const iovec* pieces, int count);
  bool is_durable_write(FileFd fd) const { return open_.at(fd).durable; }
  // Returns the ascending number and the sector count of the newest kDurableWrite in flight that is not all zeros, or
  // two zeros if there is none.
  std::pair<uint64_t, uint64_t> newest_durable_write() const;
  // Counts changes, syncs and asynchronous writes that have begun.
  uint64_t operations() const { return operations_; }
  // Returns how many bytes writes have added to segments so far.
  uint64_t segment_growth() const { return segment_growth_; }
  // The errors of write-back that a descriptor was told of, or that were there before it.
  struct Told {
    uint64_t of_file = 0;
  };
  // A sync of one file, or of the changes that one directory has had so far.
  struct Sync {
    std::shared_ptr<Told> told;  // of its descriptor
    FilePtr of;
    std::optional<SyncPromise> contents;  // Empty for a directory.
    uint64_t changes_before = 0;  // 0: none
  };
  Sync begin_sync(FileFd fd);
  Sync begin_directory_sync(FileFd directory);
  // Whether there was an error that the sync's descriptor was not told of: it is now.
  bool tells_error(const Sync& sync);
  void finish_sync(const Sync& sync);
  void fail_sync(const Sync& sync);
  uint64_t hang_ns() const { return std::max(faults.syncs_hang_until_ns, world_.now_ns()) - world_.now_ns(); }
  // Returns how long a sync that begins now stays in the queue.
  uint64_t enqueue_sync() {
    queue_end_ns_ = std::max(queue_end_ns_, world_.now_ns()) + faults.queued_sync_ns;
    return queue_end_ns_ - world_.now_ns();
  }
  bool sync_fails() { return world_.chance(faults.sync_error); }

 private:
  class WholeSync;

  // One change of directories that is not on the device yet: an entry goes, an entry comes, or both.
  struct Change {
    uint64_t number;
    FilePtr file;
    FilePtr from;  // directory that loses `from_name`, or null
    std::string from_name;
    FilePtr to;    // directory that gets `to_name`, or null
    std::string to_name;
  };
  struct Place {
    FilePtr directory;
    std::string name;
    FilePtr file;  // null: nothing of that name
  };
  struct Write {
    FileFd fd;
    FilePtr file;
    bool durable;
    uint64_t position;
    std::string bytes;
  };

  Write describe_write(FileFd fd, const iovec* pieces, int count, uint64_t position);
  // Sets `written` also if the write fails partway.
  Status perform(const Write& write, uint64_t& written);
  void put(const Write& write, uint64_t from, uint64_t to);
  void tear(const Write& write);
  void tear_as_ordered(const Write& write);
  static bool is_round(const Write& write);
  [[nodiscard]] bool overlaps_earlier_round(uint64_t id, const Write& write) const;
  void count_journal_write(const Write& write);
  void interrupt_writes();
  Result<Place> find(const std::string& path) const;
  [[nodiscard]] bool is_at(const FilePtr& file, const std::string& path) const;
  // Counts one change of anything: EIO when there is no power for it, or as drawn.
  Status begin_change();
  bool powered() const { return !lost_power(); }
  // Takes as much of `bytes` as there is space for.
  uint64_t take_space(uint64_t bytes);
  void give_space_back(uint64_t bytes);
  Status begin_file();  // a change that makes a file or directory
  Status finish_blocking(const Sync& sync);
  FilePtr make_file(bool is_directory);
  void print_name(const SimFile& file, const std::string& path) const;
  FilePtr copy_tree(const SimFile& original);
  FileFd open_file(const FilePtr& file);
  void change(FilePtr file, FilePtr from, std::string from_name, FilePtr to, std::string to_name);
  static void apply(const Change& change);
  template <class Which>
  void make_durable(Which&& which);
  void lose_changes(bool keeps_all);
  static void collect(const FilePtr& file, bool durable, std::vector<FilePtr>& out);

  World& world_;
  FilePtr root_;
  struct Open {
    FilePtr file;
    std::shared_ptr<Told> told;
    bool durable = false;  // The mode is kDurableWrite.
  };
  std::map<FileFd, Open> open_;
  std::map<uint64_t, Write> writes_;  // These are in flight.
  uint64_t next_write_ = 1;
  uint64_t operations_ = 0;
  uint64_t segment_growth_ = 0;
  std::map<uint64_t, uint64_t> last_journal_position_;  // The key is the file's id.
  std::map<uint64_t, FileFd> locks_;  // by file
  std::vector<Change> changes_;       // in order
  uint64_t next_change_ = 1;
  uint64_t next_file_ = 1;
  FileFd next_fd_ = 3;
  std::optional<uint64_t> changes_left_;
  std::optional<uint64_t> space_;
  uint64_t io_errors_ = 0;
  uint64_t refusals_ = 0;
  uint64_t single_syncs_ = 0;
  uint64_t queue_end_ns_ = 0;
  uint64_t writeback_errors_ = 0;
};

}  // namespace pelton::sim
