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
constexpr uint32_t kMaxPieceBytes = 256 << 10;
constexpr size_t kMaxSegmentsPerSkip = 1024;
constexpr uint32_t kWindowGrowth = 4;
constexpr int64_t kWindowPerDownload = 3;
constexpr int64_t kMaxWindowChunks = 256;

ReplicaKey replica_key_of(const Partition& partition) { return {partition.topic_id(), partition.id().partition}; }

// A segment that is not much larger than a chunk is not worth the requests for its index.
uint64_t max_uncut_bytes(const ChunkCache& chunks) { return 2 * uint64_t{chunks.chunk_bytes()}; }

}  // namespace

using proto::ErrorCode;

struct RemoteReader::Caches {
  Caches(BrokerShard& here, RemoteTier& tier)
      : waits(here, tier),
        chunks(here, tier, waits),
        indexes(here, tier, waits, std::min(chunks.chunk_bytes(), kMaxPieceBytes)) {}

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
  void fit_to_share();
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
  ReaderShares::Cursor* cursor_ = nullptr;  // It is null unless a client reads.
  uint64_t allowance_ = 0;
  uint64_t chunk_bytes_ = caches_.chunks.chunk_bytes();
  uint64_t uncut_bytes_ = max_uncut_bytes(caches_.chunks);
};

// A chunk need not be smaller than the fetch, which takes all of it at once.
void RemoteReader::Attempt::fit_to_share() {
  cursor_ = &caches_.chunks.seek(request_.reader, replica_key_of(partition_), request_.offset);
  const ReaderShares::Allowance allowance = caches_.chunks.allowance(*cursor_);
  allowance_ = allowance.bytes;
  chunk_bytes_ = std::min(chunk_bytes_, std::max<uint64_t>(allowance.chunk_bytes, request_.max_bytes));
  uncut_bytes_ = std::min(uncut_bytes_, std::max<uint64_t>(2 * allowance.chunk_bytes, request_.max_bytes));
}

