#include "storage/log/core/log.h"

#include <algorithm>
#include <utility>

#include "storage/compaction/compaction.h"
#include "storage/file/lookup_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/core/log_invariants.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/read/offset_order.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/busy_commits.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/write_gate.h"

namespace pelton::storage {

void Log::Parts::begin_empty(int64_t end) {
  segments.push_back(std::make_unique<Segment>(*storage.descriptors, *storage.index_blocks, directory, end));
  producers.begin_empty(storage);
  offsets.reset(end, {end, end, 0});
  sync.reset_end(offsets.written_end());
}

void Log::Parts::begin_offline(int64_t log_start, int64_t end) {
  begin_empty(end);
  // The start may lie above the durable end. Checkpoints and a reload take it from here, so it is not lowered.
  offsets.reset(log_start, offsets.written_end());
  state.begin_offline();
}

namespace {

// Appends to an open segment keep succeeding after its directory was removed, so retention checks for that.
bool directory_was_removed(Log::Parts& log) {
  if (!log.access.may(Activity::kDirectory) || log.files.exists(*log.directory)) return false;
  return log.files.exists(log.directory->substr(0, log.directory->rfind('/')));
}

// Once the topic is tiered, a load no longer takes the log start from the oldest segment, and the checkpoint may lag.
void record_start_of_tiering(Log::Parts& log) {
  if (log.offsets.start() == 0 || !log.access.may(Activity::kRenames)) return;
  const TierMarker marker = TierMarker::of(log.offsets.start(), log.local_start(), log.epochs.history());
  log.storage.files->work().run(
      *log.directory, nullptr,
      [directory = log.directory, marker](FileSystem& files) { return save_tier_marker(files, *directory, marker); },
      [directory = log.directory, &unsynced = log.storage.files->unsynced()](Status saved) {
        if (!saved && saved.error().code == EIO) unsynced.note_failed_sync(*directory, -EIO);
      });
}

}  // namespace

Log::Log(std::unique_ptr<Parts> parts, LoadFindings findings)
    : parts_(std::move(parts)) {
  parts_->findings.on_loaded(std::move(findings));
  watch_invariants(*parts_);
}
Log::~Log() = default;

LogFindings& Log::findings() { return parts_->findings; }
const LogFindings& Log::findings() const { return parts_->findings; }
LogTiering& Log::tiering() { return parts_->tiering; }
const LogTiering& Log::tiering() const { return parts_->tiering; }
LogCompaction& Log::compaction() { return parts_->compaction; }
const LogCompaction& Log::compaction() const { return parts_->compaction; }
ActiveProducers& Log::producers() { return parts_->active_producers; }
const ActiveProducers& Log::producers() const { return parts_->active_producers; }
LogReader Log::reader() { return LogReader(*parts_); }
CatchUp Log::catch_up() { return CatchUp(*parts_); }
WriteGate* Log::write_gate(WriteClass kind) { return WriteGate::of(*parts_, kind); }

AppendResult Log::append(MutableBytes batch, int32_t leader_epoch, AppendOrigin origin,
                         int64_t now_ms, int16_t transaction_version) {
  return parts_->append(batch, leader_epoch, origin, now_ms, transaction_version);
}

// An abort marker adds an entry to the transaction index, which most logs do not have.
static bool needs_transaction_index(Log::Parts& log) {
  return !log.active().transaction_index().file().opened() && log.producers.state().first_open_transaction();
}

bool Log::ready_for_append() const {
  if (!parts_->access.may(Activity::kSync)) return true;
  return parts_->active().ready_for_append() && !needs_transaction_index(*parts_);
}
void Log::look_at_end() {
  if (!parts_->access.may(Activity::kSync)) return;
  Segment& active = parts_->active();
  (void)active.look_at_end();  // an error is the append's to find
  if (needs_transaction_index(*parts_))
    (void)active.transaction_index().file().open(active.path(kTransactionIndexSuffix));
}

Result<FileSlice, proto::ErrorCode> Log::read(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                              bool first_batch_whole, bool needed) {
  LogReader reader(*parts_);
  Result<FileSlice, proto::ErrorCode> slice = reader.read(offset, max_bytes, upper, first_batch_whole, needed);
  if (!slice) return slice;
  const bool may_skip =
      slice->length > 0 ? slice->first_batch_offset != offset : first_batch_whole && offset < upper.offset;
  if (may_skip && needs_order_check(*parts_, offset)) {
    if (const Status order = check_order_around(*parts_, offset); !order) slice = reader.unreadable(order.error());
  }
  return slice;
}

std::optional<LogPosition> Log::position_of(int64_t offset) { return LogReader(*parts_).position_of(offset); }

uint64_t Log::bytes_between(const LogPosition& from, const LogPosition& to) const {
  return parts_->segments.bytes_between(from, to);
}

int64_t Log::log_start_offset() const { return parts_->offsets.start(); }
int64_t Log::local_log_start_offset() const { return parts_->local_start(); }
int64_t Log::next_offset() const { return parts_->offsets.next(); }
int64_t Log::records_end() const {
  return parts_->segments.empty() ? next_offset() : parts_->active().records_end.value_or(next_offset());
}
const LogPosition& Log::written_end() const { return parts_->offsets.written_end(); }

const LogPosition& Log::file_end() const { return parts_->offsets.file_end(); }
void Log::write_to_file(int64_t end_offset) { parts_->tail.goal = std::max(parts_->tail.goal, end_offset); }

// The batch shares its entry with the unwritten batches before it, so it waits only if all of them do.
void Log::gather_commit(const AppendResult& batch) {
  int64_t& until = parts_->sync.journal().gathered_until;
  if (!batch.duplicate && batch.base_offset <= std::max(until, written_end().offset)) until = batch.last_offset + 1;
}

void Log::note_bulk(const AppendResult& batch) {
  JournalState& state = parts_->sync.journal();
  if (batch.duplicate) return;
  if (batch.base_offset != state.bulk_until) state.bulk_from = batch.base_offset;
  state.bulk_until = batch.last_offset + 1;
  state.load.has_bulk = true;
}

void Log::note_pipelined() { parts_->sync.directory()->busy->note_pipelined(); }

const LogPosition& Log::durable_end() const { return parts_->sync.durable_end(); }
const LogPosition& Log::synced_end() const { return parts_->sync.end(); }
uint64_t Log::size_bytes() const { return parts_->segments.size_bytes(); }
bool Log::failed() const { return parts_->state.failed(); }
std::optional<SysError> Log::refusal() const {
  if (parts_->state.failed()) return parts_->state.failure();
  return parts_->state.suspension();
}
bool Log::offline() const { return parts_->state.offline(); }
bool Log::unopened() const { return parts_->state.unopened(); }
int64_t Log::recovery_point() const { return parts_->sync.recovery_point(); }

// After this error, has_uncertain_transactions() keeps the readers away until the repair ends or is given up.
static Result<std::vector<AbortedTransaction>, proto::ErrorCode> find_aborts(
    Log::Parts& log, int64_t offset, const FileSlice& slice, std::optional<int64_t> upper) {
  auto aborted = LogReader(log).aborted_transactions(offset, slice, upper);
  if (!std::exchange(log.may_lack_aborts, false)) return aborted;
  log.findings.on_aborts_lost();
  return std::unexpected(proto::ErrorCode::kKafkaStorageError);
}

Result<std::vector<AbortedTransaction>, proto::ErrorCode> Log::aborted_transactions(
    int64_t offset, const FileSlice& slice) {
  return find_aborts(*parts_, offset, slice, std::nullopt);
}

Result<std::vector<AbortedTransaction>, proto::ErrorCode> Log::aborted_transactions(int64_t offset, int64_t upper) {
  if (!parts_->access.may(Activity::kRead) || parts_->state.offline()) {
    return std::unexpected(proto::ErrorCode::kKafkaStorageError);
  }
  FileSlice first;
  first.segment_base = parts_->segments.holding(offset).base_offset();
  return find_aborts(*parts_, offset, first, upper);
}

void Log::begin_leader_epoch(int32_t leader_epoch) {
  parts_->epochs.lead(leader_epoch, parts_->offsets.next());
}

EpochEnd Log::end_of_epoch(int32_t leader_epoch) const {
  return parts_->epochs.history().end_of(leader_epoch, parts_->offsets.next());
}

int32_t Log::epoch_of(int64_t offset) const { return parts_->epochs.history().epoch_of(offset); }
const std::vector<LeaderEpochEntry>& Log::leader_epochs() const { return parts_->epochs.history().entries(); }

void Log::set_config(const LogConfig& config) {
  if (parts_->config == config) return;
  const bool starts_tiering = config.remote_topic && !parts_->config.remote_topic;
  parts_->config = config;
  parts_->tiering.on_config_changed();
  if (!parts_->access.may(Activity::kBookkeeping)) return;
  if (starts_tiering) record_start_of_tiering(*parts_);
  // How much may stay unsynced, and for how long, is judged anew at this turn's end.
  parts_->storage.loop.timers().cancel(parts_->sync.flush_timer());
  parts_->storage.appends->mark_dirty(*parts_);
}

int Log::apply_retention(int64_t now_ms, int64_t high_watermark) {
  if (parts_->access.ask(Activity::kRetention) == Access::kWait) return 1;
  if (directory_was_removed(*parts_)) parts_->fail({ENOENT});
  const int steps = parts_->retention.apply(*parts_, findings().gaps(), now_ms, high_watermark);
  findings().on_start_raised();
  return steps;
}

void Log::look_at_retention(int64_t now_ms, int64_t high_watermark) {
  (void)directory_was_removed(*parts_);
  parts_->retention.prefetch(*parts_, findings().gaps(), now_ms, high_watermark);
}

void Log::set_log_start_offset(int64_t offset) {
  parts_->set_log_start_offset(offset);
  findings().on_start_raised();
}

Status Log::visit_batches(int64_t from_offset, void* visitor, VisitBatch visit) {
  return LogReader(*parts_).visit_batches(from_offset, visitor, visit);
}

void Log::request_sync() {
  parts_->storage.syncs->want_durable(*parts_);
  parts_->storage.syncs->start();
}

void Log::request_syncs(std::span<Log* const> logs) {
  for (Log* log : logs) log->parts_->storage.syncs->want(*log->parts_, log->parts_->offsets.written_end().offset);
  if (!logs.empty()) logs.front()->parts_->storage.syncs->start();
}

void Log::report_read_error(int64_t offset, SysError error) {
  if (parts_->access.may(Activity::kBookkeeping))
    LogReader(*parts_).suspect(parts_->segments.holding(offset), offset, error);
}

std::optional<int64_t> Log::find_file(std::span<const FileFd> files) const {
  for (const auto& segment : parts_->segments) {
    const bool matches = segment->is_open() && std::ranges::binary_search(files, segment->file().value_or(-1));
    if (matches) return segment->base_offset();
  }
  return std::nullopt;
}

void Log::keep_open() { parts_->segments.keep_open(); }

Status Log::write_queued() { return parts_->storage.appends->write(*parts_); }
Status Log::close() { return parts_->close(); }

const std::string& Log::directory() const { return *parts_->directory; }
bool Log::has_files() const { return !parts_->access.is_active(Activity::kCreation); }
LogDir* Log::home() const { return parts_->log_dir(); }
void Log::fail(SysError error) { parts_->fail(error); }
void Log::suspend(SysError error) {
  Parts& log = *parts_;
  if (log.access.may(Activity::kBookkeeping) && !log.state.paused(log.storage.loop.now_ns())) log.suspend(error);
}
void Log::resume() { parts_->state.resume(); }

void Log::take_over_from(Log& old) {
  Parts& before = *old.parts_;
  if (before.sync.mark()) before.sync.directory()->marks->set(*before.sync.mark(), parts_->sync.end().offset);
  parts_->set_mark();
  if (parts_->sync.directory()->marks) parts_->sync.directory()->marks->flush();
}

void Log::note_failed_sync() {
  if (parts_->sync.directory()->marks) parts_->sync.directory()->marks->note_failed_sync();
}

bool Log::sync_has_failed() const {
  const DirectorySync* within = parts_->sync.directory();
  if (within == nullptr || !within->marks || within->marks->sync_failed()) return true;
  const UnsyncedFiles& unsynced = parts_->storage.files->unsynced();
  return unsynced.failure_of(*parts_->directory) < 0 || unsynced.failure_of(within->path) < 0;
}

bool Log::syncing() const { return parts_->sync.in_flight(); }

int64_t Log::file_delete_delay_ms() const { return parts_->config.file_delete_delay_ms; }
Uuid Log::topic_id() const { return parts_->topic_id; }

}  // namespace pelton::storage
