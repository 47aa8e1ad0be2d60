#include "reactor/uring/uring_io.h"

#include <algorithm>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>

#include "reactor/base/check.h"
#include "reactor/linux/posix_sockets.h"
#include "reactor/uring/uring_entry.h"
#include "reactor/uring/uring_setup.h"

namespace pelton {

// ---------------------------------------------------------------- life

Result<std::unique_ptr<UringIo>, std::string> UringIo::create(const UringOptions& options) {
  std::unique_ptr<UringIo> io(new UringIo(options));
  if (auto ready = io->set_up(); !ready) return std::unexpected(ready.error());
  return io;
}

UringIo::UringIo(const UringOptions& options)
    : LinuxIo(options.force_cache_probe),
      options_(options),
      ring_(this,
            [](void* self, const io_uring_cqe& entry) { static_cast<UringIo*>(self)->on_entry(entry); }),
      acceptors_(ring_, ended_),
      reads_(ring_, options.max_cold_reads) {}

Result<void, std::string> UringIo::set_up() {
  HostFacts facts = read_host_facts();
  kernel_release_ = facts.kernel_release;
  if (auto made = ring_.set_up(options_.sq_entries, options_.cq_entries, facts, options_.embedded); !made) return made;
  if (Status given = buffers_.register_with(ring_.raw(), options_.receive_buffers,
                                            options_.receive_buffer_size);
      !given)
    return std::unexpected(explain_ring_error(given.error().code, facts));
  wake_fd_ = ::eventfd(0, EFD_CLOEXEC);
  if (wake_fd_ < 0) return std::unexpected("eventfd: " + to_string(SysError{errno}));
  return {};
}

UringIo::~UringIo() {
  tasks_.reset();  // Its threads write to wake_fd_.
  if (wake_fd_ >= 0) ::close(wake_fd_);
}

std::string UringIo::features() const {
  return fmt::format(
      "Linux {}, io_uring: {}multishot accept, {} receive buffers of {} KiB, queues "
      "{}/{}, at most {}+{} kernel workers; page cache probe: {}",
      kernel_release_, options_.embedded ? "" : "single issuer, deferred task run, ",
      options_.receive_buffers, options_.receive_buffer_size / 1024,
      options_.sq_entries, options_.cq_entries, options_.max_file_workers, options_.max_other_workers,
      cache_probe());
}

// ---------------------------------------------------------------- one poll

void UringIo::poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) {
  if (!ring_.enabled()) ring_.enable(options_.max_file_workers, options_.max_other_workers);
  if (!wake_armed_) arm_wake();
  acceptors_.arm_all();
  reads_.start_waiting();
  buffers_.refill();
  held_.let_go_overdue();
  ring_.poll(earliest(deadline_ns));
  ready.splice(ready.end(), ended_);
  resolver_.collect(ready);
}

std::optional<uint64_t> UringIo::earliest(std::optional<uint64_t> deadline_ns) const {
  if (!ended_.empty() || resolver_.has_ended()) return 0;
  for (std::optional<uint64_t> own : {acceptors_.next_ns(), held_.next_ns()})
    if (own) deadline_ns = std::min(*own, deadline_ns.value_or(UINT64_MAX));
  return deadline_ns;
}

void UringIo::on_entry(const io_uring_cqe& entry) {
  switch (uring_kind(entry.user_data)) {
    case UringKind::kResult:
      return end(uring_target<Completion>(entry.user_data), entry.res);
    case UringKind::kReadiness:
      return end(uring_target<Completion>(entry.user_data), std::min(entry.res, 0));
    case UringKind::kReceive:
      return on_received(uring_target<RecvOp>(entry.user_data), entry);
    case UringKind::kAccept:
      return acceptors_.on_ended(entry);
    case UringKind::kWake:
      wake_armed_ = false;
      return tasks_->collect(ended_);
    case UringKind::kIgnored:
      return;
    case UringKind::kWriteBack:
      writes_back_ = false;
      return;
    case UringKind::kRead:
      if (Completion* done = reads_.ended(entry.user_data)) end(*done, entry.res);
      return;
  }
  CHECK(false, "an entry of unknown kind");
}

void UringIo::end(Completion& completion, int32_t result) {
  completion.set_result(result);
  ended_.push_back(completion);
}

// ---------------------------------------------------------------- wake

void UringIo::wake() {
  uint64_t one = 1;
  ssize_t wrote = ::write(wake_fd_, &one, sizeof one);
  CHECK(wrote == sizeof one, "an eventfd takes a wake");
}

void UringIo::arm_wake() {
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_read(&sqe, wake_fd_, &wake_count_, sizeof wake_count_, 0);
  io_uring_sqe_set_data64(&sqe, static_cast<uint64_t>(UringKind::kWake));
  wake_armed_ = true;
}

// ---------------------------------------------------------------- sockets

Result<SocketFd> UringIo::listen(const SocketAddress& address, int backlog) {
  return posix::listen(address, backlog, posix::ListenerMode::kBlocking);
}
Result<SocketFd> UringIo::listen_too(const SocketAddress& address, int backlog) {
  return posix::listen(address, backlog, posix::ListenerMode::kBlocking, posix::PortUse::kShared);
}

void UringIo::accept(SocketFd listener, AcceptOp& op) { acceptors_.accept(listener, op); }
void UringIo::stop_accept(AcceptOp& op) { acceptors_.stop(op); }

