#include "broker/replica/follower/followed_partition.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/fetcher.h"
#include "broker/replica/follower/remote_rebuild.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/batch_order.h"
#include "storage/format/placeholders.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/write/catch_up.h"

namespace pelton::broker {
namespace {

// Most errors only mean that the leader has not seen the same metadata yet, which takes milliseconds.
constexpr int64_t kFirstPartitionBackoffMs = 4;
constexpr int64_t kRefuseEpochsMs = 5'000;
constexpr int64_t kReportFailureAfterMs = 10'000;
constexpr int64_t kSpacePollMs = 100;
// A sync that turns out to be unnecessary ends without a notification.
constexpr int64_t kWritebackPollMs = 100;
constexpr int64_t kLogStartPollMs = 1'000;
constexpr size_t kMaxRebuildDownloads = 32;

constinit EventKind truncation_event{"replica_truncated", "Truncating a replica"};
constinit EventKind rebuild_event{"replica_rebuilt", "Continuing a replica after a remote segment"};

bool extends_log(const proto::FetchResponse::PartitionData& row, int64_t log_end) {
  const std::optional<proto::BatchView> first = proto::BatchIterator(row.records.bytes).next();
  return row.error_code == 0 && row.diverging_epoch.epoch < 0 && row.read_offset == log_end &&
         (!first || first->base_offset() >= log_end);
}

int64_t longest_partition_backoff_ms(const BrokerShard& here) {
  return std::max<int64_t>(here.config.cluster.replica_fetch_backoff_ms, kFirstPartitionBackoffMs);
}

}  // namespace

FollowedPartition::FollowedPartition(FollowerShard& shard, Partition& partition)
    : SessionMember(partition.topic_id(), partition.id().partition), shard_(shard), partition_(partition) {
  waiter_.owner = this;
  waiter_.done = [](void* self, proto::ErrorCode error) { static_cast<FollowedPartition*>(self)->on_stored(error); };
  writeback_waiter_.owner = this;
  writeback_waiter_.done = [](void* self, proto::ErrorCode) {
    static_cast<FollowedPartition*>(self)->on_written_back();
  };
}

ReplicaCondition& FollowedPartition::condition() const { return partition_.replica()->condition(); }

void FollowedPartition::follow(Fetcher& fetcher, const Role& role) {
  const Role before = std::exchange(role_, role);
  const bool same = before.leader_epoch == role.leader_epoch && before.mode == role.mode;
  if (same && fetcher_ == &fetcher) {
    if (role.awaited && (!before.awaited || role.in_isr != before.in_isr)) end_catch_up();
    return fetcher.update_throttle(*this);
  }
  if (before.leader_epoch != role.leader_epoch) condition().refill().on_leader_changed();
  unfollow();
  if (role.awaited) end_catch_up();
  fetcher_ = &fetcher;
  fetcher.join();
  advance();
}

// A write or sync in progress continues, and its end calls advance() for the next leader.
void FollowedPartition::unfollow() {
  if (fetcher_ == nullptr) return;
  if (offered()) note_idle_fetches();
  std::exchange(fetcher_, nullptr)->leave(*this);
  if (partition_.is_leader()) end_catch_up();
  backlog_.clear();
  admission_.reset();
  writeback_waiter_.unlink();
  shard_.here_.shard.loop().timers().cancel(retry_);
  records_ = {};
  rebuild_wanted_.reset();
  rebuild_attempts_ = 0;
  leader_high_watermark_ = required_end_ = last_cut_offset_ = -1;
  min_fetch_offset_ = backoff_ms_ = 0;
  failure_logged_ = false;
}

// Clients may wait for the log from now on.
void FollowedPartition::end_catch_up() {
  backlog_.clear();
  if (!partition_.retired()) partition_.log().catch_up().end();
  const bool waited = admission_.waits() || writeback_waiter_.is_linked();
  if (admission_.waits()) admission_.reset();
  if (waited) on_written_back();
}

void FollowedPartition::on_written_back() {
  shard_.here_.shard.loop().timers().cancel(retry_);
  writeback_waiter_.unlink();
  advance();
}

void FollowedPartition::advance() {
  if (fetcher_ == nullptr || warming_ || waiter_.is_linked() || retry_.active()) return;
  writeback_waiter_.unlink();
  // FollowerShard applies a large change in steps, and has yet to assign the new role.
  if (partition_.leader_epoch() > role_.leader_epoch) return fetcher_->withdraw(*this);
  const bool catching_up = condition().trust().state() == Trust::State::kCatchingUp;
  stopped_ = condition().fence().stops_fetching() || (role_.mode == FollowerMode::kIncomplete && !catching_up);
  const bool retired = partition_.retired();
  const FollowerStep step =
      next_follower_step({.mode = role_.mode,
                          .fence = condition().fence().state(),
                          .need = condition().refill().state(),
                          .catching_up = catching_up,
                          .retired = retired,
                          .log_usable = !retired && !partition_.log().failed() && !partition_.log().truncating()});
  if (step != FollowerStep::kFetch && has_unwritten()) return fetcher_->withdraw(*this);
  switch (step) {
    case FollowerStep::kFetch:
      return offer_when_stored();
    case FollowerStep::kIdle:
      backlog_.clear();
      return fetcher_->withdraw(*this);
    case FollowerStep::kConfirmStop:
      // The leader serves a connection in order, so its response follows the last fetch.
      return fetcher_->request_epoch_end(*this);
    case FollowerStep::kFollowLogStart:
      return stand_by();
  }
}

FollowerLog FollowedPartition::log_facts() const {
  const storage::Log& log = partition_.log();
  // A gap marker may lie in `clipped_marker_`, and the log is loaded again after it.
  const bool can_queue = fetcher_->has_spare_buffers() && !condition().reload().has_new_marker() && backoff_ms_ == 0;
  return {.end = log.next_offset(),
          .written_end = log.written_end().offset,
          .durable_end = log.durable_end().offset,
          .leader_high_watermark = leader_high_watermark_,
          .synced_topic = partition_.config().synced(),
          .in_isr = role_.in_isr,
          .can_queue_write = can_queue,
          .disk_is_behind = partition_.log().catch_up().is_ahead()};
}

// Returns whether it waits. The end of that wait calls advance().
bool FollowedPartition::wait_for_disk() {
  const FollowerLog log = log_facts();
  const DiskWait wait = disk_wait_before_fetch(log);
  if (wait == DiskWait::kNone && unwritten_.size() < 2) return false;
  if (offered()) fetcher_->withdraw(*this);
  if (wait == DiskWait::kWriteback) {
    wait_for_writeback();
  } else if (has_unwritten()) {
    return true;
  } else if (wait == DiskWait::kWrite) {
    waiter_.offset = log.end;
    partition_.wait_written(waiter_);
  } else {
    wait_for_sync(log.end);
  }
  return true;
}

FetchAdmission::Demand FollowedPartition::demand() const {
  const ClusterConfig& config = shard_.here_.config.cluster;
  return {.lag = role_.in_isr ? 0 : lag(),
          .awaited = role_.awaited,
          .max_bytes = config.replica_fetch_max_bytes,
          .max_response_bytes = config.replica_fetch_response_max_bytes};
}

// The fetcher's other partitions do not wait for one that is refused.
bool FollowedPartition::is_admitted() {
  if ((role_.in_isr && partition_.is_internal()) || admission_.admit(partition_.log(), demand())) return true;
  // A new stream may still send its first response.
  if (streams() && stream_responses_ == 0) fetcher_->withdraw(*this);
  fetcher_->set_aside(*this);
  return false;
}

void FollowedPartition::wait_for_writeback() {
  fetcher_->set_aside(*this);
  shard_.here_.start_timer(retry_, ns_of_ms(kWritebackPollMs));
  partition_.wait_for_writeback(writeback_waiter_);
}

void FollowedPartition::wait_for_sync(int64_t offset) {
  waiter_.offset = offset;
  partition_.wait_durable(waiter_);
  if (!waiter_.is_linked()) return;
  partition_.log().catch_up().request_sync();
  // The fetcher's other partitions do not wait for paced work.
  if (fetcher_ != nullptr && waiter_.is_linked() && partition_.log().catch_up().is_ahead()) fetcher_->set_aside(*this);
}

void FollowedPartition::offer_when_stored() {
  if (streams()) return acknowledge();
  if (wait_for_disk() || !is_admitted()) return;
  offered_end_ = partition_.log().next_offset();
  offered_epoch_ = partition_.log().latest_epoch();
  grant_ = {.acknowledged = offered_end_};
  stream_responses_ = 0;
  offer(offered_end_);
}

void FollowedPartition::acknowledge() {
  // The log has dropped batches that it could not write.
  if (partition_.log().next_offset() != offered_end_) return end_stream();
  const bool admitted = is_admitted();
  if (!streams()) return;
  const FollowerLog log = log_facts();
  const int64_t written = std::max<int64_t>(stream_responses_ - std::ssize(unwritten_), 0);
  const StreamStep step = next_stream_step(grant_, {.log = log,
                                                    .written_responses = written,
                                                    .window = admission_.was_delayed() ? 1 : fetcher_->stream_window(),
                                                    .verified = condition().verified(),
                                                    .sparing = is_sparing(),
                                                    .admitted = admitted});
  const bool changed = std::exchange(grant_, step.grant) != step.grant;
  if (changed || (owes_row_ && grant_.acknowledged == log.end)) offer(grant_.acknowledged);
  if (!streams()) return;
  // A leader that is short of memory reads no further acknowledgement while it holds a sole fetch.
  if (changed && grant_.acknowledged < log.end) fetcher_->expect_partition();
  if (step.wait == DiskWait::kWriteback) wait_for_writeback();
  if (step.wait == DiskWait::kSync) wait_for_sync(log.durable_end + 1);
}

bool FollowedPartition::is_sparing() const {
  const std::optional<PartialCopy>& copy = condition().trust().partial();
  const int64_t window_bytes = int64_t{fetcher_->stream_window()} * shard_.here_.config.cluster.replica_fetch_max_bytes;
  return role_.throttled ||
         (copy && copy->max_bytes && std::cmp_greater(partition_.log().size_bytes(), *copy->max_bytes - window_bytes));
}

void FollowedPartition::offer(int64_t stored_end) {
  if (Trust& trust = condition().trust(); trust.partial()) {
    if (needs_required_end(trust, required_end_)) return fetcher_->request_epoch_end(*this);
    const CatchUp progress = judge_catch_up(*trust.partial(), {.end = stored_end,
                                                               .required_end = required_end_,
                                                               .leader_high_watermark = leader_high_watermark_,
                                                               .log_bytes = partition_.log().size_bytes()});
    trust.on_progress(progress.behind);
    // This offset would admit the replica to the ISR, so it waits until the controller can elect the replica.
    if (role_.mode == FollowerMode::kIncomplete && progress.caught_up) {
      fetcher_->withdraw(*this);
      if (!condition().verified()) condition().on_caught_up(*partition_.replica());
      return;
    }
    if (progress.lacks_room) return pause(ns_of_ms(kSpacePollMs));
  }
  condition().fence().on_fetch();
  offered_ms_ = shard_.here_.shard.loop().wall_ms();
  owes_row_ = false;
  fetcher_->offer(*this);
}

// The log has taken a row. Unless the stream continues, the partition names its position again when that is stored.
void FollowedPartition::continue_stream(bool ends_in_gap) {
  const storage::Log& log = partition_.log();
  const StreamRow row{.next_offset = std::exchange(leader_next_offset_, -1),
                      .log_end = log.next_offset(),
                      .same_epoch = log.latest_epoch() == offered_epoch_,
                      .ends_in_gap = ends_in_gap};
  if (fetcher_ == nullptr || !continues_stream(row) || !fetcher_->continue_stream(*this)) return;
  if (std::exchange(offered_end_, row.log_end) != row.log_end) ++stream_responses_;
  offered_ms_ = shard_.here_.shard.loop().wall_ms();
  owes_row_ = true;
}

void FollowedPartition::end_stream() {
  fetcher_->withdraw(*this);
  advance();
}

void FollowedPartition::apply_stop() {
  if (fetcher_ != nullptr && (stopped_ || condition().fence().stops_fetching())) advance();
}

// A response omits a partition in which nothing has changed.
void FollowedPartition::note_idle_fetches() {
  if (fetcher_->confirmed_ms() > offered_ms_) missed_deletions_.on_idle(partition_, fetcher_->confirmed_ms());
}

void FollowedPartition::on_epoch_end(int64_t offset) {
  if (condition().fence().state() == FetchFence::State::kStopping) {
    return condition().fence().on_last_fetch_handled(*partition_.replica());
  }
  // Apache Kafka can forget an epoch without records when it moves the log to another directory.
  if (offset < 0) return fetcher_->list_offsets(*this);
  required_end_ = offset;
  advance();
}

void FollowedPartition::stand_by() {
  offered_end_ = partition_.log().next_offset();
  offered_epoch_ = -1;
  // The leader's log start lets DeleteRecords free space on a full disk.
  fetcher_->list_start(*this);
}

void FollowedPartition::describe(proto::FetchRequest::FetchPartition& row) const {
  const ClusterConfig& config = shard_.here_.config.cluster;
  row.current_leader_epoch = role_.leader_epoch;
  row.fetch_offset = streams() ? grant_.acknowledged : std::max(offered_end_, min_fetch_offset_);
  if (streams()) row.response_limit = grant_.response_limit;
  row.last_fetched_epoch = offered_epoch_;
  row.log_start_offset = partition_.log().log_start_offset();
  row.partition_max_bytes = config.replica_fetch_max_bytes;
  // The leader then responds whenever its high watermark moves. Only consumers of this replica need that round trip.
  if (config.rack_aware_reads) row.high_watermark = leader_high_watermark_;
}

// The partition learns of new metadata before this object does.
bool FollowedPartition::is_current() const {
  return !partition_.retired() && !partition_.is_leader() && partition_.leader_epoch() == role_.leader_epoch &&
         !partition_.log().failed() && partition_.log().next_offset() == offered_end_;
}

void FollowedPartition::on_fetched(const proto::FetchResponse::PartitionData& row,
                                   const std::shared_ptr<HeldResponse>& response, bool streamed) {
  const auto error = static_cast<proto::ErrorCode>(row.error_code);
  note_idle_fetches();
  if (!is_current()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
  // Only the response to a stored position may change the log in other ways than by an append.
  if (streamed && !extends_log(row, offered_end_)) return end_stream();
  if (error == proto::ErrorCode::kOffsetOutOfRange) return fetcher_->list_offsets(*this);
  if (error == proto::ErrorCode::kOffsetMovedToTieredStorage && shard_.remote_ != nullptr) return on_moved_to_remote();
  if (error != proto::ErrorCode::kNone) return back_off(error);
  Bytes records = row.records.bytes;
  if (row.diverging_epoch.epoch >= 0) return on_diverged(row.diverging_epoch);
  records = clip_gap_marker(records);
  const bool is_empty = partition_.log().log_start_offset() == offered_end_;
  const std::optional<Bytes> ordered = storage::ordered_batches(records, offered_end_, is_empty);
  // An adopted log can have descending epochs, so they are refused only until the leader has had time to verify them.
  const bool waited =
      backoff_ms_ > 0 && shard_.here_.shard.loop().now_ns() - failing_since_ns_ >= ns_of_ms(kRefuseEpochsMs);
  if (!ordered || (!waited && storage::epochs_descend(records, is_empty ? -1 : offered_epoch_))) {
    return back_off(proto::ErrorCode::kCorruptMessage);
  }
  records = *ordered;
  if (resolve_overlap(records)) return;
  if (!admission_.accept(partition_.log(), demand(), records.size())) return end_stream();
  rebuild_attempts_ = 0;
  const std::optional<int64_t> acknowledged = streamed ? std::optional(grant_.acknowledged) : std::nullopt;
  if (missed_deletions_.check(partition_, {records, row.high_watermark, response->requested_ms, acknowledged},
                              shard_.here_.shard.loop().wall_ms())) {
    fetcher_->withdraw(*this);
    return condition().refill().on_missed_deletions(*partition_.replica());
  }
  leader_high_watermark_ = std::max<int64_t>(row.high_watermark, -1);
  partition_.replica()->follow(leader_high_watermark_, row.log_start_offset);
  leader_next_offset_ = row.next_offset;
  // A leader that has little room left in its response may send only the beginning of a batch.
  if (proto::BatchIterator batches(records); !batches.next() && !batches.error()) {
    if (row.records.bytes.empty()) continue_stream(/*ends_in_gap=*/false);
    return on_stored(proto::ErrorCode::kNone);
  }
  records_ = records;
  leader_idle_offset_ = row.idle_offset;
  response_ = response;
  ++response_->users;
  append();
}

void FollowedPartition::append() {
  BrokerShard& here = shard_.here_;
  storage::Log& log = partition_.log();
  if (!log.ready_for_append()) {
    const auto resume = [](void* self) { static_cast<FollowedPartition*>(self)->on_warmed(); };
    warming_ = !storage::run_lookup(here.storage, cold_, this, resume, [&] { log.look_at_end(); });
    if (warming_) {
      leader_next_offset_ = -1;  // The rows that arrive meanwhile are discarded.
      return;
    }
  }
  cold_.reset();
  // A released disk reserve is not for records.
  if (log.home()->short_of_space() && !partition_.may_use_reserve()) log.suspend({ENOSPC});
  const storage::ReplicatedAppend appended =
      log.append_replicated(std::exchange(records_, {}), role_.leader_epoch, here.shard.loop().wall_ms(),
                            leader_high_watermark_, leader_idle_offset_);
  if (appended.bytes == 0) {
    // Without an error, the first batch is from a later epoch than this broker knows.
    return on_stored(appended.error != proto::ErrorCode::kNone ? appended.error : proto::ErrorCode::kFencedLeaderEpoch);
  }
  // If an error followed these batches, the next response begins with its cause.
  shard_.counters_.bytes_in += appended.bytes;
  admission_.on_appended(appended.bytes);
  if (role_.throttled) shard_.throttle_.record(appended.bytes);
  if (!role_.in_isr) {
    log.catch_up().on_appended(/*paced=*/!role_.awaited);
    backlog_.update(log, leader_high_watermark_);
  }
  min_fetch_offset_ = 0;
  partition_.replica()->watch_disk();
  continue_stream(appended.ends_in_gap);
  wait_written();
  // on_stored() still sees this event, because no write succeeds inside wait_written().
  if (appended.ends_in_gap) return condition().reload().on_marker_copied(*partition_.replica());
  if (!role_.in_isr) advance();
}

void FollowedPartition::wait_written() {
  std::list<UnwrittenRow>& spare = shard_.spare_rows_;
  if (spare.empty()) spare.emplace_back();
  unwritten_.splice(unwritten_.end(), spare, spare.begin());
  UnwrittenRow& row = unwritten_.back();
  row.partition = this;
  row.response = std::move(response_);
  row.waiter.offset = partition_.log().next_offset();
  row.waiter.owner = &row;
  row.waiter.done = [](void* self, proto::ErrorCode error) {
    static_cast<UnwrittenRow*>(self)->partition->on_written(*static_cast<UnwrittenRow*>(self), error);
  };
  partition_.wait_written(row.waiter);
}

// If a write fails, the log drops the later batches too, and a response in flight no longer continues it.
void FollowedPartition::on_written(UnwrittenRow& row, proto::ErrorCode error) {
  if (std::exchange(row.response, nullptr)->release() && fetcher_ != nullptr) fetcher_->on_buffer_released();
  const auto place = std::ranges::find(unwritten_, &row, [](UnwrittenRow& each) { return &each; });
  shard_.spare_rows_.splice(shard_.spare_rows_.begin(), unwritten_, place);
  // The next response may have been requested, or may be waiting for its append.
  const bool ran_ahead = (offered() && !streams()) || warming_;
  if (error == proto::ErrorCode::kNone && ran_ahead) return;
  if (!warming_) return on_stored(error);
  if (fetcher_ != nullptr) back_off(error);
}

void FollowedPartition::on_warmed() {
  warming_ = false;
  if (!records_.empty() && is_current()) return append();
  cold_.reset();
  release_response();
  advance();
}

void FollowedPartition::on_stored(proto::ErrorCode error) {
  release_response();
  if (error == proto::ErrorCode::kNone && has_unwritten()) return advance();
  if (error == proto::ErrorCode::kNone && condition().reload().has_new_marker()) {
    return partition_.replica()->reload_log();  // Only a load finds the new gap.
  }
  if (fetcher_ == nullptr) return;
  if (error != proto::ErrorCode::kNone) return back_off(error);
  missed_deletions_.on_stored(partition_);
  backoff_ms_ = 0;
  failure_logged_ = false;
  advance();
}

void FollowedPartition::release_response() {
  records_ = {};
  if (response_) response_->release();
  response_.reset();
}

void FollowedPartition::on_diverged(const proto::FetchResponse::EpochEndOffset& leader) {
  if (leader.end_offset < 0) return back_off(proto::ErrorCode::kUnknownServerError);
  const int64_t own_end = partition_.log().end_of_epoch(leader.epoch).end_offset;
  cut(divergence_offset(own_end, leader.end_offset), /*restart=*/false, "diverged");
}

// An Apache Kafka leader sends a stored gap marker whole. It must not replace the records that this replica still has.
Bytes FollowedPartition::clip_gap_marker(Bytes records) {
  const std::optional<proto::BatchView> first = proto::BatchIterator(records).next();
  if (!first || !storage::is_gap_marker(*first)) return records;
  clipped_marker_ = storage::rest_of_gap_marker(*first, offered_end_);
  return clipped_marker_.empty() ? records : Bytes(clipped_marker_);
}

// Returns true if the first batch reaches across the end of the log, which then goes back to the start of that batch.
bool FollowedPartition::resolve_overlap(Bytes records) {
  const std::optional<proto::BatchView> first = proto::BatchIterator(records).next();
  if (!first || first->base_offset() >= offered_end_) return false;
  if (first->base_offset() < 0 || first->last_offset() < offered_end_ || first->crc() != first->computed_crc() ||
      first->partition_leader_epoch() > role_.leader_epoch) {
    back_off(proto::ErrorCode::kCorruptMessage);
    return true;
  }
  const bool empty = partition_.log().log_start_offset() == offered_end_;
  cut(first->base_offset(), /*restart=*/empty, "inside_batch");
  if (empty) min_fetch_offset_ = offered_end_;
  return true;
}

bool FollowedPartition::on_leader_end(int64_t offset) {
  if (needs_required_end(condition().trust(), required_end_)) {
    on_epoch_end(offset);
    return false;
  }
  if (offset >= offered_end_) return true;
  cut(offset, /*restart=*/false, "ahead_of_leader");
  return false;
}

void FollowedPartition::on_leader_start(int64_t offset) {
  if (role_.mode == FollowerMode::kWithdrawn) {
    if (is_current()) partition_.raise_log_start(std::min(offset, partition_.high_watermark().offset));
    return pause(ns_of_ms(kLogStartPollMs));
  }
  if (offset > offered_end_) return cut(offset, /*restart=*/true, "behind_log_start");
  min_fetch_offset_ = 0;
  back_off(proto::ErrorCode::kOffsetOutOfRange);
}

void FollowedPartition::on_moved_to_remote() {
  if (shard_.remote_->metadata.segments({topic_id(), index()}) == nullptr) {
    return back_off(proto::ErrorCode::kOffsetMovedToTieredStorage);
  }
  const bool skips_uploaded = shard_.here_.catalog->broker_config()->remote.follower_fetch_last_tiered_offset &&
                              partition_.log().log_start_offset() == offered_end_;
  if (rebuild_attempts_ == 0) rebuild_missed_object_ = false;
  // The attempts alternate, because either segment may be damaged or end in another history than the leader's.
  fetcher_->list_remote(*this, skips_uploaded == (rebuild_attempts_++ % 2 == 0));
}

void FollowedPartition::on_remote_offset(int64_t offset, int32_t max_epoch) {
  if (!is_current()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
  const storage::RemoteSegment* segment =
      find_rebuild_segment(*shard_.remote_, partition_, max_epoch < 0 ? role_.leader_epoch : max_epoch, offset);
  const bool busy = shard_.rebuild_downloads_ >= kMaxRebuildDownloads;
  if (busy) --rebuild_attempts_;
  if (busy || segment == nullptr || offset < offered_end_) {
    return back_off(proto::ErrorCode::kOffsetMovedToTieredStorage);
  }
  ++shard_.rebuild_downloads_;
  fetcher_->expect_partition();
  rebuild_wanted_ = std::make_shared<bool>();
  auto done = [this, &shard = shard_, wanted = std::weak_ptr(rebuild_wanted_)](auto prefix, bool missing) {
    --shard.rebuild_downloads_;
    if (wanted.expired()) return;
    rebuild_missed_object_ = rebuild_missed_object_ || missing;
    if (!prefix || !may_replace_log()) return back_off(proto::ErrorCode::kOffsetMovedToTieredStorage);
    rebuild(std::move(*prefix));
  };
  download_prefix(*shard_.remote_, partition_, *segment, rebuild_missed_object_, std::move(done));
}

void FollowedPartition::rebuild(storage::RemotePrefix prefix) {
  const int64_t offset = prefix.end_offset;
  partition_.log().restart_after(std::move(prefix));
  if (!partition_.log().truncating()) return back_off(proto::ErrorCode::kKafkaStorageError);
  ++shard_.remote_->health.counters().rebuilt_replicas;
  if (rebuild_event.admit()) {
    rebuild_event.log({{"topic", topic()}, {"partition", index()}, {"end_offset", offered_end_}, {"offset", offset}});
  }
  min_fetch_offset_ = 0;
  fetcher_->expect_partition();
  // The backoff prevents a busy loop with a leader that rejects the result.
  if (rebuild_attempts_ > 1) back_off(proto::ErrorCode::kOffsetMovedToTieredStorage);
  partition_.replica()->begin_truncation(offset, [this] { advance(); });
}

void FollowedPartition::cut(int64_t offset, bool restart, std::string_view reason) {
  if (!may_replace_log()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
  // The source of a recovering leader has no authority over its log, and may have lost records since the comparison.
  if (partition_.replica()->recovering() && !restart) return back_off(proto::ErrorCode::kOffsetOutOfRange);
  storage::Log& log = partition_.log();
  const int64_t committed = partition_.high_watermark().offset;
  const bool confirmed = condition().confirmed();
  const storage::KeepCut keep = keep_for_cut({.offset = offset,
                                              .high_watermark = committed,
                                              .confirmed = confirmed,
                                              .damage_follows = log.findings().damage_from(offset).has_value()});
  restart ? log.restart_at(offset) : log.truncate(offset, keep);
  // Only epochs were dropped. The backoff prevents a busy loop with a leader that keeps rejecting this log.
  if (!log.truncating()) return back_off(proto::ErrorCode::kOffsetOutOfRange);

  ++shard_.counters_.truncations;
  if (!restart && offset < committed) {
    ++shard_.counters_.truncations_below_high_watermark;
    log_error(
        "Truncating {} to offset {}, below its high watermark {}: leader {} does not have these committed records, so "
        "consumers lose them. They are kept in {}/*.committed-*.cut. Check the controller's log for an unclean "
        "election",
        partition_.id().directory_name(), offset, committed, partition_.leader_id(), log.directory());
  }
  if (truncation_event.admit()) {
    truncation_event.log({{"topic", topic()},
                          {"partition", index()},
                          {"leader", partition_.leader_id()},
                          {"reason", reason},
                          {"end_offset", offered_end_},
                          {"offset", offset}});
    if (!restart && !confirmed && offset >= committed) {
      log_warn(
          "Leader {} lacks the offsets of {} from {} on, which this broker had stored before its restart. They can "
          "have been committed only if an unclean election or an adoption has happened since, and are kept in "
          "{}/*.unconfirmed-*.cut",
          partition_.leader_id(), partition_.id().directory_name(), offset, log.directory());
    }
  }
  min_fetch_offset_ = 0;
  fetcher_->withdraw(*this);
  fetcher_->expect_partition();
  // If the leader's epochs contradict its batches, it rejects the same records each time that they have been fetched.
  const bool repeated = std::exchange(last_cut_offset_, offset) == offset && !restart;
  if (repeated) {
    shard_.failures_.tell(
        "Broker {} made {} truncate to offset {} again. Retrying; if this continues, check the leader's "
        "leader-epoch-checkpoint against its batches",
        partition_.leader_id(), partition_.id().directory_name(), offset);
    pause(ns_of_ms(longest_partition_backoff_ms(shard_.here_)));
  }
  partition_.replica()->begin_truncation(offset, [this] { advance(); });
}

void FollowedPartition::back_off(proto::ErrorCode error) {
  const BrokerShard& here = shard_.here_;
  const uint64_t now_ns = here.shard.loop().now_ns();
  if (backoff_ms_ == 0) {
    failing_since_ns_ = now_ns;
    fetcher_->expect_partition();
  }
  backoff_ms_ = std::clamp(backoff_ms_ * 3 / 2, kFirstPartitionBackoffMs, longest_partition_backoff_ms(here));
  const bool corrupt = error == proto::ErrorCode::kCorruptMessage;
  const bool old_format = error == proto::ErrorCode::kUnsupportedForMessageFormat;
  if ((corrupt || old_format || now_ns - failing_since_ns_ >= ns_of_ms(kReportFailureAfterMs)) &&
      !std::exchange(failure_logged_, true)) {
    shard_.failures_.tell("Cannot replicate {} from broker {} at offset {}: {}. Retrying; check {}",
                          partition_.id().directory_name(), partition_.leader_id(), offered_end_, proto::name(error),
                          old_format ? "the leader's copy for messages in format v0 or v1, which Pelton cannot store"
                          : corrupt  ? "the leader's copy for damage"
                          : error == proto::ErrorCode::kOffsetMovedToTieredStorage
                              ? "this broker's tiered storage"
                              : "the logs and disks of both brokers");
  }
  pause(ns_of_ms(backoff_ms_));
}

void FollowedPartition::pause(uint64_t delay_ns) {
  Loop& loop = shard_.here_.shard.loop();
  fetcher_->withdraw(*this);
  writeback_waiter_.unlink();
  loop.timers().start(retry_, shared_deadline_ns(loop.now_ns(), delay_ns));
}

bool FollowedPartition::obeys_throttle() const { return role_.throttled && (leader_high_watermark_ < 0 || lag() > 0); }

int64_t FollowedPartition::lag() const {
  return fetcher_ == nullptr ? 0 : std::max<int64_t>(leader_high_watermark_ - partition_.log().next_offset(), 0);
}

bool FollowedPartition::failing() const {
  return failure_logged_ || fetcher_->failing() || condition().impairment() ||
         (partition_.log().failed() && !partition_.log().unopened());
}

}  // namespace pelton::broker
