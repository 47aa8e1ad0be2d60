#include "reactor/net/read_ahead.h"

#include <algorithm>

namespace pelton {

void ReadAhead::begin(FileFd file, uint64_t position, uint64_t length) {
  // A reader that is where the disk is, or past what was asked for, wants a longer distance.
  bool goes_on = file == file_ && position <= asked_end_ && asked_end_ <= position + length + kFarthest;
  distance_ = goes_on ? std::min(2 * distance_, kFarthest) : kStep;
  asked_end_ = goes_on ? std::max(asked_end_, position + length) : position + length;
  file_ = file;
  ask_to(position + length + distance_);
}

void ReadAhead::sent(FileFd file, uint64_t position) {
  if (file_ < 0) return;
  if (file != file_ || position > asked_end_ || position + 2 * kFarthest < asked_end_) {
    file_ = -1;  // another range: not where this one went
    return;
  }
  if (asked_end_ >= position + distance_) return;
  if (io_.cached(file, asked_end_, kStep)) {
    file_ = -1;  // the reader has come to where the log is cached
    return;
  }
  distance_ = std::min(2 * distance_, kFarthest);
  ask_to(position + distance_);
}

void ReadAhead::ask_to(uint64_t end) {
  for (; asked_end_ < end; asked_end_ += kStep) io_.read_ahead(file_, asked_end_, kStep);
}

}  // namespace pelton
