#include "broker/data/remote_metadata/metadata_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/remote_metadata/metadata_batches.h"
#include "broker/network/peer/leader_location.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/duration.h"
#include "storage/remote/remote_record.h"

namespace pelton::broker {
namespace {

// Rounds fail during every election, which is not worth a report.
constexpr int64_t kReplayPatienceMs = 15'000;
// It limits the wait for a snapshot, and is the pause after a failed update.
constexpr int64_t kSnapshotPatienceMs = 15'000;
// The shard replays the result of a read at once. This is about 200 records.
constexpr int32_t kMetadataReadBytes = 32 << 10;

const PartitionInfo* partition_in(const CatalogSnapshot& catalog, ReplicaKey key) {
  const TopicInfo* topic = catalog.find(key.topic_id);
  return topic == nullptr ? nullptr : topic->partition(key.index);
}

bool is_led_by_this_broker(const BrokerShard& here, const PartitionInfo& partition) {
  return locate_leader(here, partition) == LeaderLocation::kThisBroker;
}

// It holds no reference to the shard, so a worker thread can use it.
auto replica_test(const BrokerShard& here) {
  return [shard = here.shard.id(), alone = !here.config.cluster.has_other_brokers(),
          node = here.config.node_id](const PartitionInfo& partition) {
    return partition.shard == shard && (alone || std::ranges::count(partition.replicas, node) > 0);
  };
}

}  // namespace

bool is_on_shard(const BrokerShard& here, const PartitionInfo& partition) { return replica_test(here)(partition); }

const storage::RemoteSegments* MetadataReplay::segments(ReplicaKey key) const {
  static const storage::RemoteSegments kNoSegments;
  if (!completed_catalog_) return nullptr;
  const auto found = entries_.find(key);
  if (found == entries_.end()) return &kNoSegments;
  return found->second.stage == Stage::kReady ? &found->second.kept->segments : nullptr;
}

bool MetadataReplay::is_current(ReplicaKey key) const {
  if (segments(key) == nullptr) return false;
  const PartitionInfo* now = partition_in(*context_.here.catalog, key);
  if (now == nullptr) return deleted_.contains(key);
  const PartitionInfo* then = partition_in(*completed_catalog_, key);
  return then != nullptr && then->leader_epoch == now->leader_epoch;
}

void MetadataReplay::deleted_partitions(std::vector<storage::RemotePartition>& out) const {
  for (ReplicaKey key : deleted_) out.push_back({entries_.at(key).kept->topic, key.topic_id, key.index});
}

bool MetadataReplay::leads() const {
  return is_on_shard(context_.here, partition()) && is_led_by_this_broker(context_.here, partition());
}

// Apache Kafka deletes only what it has led itself, so the last leader cannot leave a deleted topic to another broker.
bool MetadataReplay::needs(ReplicaKey key, Entry& entry) const {
  if (context_.catalog->find(key.topic_id) == nullptr)
    return leads() || (entry.led && !is_led_by_this_broker(context_.here, partition()));
  const PartitionInfo* replica = partition_in(*context_.catalog, key);
  const bool on_shard = replica != nullptr && is_on_shard(context_.here, *replica);
  entry.led = on_shard && is_led_by_this_broker(context_.here, *replica);
  return on_shard;
}

void MetadataReplay::on_partition_changed(ReplicaKey key) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return;
  found->second.unproven_since.reset();
  review(key, found->second);
  if (unsettled_.contains(key)) catch_up();
}

void MetadataReplay::on_topic_changed() {
  if (std::exchange(leader_epoch_, partition().leader_epoch) == partition().leader_epoch) return;
  for (auto& [key, entry] : entries_) review(key, entry);
  // The previous leader may never respond, so this replaces the present round.
  if (started_ > 0 || leads()) begin_round();
}

void MetadataReplay::review(ReplicaKey key, Entry& entry) {
  if (needs(key, entry)) {
    if (entry.stage == Stage::kSkipped) entry.stage = Stage::kWanted;
    unsettled_.insert(key);
    return;
  }
  entry.stage = Stage::kSkipped;
  entry.kept.reset();
  unsettled_.erase(key);
  deleted_.erase(key);
}

// Returns false if the entry needs another round.
bool MetadataReplay::settle(ReplicaKey key, Entry& entry) {
  if (entry.stage == Stage::kWanted) return false;
  entry.stage = Stage::kReady;
  deleted_.erase(key);
  if (context_.catalog->find(key.topic_id) != nullptr) return is_current(key);
  if (entry.kept->segments.empty()) return true;
  if (!has_seen_creation(entry)) return false;
  entry.unproven_since.reset();
  deleted_.insert(key);
  return true;
}

bool MetadataReplay::has_seen_creation(const Entry& entry) const {
  if (!entry.unproven_since) return true;
  // On a single node, every shard starts to change its partitions before any shard uses a new topic.
  const BrokerShard& here = context_.here;
  if (here.config.cluster.has_other_brokers() && !context_.freshness.covers(*entry.unproven_since)) return false;
  return !here.partitions->is_changing() && here.catalog == context_.catalog;
}

