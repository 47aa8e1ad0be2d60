#include "broker/replica/follower/followed_partition.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/fetcher.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/rules/transitions.h"
#include "reactor/base/duration.h"
#include "storage/format/batch_order.h"
#include "storage/format/placeholders.h"
#include "storage/log/write/catch_up.h"

namespace pelton::broker {
namespace {

// Most errors only mean that the leader has not seen the same metadata yet, which takes milliseconds.
constexpr int64_t kFirstPartitionBackoffMs = 4;
constexpr int64_t kRefuseEpochsMs = 5'000;
constexpr int64_t kReportFailureAfterMs = 10'000;
// Free space, the end of a hang, and a sync that turns out to be unnecessary cause no notification.
constexpr int64_t kDiskPollMs = 100;
constexpr int64_t kLogStartPollMs = 1'000;
// The first probe of a replica outside the ISR asks for this fraction of replica.fetch.max.bytes.
constexpr int32_t kSampleDivisor = 256;

bool extends_log(const proto::FetchResponse::PartitionData& row, int64_t log_end) {
  const std::optional<proto::BatchView> first = proto::BatchIterator(row.records.bytes).next();
  return row.error_code == 0 && row.diverging_epoch.epoch < 0 && row.read_offset == log_end &&
         (!first || first->base_offset() >= log_end);
}

// An Apache Kafka leader sends a stored gap marker whole. It must not replace the records that this replica still has.
Bytes clip_gap_marker(Bytes records, int64_t log_end, HeldResponse& response) {
  const std::optional<proto::BatchView> first = proto::BatchIterator(records).next();
  if (!first || !storage::is_gap_marker(*first)) return records;
  const Bytes rest = response.gap_markers.emplace_back(storage::rest_of_gap_marker(*first, log_end));
  return rest.empty() ? records : rest;
}

int64_t longest_partition_backoff_ms(const BrokerShard& here) {
  return std::max<int64_t>(here.config.cluster.replica_fetch_backoff_ms, kFirstPartitionBackoffMs);
}

}  // namespace

FollowedPartition::FollowedPartition(FollowerShard& shard, Partition& partition)
    : SessionMember(partition.topic_id(), partition.id().partition), shard_(shard), partition_(partition) {
  disk_waiter_.owner = this;
  disk_waiter_.done = [](void* self, proto::ErrorCode error) {
    static_cast<FollowedPartition*>(self)->on_stored(error);
  };
}

// ---------------------------------------------------------------- facts

ReplicaCondition& FollowedPartition::condition() const { return partition_.replica()->condition(); }

FollowerLog FollowedPartition::log_facts() const {
  const storage::Log& log = partition_.log();
  // The log is loaded again after a gap marker.
  const bool can_queue = writer_.unwritten_rows() < 2 && fetcher_->has_spare_buffers() &&
                         !condition().reload().has_new_marker() && leader_.backoff_ms == 0 && !has_hung_disk();
  return {.end = log.next_offset(),
          .written_end = log.written_end().offset,
          .durable_end = log.durable_end().offset,
          .leader_high_watermark = leader_.high_watermark,
          .synced_topic = partition_.config().synced(),
          .in_isr = role_.in_isr,
          .can_queue_write = can_queue,
          .disk_is_behind = partition_.log().catch_up().is_ahead()};
}

FetchAdmission::Demand FollowedPartition::demand() const {
  const ClusterConfig& config = shard_.here_.config.cluster;
  return {.lag_bytes = role_.in_isr ? 0 : bytes_of_offsets(bytes_per_offset(partition_.log()), lag()),
          .awaited = role_.awaited,
          .max_bytes = config.replica_fetch_max_bytes,
          .max_response_bytes = config.replica_fetch_response_max_bytes};
}

int64_t FollowedPartition::count_lag(int64_t bytes) {
  return fetcher_ == nullptr ? 0 : fetcher_->add_lag(bytes - std::exchange(leader_.lag_bytes, bytes));
}

FetchLane FollowedPartition::wanted_lane() {
  const FetchAdmission::Demand lacks = demand();
  const auto together = static_cast<double>(count_lag(static_cast<int64_t>(lacks.lag_bytes)));
  const double responses = std::max(static_cast<double>(lacks.lag_bytes) / std::max(lacks.max_bytes, 1),
                                    together / std::max(lacks.max_response_bytes, 1));
  const FollowerLog log{.end = partition_.log().next_offset(),
                        .leader_high_watermark = leader_.high_watermark,
                        .synced_topic = partition_.config().synced(),
                        .in_isr = role_.in_isr};
  return choose_lane({lane_, log, responses, leader_.rejoins});
}

int64_t FollowedPartition::room() const {
  const BrokerShard& here = shard_.here_;
  const uint64_t max_lag_ns = ns_of_ms(here.config.cluster.replica_lag_time_max_ms);
  return room_for_copy({.max_bytes = condition().space().max_bytes,
                        .being_added = partition_.replica()->being_added(),
                        .in_isr = role_.in_isr,
                        .keeps_up = caught_up_ns_ && here.shard.loop().now_ns() - *caught_up_ns_ <= max_lag_ns,
                        .end = partition_.log().next_offset(),
                        .leader_high_watermark = leader_.high_watermark,
                        .log_bytes = role_.in_isr ? 0 : static_cast<int64_t>(partition_.log().size_bytes())});
}

GrantStep FollowedPartition::apply_grant_rule(bool admitted) const {
  const int64_t window_bytes = int64_t{fetcher_->stream_window()} * shard_.here_.config.cluster.replica_fetch_max_bytes;
  return next_grant({.state = state(),
                     .log = log_facts(),
                     .last = stream_.grant,
                     .written_responses = std::max<int64_t>(stream_.responses - writer_.unwritten_rows(), 0),
                     .window = admission_.was_delayed() ? 1 : fetcher_->stream_window(),
                     .verified = condition().verified(),
                     .sparing = role_.throttled || room() < window_bytes,
                     .admitted = admitted});
}

// The partition learns of new metadata before this object does, and a failed write shortens the log.
bool FollowedPartition::is_current() const {
  return !partition_.retired() && !partition_.is_leader() && partition_.leader_epoch() == role_.leader_epoch &&
         !partition_.log().failed() && partition_.log().next_offset() == stream_.end;
}

bool FollowedPartition::has_hung_disk() const { return shard_.is_hung(partition_.log().home()); }

int64_t FollowedPartition::lag() const {
  return fetcher_ == nullptr ? 0 : std::max<int64_t>(leader_.high_watermark - partition_.log().next_offset(), 0);
}

bool FollowedPartition::failing() const {
  return leader_.failure_logged || fetcher_->failing() || condition().impairment() ||
         (partition_.log().failed() && !partition_.log().unopened());
}

// ---------------------------------------------------------------- states

void FollowedPartition::enter(FollowState state) { change_state(ReplicaEvent::kFollowerStep, state_, state); }

void FollowedPartition::follow(const Role& role) {
  const Role before = std::exchange(role_, role);
  const bool same_leader = before.leader == role.leader && before.leader_epoch == role.leader_epoch;
  if (!same_leader || before.mode != role.mode) unfollow();
  if (before.leader_epoch != role.leader_epoch) condition().refill().on_leader_changed();
  if (role.in_isr) leader_.rejoins = kRejoinsOfMember;
  if (role.awaited && (fetcher_ == nullptr || !before.awaited || role.in_isr != before.in_isr)) end_catch_up();
  if (fetcher_ == nullptr) return join(same_leader ? lane_ : wanted_lane());
  fetcher_->update_throttle(*this);
  // The leader may admit a copy that has paused since its proposal.
  const bool waits = state() == FollowState::kPaused || state() == FollowState::kQuerying;
  if (role.in_isr && waits && std::exchange(stream_.is_paused, false)) return restart();
  advance();
}

void FollowedPartition::join(FetchLane lane) {
  Fetcher* const from = std::exchange(fetcher_, &shard_.fetcher_for(role_.leader, lane, fetcher_));
  if (from != nullptr) from->leave();
  fetcher_->join();
  lane_ = lane;
  enter(FollowState::kIdle);
  advance();
}

void FollowedPartition::on_released() {
  if (lane_ == FetchLane::kCopy) ++leader_.rejoins;
  join(leader_.target);
}

// A write in progress continues, and its end calls advance() for the next leader.
void FollowedPartition::unfollow() {
  if (fetcher_ == nullptr) return;
  withdraw(FollowState::kUnassigned);
  std::exchange(fetcher_, nullptr)->leave();
  if (partition_.is_leader()) end_catch_up();
  condition().space().paused = false;
  backlog_.clear();
  admission_.reset();
  rebuild_.reset();
  truncation_.on_new_leader();
  leader_ = {};
}

void FollowedPartition::withdraw(FollowState state) {
  if (offered()) note_idle_fetches();
  fetcher_->withdraw(*this);
  count_lag(0);
  end_wait();
  rebuild_.cancel_download();
  enter(state);
}

void FollowedPartition::restart() {
  withdraw(FollowState::kIdle);
  advance();
}

void FollowedPartition::query(OffsetQuery query) {
  withdraw(FollowState::kQuerying);
  fetcher_->query(*this, query);
}

void FollowedPartition::pause(uint64_t delay_ns) {
  withdraw(FollowState::kPaused);
  Loop& loop = shard_.here_.shard.loop();
  loop.timers().start(timer_, shared_deadline_ns(loop.now_ns(), delay_ns));
}

void FollowedPartition::on_timer() { state() == FollowState::kPaused ? restart() : advance(); }

void FollowedPartition::back_off(proto::ErrorCode error) {
  const BrokerShard& here = shard_.here_;
  const uint64_t now_ns = here.shard.loop().now_ns();
  if (leader_.backoff_ms == 0) {
    leader_.failing_since_ns = now_ns;
    fetcher_->expect_partition();
  }
  leader_.backoff_ms =
      std::clamp(leader_.backoff_ms * 3 / 2, kFirstPartitionBackoffMs, longest_partition_backoff_ms(here));
  const bool corrupt = error == proto::ErrorCode::kCorruptMessage;
  const bool old_format = error == proto::ErrorCode::kUnsupportedForMessageFormat;
  if ((corrupt || old_format || now_ns - leader_.failing_since_ns >= ns_of_ms(kReportFailureAfterMs)) &&
      !std::exchange(leader_.failure_logged, true)) {
    shard_.failures_.tell("Cannot replicate {} from broker {} at offset {}: {}. Retrying; check {}",
                          partition_.id().directory_name(), partition_.leader_id(), stream_.end, proto::name(error),
                          old_format ? "the leader's copy for messages in format v0 or v1, which Pelton cannot store"
                          : corrupt  ? "the leader's copy for damage"
                          : error == proto::ErrorCode::kOffsetMovedToTieredStorage
                              ? "this broker's tiered storage"
                              : "the logs and disks of both brokers");
  }
  pause(ns_of_ms(leader_.backoff_ms));
}

// Clients may wait for the log from now on.
void FollowedPartition::end_catch_up() {
  backlog_.clear();
  if (!partition_.retired()) partition_.log().catch_up().end();
  if (admission_.waits()) admission_.reset();
}

// A response omits a partition in which nothing has changed.
void FollowedPartition::note_idle_fetches() {
  if (fetcher_->confirmed_ms() > stream_.offered_ms) missed_deletions_.on_idle(partition_, fetcher_->confirmed_ms());
}

void FollowedPartition::advance() {
  using enum FollowState;
  if (state() == kUnassigned || state() == kAppending || state() == kPaused || state() == kMoving) return;
  // FollowerShard applies a large change in steps, and has yet to assign the new role.
  if (partition_.leader_epoch() > role_.leader_epoch) return withdraw(kIdle);
  const bool retired = partition_.retired();
  const bool usable = !retired && !partition_.log().failed() && !partition_.log().truncating() && !writer_.warming();
  switch (next_follower_step({.mode = role_.mode,
                              .fence = condition().fence().state(),
                              .need = condition().refill().state(),
                              .catching_up = condition().trust().state() == Trust::State::kCatchingUp,
                              .retired = retired,
                              .log_usable = usable,
                              .writer_busy = writer_.is_busy()})) {
    case FollowerStep::kFetch:
      if (state() == kQuerying) return;
      leader_.target = wanted_lane();
      if (leader_.target == lane_) return acknowledge();
      withdraw(kMoving);
      if (leader_.target == FetchLane::kSynced) partition_.log().catch_up().request_sync();
      return fetcher_->release(*this);
    case FollowerStep::kIdle:
      backlog_.clear();
      return withdraw(kIdle);
    case FollowerStep::kConfirmStop:
      // The leader serves a connection in order, so its response follows the last fetch.
      return query(OffsetQuery::kEpochEnd);
    case FollowerStep::kFollowLogStart:
      // The leader's log start lets DeleteRecords free space on a full disk.
      query(OffsetQuery::kStart);
      stream_ = {.end = partition_.log().next_offset()};
  }
}

// ---------------------------------------------------------------- requests

void FollowedPartition::acknowledge() {
  using enum FollowState;
  const storage::Log& log = partition_.log();
  if (offered() && log.next_offset() != stream_.end) return restart();  // The log has dropped unwritten batches.
  if (state() == kProbing) return;
  if (state() == kIdle) enter(kStoring);
  if (!streams() && !writer_.is_busy() && has_hung_disk()) return pause(ns_of_ms(kDiskPollMs));
  end_wait();
  // An admission counts bytes in advance, so a probe asks for it only when nothing else is missing.
  const bool admitted = (!streams() && !apply_grant_rule(true).grant) || is_admitted();
  const GrantStep step = apply_grant_rule(admitted);
  if (step.grant && !streams()) {
    stream_ = {log.next_offset(), log.latest_epoch(), *step.grant, !role_.in_isr && !leader_.has_responded};
    return offer();
  }
  if (step.grant) {
    const bool changed = std::exchange(stream_.grant, *step.grant) != *step.grant;
    const bool is_whole = step.grant->acknowledged == stream_.end;
    // A leader that is short of memory reads no further acknowledgement while it holds a sole fetch.
    if (changed && !is_whole) fetcher_->expect_partition();
    if (changed || (stream_.owes_row && is_whole)) offer();
  }
  if (state() == kStoring || streams()) await_disk(step.wait);
}

// The fetcher's other partitions do not wait for one that is refused.
bool FollowedPartition::is_admitted() {
  if ((role_.in_isr && partition_.is_internal()) || admission_.admit(partition_.log(), demand())) return true;
  // A new stream may still send its first response.
  if (streams() && stream_.responses == 0) withdraw(FollowState::kStoring);
  fetcher_->set_aside(*this);
  return false;
}

void FollowedPartition::offer() {
  if (Trust& trust = condition().trust(); trust.partial()) {
    if (needs_required_end(trust, leader_.required_end)) return query(OffsetQuery::kEpochEnd);
    const CatchUp progress = judge_catch_up(*trust.partial(), {.end = stream_.grant.acknowledged,
                                                               .required_end = leader_.required_end,
                                                               .leader_high_watermark = leader_.high_watermark});
    trust.on_progress(progress.behind);
    // This offset would admit the replica to the ISR, so it waits until the controller can elect the replica.
    if (role_.mode == FollowerMode::kIncomplete && progress.caught_up) {
      withdraw(FollowState::kIdle);
      if (!condition().verified()) condition().on_caught_up(*partition_.replica());
      return;
    }
  }
  if (!fit_into_room()) return;
  condition().fence().on_fetch();
  if (offered()) note_idle_fetches();
  stream_.offered_ms = shard_.here_.shard.loop().wall_ms();
  stream_.owes_row = false;
  if (!streams()) enter(FollowState::kProbing);
  fetcher_->offer(*this);
}

// Returns whether the partition may be offered, and limits the size of its probe. A paused copy polls the leader's log
// start. It fetches only to report its own, because DeleteRecords waits for that.
bool FollowedPartition::fit_into_room() {
  const storage::Log& log = partition_.log();
  if (!role_.in_isr) caught_up_ns_ = std::max(caught_up_ns_, high_watermarks_.reach(log.next_offset()));
  const int64_t bytes = room();
  CopySpace& space = condition().space();
  space.paused = stream_.is_paused = bytes == 0 && space.max_bytes == 0;
  if (bytes == 0 && !space.paused) {
    pause(ns_of_ms(kDiskPollMs));  // The next measurement gives the copy a further share of the free space.
    return false;
  }
  if (space.paused) backlog_.clear();
  if (space.paused && (streams() || log.log_start_offset() == leader_.known_log_start)) {
    query(OffsetQuery::kStart);
    return false;
  }
  if (streams()) return true;
  const int32_t most = shard_.here_.config.cluster.replica_fetch_max_bytes;
  stream_.max_bytes =
      static_cast<int32_t>(std::clamp<int64_t>(stream_.is_sample ? 0 : bytes, most / kSampleDivisor, most));
  stream_.is_sample = stream_.is_sample || bytes < most;
  stream_.log_start = log.log_start_offset();
  return true;
}

void FollowedPartition::describe(proto::FetchRequest::FetchPartition& row) const {
  const ClusterConfig& config = shard_.here_.config.cluster;
  row.current_leader_epoch = role_.leader_epoch;
  row.fetch_offset = std::max(stream_.grant.acknowledged, streams() ? 0 : leader_.min_fetch_offset);
  if (streams()) row.response_limit = stream_.grant.response_limit;
  row.last_fetched_epoch = stream_.epoch;
  row.log_start_offset = partition_.log().log_start_offset();
  row.partition_max_bytes = stream_.max_bytes;
  // The leader then responds whenever its high watermark moves. Only consumers of this replica need that round trip.
  if (config.rack_aware_reads) row.high_watermark = leader_.high_watermark;
}

// The fetcher's other partitions do not wait for paced work.
void FollowedPartition::await_disk(DiskWait wait) {
  storage::Log& log = partition_.log();
  if (wait == DiskWait::kWrite && !writer_.is_busy()) {
    disk_waiter_.offset = log.next_offset();
    partition_.wait_written(disk_waiter_);
  } else if (wait == DiskWait::kWriteback) {
    fetcher_->set_aside(*this);
    shard_.here_.start_timer(timer_, ns_of_ms(kDiskPollMs));
    partition_.wait_for_writeback(disk_waiter_);
  } else if (wait == DiskWait::kSync) {
    disk_waiter_.offset = log.durable_end().offset + 1;
    partition_.wait_durable(disk_waiter_);
    if (disk_waiter_.is_linked()) log.catch_up().request_sync();
    if (disk_waiter_.is_linked() && log.catch_up().is_ahead()) fetcher_->set_aside(*this);
  }
}

void FollowedPartition::end_wait() {
  disk_waiter_.unlink();
  shard_.here_.shard.loop().timers().cancel(timer_);
}

// ---------------------------------------------------------------- responses

void FollowedPartition::on_fetched(const proto::FetchResponse::PartitionData& row, const ResponseRef& response) {
  const bool streamed = streams();
  const auto error = static_cast<proto::ErrorCode>(row.error_code);
  enter(FollowState::kAppending);
  note_idle_fetches();
  if (!is_current()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
  // Only the response to a probe may change the log in other ways than by an append.
  if (streamed && !extends_log(row, stream_.end)) return restart();
  if (error == proto::ErrorCode::kOffsetOutOfRange) return query(OffsetQuery::kEnd);
  if (error == proto::ErrorCode::kOffsetMovedToTieredStorage) {
    if (const std::optional<OffsetQuery> needed = rebuild_.begin_attempt(row.log_start_offset)) return query(*needed);
  }
  if (error != proto::ErrorCode::kNone) return back_off(error);
  const Bytes sent =
      row.diverging_epoch.epoch < 0 ? clip_gap_marker(row.records.bytes, stream_.end, *response) : Bytes();
  const bool is_empty = partition_.log().log_start_offset() == stream_.end;
  const std::optional<Bytes> records = storage::ordered_batches(sent, stream_.end, is_empty);
  // An adopted log can have descending epochs, so they are refused only until the leader has had time to verify them.
  const bool waited = leader_.backoff_ms > 0 &&
                      shard_.here_.shard.loop().now_ns() - leader_.failing_since_ns >= ns_of_ms(kRefuseEpochsMs);
  if (!records || (!waited && storage::epochs_descend(sent, is_empty ? -1 : stream_.epoch))) {
    return back_off(proto::ErrorCode::kCorruptMessage);
  }
  const auto needed = truncation_.find(row, *records);
  if (!needed) return back_off(needed.error());
  *needed ? cut(**needed) : take_records(row, *records, response, streamed);
}

void FollowedPartition::take_records(const proto::FetchResponse::PartitionData& row, Bytes records,
                                     const ResponseRef& response, bool streamed) {
  if (has_hung_disk() || !admission_.accept(partition_.log(), demand(), records.size())) return restart();
  rebuild_.reset();
  const std::optional<int64_t> acknowledged = streamed ? std::optional(stream_.grant.acknowledged) : std::nullopt;
  const bool is_limited = streamed || stream_.is_sample || response->is_full || role_.throttled;
  if (missed_deletions_.check(partition_,
                              {records, row.high_watermark, response->requested_ms, acknowledged, is_limited},
                              shard_.here_.shard.loop().wall_ms())) {
    withdraw(FollowState::kIdle);
    return condition().refill().on_missed_deletions(*partition_.replica());
  }
  leader_.has_responded = true;
  leader_.high_watermark = std::max<int64_t>(row.high_watermark, -1);
  partition_.replica()->follow(leader_.high_watermark, row.log_start_offset);
  if (!role_.in_isr && leader_.high_watermark >= 0) {
    high_watermarks_.add(leader_.high_watermark, shard_.here_.shard.loop().now_ns(),
                         ns_of_ms(shard_.here_.config.cluster.replica_lag_time_max_ms));
  }
  if (stream_.is_paused) leader_.known_log_start = stream_.log_start;
  // A leader that has little room left in its response may send only the beginning of a batch.
  if (proto::BatchIterator batches(records); !stream_.is_paused && (batches.next() || batches.error())) {
    return append({records, leader_.high_watermark, row.idle_offset, row.next_offset, response});
  }
  end_row(row.records.bytes.empty() ? row.next_offset : -1, /*ends_in_gap=*/false);
  on_stored(proto::ErrorCode::kNone);
}

void FollowedPartition::append(const LeaderRow& row) {
  const std::optional<storage::ReplicatedAppend> appended = writer_.append(row, role_.leader_epoch);
  if (!appended) return;
  if (appended->bytes == 0) {
    // Without an error, the first batch is from a later epoch than this broker knows.
    return on_stored(appended->error != proto::ErrorCode::kNone ? appended->error
                                                                : proto::ErrorCode::kFencedLeaderEpoch);
  }
  // If an error followed these batches, the next response begins with its cause.
  shard_.counters_.bytes_in += appended->bytes;
  admission_.on_appended(appended->bytes);
  if (role_.throttled) shard_.throttle_.record(appended->bytes);
  if (!role_.in_isr) {
    partition_.log().catch_up().on_appended(/*paced=*/!role_.awaited);
    backlog_.update(partition_.log(), leader_.high_watermark);
  }
  leader_.min_fetch_offset = 0;
  partition_.replica()->watch_disk();
  end_row(row.next_offset, appended->ends_in_gap);
  writer_.await_write(row.response);
  if (appended->ends_in_gap) return condition().reload().on_marker_copied(*partition_.replica());
  if (!role_.in_isr) advance();
}

void FollowedPartition::on_warmed(const LeaderRow& row) {
  if (state() != FollowState::kAppending) return advance();
  is_current() ? append(row) : restart();
}

// A stream keeps the size of its probe, so a sample starts none.
void FollowedPartition::end_row(int64_t next_offset, bool ends_in_gap) {
  if (state() != FollowState::kAppending) return;
  const storage::Log& log = partition_.log();
  const StreamRow row{next_offset, log.next_offset(), log.latest_epoch() == stream_.epoch, ends_in_gap};
  if (stream_.is_sample || stream_.is_paused || room() < stream_.max_bytes || !continues_stream(row) ||
      !fetcher_->continue_stream(*this)) {
    return enter(FollowState::kStoring);
  }
  enter(FollowState::kStreaming);
  if (std::exchange(stream_.end, row.log_end) != row.log_end) ++stream_.responses;
  stream_.offered_ms = shard_.here_.shard.loop().wall_ms();
  stream_.owes_row = true;
}

void FollowedPartition::on_written(proto::ErrorCode error) {
  if (fetcher_ != nullptr) fetcher_->advance_soon();  // It may wait for the memory.
  on_stored(error);
}

void FollowedPartition::on_stored(proto::ErrorCode error) {
  if (error == proto::ErrorCode::kNone && writer_.is_busy()) return advance();
  if (error == proto::ErrorCode::kNone && condition().reload().has_new_marker()) {
    return partition_.replica()->reload_log();  // Only a load finds the new gap.
  }
  if (fetcher_ == nullptr) return;
  if (error != proto::ErrorCode::kNone) return back_off(error);
  missed_deletions_.on_stored(partition_);
  leader_.backoff_ms = 0;
  leader_.failure_logged = false;
  advance();
}

void FollowedPartition::on_offset(OffsetQuery asked, const LeaderOffset& result) {
  using enum OffsetQuery;
  if (result.error != proto::ErrorCode::kNone) return back_off(result.error);
  if (asked == kEpochEnd && condition().fence().state() == FetchFence::State::kStopping) {
    withdraw(FollowState::kIdle);
    return condition().fence().on_last_fetch_handled(*partition_.replica());
  }
  if (asked <= kEnd && needs_required_end(condition().trust(), leader_.required_end)) {
    // Apache Kafka can forget an epoch without records when it moves the log to another directory.
    if (result.offset < 0) return query(kEnd);
    leader_.required_end = result.offset;
    return restart();
  }
  switch (asked) {
    case kEpochEnd:
      return restart();
    case kEnd:
      return result.offset >= stream_.end ? query(kStart) : cut({result.offset, "ahead_of_leader"});
    case kStart:
      // A paused copy that ends before the leader's log start drops its records, like any other follower.
      if (role_.mode == FollowerMode::kWithdrawn || (stream_.is_paused && result.offset <= stream_.end)) {
        if (is_current()) partition_.raise_log_start(std::min(result.offset, partition_.high_watermark().offset));
        return pause(ns_of_ms(kLogStartPollMs));
      }
      if (result.offset > stream_.end) return cut({result.offset, "behind_log_start", /*restart=*/true});
      leader_.min_fetch_offset = 0;
      return back_off(proto::ErrorCode::kOffsetOutOfRange);
    case kLocalStart:
    case kLastTiered:
      if (!is_current()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
      fetcher_->expect_partition();
      rebuild_.download(result.offset - (asked == kLocalStart ? 1 : 0),
                        result.leader_epoch < 0 ? role_.leader_epoch : result.leader_epoch,
                        std::bind_front(&FollowedPartition::rebuild, this));
  }
}

void FollowedPartition::cut(const Truncation::Cut& cut) {
  if (!is_current() || writer_.is_busy()) return back_off(proto::ErrorCode::kFencedLeaderEpoch);
  const Result<bool, proto::ErrorCode> repeated = truncation_.begin(cut);
  if (!repeated) return back_off(repeated.error());
  *repeated ? pause(ns_of_ms(longest_partition_backoff_ms(shard_.here_))) : withdraw(FollowState::kIdle);
  await_truncation(cut);
}

void FollowedPartition::rebuild(std::optional<storage::RemotePrefix> prefix) {
  if (!prefix || !is_current() || writer_.is_busy()) return back_off(proto::ErrorCode::kOffsetMovedToTieredStorage);
  const int64_t offset = prefix->end_offset;
  if (!rebuild_.install(std::move(*prefix))) return back_off(proto::ErrorCode::kKafkaStorageError);
  // The backoff prevents a busy loop with a leader that rejects the result.
  rebuild_.is_repeated() ? back_off(proto::ErrorCode::kOffsetMovedToTieredStorage) : withdraw(FollowState::kIdle);
  await_truncation({offset});
}

void FollowedPartition::await_truncation(const Truncation::Cut& cut) {
  leader_.min_fetch_offset = cut.min_fetch_offset;
  fetcher_->expect_partition();
  partition_.replica()->begin_truncation(cut.offset, [this] { advance(); });
}

}  // namespace pelton::broker
