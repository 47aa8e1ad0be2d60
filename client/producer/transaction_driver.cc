#include "client/producer/transaction_driver.h"

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/config/errors.h"
#include "proto/messages/add_offsets_to_txn.h"
#include "proto/messages/add_partitions_to_txn.h"
#include "proto/messages/end_txn.h"
#include "proto/messages/error_code.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/txn_offset_commit.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail::produce {
namespace {

// Version 5 of EndTxn and of TxnOffsetCommit tells the broker that the client follows transaction.version 2.
constexpr int16_t kLastExplicitVersion = 4;
constexpr int16_t kImplicitVersion = 5;

bool is_fatal(const Error& error) {
  using enum ErrorCode;
  constexpr ErrorCode kCodes[] = {kProducerFenced, kInvalidProducerIdMapping, kInvalidTxnState,
                                  kTransactionalIdAuthorizationFailed, kUnsupportedVersion};
  return std::ranges::count(kCodes, error.code()) > 0;
}

// Collects the errors of a response's partitions, and keeps the one that says most.
class PartitionErrors {
 public:
  explicit PartitionErrors(std::string_view api) : api_(api) {}

  void add(std::string_view topic, int32_t partition, int16_t code) {
    ++count_;
    if (code == 0 || code == proto::wire(proto::ErrorCode::kOperationNotAttempted)) {
      successes_ += code == 0 ? 1 : 0;
    } else if (!error_ || error_.retriable()) {
      error_ = broker_error(code, std::string(api_) + " for " + printable(topic) + "-" + std::to_string(partition));
    }
  }
  [[nodiscard]] Error result(size_t expected) const {
    if (error_ || (successes_ == expected && count_ == expected)) return error_;
    return {ErrorCode::kMalformedResponse, "The response to " + std::string(api_) + " omits a partition"};
  }

 private:
  std::string_view api_;
  Error error_;
  size_t count_ = 0;
  size_t successes_ = 0;
};

Error take_identity(std::string_view api, ProducerIdentity received, ProducerIdentity& identity) {
  if (!received.valid() || received.epoch < 0) {
    return {ErrorCode::kMalformedResponse, std::string(api) + " returned a negative id or epoch"};
  }
  identity = received;
  return {};
}

}  // namespace

TransactionDriver::TransactionDriver(const SharedParts& parts, Cluster& cluster, std::function<void()> on_added)
    : parts_(parts),
      on_added_(std::move(on_added)),
      state_(parts.signal),
      link_(parts.loop, parts.config.client, cluster, [this](const Error& error) { on_idle(error); }),
      coordinator_{.type = CoordinatorAddress::Type::kTransaction, .key = parts.config.transactional_id} {}

void TransactionDriver::advance() {
  if (stopped_ || link_.busy()) return;
  TransactionState::Work work = state_.work();
  attempted_ = work.operation;
  if (work.operation == Operation::kInit) return request_identity();
  if (work.failure || work.operation == Operation::kAbort) {
    to_add_.clear();
    if (work.operation != Operation::kAbort && !end_sent_) return state_.finish(work.operation, work.failure);
  }
  if (!to_add_.empty()) return request_partitions();
  if (work.operation == Operation::kSendOffsets) {
    if (work.offsets->offsets.empty()) return state_.finish(work.operation, {});
    if (group_.key != work.offsets->group.group_id) {
      group_ = {.key = work.offsets->group.group_id};
      group_added_ = false;
    }
    started_ = true;
    return implicit_adds_ || group_added_ ? request_offset_commit(work.offsets) : request_add_offsets();
  }
  if (work.operation == Operation::kNone || state_.sends_in_progress()) return;
  // A send that has just ended may have failed, so the state is read again.
  if (parts_.accumulator.outstanding().empty()) end_transaction(state_.work());
}

void TransactionDriver::end_transaction(const TransactionState::Work& work) {
  const bool commit = work.operation == Operation::kCommit;
  if (commit && work.failure && !end_sent_) return state_.finish(work.operation, work.failure);
  if (started_) {
    needs_epoch_ = !commit && !implicit_adds_;
    end_sent_ = true;
    return request_end(commit);
  }
  if (needs_epoch_) return request_identity();
  finish_transaction(work.operation);
}