uint64_t MetadataReplay::catch_up() {
  const uint64_t next = started_ + 1;
  repeat_ = true;
  if (!round_) begin_round();
  return next;
}

void MetadataReplay::activate() {
  if (started_ == 0) begin_round();
}

void MetadataReplay::poll() {
  // The disk of the snapshot may hang while the topic is readable.
  if (round_ && context_.here.shard.loop().now_ns() >= round_->snapshot_deadline_ns) {
    snapshot_attempts_ = 0;
    round_.reset();
  }
  if (started_ > 0 && !round_) begin_round();
}

void MetadataReplay::load_snapshot() {
  --snapshot_attempts_;
  round_->snapshot_deadline_ns = context_.here.shard.loop().now_ns() + ns_of_ms(kSnapshotPatienceMs);
  auto wanted = [catalog = context_.catalog, is_own = replica_test(context_.here)](const auto& key) {
    const PartitionInfo* replica = partition_in(*catalog, {key.first, key.second});
    return replica == nullptr || is_own(*replica);
  };
  auto on_loaded = [this, round = std::weak_ptr(round_)](const ReplaySnapshots::SnapshotPtr& snapshot) {
    if (round.expired() || context_.here.stopping) return;
    if (!snapshot) return fail_round("its leader has not confirmed the local snapshot");
    round_->snapshot_deadline_ns = UINT64_MAX;
    snapshot_attempts_ = 0;
    snapshot_due_offset_ = snapshot->due_offset();
    if (snapshot->last_batch.next_offset > position_) adopt(*snapshot);
    continue_round();
  };
  context_.snapshots.load({context_.catalog, context_.topic, &partition()}, wanted, on_loaded);
}

void MetadataReplay::adopt(storage::MetadataSnapshot& snapshot) {
  position_ = snapshot.last_batch.next_offset;
  for (const auto& [key, section] : snapshot.sections) find_or_add({key.first, key.second}, section.first_offset);
  for (auto& [key, entry] : entries_) {
    if (!entry.kept) continue;
    // A partition without a section had no segments at the end of the snapshot.
    const auto [at, omitted] = snapshot.sections.try_emplace({key.topic_id, key.index});
    storage::MetadataSnapshot::Section& section = at->second;
    if (entry.kept->next_offset >= (omitted ? position_ : section.next_offset)) continue;
    unsettled_.insert(key);
    deleted_.erase(key);
    if (section.skipped_segments == 0) {
      *entry.kept = {std::move(section.topic), std::move(section.segments), position_};
    } else {  // The replica has arrived during the load.
      entry.stage = Stage::kWanted;
      entry.kept.reset();
      repeat_ = true;
    }
  }
}

void MetadataReplay::update_snapshot() {
  if (round_ || position_ < snapshot_due_offset_ || context_.here.shard.loop().now_ns() < snapshot_retry_ns_) return;
  if (!context_.snapshots.reserve_update()) return;
  ReplaySnapshots::Update update{{context_.catalog, context_.topic, &partition()}, position_};
  for (const auto& [key, entry] : entries_) {
    if (context_.catalog->find(key.topic_id) == nullptr && has_seen_creation(entry))
      update.deleted.emplace_back(key.topic_id, key.index);
  }
  update.done = lifetime_.guard([this](std::optional<int64_t> due_offset) {
    snapshot_due_offset_ = due_offset.value_or(snapshot_due_offset_);
    if (!due_offset) snapshot_retry_ns_ = context_.here.shard.loop().now_ns() + ns_of_ms(kSnapshotPatienceMs);
    context_.on_snapshot_updated();
  });
  context_.snapshots.update(std::move(update));
}

void MetadataReplay::begin_round() {
  for (ReplicaKey key : unsettled_) {
    Entry& entry = entries_.at(key);
    if (entry.stage != Stage::kWanted) continue;
    entry.stage = Stage::kLoading;
    entry.kept = std::make_unique<Kept>();
    position_ = std::min(position_, entry.first_offset);
    snapshot_attempts_ = kSnapshotAttempts;
  }
  ++started_;
  repeat_ = false;
  round_ = std::make_shared<Round>(context_.catalog);
  list_offset(PartitionClient::Position::kHighWatermark, &MetadataReplay::on_high_watermark);
}

void MetadataReplay::list_offset(PartitionClient::Position position, Step next) {
  if (context_.here.stopping) return;
  context_.source.list_offset(*context_.topic, partition(),
                              {.position = position, .leader_epoch = partition().leader_epoch, .wait_until_open = true},
                              continue_with(next));
}

PartitionClient::Callback MetadataReplay::continue_with(Step next) {
  return [this, next, round = std::weak_ptr(round_)](const PartitionClient::Outcome& outcome) {
    if (round.expired() || context_.here.stopping) return;
    if (outcome.error == proto::ErrorCode::kOffsetOutOfRange && next == &MetadataReplay::on_batches)
      return list_offset(PartitionClient::Position::kLogStart, &MetadataReplay::on_log_start);
    if (outcome.error != proto::ErrorCode::kNone) return fail_round(proto::name(outcome.error));
    (this->*next)(outcome);
  };
}

