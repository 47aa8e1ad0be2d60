#include "tests/sim/transaction_model.h"

#include <fmt/format.h>

#include <algorithm>

namespace pelton::sim {

uint32_t TransactionModel::begin() {
  transactions_.push_back({.power_losses = power_losses_});
  return static_cast<uint32_t>(transactions_.size() - 1);
}

void TransactionModel::wrote(const RecordId& id, bool synced) {
  Transaction& transaction = transactions_.at(id.producer);
  (synced ? transaction.synced_records : transaction.cached_records).push_back(id);
}

void TransactionModel::wrote_offset(uint32_t number, const std::string& group) {
  transactions_.at(number).group = group;
}

void TransactionModel::ended(uint32_t number, bool committed, const char* evidence) {
  if (number >= transactions_.size()) return breach_(fmt::format("{} names an unknown transaction", evidence));
  Transaction& transaction = transactions_[number];
  if (committed && !transaction.commit_requested) {
    return breach_(fmt::format("{} shows transaction {}, which its producer has not committed", evidence, number));
  }
  if (!transaction.committed) {
    transaction.committed = committed;
    transaction.evidence = evidence;
  } else if (*transaction.committed != committed) {
    breach_(fmt::format("transaction {} is {} according to {}, which contradicts {}", number,
                        committed ? "committed" : "aborted", evidence, transaction.evidence));
  }
}

void TransactionModel::saw_stable_offset(const std::string& group, int64_t offset) {
  if (offset >= 0) ended(static_cast<uint32_t>(offset), true, "a stable offset");
  for (auto later = static_cast<uint32_t>(offset + 1); later < transactions_.size(); ++later) {
    if (transactions_[later].group == group) ended(later, false, "an earlier stable offset");
  }
}

std::set<std::string> TransactionModel::groups() const {
  std::set<std::string> groups;
  for (const Transaction& transaction : transactions_) {
    if (!transaction.group.empty()) groups.insert(transaction.group);
  }
  return groups;
}

void TransactionModel::compare(const std::vector<RecordId>& records) {
  std::set<RecordId> visible;
  for (const RecordId& id : records) {
    if (!visible.insert(id).second) return breach_(fmt::format("record {} is committed twice", to_string(id)));
  }
  for (const Transaction& transaction : transactions_) {
    if (!transaction.committed.value_or(false)) continue;
    require_visible(transaction, transaction.synced_records, visible);
    if (transaction.power_losses == power_losses_) require_visible(transaction, transaction.cached_records, visible);
  }
}

void TransactionModel::require_visible(const Transaction& transaction, const std::vector<RecordId>& records,
                                       const std::set<RecordId>& visible) {
  for (const RecordId& id : records) {
    if (visible.contains(id)) continue;
    breach_(fmt::format("transaction {} is committed according to {}, but its record {} is missing", id.producer,
                        transaction.evidence, to_string(id)));
  }
}

uint64_t TransactionModel::committed() const {
  return static_cast<uint64_t>(
      std::ranges::count_if(transactions_, [](const Transaction& one) { return one.committed.value_or(false); }));
}

}  // namespace pelton::sim
