// ChunkDiskWork writes cache files back and frees them at the pace of their disk's scheduler, one file at a time. The
// kernel would otherwise write a whole idle cache at once, and the cache would later free it at once.
//
// The ChunkCache of one shard owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote_cache/chunk_file.h"
#include "storage/file/paced_files.h"

namespace pelton::broker {

class ChunkDiskWork {
 public:
  // It runs when the worker thread has dropped its reference to the file.
  using Done = std::move_only_function<void(Status outcome)>;

  explicit ChunkDiskWork(BrokerShard& here) : here_(here) {}
  ~ChunkDiskWork();
  ChunkDiskWork(const ChunkDiskWork&) = delete;
  ChunkDiskWork& operator=(const ChunkDiskWork&) = delete;

  // Names the file system of the cache. Nothing is paced unless it also holds a log directory.
  void use_device(uint64_t device);
  [[nodiscard]] bool paced() const;
  [[nodiscard]] bool busy() const { return busy_; }
  // These three must not be called while busy() is true.
  void set_backlog(uint64_t bytes);
  void write_back(std::shared_ptr<ChunkFile> file, Done done);
  // No reader may use the file any more.
  void shrink(std::shared_ptr<ChunkFile> file, Done done);

 private:
  void run(std::move_only_function<Status(FileSystem&)> work, Done done);

  BrokerShard& here_;
  std::shared_ptr<storage::DiskScheduler> disk_;
  std::shared_ptr<storage::PacedFiles> files_;
  bool busy_ = false;
};

}  // namespace pelton::broker
