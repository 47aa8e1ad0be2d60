#include "storage/log/append_queue.h"

#include <algorithm>
#include <utility>

#include "reactor/base/duration.h"
#include "storage/log/log_parts.h"
#include "storage/segment/read_windows.h"

namespace pelton::storage {
namespace {

constexpr size_t kMaxPieces = 1024;                   // IOV_MAX
constexpr size_t kSpareWrites = 64;                   // kept for the next turns
constexpr uint64_t kWritebackStep = uint64_t{8} << 20;  // of one segment, while the disk keeps up
constexpr uint64_t kLargestFolio = uint64_t{2} << 20;   // pages that the kernel locks and writes as one
constexpr uint64_t kSteadyNs = 1'000'000'000;  // batches of a steady producer are no further apart

}  // namespace

AppendQueue::AppendQueue(Loop& loop, SyncQueue& syncs, StorageCounters& counters)
    : loop_(loop),
      syncs_(syncs),
      counters_(counters),
      write_end_(TurnEnd::bind<&AppendQueue::write_all>(this, kPhaseWrite)) {}

AppendQueue::~AppendQueue() = default;

void AppendQueue::add(Log::Parts& log, MutableBytes batch, int32_t records) {
  if (!log.pending) {
    if (spare_.empty()) {
      log.pending = std::make_unique<PendingWrite>();
    } else {
      log.pending = std::move(spare_.back());
      spare_.pop_back();
    }
  }
  log.pending->pieces.push_back({batch.data(), batch.size()});
  log.pending->bytes += batch.size();
  log.pending->records += static_cast<uint64_t>(std::max(records, 1));
  mark_dirty(log);
}

void AppendQueue::mark_dirty(Log::Parts& log) {
  if (!log.ListHook<DirtyTag>::is_linked()) dirty_.push_back(log);
  loop_.at_turn_end(write_end_);
}

void AppendQueue::drop(Log::Parts& log) {
  if (!log.pending) return;
  log.pending->pieces.clear();
  log.pending->bytes = 0;
  log.pending->records = 0;
  if (spare_.size() < kSpareWrites) spare_.push_back(std::move(log.pending));
  log.pending.reset();
}

Status AppendQueue::write_pieces(Log::Parts& log, FileFd file, uint64_t position) {
  const std::vector<iovec>& pieces = log.pending->pieces;
  for (size_t at = 0; at < pieces.size();) {
    size_t count = std::min(pieces.size() - at, kMaxPieces);
    Status wrote = log.files.pwritev(file, &pieces[at], static_cast<int>(count), position);
    if (!wrote) return wrote;
    ++counters_.writes;
    for (size_t end = at + count; at < end; ++at) position += pieces[at].iov_len;
  }
  counters_.bytes_written += log.pending->bytes;
  return {};
}

// Dirty pages that pile up are written at once some day, and syncs of other topics wait for that. While there are none
// the kernel writes them when it likes, for less.
void AppendQueue::write_back(Log::Parts& log, FileFd file) {
  uint64_t now = loop_.now_ns();
  if (log.config.synced()) {
    uint64_t before = std::exchange(log.synced_write_ns, now);
    if (before != 0 && now - before < kSteadyNs) log.home->note_steady_syncs(now);
    return;
  }
  // Not the folio that the next append writes to: it would stay locked until the disk's queue has room.
  uint64_t end = log.active().written() / kLargestFolio * kLargestFolio;
  if (end - log.written_back < kWritebackStep || !log.home->has_steady_syncs(now)) return;
  // What is older may be too much to put before the syncs at once.
  uint64_t begin = std::max(log.written_back, end - std::min(end, 2 * kWritebackStep));
  if (loop_.io().write_back({file, begin, end - begin})) log.written_back = end;
}

Status AppendQueue::write(Log::Parts& log) {
  if (log.failed) return std::unexpected(log.failure);
  if (!log.pending) return {};
  Segment& active = log.active();
  Result<FileFd> file = active.file();
  Status wrote = file ? write_pieces(log, *file, active.written())
                      : Status(std::unexpected(file.error()));
  if (!wrote) {
    log.take_back(wrote.error(), /*cut=*/file.has_value());
    return wrote;
  }
  if (ReadWindow* window = active.window())
    window->on_written(active.written(), log.pending->pieces, log.pending->bytes);
  active.set_written(active.size());
  log.written_end = {log.next_offset, active.base_offset(), active.written()};
  log.unsynced_records += log.pending->records;
  drop(log);
  write_back(log, *file);
  Status indexes = active.flush_indexes(false);
  if (indexes) indexes = log.flush_epochs();
  // The batches are written whatever becomes of the rest, which is tried again with the next.
  if (!indexes) log.suspend_or_fail(indexes.error());
  return log.failed ? indexes : Status();
}

void AppendQueue::after_write(Log::Parts& log) {
  const LogConfig& config = log.config;
  if (log.written_end.offset <= log.synced_end.offset) return;
  if (log.unsynced_records >= static_cast<uint64_t>(std::max<int64_t>(config.flush_messages, 1))) {
    syncs_.want(log, log.written_end.offset);
  } else if (config.flush_ms != kFlushNever && !log.flush_timer.active()) {
    loop_.timers().start(log.flush_timer, loop_.now_ns() + ns_of_ms(config.flush_ms));
  }
}

// Observers append again, close or destroy logs: the list is taken first and a log is not touched after
// its observer was told.
void AppendQueue::write_all() {
  IntrusiveList<Log::Parts, DirtyTag> now;
  now.swap(dirty_);
  while (!now.empty()) {
    Log::Parts& log = now.front();
    now.pop_front();
    Status wrote = write(log);
    if (log.failed) {
      log.tell_failure();
      continue;
    }
    if (log.suspended) {
      // What was written before it is told at the next turn's end.
      mark_dirty(log);
      log.observer.on_suspended(*std::exchange(log.suspended, std::nullopt));
      continue;
    }
    if (!wrote) continue;
    after_write(log);
    log.observer.on_written();
  }
  syncs_.start();
}

}  // namespace pelton::storage
