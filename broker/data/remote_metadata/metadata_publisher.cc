#include "broker/data/remote_metadata/metadata_publisher.h"

#include <optional>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "proto/records/batch_builder.h"
#include "reactor/base/duration.h"
#include "storage/remote/remote_record.h"

namespace pelton::broker {
namespace {

constexpr int64_t kPublishTimeoutMs = 30'000;

}  // namespace

MetadataPublisher::MetadataPublisher(const MetadataReplay::Context& context, PartitionClient& producer,
                                     std::function<uint64_t(int32_t)> catch_up)
    : context_(context), producer_(producer), catch_up_(std::move(catch_up)) {}

MetadataPublisher::Pending& MetadataPublisher::add(ReplicaKey key, RemoteMetadata::Published done) {
  Pending& pending = pending_[++last_id_];
  pending.key = key;
  pending.done = std::move(done);
  pending.deadline_ns = context_.here.shard.loop().now_ns() + ns_of_ms(kPublishTimeoutMs);
  return pending;
}

void MetadataPublisher::await_replay(ReplicaKey key, RemoteMetadata::Published done) {
  Pending& pending = add(key, std::move(done));
  pending.stage = context_.topic != nullptr ? Stage::kCommitted : Stage::kAbandoned;
  if (context_.topic == nullptr) return;
  pending.index = storage::remote_metadata_partition(key.topic_id, key.index, context_.used_partitions);
  pending.round = catch_up_(pending.index);
}

void MetadataPublisher::publish(const storage::RemotePartition& partition, storage::RemoteSegment segment,
                                RemoteMetadata::Published done) {
  segment.broker_id = context_.here.config.node_id;
  segment.event_timestamp_ms = context_.here.shard.loop().wall_ms();
  Pending& pending = add({partition.topic_id, partition.index}, std::move(done));
  // Such a record would stop the replay on the brokers of Apache Kafka.
  if (segment.state == storage::RemoteState::kCopyStarted && !segment.is_valid()) {
    pending.stage = Stage::kAbandoned;
    pending.error = proto::ErrorCode::kInvalidRecord;
    return;
  }
  const std::vector<uint8_t> value = storage::encode_remote_record(partition, segment);
  proto::BatchBuilder builder;
  builder.append(segment.event_timestamp_ms, std::nullopt, Bytes(value));
  CHECK(builder.build(pending.batch).has_value(), "a batch without compression can be built");
  send(last_id_, pending);
}

void MetadataPublisher::send(uint64_t id, Pending& pending) {
  const TopicInfo* topic = context_.topic;
  if (topic == nullptr || context_.here.stopping) return;
  pending.stage = Stage::kSent;
  pending.index = storage::remote_metadata_partition(pending.key.topic_id, pending.key.index, context_.used_partitions);
  producer_.produce(*topic, *topic->partition(pending.index), pending.batch, [this, id](const auto& outcome) {
    const auto found = pending_.find(id);
    if (found == pending_.end() || found->second.stage != Stage::kSent) return;
    Pending& sent = found->second;
    if (outcome.error == proto::ErrorCode::kNone) {
      sent.stage = Stage::kCommitted;
      sent.round = catch_up_(sent.index);
    } else {
      sent.stage = Stage::kUnsent;
      sent.error = outcome.error;
    }
  });
}

void MetadataPublisher::on_round_completed(int32_t index, uint64_t round) {
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto at = next++;
    if (at->second.stage == Stage::kCommitted && at->second.index == index && at->second.round <= round)
      pending_.extract(at).mapped().done(proto::ErrorCode::kNone);
  }
}

void MetadataPublisher::abandon() {
  for (auto& [id, pending] : pending_) pending.stage = Stage::kAbandoned;
}

void MetadataPublisher::poll() {
  const uint64_t now_ns = context_.here.shard.loop().now_ns();
  const uint64_t last_id = last_id_;  // The callbacks may publish again.
  for (auto next = pending_.begin(); next != pending_.end() && next->first <= last_id;) {
    const auto at = next++;
    if (at->second.stage == Stage::kAbandoned || now_ns >= at->second.deadline_ns) {
      auto failed = pending_.extract(at);
      failed.mapped().done(failed.mapped().error);
    } else if (at->second.stage == Stage::kUnsent) {
      send(at->first, at->second);
    }
  }
}

}  // namespace pelton::broker
