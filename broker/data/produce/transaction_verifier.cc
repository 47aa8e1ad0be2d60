#include "broker/data/produce/transaction_verifier.h"

#include <boost/container_hash/hash.hpp>
#include <string>

#include "broker/core/common/limit_log.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/produce/produce_append.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/backoff.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {
namespace {

// A coordinator is stalled if batches have waited for it this long without any progress. It is less than kOverdueNs, so
// a stall is known by the time that the receive pool opens its overdraft.
constexpr uint64_t kStalledNs = 1'000'000'000;

using proto::ErrorCode;

constexpr int16_t kFirstVersionWithAbortable = 11;
constexpr int16_t kFirstVersionWithImplicitAdd = 12;
// The markers of the producer's previous transaction are usually written within a few milliseconds, and waiting for
// them here is faster than a retry by the client.
constexpr uint64_t kFirstAddRetryNs = 1'000'000;
constexpr uint64_t kMaxAddRetryNs = 8'000'000;
constexpr uint64_t kAddRetryPeriodNs = 100'000'000;

bool adds_partition(const ProduceSlot& slot) { return slot.version >= kFirstVersionWithImplicitAdd; }

// With an epoch for each transaction, every transaction starts at sequence 0.
bool skips_sequence(const ProduceSlot& slot, const std::optional<storage::ActiveProducer>& producer) {
  if (producer && producer->last_sequence != proto::kNoSequence) return false;  // The log checks the sequence.
  return adds_partition(slot) && proto::BatchView(slot.batch).base_sequence() != 0;
}

// Translates the coordinator's error into one that a producer of the request's version handles correctly.
ErrorCode translate_verification_error(const ProduceSlot& slot, ErrorCode error) {
  switch (error) {
    case ErrorCode::kProducerFenced:
      return ErrorCode::kInvalidProducerEpoch;
    case ErrorCode::kTransactionAbortable:
      return slot.version >= kFirstVersionWithAbortable ? error : ErrorCode::kInvalidTxnState;
    case ErrorCode::kConcurrentTransactions:
      return adds_partition(slot) ? error : ErrorCode::kNotEnoughReplicas;
    // Every client retries NOT_ENOUGH_REPLICAS, and none refreshes its metadata first.
    case ErrorCode::kNetworkException:
    case ErrorCode::kCoordinatorLoadInProgress:
    case ErrorCode::kCoordinatorNotAvailable:
    case ErrorCode::kNotCoordinator:
      return ErrorCode::kNotEnoughReplicas;
    default:
      return error;
  }
}

}  // namespace

// The batches of one producer for one partition. The first is being verified.
struct TransactionVerifier::Verification {
  Verification(TransactionVerifier& its_verifier, const Key& its_key) : verifier(its_verifier), key(its_key) {}

  ProduceSlot& first() { return *static_cast<ProduceSlot*>(slots.front().owner); }
  void on_retry() { verifier.query(*this); }

  TransactionVerifier& verifier;
  Key key;
  coordinator::TransactionPartition partition;
  IntrusiveList<CommitWaiter, CommitTag> slots;
  bool voided = false;
  int32_t leader_epoch = -1;  // The partition's epoch at the time of the query.
  int32_t coordinator_partition = -1;
  uint64_t retry_until_ns = 0;
  uint64_t retry_delay_ns = 0;
  Timer retry = Timer::bind<&Verification::on_retry>(this);
};

size_t TransactionVerifier::KeyHash::operator()(const Key& key) const noexcept {
  size_t hash = std::hash<Uuid>{}(key.topic_id);
  boost::hash_combine(hash, key.index);
  boost::hash_combine(hash, key.producer_id);
  return hash;
}

TransactionVerifier::TransactionVerifier(BrokerShard& here, ProduceShard& produce,
                                         coordinator::TransactionChannel& channel, FindCoordinator find_coordinator)
    : here_(here), produce_(produce), channel_(channel), find_coordinator_(find_coordinator) {}

TransactionVerifier::~TransactionVerifier() = default;

TransactionVerifier::Key TransactionVerifier::key_of(const ProduceSlot& slot) {
  return {slot.topic_id, slot.index, proto::BatchView(slot.batch).producer_id()};
}

