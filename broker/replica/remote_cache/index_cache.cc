#include "broker/replica/remote_cache/index_cache.h"

#include <algorithm>

#include "reactor/base/duration.h"
#include "storage/remote/index_download.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxQueuedIndexes = 4096;
constexpr size_t kMaxPrefetchedIndexes = 32;
constexpr size_t kMaxTimeSamples = 1024;
// Above either size, only the indexes stay that are pinned or were used since the last sweep.
constexpr size_t kShardIndexBytes = 4 << 20;
constexpr size_t kBrokerIndexBytes = 16 << 20;
// Above this size, pins do not count.
constexpr size_t kMaxShardIndexBytes = 64 << 20;
constexpr uint64_t kIndexSweepNs = ns_of_ms(1'000);
constexpr uint64_t kIndexExpiresNs = ns_of_ms(120'000);

// Both parsers return false for a damaged index.
bool parse_times(Bytes bytes, CachedIndex& index) {
  constexpr size_t kEntryBytes = 12;
  const size_t step = (bytes.size() / kEntryBytes / kMaxTimeSamples + 1) * kEntryBytes;
  storage::TimeIndexEntry previous{INT64_MIN, index.segment.start_offset};
  for (size_t at = 0; at + kEntryBytes <= bytes.size(); at += step) {
    const int64_t relative = load_be<int32_t>(&bytes[at + 8]);
    if (relative > index.segment.end_offset - index.segment.start_offset) return false;
    const storage::TimeIndexEntry entry{load_be<int64_t>(&bytes[at]), index.segment.start_offset + relative};
    if (entry.timestamp == 0 && relative == 0) continue;  // An index that was not trimmed ends with zeros.
    if (entry.timestamp < previous.timestamp || entry.offset < previous.offset) return false;
    index.times.push_back(previous = entry);
  }
  return bytes.size() % kEntryBytes == 0;
}

bool parse_aborted(Bytes bytes, CachedIndex& index) {
  using storage::TransactionIndex;
  int64_t previous = index.segment.start_offset - 1;
  for (; bytes.size() >= TransactionIndex::kEntrySize; bytes = bytes.subspan(TransactionIndex::kEntrySize)) {
    if (load_be<int16_t>(bytes.data()) != TransactionIndex::kVersion) return false;
    const storage::AbortedTransaction entry{load_be<int64_t>(&bytes[2]), load_be<int64_t>(&bytes[10]),
                                            load_be<int64_t>(&bytes[18]), load_be<int64_t>(&bytes[26])};
    if (entry.last_offset <= previous || entry.first_offset > entry.last_offset) return false;
    previous = entry.last_offset;
    index.aborted.push_back(entry);
  }
  return bytes.empty() && previous <= index.segment.end_offset;
}

size_t memory_of(const CachedIndex& index) {
  return sizeof(index) + index.layout.memory_bytes() + std::span(index.times).size_bytes() +
         std::span(index.aborted).size_bytes();
}

}  // namespace

RemoteResult<CachedIndex*> IndexCache::get(const Partition& partition, const storage::RemoteSegment& segment,
                                           storage::RemoteIndex kind, uint64_t uncut_bytes) {
  CachedIndex* index = request(partition, segment, kind, uncut_bytes, kMaxQueuedIndexes);
  if (index == nullptr) return waits_.pause(partition);
  if (index->state != Download::State::kReady) return waits_.wait_for(*index);
  return index;
}

CachedIndex* IndexCache::prefetch(const Partition& partition, const storage::RemoteSegment& segment,
                                  storage::RemoteIndex kind, uint64_t uncut_bytes) {
  CachedIndex* index = request(partition, segment, kind, uncut_bytes, kMaxPrefetchedIndexes);
  return index != nullptr && index->state == Download::State::kReady ? index : nullptr;
}

CachedIndex* IndexCache::request(const Partition& partition, const storage::RemoteSegment& segment,
                                 storage::RemoteIndex kind, uint64_t uncut_bytes, size_t max_queued) {
  const bool is_one_chunk = kind == storage::RemoteIndex::kOffset && segment.size_bytes <= uncut_bytes;
  if (!is_one_chunk && queued_ >= max_queued && !indexes_.contains({segment.id, kind})) return nullptr;
  const auto [found, added] = indexes_.try_emplace({segment.id, kind}, partition, segment);
  CachedIndex& index = found->second;
  index.used_ns = here_.shard.loop().now_ns();
  if (!added) return &index;
  if (!sweep_timer_.active()) here_.start_timer(sweep_timer_, kIndexSweepNs);
  index.kind = kind;
  if (is_one_chunk) {
    // A small segment then takes one request instead of three.
    index.layout.parse(segment, {}, piece_bytes_);
    index.state = Download::State::kReady;
  } else {
    queue_.push_back(index);
    ++queued_;
  }
  used_bytes_ += memory_of(index);
  if (!is_one_chunk) start_downloads();
  return &index;
}

void IndexCache::start_downloads() {
  while (!queue_.empty() && downloading_ < here_.config.remote.max_downloads && !here_.stopping) {
    CachedIndex& index = queue_.front();
    queue_.pop_front();
    --queued_;
    ++downloading_;
    index.state = Download::State::kLoading;
    storage::download_index(tier_.store, tier_.key_prefix, index.partition, index.segment, index.kind,
                            [this, &index](const auto& bytes) { on_downloaded(index, bytes); });
  }
}

void IndexCache::on_downloaded(CachedIndex& index, const storage::StoreResult<std::vector<uint8_t>>& bytes) {
  if (here_.stopping) return;
  --downloading_;
  start_downloads();
  index.used_ns = here_.shard.loop().now_ns();
  if (!bytes) return waits_.finish(index, std::unexpected(bytes.error()));
  used_bytes_ -= memory_of(index);
  const bool valid = index.kind == storage::RemoteIndex::kOffset
                         ? index.layout.parse(index.segment, *bytes, piece_bytes_)
                     : index.kind == storage::RemoteIndex::kTimestamp ? parse_times(*bytes, index)
                                                                      : parse_aborted(*bytes, index);
  used_bytes_ += memory_of(index);
  if (valid) return waits_.finish(index, {});
  waits_.finish(index, std::unexpected(
                           storage::StoreError{storage::StoreError::Kind::kDamaged, "its .indexes object is damaged"}));
}

void IndexCache::sweep() {
  sweeping_.cancel();
  const uint64_t now_ns = here_.shard.loop().now_ns();
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  for (auto at = indexes_.lower_bound(sweep_from_); at != indexes_.end();) {
    sweep_from_ = at->first;
    if (step.must_yield()) return budget.defer(sweeping_);
    const CachedIndex& index = at->second;
    const bool is_full = used_bytes_ > kShardIndexBytes || bytes_.others() + used_bytes_ > kBrokerIndexBytes;
    const bool is_pinned = index.pin.use_count() > 1 && used_bytes_ <= kMaxShardIndexBytes;
    const uint64_t max_idle_ns = is_full && !is_pinned ? kIndexSweepNs : kIndexExpiresNs;
    const bool is_due = (index.state == Download::State::kFailed && now_ns >= index.retry_ns) ||
                        (index.state == Download::State::kReady && now_ns - index.used_ns > max_idle_ns);
    if (is_due) used_bytes_ -= memory_of(index);
    at = is_due ? indexes_.erase(at) : std::next(at);
  }
  sweep_from_ = {};
  bytes_.set(used_bytes_);
  if (!indexes_.empty()) here_.start_timer(sweep_timer_, kIndexSweepNs);
}

}  // namespace pelton::broker