void TransactionDriver::finish_transaction(Operation operation) {
  end_sent_ = group_added_ = false;
  added_.clear();
  state_.finish(operation, {});
  parts_.signal.raise();
}

void TransactionDriver::on_idle(const Error& error) {
  if (error && (attempted_ == Operation::kAbort || (attempted_ != Operation::kInit && is_fatal(error)))) {
    state_.fail_forever(error);
  } else if (error) {
    end_sent_ = false;
    state_.fail(error);
    state_.finish(attempted_, error);
  }
  parts_.signal.raise();
}

Error TransactionDriver::discard_error() {
  if (!state_.draining()) return {};
  TransactionState::Work work = state_.work();
  if (work.failure) return {ErrorCode::kAborted, "The transaction has failed: " + work.failure.message()};
  return work.operation == Operation::kAbort ? Error(ErrorCode::kAborted, "The transaction was aborted") : Error();
}

bool TransactionDriver::admit(Partition& partition) {
  if (discard_error()) {
    parts_.signal.raise();
    return false;
  }
  started_ = true;
  if (implicit_adds_ || added_.contains(&partition)) return true;
  if (to_add_.insert(&partition).second) parts_.signal.raise();
  return false;
}

bool TransactionDriver::delays_close() {
  if (close_deadline_ns_ == 0) close_deadline_ns_ = parts_.loop.now_ns() + ns_of_ms(parts_.config.max_block_ms);
  Operation operation = state_.work().operation;
  return !stopped_ && (operation == Operation::kCommit || operation == Operation::kAbort) && !link_.unreachable() &&
         parts_.loop.now_ns() < close_deadline_ns_;
}

void TransactionDriver::stop() {
  stopped_ = true;
  link_.stop();
  state_.fail_forever(closed_error());
}

// With an identity, this raises the epoch without fencing a newer producer that has the same transactional id.
void TransactionDriver::request_identity() {
  link_.attempt(coordinator_, [this](Connection& connection) {
    constexpr int16_t kFirstVersionWithEpoch = 3;
    Expected<int16_t> version = connection.version<proto::InitProducerIdRequest>();
    if (identity_.valid() && version && *version < kFirstVersionWithEpoch) {
      return Error(ErrorCode::kUnsupportedVersion, "The broker cannot recover a producer from a failed transaction");
    }
    if (!identity_.valid()) implicit_adds_ = connection.transaction_version() >= 2;
    proto::InitProducerIdRequest request{.transactional_id = coordinator_.key,
                                         .transaction_timeout_ms = parts_.config.transaction_timeout_ms,
                                         .producer_id = proto::ProducerId(identity_.id),
                                         .producer_epoch = identity_.epoch};
    auto read = [this](const proto::InitProducerIdResponse& reply) {
      Error error = broker_error(reply.error_code, "InitProducerId");
      if (!error) error = take_identity("InitProducerId", {reply.producer_id.value, reply.producer_epoch}, identity_);
      if (error) return error;
      needs_epoch_ = false;
      finish_transaction(attempted_);
      return error;
    };
    return link_.send<proto::InitProducerIdResponse>(connection, request, proto::InitProducerIdRequest::kMaxVersion,
                                                     read);
  });
}

void TransactionDriver::request_partitions() {
  attempted_ = Operation::kNone;
  link_.attempt(coordinator_, [this](Connection& connection) {
    using Request = proto::AddPartitionsToTxnRequest;
    constexpr int16_t kLastClientVersion = 3;
    std::map<std::string_view, std::vector<int32_t>> indexes;
    for (const Partition* partition : to_add_) indexes[partition->topic.name].push_back(partition->index);
    std::vector<Request::AddPartitionsToTxnTopic> topics;
    topics.reserve(indexes.size());
    for (auto& [name, partitions] : indexes) topics.push_back({name, partitions});
    Request request{.v3_and_below_transactional_id = coordinator_.key,
                    .v3_and_below_producer_id = proto::ProducerId(identity_.id),
                    .v3_and_below_producer_epoch = identity_.epoch,
                    .v3_and_below_topics = topics};
    auto read = [this, asked = to_add_](const proto::AddPartitionsToTxnResponse& reply) {
      PartitionErrors errors("AddPartitionsToTxn");
      for (const auto& topic : reply.results_by_topic_v3_and_below) {
        for (const auto& result : topic.results_by_partition) {
          errors.add(topic.name, result.partition_index, result.partition_error_code);
        }
      }
      if (Error error = errors.result(asked.size())) return error;
      for (Partition* partition : asked) added_.insert(to_add_.extract(partition));
      on_added_();
      return Error();
    };
    return link_.send<proto::AddPartitionsToTxnResponse>(connection, request, kLastClientVersion, std::move(read));
  });
}

