#include "broker/server/main/transaction_recovery.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/server/main/local_transaction_channel.h"
#include "reactor/base/backoff.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxTransactionsPerRound = 1024;
constexpr uint64_t kFirstRecoveryRetryNs = 5'000'000;
constexpr uint64_t kMaxRecoveryRetryNs = 1'000'000'000;

}  // namespace

using coordinator::TransactionStatus;
using proto::ErrorCode;

TransactionFate fate_of_transaction(const coordinator::TransactionPartition& partition, int16_t producer_epoch,
                                    const TransactionStatus* status) {
  if (status == nullptr) return TransactionFate::kAbort;
  bool included = std::ranges::find(status->partitions, partition) != status->partitions.end();
  switch (status->phase) {
    case TransactionStatus::Phase::kOngoing:
      // Before transaction version 2 this may be a later transaction with the same epoch, whose outcome the records
      // then share. They were not aborted, because abort markers are synced before a later transaction can begin.
      if (included && status->producer_epoch == producer_epoch) return TransactionFate::kCoordinated;
      break;
    case TransactionStatus::Phase::kEnding:
      if (included && status->producer_epoch >= producer_epoch) return TransactionFate::kCoordinated;
      break;
    case TransactionStatus::Phase::kCommitted:
      // Only from version 2 on does an epoch identify one transaction. Its end raises the epoch by 1.
      if (status->transaction_version >= 2 && status->producer_epoch == producer_epoch + 1) {
        return TransactionFate::kCommit;
      }
      break;
    case TransactionStatus::Phase::kIdle:
    case TransactionStatus::Phase::kAborted:
      break;
  }
  return TransactionFate::kAbort;
}

TransactionRecovery::TransactionRecovery(BrokerShard& here) : here_(here) { here.partitions->add_listener(*this); }

void TransactionRecovery::on_catalog_applied(BrokerShard& here) {
  const TopicInfo* topic = here.catalog->find(kTransactionsTopic);
  Uuid previous = std::exchange(state_topic_, topic == nullptr ? Uuid{} : topic->id);
  bool deleted = !previous.is_zero() && previous != state_topic_;
  if (std::exchange(started_, true) && !deleted) return;
  unresolved_.clear();
  deferred_.clear();
  here.partitions->for_each([this](Partition& partition) { collect(partition); });
}

void TransactionRecovery::collect(Partition& partition) {
  if (partition.log().failed()) return;
  for (const storage::ActiveProducer& producer : partition.log().producers().in_transaction()) {
    unresolved_.push_back({partition.topic_id(), partition.id().partition, producer});
  }
  if (pending_ == 0 && !unresolved_.empty()) schedule(0);
}

void TransactionRecovery::schedule(uint64_t delay_ns) { here_.start_timer(timer_, delay_ns); }

void TransactionRecovery::begin_round() {
  if (here_.stopping) return;
  std::vector<int64_t> producer_ids;
  round_.clear();
  for (size_t i = 0; i < kMaxTransactionsPerRound && !unresolved_.empty(); ++i) {
    OpenTransaction open = unresolved_.front();
    unresolved_.pop_front();
    Partition* partition = here_.partitions->find(open.topic_id, open.index);
    if (partition == nullptr || partition->log().failed()) continue;
    auto now = partition->log().producers().find(open.producer.producer_id);
    if (!now || now->transaction_first_offset != open.producer.transaction_first_offset) continue;
    // A batch that arrives after this point may belong to a transaction that the response does not show yet. It changes
    // the producer's state, which prevents the marker.
    open.producer = *now;
    round_.push_back(open);
    producer_ids.push_back(now->producer_id);
  }
  pending_ = 1;
  if (round_.empty()) return finish_one();
  here_.services->transaction_channel.find_transactions(
      std::move(producer_ids),
      [this](ErrorCode error, const std::vector<TransactionStatus>& found) { on_status(error, found); });
}

void TransactionRecovery::on_status(ErrorCode error, const std::vector<TransactionStatus>& found) {
  if (error != ErrorCode::kNone || here_.stopping) {
    deferred_.insert(deferred_.end(), round_.begin(), round_.end());
    return finish_one();
  }
  boost::unordered_flat_map<int64_t, const TransactionStatus*> by_producer;
  for (const TransactionStatus& status : found) by_producer[status.producer_id] = &status;
  for (const OpenTransaction& open : round_) resolve(open, by_producer[open.producer.producer_id]);
  finish_one();
}

void TransactionRecovery::resolve(const OpenTransaction& open, const TransactionStatus* status) {
  Partition* partition = here_.partitions->find(open.topic_id, open.index);
  if (partition == nullptr) return;
  coordinator::Marker marker = abort_marker_for(open.producer);
  switch (fate_of_transaction({partition->id().topic, open.index}, open.producer.epoch, status)) {
    case TransactionFate::kCoordinated:
      // The coordinator may be about to be deleted, or its marker may have gone to a log that has been replaced since.
      // The transaction is therefore checked until it has ended.
      deferred_.push_back(open);
      return;
    case TransactionFate::kCommit:
      marker.commit = true;
      marker.producer_epoch = status->producer_epoch;
      marker.transaction_version = status->transaction_version;
      break;
    case TransactionFate::kAbort:
      break;
  }
  ++pending_;
  auto done = [this, open, commit = marker.commit](ErrorCode error) {
    if (error != ErrorCode::kNone) {
      deferred_.push_back(open);
    } else if (Partition* written = here_.partitions->find(open.topic_id, open.index)) {
      here_.services->produce.log_hanging_transaction(*written, open.producer, commit);
    }
    finish_one();
  };
  write_local_marker(here_, open.topic_id, open.index, marker, done, open.producer);
}

void TransactionRecovery::finish_one() {
  if (--pending_ > 0) return;
  if (!unresolved_.empty()) return schedule(0);
  unresolved_.swap(deferred_);
  if (unresolved_.empty()) {
    retry_delay_ns_ = 0;
    return;
  }
  retry_delay_ns_ = next_backoff(retry_delay_ns_, kFirstRecoveryRetryNs, kMaxRecoveryRetryNs);
  schedule(retry_delay_ns_);
}

}  // namespace pelton::broker
