#include "reactor/linux/doorbell.h"

#include <cerrno>

#include <sys/eventfd.h>
#include <unistd.h>

#include "reactor/base/check.h"

namespace pelton {

Doorbell::Doorbell() : fd_(::eventfd(0, EFD_CLOEXEC)) {}

Doorbell::~Doorbell() {
  if (works()) ::close(fd_);
}

void Doorbell::sleep() {
  eventfd_t rings = 0;
  int result = ::eventfd_read(fd_, &rings);
  CHECK(result == 0 || errno == EINTR, "an eventfd can be read");
}

bool Doorbell::ring() {
  if (!listening_.exchange(false)) return false;
  int result = ::eventfd_write(fd_, 1);
  CHECK(result == 0, "an eventfd takes a ring");
  return true;
}

}  // namespace pelton
