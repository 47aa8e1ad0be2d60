#include "client/net/buffers.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "reactor/net/send_queue.h"

namespace pelton::client::detail {

void GrowingBuffer::reserve(size_t capacity) {
  if (capacity <= capacity_) return;
  void* larger = std::realloc(data_, capacity);
  if (larger == nullptr) throw std::bad_alloc();
  data_ = static_cast<uint8_t*>(larger);
  capacity_ = capacity;
}

void GrowingBuffer::release() {
  std::free(std::exchange(data_, nullptr));
  capacity_ = 0;
}

MutableBytes SendBuffer::extend(size_t bytes) {
  if (size_ + bytes > encoded_.capacity()) encoded_.reserve(std::max(size_ + bytes, 2 * encoded_.capacity()));
  return {encoded_.data() + std::exchange(size_, size_ + bytes), bytes};
}

void SendBuffer::push_to(SendQueue& queue) const {
  size_t pushed = 0;
  auto push_encoded = [&](size_t end) {
    if (end > pushed) queue.push(Bytes(encoded_.data() + pushed, end - pushed));
    pushed = end;
  };
  for (const Insertion& insertion : insertions_) {
    push_encoded(insertion.position);
    queue.push(insertion.external.bytes);
  }
  push_encoded(size_);
}

void SendBuffer::clear() {
  size_ = 0;
  insertions_.clear();
}

void SendBuffer::reset() {
  clear();
  encoded_.release();
}

Bytes ReceiveBuffer::unread() const { return current_ ? Bytes(current_->data() + begin_, end_ - begin_) : Bytes(); }

MutableBytes ReceiveBuffer::prepare(size_t frame_bytes) {
  Bytes rest = unread();
  usual_bytes_ = std::max({usual_bytes_ - (frame_bytes == 0 ? usual_bytes_ / 32 : 0), frame_bytes, kWindowBytes});
  const auto is_oversized = [this](const auto& buffer) { return buffer->capacity() > 4 * usual_bytes_; };
  std::erase_if(spare_, is_oversized);
  if (!current_ || retained_ || is_oversized(current_)) {
    std::shared_ptr<GrowingBuffer> next = take_free_buffer();
    next->reserve(std::max(kWindowBytes, rest.size()));
    std::ranges::copy(rest, next->data());
    if (spare_.size() == kMaxSpareBuffers) spare_.erase(spare_.begin());
    if (current_ && !is_oversized(current_)) spare_.push_back(std::move(current_));
    current_ = std::move(next);
    retained_ = false;
  } else if (begin_ > 0 && !rest.empty()) {
    std::memmove(current_->data(), rest.data(), rest.size());
  }
  begin_ = 0;
  end_ = rest.size();
  // A large frame is received only up to its end, so that little has to be moved after it.
  size_t wanted = std::max(frame_bytes, kWindowBytes);
  if (end_ == current_->capacity()) current_->reserve(std::min(wanted, 4 * end_));
  return {current_->data() + end_, std::min(wanted, current_->capacity()) - end_};
}

std::shared_ptr<GrowingBuffer> ReceiveBuffer::take_free_buffer() {
  auto found = std::ranges::find_if(spare_, [](const auto& buffer) { return buffer.use_count() == 1; });
  if (found == spare_.end()) return std::make_shared<GrowingBuffer>();
  // use_count() does not synchronize. Copying the pointer and dropping the original does, which orders the last reads
  // of another thread before the next receive.
  std::shared_ptr<GrowingBuffer> buffer = *found;
  spare_.erase(found);
  return buffer;
}

std::shared_ptr<const void> ReceiveBuffer::retain() {
  retained_ = true;
  return current_;
}

void ReceiveBuffer::reset() { *this = ReceiveBuffer(); }

}  // namespace pelton::client::detail