// A topic that was once compacted has offsets without batches, so the next batch may be in a later segment.
RemoteResult<RemoteSlice> RemoteReader::Attempt::run() {
  if (request_.for_client) fit_to_share();
  const int64_t skip_end = std::min(request_.skip_end, request_.upper.offset);
  for (int64_t offset = request_.offset; offset < end_;) {
    const storage::RemoteSegment* segment = segments_.find(history_, offset);
    if (segment == nullptr) return caches_.waits.missing_segment(partition_, offset);
    const int64_t shared_end = segment->shared_end(history_);
    const RemoteResult<Chunk*> chunk = find_chunk(*segment, offset);
    if (!chunk) return std::unexpected(chunk.error());
    if (*chunk != nullptr) {
      const Result<ChunkFile::Batch> first = (*chunk)->file->find(*here_.storage.files, offset);
      if (!first) return unreadable(**chunk, first.error());
      const ChunkFile::Placeholders* lost = (*chunk)->file->placeholders_from(first->position);
      if (lost != nullptr && lost->begin <= first->position && lost->next_offset < skip_end) {
        offset = std::min(lost->next_offset, shared_end);
        continue;
      }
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
  const RemoteResult<CachedIndex*> index =
      caches_.indexes.get(partition_, segment, storage::RemoteIndex::kOffset, uncut_bytes_);
  if (!index) return std::unexpected(index.error());
  if (cursor_ != nullptr) cursor_->index_pin = (*index)->pin;
  ChunkLayout& layout = (*index)->layout;
  for (uint32_t piece = layout.piece_of(offset); piece < layout.pieces();) {
    Chunk* chunk = caches_.chunks.request({partition_, segment, layout, piece, chunk_bytes_, cursor_, std::nullopt});
    if (chunk == nullptr) return caches_.waits.pause(partition_);
    if (chunk->state == Download::State::kFailed) return caches_.waits.wait_for(*chunk);
    if (chunk->state != Download::State::kReady && !chunk->wait) {
      // Only a reader that has to wait gets a larger window, so slow readers take little of the cache.
      ++counters_.cache_misses;
      const int64_t max_window = std::min(kWindowPerDownload * here_.config.remote.max_downloads, kMaxWindowChunks);
      chunk->window = std::min(chunk->window * kWindowGrowth, static_cast<uint32_t>(max_window));
    }
    if (cursor_ != nullptr) read_ahead(*chunk, chunk->bounds.max_offset + 1);
    if (chunk->state != Download::State::kReady) return caches_.waits.wait_for(*chunk);
    layout.correct_end_offset(chunk->end_piece, chunk->end_offset);
    if (offset < chunk->end_offset) return chunk;
    caches_.chunks.note_read(*chunk, true);
    piece = chunk->end_piece;
  }
  return nullptr;
}

// It continues past a segment whose index has not arrived, so the indexes of all segments in the window load at once.
void RemoteReader::Attempt::read_ahead(const Chunk& current, int64_t offset) {
  const bool needs_aborted =
      request_.read_committed && current.state == Download::State::kReady && current.file->has_transactions();
  uint64_t room = allowance_ - std::min(allowance_, current.size.bytes);
  for (int64_t left = current.window; left > 0 && offset < end_;) {
    const storage::RemoteSegment* segment = segments_.find(history_, offset);
    if (segment == nullptr || segment->size_bytes == 0) return;
    if (needs_aborted && !segment->txn_index_empty) {
      caches_.indexes.prefetch(partition_, *segment, storage::RemoteIndex::kTransaction);
    }
    const int64_t shared_end = segment->shared_end(history_);
    if (const auto* index =
            caches_.indexes.prefetch(partition_, *segment, storage::RemoteIndex::kOffset, uncut_bytes_)) {
      const ChunkLayout& layout = index->layout;
      uint32_t piece = layout.piece_of(offset);
      for (; piece < layout.pieces() && left > 0 && offset < std::min(shared_end, end_); --left) {
        Chunk* chunk = caches_.chunks.request({partition_, *segment, layout, piece, chunk_bytes_, cursor_, room});
        if (chunk == nullptr) return;
        chunk->window = std::max(chunk->window, current.window);
        room -= chunk->size.bytes;
        piece = chunk->end_piece;
        offset = layout.end_offset(piece);
      }
    } else {
      if (segment->size_bytes >= room) return;
      room -= segment->size_bytes;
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
  const ChunkFile::Placeholders* lost = request_.skip_end > 0 ? file.placeholders_from(first.position) : nullptr;
  if (lost != nullptr && lost->begin > first.position) limit = std::min<uint64_t>(limit, lost->begin);
  return file.find(*here_.storage.files, upper, limit);
}

RemoteResult<RemoteSlice> RemoteReader::Attempt::read_local() {
  RemoteSlice found;
  found.next_offset = request_.offset;
  if (end_ == request_.upper.offset) return found;
  storage::Log& log = partition_.log();
  const bool whole = request_.first_batch_whole;
  auto slice = request_.skip_end > 0 ? log.read_for_consumer(end_, request_.max_bytes, request_.upper, whole,
                                                             request_.needed, request_.skip_end)
                                     : log.read(end_, request_.max_bytes, request_.upper, whole, request_.needed);
  if (!slice) return caches_.waits.pause(partition_, ErrorCode::kKafkaStorageError);
  found.slice = std::move(*slice);
  if (found.slice.length == 0 && whole && request_.skip_end > 0) {
    found.slice = log.cover_gap_at_end(end_, request_.upper).value_or(storage::FileSlice());
    return found;
  }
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
  // A partition that fails may never pass its chunks, so it must not keep the reader's other partitions waiting.
  if (!found && found.error()->error != ErrorCode::kNone)
    caches_->chunks.leave(request.reader, replica_key_of(partition));
  return found;
}

void RemoteReader::note_fetch_offset(Partition& partition, uint64_t reader, int64_t offset) {
  if (is_only_remote(partition.log(), offset)) {
    caches_->chunks.seek(reader, replica_key_of(partition), offset);
  } else {
    caches_->chunks.leave(reader, replica_key_of(partition));
  }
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
    const CachedIndex* offsets =
        caches_->indexes.prefetch(partition, *segment, storage::RemoteIndex::kOffset, max_uncut_bytes(caches_->chunks));
    if (offsets != nullptr && offsets->layout.pieces() == 1) return {};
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
