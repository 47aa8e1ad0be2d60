// The guarantees of transactions: each is committed whole or not at all, an acknowledged outcome is final, and
// read_committed consumers see only committed records.
//
// A transaction's number is the `producer` of its RecordIds and the offset that it commits. A power loss may remove
// committed records from a page-cache topic, but must not reveal aborted ones.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/record_id.h"

namespace pelton::sim {

class TransactionModel {
 public:
  using Breach = std::function<void(const std::string&)>;

  explicit TransactionModel(Breach breach) : breach_(std::move(breach)) {}

  void power_lost() { ++power_losses_; }
  uint64_t power_losses() const { return power_losses_; }

  // Returns the number of a new transaction.
  uint32_t begin();
  // These two report acknowledged writes.
  void wrote(const RecordId& id, bool synced);
  void wrote_offset(uint32_t number, const std::string& group);
  // The producer requests a commit only after all its writes were acknowledged.
  void commit_requested(uint32_t number) {
    transactions_.at(number).commit_requested = true;
    ++commit_requests_;
  }
  uint64_t commit_requests() const { return commit_requests_; }
  // `evidence` says how a client has learned the outcome.
  void ended(uint32_t number, bool committed, const char* evidence);
  // OffsetFetch with RequireStable has returned this offset while the group's producer had no open transaction.
  void saw_stable_offset(const std::string& group, int64_t offset);

  bool is_committed(uint32_t number) const { return transactions_.at(number).committed.value_or(false); }
  std::set<std::string> groups() const;
  // Checks everything that a read_committed consumer has read after the last transaction has ended.
  void compare(const std::vector<RecordId>& records);

  uint64_t committed() const;

 private:
  struct Transaction {
    uint64_t power_losses = 0;  // It is the count at the start of the transaction.
    std::vector<RecordId> synced_records;
    std::vector<RecordId> cached_records;
    std::string group;  // It is empty if the transaction has no offset.
    bool commit_requested = false;
    std::optional<bool> committed;
    const char* evidence = "";
  };

  void require_visible(const Transaction& transaction, const std::vector<RecordId>& records,
                       const std::set<RecordId>& visible);

  Breach breach_;
  std::vector<Transaction> transactions_;  // The index is the number.
  uint64_t power_losses_ = 0;
  uint64_t commit_requests_ = 0;
};

}  // namespace pelton::sim
