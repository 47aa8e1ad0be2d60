// Log::Parts, the writing half: append, roll, failure.
#include <algorithm>

#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/write_gate.h"
#include "storage/producer/producer_snapshot.h"

namespace pelton::storage {

using proto::ErrorCode;

void Log::Parts::add_mark(int32_t partition, int64_t offset) {
  if (sync.directory() == nullptr || !sync.directory()->marks || topic_id.is_zero()) return;
  sync.keep_mark(sync.directory()->marks->add({topic_id, partition, offset}));
}

void Log::Parts::set_mark() {
  if (sync.mark()) sync.directory()->marks->set(*sync.mark(), sync.end().offset);
}

void Log::Parts::fail(SysError error) {
  if (!state.fail(error)) return;
  storage.appends->drop(*this, error);
  WriteGate::forget(*this);
  // The observer is never called from inside append.
  storage.appends->mark_dirty(*this);
}

void Log::Parts::tell_failure() {
  // The observer releases the bytes of the batches and may load the log again. The end of the job calls this again.
  if (pending && pending->has_job()) return;
  if (access.is_active(Activity::kCut)) return;  // So does the end of the cut.
  if (state.take_failure_report()) observer.on_log_failed(state.failure());
}

namespace {

// Each queued roll holds a producer snapshot. Above this total, a batch that needs another roll is rejected.
constexpr uint64_t kMaxRollMemory = uint64_t{16} << 20;
// A log whose write has lacked space or descriptors tries again after this time.
constexpr uint64_t kSuspendedNs = 1'000'000'000;

}  // namespace

bool is_transient(SysError error) {
  switch (error.code) {
    case ENOSPC:
    case EDQUOT:
    case EMFILE:
    case ENFILE:
    case ENOMEM:
      return true;
    default:
      return false;
  }
}

bool says_disk_failed(SysError error) {
  switch (error.code) {
    case 0:
    case EAGAIN:     // a lookup that is run again
    case EBADMSG:    // what was read is no batch
    case ECANCELED:
    case EFBIG:      // a small file that is too large to be one
    case EINTR:
    case ENOENT:
      return false;
    default:
      return !is_transient(error);
  }
}

void Log::Parts::suspend_or_fail(SysError error) {
  if (!is_transient(error)) return fail(error);
  suspend(error);
}

void Log::Parts::suspend(SysError error) {
  state.suspend(error, storage.loop.now_ns() + kSuspendedNs);
  storage.appends->mark_dirty(*this);
}

void Log::Parts::take_back(SysError error) {
  if (active().size() > active().written()) active().go_back(pending->oldest().before);
  storage.appends->drop(*this, error);
  WriteGate::forget(*this);  // The end of the iteration counts what is left.
  offsets.roll_back();
  tail.goal = std::min(tail.goal, offsets.next());
  sync.journal().gathered_until = sync.journal().bulk_until = 0;  // Other requests get these offsets.
  producers.state().go_back(offsets.next());
  producers.lower_idle_offset(offsets.next());
  if (resume_points) resume_points->roll_back();
  epochs.roll_back(offsets.next());
  segments.forget_batches_from(offsets.next());
  // The sync of a roll was left to the batch that needed it.
  if (config.synced() && sync.has_unsynced_roll()) storage.syncs->want(*this, sync.goal());
  // A directory that is in the way of a new log says nothing about the disk.
  if (unmade && error.code == EEXIST) return suspend(error);
  suspend_or_fail(error);
}

AppendResult Log::Parts::append(MutableBytes batch, int32_t leader_epoch, AppendOrigin origin,
                                int64_t now_ms, int16_t transaction_version) {
  AppendResult result;
  auto refuse = [&](ErrorCode error) {
    result.error = error;
    return result;
  };
  if (!begin_append()) return refuse(ErrorCode::kKafkaStorageError);
  proto::BatchView view{Bytes(batch)};
  if (view.size() > static_cast<uint64_t>(config.segment_bytes)) return refuse(ErrorCode::kRecordListTooLarge);
  if (view.has_producer_id()) {
    ProducerVerdict verdict = producers.state().check(view, origin, transaction_version);
    if (verdict.error != ErrorCode::kNone) return refuse(verdict.error);
    if (verdict.duplicate) {
      producers.renew(*this, now_ms, view.producer_id(), verdict.duplicate->first_offset());
      result.duplicate = true;
      result.base_offset = verdict.duplicate->first_offset();
      result.last_offset = verdict.duplicate->last_offset;
      result.log_append_time = verdict.duplicate->timestamp;
      return result;
    }
    if (origin == AppendOrigin::kClient && !producers.table_at(*this, now_ms).admit(view.producer_id())) {
      ++storage.counters.producers_rejected;
      return refuse(ErrorCode::kNotEnoughReplicas);
    }
  }
  if (config.log_append_time && !view.control()) {
    proto::set_max_timestamp_and_log_append_time(batch, now_ms);
    result.log_append_time = now_ms;
  }
  result.base_offset = offsets.next();
  result.last_offset = offsets.next() + view.last_offset_delta();
  proto::set_base_offset(batch, offsets.next());
  proto::set_partition_leader_epoch(batch, leader_epoch);
  result.error = queue_batch(view, origin, now_ms);
  return result;
}

bool Log::Parts::begin_append() {
  if (!access.may(Activity::kAppend)) return false;
  // A suspension is reported when the queue has drained, so new batches must not keep it from draining.
  const bool draining = state.suspension() && pending && pending->blocked();
  if (state.paused(storage.loop.now_ns()) || draining) return false;
  if (unmade && active().size() == 0) active().start_empty();
  return true;
}

bool Log::Parts::may_roll() const { return !pending || pending->roll_memory <= kMaxRollMemory; }

ErrorCode Log::Parts::queue_batch(const proto::BatchView& batch, AppendOrigin origin, int64_t now_ms, bool historic) {
  expect_invariant(!access.is_active(Activity::kTruncation), "no batch is queued during a truncation");
  auto fail_with = [&](SysError error) {
    suspend_or_fail(error);
    return ErrorCode::kKafkaStorageError;
  };
  Result<bool> full = newest_segment().must_roll(batch, batch.last_offset(), config, now_ms);
  // A replica repairs unreadable batches, and continues in a new segment meanwhile.
  if (!full && full.error().code == EIO && config.replicated && newest_segment().size() > 0) {
    LogReader(*this).suspect(newest_segment(), newest_segment().base_offset(), full.error());
    full = true;
  }
  if (!full) return fail_with(full.error());
  PendingAppends& queued = storage.appends->pending_of(*this);
  storage.appends->mark_dirty(*this);
  if (*full && !may_roll()) return ErrorCode::kKafkaStorageError;
  if (*full) start_roll();
  Segment& segment = newest_segment();
  PendingWrite& write = queued.newest;
  if (write.empty()) write.before = segment.standing();
  producers.state().remember();
  uint64_t position = segment.size();
  // Nothing is counted in when it fails.
  Status noted = segment.note_append(batch, config.index_interval_bytes);
  if (!noted) return fail_with(noted.error());
  segment.checked.note_append({position, std::max(offsets.next(), segment.base_offset())}, storage.loop.now_ns());
  if (batch.has_producer_id()) {
    const size_t known = producers.table_at(*this, now_ms, historic).size();
    auto completed = producers.apply(batch, segment, position);
    if (producers.state().size() > known && storage.on_producers_added) storage.on_producers_added();
    if (!completed) {
      fail(completed.error());
      return ErrorCode::kKafkaStorageError;
    }
    if (*completed) producers.state().await_commit(**completed);
    if (*completed && (*completed)->first.offset < segment.base_offset())
      compaction.note_late_marker(**completed);
  }
  note_appended(batch, position);
  if (int64_t& until = sync.journal().direct_until; batch.size() > Journal::kBulkBytes) {
    until = std::max(until, offsets.next());
  }
  if (origin != AppendOrigin::kClient) write.internal.push_back(write.pieces.size());
  auto* bytes = const_cast<uint8_t*>(batch.bytes().data());
  // The batches of a fetch response are adjacent in memory.
  iovec* last = write.empty() || !write.internal.empty() ? nullptr : &write.pieces.back();
  if (last != nullptr && static_cast<uint8_t*>(last->iov_base) + last->iov_len == bytes) {
    last->iov_len += batch.size();
  } else {
    write.pieces.push_back({bytes, batch.size()});
  }
  write.bytes += batch.size();
  WriteGate::count_append(*this, batch.size());
  write.records += static_cast<uint64_t>(std::max(batch.count(), 1));
  write.end_offset = offsets.next();
  return ErrorCode::kNone;
}

void Log::Parts::note_appended(const proto::BatchView& batch, uint64_t position) {
  epochs.note_batch(batch.partition_leader_epoch(), batch.base_offset());
  int64_t last_offset = batch.last_offset();
  segments.remember_batch(newest_segment().base_offset(),
                          {batch.base_offset(), last_offset, position, static_cast<uint32_t>(batch.size())});
  offsets.assign_below(last_offset + 1);
  bytes_after_resume_point += batch.size();
  if (bytes_after_resume_point >= config.resume_point_bytes) ResumePoints::take_if_due(*this, batch, position);
}

bool Log::Parts::rolling() const { return pending && !pending->rolls.empty(); }

Segment& Log::Parts::newest_segment() { return rolling() ? *pending->rolls.back().segment : active(); }

void Log::Parts::start_roll() {
  CHECK(offsets.next() > newest_segment().base_offset(), "a roll needs a new base offset");
  producers.expire(*this, storage.loop.wall_ms());
  producers.state().set_end_offset(offsets.next());
  PendingAppends& queued = storage.appends->pending_of(*this);
  QueuedRoll& roll = queued.rolls.emplace_back();
  std::swap(roll.last_batches, queued.newest);
  roll.segment = std::make_unique<Segment>(*storage.descriptors, *storage.index_blocks, directory, offsets.next());
  roll.segment->start_empty();
  roll.producers = producers.state().map();
  roll.memory = sizeof(QueuedRoll) + sizeof(Segment) + roll.producers.size() * kSnapshotEntryBytes;
  queued.roll_memory += roll.memory;
  draw_roll_jitter();
  storage.appends->mark_dirty(*this);
}

// The name of the new file becomes durable with the next sync.
void Log::Parts::activate(std::unique_ptr<Segment> segment) {
  const int64_t base_offset = segment->base_offset();
  offsets.note_written({base_offset, base_offset, 0}, !has_tail());
  sync.note_roll(active().base_offset(), offsets.written_end());
  segments.push_back(std::move(segment));
  segments.follow_active();
  // Apache Kafka brings a rolled segment to disk whatever flush.messages says.
  storage.syncs->want_after_roll(*this);
  storage.appends->mark_dirty(*this);
}

// A segment keeps what it drew when it became the active one.
void Log::Parts::draw_roll_jitter() {
  int64_t most = std::min(config.segment_jitter_ms, config.segment_ms);
  if (most <= 0) return;
  uint64_t drawn = storage.loop.io().random() % static_cast<uint64_t>(most);
  newest_segment().set_roll_jitter(static_cast<int64_t>(drawn));
}

void Log::create_files(std::function<void(Status)> done) {
  AppendQueue& appends = *parts_->storage.appends;
  PendingAppends& pending = appends.pending_of(*parts_);
  pending.done = std::move(done);
  if (parts_->unmade && !parts_->state.failed()) return appends.create_files(*parts_);
  pending.outcome = parts_->state.failed() ? std::unexpected(parts_->state.failure()) : Status();
  appends.mark_dirty(*parts_);
}

bool Log::holds_writes_back() const { return !parts_->access.may(Activity::kWrite); }

void Log::track(DiskQueue queue, DiskWatch::Operation& operation) const {
  parts_->sync.directory()->watch->track(queue, operation, parts_->storage.loop.now_ns());
}

bool Log::write_in_flight() const { return parts_->pending && parts_->pending->in_flight != nullptr; }

void Log::abandon_writes(std::function<void()> released) {
  parts_->storage.appends->abandon(*parts_, std::move(released));
}

void Log::Parts::on_flush_due() {
  if (tail.stuck) storage.appends->mark_dirty(*this);
  is_catching_up(*this) ? want_catch_up_sync(*this) : storage.syncs->want(*this, offsets.written_end().offset);
  storage.syncs->start();
}

}  // namespace pelton::storage
