#include "broker/replica/partition/replica.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/rules/healing_rules.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxWriteEnds = 32;
// Nothing is readable below a position in this segment.
constexpr int64_t kNoSegmentBase = -1;

}  // namespace

IsrContext isr_context(const BrokerShard& here) {
  // The first partitions may be loaded before their catalog is published.
  static const BrokersById kNoBrokers;
  return {.brokers = here.catalog ? *here.catalog->brokers() : kNoBrokers,
          .now_ns = here.shard.loop().now_ns(),
          .max_lag_ns = ns_of_ms(here.config.cluster.replica_lag_time_max_ms)};
}

bool is_active_broker(const BrokerShard& here, int32_t id) {
  const BrokerInfo* broker = here.catalog->find_broker(id);
  return broker != nullptr && !broker->fenced && !broker->shutting_down;
}

bool Replica::hides(int64_t offset, int32_t reader) const {
  using enum ReadFacts::Range;
  using enum ReadFacts::Reader;
  const storage::Log& log = partition_.log();
  const std::optional<storage::OffsetRange> gap = log.findings().gap_from(offset);
  ReadFacts facts{.search = condition_.gaps().state(),
                  .uncertain_transactions = log.findings().has_uncertain_transactions()};
  if (gap && offset >= gap->begin) facts.range = log.findings().damage_from(offset) == gap ? kDamaged : kMissing;
  if (reader >= 0 && !isr_) facts.reader = kRecoveringLeader;
  if (reader >= 0 && isr_) facts.reader = isr_->maybe_in_isr(reader) ? kFollowerInIsr : kOtherFollower;
  return read_must_wait(facts);
}

bool Replica::admit_reader(int64_t offset, int32_t reader) {
  // An old copy may hold records that the partition has lost and replaced since.
  if (!isr_ && !condition_.complete() && (reader < 0 || reader != partition_.leader_id())) return false;
  if (!hides(offset, reader)) return true;
  condition_.gaps().on_reader_refused();
  return false;
}

bool Replica::admit_consumer(int64_t offset, bool read_committed) {
  const std::optional<storage::OffsetRange> missing = partition_.log().findings().missing_from(offset);
  return admit_reader(offset, -1) && (!read_committed || !missing || admit_reader(missing->begin, -1));
}

int64_t Replica::next_awaited_offset(int64_t offset) const {
  const std::optional<storage::OffsetRange> gap = partition_.log().findings().gap_from(offset);
  return gap && hides(gap->begin, -1) ? gap->begin : INT64_MAX;
}

bool Replica::awaits_repair() const {
  return condition_.gaps().state() != GapSearch::State::kNoCopy && partition_.log().findings().gap_from(0);
}

bool Replica::has_uncommitted_damage() const {
  return partition_.log().findings().damage_from(partition_.high_watermark_.offset).has_value();
}

void Replica::reload_log() {
  condition_.reload().on_began(shard_.here_.shard.loop().now_ns());
  partition_.log().fail({ENOENT});
}

void Replica::note_damage(bool is_first) { condition_.gaps().on_finding(is_first, shard_.here_.shard.loop().now_ns()); }

// The lower limit keeps a very short retention from restarting a refill for ever.
int64_t Replica::max_copy_pause_ms() const {
  return std::max<int64_t>(partition_.config().delete_retention_ms,
                           shard_.here_.config.cluster.replica_lag_time_max_ms);
}

bool Replica::keeps_deletions() const {
  // The records that they delete may still be restored.
  if (awaits_repair()) return true;
  const uint64_t now_ns = shard_.here_.shard.loop().now_ns();
  return isr_ && isr_->is_being_copied(now_ns - std::min(now_ns, ns_of_ms(max_copy_pause_ms())));
}

bool Replica::is_cut_off() const {
  constexpr int64_t kRecentMs = 60'000;
  const auto found = shard_.failed_fetch_ns_.find(partition_.leader_id());
  return found != shard_.failed_fetch_ns_.end() &&
         shard_.here_.shard.loop().now_ns() < found->second + ns_of_ms(kRecentMs);
}

void Replica::watch_disk() { shard_.stalls_.watch(stall_entry_, partition_); }

bool Replica::has_applied(const TopicInfo& topic, const PartitionInfo& info) const {
  return partition_epoch_ == info.partition_epoch && partition_.leader_epoch_ == info.leader_epoch &&
         min_insync_replicas_ == topic.replication.min_insync_replicas &&
         leader_throttled_ == topic.replication.leader_throttled.contains(info.index) &&
         partition_.config_ == Partition::effective(topic.log_config, partition_.always_synced_);
}

