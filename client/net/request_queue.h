// The requests of one connection that are in flight, oldest first.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "client/net/connection.h"

namespace pelton::client::detail {

struct PendingRequest {
  ResponseHandler handler;
  proto::ApiKey key{};
  int16_t version = 0;
  int32_t correlation_id = 0;
  uint64_t sent_ns = 0;
  uint64_t deadline_ns = 0;
};

// A queue that, unlike std::deque, stops allocating once it has reached its working size.
class RequestQueue {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }
  PendingRequest& operator[](size_t index) { return slots_[(head_ + index) & (slots_.size() - 1)]; }

  void push(PendingRequest request) {
    if (size_ == slots_.size()) {
      std::vector<PendingRequest> larger(std::max<size_t>(8, 2 * size_));
      for (size_t i = 0; i < size_; ++i) larger[i] = std::move((*this)[i]);
      slots_.swap(larger);
      head_ = 0;
    }
    (*this)[size_++] = std::move(request);
  }

  PendingRequest pop() {
    PendingRequest request = std::move((*this)[0]);
    ++head_;
    --size_;
    return request;
  }

 private:
  std::vector<PendingRequest> slots_;  // The size is a power of two.
  size_t head_ = 0;
  size_t size_ = 0;
};

}  // namespace pelton::client::detail
