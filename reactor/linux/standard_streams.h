// Prepares the standard streams of a program.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <initializer_list>

#include "reactor/linux/posix_sockets.h"

namespace pelton::posix {

// Call it before any descriptor is opened. A write to a closed pipe or stream then fails like any other.
inline void prepare_streams() {
  ignore_sigpipe();
  // A file or socket must not get the number of a closed stream. The placeholder has the wrong direction, so its use
  // fails.
  for (const int descriptor : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(descriptor, F_GETFD) < 0) ::open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
}

}  // namespace pelton::posix
