// DurableMarks: up to which offset each log of a shard was on stable storage, in one small file of the data
// directory. The recovery points in the checkpoints are up to a minute old; damage in what was synced since
// would look like the torn tail of a crash. A mark is written (not synced) before a client learns of a direct sync, so
// it is exact after a crash of the process. Journal checkpoints, and all syncs while the disk is congested, write it in
// the background instead. A crash may then find an older mark, as a power loss may, which is just as true.
//
// File: slots of 32 bytes, big-endian: topic id (16 bytes), int32 partition, int64 offset, uint32 CRC-32C of
// what is before it. Slots that are not sound say nothing. A slot of no topic and partition -1 says that a sync
// failed: what the page cache holds may look as if it were on disk (pages whose write-back failed are clean), so
// recovery has to write it again before it counts as synced. A start begins new files and removes the old ones
// when every log is in them.
//
// Owner shard: one. Lifetime: outlives the logs.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"
#include "reactor/core/io.h"

namespace pelton::storage {

struct DurableMark {
  Uuid topic_id;
  int32_t partition = 0;
  int64_t offset = 0;

  bool tells_failed_sync() const { return topic_id.is_zero() && partition == -1; }
};

class DurableMarks {
 public:
  using Slot = uint32_t;

  // Writes one slot on a worker thread, for a mark that has to be lowered and then synced. The slot must keep its
  // value meanwhile, and a background write that began before set() must have ended.
  struct SlotWrite {
    Status perform(FileSystem& files) const;

    std::string path;
    uint64_t position = 0;
    std::vector<uint8_t> bytes;
  };

  static Result<std::unique_ptr<DurableMarks>> create(FileSystem& files, const std::string& path);
  ~DurableMarks();
  DurableMarks(const DurableMarks&) = delete;
  DurableMarks& operator=(const DurableMarks&) = delete;

  // A mark of its own for a log; written when this returns, if it can be.
  Slot add(const DurableMark& mark);
  // Adds a mark like add(), but leaves the write to the next flush().
  Slot reserve(const DurableMark& mark);
  // With the next flush().
  void set(Slot slot, int64_t offset);
  // The log is gone: another one may have its slot.
  void release(Slot slot) { free_.push_back(slot); }
  // Written when this returns, if it can be.
  void note_failed_sync();
  bool sync_failed() const { return sync_failed_; }
  // Writes what has changed. What cannot be written now (a full disk) goes with the next call.
  void flush();
  // Does the same without blocking. The object must not be destroyed while writing() is true.
  void flush_in_background(Io& io);
  bool writing() const { return io_ != nullptr; }
  // Counts the background writes that have begun.
  uint64_t background_writes() const { return background_writes_; }
  const std::string& path() const { return path_; }
  SlotWrite slot_write(Slot slot) const;

  static Result<std::vector<DurableMark>> read(FileSystem& files, const std::string& path);

 private:
  static constexpr size_t kSlotBytes = 32;
  static constexpr size_t kBlockSlots = 128;

  DurableMarks(FileSystem& files, FileFd file, const std::string& path) : files_(files), file_(file), path_(path) {}
  void store_offset(Slot slot, int64_t offset);
  Status write(size_t first_block, size_t end_block);
  void note_changed(uint32_t block);
  void on_written(int32_t result);

  FileSystem& files_;
  FileFd file_;
  std::string path_;
  std::vector<uint8_t> table_;
  std::vector<Slot> free_;
  std::vector<bool> block_changed_;
  std::vector<uint32_t> changed_;  // blocks
  bool sync_failed_ = false;

  // These members belong to the background write. It uses a copy, because the table changes meanwhile.
  Io* io_ = nullptr;
  uint64_t background_writes_ = 0;
  std::vector<uint8_t> copy_;
  iovec piece_{};
  uint32_t first_copied_ = 0;
  uint32_t end_copied_ = 0;
  bool overtaken_ = false;  // flush() has written newer marks, which the copy may overwrite.
  WriteOp write_{Completion::bind<&DurableMarks::on_written>(this)};
};

}  // namespace pelton::storage
