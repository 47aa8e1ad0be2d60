// LinuxIo implements the calls of Io that are the same for every backend on a real kernel: those that return at once,
// and those that run on file threads. UringIo and EpollIo add the operations that wait for sockets.
//
// now_ns() and wall_ms() are safe on any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "reactor/core/io.h"
#include "reactor/linux/file_workers.h"
#include "reactor/linux/page_cache.h"
#include "reactor/linux/pipe_pool.h"
#include "reactor/linux/posix_files.h"
#include "reactor/linux/writeback_pressure.h"

namespace pelton {

class LinuxIo : public Io {
 public:
  uint64_t now_ns() override;
  int64_t wall_ms() override;
  uint64_t random() override;
  bool has_real_time() const override { return true; }
  FileSystem& files() override { return files_; }

  Result<SocketFd> start_connect(const SocketAddress& address) override;
  Status connect_result(SocketFd socket) override;
  Result<SocketAddress> local_address(SocketFd socket) override;
  Result<SocketAddress> peer_address(SocketFd socket) override;
  void set_buffer_sizes(SocketFd socket, int send_bytes, int receive_bytes) override;
  void cork(SocketFd socket, bool on) override;
  void limit_unsent(SocketFd socket, uint32_t bytes) override;
  bool encrypts_tls() override;
  int64_t try_send(SocketFd socket, const iovec* pieces, int count, bool more) override;
  int64_t try_sendfile(SocketFd socket, FileFd file, uint64_t position, size_t length) override;
  std::optional<Pipe> borrow_pipe() override { return pipes_.borrow(); }
  void give_back(const Pipe& pipe, bool empty) override { pipes_.give_back(pipe, empty); }
  int64_t try_fill(const Pipe& pipe, const FileRange& range) override;
  int64_t try_drain(SocketFd socket, const Pipe& pipe, size_t length, bool more) override;
  void finish_sending(SocketFd socket) override;
  void shutdown(SocketFd socket) override;
  void close(SocketFd socket) override { files_.close(socket); }

  int64_t try_open(const std::string& path, OpenMode mode) override { return PosixFiles::try_open(path, mode); }
  int64_t try_read(FileFd file, MutableBytes into, uint64_t position) override;
  bool cached(FileFd file, uint64_t position, size_t length) override;
  bool writeback_pressure() override { return has_writeback_pressure(); }

  void fill(const Pipe& pipe, FileFd file, uint64_t position, size_t length, Op& op) override;
  void look_up(const char* path, Op& op) override;
  void read(FileFd file, uint64_t position, ReadOp& op) override;
  void read_ahead(FileFd file, uint64_t position, uint64_t length) override;
  void pace_reads(uint64_t device, const std::shared_ptr<ReadPacer>& pacer) override {
    workers().pace_reads(device, pacer);
  }
  StalledReads stalled_reads(uint32_t calls) override { return workers().stalled_reads(calls); }
  void read_with(FileRange around, uint64_t position, ReadOp& op) override;
  void write(FileFd file, uint64_t position, WriteOp& op) override;
  void run_task(FileTask& task) override;
  void sync(FileFd file, Op& op) override;
  void sync_directory(FileFd directory, Op& op) override;
  void unlink(const char* path, Op& op) override;
  void remove_directory(const char* path, Op& op) override;

 protected:
  // With `force_cache_probe`, cached() uses mincore even where cachestat exists.
  explicit LinuxIo(bool force_cache_probe);

  // Returns the name of the system call that cached() uses.
  const char* cache_probe() const { return page_cache_.uses_cachestat() ? "cachestat" : "mincore"; }

 private:
  virtual FileWorkers& workers() = 0;

  PosixFiles files_;
  PageCache page_cache_;
  PipePool pipes_;
};

}  // namespace pelton
