#include "storage/segment/read_windows.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "reactor/net/send_queue.h"

namespace pelton::storage {

static_assert(kSmallRange <= ReadWindow::kBytes / 4);

static bool is_short_tail(const FileSlice& slice) {
  return slice.pin.segment().file_end() - slice.position <= ReadWindows::kMaxTailSlice;
}

// What the file said is hostile here too: at anything but batches the caller's own lookup takes over, and tells. No
// batch is believed where it ends: a damaged one could stand in for all behind it.
std::optional<BatchPlace> ReadWindow::locate(int64_t offset) {
  auto header_at = [this](uint64_t at) { return Bytes(bytes_.get() + at, proto::kBatchHeaderSize); };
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
  if (position != position_ + size_ || bytes > capacity_ / 4) return;
  if (size_ + bytes > capacity_) {
    if (!was_read_ || pinned()) return;
    begin_at(position);
  }
  for (const iovec& piece : pieces) {
    std::memcpy(bytes_.get() + size_, piece.iov_base, piece.iov_len);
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
  if (slice.length == 0 || slice.length > kSmallRange || slice.copy) return;
  Segment& segment = slice.pin.segment();
  ReadWindow* window = segment.window();
  if (window == nullptr || !window->holds(slice.position, slice.length)) window = fill(segment, slice);
  if (window == nullptr) return;
  window->was_read_ = true;
  window->pins_.fetch_add(1, std::memory_order_relaxed);
  slice.copy = SliceCopy(window->bytes_.get() + (slice.position - window->position_), {&window->pins_});
}

void ReadWindows::copy_tail(FileSlice& slice) {
  if (slice.length == 0) return;
  const ReadWindow* own = slice.pin.segment().window();
  const bool held = own != nullptr && own->holds(slice.position, slice.length);
  if (held ? own->capacity_ == ReadWindow::kTailBytes : is_short_tail(slice)) copy(slice);
}

MutableBytes ReadWindows::lend(FileSlice& slice) {
  const uint32_t bytes = slice.length - slice.file_bytes;
  ReadWindow* window = bytes <= lent_.window_bytes ? lent_.take_unpinned() : nullptr;
  if (window == nullptr) return {};
  window->pins_.fetch_add(1, std::memory_order_relaxed);
  slice.copy = SliceCopy(window->bytes_.get(), {&window->pins_});
  return {window->bytes_.get(), bytes};
}

ReadWindow* ReadWindows::fill(Segment& segment, const FileSlice& slice) {
  ReadWindow* own = segment.window();
  Pool& pool = is_short_tail(slice) ? tails_ : large_;
  const bool reuses = own != nullptr && !own->pinned() && own->capacity_ == pool.window_bytes;
  ReadWindow* window = reuses ? own : pool.take_unpinned();
  if (window == nullptr && &pool == &tails_) window = large_.take_unpinned();
  if (window == nullptr) return nullptr;
  // More is read only for who goes on, twice as much each time: readers at different places take the window from each
  // other.
  uint32_t wanted = own != nullptr && own->holds(slice.position, 0) ? 2 * own->size_ : 0;
  if (&pool == &tails_) wanted = kMaxTailSlice;  // Appends continue a window only if it reaches the written end.
  uint64_t length =
      std::min<uint64_t>(std::clamp(wanted, slice.length, window->capacity_), segment.file_end() - slice.position);
  if (own != nullptr) own->detach();
  window->detach();
  if (io_.try_read(slice.file, {window->bytes_.get(), length}, slice.position) != static_cast<int64_t>(length))
    return nullptr;
  window->begin_at(slice.position);
  window->size_ = static_cast<uint32_t>(length);
  window->segment_ = &segment;
  segment.set_window(window);
  return window;
}

ReadWindow* ReadWindows::Pool::take_unpinned() {
  if (!windows) windows = std::make_unique<ReadWindow[]>(count);
  for (size_t tried = 0; tried < kCount; ++tried) {
    ReadWindow& window = windows[next++ % count];
    if (window.pinned()) continue;
    if (!window.bytes_) window.bytes_ = std::make_unique_for_overwrite<uint8_t[]>(window_bytes);
    window.capacity_ = window_bytes;
    return &window;
  }
  return nullptr;
}

}  // namespace pelton::storage
