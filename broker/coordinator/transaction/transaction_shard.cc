#include "broker/coordinator/transaction/transaction_shard.h"

#include <algorithm>
#include <utility>

#include "broker/coordinator/runtime/memory_report.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::transaction {

using proto::ErrorCode;

namespace {

coordinator::CoordinatorShard::Options transaction_shard_options(const TransactionConfig& config) {
  return {.topic = kTransactionsTopic,
          .write = {},
          .load_buffer_bytes = static_cast<size_t>(config.load_buffer_bytes),
          .keys = "transactional ids",
          .state = "transaction state",
          .contents = "the state of all transactional ids"};
}

}  // namespace

TransactionShard::TransactionShard(BrokerShard& here, coordinator::TransactionChannel& channel)
    : here_(here),
      channel_(channel),
      memory_(here.budgets->transactions, this),
      coordinators_(here, transaction_shard_options(here.config.transactions), *this) {}

TransactionShard::~TransactionShard() = default;

void TransactionShard::on_config_changed() {
  memory_.resize(shared_budgets(here_.config, here_.shard.count()).transactions);
}

void TransactionShard::on_catalog_applied(BrokerShard&) { coordinators_.follow_catalog(); }

void TransactionShard::stop() { coordinators_.stop(); }

TransactionShard::Found TransactionShard::find(std::string_view id) {
  auto found = coordinators_.find_loaded(id);
  return {.error = found.error, .coordinator = static_cast<TransactionCoordinator*>(found.machine)};
}

TransactionShard::Found TransactionShard::list_from(int32_t index) {
  auto listed = coordinators_.list_from(index);
  return {listed.error, static_cast<TransactionCoordinator*>(listed.machine), listed.index};
}

void TransactionShard::submit(std::string_view id, Call call, TransactionCoordinator::Callback done) {
  Found found = find(id);
  if (found.error != ErrorCode::kNone) return done(found.error, {});
  found.coordinator->submit(id, std::move(call), std::move(done));
}

void TransactionShard::add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) {
  Producer producer{call.producer_id, call.producer_epoch};
  if (!call.verify_only) {
    return submit(call.transactional_id, AddCall{producer, kEpochBumpVersion, {std::move(call.partition)}},
                  [done = std::move(done)](ErrorCode error, Producer) mutable { done(error); });
  }
  Found found = find(call.transactional_id);
  if (found.error != ErrorCode::kNone) return done(found.error);
  ErrorCode result = found.coordinator->verify(call.transactional_id, producer, call.partition);
  found.coordinator->when_confirmed(
      call.transactional_id, result,
      [result, done = std::move(done)](ErrorCode error) mutable { done(error != ErrorCode::kNone ? error : result); });
}

ErrorCode TransactionShard::find_transactions(std::span<const int64_t> producer_ids,
                                              std::vector<coordinator::TransactionStatus>& found) {
  // Another broker may know the producers, whatever this catalog shows.
  if (here_.config.cluster.has_other_brokers()) return ErrorCode::kCoordinatorNotAvailable;
  const TopicInfo* topic = here_.catalog->find(kTransactionsTopic);
  if (topic == nullptr) return ErrorCode::kNone;
  // The catalog is the list to check, because an offline partition has no coordinator but may know the ids.
  for (const PartitionInfo& partition : topic->partitions) {
    if (partition.shard != here_.shard.id()) continue;
    auto hosted = coordinators_.find_partition(partition.index);
    if (hosted.error != ErrorCode::kNone) return hosted.error;
    for (int64_t producer_id : producer_ids) {
      if (auto status = static_cast<TransactionCoordinator*>(hosted.machine)->status_of(producer_id))
        found.push_back(std::move(*status));
    }
  }
  return ErrorCode::kNone;
}

std::unique_ptr<coordinator::StateMachine> TransactionShard::make(coordinator::RecordWriter& writer) {
  return std::make_unique<TransactionCoordinator>(*this, environment(), writer, memory_, counters_);
}

void TransactionShard::memory_is_short() {
  uint64_t suppressed = 0;
  if (!memory_log_.allow(environment().now_ns(), suppressed)) return;
  log_warn("Rejected a transaction request because of its memory limit. {} ({} similar messages suppressed)",
           describe_memory(memory_, kTransactionMemory, here_.shard.id()), suppressed);
}

const TransactionConfig& TransactionShard::config() const { return here_.config.transactions; }

int16_t TransactionShard::feature_level() const { return here_.catalog->feature_level(kTransactionVersionFeature); }

bool TransactionShard::exists(const TransactionPartition& partition) const {
  return here_.catalog->find_partition(partition.topic, partition.index) != nullptr;
}

bool TransactionShard::has_other_brokers() const { return here_.config.cluster.has_other_brokers(); }

coordinator::TransactionChannel& TransactionShard::channel() { return channel_; }

}  // namespace pelton::broker::transaction