void MetadataReplay::on_high_watermark(const PartitionClient::Outcome& outcome) {
  if (outcome.offset < position_) {
    report(fmt::format("has lost its records from offset {} on, and is replayed again", outcome.offset));
    position_ = 0;
    entries_.clear();
    unsettled_.clear();
    deleted_.clear();
    completed_catalog_.reset();
    snapshot_attempts_ = kSnapshotAttempts;
    snapshot_due_offset_ = storage::kMinSnapshotRecords;
  }
  round_->end_offset = outcome.offset;
  if (outcome.offset - position_ < storage::kMinSnapshotRecords) snapshot_attempts_ = 0;
  if (snapshot_attempts_ > 0) return load_snapshot();
  continue_round();
}

void MetadataReplay::on_log_start(const PartitionClient::Outcome& outcome) {
  if (outcome.offset <= position_) return fail_round("its log has been truncated");
  if (context_.topic->log_config.retention_ms < 0)
    report(fmt::format("has lost its records below offset {}, so remote segments may be unknown", outcome.offset));
  position_ = outcome.offset;
  continue_round();
}

void MetadataReplay::on_batches(const PartitionClient::Outcome& outcome) {
  // An accepted loss leaves a gap at the end of the log. From another broker, an empty response may mean throttling.
  if (outcome.batches.empty() && !context_.here.config.cluster.has_other_brokers()) {
    report(fmt::format("has lost its offsets {} to {}, so remote segments may be unknown", position_,
                       round_->end_offset - 1));
    position_ = round_->end_offset;
    return continue_round();
  }
  const auto last =
      visit_metadata_records(outcome.batches, [this](int64_t offset, Bytes value) { apply(offset, value); });
  if (!last || last->next_offset <= position_) return fail_round("the leader has sent no valid batch");
  position_ = last->next_offset;
  continue_round();
}

// Stopping at an invalid record would let one stray producer end tiering for good.
void MetadataReplay::apply(int64_t offset, Bytes value) {
  auto record = storage::decode_remote_record(value);
  if (!record) return report(fmt::format("has a record at offset {} that is skipped: {}", offset, record.error()));
  if (!*record) return;
  auto& [owner, segment] = **record;
  const ReplicaKey key{owner.topic_id, owner.index};
  Entry* entry = find_or_add(key, offset);
  if (entry == nullptr || !entry->kept || offset < entry->kept->next_offset) return;
  entry->kept->next_offset = offset + 1;
  entry->kept->topic = std::move(owner.topic);
  if (entry->kept->segments.apply(segment)) unsettled_.insert(key);
}

MetadataReplay::Entry* MetadataReplay::find_or_add(ReplicaKey key, int64_t first_offset) {
  if (storage::remote_metadata_partition(key.topic_id, key.index, context_.used_partitions) != index_) {
    report(
        "has a record that belongs in another partition; rlmm.config.remote.log.metadata.topic.num.partitions must be "
        "the number of partitions with which the topic was created");
    return nullptr;
  }
  const auto [found, is_new] = entries_.try_emplace(key);
  Entry& entry = found->second;
  if (!is_new) return &entry;
  entry.first_offset = first_offset;
  if (context_.catalog->find(key.topic_id) == nullptr) entry.unproven_since = context_.freshness.now();
  if (needs(key, entry)) {
    entry.stage = Stage::kReady;
    entry.kept = std::make_unique<Kept>();
  }
  return &entry;
}

void MetadataReplay::continue_round() {
  if (position_ < round_->end_offset)
    return context_.source.read(*context_.topic, partition(), position_, kMetadataReadBytes,
                                continue_with(&MetadataReplay::on_batches));
  completed_catalog_ = std::exchange(round_, nullptr)->catalog;
  completed_ = started_;
  failing_since_ns_.reset();
  failure_.clear();
  std::set<ReplicaKey> changed;
  for (ReplicaKey key : std::exchange(unsettled_, {}))
    (settle(key, entries_.at(key)) ? changed : unsettled_).insert(key);
  update_snapshot();
  if (repeat_) begin_round();
  context_.on_round_ended(index_, changed);
}

// The next poll starts another round.
void MetadataReplay::fail_round(std::string_view reason) {
  round_.reset();
  const uint64_t now_ns = context_.here.shard.loop().now_ns();
  if (!failing_since_ns_) failing_since_ns_ = now_ns;
  if (now_ns - *failing_since_ns_ < ns_of_ms(kReplayPatienceMs)) return;
  failing_since_ns_ = now_ns;
  failure_ = fmt::format("cannot be read at offset {}: {}", position_, reason);
  report(failure_);
}

void MetadataReplay::report(std::string_view problem) const {
  context_.report(fmt::format("{}-{} {}", kRemoteMetadataTopic, index_, problem));
}

}  // namespace pelton::broker
