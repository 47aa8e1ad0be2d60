#include "broker/replica/remote_cache/remote_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_quota.h"
#include "broker/replica/remote_cache/aborted_search.h"
#include "broker/replica/remote_cache/chunk_cache.h"
#include "broker/replica/remote_cache/index_cache.h"
#include "storage/file/lookup_files.h"

namespace pelton::broker {
namespace {

constexpr uint32_t kMaxCopiedRemoteBytes = 128 << 10;
constexpr size_t kMaxSegmentsPerSkip = 1024;
constexpr uint32_t kWindowGrowth = 4;
constexpr int64_t kWindowPerDownload = 3;
constexpr int64_t kMaxWindowChunks = 256;

auto cut_holding(CachedIndex& index, int64_t offset) {
  return std::ranges::upper_bound(index.cuts, offset, {}, &CachedIndex::Cut::end_offset);
}

}  // namespace

using proto::ErrorCode;

struct RemoteReader::Caches {
  Caches(BrokerShard& here, RemoteTier& tier)
      : waits(here, tier), chunks(here, tier, waits), indexes(here, tier, waits, chunks.chunk_bytes()) {}

  DownloadWaits waits;
  ChunkCache chunks;
  IndexCache indexes;
  AbortedSearch aborted{indexes, waits};
};

// One call of read().
class RemoteReader::Attempt {
 public:
  Attempt(RemoteReader& reader, Partition& partition, const storage::RemoteSegments& segments,
          const RemoteRead& request)
      : here_(reader.here_),
        counters_(reader.tier_.health.counters()),
        caches_(*reader.caches_),
        partition_(partition),
        segments_(segments),
        request_(request),
        history_(partition.log().leader_epochs()),
        end_(std::min(request.upper.offset, partition.log().local_log_start_offset())) {}

  RemoteResult<RemoteSlice> run();

 private:
  RemoteResult<Chunk*> find_chunk(const storage::RemoteSegment& segment, int64_t offset);
  void read_ahead(const Chunk& current, int64_t offset);
  RemoteResult<RemoteSlice> slice_of(Chunk& chunk, const ChunkFile::Batch& first, int64_t upper);
  Result<ChunkFile::Batch> find_end(const ChunkFile& file, const ChunkFile::Batch& first, int64_t upper,
                                    uint32_t max_bytes);
  RemoteResult<RemoteSlice> read_local();
  std::unexpected<RemoteWait> unreadable(Chunk& chunk, SysError error);

