#include "reactor/workers/worker_signal.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>

#include "reactor/base/check.h"

namespace pelton {

WorkerSignal::WorkerSignal() : event_fd_(::eventfd(0, EFD_CLOEXEC)), epoll_fd_(::epoll_create1(EPOLL_CLOEXEC)) {
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {}};
  works_ = ::epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, event_fd_, &event) == 0;
}

WorkerSignal::~WorkerSignal() {
  if (epoll_fd_ >= 0) ::close(epoll_fd_);
  if (event_fd_ >= 0) ::close(event_fd_);
}

// Every write is an edge, and the counter has 64 bits, so the eventfd is never read.
bool WorkerSignal::wait(int timeout_ms) {
  epoll_event event{};
  const int events = ::epoll_wait(epoll_fd_, &event, 1, timeout_ms);
  CHECK(events >= 0 || errno == EINTR, "a worker can call epoll_wait");
  if (events > 0) pending_ = false;
  return events != 0;
}

// Each write makes one more worker runnable. Otherwise a burst would wait for the scheduler once per worker.
void WorkerSignal::notify() {
  const size_t listeners = listeners_;
  if (listeners == 0 || (pending_.exchange(true) && listeners == 1)) return;
  const int result = ::eventfd_write(event_fd_, 1);
  CHECK(result == 0, "an eventfd can be written");
}

}  // namespace pelton
