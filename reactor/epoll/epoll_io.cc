#include "reactor/epoll/epoll_io.h"

#include <fmt/format.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <utility>

#include "reactor/base/check.h"
#include "reactor/linux/posix_sockets.h"

namespace pelton {
namespace {

// Each event may take a receive buffer until its completion has run, so this stays well below the size of the pool.
constexpr int kEventsPerPoll = 64;

}  // namespace

Result<std::unique_ptr<EpollIo>, std::string> EpollIo::create(const EpollOptions& options) {
  std::unique_ptr<EpollIo> io(new EpollIo(options));
  if (auto ready = io->set_up(); !ready) return std::unexpected(ready.error());
  return io;
}

EpollIo::EpollIo(const EpollOptions& options)
    : LinuxIo(options.force_cache_probe),
      options_(options),
      buffers_(options.receive_buffers, options.receive_buffer_size),
      acceptors_(set_, ended_),
      workers_(options.file_threads ? options.file_threads : std::make_shared<TaskThreads>(options.max_file_workers),
               options.max_cold_reads, wake_.fd, ended_),
      resolver_(*this) {}

EpollIo::Descriptor::~Descriptor() {
  if (fd >= 0) ::close(fd);
}

// The eventfd and the timerfd are edge-triggered: each write and each expiry is an event, so neither is ever read.
Result<void, std::string> EpollIo::set_up() {
  auto failure = [](const char* call, SysError error) {
    return std::unexpected(fmt::format("cannot set up epoll: {}: {}", call, to_string(error)));
  };
  if (Status opened = set_.open(); !opened) return failure("epoll_create1", opened.error());
  wake_.fd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wake_.fd < 0) return failure("eventfd", SysError{errno});
  timer_.fd = ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  if (timer_.fd < 0) return failure("timerfd_create", SysError{errno});
  for (Descriptor* own : {&wake_, &timer_})
    if (Status added = set_.add(own->fd, own); !added) return failure("epoll_ctl", added.error());
  return {};
}

std::string EpollIo::features() const {
  utsname names{};
  (void)::uname(&names);
  return fmt::format(
      "Linux {}, edge-triggered, {} receive buffers of {} KiB, a pool of {} file threads; page cache probe: {}",
      names.release, options_.receive_buffers, options_.receive_buffer_size / 1024, workers_.capacity(), cache_probe());
}

// ---------------------------------------------------------------- waiting

// A timer that fires too early is left alone and set again then. A deadline that keeps moving into the future, as a
// request timeout does, therefore costs no system call.
void EpollIo::poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) {
  for (bool again = true; again;) {
    std::optional<uint64_t> until = prepare(deadline_ns);
    bool wait = ended_.empty() && (!deadline_ns || (*deadline_ns > 0 && *deadline_ns > posix::monotonic_ns()));
    if (wait && until && (!timer_ns_ || *until < *timer_ns_)) set_timer(until);
    bool woken = handle_events(wait);
    again = wait && !woken && ended_.empty();
  }
  if (resolver_.has_ended()) resolver_.collect(ended_);
  ready.splice(ready.end(), ended_);
}

void EpollIo::prepare_external_wait(std::optional<uint64_t> deadline_ns) {
  std::optional<uint64_t> until = prepare(deadline_ns);
  if (!ended_.empty() || (until && *until <= posix::monotonic_ns())) return wake();
  if (until != timer_ns_) set_timer(until);
}

// Does what needs no event, and returns when the wait must end at the latest.
std::optional<uint64_t> EpollIo::prepare(std::optional<uint64_t> deadline_ns) {
  while (!attempts_.empty()) attempt(attempts_.front());
  acceptors_.resume_due();
  held_.let_go_overdue();
  if (resolver_.has_ended()) resolver_.collect(ended_);
  for (std::optional<uint64_t> own : {acceptors_.next_ns(), held_.next_ns()})
    if (own) deadline_ns = std::min(*own, deadline_ns.value_or(UINT64_MAX));
  return deadline_ns;
}

// Returns whether wake() was called.
bool EpollIo::handle_events(bool wait) {
  std::array<epoll_event, kEventsPerPoll> events;
  int count = ::epoll_wait(set_.descriptor(), events.data(), kEventsPerPoll, wait ? -1 : 0);
  CHECK(count >= 0 || errno == EINTR, "epoll_wait");
  if (count < 0) return false;
  bool woken = false;
  for (const epoll_event& event : std::span(events).first(static_cast<size_t>(count))) {
    if (event.data.ptr == &wake_)
      woken = true;
    else if (event.data.ptr == &timer_)
      timer_ns_.reset();
    else
      on_event(*static_cast<EpollSocket*>(event.data.ptr), event.events);
  }
  if (woken) workers_.collect();
  return woken;
}

