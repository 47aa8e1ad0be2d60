// EpollIo implements Io on epoll, for hosts that forbid io_uring and for an application's own event loop.
//
// It is created anywhere and then used by one thread at a time; wake(), now_ns() and wall_ms() are safe on any thread.
// A socket has at most one pending receive and one pending send, and it must be closed with close() (epoll_set.h).
// No signal disposition is changed, so a process that calls try_sendfile() or try_drain() must ignore SIGPIPE itself.
//
// Deadlines use a timerfd, which has nanosecond resolution. A deadline that only moves into the future costs no system
// call.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "reactor/core/io.h"
#include "reactor/epoll/epoll_acceptors.h"
#include "reactor/epoll/epoll_buffers.h"
#include "reactor/epoll/epoll_set.h"
#include "reactor/linux/file_workers.h"
#include "reactor/linux/held_receives.h"
#include "reactor/linux/linux_io.h"
#include "reactor/linux/resolver.h"
#include "reactor/linux/task_threads.h"

namespace pelton {

struct EpollOptions {
  uint32_t receive_buffers = 128;
  // A request with one batch of 128 KiB fits, however its records are laid out.
  uint32_t receive_buffer_size = 136 * 1024;
  // The capacity of the Io's own pool. With 0, file operations block the caller and complete in the next poll().
  uint32_t max_file_workers = FileWorkers::kDefaultThreads;
  // How many of those threads the reads of one disk may occupy.
  uint32_t max_cold_reads = 8;
  // Probes the page cache with mincore even where cachestat exists.
  bool force_cache_probe = false;
  // The shards of a broker share this pool. If it is null, the Io creates its own.
  std::shared_ptr<TaskThreads> file_threads;
};

class EpollIo : public LinuxIo {
 public:
  static Result<std::unique_ptr<EpollIo>, std::string> create(const EpollOptions& options = {});

  // Returns one line for the startup log.
  std::string features() const;
  size_t free_buffers() const { return buffers_.free_count(); }

  // An external event loop waits for this descriptor to become readable and then calls poll() without waiting.
  int descriptor() const { return set_.descriptor(); }
  // From this call until the next operation is started, descriptor() is readable exactly when poll() has work or the
  // deadline has passed.
  void prepare_external_wait(std::optional<uint64_t> deadline_ns);

  void poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) override;
  void wake() override;

  Result<SocketFd> listen(const SocketAddress& address, int backlog) override;
  Result<SocketFd> listen_too(const SocketAddress& address, int backlog) override;
  void resolve(ResolveOp& op) override { resolver_.resolve(op); }
  void cancel_resolve(ResolveOp& op) override { resolver_.cancel(op); }
  void accept(SocketFd listener, AcceptOp& op) override { acceptors_.accept(listener, op); }
  void stop_accept(AcceptOp& op) override { acceptors_.stop(op); }
  void recv(SocketFd socket, RecvOp& op) override;
  uint32_t lease_bytes() const override { return buffers_.buffer_size(); }
  std::optional<Lease> lease() override { return buffers_.scarce() ? std::nullopt : buffers_.take(); }
  bool leases_are_scarce() const override { return buffers_.scarce(); }
  void release(const Lease& lease) override { buffers_.release(lease); }
  void send(SocketFd socket, SendOp& op) override;
  void poll_writable(SocketFd socket, Op& op) override;
  void close(SocketFd socket) override;

 protected:
  // A subclass calls set_up() before anything else.
  explicit EpollIo(const EpollOptions& options);
  Result<void, std::string> set_up();

 private:
  struct Descriptor {
    ~Descriptor();
    int fd = -1;
  };

  std::optional<uint64_t> prepare(std::optional<uint64_t> deadline_ns);
  bool handle_events(bool wait);
  void set_timer(std::optional<uint64_t> deadline_ns);
  void on_event(EpollSocket& socket, uint32_t events);
  void attempt_later(EpollSocket& socket);
  void attempt(EpollSocket& socket);
  void attempt_receive(EpollSocket& socket);
  void attempt_send(EpollSocket& socket);
  void hold_receive(EpollSocket& socket);
  void end_receive(EpollSocket& socket, int64_t result);
  void end_awaiting_room(EpollSocket& socket, int32_t result);
  FileWorkers& workers() override { return workers_; }
  void end(Completion& completion, int64_t result);

  EpollOptions options_;
  Descriptor wake_;
  Descriptor timer_;
  std::optional<uint64_t> timer_ns_;  // This is when the timer fires, if it is set.
  ReadyList ended_;
  EpollSet set_;
  IntrusiveList<EpollSocket> attempts_;
  EpollBuffers buffers_;
  EpollAcceptors acceptors_;
  HeldReceives held_;
  // These come last, because their threads use `wake_` until they are destroyed.
  FileWorkers workers_;
  Resolver resolver_;
};

}  // namespace pelton
