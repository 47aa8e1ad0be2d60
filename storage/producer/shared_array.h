// SharedArray is an array whose copies share chunks of 64 elements. A copy costs one reference for each chunk, and a
// change copies its chunk first if that is shared. Growing and shrinking move at most one chunk of elements.
//
// Any thread may read or destroy a copy while one other thread changes a different copy.
#pragma once

#include <algorithm>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstddef>
#include <utility>
#include <vector>

namespace pelton::storage {

template <class T>
class SharedArray {
 public:
  static constexpr size_t kChunkSize = 64;

  SharedArray() = default;
  SharedArray(const SharedArray&) = default;
  SharedArray& operator=(const SharedArray&) = default;
  // A move leaves the source empty.
  SharedArray(SharedArray&& other) noexcept { *this = std::move(other); }
  SharedArray& operator=(SharedArray&& other) noexcept {
    chunks_ = std::exchange(other.chunks_, {});
    size_ = std::exchange(other.size_, 0);
    return *this;
  }
  ~SharedArray() = default;

  [[nodiscard]] size_t size() const { return size_; }
  // Any change of the array, including edit(), invalidates the reference.
  const T& operator[](size_t index) const { return chunks_[index / kChunkSize]->items[index % kChunkSize]; }
  // The reference is valid until the array is resized or copied.
  T& edit(size_t index) { return own(index / kChunkSize)[index % kChunkSize]; }

  // The spare capacity is a fraction of the size, because a broker can have very many small arrays.
  T& emplace_back() {
    if (size_ % kChunkSize == 0) chunks_.emplace_back(new Chunk);
    std::vector<T>& items = own(chunks_.size() - 1);
    if (items.size() == items.capacity()) items.reserve(std::min(kChunkSize, items.size() + 1 + (size_ / 8)));
    ++size_;
    return items.emplace_back();
  }

  void pop_back() {
    if (--size_ % kChunkSize == 0) {
      chunks_.pop_back();
      if (chunks_.capacity() > 8 * chunks_.size()) chunks_.shrink_to_fit();
      return;
    }
    std::vector<T>& items = own(chunks_.size() - 1);
    items.pop_back();
    if (items.capacity() - items.size() > 1 + (size_ / 4)) items.shrink_to_fit();
  }

 private:
  // Unlike that of std::shared_ptr, this use_count() synchronizes with the threads that have released the chunk.
  struct Chunk : boost::intrusive_ref_counter<Chunk> {
    std::vector<T> items;
  };

  std::vector<T>& own(size_t chunk) {
    boost::intrusive_ptr<Chunk>& link = chunks_[chunk];
    if (link->use_count() > 1) link.reset(new Chunk(*link));
    return link->items;
  }

  std::vector<boost::intrusive_ptr<Chunk>> chunks_;
  size_t size_ = 0;
};

}  // namespace pelton::storage
