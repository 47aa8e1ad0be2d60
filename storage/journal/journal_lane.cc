#include "storage/journal/journal_lane.h"

#include <algorithm>
#include <cstring>

#include "reactor/base/check.h"

namespace pelton::storage {

// An empty queue starts again at the front of the buffer, so that a light load touches few pages.
uint8_t* JournalLane::begin_entry() {
  if (!buffer_) buffer_ = std::make_unique_for_overwrite<uint8_t[]>(kMaxJournalRoundBytes + kMaxJournalEntryBytes);
  if (queued() == 0) origin_ = published_;
  return buffer_.get() + index_of(published_);
}

// An entry is encoded in one piece. The part beyond the end of the circular buffer is then moved to the front.
uint64_t JournalLane::publish(size_t bytes) {
  CHECK(bytes <= kMaxJournalEntryBytes && queued() + bytes <= kMaxJournalRoundBytes);
  const uint64_t start = published_;
  if (const size_t end = index_of(start) + bytes; end > kMaxJournalRoundBytes) {
    std::memcpy(buffer_.get(), buffer_.get() + kMaxJournalRoundBytes, end - kMaxJournalRoundBytes);
  }
  published_.store(start + bytes, std::memory_order_release);
  return start + bytes;
}

void JournalLane::take(MutableBytes into) {
  const size_t start = index_of(taken_);
  const size_t first = std::min(into.size(), kMaxJournalRoundBytes - start);
  std::memcpy(into.data(), buffer_.get() + start, first);
  std::memcpy(into.data() + first, buffer_.get(), into.size() - first);
  taken_ += into.size();
}

void JournalLane::refuse(Shard* from) {
  refused_ = true;
  notify(from, kRefused);
}

void JournalLane::discard() {
  taken_ = published_.load();
  refused_ = false;
}

void JournalLane::notify(Shard* from, uint32_t events) {
  events_ |= events;
  if (from == owner.shard) return owner.client->schedule_run();
  if (!message_in_flight_.exchange(true)) from->send(owner.shard->id(), message_);
}

void JournalLane::on_message(Shard& /*here*/) {
  message_in_flight_ = false;
  owner.client->on_lane_changed();
}

}  // namespace pelton::storage
