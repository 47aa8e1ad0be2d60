// ReadAhead: brings file ranges into the page cache before they are sent, for a reader that goes through a file
// which is not there. Begins at a range that was found missing; keeps ahead of what is sent, farther each time, as
// long as what lies ahead is missing too.
//
// Owner: one SendQueue. Only asks the kernel: nothing waits, nothing is promised, nothing has to be undone.
#pragma once

#include <cstdint>

#include "reactor/core/io.h"

namespace pelton {

class ReadAhead {
 public:
  // Asked for at once. The kernel cuts a request at the device's largest, 1.25 MiB on ordinary ones.
  static constexpr uint64_t kStep = 1 << 20;
  // Farthest ahead of what is sent: at 2 GB/s the disk has 2 ms for it.
  static constexpr uint64_t kFarthest = 4 << 20;

  explicit ReadAhead(Io& io) : io_(io) {}

  // The range is about to be sent, is not cached, and was asked for: asks for what follows it.
  void begin(FileFd file, uint64_t position, uint64_t length);
  // Bytes up to `position` of the file have been handed to the socket.
  void sent(FileFd file, uint64_t position);

 private:
  void ask_to(uint64_t end);

  Io& io_;
  FileFd file_ = -1;
  uint64_t asked_end_ = 0;  // of the file: everything before it was asked for
  uint64_t distance_ = 0;   // kept ahead of what is sent
};

}  // namespace pelton