void UringIo::recv(SocketFd socket, RecvOp& op) {
  op.done.mark_started();
  held_.hold(socket, op);
  io_uring_sqe& sqe = ring_.next();
  if (op.into.empty()) {
    io_uring_prep_recv(&sqe, socket, nullptr, buffers_.buffer_size(), 0);
    sqe.flags |= IOSQE_BUFFER_SELECT;
    sqe.buf_group = UringBuffers::kGroup;
  } else {
    io_uring_prep_recv(&sqe, socket, op.into.data(), op.into.size(), 0);
  }
  // The attempt that finds nothing is spared when the last receive has taken everything.
  if (!op.more_waits) sqe.ioprio |= IORING_RECVSEND_POLL_FIRST;
  io_uring_sqe_set_data64(&sqe, uring_data(&op, UringKind::kReceive));
}

void UringIo::on_received(RecvOp& op, const io_uring_cqe& entry) {
  held_.let_go(op);
  op.lease = {};
  op.more_waits = (entry.flags & IORING_CQE_F_SOCK_NONEMPTY) != 0;
  if ((entry.flags & IORING_CQE_F_BUFFER) != 0) {
    Lease lease = buffers_.taken(entry.flags >> IORING_CQE_BUFFER_SHIFT,
                                 static_cast<uint32_t>(std::max(entry.res, 0)));
    // The end of a stream may come with a buffer, which nobody would give back.
    if (entry.res > 0)
      op.lease = lease;
    else
      buffers_.release(lease);
  }
  if (entry.res == -ENOBUFS) {
    buffers_.ran_out();
    op.more_waits = true;
  }
  end(op.done, entry.res);
}

void UringIo::release(const Lease& lease) { buffers_.release(lease); }

void UringIo::send(SocketFd socket, SendOp& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  int flags = MSG_NOSIGNAL | (op.more ? MSG_MORE : 0);
  if (op.count == 1) {
    io_uring_prep_send(&sqe, socket, op.pieces->iov_base, op.pieces->iov_len, flags);
  } else {
    op.message = {};
    op.message.msg_iov = op.pieces;
    op.message.msg_iovlen = static_cast<size_t>(op.count);
    io_uring_prep_sendmsg(&sqe, socket, &op.message, static_cast<unsigned>(flags));
  }
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

// The pipe is what the kernel's workers are counted by, so at most max_other_workers fill at a time.
void UringIo::fill(const Pipe& pipe, FileFd file, uint64_t position, size_t length, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_splice(&sqe, file, static_cast<int64_t>(position), pipe.in, -1, static_cast<unsigned>(length),
                       SPLICE_F_MOVE);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

void UringIo::poll_writable(SocketFd socket, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_poll_add(&sqe, socket, POLLOUT);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kReadiness));
}

// ---------------------------------------------------------------- files

void UringIo::read(FileFd file, uint64_t position, ReadOp& op) { read_with({.file = file}, position, op); }
void UringIo::read_with(FileRange around, uint64_t position, ReadOp& op) {
  // What is in the page cache does not stand in line behind what is not.
  int64_t got = reads_.full() ? PageCache::read(around.file, op.into, position) : -EAGAIN;
  if (got < 0) return reads_.read(around, position, op);
  op.done.mark_started();
  end(op.done, static_cast<int32_t>(got));
}
void UringIo::read_ahead(FileFd file, uint64_t position, uint64_t length) {
  reads_.read_ahead(file, position, length);
}

// One at a time: it keeps a worker for as long as the disk's queue is full, and syncs need the same workers. Its errors
// come back from the sync that follows.
bool UringIo::write_back(FileRange range) {
  if (std::exchange(writes_back_, true)) return false;
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_sync_file_range(&sqe, range.file, static_cast<unsigned>(range.length), range.position,
                                SYNC_FILE_RANGE_WRITE);
  io_uring_sqe_set_data64(&sqe, static_cast<uint64_t>(UringKind::kWriteBack));
  return true;
}

// io_uring issues a write on the submitting thread if the file supports RWF_NOWAIT or can be polled. A FUSE file can be
// polled but blocks anyway, for a whole fsync if it has O_DSYNC. A read beyond the end finds that out without I/O.
static bool blocks_when_issued_inline(FileFd file) {
  constexpr off_t kBeyondTheEnd = off_t{1} << 62;
  char byte = 0;
  iovec piece{&byte, 1};
  return ::preadv2(file, &piece, 1, kBeyondTheEnd, RWF_NOWAIT) < 0 && errno == EOPNOTSUPP;
}

void UringIo::write(FileFd file, uint64_t position, WriteOp& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_writev(&sqe, file, op.pieces, static_cast<unsigned>(op.count), position);
  if (blocks_when_issued_inline(file)) sqe.flags |= IOSQE_ASYNC;
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

void UringIo::sync(FileFd file, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_fsync(&sqe, file, IORING_FSYNC_DATASYNC);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

// fdatasync is not enough: ext4 may skip the journal commit if the directory has not grown.
void UringIo::sync_directory(FileFd directory, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_fsync(&sqe, directory, 0);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

void UringIo::unlink(const char* path, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_unlinkat(&sqe, AT_FDCWD, path, 0);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

void UringIo::remove_directory(const char* path, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_unlinkat(&sqe, AT_FDCWD, path, AT_REMOVEDIR);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kResult));
}

}  // namespace pelton
