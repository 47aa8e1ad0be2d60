#include "storage/segment/read_windows.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "reactor/net/send_queue.h"

namespace pelton::storage {

static_assert(kSmallRange <= ReadWindow::kBytes);

// What the file said is hostile here too: at anything but batches the caller's own lookup takes over, and tells. No
// batch is believed where it ends: a damaged one could stand in for all behind it.
std::optional<BatchPlace> ReadWindow::locate(int64_t offset) {
  auto header_at = [this](uint64_t at) { return Bytes(bytes_ + at, proto::kBatchHeaderSize); };
  bool goes_on = located_ > 0 && proto::BatchView(header_at(located_)).base_offset() <= offset;
  for (uint64_t at = goes_on ? located_ : 0; at + proto::kBatchHeaderSize <= size_;) {
    proto::BatchView header(header_at(at));
    Result<size_t, proto::BatchError> size = proto::peek_batch_size(header_at(at));
    if (!size || header.base_offset() > offset) break;
    if (header.base_offset() == offset) {
      located_ = static_cast<uint32_t>(at);
      return BatchPlace{header.base_offset(), header.last_offset(), position_ + at, static_cast<uint32_t>(*size)};
    }
    at += *size;
  }
  return std::nullopt;
}

// One that nobody reads stays behind when it is full, and costs appends nothing from then on.
void ReadWindow::on_written(uint64_t position, std::span<const iovec> pieces, uint64_t bytes) {
  if (position != position_ + size_ || bytes > kSmallRange) return;
  if (size_ + bytes > kBytes) {
    if (!was_read_ || pinned()) return;
    begin_at(position);
  }
  for (const iovec& piece : pieces) {
    std::memcpy(bytes_ + size_, piece.iov_base, piece.iov_len);
    size_ += static_cast<uint32_t>(piece.iov_len);
  }
}

void ReadWindow::detach() {
  if (segment_ != nullptr) std::exchange(segment_, nullptr)->set_window(nullptr);
}

void ReadWindow::begin_at(uint64_t position) {
  position_ = position;
  size_ = located_ = 0;
  was_read_ = false;
}

void ReadWindows::copy(FileSlice& slice) {
  if (slice.length == 0 || slice.length > kSmallRange) return;
  Segment& segment = slice.pin.segment();
  ReadWindow* window = segment.window();
  if (window == nullptr || !window->holds(slice.position, slice.length)) window = fill(segment, slice);
  if (window == nullptr) return;
  window->was_read_ = true;
  window->pins_.fetch_add(1, std::memory_order_relaxed);
  slice.copy = SliceCopy(window->bytes_ + (slice.position - window->position_), {&window->pins_});
}

ReadWindow* ReadWindows::fill(Segment& segment, const FileSlice& slice) {
  ReadWindow* own = segment.window();
  ReadWindow* window = own != nullptr && !own->pinned() ? own : take_unpinned();
  if (window == nullptr) return nullptr;
  // More is read only for who goes on, twice as much each time: readers at different places take the window from each
  // other.
  uint32_t wanted = own != nullptr && own->holds(slice.position, 0) ? 2 * own->size_ : 0;
  uint64_t length =
      std::min<uint64_t>(std::clamp(wanted, slice.length, ReadWindow::kBytes), segment.written() - slice.position);
  if (own != nullptr) own->detach();
  window->detach();
  if (io_.try_read(slice.file, {window->bytes_, length}, slice.position) != static_cast<int64_t>(length))
    return nullptr;
  window->begin_at(slice.position);
  window->size_ = static_cast<uint32_t>(length);
  window->segment_ = &segment;
  segment.set_window(window);
  return window;
}

ReadWindow* ReadWindows::take_unpinned() {
  if (!bytes_) {
    bytes_ = std::make_unique_for_overwrite<uint8_t[]>(kCount * ReadWindow::kBytes);
    for (size_t i = 0; i < kCount; ++i) windows_[i].bytes_ = &bytes_[i * ReadWindow::kBytes];
  }
  for (size_t tried = 0; tried < kCount; ++tried) {
    ReadWindow& window = windows_[next_++ % kCount];
    if (!window.pinned()) return &window;
  }
  return nullptr;
}

}  // namespace pelton::storage
