// The cheapest durable write, for the raw servers: O_DIRECT and O_DSYNC into a ring of blocks that are already
// allocated and written, so that no file system metadata changes. Nothing reads or checkpoints the ring.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "bench/load/client/sockets.h"

namespace pelton::bench {

inline void write_at(const Fd& file, Bytes bytes, off_t position) {
  if (::pwrite(file.get(), bytes.data(), bytes.size(), position) != std::ssize(bytes)) fail("pwrite");
}

inline Fd create_file(const std::string& path, int flags) {
  Fd file(::open(path.c_str(), O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC | flags, 0644));
  if (!file.valid()) fail(path);
  return file;
}

class RawJournal {
 public:
  explicit RawJournal(const std::string& path) : file_(create_file(path, O_DIRECT | O_DSYNC)) {
    for (off_t at = 0; at < kRingBytes; at += std::ssize(blocks_)) write_at(file_, blocks_, at);
  }

  void add(Bytes batch) {
    require(batch.size() <= blocks_.size(), "a batch is too large for the journal");
    if (held_ + batch.size() > blocks_.size()) commit();
    std::ranges::copy(batch, blocks_.data() + held_);
    held_ += batch.size();
  }

  void commit() {
    if (held_ == 0) return;
    const size_t size = (held_ + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    if (position_ + static_cast<off_t>(size) > kRingBytes) position_ = 0;
    write_at(file_, Bytes(blocks_).first(size), position_);
    position_ += static_cast<off_t>(size);
    held_ = 0;
  }

 private:
  static constexpr size_t kBlockBytes = 4096;
  static constexpr off_t kRingBytes = 16 << 20;

  alignas(kBlockBytes) std::array<uint8_t, 1 << 20> blocks_{};
  Fd file_;
  size_t held_ = 0;
  off_t position_ = 0;
};

}  // namespace pelton::bench