bool TransactionVerifier::admit(ProduceSlot& slot, Partition& partition) {
  Key key = key_of(slot);
  if (auto found = verifications_.find(key); found != verifications_.end()) {
    if (reject_if_stalled(slot, partition)) return true;
    found->second->slots.push_back(slot.waiter);
    return false;
  }
  if (std::optional<bool> has_result = append_if_decided(slot, partition)) return *has_result;
  if (reject_if_stalled(slot, partition)) return true;
  Verification& verification = *verifications_.emplace(key, std::make_unique<Verification>(*this, key)).first->second;
  verification.partition = {partition.id().topic, slot.index};
  verification.slots.push_back(slot.waiter);
  begin(verification);
  return false;
}

std::optional<bool> TransactionVerifier::append_if_decided(ProduceSlot& slot, Partition& partition) {
  // The append reports these errors.
  if (partition.log().failed() || !partition.is_leader()) return append_admitted(slot, partition);
  proto::BatchView batch(slot.batch);
  switch (partition.log().producers().transaction_standing(batch.producer_id(), batch.producer_epoch())) {
    case storage::TransactionStanding::kOngoing:
      return append_admitted(slot, partition);
    case storage::TransactionStanding::kStaleEpoch:
      slot.error = ErrorCode::kInvalidProducerEpoch;
      return true;
    case storage::TransactionStanding::kUnknown:
      break;
  }
  if (!adds_partition(slot) && !here_.config.transactions.verify_partitions) return append_admitted(slot, partition);
  return std::nullopt;
}

void TransactionVerifier::begin(Verification& verification) {
  verification.retry_until_ns = here_.shard.loop().now_ns() + kAddRetryPeriodNs;
  verification.retry_delay_ns = kFirstAddRetryNs;
  query(verification);
}

void TransactionVerifier::query(Verification& verification) {
  const ProduceSlot& slot = verification.first();
  verification.voided = false;
  const Partition* partition = here_.partitions->find(slot.topic_id, slot.index);
  verification.leader_epoch = partition == nullptr ? -1 : partition->leader_epoch();
  verification.coordinator_partition = coordinator_of(slot);
  Queries& queries = queries_[verification.coordinator_partition];
  if (queries.count++ == 0) queries.progress_ns = here_.shard.loop().now_ns();
  channel_.add_partition({.transactional_id = std::string(slot.transactional_id),
                          .producer_id = verification.key.producer_id,
                          .producer_epoch = proto::BatchView(slot.batch).producer_epoch(),
                          .partition = verification.partition,
                          .verify_only = !adds_partition(slot)},
                         [this, &verification](ErrorCode error) { on_response(verification, error); });
}

void TransactionVerifier::on_response(Verification& verification, ErrorCode error) {
  ProduceSlot& slot = verification.first();
  Loop& loop = here_.shard.loop();
  Queries& queries = queries_[verification.coordinator_partition];
  --queries.count;
  queries.progress_ns = queries.response_ns = loop.now_ns();
  bool may_retry = loop.now_ns() < verification.retry_until_ns;
  if (error == ErrorCode::kConcurrentTransactions && adds_partition(slot) && may_retry) {
    loop.timers().start(verification.retry, loop.now_ns() + verification.retry_delay_ns);
    verification.retry_delay_ns = next_backoff(verification.retry_delay_ns, kFirstAddRetryNs, kMaxAddRetryNs);
    return;
  }
  if (error == ErrorCode::kNone && verification.voided) {
    if (may_retry) return query(verification);
    error = ErrorCode::kConcurrentTransactions;
  }
  verification.slots.pop_front();
  Partition* partition = here_.partitions->find(slot.topic_id, slot.index);
  bool has_result = true;
  // Another leader may have appended the transaction's marker in the meantime.
  if (partition == nullptr || !partition->is_leader() || partition->leader_epoch() != verification.leader_epoch) {
    reject(slot, ErrorCode::kNotLeaderOrFollower);
  } else if (error != ErrorCode::kNone) {
    reject(slot, error);
  } else {
    has_result = append_verified(slot, *partition);
  }
  if (has_result) finish_slot(slot);
  advance(verification);
}

