// The public Consumer, which forwards to its ConsumerCore.
#include "pelton/consumer.h"

#include <algorithm>
#include <string>

#include "client/consumer/consumer_core.h"

namespace pelton::client {

Expected<Consumer> Consumer::create(const Properties& properties, ConsumerOptions options) {
  auto config = detail::read_consumer_config(properties, std::move(options.log), std::move(options.token_callback));
  if (!config) return config.error();
  auto runtime = detail::Runtime::create(config->client, true);
  if (!runtime) return runtime.error();
  return Consumer(std::make_shared<detail::ConsumerCore>(std::move(*config), std::move(*runtime)));
}

Consumer::Consumer(std::shared_ptr<detail::ConsumerCore> core) : core_(std::move(core)) {}
Consumer::Consumer(Consumer&& other) noexcept = default;

// Closing runs a rebalance callback, which may call this object. It therefore happens while `core_` is still set.
Consumer& Consumer::operator=(Consumer&& other) noexcept {
  if (this == &other) return *this;
  detail::leak_if_inherited(core_);
  if (core_) core_->close();
  core_ = std::move(other.core_);
  return *this;
}

Consumer::~Consumer() {
  detail::leak_if_inherited(core_);
  if (core_) core_->close();
}

Error Consumer::subscribe(const std::vector<std::string>& topics, RebalanceListener listener) {
  if (core_->inherited()) return detail::inherited_error();
  if (topics.empty()) return {ErrorCode::kInvalidArgument, "a subscription needs at least one topic"};
  return core_->subscribe({.topics = topics}, std::move(listener));
}

Error Consumer::subscribe_pattern(std::string_view pattern, RebalanceListener listener) {
  if (core_->inherited()) return detail::inherited_error();
  if (Error error = detail::check_name("pattern", pattern)) return error;
  return core_->subscribe({.pattern = std::string(pattern)}, std::move(listener));
}

Error Consumer::unsubscribe() {
  if (core_->inherited()) return detail::inherited_error();
  return core_->unsubscribe();
}

Subscription Consumer::subscription() const { return core_->inherited() ? Subscription() : core_->subscription(); }

GroupMetadata Consumer::group_metadata() const {
  return core_->inherited() ? GroupMetadata() : core_->group_metadata();
}

Error Consumer::assign(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->assign(partitions);
}

Consumer::Partitions Consumer::assignment() const { return core_->inherited() ? Partitions() : core_->assignment(); }

Error Consumer::seek(const TopicPartition& partition, int64_t offset) { return seek_with_epoch(partition, offset, -1); }

Error Consumer::seek_with_epoch(const TopicPartition& partition, int64_t offset, int32_t leader_epoch) {
  if (core_->inherited()) return detail::inherited_error();
  if (offset < 0) return {ErrorCode::kInvalidArgument, "an offset must not be negative"};
  return core_->seek({partition}, detail::Lookup::kNone, {offset, std::max(leader_epoch, -1)});
}

Error Consumer::seek_to_beginning(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->seek(partitions.empty() ? assignment() : partitions, detail::Lookup::kEarliest);
}

Error Consumer::seek_to_end(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->seek(partitions.empty() ? assignment() : partitions, detail::Lookup::kLatest);
}

Error Consumer::pause(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->set_paused(partitions, true);
}

Error Consumer::resume(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->set_paused(partitions, false);
}

Expected<int64_t> Consumer::position(const TopicPartition& partition) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->position(partition);
}

Expected<ConsumerRecords> Consumer::poll(std::chrono::milliseconds timeout) {
  std::optional<TopicPartition> failed;
  return poll(timeout, failed);
}

Expected<ConsumerRecords> Consumer::poll(std::chrono::milliseconds timeout, std::optional<TopicPartition>& failed) {
  failed.reset();
  if (core_->inherited()) return detail::inherited_error();
  return core_->poll(timeout, failed);
}

void Consumer::wakeup() {
  if (!core_->inherited()) core_->wakeup();
}

int Consumer::descriptor() const { return core_->inherited() ? -1 : core_->descriptor(); }

Error Consumer::commit() {
  if (core_->inherited()) return detail::inherited_error();
  return core_->commit_positions();
}

Error Consumer::commit(const Commits& offsets) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->commit(offsets);
}

Error Consumer::commit_async(CommitCallback callback) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->commit_async(nullptr, std::move(callback));
}

Error Consumer::commit_async(const Commits& offsets, CommitCallback callback) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->commit_async(&offsets, std::move(callback));
}

Error Consumer::store_offset(const ConsumerRecord& record) {
  int64_t next = record.offset >= 0 && record.offset < INT64_MAX ? record.offset + 1 : -1;
  return store_offsets({{{std::string(record.topic), record.partition}, {next, {}, record.leader_epoch}}});
}

Error Consumer::store_offsets(const Commits& offsets) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->store_offsets(offsets);
}

Expected<Consumer::Commits> Consumer::committed(const Partitions& partitions) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->committed(partitions);
}

Expected<std::vector<PartitionInfo>> Consumer::partitions_for(std::string_view topic) {
  if (Error error = detail::check_name("topic name", topic)) return error;
  const detail::ConsumerConfig& config = core_->config();
  std::string name(topic);
  std::vector<PartitionInfo> result;
  Error error = core_->caller().run({config.api_timeout_ms}, [&](detail::Call& call) {
    detail::query_topic(call, name, config.client.allow_auto_create_topics,
                        [&](const detail::TopicReply& reply) { result = detail::partitions_of(reply); });
  });
  if (error) return error;
  return result;
}

Expected<Consumer::Offsets> Consumer::beginning_offsets(const Partitions& partitions) {
  return detail::list_offsets(core_->caller(), core_->config().api_timeout_ms, partitions, detail::kEarliestOffset,
                              core_->config().read_committed);
}

Expected<Consumer::Offsets> Consumer::end_offsets(const Partitions& partitions) {
  return detail::list_offsets(core_->caller(), core_->config().api_timeout_ms, partitions, detail::kLatestOffset,
                              core_->config().read_committed);
}

Expected<Consumer::TimedOffsets> Consumer::offsets_for_times(const std::map<TopicPartition, int64_t>& timestamps) {
  for (const auto& entry : timestamps) {
    if (entry.second < 0) return Error(ErrorCode::kInvalidArgument, "a timestamp must not be negative");
  }
  return detail::list_offsets(core_->caller(), core_->config().api_timeout_ms, timestamps,
                              core_->config().read_committed);
}

Metrics Consumer::metrics() const { return core_->inherited() ? Metrics() : core_->metrics(); }

Statistics Consumer::statistics() const { return core_->inherited() ? Statistics() : core_->statistics(); }

Error Consumer::close() { return close_within(detail::ConsumerCore::kDefaultCloseTimeout); }

Error Consumer::close_within(std::chrono::milliseconds timeout) {
  if (core_->inherited()) return detail::inherited_error();
  return core_->close(timeout);
}

}  // namespace pelton::client
