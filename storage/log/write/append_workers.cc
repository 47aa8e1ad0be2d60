#include "storage/log/write/append_workers.h"

#include <algorithm>
#include <climits>
#include <utility>

#include "storage/file/drain.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// The kernel's counters are sampled after this many bytes. Each write counts at least kMinWriteWeight, and there is a
// minimum interval, so that sampling takes less than 1% of the time and affects less than 1% of the writes.
constexpr uint64_t kSampleBytes = uint64_t{8} << 20;
constexpr uint64_t kMinWriteWeight = kSampleBytes / 256;
// The kernel's counters are read at most this often.
constexpr uint64_t kMinSampleIntervalNs = 20'000'000;
// During a congestion, writes read them this often, whatever their size.
constexpr uint64_t kCongestedSampleIntervalNs = 100'000'000;
// A disk counts as congested for this long after each sign of it.
constexpr uint64_t kCongestedNs = 1'000'000'000;

// A write that takes longer than this, plus its copying time, has slept in the kernel and was not merely preempted.
constexpr uint64_t kSlowWriteNs = 10'000'000;
constexpr uint64_t kCopyNsPerByte = 4;

constexpr uint64_t kLargeWriteBytes = uint64_t{32} << 10;
// A task takes the writes of several logs, or else a shard could write only four logs in each iteration.
constexpr size_t kMaxWritesPerTask = 64;
constexpr uint64_t kMaxBytesPerTask = uint64_t{1} << 20;

bool was_slow(uint64_t bytes, uint64_t took_ns) { return took_ns > kSlowWriteNs + (bytes * kCopyNsPerByte); }

void copy_internal_pieces(DeferredWrite& write) {
  write.copies.reserve(write.batches.internal.size());
  for (const size_t index : write.batches.internal) {
    iovec& piece = write.batches.pieces[index];
    const auto* bytes = static_cast<const uint8_t*>(piece.iov_base);
    piece.iov_base = write.copies.emplace_back(bytes, bytes + piece.iov_len).data();
  }
}

// No result crosses a multiple of `bytes` in the file.
std::vector<iovec> split_pieces(std::span<const iovec> pieces, uint64_t position, uint64_t bytes) {
  std::vector<iovec> parts;
  for (const iovec& piece : pieces) {
    for (uint64_t done = 0; done < piece.iov_len;) {
      const uint64_t length = std::min(piece.iov_len - done, bytes - ((position + done) % bytes));
      parts.push_back({static_cast<uint8_t*>(piece.iov_base) + done, length});
      done += length;
    }
    position += piece.iov_len;
  }
  return parts;
}

}  // namespace

WriteOutcome write_batches(FileSystem& files, FileFd file, uint64_t position, std::span<const iovec> pieces,
                           uint64_t call_bytes) {
  WriteOutcome outcome;
  const std::vector<iovec> parts = call_bytes > 0 ? split_pieces(pieces, position, call_bytes) : std::vector<iovec>();
  if (call_bytes > 0) pieces = parts;
  for (uint64_t end = position; !pieces.empty(); ++outcome.calls) {
    const std::span<const iovec> some = pieces.first(call_bytes > 0 ? 1 : std::min(pieces.size(), size_t{IOV_MAX}));
    outcome.wrote = files.pwritev(file, some.data(), static_cast<int>(some.size()), end);
    if (!outcome.wrote) {
      outcome.cut = files.truncate(file, position);
      break;
    }
    for (const iovec& piece : some) end += piece.iov_len;
    pieces = pieces.subspan(some.size());
  }
  return outcome;
}

void DeferredWrite::perform(FileSystem& files) {
  const std::scoped_lock lock(mutex);
  if (!claimed.exchange(true)) outcome = write_batches(files, file, position, batches.pieces, call_bytes);
}

AppendWorkers::~AppendWorkers() {
  stopping_ = true;
  drain(loop_.io(), [this] { return busy(); });
}

bool AppendWorkers::busy() const {
  const auto in_use = [](const Worker& worker) { return !worker.writes.empty(); };
  return std::ranges::any_of(lanes_, [&](const Lane& lane) { return std::ranges::any_of(lane.workers, in_use); });
}

bool AppendWorkers::must_defer(const DirectorySync& disk, uint64_t bytes) {
  const uint64_t now_ns = loop_.now_ns();
  bytes_to_next_sample_ -= std::min(bytes_to_next_sample_, std::max(bytes, kMinWriteWeight));
  const uint64_t age_ns = now_ns - sampled_ns_;
  // The first write after a congested period samples too, because the congestion may have outlasted a pause.
  const bool was_congested = sampled_ns_ < any_congested_until_ns_;
  if ((bytes_to_next_sample_ == 0 && age_ns >= kMinSampleIntervalNs) ||
      (was_congested && age_ns >= kCongestedSampleIntervalNs)) {
    sampled_ns_ = now_ns;
    bytes_to_next_sample_ = kSampleBytes;
    if (loop_.io().writeback_pressure()) expect_congestion();
  }
  return congested(disk);
}

