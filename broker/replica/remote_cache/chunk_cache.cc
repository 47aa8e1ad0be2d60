#include "broker/replica/remote_cache/chunk_cache.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote_cache/pin_limit.h"
#include "reactor/base/duration.h"
#include "reactor/base/printable.h"
#include "storage/file/lookup_files.h"
#include "storage/remote/object_names.h"
#include "storage/segment/descriptor_cache.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kMinChunkBytes = 16 << 10;
constexpr uint64_t kMaxChunkBytes = 4 << 20;
constexpr uint64_t kChunksInSmallCache = 32;
constexpr size_t kMaxChunkFiles = 8192;
constexpr size_t kMaxQueuedChunks = 4096;
// The store duplicates the target. Its other descriptors are set aside (broker/core/common/descriptors.h).
constexpr size_t kStoreFilesPerDownload = 1;

constexpr uint64_t kProtectedForReturnNs = ns_of_ms(5'000);
constexpr uint64_t kProtectedNs = ns_of_ms(1'000);
constexpr uint64_t kChunkAbandonedNs = ns_of_ms(10'000);
constexpr uint64_t kChunkExpiresNs = ns_of_ms(120'000);
constexpr uint64_t kChunkSweepNs = ns_of_ms(1'000);
constexpr uint64_t kCacheBlockedNs = ns_of_ms(2);

// LookupFiles closes files in this queue of DirectoryWork, so a job in it runs only after the evicted files are gone.
constexpr const char* kCreateQueue = "";
constexpr std::array kVerifyQueues{"remote-cache/0", "remote-cache/1"};

bool is_pinned(const Chunk& chunk) { return chunk.file.use_count() > 1; }

}  // namespace

ChunkCache::ChunkCache(BrokerShard& here, RemoteTier& tier, DownloadWaits& waits)
    : here_(here), tier_(tier), waits_(waits) {
  const uint64_t chunks = kChunksInSmallCache * std::min<uint64_t>(here.shard.count(), 2);
  chunk_bytes_ = static_cast<uint32_t>(std::clamp(broker_capacity() / chunks, kMinChunkBytes, kMaxChunkBytes));
}

ChunkCache::~ChunkCache() {
  here_.storage.files->work().cancel(kCreateQueue, this);
  for (const char* queue : kVerifyQueues) here_.storage.files->work().cancel(queue, this);
}

ReaderShares::Cursor& ChunkCache::seek(uint64_t reader, ReplicaKey partition, int64_t offset) {
  if (!sweep_timer_.active() && !here_.stopping) here_.start_timer(sweep_timer_, kChunkSweepNs);
  return shares_.seek(reader, partition, offset, now_ns());
}

Chunk* ChunkCache::request(const Request& request) {
  const bool ahead = request.ahead_bytes.has_value();
  const ChunkKey key{request.segment.id, request.layout.pieces(), request.piece};
  const auto same_layout = [&key](const ChunkKey& other) {
    return other.segment == key.segment && other.layout_pieces == key.layout_pieces;
  };
  const auto after = chunks_.upper_bound(key);
  Chunk* chunk = after != chunks_.begin() ? &std::prev(after)->second : nullptr;
  if (chunk == nullptr || !same_layout(chunk->key) || chunk->end_piece <= request.piece) {
    const bool has_successor = after != chunks_.end() && same_layout(after->first);
    chunk = add(request, has_successor ? after->first.first_piece : key.layout_pieces);
    if (chunk == nullptr) return nullptr;
  } else if (ahead && chunk->size.bytes > *request.ahead_bytes) {
    return nullptr;
  }
  chunk->used_ns = now_ns();
  if (request.cursor != nullptr && chunk->state != Download::State::kFailed &&
      request.cursor->offset < chunk->end_offset) {
    if (chunk->state != Download::State::kReady) {
      shares_.claim(*request.cursor, *chunk, ahead);
    } else if (!shares_.claim_if_room(*request.cursor, *chunk, ahead) && ahead) {
      return nullptr;
    }
  }
  if (chunk->state == Download::State::kReady) file_by_need(*chunk);
  if (chunk->state == Download::State::kQueued && !ahead && !chunk->wait) move_to(missed_, *chunk);
  schedule();
  return chunk;
}

Chunk* ChunkCache::add(const Request& request, uint32_t max_end_piece) {
  const bool ahead = request.ahead_bytes.has_value();
  if (chunks_.size() - used_.files >= (ahead ? kMaxQueuedChunks / 2 : kMaxQueuedChunks)) return nullptr;
  const uint32_t end_piece = std::min(request.layout.end_of_run(request.piece, request.max_bytes), max_end_piece);
  const ChunkBounds bounds = request.layout.bounds(request.piece, end_piece);
  const uint64_t bytes = bounds.range.length;
  if (ahead && (bytes > *request.ahead_bytes || !shares_.admit_ahead(*request.cursor, bytes))) return nullptr;
  if (!ahead && request.cursor != nullptr && !shares_.admit(*request.cursor, bytes)) return nullptr;
  const ChunkKey key{request.segment.id, request.layout.pieces(), request.piece};
  Chunk& chunk = chunks_.try_emplace(key, request.partition, request.segment).first->second;
  chunk.key = key;
  chunk.end_piece = end_piece;
  chunk.bounds = bounds;
  chunk.size = {bytes, 1};
  chunk.end_offset = bounds.max_offset + 1;
  move_to(ahead_, chunk);
  return &chunk;
}

bool ChunkCache::may_pin(Chunk& chunk) {
  if (std::ranges::count(pinned_, &chunk) > 0) return true;
  const Usage pinned = count_pins() + chunk.size;
  const PinnedChunks wanted{
      .shard_chunks = pinned.files, .shard_bytes = pinned.bytes, .broker_bytes = pinned_bytes_.others() + pinned.bytes};
  if (!within_half(pinned) || !within_pin_limit(wanted, broker_capacity(), here_.shard.count())) return false;
  pinned_bytes_.set(pinned.bytes);
  pinned_.push_back(&chunk);
  return true;
}

// A response may leave out the slice, so only the next fetch offset ends a claim.
void ChunkCache::note_read(Chunk& chunk, bool to_end) {
  const bool finished = to_end && !chunk.is_needed();
  chunk.protected_until_ns = finished ? 0 : std::min(chunk.protected_until_ns, now_ns() + kProtectedNs);
}

void ChunkCache::discard(Chunk& chunk, SysError error) { waits_.finish(chunk, file_error(error)); }

ReaderShares::Capacity ChunkCache::capacity_for_claims() {
  borrow_files();
  return {capacity(), broker_capacity()};
}

void ChunkCache::on_claim_changed(ReaderShares::Claim& claim) {
  auto& chunk = static_cast<Chunk&>(claim);
  if (chunk.state == Download::State::kQueued && !chunk.is_needed() && !chunk.wait) return erase(chunk);
  if (chunk.state != Download::State::kReady) return;
  if (!chunk.is_needed()) chunk.protected_until_ns = 0;
  file_by_need(chunk);
  schedule();
}

// ---------------------------------------------------------------- space

uint64_t ChunkCache::broker_capacity() const {
  return std::min(static_cast<uint64_t>(here_.config.remote.cache_bytes), disk_.free_bytes / 4);
}

size_t ChunkCache::own_files() const {
  return std::clamp<size_t>(here_.storage.descriptors->limit() / 8, 2, kMaxChunkFiles);
}

ChunkCache::Usage ChunkCache::capacity() const {
  return {broker_capacity() / std::min<uint64_t>(here_.shard.count(), 2), own_files() + borrowed_files_};
}

bool ChunkCache::within_half(Usage usage) const {
  const Usage limit = capacity();
  return usage.bytes <= limit.bytes / 2 && usage.files <= limit.files / 2;
}

bool ChunkCache::fits(const Chunk& chunk) const {
  const Usage limit = capacity();
  return within_half(used_) || (used_.bytes + chunk.size.bytes <= limit.bytes && used_.files < limit.files);
}

size_t ChunkCache::needed_files() const { return std::max(active_usage_.files, shares_.claimed().files); }

// A chunk can be both active and pinned, so false is not certain.
bool ChunkCache::broker_has_finished_chunks() const {
  return budgets_.chunk_bytes.used() > active_bytes_.sum() + pinned_bytes_.sum();
}

bool ChunkCache::broker_exceeds(uint64_t limit, uint64_t added) const {
  return budgets_.chunk_bytes.used() - closing_bytes_ + added > limit;
}

void ChunkCache::move_to(Chunks& list, Chunk& chunk) {
  set_active(chunk, &list == &active_);
  chunk.Download::unlink();
  list.push_back(chunk);
}

void ChunkCache::file_by_need(Chunk& chunk) { move_to(chunk.is_needed() ? active_ : finished_, chunk); }

void ChunkCache::set_used(Usage used) {
  used_ = used;
  const size_t files = used.files + kStoreFilesPerDownload * static_cast<size_t>(downloading_);
  here_.storage.descriptors->set_remote_files(files - std::min(files, borrowed_files_));
  tier_.health.counters().cache_bytes = used.bytes;
}

void ChunkCache::set_active(Chunk& chunk, bool active) {
  if (std::exchange(chunk.active, active) == active) return;
  active_usage_ = active ? active_usage_ + chunk.size : active_usage_ - chunk.size;
  active_bytes_.set(active_usage_.bytes);
}

ChunkCache::Usage ChunkCache::count_pins() {
  std::erase_if(pinned_, [](const Chunk* each) { return !is_pinned(*each); });
  Usage pinned;
  for (const Chunk* each : pinned_) pinned = pinned + each->size;
  pinned_bytes_.set(pinned.bytes);
  return pinned;
}

// A reader may claim only half of the files, so another one needs two descriptors.
void ChunkCache::borrow_files() {
  const size_t limit = budgets_.max_borrowed_files;
  if (needed_files() < capacity().files / 2 || borrowed_files_ >= limit / 4) return;
  if (budgets_.borrowed_files.try_reserve(2, limit)) borrowed_files_ += 2;
}

// Finished chunks keep borrowed descriptors only while half of those are free.
bool ChunkCache::return_files(WorkStep& step) {
  if (borrowed_files_ == 0) return true;
  const size_t needed = std::max(2 * needed_files(), own_files());
  const bool scarce = budgets_.borrowed_files.used() > budgets_.max_borrowed_files / 2;
  bool yields = false;
  while (!yields && scarce && used_.files > needed && evict_from(finished_)) {
    yields = step.must_yield(WorkBudget::kExpensive);
  }
  const size_t kept = std::min(borrowed_files_, std::max(needed, used_.files) - own_files());
  budgets_.borrowed_files.release(std::exchange(borrowed_files_, kept) - kept);
  set_used(used_);
  return !yields;
}

void ChunkCache::admit() {
  if (here_.stopping) return;
  if (!chunks_.empty()) {
    if (!sweep_timer_.active()) here_.start_timer(sweep_timer_, kChunkSweepNs);
    if (disk_.directory.empty()) return measure_disk();
  }
  if (!admit_queued()) budgets_.chunk_bytes.cancel(here_.shard.id());
  if (!missed_.empty() && downloading_ < here_.config.remote.max_downloads) {
    here_.start_timer(blocked_timer_, kCacheBlockedNs);
  }
}

// Returns whether a missed chunk is left in the queue for the broker's space.
bool ChunkCache::admit_queued() {
  while (downloading_ < here_.config.remote.max_downloads && !(missed_.empty() && ahead_.empty())) {
    const bool missed = !missed_.empty();
    Chunk& chunk = missed ? missed_.front() : ahead_.front();
    borrow_files();
    if (!make_shard_room(chunk, missed)) return false;
    if (!reserve_space(chunk, missed)) return missed;
    start(chunk);
  }
  return false;
}

bool ChunkCache::make_shard_room(const Chunk& chunk, bool missed) {
  while (!fits(chunk)) {
    if (!evict_from(finished_) && (!missed || !evict_from(active_))) return false;
  }
  return true;
}

// If the broker's cache is full, this starts evictions and fails.
bool ChunkCache::reserve_space(const Chunk& chunk, bool missed) {
  OrderedBudget& space = budgets_.chunk_bytes;
  const uint64_t bytes = chunk.bounds.range.length;
  const uint64_t limit = std::max(broker_capacity(), broker_capacity() / 2 + bytes);
  if (missed ? space.reserve_or_queue(here_.shard.id(), bytes, limit) : space.try_reserve(bytes, limit)) return true;
  if (broker_exceeds(limit, bytes) && !space.is_behind(here_.shard.id())) request_reclaim();
  // Other shards do not report their evictions.
  if (broker_has_finished_chunks()) here_.start_timer(blocked_timer_, kCacheBlockedNs);
  return false;
}

void ChunkCache::request_reclaim() {
  if (now_ns() < next_reclaim_ns_) return;
  next_reclaim_ns_ = now_ns() + kCacheBlockedNs;
  // The first receivers evict the most, so the order varies.
  const size_t shards = here_.shard.count();
  const size_t first = here_.shard.io().random() % shards;
  for (size_t i = 0; i < shards; ++i) {
    const auto shard = static_cast<ShardId>((first + i) % shards);
    if (Message* message = budgets_.reclaimers[shard].exchange(nullptr)) here_.shard.send(shard, *message);
  }
}

void ChunkCache::offer_reclaim() {
  if (used_.files > 0 && !std::exchange(reclaim_offered_, true)) budgets_.reclaimers[here_.shard.id()] = &reclaim_;
}

// Each shard evicts about 1/8 of its bytes, so that requests are rare and the data of idle shards decays.
void ChunkCache::reclaim(Shard& /*shard*/) {
  reclaim_offered_ = false;
  if (here_.stopping) return;
  count_pins();
  const uint64_t awaited = budgets_.chunk_bytes.awaited();
  const uint64_t kept = used_.bytes / 8 * 7;
  while (used_.bytes > kept && broker_exceeds(broker_capacity() / 8 * 7, awaited) && evict_from(finished_)) {
  }
  if (awaited > 0 && broker_exceeds(broker_capacity(), awaited) && !broker_has_finished_chunks()) evict_from(active_);
  offer_reclaim();
}

bool ChunkCache::evict_from(Chunks& list) {
  for (Chunk& chunk : list) {
    if (chunk.state == Download::State::kLoading || is_pinned(chunk) || now_ns() < chunk.protected_until_ns) continue;
    erase(chunk);
    return true;
  }
  return false;
}

void ChunkCache::release_file(Chunk& chunk) {
  shares_.drop(chunk);
  if (!chunk.file) return;
  released_.push_back(std::move(chunk.file));
  close_released();
  set_active(chunk, false);
  chunk.Download::unlink();
  std::erase(pinned_, &chunk);
  count_pins();
  set_used(used_ - chunk.size);
  const uint64_t bytes = chunk.bounds.range.length;
  closing_bytes_ += bytes;
  auto closed = [this, bytes](Status /*outcome*/) {
    closing_bytes_ -= bytes;
    budgets_.chunk_bytes.release(bytes);
    schedule();
  };
  here_.storage.files->work().run(kCreateQueue, this, [](FileSystem& /*files*/) { return Status(); }, closed);
}

void ChunkCache::close_released() {
  for (std::shared_ptr<ChunkFile>& file : released_) {
    if (file.use_count() > 1) continue;
    // Dropping the last reference orders the close after the sends of other shards.
    const FileFd fd = std::exchange(file, nullptr)->release();
    if (fd >= 0) here_.storage.files->close_off_shard(fd);
  }
  std::erase(released_, nullptr);
}

void ChunkCache::erase(Chunk& chunk) {
  release_file(chunk);
  chunks_.erase(chunks_.find(chunk.key));
}

bool ChunkCache::expire_readers(WorkStep& step) {
  while (shares_.expire_one(now_ns())) {
    if (step.must_yield(WorkBudget::kExpensive)) return false;
  }
  return true;
}

bool ChunkCache::expire_chunks(WorkStep& step) {
  for (auto at = sweep_from_ ? chunks_.lower_bound(*sweep_from_) : chunks_.end(); at != chunks_.end();) {
    sweep_from_ = at->first;
    if (step.must_yield()) return false;
    Chunk& chunk = (at++)->second;
    const uint64_t idle_ns = now_ns() - chunk.used_ns;
    const bool is_due = (chunk.state == Download::State::kQueued && idle_ns > kChunkAbandonedNs) ||
                        (chunk.state == Download::State::kReady && idle_ns > kChunkExpiresNs && !disk_work_.paced()) ||
                        (chunk.state == Download::State::kFailed && now_ns() >= chunk.retry_ns);
    if (!is_due || is_pinned(chunk) || chunk.wait.use_count() > 1) continue;
    step.add_cost(WorkBudget::kExpensive);
    erase(chunk);
  }
  sweep_from_.reset();
  return true;
}

// The logs may have grown, or connections may have borrowed descriptors.
bool ChunkCache::evict_excess(WorkStep& step) {
  const Usage limit = capacity();
  while (used_.bytes > limit.bytes || used_.files > limit.files) {
    if (!evict_from(finished_) && (used_.files == 1 || !evict_from(active_))) break;
    if (step.must_yield(WorkBudget::kExpensive)) return false;
  }
  while (broker_exceeds(broker_capacity(), 0) && evict_from(finished_)) {
    if (step.must_yield(WorkBudget::kExpensive)) return false;
  }
  return true;
}

void ChunkCache::sweep() {
  if (here_.stopping) return;
  sweeping_.cancel();
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  if (!expire_readers(step) || !expire_chunks(step) || !evict_excess(step) || !return_files(step)) {
    return budget.defer(sweeping_);
  }
  sweep_from_ = ChunkKey();
  count_pins();
  tend_files();
  if (!released_.empty() || !shares_.empty()) here_.start_timer(sweep_timer_, kChunkSweepNs);
  if (chunks_.empty()) return disk_.directory.clear();
  measure_disk();
  schedule();
}

// A chunk that stays long enough is written back before the kernel does that, and is freed in steps when it expires.
// The chunks that readers evict are usually younger, and have no blocks yet.
void ChunkCache::tend_files() {
  close_released();
  if (disk_work_.busy()) return;
  const auto expired = [this](const Chunk& chunk) { return now_ns() - chunk.used_ns > kChunkExpiresNs; };
  const auto is_due = [&](const Chunk& chunk) {
    if (chunk.state != Download::State::kReady || is_pinned(chunk)) return false;
    return expired(chunk) || (!chunk.written_back && now_ns() - chunk.used_ns > kChunkAbandonedNs);
  };
  Chunk* next = nullptr;
  uint64_t backlog = 0;
  for (auto at = finished_.begin(); at != finished_.end() && disk_work_.paced(); ++at) {
    if (!is_due(*at)) continue;
    if (next == nullptr) next = &*at;
    backlog += at->bounds.range.length;
  }
  disk_work_.set_backlog(backlog);
  if (next == nullptr) return;
  if (expired(*next)) {
    disk_work_.shrink(next->file, [this](Status /*outcome*/) { tend_files(); });
    return erase(*next);
  }
  next->written_back = true;
  disk_work_.write_back(next->file, [this, key = next->key](Status wrote) {
    const auto found = chunks_.find(key);
    if (!wrote && found != chunks_.end() && found->second.state == Download::State::kReady) {
      discard(found->second, wrote.error());
    }
    tend_files();
  });
}

// Without pelton.remote.cache.dir, an empty cache moves to the log directory with the most free space.
void ChunkCache::measure_disk() {
  if (std::exchange(measuring_, true)) return;
  std::vector<std::string> candidates;
  for (const storage::LogDirs::Place& place : here_.log_dirs.places()) {
    if (place.serves_partitions()) candidates.push_back(place.path);
  }
  if (candidates.empty() || (used_.files > 0 && std::ranges::count(candidates, disk_.directory) > 0)) {
    candidates.assign(1, disk_.directory);
  }
  const bool dedicated = !here_.config.remote.cache_dir.empty();
  if (dedicated) candidates.assign(1, here_.config.remote.cache_dir);
  auto best = std::make_shared<Disk>();
  auto choose = [best, dedicated, directories = std::move(candidates)](FileSystem& files) {
    // If the directory is not usable, the creation of a file reports why.
    *best = {directories.front(), 0};
    if (dedicated && !files.exists(best->directory) && !files.make_directory(best->directory)) return Status();
    for (const std::string& directory : directories) {
      const Result<FileSystemSpace> space = files.space(directory);
      if (space && space->usable_bytes > best->free_bytes) *best = {directory, space->usable_bytes, space->device};
    }
    return Status();
  };
  here_.storage.files->work().run(kVerifyQueues.front(), this, std::move(choose), [this, best](Status /*outcome*/) {
    measuring_ = false;
    if (!chunks_.empty()) disk_ = *best;
    disk_work_.use_device(best->device);
    if (!disk_.directory.empty()) schedule();
  });
}

// ---------------------------------------------------------------- downloads

void ChunkCache::start(Chunk& chunk) {
  chunk.state = Download::State::kLoading;
  chunk.file = std::make_shared<ChunkFile>();
  move_to(active_, chunk);
  ++downloading_;
  set_used(used_ + chunk.size);
  offer_reclaim();
  const bool has_space = chunk.bounds.range.length <= disk_.free_bytes / 2;
  auto create = [file = chunk.file, directory = disk_.directory, has_space](FileSystem& files) -> Status {
    const Status created = file->create(files, directory);
    return created && !has_space ? sys_error(ENOSPC) : created;
  };
  here_.storage.files->work().run(kCreateQueue, this, std::move(create), [this, &chunk](Status created) {
    if (here_.stopping) return;
    if (created) return download(chunk);
    --downloading_;
    finish(chunk, file_error(created.error()));
  });
}

void ChunkCache::download(Chunk& chunk) {
  auto done = [this, &chunk, pin = chunk.file](const storage::StoreResult<void>& outcome) {
    if (here_.stopping) return;
    --downloading_;
    set_used(used_);
    if (!outcome) return finish(chunk, outcome);
    ++tier_.health.counters().downloads;
    tier_.health.counters().downloaded_bytes += chunk.bounds.range.length;
    verify(chunk);
    schedule();
  };
  tier_.store.get_to_file(key_of(chunk), chunk.bounds.range, chunk.file->fd(), std::move(done));
}

void ChunkCache::verify(Chunk& chunk) {
  auto done = [this, &chunk](Status verified) {
    if (here_.stopping) return;
    if (verified) return finish(chunk, {});
    if (verified.error().code != EBADMSG) return finish(chunk, file_error(verified.error()));
    std::string message = fmt::format("object {} has a damaged batch at byte {}", printable(key_of(chunk)),
                                      chunk.bounds.range.position + chunk.file->size());
    finish(chunk, std::unexpected(storage::StoreError{storage::StoreError::Kind::kDamaged, std::move(message)}));
  };
  here_.storage.files->work().run(
      kVerifyQueues[next_verifier_++ % kVerifyQueues.size()], this,
      [file = chunk.file, bounds = chunk.bounds](FileSystem& /*files*/) { return file->verify(bounds); }, done);
}

void ChunkCache::finish(Chunk& chunk, const storage::StoreResult<void>& outcome) {
  if (outcome) {
    chunk.end_offset = chunk.file->next_offset();
    if (chunk.cursor != nullptr && chunk.cursor->offset >= chunk.end_offset) shares_.drop(chunk);
    file_by_need(chunk);
  } else {
    release_file(chunk);
  }
  chunk.used_ns = now_ns();
  // Only a reader whose fetch has ended without this chunk needs time to return. If other unread chunks were protected
  // for that long, clients that do not read could keep a small cache full.
  const bool reader_has_left = chunk.wait.use_count() == 1;
  chunk.protected_until_ns = now_ns() + (reader_has_left ? kProtectedForReturnNs : kProtectedNs);
  waits_.finish(chunk, outcome);
  schedule();
}

std::string ChunkCache::key_of(const Chunk& chunk) const {
  return storage::object_key(tier_.key_prefix, chunk.partition, chunk.segment, storage::ObjectKind::kLog);
}

std::unexpected<storage::StoreError> ChunkCache::file_error(SysError error) const {
  return std::unexpected(storage::StoreError{
      storage::StoreError::Kind::kLocalFile,
      fmt::format("a cache file in {} failed: {}; see pelton.remote.cache.dir", disk_.directory, to_string(error))});
}

}  // namespace pelton::broker
