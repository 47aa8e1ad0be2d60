// UringIo: Io on io_uring; this and the other uring_* files are the only users of liburing.
//
// Owner shard: created anywhere, then used by one thread alone: the one that polls first (operations
// may be started before, but fewer than fit the submission queue). wake() from any thread.
// Lifetime: destroyed after that thread ended or by it, when no operation is pending but those that
// the destructor cancels (its own).
// Invariants: nothing runs inside the drain of the ring: what ended goes to a list that poll() hands
// out. Everything started in a turn is submitted by one system call, the one that waits.
// A program that sends files must call posix::ignore_sigpipe(), because sendfile and splice cannot suppress SIGPIPE.
//
// A write is first attempted with RWF_NOWAIT. The kernel then returns EAGAIN instead of using a kernel worker
// (io_queue_async in io_uring/io_uring.c, and io_write and io_rw_should_reissue in io_uring/rw.c). After EAGAIN,
// EOPNOTSUPP or a short count, a file thread writes all bytes again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "reactor/core/io.h"
#include "reactor/linux/held_receives.h"
#include "reactor/linux/linux_io.h"
#include "reactor/linux/resolver.h"
#include "reactor/linux/task_threads.h"
#include "reactor/uring/uring_acceptors.h"
#include "reactor/uring/uring_buffers.h"
#include "reactor/uring/uring_ring.h"

namespace pelton {

struct UringOptions {
  uint32_t sq_entries = 256;
  uint32_t cq_entries = 4096;
  uint32_t receive_buffers = 128;  // a power of two
  // A request with one batch of 128 KiB fits, however its records are laid out.
  uint32_t receive_buffer_size = 136 * 1024;
  // The reads of one disk may occupy this many file threads.
  uint32_t max_cold_reads = 8;
  // Ask the page cache by mincore even where cachestat exists.
  bool force_cache_probe = false;
  // Lets another thread poll after the first one has ended, as the client library does when it closes. Operations that
  // the first thread left pending may then end with an error.
  bool embedded = false;
  // The shards of a broker share this pool. If it is null, the Io creates its own.
  std::shared_ptr<TaskThreads> file_threads;
};

class UringIo final : public LinuxIo {
 public:
  // The error is one line for the operator: what forbids io_uring, and how to allow it.
  static Result<std::unique_ptr<UringIo>, std::string> create(const UringOptions& options = {});
  ~UringIo() override;

  // One line for the start-up log.
  std::string features() const;

  void poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) override;
  void wake() override;

  Result<SocketFd> listen(const SocketAddress& address, int backlog) override;
  Result<SocketFd> listen_too(const SocketAddress& address, int backlog) override;
  void resolve(ResolveOp& op) override { resolver_.resolve(op); }
  void cancel_resolve(ResolveOp& op) override { resolver_.cancel(op); }
  void accept(SocketFd listener, AcceptOp& op) override;
  void stop_accept(AcceptOp& op) override;
  void recv(SocketFd socket, RecvOp& op) override;
  uint32_t lease_bytes() const override { return buffers_.buffer_size(); }
  std::optional<Lease> lease() override { return buffers_.take(); }
  bool leases_are_scarce() const override { return buffers_.scarce(); }
  void release(const Lease& lease) override;
  void send(SocketFd socket, SendOp& op) override;
  void poll_writable(SocketFd socket, Op& op) override;

  void write(FileFd file, uint64_t position, WriteOp& op) override;

 private:
  explicit UringIo(const UringOptions& options);
  Result<void, std::string> set_up();
  void arm_wake();
  std::optional<uint64_t> earliest(std::optional<uint64_t> deadline_ns) const;
  void on_entry(const io_uring_cqe& entry);
  void on_received(RecvOp& op, const io_uring_cqe& entry);
  void on_written(FileWorkers::Entry& write, int32_t result);
  FileWorkers& workers() override { return *workers_; }
  void end(Completion& completion, int32_t result);

  UringOptions options_;
  std::string kernel_release_;
  UringBuffers buffers_;
  ReadyList ended_;
  UringRing ring_;
  UringAcceptors acceptors_;
  HeldReceives held_;
  Resolver resolver_{*this};

  int wake_fd_ = -1;
  uint64_t wake_count_ = 0;
  bool wake_armed_ = false;
  std::optional<FileWorkers> workers_;
};

}  // namespace pelton