  BrokerShard& here_;
  RemoteCounters& counters_;
  Caches& caches_;
  Partition& partition_;
  const storage::RemoteSegments& segments_;
  const RemoteRead& request_;
  storage::EpochHistory history_;
  int64_t end_;
};

// A topic that was once compacted has offsets without batches, so the next batch may be in a later segment.
RemoteResult<RemoteSlice> RemoteReader::Attempt::run() {
  for (int64_t offset = request_.offset; offset < end_;) {
    const storage::RemoteSegment* segment = segments_.find(history_, offset);
    if (segment == nullptr) return caches_.waits.missing_segment(partition_, offset);
    const int64_t shared_end = segment->shared_end(history_);
    const RemoteResult<Chunk*> chunk = find_chunk(*segment, offset);
    if (!chunk) return std::unexpected(chunk.error());
    if (*chunk != nullptr) {
      const Result<ChunkFile::Batch> first = (*chunk)->file->find(*here_.storage.files, offset);
      if (!first) return unreadable(**chunk, first.error());
      if (first->base_offset < shared_end)
        return slice_of(**chunk, *first, std::min(shared_end, request_.upper.offset));
    }
    offset = shared_end;
  }
  return read_local();
}

// Returns the ready chunk with the first batch that reaches the offset, or null if the segment has none.
RemoteResult<Chunk*> RemoteReader::Attempt::find_chunk(const storage::RemoteSegment& segment, int64_t offset) {
  if (segment.size_bytes == 0) return nullptr;  // It stands for an accepted gap, and may have no objects.
  const RemoteResult<CachedIndex*> index = caches_.indexes.get(partition_, segment, storage::RemoteIndex::kOffset);
  if (!index) return std::unexpected(index.error());
  for (auto cut = cut_holding(**index, offset); cut != (*index)->cuts.end(); ++cut) {
    Chunk* chunk = caches_.chunks.request(partition_, segment, cut->bounds, false);
    if (chunk == nullptr) return caches_.waits.pause(partition_);
    if (chunk->state == Download::State::kFailed) return caches_.waits.wait_for(*chunk);
    if (chunk->state != Download::State::kReady && !chunk->wait) {
      // Only a reader that has to wait gets a larger window, so slow readers take little of the cache.
      ++counters_.cache_misses;
      const int64_t max_window = std::min(kWindowPerDownload * here_.config.remote.max_downloads, kMaxWindowChunks);
      chunk->window = std::min(chunk->window * kWindowGrowth, static_cast<uint32_t>(max_window));
    }
    if (request_.for_client) read_ahead(*chunk, cut->bounds.max_offset + 1);
    if (chunk->state != Download::State::kReady) return caches_.waits.wait_for(*chunk);
    cut->end_offset = chunk->file->next_offset();
    if (offset < cut->end_offset) return chunk;
    caches_.chunks.note_read(*chunk, true);
  }
  return nullptr;
}

// It continues past a segment whose index has not arrived, so the indexes of all segments in the window load at once.
void RemoteReader::Attempt::read_ahead(const Chunk& current, int64_t offset) {
  const bool needs_aborted =
      request_.read_committed && current.state == Download::State::kReady && current.file->has_transactions();
  for (int64_t left = current.window; left > 0 && offset < end_;) {
    const storage::RemoteSegment* segment = segments_.find(history_, offset);
    if (segment == nullptr || segment->size_bytes == 0) return;
    if (needs_aborted && !segment->txn_index_empty) {
      caches_.indexes.prefetch(partition_, *segment, storage::RemoteIndex::kTransaction);
    }
    const int64_t shared_end = segment->shared_end(history_);
    if (CachedIndex* index = caches_.indexes.prefetch(partition_, *segment, storage::RemoteIndex::kOffset)) {
      auto cut = cut_holding(*index, offset);
      for (; cut != index->cuts.end() && left > 0 && offset < std::min(shared_end, end_); ++cut, --left) {
        Chunk* chunk = caches_.chunks.request(partition_, *segment, cut->bounds, true);
        if (chunk == nullptr) return;
        chunk->window = std::max(chunk->window, current.window);
        offset = cut->end_offset;
      }
    } else {
      left -= segment->size_bytes / caches_.chunks.chunk_bytes();
    }
    offset = shared_end;
  }
}

RemoteResult<RemoteSlice> RemoteReader::Attempt::slice_of(Chunk& chunk, const ChunkFile::Batch& first, int64_t upper) {
  RemoteSlice found;
  found.next_offset = request_.offset;
  if (first.size > request_.max_bytes && !request_.first_batch_whole) return found;
  const bool pins = !request_.for_client || caches_.chunks.may_pin(chunk);
  if (!pins && !request_.needed) return found;
  const ChunkFile& file = *chunk.file;
  const Result<ChunkFile::Batch> end =
      find_end(file, first, upper, pins ? request_.max_bytes : std::min(request_.max_bytes, kMaxCopiedRemoteBytes));
  if (!end) return unreadable(chunk, end.error());
  if (end->position <= first.position) return found;
  found.next_offset = std::min(end->base_offset, upper);
  if (request_.read_committed && file.has_transactions()) {
    auto aborted = caches_.aborted.find(partition_, segments_, {request_.offset, found.next_offset});
    if (!aborted) return std::unexpected(aborted.error());
    found.aborted = std::move(*aborted);
  }
  storage::FileSlice& slice = found.slice;
  slice.file = file.fd();
  slice.segment_base = -1;
  slice.position = first.position;
  slice.length = end->position - first.position;
  slice.first_batch_bytes = first.size;
  slice.first_batch_offset = first.base_offset;
  if (pins) {
    slice.cache_pin = chunk.file;
  } else {
    auto copy = std::make_unique_for_overwrite<uint8_t[]>(slice.length);
    const Result<size_t> copied = here_.storage.files->pread(slice.file, {copy.get(), slice.length}, slice.position);
    if (!copied || *copied < slice.length) return unreadable(chunk, copied ? SysError{EBADMSG} : copied.error());
    slice.copy.reset(copy.release());
  }
  ++counters_.cache_hits;
  caches_.chunks.note_read(chunk, end->size == 0);
  return found;
}

// Returns the batch after the slice.
Result<ChunkFile::Batch> RemoteReader::Attempt::find_end(const ChunkFile& file, const ChunkFile::Batch& first,
                                                         int64_t upper, uint32_t max_bytes) {
  uint64_t limit = uint64_t{first.position} + std::max(max_bytes, first.size);
  const Result<ChunkFile::Batch> last =
      file.find(*here_.storage.files, std::max(request_.last_offset, first.base_offset));
  if (!last) return last;
  limit = std::min<uint64_t>(limit, last->position + last->size);
  return file.find(*here_.storage.files, upper, limit);
}

RemoteResult<RemoteSlice> RemoteReader::Attempt::read_local() {
  RemoteSlice found;
  found.next_offset = request_.offset;
  if (end_ == request_.upper.offset) return found;
  storage::Log& log = partition_.log();
  auto slice = log.read(end_, request_.max_bytes, request_.upper, request_.first_batch_whole, request_.needed);
  if (!slice) return caches_.waits.pause(partition_, ErrorCode::kKafkaStorageError);
  found.slice = std::move(*slice);
  if (!request_.read_committed || found.slice.length == 0) return found;
  auto aborted = log.aborted_transactions(end_, found.slice);
  if (!aborted) return caches_.waits.pause(partition_, aborted.error());
  found.aborted = std::move(*aborted);
  return found;
}

// EAGAIN means that a page is not in memory, and the lookup will be repeated.
std::unexpected<RemoteWait> RemoteReader::Attempt::unreadable(Chunk& chunk, SysError error) {
  if (error.code != EAGAIN) caches_.chunks.discard(chunk, error);
  return caches_.waits.pause(partition_, ErrorCode::kKafkaStorageError);
}

RemoteReader::RemoteReader(BrokerShard& here, RemoteTier& tier)
    : here_(here), tier_(tier), caches_(std::make_unique<Caches>(here, tier)) {}

RemoteReader::~RemoteReader() = default;

RemoteResult<RemoteSlice> RemoteReader::read(Partition& partition, const RemoteRead& request) {
  const storage::RemoteSegments* segments = tier_.metadata.segments({partition.topic_id(), partition.id().partition});
  if (segments == nullptr || partition.log().truncating()) {
    return caches_->waits.pause(partition, ErrorCode::kReplicaNotAvailable);
  }
  if (!request.for_client) return Attempt(*this, partition, *segments, request).run();
  const int64_t rate = here_.config.remote.fetch_bytes_per_second;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (const uint64_t delay_ns = tier_.quotas.fetch.delay_ns(rate, now_ns); delay_ns > 0) {
    ++tier_.health.counters().throttled_fetches;
    return caches_->waits.pause(partition, ErrorCode::kNone, delay_ns);
  }
  RemoteResult<RemoteSlice> found = Attempt(*this, partition, *segments, request).run();
  if (found) tier_.quotas.fetch.record(found->slice.length, rate, now_ns);
  return found;
}

RemoteResult<void> RemoteReader::skip_older(Partition& partition, int64_t timestamp, int64_t& offset) {
  const storage::RemoteSegments* segments = tier_.metadata.segments({partition.topic_id(), partition.id().partition});
  if (segments == nullptr) return caches_->waits.pause(partition, ErrorCode::kReplicaNotAvailable);
  const storage::Log& log = partition.log();
  for (size_t visited = 0; offset < log.local_log_start_offset(); ++visited) {
    if (visited == kMaxSegmentsPerSkip) return caches_->waits.pause(partition, ErrorCode::kNone, 0);
    const storage::RemoteSegment* segment = segments->find(log.leader_epochs(), offset);
    if (segment == nullptr) return caches_->waits.missing_segment(partition, offset);
    const int64_t shared_end = segment->shared_end(log.leader_epochs());
    if (segment->max_timestamp_ms < timestamp || segment->size_bytes == 0) {
      offset = shared_end;
      continue;
    }
    const CachedIndex* layout = caches_->indexes.prefetch(partition, *segment, storage::RemoteIndex::kOffset);
    if (layout != nullptr && layout->cuts.size() <= 1) return {};
    const RemoteResult<CachedIndex*> index =
        caches_->indexes.get(partition, *segment, storage::RemoteIndex::kTimestamp);
    if (!index) return std::unexpected(index.error());
    const auto& times = (*index)->times;
    const auto newer = std::ranges::lower_bound(times, timestamp, {}, &storage::TimeIndexEntry::timestamp);
    if (newer != times.begin()) offset = std::clamp(std::prev(newer)->offset, offset, shared_end);
    return {};
  }
  return {};
}

RemoteResult<void> RemoteReader::raise_to_largest(Partition& partition, int64_t& timestamp, int64_t& offset) {
  const storage::RemoteSegments* segments = tier_.metadata.segments({partition.topic_id(), partition.id().partition});
  if (segments == nullptr) return caches_->waits.pause(partition, ErrorCode::kReplicaNotAvailable);
  const storage::Log& log = partition.log();
  for (size_t visited = 0; offset < log.local_log_start_offset(); ++visited) {
    if (visited == kMaxSegmentsPerSkip) return caches_->waits.pause(partition, ErrorCode::kNone, 0);
    const storage::RemoteSegment* segment = segments->find(log.leader_epochs(), offset);
    if (segment == nullptr) return caches_->waits.missing_segment(partition, offset);
    timestamp = std::max(timestamp, segment->max_timestamp_ms);
    offset = segment->shared_end(log.leader_epochs());
  }
  return {};
}

int64_t RemoteReader::highest_offset(Partition& partition) const {
  const storage::RemoteSegments* segments = tier_.metadata.segments({partition.topic_id(), partition.id().partition});
  if (segments == nullptr) return -1;
  return segments->highest_offset(partition.log().leader_epochs());
}

}  // namespace pelton::broker
