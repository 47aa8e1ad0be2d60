// This file decides which broker fetches each partition. The lookups and the Fetch requests have their own files.
#include "client/consumer/fetcher.h"

#include <algorithm>
#include <cstddef>

#include "client/consumer/queries.h"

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

  if (partition.lookup == Lookup::kCommitted && config_.group_id.empty()) partition.lookup = Lookup::kPolicy;
  if (partition.lookup == Lookup::kPolicy && config_.offset_reset == OffsetReset::kNone) {
    partition.lookup = Lookup::kCommitted;
    return fail(partition, {ErrorCode::kNoOffset,
                            partition_name(*partition.id) + " has no committed offset, and auto.offset.reset is none"});
  }
  bool can_look_up = partition.lookup == Lookup::kCommitted || (partition.lookup != Lookup::kNone && info != nullptr);
  if (can_look_up && std::exchange(partition.lookup_generation, partition.generation) != partition.generation) {
    int32_t broker = partition.lookup == Lookup::kCommitted ? kAnyBroker : info->leader;
    lookups_[broker].push_back({partition.shared_from_this(), partition.generation});
  }

  if (info == nullptr || partition.paused || partition.lookup != Lookup::kNone) return leave_session(partition);
  // A leader rejects an epoch that it has not reached. A committed offset has one if it was copied from another
  // cluster.
  if (partition.topic_id.is_zero() && partition.fetch_position.epoch > info->leader_epoch) {
    partition.fetch_position.epoch = -1;
  }
  if (partition.broker != info->leader) leave_session(partition);
  partition.broker = info->leader;
  brokers_[info->leader].session.set(*partition.id,
                                     {topic->id, partition.fetch_position, info->leader_epoch, partition.generation});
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
  if (!partition.topic_id.is_zero() && !topic->id.is_zero() && partition.topic_id != topic->id) {
    reset_position(partition, "the topic has been deleted and created again");
  }
  return partition.failed ? nullptr : &topic->partitions[index];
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
