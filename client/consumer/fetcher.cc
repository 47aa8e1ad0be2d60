// This file decides which broker fetches each partition. The lookups and the Fetch requests have their own files.
#include "client/consumer/fetcher.h"

#include <algorithm>
#include <cstddef>

#include "client/call/queries.h"

namespace pelton::client::detail {

void Fetcher::on_signal() {
  step([] {});
}

void Fetcher::on_can_send(int32_t) {
  step([] {});
}

void Fetcher::on_topic(const TopicMetadata& topic) {
  // This is not an error for poll(), because a broker with stale metadata reports the same.
  if (topic.error.code() != ErrorCode::kUnknownTopicOrPartition) {
    missing_topics_.erase(topic.name);
  } else if (missing_topics_.insert(topic.name).second) {
    config_.client.log(LogLevel::kWarn, topic.error.message() + "; its partitions deliver nothing while it is missing");
  }
  // A step may unwatch the topic, which destroys its metadata.
  step([this, name = topic.name] {
    auto found = topics_.find(name);
    if (found == topics_.end()) return;
    for (auto& [index, partition] : found->second) reconcile(*partition);
  });
}

void Fetcher::on_fatal_error(const Error& error) {
  step([&] {
    assignment_.fatal_error = error;
    positions_changed_ = true;
  });
}

void Fetcher::stop() {
  stopped_ = true;
  loop().timers().cancel(timer_);
}

void Fetcher::apply_changes() {
  for (const PartitionPtr& partition : assignment_.take_changed()) {
    const TopicPartition& id = *partition->id;
    if (partition->assigned) {
      auto [topic, added] = topics_.try_emplace(id.topic);
      if (added) caller_.cluster().watch(id.topic);
      topic->second[id.partition] = partition;
      if (std::exchange(partition->must_back_off, false)) back_off(*partition);
      reconcile(*partition);
      continue;
    }
    // A partition that is assigned again is a new object, which comes later in the list.
    leave_session(*partition);
    auto topic = topics_.find(id.topic);
    if (topic == topics_.end()) continue;
    topic->second.erase(id.partition);
    if (!topic->second.empty()) continue;
    topics_.erase(topic);
    missing_topics_.erase(id.topic);
    caller_.cluster().unwatch(id.topic);
  }
}

void Fetcher::reconcile(AssignedPartition& partition) {
  if (!partition.assigned || partition.failed || partition.backing_off) return leave_session(partition);
  const TopicMetadata* topic = caller_.cluster().topic(partition.id->topic);
  const PartitionInfo* info = route(partition, topic);
  partition.leader = info != nullptr ? info->leader : -1;

  if (partition.lookup == Lookup::kCommitted && config_.group_id.empty()) partition.lookup = Lookup::kPolicy;
  if (partition.lookup == Lookup::kPolicy && config_.offset_reset == OffsetReset::kNone) {
    partition.lookup = Lookup::kCommitted;
    return fail(partition, {ErrorCode::kNoOffset,
                            partition_name(*partition.id) + " has no committed offset, and auto.offset.reset is none"});
  }
  bool can_look_up = partition.lookup == Lookup::kCommitted || (partition.lookup != Lookup::kNone && info != nullptr);
  if (can_look_up && std::exchange(partition.lookup_generation, partition.generation) != partition.generation) {
    if (partition.lookup == Lookup::kCommitted) {
      lookups_[kAnyBroker].push_back({partition.shared_from_this(), partition.generation});
    } else {
      lookups_[info->leader].push_back(
          {partition.shared_from_this(), partition.generation, topic->id, info->leader_epoch});
    }
  }

  if (info == nullptr || partition.paused || partition.lookup != Lookup::kNone) return leave_session(partition);
  if (partition.request && !partition.chunks.empty()) return leave_session(partition);
  if (awaits_leader_epoch(partition, info->leader_epoch)) return leave_session(partition);
  int32_t replica = choose_replica(partition, *info);
  if (partition.broker != replica) leave_session(partition);
  partition.broker = replica;
  FetchTarget target{topic->id, partition.fetch_position, info->leader_epoch, partition.generation,
                     replica != info->leader};
  if (partition.request) target.max_bytes = partition.request->bytes;
  Broker& broker = brokers_[replica];
  broker.has_requests |= partition.request.has_value();
  broker.id = replica;
  broker.session.set(*partition.id, target, reports_end(partition));
}

// Returns the partition's metadata if it can be fetched from a leader.
const PartitionInfo* Fetcher::route(AssignedPartition& partition, const TopicMetadata* topic) {
  if (topic == nullptr) return nullptr;
  if (topic->error && !is_transient(topic->error)) {
    fail(partition, topic->error);
    caller_.cluster().request_refresh();
    return nullptr;
  }
  auto index = static_cast<size_t>(partition.id->partition);
  if (topic->error || index >= topic->partitions.size() || topic->partitions[index].leader < 0) {
    caller_.cluster().request_refresh();
    return nullptr;
  }
  if (!topic->id.is_zero() && partition.topic_id != topic->id) follow_topic_id(partition, topic->id);
  return partition.failed ? nullptr : &topic->partitions[index];
}

// Topic ids have no order, so the id from a stale broker looks like that of a recreated topic. The position in the
// previous topic is therefore kept, in case its id returns.
void Fetcher::follow_topic_id(AssignedPartition& partition, const Uuid& topic_id) {
  const ReplacedTopic current{partition.topic_id, partition.fetch_position};
  if (partition.replaced.id == topic_id) {
    assignment_.jump(partition, Lookup::kNone, std::exchange(partition.replaced, current).position);
    partition.topic_id = topic_id;
    positions_changed_ = true;
  } else if (!current.id.is_zero()) {
    partition.replaced = current;
    reset_position(partition, "the topic has been deleted and created again");
  }
}

// A position from a later epoch than the leader's shows that the metadata is stale (KIP-320). That leader may lack the
// offset, and its response would reset the position. The wait is limited, because the epoch of an offset that was
// copied from another cluster may never be reached.
bool Fetcher::awaits_leader_epoch(AssignedPartition& partition, int32_t leader_epoch) {
  const Position position = partition.fetch_position;
  if (!partition.topic_id.is_zero() || position.epoch <= leader_epoch) return false;
  if (leader_epoch >= 0) {
    const ClientConfig& client = config_.client;
    uint64_t& end_ns = partition.epoch_wait_end_ns;
    if (end_ns == 0) end_ns = loop().now_ns() + ns_of_ms(client.request_timeout_ms);
    // Only a Metadata response ends the wait, and each one leads here.
    if (caller_.cluster().counters().metadata_refreshed_ns < end_ns) {
      caller_.cluster().request_refresh();
      return true;
    }
    client.log(LogLevel::kWarn, "offset " + std::to_string(position.offset) + " of " + partition_name(*partition.id) +
                                    " has leader epoch " + std::to_string(position.epoch) +
                                    ", but the brokers still report epoch " + std::to_string(leader_epoch) +
                                    " after request.timeout.ms; the offset is used without its epoch");
  }
  // A leader rejects an epoch that it has not reached.
  assignment_.jump(partition, Lookup::kNone, {position.offset});
  return false;
}

// Returns whether the leader or the topic has changed since a request. The end of a former leader's log must not
// become the position, and the epochs of a deleted topic must not enter the cache.
bool Fetcher::is_outdated(const TopicPartition& id, const Uuid& topic_id, int32_t leader_epoch) {
  const TopicMetadata* topic = caller_.cluster().topic(id.topic);
  auto index = static_cast<size_t>(id.partition);
  return topic == nullptr || topic->id != topic_id || index >= topic->partitions.size() ||
         topic->partitions[index].leader_epoch != leader_epoch;
}

void Fetcher::leave_session(AssignedPartition& partition) {
  if (partition.broker >= 0) brokers_[partition.broker].session.remove(*partition.id);
  partition.broker = -1;
}

void Fetcher::fail(AssignedPartition& partition, Error error) {
  assignment_.append_error(partition, std::move(error));
  leave_session(partition);
  positions_changed_ = true;
}

void Fetcher::retry_or_fail(AssignedPartition& partition, const Error& error) {
  // A corrupt log does not recover, although Kafka's table lists the error as retriable.
  if (!is_transient(error) || error.code() == ErrorCode::kCorruptMessage) return fail(partition, error);
  config_.client.log(LogLevel::kDebug, error.message());
  caller_.cluster().request_refresh();
  back_off(partition);
}

// Continues at `offset`, or where auto.offset.reset says if it is -1.
void Fetcher::reset_position(AssignedPartition& partition, const std::string& reason, int64_t offset) {
  std::string message = "offset " + std::to_string(partition.fetch_position.offset) + " of " +
                        partition_name(*partition.id) + " is not available: " + reason;
  if (config_.offset_reset == OffsetReset::kNone) return fail(partition, {ErrorCode::kOffsetOutOfRange, message});
  config_.client.log(LogLevel::kWarn, message + "; the position is reset");
  assignment_.jump(partition, offset < 0 ? Lookup::kPolicy : Lookup::kNone, {offset});
}

void Fetcher::back_off(AssignedPartition& partition) {
  leave_session(partition);
  if (std::exchange(partition.backing_off, true)) return;
  uint64_t end_ns =
      loop().now_ns() + ns_of_ms(std::min(config_.client.retry_backoff_ms, config_.client.retry_backoff_max_ms));
  backoffs_.emplace(end_ns, partition.shared_from_this());
  wake_at(end_ns);
}

void Fetcher::wake_at(uint64_t deadline_ns) {
  if (!timer_.active() || deadline_ns < timer_.deadline_ns()) loop().timers().start(timer_, deadline_ns);
}

void Fetcher::on_timer() {
  step([this] {
    while (!backoffs_.empty() && backoffs_.begin()->first <= loop().now_ns()) {
      PartitionPtr partition = std::move(backoffs_.extract(backoffs_.begin()).mapped());
      partition->backing_off = false;
      reconcile(*partition);
    }
    if (!backoffs_.empty()) wake_at(backoffs_.begin()->first);
  });
}

}  // namespace pelton::client::detail
