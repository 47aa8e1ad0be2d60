// EpollBuffers is the pool of receive buffers of one EpollIo. The address range is mapped at the first use, and a page
// takes memory only after it has been written. The buffer that was released last is used next, so it is still cached.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "reactor/core/io.h"

namespace pelton {

class EpollBuffers {
 public:
  EpollBuffers(uint32_t count, uint32_t size);
  EpollBuffers(const EpollBuffers&) = delete;
  EpollBuffers& operator=(const EpollBuffers&) = delete;
  ~EpollBuffers();

  uint32_t buffer_size() const { return size_; }
  size_t free_count() const { return free_.size(); }
  bool scarce() const { return free_.size() <= leased_.size() / 4; }
  // Returns nullopt if every buffer is leased or the memory cannot be mapped.
  std::optional<Lease> take();
  void release(const Lease& lease);

 private:
  uint8_t* memory_ = nullptr;
  uint32_t size_;
  std::vector<uint32_t> free_;
  std::vector<bool> leased_;
};

}  // namespace pelton