void AppendWorkers::note_direct_write(DirectorySync& disk, uint64_t bytes, uint64_t took_ns) {
  if (was_slow(bytes, took_ns)) expect_congestion(disk);
}

// The loop's time is that of the start of the iteration, which a blocked write leaves far behind.
void AppendWorkers::expect_congestion(DirectorySync& disk) {
  any_congested_until_ns_ = loop_.io().now_ns() + kCongestedNs;
  disk.congested_until_ns = std::max(disk.congested_until_ns, any_congested_until_ns_);
}

// A disk that hangs gives no other signal than an overdue operation.
bool AppendWorkers::congested(const DirectorySync& disk) const {
  return loop_.now_ns() < std::max(all_congested_until_ns_, disk.congested_until_ns) ||
         disk.watch->has_stopped(patience::kPromptly, loop_.now_ns());
}

void AppendWorkers::expect_congestion() {
  all_congested_until_ns_ = any_congested_until_ns_ = loop_.io().now_ns() + kCongestedNs;
}

void AppendWorkers::add(PendingAppends& pending) {
  DirectorySync* disk = pending.log->sync.directory();
  const bool large = pending.oldest().bytes >= kLargeWriteBytes;
  auto lane = std::ranges::find_if(lanes_, [&](const Lane& each) { return each.disk == disk && each.large == large; });
  if (lane == lanes_.end()) {
    lane = lanes_.emplace(lane);
    lane->disk = disk;
    lane->large = large;
  }
  lane->waiting.push_back(pending);
}

void AppendWorkers::start() {
  for (Lane& lane : lanes_) {
    for (Worker& worker : lane.workers) {
      if (lane.waiting.empty()) break;
      if (worker.writes.empty()) fill(worker, lane);
    }
  }
}

void AppendWorkers::fill(Worker& worker, Lane& lane) {
  worker.bytes = 0;
  while (!lane.waiting.empty() && worker.writes.size() < kMaxWritesPerTask && worker.bytes < kMaxBytesPerTask) {
    PendingAppends& pending = lane.waiting.front();
    Log::Parts& log = *pending.log;
    if (!worker.writes.empty() && !log.storage.descriptors->may_pin(log.active(), /*needed=*/false)) break;
    lane.waiting.pop_front();
    const Result<FileFd> file = log.active().file();
    if (!file) {
      log.take_back(file.error());
      continue;
    }
    DeferredWrite& write = *worker.writes.emplace_back(std::make_unique<DeferredWrite>());
    write.log = &log;
    std::swap(write.batches, pending.oldest());
    copy_internal_pieces(write);
    write.pin = SegmentPin(&log.active());
    write.file = *file;
    write.position = log.active().written();
    write.call_bytes = catch_up_call_bytes(log, write.batches.end_offset);
    worker.bytes += write.batches.bytes;
    pending.in_flight = &write;
    ++log.storage.counters.deferred_writes;
  }
  if (worker.writes.empty()) return;
  worker.parent = this;
  worker.disk = lane.disk;
  lane.disk->watch->track(DiskQueue::kWrites, worker.operation, loop_.io().now_ns());
  const std::string_view directory = *worker.writes.front()->log->directory;
  worker.task.on_disk(directory.substr(0, directory.rfind('/')));
  if (lane.large) ++worker.task.disk;  // Small writes must not wait behind the bulk data of other shards.
  loop_.io().run_task(worker.task);
}

void AppendWorkers::finish(PendingAppends& pending) {
  pending.unlink();
  if (pending.in_flight == nullptr) return;
  pending.in_flight->perform(loop_.io().files());
  deliver(*pending.in_flight);
}

void AppendWorkers::deliver(DeferredWrite& write) {
  write.pin.reset();
  if (write.log == nullptr) return;
  Log::Parts& log = *std::exchange(write.log, nullptr);
  log.pending->in_flight = nullptr;
  log.storage.appends->end_write(log, write.batches, write.outcome);
  log.storage.appends->mark_dirty(log);
}

int32_t AppendWorkers::Worker::work(FileSystem& files) {
  for (const std::unique_ptr<DeferredWrite>& write : writes) write->perform(files);
  return 0;
}

// A negative result means that the task has not run.
void AppendWorkers::Worker::on_done(int32_t result) {
  const std::vector<std::unique_ptr<DeferredWrite>> ended = std::exchange(writes, {});
  operation.end(parent->loop_.io().now_ns());
  if (parent->stopping_) return;
  if (was_slow(bytes, parent->loop_.io().now_ns() - operation.started_ns())) parent->expect_congestion(*disk);
  for (const std::unique_ptr<DeferredWrite>& write : ended) {
    if (result < 0 && write->log != nullptr) write->outcome.wrote = sys_error(-result);
    deliver(*write);
  }
  parent->start();
  for (const std::unique_ptr<DeferredWrite>& write : ended) {
    if (write->released) write->released();
  }
}

}  // namespace pelton::storage
