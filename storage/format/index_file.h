// IndexFile: fixed-size entries in ascending order, of which the newest may still be in memory. The
// common part of the offset index, the time index and the transaction index.
//
// Entries gather in a small tail and reach the file a block at a time, at roll and at close, so an idle
// partition holds no descriptor and little memory. Entries in the file are read with pread through a
// cache of blocks that all logs of the shard share; nothing is mapped and nothing is preallocated, so the
// file is exactly as long as its entries.
//
// Owner shard: the log's. Lifetime: a part of its segment; the cache outlives it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

class IndexFile;

// Entries on their way into an index file. The object is self-contained, so a worker thread may perform the write.
struct IndexWrite {
  Status perform(FileSystem& files);

  std::string path;
  std::vector<uint8_t> bytes;
  uint64_t position = 0;
  bool replaces = false;  // The file's earlier content is discarded.
  bool starts_writeback = false;
  bool written = false;
  bool was_short = false;  // The file ended before `position`.
};

// A few blocks of index files, the least recently used one is replaced. Memory is taken when first used.
class IndexBlockCache {
 public:
  static constexpr size_t kBlockBytes = 4096;
  static constexpr size_t kSlots = 32;

  // The block's first `bytes`, or empty.
  Bytes find(const IndexFile& owner, uint32_t block, size_t bytes);
  // Room for a block; its content is the caller's to fill.
  MutableBytes make_room(const IndexFile& owner, uint32_t block, size_t bytes);
  void forget(const IndexFile& owner);

 private:
  struct Slot {
    const IndexFile* owner = nullptr;
    uint32_t block = 0;
    size_t bytes = 0;
    uint64_t used = 0;
    std::array<uint8_t, kBlockBytes> data;
  };
  std::array<std::unique_ptr<Slot>, kSlots> slots_;
  uint64_t clock_ = 0;
};

class IndexFile {
 public:
  IndexFile(FileSystem& files, IndexBlockCache& cache, uint32_t entry_size)
      : files_(files), cache_(cache), entry_size_(entry_size) {}
  IndexFile(const IndexFile&) = delete;
  IndexFile& operator=(const IndexFile&) = delete;
  ~IndexFile() { cache_.forget(*this); }

  // Counts the entries in the file the first time; a missing file has none.
  Status open(const std::string& path);
  // A new file: nothing to count.
  void start_empty() { entries_in_file_ = 0; }

  // The rest needs open() or start_empty().
  uint32_t entries() const {
    return entries_in_file_.value_or(0) + static_cast<uint32_t>(tail_.size() / entry_size_);
  }
  bool opened() const { return entries_in_file_.has_value(); }
  void append(const uint8_t* entry) {
    tail_.insert(tail_.end(), entry, entry + entry_size_);
    ++appended_;
  }
  // Counts the calls of append(). Such a count identifies the entries that were appended after it.
  uint32_t appended() const { return appended_; }
  void forget_after(uint32_t count) {
    tail_.resize(unwritten_bytes(count));
    appended_ = count;
  }
  // Returns the size of the entries up to that count that are not in the file yet.
  size_t unwritten_bytes(uint32_t count) const { return tail_.size() - (size_t{appended_ - count} * entry_size_); }
  bool wants_flush(uint32_t count) const { return unwritten_bytes(count) >= kTailBytes; }
  bool wants_flush() const { return wants_flush(appended_); }
  bool unwritten() const { return !tail_.empty(); }
  // These two do what flush() does, for the entries up to `count`. The entries are read from memory in between, and no
  // other write may start. begin_write() returns nullopt if there is nothing to do.
  std::optional<IndexWrite> begin_write(std::string path, uint32_t count, bool create);
  void end_write(const IndexWrite& write);
  bool writing() const { return writing_; }
  // Writes the tail behind what the file has. create: makes the file even when there is nothing to write.
  Status flush(const std::string& path, bool create = false);
  // Empties the file and the tail.
  Status reset(const std::string& path) { return cut(path, 0, {}); }
  // Keeps the first `bytes` of the file, and takes `entries` as the tail.
  Status cut(const std::string& path, uint64_t bytes, Bytes entries);
  // These two describe all entries of an opened index.
  uint64_t bytes_in_file() const { return uint64_t{entries_in_file_.value_or(0)} * entry_size_; }
  const std::vector<uint8_t>& tail() const { return tail_; }
  // Forgets all entries without touching the file. The next flush() replaces the file's content.
  void start_over();
  // Somebody else has written the file again, with this many entries.
  void rewritten(uint32_t entries);
  bool stale() const { return stale_; }
  // Whether open() found no file.
  bool missing() const { return missing_; }
  // Whether the file ends inside an entry, or was shortened or removed after open().
  bool damaged() const { return damaged_; }