// Setting the timer also discards an expiry that has not been reported yet.
void EpollIo::set_timer(std::optional<uint64_t> deadline_ns) {
  uint64_t at = deadline_ns ? std::max<uint64_t>(*deadline_ns, 1) : 0;  // Zero disarms it.
  itimerspec setting{};
  setting.it_value.tv_sec = static_cast<time_t>(at / 1'000'000'000);
  setting.it_value.tv_nsec = static_cast<long>(at % 1'000'000'000);
  int result = ::timerfd_settime(timer_.fd, TFD_TIMER_ABSTIME, &setting, nullptr);
  CHECK(result == 0, "timerfd_settime");
  timer_ns_ = deadline_ns;
}

void EpollIo::wake() {
  int result = ::eventfd_write(wake_.fd, 1);
  CHECK(result == 0, "eventfd_write");
}

void EpollIo::end(Completion& completion, int64_t result) {
  completion.set_result(static_cast<int32_t>(result));
  ended_.push_back(completion);
}

// ---------------------------------------------------------------- sockets

Result<SocketFd> EpollIo::listen(const SocketAddress& address, int backlog) {
  return posix::listen(address, backlog, posix::ListenerMode::kNonBlocking);
}

Result<SocketFd> EpollIo::listen_too(const SocketAddress& address, int backlog) {
  return posix::listen(address, backlog, posix::ListenerMode::kNonBlocking, posix::PortUse::kShared);
}

void EpollIo::on_event(EpollSocket& socket, uint32_t events) {
  if (socket.acceptor != nullptr) return acceptors_.schedule(*socket.acceptor);
  if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR | EPOLLPRI)) != 0) socket.read_to_end = true;
  if ((events & EPOLLIN) != 0 || socket.read_to_end) socket.readable = true;
  if ((events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0) {
    socket.writable = true;
    end_awaiting_room(socket, 0);
  }
  attempt(socket);
}

void EpollIo::attempt_later(EpollSocket& socket) {
  if (!socket.is_linked()) attempts_.push_back(socket);
}

void EpollIo::attempt(EpollSocket& socket) {
  socket.unlink();
  if (socket.send != nullptr && socket.writable) attempt_send(socket);
  if (socket.receive != nullptr && socket.readable) attempt_receive(socket);
}

void EpollIo::recv(SocketFd socket, RecvOp& op) {
  op.done.mark_started();
  Result<EpollSocket*> watched = set_.watch(socket);
  if (!watched) {
    op.lease = {};
    return end(op.done, -watched.error().code);
  }
  EpollSocket& state = **watched;
  CHECK(state.receive == nullptr, "a socket has one receive at a time");
  state.receive = &op;
  if (state.readable) return attempt_later(state);
  hold_receive(state);
}

void EpollIo::hold_receive(EpollSocket& socket) {
  socket.receive->more_waits = false;
  if (socket.receive->held_back < 0) held_.hold(socket.fd, *socket.receive);
}

void EpollIo::attempt_receive(EpollSocket& socket) {
  RecvOp& op = *socket.receive;
  MutableBytes into = op.into;
  std::optional<Lease> lease;
  if (into.empty()) {
    lease = buffers_.take();
    if (!lease) return end_receive(socket, -ENOBUFS);
    into = {lease->data, lease->capacity};
  }
  int64_t got = ::recv(socket.fd, into.data(), into.size(), MSG_DONTWAIT);
  if (got < 0) got = -errno;
  if (lease && got <= 0) buffers_.release(*lease);
  if (got == -EAGAIN) {
    socket.readable = false;
    return hold_receive(socket);
  }
  // A short read has emptied a stream socket (epoll(7)), which saves the call that would return EAGAIN.
  if (got > 0 && std::cmp_less(got, into.size()) && !socket.read_to_end) socket.readable = false;
  end_receive(socket, got);
  if (!lease || got <= 0) return;
  op.lease = *lease;
  op.lease.size = static_cast<uint32_t>(got);
}

void EpollIo::end_receive(EpollSocket& socket, int64_t result) {
  RecvOp& op = *std::exchange(socket.receive, nullptr);
  held_.let_go(op);
  op.lease = {};
  end(op.done, result);
}

void EpollIo::send(SocketFd socket, SendOp& op) {
  op.done.mark_started();
  Result<EpollSocket*> watched = set_.watch(socket);
  if (!watched) return end(op.done, -watched.error().code);
  EpollSocket& state = **watched;
  CHECK(state.send == nullptr, "a socket has one send at a time");
  state.send = &op;
  state.writable = true;
  attempt_later(state);
}

void EpollIo::attempt_send(EpollSocket& socket) {
  SendOp& op = *socket.send;
  int64_t sent = posix::try_send(socket.fd, op.pieces, op.count, op.more);
  if (sent == -EAGAIN) {
    socket.writable = false;
    Result<EpollSocket*> watched = set_.watch(socket.fd, /*for_room=*/true);
    if (watched) return;
    sent = -watched.error().code;
  }
  socket.send = nullptr;
  end(op.done, sent);
}

// Writability cannot be remembered, because OpenSSL writes to a kernel TLS socket without going through the Io.
void EpollIo::poll_writable(SocketFd socket, Op& op) {
  op.done.mark_started();
  Result<EpollSocket*> watched = set_.watch(socket, /*for_room=*/true);
  if (!watched) return end(op.done, -watched.error().code);
  (*watched)->awaiting_room.push_back(op.done);
}

void EpollIo::end_awaiting_room(EpollSocket& socket, int32_t result) {
  for (Completion& completion : socket.awaiting_room) completion.set_result(result);
  ended_.splice(ended_.end(), socket.awaiting_room);
}

// Operations that are still pending are cancelled, so that none can run on the next socket with this descriptor.
void EpollIo::close(SocketFd socket) {
  if (EpollSocket* state = set_.find(socket)) {
    state->unlink();
    state->acceptor = nullptr;
    if (state->receive != nullptr) end_receive(*state, -ECANCELED);
    if (state->send != nullptr) end(std::exchange(state->send, nullptr)->done, -ECANCELED);
    end_awaiting_room(*state, -ECANCELED);
  }
  EpollSet::forget(socket);
  LinuxIo::close(socket);
}

}  // namespace pelton
