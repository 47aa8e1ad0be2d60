// Broker keys: transactions and producer ids.
#include "broker/core/config/key_tables.h"

namespace pelton::broker {
namespace {

using namespace key_words;

void producer_id_expiration(BrokerConfig& config, const ConfigValue& value) {
  config.producer_id_expiration_ms = static_cast<int32_t>(value.number);
  config.log_defaults.producer_id_expiration_ms = value.number;
}

constexpr BrokerKey kTransactionTable[] = {
    idle(kTransactionPolling, "add.partitions.to.txn.retry.backoff.max.ms", at_least(kInt, 0), "100", kHigh,
         kReadOnly),
    idle(kTransactionPolling, "add.partitions.to.txn.retry.backoff.ms", at_least(kInt, 1), "20", kHigh, kReadOnly),
    internal(acts("producer.id.expiration.check.interval.ms", at_least(kInt, 1), "600000", kLow, kReadOnly,
                  "Interval between checks for expired producer state. Each retention check also removes it.",
                  number<&B::producer_id_expiration_check_interval_ms>)),
    acts("producer.id.expiration.ms", at_least(kInt, 1), "86400000", kLow, kClusterWide,
         "Time after which the sequence state of an idle idempotent producer expires.",
         producer_id_expiration),
    idle(kTransactionPolling, "transaction.abort.timed.out.transaction.cleanup.interval.ms",
         at_least(kInt, 1), "10000", kLow, kReadOnly),
    acts("transaction.max.timeout.ms", at_least(kInt, 1), "900000", kHigh, kReadOnly,
         "Maximum transaction timeout a producer may request.",
         part<&B::transactions, &TransactionConfig::max_timeout_ms>),
    acts("transaction.partition.verification.enable", any(kBoolean), "true", kLow, kClusterWide,
         "Whether a partition asks the coordinator before the first batch of a transaction from an older client.",
         part<&B::transactions, &TransactionConfig::verify_partitions>),
    idle(kTransactionPolling, "transaction.remove.expired.transaction.cleanup.interval.ms",
         at_least(kInt, 1), "3600000", kLow, kReadOnly),
    acts("transaction.state.log.load.buffer.size", at_least(kInt, 1), "5242880", kHigh, kReadOnly,
         "Bytes read from __transaction_state at a time when it is loaded; capped at 1 MiB.",
         part<&B::transactions, &TransactionConfig::load_buffer_bytes>),
    with_cluster_default("2", acts(
        "transaction.state.log.min.isr", at_least(kInt, 1), "1", kHigh, kReadOnly,
        "min.insync.replicas of __transaction_state. In a cluster the default is 2. A single node always uses 1.",
        cluster_number<&ClusterConfig::transaction_min_isr>)),
    acts("transaction.state.log.num.partitions", at_least(kInt, 1), "50", kHigh, kReadOnly,
         "Number of partitions of __transaction_state.",
         part<&B::transactions, &TransactionConfig::log_partitions>),
    with_cluster_default("3", acts(
        "transaction.state.log.replication.factor", at_least(kShort, 1), "1", kHigh, kReadOnly,
        "Replication factor of __transaction_state. In a cluster the default is 3. A single node always uses 1.",
        cluster_number<&ClusterConfig::transaction_replication_factor>)),
    acts("transaction.state.log.segment.bytes", at_least(kInt, 1), "104857600", kHigh, kReadOnly,
         "Segment size of __transaction_state.",
         part<&B::transactions, &TransactionConfig::log_segment_bytes>),
    idle(kTwoPhaseCommit, "transaction.two.phase.commit.enable", any(kBoolean), "false", kLow, kReadOnly),
    acts("transactional.id.expiration.ms", at_least(kInt, 1), "604800000", kHigh, kReadOnly,
         "Time after which an unused transactional id expires.",
         part<&B::transactions, &TransactionConfig::id_expiration_ms>),
};

}  // namespace

std::span<const BrokerKey> transaction_key_table() { return kTransactionTable; }

}  // namespace pelton::broker
