#include "pelton/producer.h"

#include <utility>

#include "client/producer/partitioner.h"
#include "client/producer/producer_core.h"
#include "client/producer/reporter.h"

namespace pelton::client {

using TransactionOperation = detail::produce::TransactionState::Operation;

int32_t partition_for_key(std::string_view key, int32_t partition_count) {
  return (detail::produce::murmur2(key) & INT32_MAX) % partition_count;
}

Expected<Producer> Producer::create(const Properties& properties, ProducerOptions options) {
  auto core = detail::ProducerCore::create(properties, std::move(options));
  if (!core) return core.error();
  return Producer(*std::move(core));
}

Producer::Producer(std::shared_ptr<detail::ProducerCore> core) : core_(std::move(core)) {}

Producer::Producer(Producer&& other) noexcept = default;

Producer& Producer::operator=(Producer&& other) noexcept {
  if (this != &other) {
    if (core_) core_->abandon();
    core_ = std::move(other.core_);
  }
  return *this;
}

Producer::~Producer() {
  if (core_) core_->abandon();
}

Error Producer::send(const ProducerRecord& record, DeliveryCallback callback) {
  return core_->send(record, std::move(callback));
}

DeliveryFuture Producer::send(const ProducerRecord& record) { return core_->send(record); }

Error Producer::reject(const ProducerRecord& record, const Error& error, DeliveryCallback callback) {
  core_->reject(record, error, callback);
  return error;
}

DeliveryFuture Producer::reject(const ProducerRecord& record, const Error& error) {
  auto [future, callback] = detail::produce::make_future(core_->has_thread());
  core_->reject(record, error, callback);
  return future;
}

Error Producer::flush() { return core_->flush(); }

Error Producer::flush(std::chrono::milliseconds timeout) { return core_->flush(timeout); }

Error Producer::init_transactions() { return core_->run_transaction(TransactionOperation::kInit); }

Error Producer::begin_transaction() { return core_->begin_transaction(); }

Error Producer::send_offsets(const std::map<TopicPartition, CommittedOffset>& offsets, const GroupMetadata& group) {
  auto too_long = [](std::string_view text) { return text.size() > INT16_MAX; };
  if (group.group_id.empty() || too_long(group.group_id) || too_long(group.member_id) ||
      too_long(group.instance_id.value_or(""))) {
    return {ErrorCode::kInvalidArgument, "The group id must not be empty, and no id may exceed 32767 bytes"};
  }
  for (const auto& [place, offset] : offsets) {
    if (place.partition < 0 || offset.offset < 0 || too_long(place.topic) || too_long(offset.metadata)) {
      return {ErrorCode::kInvalidArgument,
              "Partitions and offsets must not be negative, and no topic or metadata may exceed 32767 bytes"};
    }
  }
  return core_->run_transaction(TransactionOperation::kSendOffsets,
                                std::make_shared<detail::produce::TransactionOffsets>(offsets, group));
}

Error Producer::commit_transaction() { return core_->run_transaction(TransactionOperation::kCommit); }

Error Producer::abort_transaction() { return core_->run_transaction(TransactionOperation::kAbort); }

Error Producer::close() { return core_->close(); }

Error Producer::close(std::chrono::milliseconds timeout) { return core_->close(timeout); }

Expected<std::vector<PartitionInfo>> Producer::partitions_for(std::string_view topic) {
  return core_->partitions_for(topic);
}

Metrics Producer::metrics() const { return core_->metrics(); }

int Producer::descriptor() const { return core_->descriptor(); }

Error Producer::poll(std::chrono::milliseconds timeout) {
  if (core_->has_thread())
    return {ErrorCode::kInvalidArgument, "poll() is only for a producer without a sender thread"};
  core_->poll(timeout);
  return {};
}

}  // namespace pelton::client
