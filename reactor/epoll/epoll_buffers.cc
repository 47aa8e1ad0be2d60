#include "reactor/epoll/epoll_buffers.h"

#include <sys/mman.h>

#include "reactor/base/check.h"

namespace pelton {

EpollBuffers::EpollBuffers(uint32_t count, uint32_t size) : size_(size), leased_(count, false) {
  free_.reserve(count);
  for (uint32_t id = count; id-- > 0;) free_.push_back(id);
}

EpollBuffers::~EpollBuffers() {
  if (memory_ != nullptr) ::munmap(memory_, leased_.size() * size_);
}

std::optional<Lease> EpollBuffers::take() {
  if (free_.empty()) return std::nullopt;
  if (memory_ == nullptr) {
    void* mapped = ::mmap(nullptr, leased_.size() * size_, PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (mapped == MAP_FAILED) return std::nullopt;
    memory_ = static_cast<uint8_t*>(mapped);
  }
  uint32_t id = free_.back();
  free_.pop_back();
  leased_[id] = true;
  return Lease{.data = memory_ + size_t{id} * size_, .size = 0, .capacity = size_, .id = id};
}

void EpollBuffers::release(const Lease& lease) {
  CHECK(lease.id < leased_.size() && leased_[lease.id], "a lease is released once");
  leased_[lease.id] = false;
  free_.push_back(lease.id);
}

}  // namespace pelton
