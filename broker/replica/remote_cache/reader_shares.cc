#include "broker/replica/remote_cache/reader_shares.h"

#include <algorithm>
#include <utility>

#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxCursors = 16'384;
constexpr uint64_t kChunksPerSecond = 32;
constexpr uint64_t kMinChunksInShare = 16;
constexpr uint64_t kRatePeriodNs = ns_of_ms(1'000);
constexpr uint64_t kReaderStuckNs = ns_of_ms(1'000);
constexpr uint64_t kNewReaderIdleNs = ns_of_ms(1'000);
constexpr uint64_t kReaderIdleNs = ns_of_ms(10'000);
constexpr uint64_t kReaderGoneNs = ns_of_ms(120'000);

// Returns 2/3 of what the others leave of 3/4 of the capacity.
uint64_t share_beside(uint64_t others, uint64_t capacity) {
  return capacity / 2 - std::min(capacity / 2, others * 2 / 3);
}

}  // namespace

bool ReaderShares::Claim::is_needed() const { return cursor != nullptr && !cursor->reader.idle; }

ReaderShares::Cursor& ReaderShares::seek(uint64_t reader_id, ReplicaKey partition, int64_t offset, uint64_t now_ns) {
  if (cursors_ > kMaxCursors) {
    auto& busy = new_.empty() ? active_ : new_;
    forget((idle_.empty() ? busy : idle_).front().by_use.front());
  }
  Reader& reader = readers_[reader_id];
  reader.id = reader_id;
  reader.asked_ns = now_ns;
  update_rate(reader);

  const auto [found, added] = reader.cursors.try_emplace(partition, reader, partition);
  Cursor& cursor = found->second;
  cursors_ += added ? 1 : 0;
  reader.seeks_ahead = reader.seeks_ahead || (!added && offset > cursor.offset);
  set_idle(reader, false);
  if (offset != cursor.offset) release_before(cursor, offset < cursor.offset ? INT64_MAX : offset);
  cursor.offset = offset;
  cursor.asked_ns = now_ns;
  cursor.passed_bytes = reader.passed_bytes;
  cursor.ListHook<Cursor>::unlink();
  reader.by_use.push_back(cursor);

  // Consumers omit partitions whose records they still buffer, so an absence is measured in bytes and not in time.
  Cursor& oldest = reader.by_use.front();
  const uint64_t absent_bytes = reader.passed_bytes - oldest.passed_bytes;
  if (absent_bytes > 0 && absent_bytes > cache_.capacity_for_claims().shard.bytes) forget(oldest);
  give_turns(reader);
  return cursor;
}

void ReaderShares::leave(uint64_t reader_id, ReplicaKey partition) {
  const auto reader = readers_.find(reader_id);
  if (reader == readers_.end()) return;
  const auto cursor = reader->second.cursors.find(partition);
  if (cursor != reader->second.cursors.end()) forget(cursor->second);
}

// Two chunks of each partition should fit. The store's latency would limit a fast reader of such small chunks, so it
// gets larger ones. Its partitions then take turns, which come round quickly.
ReaderShares::Allowance ReaderShares::allowance(const Cursor& cursor) {
  const Reader& reader = cursor.reader;
  const uint64_t share = share_of(reader).bytes;
  const uint64_t bytes = share / reader.cursors.size();
  return {bytes, std::max(bytes / 2, std::min(reader.bytes_per_second / kChunksPerSecond, share / kMinChunksInShare))};
}

bool ReaderShares::admit(Cursor& cursor, uint64_t bytes) {
  Reader& reader = cursor.reader;
  // A cursor must not wait for the space of its own claims, because it cannot pass them without this chunk.
  if (cursor.has_turn || !cursor.claims.empty() || admit_ahead(cursor, bytes)) return true;
  cursor.wanted = {bytes, 1};
  const bool had_hits = std::exchange(cursor.hits, reader.hits) != reader.hits;
  if (!cursor.ListHook<QueueTag>::is_linked()) {
    reader.queue.push_back(cursor);
  } else if (!had_hits) {
    release_if_stuck(reader);
  }
  return cursor.has_turn;
}

bool ReaderShares::admit_ahead(const Cursor& cursor, uint64_t bytes) {
  return cursor.reader.queue.empty() && fits(cursor.reader, {bytes, 1});
}

void ReaderShares::claim(Cursor& cursor, Claim& claim, bool ahead) {
  Reader& reader = cursor.reader;
  if (!ahead) {
    ++reader.hits;
    reader.stuck_since_ns = 0;
    cursor.ListHook<QueueTag>::unlink();
    end_turn(cursor);
  }
  if (claim.cursor == &cursor) return;
  drop(claim);
  claim.cursor = &cursor;
  cursor.claims.push_back(claim);
  set_held(reader, reader.held + claim.size);
}

bool ReaderShares::claim_if_room(Cursor& cursor, Claim& wanted, bool ahead) {
  const bool has_room = wanted.cursor == &cursor || (cursor.has_turn && !ahead) || fits(cursor.reader, wanted.size);
  if (has_room) claim(cursor, wanted, ahead);
  if (!ahead) cursor.ListHook<QueueTag>::unlink();
  return has_room;
}

void ReaderShares::drop(Claim& claim) {
  Cursor* cursor = std::exchange(claim.cursor, nullptr);
  if (cursor == nullptr) return;
  claim.unlink();
  set_held(cursor->reader, cursor->reader.held - claim.size);
}

bool ReaderShares::expire_one(uint64_t now_ns) {
  for (const auto& [readers, idle_ns] : {std::pair(&new_, kNewReaderIdleNs), std::pair(&active_, kReaderIdleNs)}) {
    if (readers->empty() || now_ns - readers->front().asked_ns <= idle_ns) continue;
    set_idle(readers->front(), true);
    return true;
  }
  if (idle_.empty() || now_ns - idle_.front().asked_ns <= kReaderGoneNs) return false;
  forget(idle_.front().by_use.front());
  return true;
}

void ReaderShares::update_rate(Reader& reader) {
  const uint64_t period_ns = reader.asked_ns - reader.rated_ns;
  if (period_ns < kRatePeriodNs) return;
  const uint64_t bytes = reader.passed_bytes - std::exchange(reader.rated_bytes, reader.passed_bytes);
  reader.bytes_per_second = bytes * 1000 / (period_ns / ns_of_ms(1));
  reader.rated_ns = reader.asked_ns;
}

CacheUsage ReaderShares::share_of(const Reader& reader) {
  const Capacity capacity = cache_.capacity_for_claims();
  const CacheUsage others = claimed_ - reader.held;
  return {std::min(share_beside(others.bytes, capacity.shard.bytes),
                   share_beside(others.bytes + claimed_bytes_.others(), capacity.broker_bytes)),
          share_beside(others.files, capacity.shard.files)};
}

// One chunk always fits, so every reader makes progress.
bool ReaderShares::fits(const Reader& reader, CacheUsage added) {
  const CacheUsage share = share_of(reader);
  const CacheUsage held = reader.held + added;
  return reader.held.files == 0 || (held.bytes <= share.bytes && held.files <= share.files);
}

void ReaderShares::give_turns(Reader& reader) {
  while (!reader.queue.empty() && fits(reader, reader.queue.front().wanted)) {
    Cursor& cursor = reader.queue.front();
    reader.queue.pop_front();
    cursor.has_turn = true;
    set_held(reader, reader.held + cursor.wanted);
    cache_.on_turn(cursor.partition);
  }
}

void ReaderShares::end_turn(Cursor& cursor) {
  if (std::exchange(cursor.has_turn, false)) set_held(cursor.reader, cursor.reader.held - cursor.wanted);
}

// A reader that keeps asking only for refused chunks has paused or lost the partitions that fill its share.
void ReaderShares::release_if_stuck(Reader& reader) {
  if (reader.stuck_since_ns == 0) reader.stuck_since_ns = reader.asked_ns;
  if (reader.asked_ns - reader.stuck_since_ns < kReaderStuckNs) return;
  for (Cursor& cursor : reader.by_use) {
    if (cursor.asked_ns < reader.stuck_since_ns) cursor.ListHook<QueueTag>::unlink();
    end_turn(cursor);
    release_before(cursor, INT64_MAX);
  }
  reader.stuck_since_ns = 0;
  give_turns(reader);
}

void ReaderShares::release_before(Cursor& cursor, int64_t offset) {
  for (auto at = cursor.claims.begin(); at != cursor.claims.end();) {
    Claim& claim = *at++;
    if (claim.end_offset > offset) continue;
    if (offset != INT64_MAX) cursor.reader.passed_bytes += claim.size.bytes;
    drop(claim);
    cache_.on_claim_changed(claim);
  }
}

// A reader ends with its last cursor.
void ReaderShares::forget(Cursor& cursor) {
  Reader& reader = cursor.reader;
  end_turn(cursor);
  release_before(cursor, INT64_MAX);
  --cursors_;
  reader.cursors.erase(reader.cursors.find(cursor.partition));
  if (reader.cursors.empty()) readers_.erase(readers_.find(reader.id));
}

void ReaderShares::set_held(Reader& reader, CacheUsage held) {
  if (!reader.idle) claimed_ = claimed_ - reader.held + held;
  reader.held = held;
  claimed_bytes_.set(claimed_.bytes);
}

// An idle reader keeps its claims and its queue, so a slow consumer continues with the chunks that have survived.
void ReaderShares::set_idle(Reader& reader, bool idle) {
  reader.unlink();
  auto& busy = reader.seeks_ahead ? active_ : new_;
  (idle ? idle_ : busy).push_back(reader);
  if (std::exchange(reader.idle, idle) == idle) return;
  claimed_ = idle ? claimed_ - reader.held : claimed_ + reader.held;
  claimed_bytes_.set(claimed_.bytes);
  for (Cursor& cursor : reader.by_use) {
    for (auto at = cursor.claims.begin(); at != cursor.claims.end();) cache_.on_claim_changed(*at++);
  }
}

}  // namespace pelton::broker
