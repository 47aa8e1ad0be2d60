#include "client/producer/intake.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

namespace pelton::client::detail::produce {
namespace {

constexpr uint64_t kNoParkedDeadline = UINT64_MAX;

// Returns a copy of the record whose key, value and headers point into `bytes`.
ProducerRecord copy_record(const SizedRecord& sized, std::string& bytes) {
  bytes.reserve(sized.payload_bytes);
  auto keep = [&](std::string_view view) {
    bytes.append(view);
    return std::string_view(bytes).substr(bytes.size() - view.size());
  };
  ProducerRecord copy = sized.record;
  if (copy.key) copy.key = keep(*copy.key);
  if (copy.value) copy.value = keep(*copy.value);
  for (Header& header : copy.headers) {
    header.key = keep(header.key);
    if (header.value) header.value = keep(*header.value);
  }
  return copy;
}

}  // namespace

Intake::Intake(const SharedParts& parts, Partitioner partitioner, RecordClock clock)
    : parts_(parts), partitioner_(std::move(partitioner)), clock_(clock) {}

[[gnu::flatten]] bool Intake::accept_quickly(const ProducerRecord& record, DeliveryCallback& callback) {
  if ((partitioner_ && !record.partition) || parts_.accumulator.outstanding().closed()) [[unlikely]]
    return false;
  const int64_t timestamp = record.timestamp ? *record.timestamp : clock_.now_ms();
  Topic* topic = recent_topic_.load(std::memory_order_acquire);
  if (topic == nullptr || !same_name(topic->name, record.topic)) topic = parts_.topics.find(record.topic);
  if (topic == nullptr || timestamp < 0) [[unlikely]]
    return false;
  const int32_t count = topic->open_partitions.load(std::memory_order_acquire);
  if (int32_t asked = record.partition.value_or(0); asked < 0 || asked >= count) [[unlikely]]
    return false;
  // A record that fits an open batch is within the size limits.
  return parts_.accumulator.append_quickly(*topic, built_in_partition(record, count), SizedRecord(record), timestamp,
                                           callback);
}

Error Intake::accept(const ProducerRecord& record, DeliveryCallback& callback, WaitBudget& budget) {
  SizedRecord sized(record);
  if (Error error = check(sized)) return error;
  Topic* topic = parts_.topics.find(record.topic);
  if (topic == nullptr) {
    Expected<Topic*> added = parts_.topics.add(record.topic);
    if (!added) return added.error();
    topic = *added;
  }
  if (recent_topic_.load(std::memory_order_relaxed) != topic) recent_topic_.store(topic, std::memory_order_release);
  int32_t count = topic->open_partitions.load(std::memory_order_acquire);
  if (count <= record.partition.value_or(0)) {
    if (!budget.may_wait()) return park(*topic, sized, callback);
    Expected<int32_t> awaited = wait_for_metadata(*topic, record.partition.value_or(0), budget);
    if (!awaited) return awaited.error();
    count = *awaited;
  }
  int32_t partition = 0;
  if (partitioner_ && !record.partition) {
    Expected<int32_t> chosen = ask_partitioner(*topic, record);
    if (!chosen) return chosen.error();
    partition = *chosen;
  } else {
    partition = built_in_partition(record, count);
  }
  int64_t timestamp = record.timestamp ? *record.timestamp : clock_.now_ms();
  return parts_.accumulator.append(*topic, {sized, partition, timestamp, callback, budget});
}

// A thread that refilled the buffer as fast as the parked records leave it would keep the topic on this slow path for
// ever, and starve the callers of send(). After an overflow, the parked records therefore drain first.
Error Intake::try_accept(const ProducerRecord& record, DeliveryCallback& callback) {
  Topic* topic = has_parked_records() ? parts_.topics.find(record.topic) : nullptr;
  if (topic != nullptr && !parts_.accumulator.outstanding().closed()) {
    std::lock_guard lock(topic->mutex);
    if (topic->overflowed && topic->known) {
      return {ErrorCode::kBufferExhausted, "Records that waited for metadata have filled buffer.memory"};
    }
  }
  WaitBudget none;
  Error error = accept(record, callback, none);
  if (topic != nullptr && error.code() == ErrorCode::kBufferExhausted) {
    std::lock_guard lock(topic->mutex);
    topic->overflowed = topic->parked_records > 0;
  }
  return error;
}

Error Intake::check(const SizedRecord& sized) const {
  const ProducerConfig& config = parts_.config;
  if (parts_.accumulator.outstanding().closed()) return closed_error();
  if (sized.record.partition.value_or(0) < 0 || sized.record.timestamp.value_or(0) < 0) {
    return {ErrorCode::kInvalidArgument, "The partition and the timestamp of a record must not be negative"};
  }
  size_t limit = std::min(config.max_request_bytes, config.record_may_exceed_buffer ? SIZE_MAX : config.buffer_bytes);
  if (sized.batch_bytes() <= limit) return {};
  return {ErrorCode::kRecordTooLarge,
          "The record takes " + std::to_string(sized.batch_bytes()) + " bytes, which is more than " +
              (limit == config.max_request_bytes ? "max.request.size (" : "buffer.memory (") + std::to_string(limit) +
              ")"};
}

Expected<int32_t> Intake::wait_for_metadata(Topic& topic, int32_t partition, WaitBudget& budget) {
  uint64_t start_ns = parts_.loop.io().now_ns();
  Expected<int32_t> count = parts_.topics.wait_for(topic, partition, budget);
  uint64_t end_ns = parts_.loop.io().now_ns();
  parts_.metrics.record(Sensor::kMetadataWaitTime, static_cast<double>(end_ns - start_ns), end_ns);
  return count;
}

Expected<std::vector<PartitionInfo>> Intake::partitions_for(std::string_view name, WaitBudget& budget) {
  if (parts_.accumulator.outstanding().closed()) return closed_error();
  Expected<Topic*> added = parts_.topics.add(name);
  if (!added) return added.error();
  Topic& topic = **added;
  topic.used = true;
  if (budget.may_wait()) {
    if (Expected<int32_t> count = wait_for_metadata(topic, 0, budget); !count) return count.error();
  } else if (std::lock_guard lock(topic.mutex); !topic.known) {
    parts_.topics.post_refresh(topic);
    if (is_permanent(topic.error)) return topic.error;
    return Error(ErrorCode::kWouldBlock, "The metadata of topic " + topic.name + " has been requested; ask again");
  }
  return topic.layout()->partitions;
}

Expected<int32_t> Intake::ask_partitioner(const Topic& topic, const ProducerRecord& record) const {
  std::shared_ptr<const TopicLayout> layout = topic.layout();
  int32_t partition = 0;
  try {
    partition = partitioner_(record, layout->partitions);
  } catch (...) {
    return Error(ErrorCode::kInvalidArgument, "The partitioner threw an exception: " + current_exception_message());
  }
  if (partition >= 0 && std::cmp_less(partition, layout->partitions.size())) return partition;
  return Error(ErrorCode::kInvalidArgument, "The partitioner chose partition " + std::to_string(partition) +
                                                ", but topic " + topic.name + " has " +
                                                std::to_string(layout->partitions.size()) + " partitions");
}

inline int32_t Intake::built_in_partition(const ProducerRecord& record, int32_t count) const {
  if (record.partition) return *record.partition;
  const KeyRule rule = parts_.config.key_rule;
  if (rule != KeyRule::kMurmur2Random) return partition_by_rule(rule, record.key, count).value_or(kStickyPartition);
  return record.key ? partition_for_key(*record.key, count) : kStickyPartition;
}

Error Intake::park(Topic& topic, const SizedRecord& sized, DeliveryCallback& callback) {
  if (parts_.config.max_block_ms == 0) {
    std::lock_guard lock(topic.mutex);
    parts_.topics.post_refresh(topic);
    return parts_.topics.timeout_error(topic, sized.record.partition.value_or(0));
  }
  // The bookkeeping is charged too, but must not make a record of a legal size too large.
  size_t bytes = std::min(sizeof(ParkedRecord) + sized.payload_bytes + sized.record.headers.size() * sizeof(Header),
                          parts_.config.buffer_bytes);
  if (Error error = parts_.accumulator.pool().reserve(bytes)) return error;
  std::list<ParkedRecord> node(1);
  ParkedRecord& parked = node.front();
  parked.record = copy_record(sized, parked.bytes);
  parked.record.topic = topic.name;
  if (!parked.record.timestamp) parked.record.timestamp = clock_.now_ms();
  parked.charged_bytes = bytes;
  {
    std::lock_guard topic_lock(topic.mutex);
    if (!parts_.accumulator.outstanding().add(parked)) {
      parts_.accumulator.pool().unreserve(bytes);
      return closed_error();
    }
    parked.callback = std::move(callback);
    parked.deadline_ns = parts_.loop.io().now_ns() + ns_of_ms(parts_.config.max_block_ms);
    parked.refreshes = topic.refreshes;
    ++parked_count_;
    ++topic.parked_records;
    topic.publish();
    std::lock_guard lock(parked_mutex_);
    ParkedTopic& queue = parked_[topic.order];
    if (queue.topic == nullptr) queue.topic = &topic;
    queue.records.splice(queue.records.end(), node);
  }
  parts_.signal.raise();
  return {};
}

void Intake::resume(const Error& discard) {
  if (!has_parked_records()) return;
  uint64_t deadline_ns = kNoParkedDeadline;
  std::unique_lock lock(parked_mutex_);
  for (auto entry = parked_.begin(); entry != parked_.end();) {
    lock.unlock();
    deadline_ns = std::min(deadline_ns, resume(entry->second, discard));
    lock.lock();
    entry = entry->second.records.empty() ? parked_.erase(entry) : std::next(entry);
  }
  if (deadline_ns == kNoParkedDeadline) {
    parts_.loop.timers().cancel(timer_);
  } else {
    parts_.loop.timers().start(timer_, deadline_ns);
  }
}

// Returns the deadline of the first record that stays parked. Records that callbacks park meanwhile raise the signal
// again and are left to that round, so this loop ends.
uint64_t Intake::resume(ParkedTopic& queue, const Error& discard) {
  Topic& topic = *queue.topic;
  std::unique_lock lock(parked_mutex_);
  size_t count = queue.records.size();
  lock.unlock();
  uint64_t deadline_ns = kNoParkedDeadline;
  bool flushed = false;
  for (; count > 0; --count) {
    lock.lock();
    ParkedRecord& parked = queue.records.front();
    lock.unlock();
    Error error = discard;
    if (!error && !try_append(topic, parked, error)) {
      deadline_ns = parked.deadline_ns;
      break;
    }
    std::list<ParkedRecord> finished;
    {
      std::scoped_lock both(topic.mutex, parked_mutex_);
      finished.splice(finished.end(), queue.records, queue.records.begin());
      if (--topic.parked_records == 0) topic.publish();
    }
    parts_.accumulator.pool().unreserve(parked.charged_bytes);
    if (error) {
      parts_.metrics.record(Sensor::kRecordError, 1, parts_.loop.now_ns());
      parts_.reporter.report_failure(parked.record, parked.callback, error);
      parked.callback = {};
    }
    flushed |= parked.ticket <= parts_.accumulator.outstanding().flushed_ticket();
    --parked_count_;
    parts_.accumulator.outstanding().remove(parked);
  }
  if (flushed) parts_.accumulator.begin_flush();
  return deadline_ns;
}

// Returns false if the record stays parked. Otherwise it has been appended, or `error` is set.
bool Intake::try_append(Topic& topic, ParkedRecord& parked, Error& error) {
  ProducerRecord& record = parked.record;
  const bool expired = parts_.loop.now_ns() >= parked.deadline_ns;
  std::unique_lock lock(topic.mutex);
  const int32_t count = topic.partition_count();
  if (count <= record.partition.value_or(0)) {
    const bool refreshed = topic.refreshes != parked.refreshes;
    if (refreshed && is_permanent(topic.error)) {
      error = topic.error;
    } else if (refreshed && count > 0) {
      // Waiting for the partition to be created would hold up all later records of the topic.
      error = {ErrorCode::kUnknownTopicOrPartition, "Topic " + topic.name + " has no partition " +
                                                        std::to_string(*record.partition) + "; it has " +
                                                        std::to_string(count) + " partitions"};
    } else if (expired) {
      parts_.topics.copy_connection_error();
      error = parts_.topics.timeout_error(topic, record.partition.value_or(0));
    } else {
      lock.unlock();
      parts_.topics.refresh(topic);
      return false;
    }
    return true;
  }
  lock.unlock();

  if (partitioner_ && !record.partition) {
    Expected<int32_t> chosen = ask_partitioner(topic, record);
    if (!chosen) {
      error = chosen.error();
      return true;
    }
    record.partition = *chosen;
  }
  SizedRecord sized(record);
  WaitBudget none;
  error = parts_.accumulator.append(
      topic, {sized, built_in_partition(record, count), *record.timestamp, parked.callback, none, true});
  return !error || expired;
}

}  // namespace pelton::client::detail::produce
