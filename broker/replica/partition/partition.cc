#include "broker/replica/partition/partition.h"

#include <algorithm>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/well_known.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/check.h"
#include "storage/dir/disk_reserve.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/log_tiering.h"
#include "storage/log/write/catch_up.h"

namespace pelton::broker {
namespace {

// A lookup walks over the batches behind an index entry, and nobody else is served meanwhile.
constexpr int32_t kMostBetweenIndexEntries = 1 << 20;

}  // namespace

Partition::Partition(Notices& notices, WatchTurns& watch_turns, storage::TopicPartition id, Uuid topic_id,
                     int32_t leader_epoch, bool always_synced)
    : notices_(notices),
      watch_turns_(watch_turns),
      id_(std::move(id)),
      topic_id_(topic_id),
      leader_epoch_(leader_epoch),
      always_synced_(always_synced) {}

Partition::~Partition() {
  CHECK(committed_waiters_.empty() && written_waiters_.empty() && synced_waiters_.empty() && warming_waiters_.empty(),
        "retire the partition first");
}

void Partition::join_cluster(ReplicaShard& shard, int64_t checkpointed_high_watermark) {
  replica_ = std::make_unique<Replica>(shard, *this);
  leads_ = false;
  high_watermark_.offset = checkpointed_high_watermark;
}

void Partition::update_producer_clock() {
  if (replica_ && log_) log_->producers().pause(!can_commit_ || replica_->is_cut_off());
}

void Partition::apply_metadata(const TopicInfo& topic, const PartitionInfo& info) {
  if (std::exchange(leader_id_, info.leader) != info.leader && log_) listed_end_ = log_->written_end().offset;
  const int64_t min_isr = std::min<int64_t>(topic.replication.min_insync_replicas, std::ssize(info.replicas));
  can_commit_ = leader_id_ >= 0 && std::ssize(info.isr) >= min_isr;
  update_producer_clock();
  if (replica_ && !retired_) replica_->apply(topic, info);
}

bool Partition::under_min_isr() const { return replica_ && leads_ && replica_->isr_state()->under_min_isr(); }

void Partition::resign() {
  leads_ = false;
  auto by_offset = [](const CommitWaiter& a, const CommitWaiter& b) { return a.offset < b.offset; };
  for (Waiters* waiters : {&committed_waiters_, &written_waiters_, &synced_waiters_})
    resigned_waiters_.merge(*waiters, by_offset);
  wake_up_to(resigned_waiters_, log_->written_end().offset, proto::ErrorCode::kNotLeaderOrFollower);
  for (CommitWaiter& waiter : resigned_waiters_) {
    if (waiter.stranded != nullptr) std::exchange(waiter.stranded, nullptr)(waiter.owner);
  }
}

void Partition::attach(std::unique_ptr<storage::Log> log, const storage::LogConfig& config) {
  log_ = std::move(log);
  config_ = effective(config, always_synced_);
  log_->set_config(config_);
  retention_overdue_ = false;
  listed_end_ = log_->written_end().offset;
  if (replica_) {
    update_producer_clock();
    replica_->note_findings();
    replica_->on_log_replaced();
    return replica_->update();
  }
  // What survived the last stop is committed: this replica is the whole of the partition.
  high_watermark_ = log_->written_end();
  find_last_stable();
  log_->begin_leader_epoch(leader_epoch_);
}

void Partition::replace_log(std::unique_ptr<storage::Log> log) {
  log->take_over_from(*log_);
  ++log_generation_;
  suspended_at_.reset();
  attach(std::move(log), config_);
  tell_watches();
}

storage::LogConfig Partition::effective(const storage::LogConfig& config, bool always_synced) {
  storage::LogConfig effective = config;
  if (always_synced) effective.flush_messages = 1;
  effective.index_interval_bytes = std::min(config.index_interval_bytes, kMostBetweenIndexEntries);
  // Only closed segments are compacted.
  if (config.compact_policy) effective.segment_ms = std::min(config.segment_ms, config.max_compaction_lag_ms);
  return effective;
}

void Partition::set_config(const storage::LogConfig& config) {
  if (config.retention_ms != config_.retention_ms || config.retention_bytes != config_.retention_bytes ||
      config.local_retention_ms != config_.local_retention_ms ||
      config.local_retention_bytes != config_.local_retention_bytes || config.delete_policy != config_.delete_policy) {
    note_retention_change();
  }
  config_ = effective(config, always_synced_);
  log_->set_config(config_);
  // Who waits for a sync waits no more when it has become enough that the batch is written.
  if (synced_policy()) return;
  if (!synced_waiters_.empty()) log_->request_sync();
  advance_high_watermark();
}

storage::AppendResult Partition::append(MutableBytes batch, storage::AppendOrigin origin,
                                        int64_t now_ms, int16_t transaction_version) {
  if (retired_ || !leads_) return {.error = proto::ErrorCode::kNotLeaderOrFollower};
  // A released disk reserve is not for records. The catalog's writer decides what the metadata log may use it for.
  if (owner_ != nullptr && log_->home() != nullptr && log_->home()->short_of_space() && !may_use_reserve()) {
    log_->suspend({ENOSPC});
  }
  storage::AppendResult result = log_->append(batch, leader_epoch_, origin, now_ms, transaction_version);
  if (replica_) replica_->watch_disk();
  if (result.error == proto::ErrorCode::kNone && !result.duplicate)
    count({.bytes_in = batch.size(), .records_in = static_cast<uint64_t>(result.last_offset - result.base_offset + 1)});
  return result;
}

void Partition::suspect_damage(const Suspicion& cause) {
  if (owner_ != nullptr && !retired_) owner_->on_suspected(*this, cause);
}

proto::ErrorCode Partition::explain_failed_read(int64_t offset) {
  suspect_damage({offset});
  const bool is_final = !log_->failed() && log_->reader().is_corrupt(offset) &&
                        (!replica_ || (log_->findings().gap_from(offset) && replica_->admit_consumer(offset, false)));
  return is_final ? proto::ErrorCode::kCorruptMessage : proto::ErrorCode::kKafkaStorageError;
}

void Partition::suspect_segment(int64_t offset) {
  const std::optional<storage::ClosedSegment> segment =
      retired_ ? std::nullopt : log_->tiering().closed_segment(offset);
  if (!segment) return;
  for (const storage::OffsetRange& known : log_->findings().damage()) {
    if (known.begin < segment->end_offset && known.end > segment->base_offset) return;
  }
  const int64_t first = std::max(segment->base_offset, log_->log_start_offset());
  // The rest of the segment takes long, so no reader waits behind it.
  suspect_damage({first, segment->size, /*weight=*/0});
  if (offset > first) suspect_damage({offset, /*bytes=*/1 << 20});
}

void Partition::watch_for_repeats(uint64_t reader, int64_t offset, const storage::FileSlice& slice,
                                  uint64_t now_ns) {
  if (const uint32_t repeats = repeated_reads_.note(reader, offset, now_ns)) {
    suspect_damage({offset, slice.length, repeats});
  } else if (slice.first_batch_offset > offset && slice.segment_base <= offset && !config_.compact_policy) {
    // A consumer skips such a gap instead of getting stuck.
    suspect_damage({.offset = offset, .weight = 1});
  }
}

void Partition::note_read(const PartialReads::Read& read) {
  if (uint64_t records = partial_reads_.note(*log_, read); records > 0) count({.records_out = records});
}

void Partition::count(const TopicTraffic& traffic) {
  if (topic_traffic_ == nullptr) return;
  *topic_traffic_ += traffic;
  *shard_traffic_ += traffic;
}

void Partition::wait_warm(CommitWaiter& waiter) {
  if (retired_) return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  warming_waiters_.push_back(waiter);
}

void Partition::warmed() {
  warming_ = false;
  end_all(warming_waiters_, proto::ErrorCode::kNone);
}

void Partition::wait_committed(CommitWaiter& waiter) {
  if (retired_) return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  if (!leads_) {
    bool unwritten = waiter.offset > log_->written_end().offset && waiter.offset <= log_->next_offset();
    if (unwritten && !log_->failed()) return wait_in(resigned_waiters_, waiter);
    return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  }
  if (waiter.offset > high_watermark_.offset) {
    // Without waiters, the probe may be left with an offset that will never be committed.
    if ((replica_ || always_synced_) && (!commit_probe_.active() || committed_waiters_.empty()))
      probe_commit(waiter.offset);
    return wait_in(committed_waiters_, waiter);
  }
  // A repeated batch may have been committed from the page cache, before the topic became synced.
  if (synced_policy()) return wait_synced(waiter);
  waiter.done(waiter.owner, proto::ErrorCode::kNone);
}

const IsrState* Partition::isr_state() const { return replica_ ? replica_->isr_state() : nullptr; }

void Partition::probe_commit(int64_t offset) {
  commit_probe_.start(offset, isr_state(), watch_turns_.loop().recent_ns());
  probe_stored();
}

// A write that blocks the shard does not advance the loop's time, so this reads the coarse clock.
void Partition::probe_stored() {
  if (replica_ && commit_probe_.is_stored_by((synced_policy() ? log_->durable_end() : log_->written_end()).offset))
    commit_probe_.on_stored(watch_turns_.loop().coarse_now_ns());
}

std::optional<Wait> Partition::commit_delay_since(uint64_t since_ns) const {
  std::optional<Wait> wait = commit_probe_.delay_since(since_ns, isr_state(), watch_turns_.loop().coarse_now_ns());
  if (wait) wait->partition = {topic_id_, id_.partition};
  return wait;
}

void Partition::wait_written(CommitWaiter& waiter) {
  if (retired_) return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  if (waiter.offset <= log_->written_end().offset)
    return waiter.done(waiter.owner, proto::ErrorCode::kNone);
  wait_in(written_waiters_, waiter);
}

void Partition::wait_in_file(CommitWaiter& waiter) {
  if (retired_) return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  // The first copy of a repeated batch may be in the tail.
  const bool in_tail = waiter.offset > log_->file_end().offset && waiter.offset <= log_->written_end().offset;
  if (in_tail) return wait_synced(waiter);
  log_->write_to_file(waiter.offset);
  wait_written(waiter);
}

void Partition::wait_synced(CommitWaiter& waiter) {
  if (!retired_ && !log_->failed() && waiter.offset > log_->durable_end().offset) log_->request_sync();
  wait_durable(waiter);
}

void Partition::wait_durable(CommitWaiter& waiter) {
  if (retired_) return waiter.done(waiter.owner, proto::ErrorCode::kNotLeaderOrFollower);
  if (waiter.offset <= log_->durable_end().offset) return waiter.done(waiter.owner, proto::ErrorCode::kNone);
  if (log_->failed()) return waiter.done(waiter.owner, proto::ErrorCode::kKafkaStorageError);
  wait_in(synced_waiters_, waiter);
}

void Partition::wait_in(Waiters& waiters, CommitWaiter& waiter) {
  // Nearly always the last place: only a repeated batch waits for an offset before others.
  auto place = waiters.end();
  while (place != waiters.begin() && std::prev(place)->offset > waiter.offset) --place;
  waiters.insert(place, waiter);
}

void Partition::wake_up_to(Waiters& waiters, int64_t end_offset, proto::ErrorCode error) {
  while (!waiters.empty() && waiters.front().offset <= end_offset) {
    CommitWaiter& waiter = waiters.front();
    waiters.pop_front();
    waiter.done(waiter.owner, error);
  }
}

void Partition::end_all(Waiters& waiters, proto::ErrorCode error) {
  while (!waiters.empty()) {
    CommitWaiter& waiter = waiters.front();
    waiters.pop_front();
    waiter.done(waiter.owner, error);
  }
}

void Partition::advance_high_watermark() {
  probe_stored();
  if (replica_) return replica_->update();
  const storage::LogPosition& to = synced_policy() ? log_->durable_end() : log_->file_end();
  if (to.offset <= high_watermark_.offset) return;
  high_watermark_ = to;
  find_last_stable();
  announce_high_watermark();
}

void Partition::announce_high_watermark() {
  if (commit_probe_.is_committed_by(high_watermark_.offset)) {
    commit_probe_.on_committed(isr_state(), watch_turns_.loop().recent_ns());
    if (!committed_waiters_.empty() && committed_waiters_.back().offset > high_watermark_.offset)
      probe_commit(committed_waiters_.back().offset);
  }
  // Responses leave in this order. The records reach their consumers sooner, while a pipelined producer hardly waits.
  tell_watches();
  wake_up_to(committed_waiters_, high_watermark_.offset);
}

// Transactions begin and end at the log's end, so they count here when the high watermark passes them.
void Partition::find_last_stable() {
  std::optional<storage::LogPosition> unstable = log_->reader().first_unstable(high_watermark_.offset);
  last_stable_ = unstable && unstable->offset < high_watermark_.offset ? *unstable : high_watermark_;
}

void Partition::tell_watches() {
  watch_turns_.tell(watches_);
  watch_turns_.tell(log_end_watches_);
}

void Partition::tell_immediate_watches() {
  watch_turns_.tell_immediate(watches_);
  watch_turns_.tell_immediate(log_end_watches_);
}

// Waiters for what is behind the log's end.
void Partition::fail_behind(Waiters& waiters, int64_t end_offset, proto::ErrorCode error) {
  Waiters failed;
  auto first = waiters.end();
  while (first != waiters.begin() && std::prev(first)->offset > end_offset) --first;
  failed.splice(failed.end(), waiters, first, waiters.end());
  end_all(failed, error);
}

void Partition::on_written() {
  if (suspended_at_ && log_->written_end().offset > *suspended_at_) {
    notices_.resumed.tell("{} accepts writes again", id_.directory_name());
    suspended_at_.reset();
  }
  // Other shards must learn of the change before a producer does.
  if (replica_ || !synced_policy()) advance_high_watermark();
  // Followers read the batches now, so that their syncs overlap with the leader's.
  if (replica_ || synced_policy()) watch_turns_.tell(log_end_watches_);
  wake_up_to(written_waiters_, log_->written_end().offset);
  if (!replica_ && !synced_policy()) return;
  wake_up_to(resigned_waiters_, log_->written_end().offset, proto::ErrorCode::kNotLeaderOrFollower);
  // The topic may have stopped being synced since wait_durable() was called.
  if (!synced_policy() && !synced_waiters_.empty()) log_->request_sync();
}

void Partition::on_synced() {
  if (synced_policy()) advance_high_watermark();
  wake_up_to(synced_waiters_, log_->durable_end().offset);
  if (!writeback_waiters_.empty() && !log_->catch_up().is_ahead()) end_all(writeback_waiters_, proto::ErrorCode::kNone);
}

void Partition::on_suspended(SysError error) {
  if (!suspended_at_) {
    notices_.suspended.tell("{} cannot accept writes: {}; retrying every second",
                            id_.directory_name(), to_string(error));
  }
  int64_t end = log_->written_end().offset;
  suspended_at_ = end;
  if (replica_) replica_->on_rolled_back();
  end_all(resigned_waiters_, proto::ErrorCode::kNotLeaderOrFollower);
  fail_behind(synced_waiters_, end, proto::ErrorCode::kKafkaStorageError);
  fail_behind(written_waiters_, end, proto::ErrorCode::kKafkaStorageError);
  fail_behind(committed_waiters_, end, proto::ErrorCode::kKafkaStorageError);
  if (owner_ == nullptr || retired_) return;
  if (storage::is_out_of_space(error)) owner_->on_disk_full(*this, may_use_reserve());
  owner_->report_impairment(*this, Impairment::kNoResources);
}

void Partition::on_log_failed(SysError error) {
  if (!retired_ && owner_ != nullptr && error.code == ENOENT) {
    if (!replica_ || !replica_->condition().reload().on_log_failed()) {
      notices_.failed.tell("{} is offline: its directory or one of its files was removed; loading it again",
                           id_.directory_name());
    }
  } else if (!retired_ && replica_ && error.code == ENODATA) {
    notices_.failed.tell("{} is offline: the batches at its new end cannot be read (EIO). It is refilled from its "
                         "leader; check the disk", id_.directory_name());
  } else if (!retired_) {
    notices_.failed.tell("{} failed: {}; the partition is offline. Check the disk, then restart the broker",
                         id_.directory_name(), to_string(error));
  }
  end_all(resigned_waiters_, proto::ErrorCode::kNotLeaderOrFollower);
  end_all(written_waiters_, proto::ErrorCode::kKafkaStorageError);
  end_all(committed_waiters_, proto::ErrorCode::kKafkaStorageError);
  end_all(synced_waiters_, proto::ErrorCode::kKafkaStorageError);
  end_all(warming_waiters_, proto::ErrorCode::kKafkaStorageError);
  tell_watches();
  if (owner_ != nullptr && !retired_) owner_->on_log_failed(*this, error);
}

void Partition::on_read_failed(SysError error) {
  if (owner_ == nullptr || retired_) return;
  // A bad sector is repaired, and must take neither its directory offline nor the ISR below its minimum.
  if (replica_ && error.code == EIO) {
    IsrState* isr = replica_->isr_state();
    if (isr == nullptr || isr->isr().size() <= isr->min_isr() || isr->handing_over()) return;
    return replica_->hand_over(IsrState::Handover::kKeepMinIsr);
  }
  if (storage::says_disk_failed(error)) owner_->on_log_failed(*this, error);
  owner_->report_impairment(*this, storage::is_transient(error) ? Impairment::kNoResources : Impairment::kUnreadable);
}

void Partition::report_damage(storage::OffsetRange range) {
  if (owner_ == nullptr || retired_ || log_ == nullptr) return;
  const bool is_first = !log_->findings().gap_from(0);
  if (!log_->findings().on_damage(range)) return;
  if (replica_) replica_->note_damage(is_first);
  tell_immediate_watches();
  owner_->on_damaged(*this, range);
}

void Partition::on_truncated() { replica_->end_truncation(); }

void Partition::retire(proto::ErrorCode error) {
  retired_ = true;
  if (log_ != nullptr) {
    // The waiters own the bytes that a write in flight reads, so they are called only after it.
    auto held = std::make_shared<Waiters>();
    if (log_->write_in_flight()) {
      held->splice(held->end(), resigned_waiters_);
      held->splice(held->end(), synced_waiters_);
      held->splice(held->end(), written_waiters_);
      held->splice(held->end(), committed_waiters_);
      for (CommitWaiter& waiter : *held) waiter.offset = CommitWaiter::kPartitionGone;
    }
    log_->abandon_writes([held, error] { end_all(*held, error); });
  }
  end_all(resigned_waiters_, error);
  end_all(written_waiters_, error);
  end_all(committed_waiters_, error);
  end_all(synced_waiters_, error);
  end_all(warming_waiters_, error);
  tell_watches();
}

void Partition::note_retention_change() {
  retention_overdue_ = true;
  if (owner_ != nullptr && !retired_) owner_->on_retention_changed(*this);
}

void Partition::raise_log_start(int64_t offset) {
  if (offset <= log_->log_start_offset()) return;
  log_->set_log_start_offset(offset);
  note_retention_change();
  find_last_stable();
  tell_watches();
}

bool Partition::may_use_reserve() const { return config_.remote_system && id_.topic == kRemoteMetadataTopic; }

void Partition::set_remote_end(int64_t offset) {
  retention_overdue_ = retention_overdue_ || offset > log_->tiering().remote_end();
  log_->tiering().on_found_in_store(offset);
}

const RemoteHole* Partition::remote_hole() const {
  const bool holds = remote_hole_ && leads_ && remote_hole_->leader_epoch == leader_epoch_ &&
                     remote_hole_->offsets.end > log_->log_start_offset();
  return holds ? remote_hole_.get() : nullptr;
}

void Partition::set_remote_hole(std::optional<storage::OffsetRange> offsets) {
  if (const RemoteHole* known = remote_hole(); known != nullptr && known->offsets == offsets) return;
  remote_hole_ = offsets ? std::make_unique<RemoteHole>(RemoteHole{*offsets, leader_epoch_}) : nullptr;
}

void Partition::accept_loss(storage::OffsetRange offsets) {
  if (owner_ == nullptr || retired_ || log_->failed()) return;
  if (remote_hole() != nullptr && offsets.contains(remote_hole_->offsets)) remote_hole_->accepted = true;
  if (replica_ && log_->findings().gap_from(0)) replica_->condition().gaps().on_loss_accepted(offsets);
  owner_->announce_condition(*this);
}

int Partition::apply_retention(int64_t now_ms) {
  // Another broker, or Apache Kafka on this directory, has ended the topic's tiering, and nothing else here notices.
  if (leads_ && !config_.remote_system && !config_.remote_topic && config_.remote_delete_on_disable) {
    raise_log_start(log_->local_log_start_offset());
  }
  int64_t before = log_->log_start_offset();
  int deleted = log_->apply_retention(now_ms, high_watermark_.offset);
  std::optional<SysError> refusal = log_->failed() ? std::nullopt : log_->refusal();
  bool blocked = refusal && storage::is_out_of_space(*refusal);
  retention_overdue_ = blocked || deleted > 0;
  if (owner_ != nullptr && blocked) owner_->on_disk_full(*this, true);
  if (log_->log_start_offset() == before) return deleted;
  find_last_stable();
  tell_watches();
  return deleted;
}

std::unique_ptr<storage::Log> Partition::release_log() {
  CHECK(retired_);
  return std::move(log_);
}

}  // namespace pelton::broker
