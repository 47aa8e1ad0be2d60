#include "pelton/producer.h"

#include <utility>

#include "client/producer/partitioner.h"
#include "client/producer/producer_core.h"
#include "client/producer/reporter.h"

namespace pelton::client {

using TransactionOperation = detail::produce::TransactionState::Operation;

namespace {

// The interceptors and the LogSink do not run, because another thread may have been inside them during the fork.
[[gnu::cold, gnu::noinline]] Error reject_inherited(const ProducerRecord& record, DeliveryCallback& callback) {
  static const detail::ClientConfig without_log;
  Error error = detail::inherited_error();
  detail::produce::Reporter(without_log, {}, [](const Error&) {}).report_failure(record, callback, error);
  return error;
}

}  // namespace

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
    detail::leak_if_inherited(core_);
    if (core_) core_->abandon();
    core_ = std::move(other.core_);
  }
  return *this;
}

Producer::~Producer() {
  detail::leak_if_inherited(core_);
  if (core_) core_->abandon();
}

[[gnu::flatten]] Error Producer::send(const ProducerRecord& record, DeliveryCallback callback) {
  if (!core_->claim()) return reject_inherited(record, callback);
  return core_->send(record, std::move(callback));
}

DeliveryFuture Producer::send(const ProducerRecord& record) {
  if (!core_->claim()) return reject(record, detail::inherited_error());
  return core_->send(record);
}

Error Producer::try_send(const ProducerRecord& record, DeliveryCallback&& callback) {
  if (!core_->claim()) return detail::inherited_error();
  return core_->try_send(record, callback);
}

Error Producer::reject(const ProducerRecord& record, const Error& error, DeliveryCallback callback) {
  if (!core_->claim()) return reject_inherited(record, callback);
  core_->reject(record, error, callback);
  return error;
}

DeliveryFuture Producer::reject(const ProducerRecord& record, const Error& error) {
  auto [future, callback] = detail::produce::make_future(core_->has_thread());
  reject(record, error, std::move(callback));
  return future;
}

Error Producer::flush() { return flush(detail::ProducerCore::kForever); }

Error Producer::flush(std::chrono::milliseconds timeout) {
  if (!core_->claim()) return detail::inherited_error();
  return core_->flush(timeout);
}

Error Producer::init_transactions() {
  if (!core_->claim()) return detail::inherited_error();
  return core_->run_transaction(TransactionOperation::kInit);
}

Error Producer::begin_transaction() {
  if (!core_->claim()) return detail::inherited_error();
  return core_->begin_transaction();
}

Error Producer::send_offsets(const std::map<TopicPartition, CommittedOffset>& offsets, const GroupMetadata& group) {
  if (!core_->claim()) return detail::inherited_error();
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

Error Producer::commit_transaction() {
  if (!core_->claim()) return detail::inherited_error();
  return core_->run_transaction(TransactionOperation::kCommit);
}

Error Producer::abort_transaction() {
  if (!core_->claim()) return detail::inherited_error();
  return core_->run_transaction(TransactionOperation::kAbort);
}

Error Producer::close() { return close(detail::ProducerCore::kForever); }

Error Producer::close(std::chrono::milliseconds timeout) {
  if (!core_->claim()) return detail::inherited_error();
  return core_->close(timeout);
}

Expected<std::vector<PartitionInfo>> Producer::partitions_for(std::string_view topic) {
  if (!core_->claim()) return detail::inherited_error();
  return core_->partitions_for(topic);
}

Metrics Producer::metrics() const { return core_->claim() ? core_->metrics() : Metrics(); }

Statistics Producer::statistics() const { return core_->claim() ? core_->statistics() : Statistics(); }

int Producer::descriptor() const { return core_->claim() ? core_->descriptor() : -1; }

Error Producer::poll(std::chrono::milliseconds timeout) {
  if (!core_->claim()) return detail::inherited_error();
  if (core_->has_thread())
    return {ErrorCode::kInvalidArgument, "poll() is only for a producer without a sender thread"};
  core_->poll(timeout);
  return {};
}

}  // namespace pelton::client