void TransactionDriver::request_add_offsets() {
  link_.attempt(coordinator_, [this](Connection& connection) {
    proto::AddOffsetsToTxnRequest request{coordinator_.key, proto::ProducerId(identity_.id), identity_.epoch,
                                          group_.key};
    auto read = [this](const proto::AddOffsetsToTxnResponse& reply) {
      group_added_ = reply.error_code == 0;
      return broker_error(reply.error_code, "AddOffsetsToTxn");
    };
    return link_.send<proto::AddOffsetsToTxnResponse>(connection, request, kLastExplicitVersion, read);
  });
}

void TransactionDriver::request_offset_commit(std::shared_ptr<const TransactionOffsets> offsets) {
  link_.attempt(group_, [this, offsets = std::move(offsets)](Connection& connection) {
    using Request = proto::TxnOffsetCommitRequest;
    constexpr int16_t kFirstVersionWithMember = 3;
    const GroupMetadata& group = offsets->group;
    Expected<int16_t> version = connection.version<Request>();
    if (!group.member_id.empty() && version && *version < kFirstVersionWithMember) {
      return Error(ErrorCode::kUnsupportedVersion, "The broker cannot check the member of a transactional commit");
    }
    std::vector<Request::TxnOffsetCommitRequestTopic> topics;
    std::vector<Request::TxnOffsetCommitRequestPartition> partitions;
    partitions.reserve(offsets->offsets.size());  // The topics point into it.
    for (const auto& [place, offset] : offsets->offsets) {
      if (topics.empty() || topics.back().name != place.topic) topics.push_back({.name = place.topic});
      partitions.push_back({place.partition, offset.offset, offset.leader_epoch, offset.metadata});
      topics.back().partitions = std::span(partitions).last(topics.back().partitions.size() + 1);
    }
    Request request{.transactional_id = coordinator_.key,
                    .group_id = group.group_id,
                    .producer_id = proto::ProducerId(identity_.id),
                    .producer_epoch = identity_.epoch,
                    .generation_id_or_member_epoch = group.member_epoch,
                    .member_id = group.member_id,
                    .group_instance_id = group.instance_id,
                    .topics = topics};
    auto read = [this, count = partitions.size()](const proto::TxnOffsetCommitResponse& reply) {
      PartitionErrors errors("TxnOffsetCommit");
      for (const auto& topic : reply.topics) {
        for (const auto& result : topic.partitions) errors.add(topic.name, result.partition_index, result.error_code);
      }
      Error error = errors.result(count);
      if (!error) state_.finish(Operation::kSendOffsets, {});
      return error;
    };
    return link_.send<proto::TxnOffsetCommitResponse>(connection, request,
                                                      implicit_adds_ ? kImplicitVersion : kLastExplicitVersion, read);
  });
}

void TransactionDriver::request_end(bool commit) {
  link_.attempt(coordinator_, [this, commit](Connection& connection) {
    proto::EndTxnRequest request{coordinator_.key, proto::ProducerId(identity_.id), identity_.epoch, commit};
    auto read = [this, commit](const proto::EndTxnResponse& reply) {
      Error error = broker_error(reply.error_code, "EndTxn");
      // The coordinator has nothing to abort if no partition was added successfully.
      bool never_began = !commit && !implicit_adds_ && added_.empty() && !group_added_;
      if (never_began && error.code() == ErrorCode::kInvalidTxnState) error = {};
      if (!error && implicit_adds_) {
        error = take_identity("EndTxn", {reply.producer_id.value, reply.producer_epoch}, identity_);
      }
      if (!error) started_ = false;
      return error;
    };
    return link_.send<proto::EndTxnResponse>(connection, request,
                                             implicit_adds_ ? kImplicitVersion : kLastExplicitVersion, read);
  });
}

}  // namespace pelton::client::detail::produce