void Replica::apply(const TopicInfo& topic, const PartitionInfo& info) {
  if (stopped_) return;
  const BrokerShard& here = shard_.here_;
  const bool new_epoch = std::exchange(partition_.leader_epoch_, info.leader_epoch) != info.leader_epoch;
  // One catalog can remove the replica and add it again, and the log then stays. PartitionFactory judges the first one.
  const bool was_added = std::exchange(being_added_, is_being_added(info, here.config.node_id));
  if (being_added_ && !was_added && partition_epoch_ >= 0 && is_isr_or_eligible(info, here.config.node_id)) {
    condition_.on_added_again();
  }
  const bool changed = std::exchange(partition_epoch_, info.partition_epoch) != info.partition_epoch;
  leader_throttled_ = topic.replication.leader_throttled.contains(info.index);
  min_insync_replicas_ = topic.replication.min_insync_replicas;
  if (new_epoch) {
    leader_high_watermark_ = leader_log_start_ = -1;
    condition_.gaps().on_new_leader_epoch();
  }
  const bool elected = info.leader == here.config.node_id;
  recovering_ = elected && led_epoch_ != info.leader_epoch && (recovering_ || may_be_behind(info));
  if (new_epoch) recovery_source_ = -1;
  if (elected && !recovering_) {
    led_epoch_ = info.leader_epoch;
    if (!isr_) isr_ = std::make_unique<IsrState>(info.leader);
    isr_->apply(info, min_insync_replicas_, here.shard.loop().now_ns());
    if (new_epoch || !partition_.leads_) start_leading();
    update();
  } else {
    isr_.reset();
    if (partition_.leads_) partition_.resign();
  }
  if (changed || new_epoch) partition_.tell_watches();
}

bool Replica::may_be_behind(const PartitionInfo& info) const {
  if (!condition_.verified()) return true;
  if (info.replicas.size() < 2) return false;
  if (info.extra && info.extra->leader_recovery_state != 0) return true;
  // Without eligible leader replicas, the last member stays in the ISR after a crash, and its election counts as clean.
  const auto& catalog = shard_.here_.catalog;
  return led_epoch_ < 0 && !condition_.confirmed() && info.leader_epoch > 0 && info.isr.size() == 1 && catalog &&
         catalog->feature_level("eligible.leader.replicas.version") == 0;
}

void Replica::end_recovery(const TopicInfo& topic, const PartitionInfo& info) {
  led_epoch_ = info.leader_epoch;
  apply(topic, info);
  partition_.tell_watches();
}

void Replica::stop() {
  stopped_ = true;
  if (!isr_ || isr_->followers().empty()) return;
  isr_.reset();
  if (partition_.leads_) partition_.resign();
  partition_.tell_watches();
}

void Replica::start_leading() {
  if (!isr_ || truncating_) return;
  partition_.leads_ = true;
  proving_offset_ = -1;
  const int64_t epoch_start = begin_epoch();
  isr_->start(epoch_start, partition_.log().written_end().offset, shard_.here_.shard.loop().now_ns());
}

// Returns the first offset of the leader epoch. A log that was loaded again may already have records in it.
int64_t Replica::begin_epoch() {
  storage::Log& log = partition_.log();
  const int32_t epoch = partition_.leader_epoch();
  log.begin_leader_epoch(epoch);
  return epoch <= 0 ? 0 : log.end_of_epoch(epoch - 1).end_offset;
}

// The epoch may have begun after batches of the previous leader that could not be written.
void Replica::on_rolled_back() {
  if (partition_.leads_) isr_->set_epoch_start(begin_epoch());
}

void Replica::on_log_replaced() {
  storage::Log& log = partition_.log();
  truncating_ = false;
  write_ends_.clear();
  leader_high_watermark_ = leader_log_start_ = -1;
  partition_.last_stable_ = partition_.high_watermark_ = {partition_.high_watermark_.offset, kNoSegmentBase, 0};
  start_leading();
  // An unopened log keeps the checkpointed offset, which the next checkpoint must repeat.
  if (log.offline()) return;
  const int64_t end = log.written_end().offset;
  move_high_watermark(std::min(std::max(partition_.high_watermark_.offset, log.local_log_start_offset()), end));
  if (partition_.synced_policy() && log.durable_end().offset < end) log.request_sync();
}

void Replica::on_condition_changed() { partition_.owner_->announce_condition(partition_); }

void Replica::hand_over(IsrState::Handover kind) {
  isr_->set_handover(kind);
  on_condition_changed();
}

void Replica::adopt() {
  mark_adopted();
  on_condition_changed();
}

void Replica::mark_adopted() {
  if (condition_.complete()) return;
  condition_.on_adopted();
  log_warn("Adopted {}: it can lead, and records that only other replicas have are lost if it does",
           partition_.log().directory());
}

void Replica::note_findings() {
  const storage::LogFindings& found = partition_.log().findings();
  if (found.adopted()) mark_adopted();
  condition_.on_loaded(found.modified_ms(), shard_.here_.shard.loop().now_ns());
}