bool TransactionVerifier::append_verified(ProduceSlot& slot, Partition& partition) {
  proto::BatchView batch(slot.batch);
  std::optional<storage::ActiveProducer> producer = partition.log().producers().find(batch.producer_id());
  if (producer && producer->epoch > batch.producer_epoch()) {
    slot.error = ErrorCode::kInvalidProducerEpoch;
    return true;
  }
  if (skips_sequence(slot, producer)) {
    slot.error = ErrorCode::kOutOfOrderSequenceNumber;
    slot.log_start_offset = partition.log().log_start_offset();
    return true;
  }
  // The coordinator has moved on to a later epoch, so no marker will come for this transaction. Its records must not
  // become part of the new one.
  if (producer && producer->transaction_first_offset >= 0 && producer->epoch < batch.producer_epoch()) {
    slot.error = produce_.markers().append_now(partition, abort_marker_for(*producer));
    if (slot.error != ErrorCode::kNone) return true;
    produce_.log_hanging_transaction(partition, *producer, /*committed=*/false);
  }
  return append_admitted(slot, partition);
}

void TransactionVerifier::reject(ProduceSlot& slot, ErrorCode error) {
  slot.error = translate_verification_error(slot, error);
  if (slot.error == ErrorCode::kInvalidTxnState) {
    slot.message = "the partition was not added to the transaction";
  } else if (slot.error == ErrorCode::kNotEnoughReplicas) {
    slot.message = "the transaction coordinator cannot verify the partition now";
  }
  remember_refusal(slot);
}

int32_t TransactionVerifier::coordinator_of(const ProduceSlot& slot) const {
  return find_coordinator_(*here_.catalog, slot.transactional_id);
}

// The first batches for all partitions of a stopped broker would fill the overdraft. A partition therefore also counts
// as stalled if several others of its leader are, and none of them responds.
bool TransactionVerifier::is_stalled(int32_t coordinator_partition) const {
  const TopicInfo* topic = here_.catalog->find(kTransactionsTopic);
  auto leader_of = [topic](int32_t index) {
    const PartitionInfo* info = topic == nullptr ? nullptr : topic->partition(index);
    return info == nullptr ? -1 : info->leader;
  };
  const uint64_t now_ns = here_.shard.loop().now_ns();
  int stalled = 0;
  bool responds = false;
  for (const auto& [index, queries] : queries_) {
    if (leader_of(index) != leader_of(coordinator_partition)) continue;
    responds = responds || now_ns - queries.response_ns < kStalledNs;
    if (queries.count == 0 || now_ns - queries.progress_ns < kStalledNs) continue;
    if (index == coordinator_partition) return true;
    ++stalled;
  }
  return stalled > 1 && !responds;
}

bool TransactionVerifier::reject_if_stalled(ProduceSlot& slot, const Partition& partition) {
  if (slot.pressure != BufferPressure::kOverdrawn || !is_stalled(coordinator_of(slot))) return false;
  log_limit(Limit::kStalledBatches, partition.id().directory_name());
  reject(slot, ErrorCode::kCoordinatorNotAvailable);
  return true;
}

// Appends the waiting batches up to the next one that needs a verification.
void TransactionVerifier::advance(Verification& verification) {
  while (!verification.slots.empty()) {
    ProduceSlot& slot = verification.first();
    verification.slots.pop_front();
    Partition* partition = here_.partitions->find(slot.topic_id, slot.index);
    if (partition == nullptr) slot.error = ErrorCode::kNotLeaderOrFollower;
    std::optional<bool> has_result = partition == nullptr ? true : append_if_decided(slot, *partition);
    if (!has_result) {
      verification.slots.push_front(slot.waiter);
      return begin(verification);
    }
    if (*has_result) finish_slot(slot);
  }
  verifications_.erase(Key(verification.key));
}

void TransactionVerifier::on_marker(const Partition& partition, const coordinator::Marker& marker) {
  Key key{partition.topic_id(), partition.id().partition, marker.producer_id};
  produce_.refused().forget(
      {.topic_id = key.topic_id, .topic = partition.id().topic, .index = key.index, .producer_id = key.producer_id});
  auto found = verifications_.find(key);
  if (found == verifications_.end() || found->second->slots.empty()) return;
  // From transaction version 2 on, a marker carries the epoch of the transaction after the one that it ends.
  int16_t epoch = proto::BatchView(found->second->first().batch).producer_epoch();
  bool ends_earlier_transaction = marker.transaction_version >= 2 && marker.producer_epoch <= epoch;
  if (!ends_earlier_transaction) found->second->voided = true;
}

}  // namespace pelton::broker
