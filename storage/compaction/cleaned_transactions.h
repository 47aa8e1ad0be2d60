// CleanedTransactions: which batches of a log belong to aborted transactions, and which markers have no batch left
// that they end.
//
// Owner: the compaction round. Memory: 32 bytes for each abort that the transaction indexes hold, and a word for each
// producer whose transaction is being passed.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_set>
#include <vector>

#include "proto/records/batch.h"
#include "proto/records/batch_builder.h"
#include "storage/format/transaction_index.h"

namespace pelton::storage {

// Returns whether a control batch commits or aborts a transaction, or nullopt for other control batches.
std::optional<proto::ControlType> marker_type(const proto::BatchView& batch);

class CleanedTransactions {
 public:
  // Every transaction that was aborted and has batches in what is cleaned, in any order.
  explicit CleanedTransactions(std::vector<AbortedTransaction> aborted);

  // Of a batch with records.
  bool is_aborted(const proto::BatchView& batch) const;
  // Returns the transaction whose abort marker has this offset, or null.
  const AbortedTransaction* aborted_by(int64_t marker_offset) const;
  // Returns INT64_MAX when no transaction was aborted.
  int64_t first_aborted_offset() const;

  // A pass over the log from its beginning tells of each batch with a producer, and of each marker.
  void pass(const proto::BatchView& batch);
  struct Ended {
    bool has_batches = false;                     // they were passed
    const AbortedTransaction* aborted = nullptr;  // as the indexes have it
  };
  Ended pass_marker(const proto::BatchView& marker);

 private:
  // The transaction of the producer around `offset`, its marker included.
  const AbortedTransaction* find(int64_t producer_id, int64_t offset) const;

  std::vector<AbortedTransaction> aborted_;  // by producer and first offset
  std::unordered_set<int64_t> open_;         // producers
};

}  // namespace pelton::storage