void Replica::follow(int64_t high_watermark, int64_t log_start_offset) {
  leader_high_watermark_ = high_watermark;
  leader_log_start_ = log_start_offset;
  condition_.on_confirmed();
  update();
}

void Replica::begin_truncation(int64_t offset, std::function<void()> done) {
  CHECK(!partition_.leads_, "only a follower truncates its log");
  truncating_ = true;
  watch_disk();
  truncated_ = std::move(done);
  for (storage::LogPosition* limit : {&partition_.high_watermark_, &partition_.last_stable_}) {
    *limit = {std::min(limit->offset, offset), kNoSegmentBase, 0};
  }
  partition_.tell_immediate_watches();
}

void Replica::end_truncation() {
  if (partition_.retired()) return;
  on_log_replaced();
  Partition::end_all(partition_.resigned_waiters_, proto::ErrorCode::kNotLeaderOrFollower);
  update();
  partition_.tell_watches();
  if (truncated_) std::exchange(truncated_, nullptr)();
  // The coordinator of an internal partition has not seen the election yet.
  if (partition_.leads_) shard_.here_.notify_catalog_applied();
}

void Replica::note_written() {
  const storage::LogPosition& end = partition_.log().written_end();
  if (isr_) isr_->on_written(end.offset, shard_.here_.shard.loop().now_ns());
  const int64_t known = write_ends_.empty() ? partition_.high_watermark_.offset : write_ends_.back().offset;
  if (end.offset <= known) return;
  if (write_ends_.size() < kMaxWriteEnds) write_ends_.push_back(end);
  if (isr_ && proving_offset_ < 0 && partition_.config().compact_policy) {
    proving_offset_ = end.offset;
    proving_ms_ = shard_.here_.shard.loop().wall_ms();
  }
}

void Replica::note_committed() {
  if (isr_ && proving_offset_ >= 0 && partition_.high_watermark_.offset >= proving_offset_) {
    proving_offset_ = -1;
    condition_.on_caught_up_at(proving_ms_);
  }
}

void Replica::update() {
  if (truncating_ || partition_.retired() || partition_.log().failed()) return;
  note_written();
  const storage::Log& log = partition_.log();
  const int64_t own_end = (partition_.synced_policy() ? log.durable_end() : log.file_end()).offset;
  const int64_t committed =
      isr_ ? isr_->committed_end(own_end, isr_context(shard_.here_)) : std::min(own_end, leader_high_watermark_);
  if (committed > partition_.high_watermark_.offset) {
    condition_.on_confirmed();
    move_high_watermark(committed);
    partition_.announce_high_watermark();
  } else if (!position_known_ && !is_linked()) {
    // The last lookup has failed, for example for lack of file descriptors.
    shard_.find_positions(*this);
    if (position_known_) partition_.tell_watches();
  }
  note_committed();
  if (!isr_) partition_.raise_log_start(std::min(leader_log_start_, partition_.high_watermark_.offset));
}

void Replica::move_high_watermark(int64_t offset) {
  storage::LogPosition& mark = partition_.high_watermark_;
  auto above = std::ranges::upper_bound(write_ends_, offset, {}, &storage::LogPosition::offset);
  position_known_ = above != write_ends_.begin() && std::prev(above)->offset == offset;
  if (position_known_) mark = *std::prev(above);
  mark.offset = offset;
  write_ends_.erase(write_ends_.begin(), above);
  shard_.find_positions(*this);
}

// This runs as a lookup (cold_read.h). If a read would block, both positions stay at or before the true ones.
void Replica::find_positions() {
  if (truncating_ || partition_.retired() || partition_.log().failed()) return;
  if (!position_known_) {
    const auto found = partition_.log().position_of(partition_.high_watermark_.offset);
    if (found) partition_.high_watermark_ = *found;
    position_known_ = found.has_value();
  }
  partition_.find_last_stable();
}

void ReplicaShard::find_positions(Replica& replica) {
  if (storage::try_lookup(*here_.storage.files, [&] { replica.find_positions(); })) return;
  if (replica.is_linked()) return;
  DiskQueue& queue = queues_[replica.partition_.log().home()];
  queue.storage = &here_.storage;
  queue.waiting.push_back(replica);
  if (!queue.reading) read_for_waiting(queue);
}

void ReplicaShard::read_for_waiting(DiskQueue& queue) {
  queue.reading = true;
  auto resume = [](void* self) { read_for_waiting(*static_cast<DiskQueue*>(self)); };
  while (!queue.waiting.empty()) {
    Replica& replica = queue.waiting.front();
    if (!storage::run_lookup(*queue.storage, queue.cold, &queue, resume, [&] { replica.find_positions(); })) return;
    queue.waiting.pop_front();
    replica.partition_.tell_watches();
  }
  queue.cold.reset();
  queue.reading = false;
}

}  // namespace pelton::broker
