#include "reactor/epoll/epoll_set.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <cerrno>
#include <mutex>
#include <utility>
#include <vector>

namespace pelton {
namespace {

struct Registrations {
  void remove(size_t fd) {
    if (fd >= by_descriptor.size()) return;
    EpollSocket* state = std::exchange(by_descriptor[fd], nullptr);
    // close() alone would keep the registration if a forked child still had the socket.
    if (state != nullptr) (void)::epoll_ctl(state->set.exchange(-1), EPOLL_CTL_DEL, state->fd, nullptr);
  }

  std::mutex mutex;
  std::vector<EpollSocket*> by_descriptor;
};

// It is never destroyed, because an application may keep a client in a static variable.
Registrations& registrations() {
  static auto* all = new Registrations;
  return *all;
}

Status control(int set, int operation, int fd, uint32_t events, void* tag) {
  epoll_event event{.events = events | EPOLLET, .data = {.ptr = tag}};
  if (::epoll_ctl(set, operation, fd, &event) != 0) return sys_error(errno);
  return {};
}

}  // namespace

EpollSet::~EpollSet() {
  if (fd_ < 0) return;
  Registrations& all = registrations();
  std::lock_guard lock(all.mutex);
  for (EpollSocket& state : sockets_)
    if (state.set == fd_) all.by_descriptor[static_cast<size_t>(state.fd)] = nullptr;
  ::close(fd_);
}

Status EpollSet::open() {
  fd_ = ::epoll_create1(EPOLL_CLOEXEC);
  if (fd_ < 0) return sys_error(errno);
  return {};
}

Status EpollSet::add(int fd, void* tag) { return control(fd_, EPOLL_CTL_ADD, fd, EPOLLIN, tag); }

// Both EPOLL_CTL_ADD and EPOLL_CTL_MOD report the current state of the socket as an event.
Result<EpollSocket*> EpollSet::watch(SocketFd socket, bool for_room) {
  if (socket < 0) return sys_error(EBADF);
  auto index = static_cast<size_t>(socket);
  while (sockets_.size() <= index) sockets_.emplace_back();
  EpollSocket& state = sockets_[index];
  uint32_t events = EPOLLIN | EPOLLRDHUP | EPOLLPRI | (for_room ? EPOLLOUT : 0u);
  if (state.set == fd_) {
    if (!for_room) return &state;
    if (Status armed = control(fd_, EPOLL_CTL_MOD, socket, events, &state); !armed)
      return std::unexpected(armed.error());
    return &state;
  }
  Registrations& all = registrations();
  std::lock_guard lock(all.mutex);
  all.remove(index);
  if (Status added = control(fd_, EPOLL_CTL_ADD, socket, events, &state); !added) return std::unexpected(added.error());
  if (all.by_descriptor.size() <= index) all.by_descriptor.resize(index + 1);
  all.by_descriptor[index] = &state;
  state.fd = socket;
  state.set = fd_;
  state.readable = state.read_to_end = false;
  return &state;
}

EpollSocket* EpollSet::find(SocketFd socket) {
  auto index = static_cast<size_t>(socket);
  return index < sockets_.size() ? &sockets_[index] : nullptr;
}

void EpollSet::forget(SocketFd socket) {
  Registrations& all = registrations();
  std::lock_guard lock(all.mutex);
  all.remove(static_cast<size_t>(socket));
}

}  // namespace pelton
