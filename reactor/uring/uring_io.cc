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
      workers_(std::in_place,
               options.file_threads ? options.file_threads
                                    : std::make_shared<TaskThreads>(FileWorkers::kDefaultThreads),
               options.max_cold_reads, wake_fd_, ended_) {}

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
  workers_.reset();  // Its threads write to wake_fd_.
  if (wake_fd_ >= 0) ::close(wake_fd_);
}

std::string UringIo::features() const {
  return fmt::format(
      "Linux {}, io_uring: {}multishot accept, {} receive buffers of {} KiB, queues "
      "{}/{}, a pool of {} file threads; page cache probe: {}",
      kernel_release_, options_.embedded ? "" : "single issuer, deferred task run, ",
      options_.receive_buffers, options_.receive_buffer_size / 1024,
      options_.sq_entries, options_.cq_entries, workers_->capacity(), cache_probe());
}

// ---------------------------------------------------------------- one poll

void UringIo::poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) {
  if (!ring_.enabled()) ring_.enable(1, 2);  // No operation of this ring is meant to need a kernel worker.
  if (!wake_armed_) arm_wake();
  acceptors_.arm_all();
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
      return workers_->collect();
    case UringKind::kIgnored:
      return;
    case UringKind::kWrite:
      return on_written(uring_target<FileWorkers::Entry>(entry.user_data), entry.res);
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

void UringIo::poll_writable(SocketFd socket, Op& op) {
  op.done.mark_started();
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_poll_add(&sqe, socket, POLLOUT);
  io_uring_sqe_set_data64(&sqe, uring_data(&op.done, UringKind::kReadiness));
}

// ---------------------------------------------------------------- files

// A direct write to allocated blocks needs no thread. RWF_NOWAIT makes the kernel refuse any write that would block,
// instead of passing it to a kernel worker.
void UringIo::write(FileFd file, uint64_t position, WriteOp& op) {
  FileWorkers::Entry& entry = workers_->prepare(
      {.kind = FileJob::Kind::kWrite, .range = {.file = file}, .position = position, .write = &op, .done = &op.done});
  io_uring_sqe& sqe = ring_.next();
  io_uring_prep_writev(&sqe, file, op.pieces, static_cast<unsigned>(op.count), position);
  sqe.rw_flags = RWF_NOWAIT;
  io_uring_sqe_set_data64(&sqe, uring_data(&entry, UringKind::kWrite));
}

// The file thread writes all bytes again, so their durability does not depend on the first attempt.
void UringIo::on_written(FileWorkers::Entry& write, int32_t result) {
  const WriteOp& op = *write.job.write;
  size_t length = 0;
  for (int i = 0; i < op.count; ++i) length += op.pieces[i].iov_len;
  const bool is_short = result >= 0 && std::cmp_less(result, length);
  if (is_short || result == -EAGAIN || result == -EOPNOTSUPP) return workers_->start(write);
  workers_->finish(write, result);
}

}  // namespace pelton
