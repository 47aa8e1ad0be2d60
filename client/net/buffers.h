// The memory of a connection: its encoded requests and its received responses. It belongs to the loop thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "reactor/base/bytes.h"

namespace pelton {
class SendQueue;
}

namespace pelton::client::detail {

// Uninitialized memory that grows with realloc(), which moves large blocks without copying them.
class GrowingBuffer {
 public:
  GrowingBuffer() = default;
  GrowingBuffer(const GrowingBuffer&) = delete;
  GrowingBuffer& operator=(const GrowingBuffer&) = delete;
  ~GrowingBuffer() { release(); }

  [[nodiscard]] uint8_t* data() const { return data_; }
  [[nodiscard]] size_t capacity() const { return capacity_; }
  // Keeps the contents.
  void reserve(size_t capacity);
  void release();

 private:
  uint8_t* data_ = nullptr;
  size_t capacity_ = 0;
};

struct SharedBytes {
  Bytes bytes;
  std::shared_ptr<const void> owner;
};

// Collects the requests of one write: encoded bytes, and between them external bytes, which are not copied.
class SendBuffer {
 public:
  [[nodiscard]] size_t size() const { return size_; }
  // Returns room for more encoded bytes, which is valid until the next call.
  MutableBytes extend(size_t bytes);
  // `position` counts only encoded bytes, and must not be lower than in the previous call.
  void insert(size_t position, const SharedBytes& external) { insertions_.push_back({position, external}); }
  // The buffer must not change until the queue has finished with it.
  void push_to(SendQueue& queue) const;
  void clear();
  // Drops the contents and the memory.
  void reset();

 private:
  struct Insertion {
    size_t position;
    SharedBytes external;
  };

  GrowingBuffer encoded_;
  size_t size_ = 0;
  std::vector<Insertion> insertions_;
};

// Collects the bytes of response frames. A frame is contiguous, and a large one is received directly into its place.
class ReceiveBuffer {
 public:
  // This much is received at once while the next frame is small or its size is unknown.
  static constexpr size_t kWindowBytes = 64 * 1024;

  [[nodiscard]] Bytes unread() const;
  void consume(size_t bytes) { begin_ += bytes; }

  // Returns where to receive next, and invalidates unread() unless it was retained. `frame_bytes` is the size of the
  // incomplete frame that unread() starts with, or 0. The memory grows with the bytes that have arrived, not with that
  // announced size.
  MutableBytes prepare(size_t frame_bytes);
  void commit(size_t bytes) { end_ += bytes; }

  // Keeps all bytes received so far valid and unchanged. Any thread may release the result.
  std::shared_ptr<const void> retain();
  // Drops the contents and the memory.
  void reset();

 private:
  static constexpr size_t kMaxSpareBuffers = 4;

  std::shared_ptr<GrowingBuffer> take_free_buffer();

  std::shared_ptr<GrowingBuffer> current_;
  std::vector<std::shared_ptr<GrowingBuffer>> spare_;  // These were retained, and are free once nothing shares them.
  size_t begin_ = 0;
  size_t end_ = 0;
  size_t usual_bytes_ = 0;  // It follows large frames at once, and then falls. Much larger buffers are not reused.
  bool retained_ = false;
};

}  // namespace pelton::client::detail
