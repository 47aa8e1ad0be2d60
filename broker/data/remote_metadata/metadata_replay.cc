#include "broker/data/remote_metadata/metadata_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/prepare.h"
#include "broker/network/peer/leader_location.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/records/batch.h"
#include "reactor/base/duration.h"
#include "storage/remote/remote_record.h"

namespace pelton::broker {
namespace {

// Rounds fail during every election, which is not worth a report.
constexpr int64_t kReplayPatienceMs = 15'000;
// The shard replays the result of a read at once. This is about 200 records.
constexpr int32_t kMetadataReadBytes = 32 << 10;

const PartitionInfo* partition_in(const CatalogSnapshot& catalog, ReplicaKey key) {
  const TopicInfo* topic = catalog.find(key.topic_id);
  return topic == nullptr ? nullptr : topic->partition(key.index);
}

bool is_led_by_this_broker(const BrokerShard& here, const PartitionInfo& partition) {
  return locate_leader(here, partition) == LeaderLocation::kThisBroker;
}

}  // namespace

bool is_on_shard(const BrokerShard& here, const PartitionInfo& partition) {
  return partition.shard == here.shard.id() &&
         (!here.config.cluster.has_other_brokers() || std::ranges::count(partition.replicas, here.config.node_id) > 0);
}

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
  if (entry.unproven_since) {
    // On a single node, every shard starts to change its partitions before any shard uses a new topic.
    const BrokerShard& here = context_.here;
    if (here.config.cluster.has_other_brokers() && !context_.freshness.covers(*entry.unproven_since)) return false;
    if (here.partitions->is_changing() || here.catalog != context_.catalog) return false;
    entry.unproven_since.reset();
  }
  deleted_.insert(key);
  return true;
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
  if (started_ > 0 && !round_) begin_round();
}

void MetadataReplay::begin_round() {
  for (ReplicaKey key : unsettled_) {
    Entry& entry = entries_.at(key);
    if (entry.stage != Stage::kWanted) continue;
    entry.stage = Stage::kLoading;
    entry.kept = std::make_unique<Kept>();
    position_ = std::min(position_, entry.first_offset);
  }
  ++started_;
  repeat_ = false;
  round_ = std::make_shared<Round>(context_.catalog);
  list_offset(PartitionClient::Position::kHighWatermark, &MetadataReplay::on_high_watermark);
}

void MetadataReplay::list_offset(PartitionClient::Position position, Step next) {
  if (context_.here.stopping) return;
  context_.source.list_offset(*context_.topic, partition(), {position, partition().leader_epoch}, continue_with(next));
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
  }
  round_->end_offset = outcome.offset;
  continue_round();
}

void MetadataReplay::on_log_start(const PartitionClient::Outcome& outcome) {
  if (outcome.offset <= position_) return fail_round("its log has been truncated");
  if (context_.here.config.remote.metadata_retention_ms < 0)
    report(fmt::format("has lost its records below offset {}, so remote segments may be unknown", outcome.offset));
  position_ = outcome.offset;
  continue_round();
}

void MetadataReplay::on_batches(const PartitionClient::Outcome& outcome) {
  const int64_t before = position_;
  for (Bytes rest = outcome.batches; rest.size() >= proto::kBatchHeaderSize;) {
    const auto size = proto::peek_batch_size(rest);
    if (!size || *size > rest.size()) break;
    const auto batch = proto::validate(rest.first(*size), {.origin = proto::BatchOrigin::kLog});
    if (!batch || !apply(*batch)) break;
    position_ = std::max(position_, batch->next_offset());
    rest = rest.subspan(*size);
  }
  if (position_ == before) return fail_round("the leader has sent no valid batch");
  continue_round();
}

bool MetadataReplay::apply(const proto::BatchView& batch) {
  if (batch.control()) return true;
  std::vector<uint8_t> plain;
  const bool compressed = batch.codec() != proto::Codec::kNone;
  if (compressed && !proto::decompress(batch.codec(), batch.records_bytes(), output_limit(batch.size()), plain))
    return false;
  proto::RecordIterator records(compressed ? Bytes(plain) : batch.records_bytes(), batch.count());
  for (proto::RecordView record; records.next(record);) apply(batch.offset_of(record), record.value.value_or(Bytes()));
  return records.status().has_value();
}

// Stopping at an invalid record would let one stray producer end tiering for good.
void MetadataReplay::apply(int64_t offset, Bytes value) {
  auto record = storage::decode_remote_record(value);
  if (!record) return report(fmt::format("has a record at offset {} that is skipped: {}", offset, record.error()));
  if (!*record) return;
  auto& [owner, segment] = **record;
  const ReplicaKey key{owner.topic_id, owner.index};
  if (storage::remote_metadata_partition(key.topic_id, key.index, context_.used_partitions) != index_) {
    return report(
        "has a record that belongs in another partition; rlmm.config.remote.log.metadata.topic.num.partitions must be "
        "the number of partitions with which the topic was created");
  }
  const auto [found, is_new] = entries_.try_emplace(key);
  Entry& entry = found->second;
  if (is_new) {
    entry.first_offset = offset;
    if (context_.catalog->find(key.topic_id) == nullptr) entry.unproven_since = context_.freshness.now();
    if (!needs(key, entry)) return;
    entry.stage = Stage::kReady;
    entry.kept = std::make_unique<Kept>();
  }
  if (!entry.kept || offset < entry.kept->next_offset) return;
  entry.kept->next_offset = offset + 1;
  entry.kept->topic = std::move(owner.topic);
  if (entry.kept->segments.apply(segment)) unsettled_.insert(key);
}

void MetadataReplay::continue_round() {
  if (position_ < round_->end_offset)
    return context_.source.read(*context_.topic, partition(), position_, kMetadataReadBytes,
                                continue_with(&MetadataReplay::on_batches));
  completed_catalog_ = std::exchange(round_, nullptr)->catalog;
  completed_ = started_;
  failing_since_ns_.reset();
  std::set<ReplicaKey> changed;
  for (ReplicaKey key : std::exchange(unsettled_, {}))
    (settle(key, entries_.at(key)) ? changed : unsettled_).insert(key);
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
  report(fmt::format("cannot be read at offset {}: {}", position_, reason));
}

void MetadataReplay::report(std::string_view problem) const {
  context_.report(fmt::format("{}-{} {}", kRemoteMetadataTopic, index_, problem));
}

}  // namespace pelton::broker
