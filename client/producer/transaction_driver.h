// TransactionDriver: carries out the operations of a transactional producer with its coordinators, and owns its
// producer id and epoch. It belongs to the loop thread.
//
// advance() derives the next request from the present state, so a retry is simply another call of it. With
// transaction.version 2 the broker adds partitions by itself and raises the epoch with every transaction (KIP-890).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>

#include "client/producer/batch.h"
#include "client/producer/coordinator_link.h"
#include "client/producer/intake.h"
#include "client/producer/transaction_state.h"

namespace pelton::client::detail::produce {

class TransactionDriver {
 public:
  // `on_added` runs when partitions that admit() has refused have been added.
  TransactionDriver(const SharedParts& parts, Cluster& cluster, std::function<void()> on_added);

  TransactionState& state() { return state_; }
  void advance();
  // Returns the error with which unsent records must fail now, if any.
  Error discard_error();
  // Returns whether the partition is in the transaction. If not, it will be added.
  bool admit(Partition& partition);
  [[nodiscard]] ProducerIdentity identity() const { return identity_; }
  // Returns whether Produce requests add their partitions to the transaction.
  [[nodiscard]] bool implicit_adds() const { return implicit_adds_; }
  // Returns whether a closing producer should wait for a commit or abort. It makes attempts for max.block.ms,
  // as long as the coordinator responds.
  bool delays_close();
  void stop();

 private:
  using Operation = TransactionState::Operation;

  void on_idle(const Error& error);
  void end_transaction(const TransactionState::Work& work);
  void finish_transaction(Operation operation);
  void request_identity();
  void request_partitions();
  void request_add_offsets();
  void request_offset_commit(std::shared_ptr<const TransactionOffsets> offsets);
  void request_end(bool commit);

  const SharedParts parts_;
  const std::function<void()> on_added_;
  TransactionState state_;
  CoordinatorLink link_;
  CoordinatorAddress coordinator_;
  CoordinatorAddress group_;
  Operation attempted_ = Operation::kNone;  // It is kNone while partitions are being added.
  ProducerIdentity identity_;
  bool implicit_adds_ = false;
  bool stopped_ = false;
  uint64_t close_deadline_ns_ = 0;

  // These describe the present transaction.
  bool started_ = false;      // The coordinator may know of it.
  bool end_sent_ = false;     // The coordinator may have received its EndTxn.
  bool group_added_ = false;  // AddOffsetsToTxn has succeeded for group_.
  bool needs_epoch_ = false;  // It is aborted, so its requests may still arrive and its sequences may have gaps.
  std::set<Partition*> added_;
  std::set<Partition*> to_add_;
};

}  // namespace pelton::client::detail::produce