  // Reads entries one after another or by binary search; holds the file open for its own lifetime only. One at a
  // time on a shard.
  class Reader {
   public:
    Reader(IndexFile& index, const std::string& path) : index_(index), path_(path) {}
    ~Reader();
    // The entry's bytes, valid until the next call; nullptr when the disk fails, or the file has got shorter (EBADMSG).
    const uint8_t* entry(uint32_t number);
    std::optional<SysError> error() const { return error_; }

   private:
    Bytes load(uint32_t block);

    IndexFile& index_;
    const std::string& path_;
    FileFd fd_ = -1;
    Bytes block_;  // the last one that was used, in the cache: a search stays in it
    uint32_t block_number_ = 0;
    std::optional<SysError> error_;
  };

  // Whether every entry comes before the next, for which before(entry, next) holds. Reads the last `count`.
  template <class Before>
  Result<bool> ascends(const std::string& path, uint32_t count, Before before);

  // The number of entries for which below(entry) holds; they all come before the others.
  template <class Below>
  Result<uint32_t> partition_point(const std::string& path, Below below);

 private:
  static constexpr uint32_t kLargestEntry = 12;
  static constexpr size_t kTailBytes = 1536;

  uint32_t entries_per_block() const {
    return static_cast<uint32_t>(IndexBlockCache::kBlockBytes) / entry_size_;
  }

  FileSystem& files_;
  IndexBlockCache& cache_;
  uint32_t entry_size_;
  std::optional<uint32_t> entries_in_file_;
  uint32_t last_block_ = 0;  // where the last search ended: sequential readers come back to it
  uint32_t appended_ = 0;
  bool writing_ = false;
  bool superseded_ = false;  // The entries have been replaced since begin_write().
  bool stale_ = false;
  bool missing_ = false;
  bool damaged_ = false;
  std::vector<uint8_t> tail_;
};

template <class Before>
Result<bool> IndexFile::ascends(const std::string& path, uint32_t count, Before before) {
  Reader reader(*this, path);
  std::array<uint8_t, kLargestEntry> last;
  uint32_t first = entries() - std::min(count, entries());
  for (uint32_t at = first; at < entries(); ++at) {
    const uint8_t* entry = reader.entry(at);
    if (entry == nullptr) return std::unexpected(*reader.error());
    if (at > first && !before(last.data(), entry)) return false;
    std::copy_n(entry, entry_size_, last.data());
  }
  return true;
}

template <class Below>
Result<uint32_t> IndexFile::partition_point(const std::string& path, Below below) {
  Reader reader(*this, path);
  uint32_t low = 0;
  uint32_t high = entries();
  auto probe = [&](uint32_t at) -> bool {
    const uint8_t* bytes = reader.entry(at);
    if (bytes == nullptr) return false;
    if (below(bytes)) {
      low = at + 1;
      return true;
    }
    high = at;
    return true;
  };
  uint32_t hint = last_block_ * entries_per_block();
  if (hint > low && hint < high && !probe(hint)) return std::unexpected(*reader.error());
  uint32_t hint_end = hint + entries_per_block();
  if (hint_end > low && hint_end < high && !probe(hint_end)) return std::unexpected(*reader.error());
  while (low < high) {
    if (!probe(low + (high - low) / 2)) return std::unexpected(*reader.error());
  }
  last_block_ = low / entries_per_block();
  return low;
}

}  // namespace pelton::storage
