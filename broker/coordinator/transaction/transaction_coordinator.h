// TransactionCoordinator: the state machine of one partition of __transaction_state.
//
// Owner shard: that of the partition. Lifetime: one load of the log.
// Invariants: a result is reported when the state that it depends on is committed. Markers are sent only after the
// Prepare record is committed, and the Complete record is written only after all markers are committed. Each callback
// runs exactly once, possibly inside the call.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/runtime/undo_log.h"
#include "broker/coordinator/transaction/transitions.h"
#include "broker/core/config/coordinator_config.h"
#include "broker/core/shard/transaction_channel.h"
#include "reactor/base/log.h"

namespace pelton::broker::transaction {

// The sums over the coordinators of one shard.
struct TransactionCounters {
  uint64_t ids = 0;       // Transactional ids that are loaded now.
  uint64_t open = 0;      // Transactions that are ongoing or ending now.
  uint64_t commits = 0;   // Transactions that were completed with a commit.
  uint64_t aborts = 0;    // Transactions that were completed with an abort, timeouts included.
  uint64_t timeouts = 0;  // Transactions whose abort was begun because of their timeout.
};

// What the coordinators need from their broker.
class TransactionContext {
 public:
  virtual const TransactionConfig& config() const = 0;
  // Returns the finalized level of transaction.version.
  virtual int16_t feature_level() const = 0;
  virtual bool exists(const TransactionPartition& partition) const = 0;
  virtual bool has_other_brokers() const { return false; }
  virtual coordinator::TransactionChannel& channel() = 0;

 protected:
  ~TransactionContext() = default;
};

class TransactionCoordinator final : public coordinator::StateMachine {
 public:
  // With kNone, `producer` is the id and epoch for the client's next request.
  using Callback = std::move_only_function<void(proto::ErrorCode error, Producer producer)>;

  // A call that finds the previous transaction still ending waits this long before it gets kConcurrentTransactions.
  static constexpr int64_t kMaxParkedMs = 1'000;
  static constexpr size_t kMaxWaitingCalls = 10'000;
  // Each record lists all partitions. From this many on, additions that arrive during a write share the next record.
  static constexpr size_t kBatchAdditionsFrom = 32;

  TransactionCoordinator(TransactionContext& context, coordinator::Environment& environment,
                         coordinator::RecordWriter& writer, MemoryGauge& memory, TransactionCounters& counters);

  void submit(std::string_view id, Call call, Callback done);

  // These read state that may not be committed yet. Call when_committed() before showing it to a client.
  const TransactionMetadata* find(std::string_view id) const;
  // Returns the error of a verify-only AddPartitionsToTxn for one partition.
  proto::ErrorCode verify(std::string_view id, Producer producer, const TransactionPartition& partition) const;
  // Calls `done` when the present state of the id is committed. The records of other ids do not delay it.
  void when_committed(std::string_view id, coordinator::ErrorCallback done);
  // Calls `done` when a client may see `result`, which follows from the present state of the id.
  void when_confirmed(std::string_view id, proto::ErrorCode result, coordinator::ErrorCallback done);

  // These read committed state only.
  const TransactionMetadata* find_committed(std::string_view id) const;
  // Calls visit(id, metadata) in the order of the ids, from `first` on, until it returns false. Returns the id for
  // which it returned false.
  template <class Visit>
  std::optional<std::string> visit_from(std::string_view first, Visit visit) const {
    auto current = entries_.lower_bound(first);
    auto changed = undo_.changes().lower_bound(first);
    while (current != entries_.end() || changed != undo_.changes().end()) {
      if (changed == undo_.changes().end() || (current != entries_.end() && current->first < changed->first)) {
        if (!visit(std::string_view(current->first), current->second.metadata)) return current->first;
        ++current;
        continue;
      }
      const std::optional<TransactionMetadata>& before = changed->second.front().before;
      if (before && !visit(std::string_view(changed->first), *before)) return changed->first;
      if (current != entries_.end() && current->first == changed->first) ++current;
      ++changed;
    }
    return std::nullopt;
  }
  // Returns true if the id has an uncommitted record that is likely to be committed soon.
  bool is_about_to_change(std::string_view id) const { return undo_.last_position(id) >= 0 && !writer_.stalled(); }

  // It reports an outcome only if that is committed, because a Complete record follows a committed Prepare record.
  std::optional<coordinator::TransactionStatus> status_of(int64_t producer_id) const;

  bool replay(const coordinator::ReplayedRecord& record) override;
  void replay_transaction_end(int64_t, bool) override {}
  void before_write(const coordinator::ReplayedRecord& record) override;
  void committed(int64_t end) override { undo_.commit(end); }
  void loaded() override;
  void unloaded(proto::ErrorCode error) override;

 private:
  struct PendingCall {
    Call call;
    Callback done;
    int64_t unused_producer_id = kNoProducerId;
  };

  // An entry is erased only while it has no transaction, or by unloaded().
  struct Entry {
    explicit Entry(TransactionCoordinator& its_owner) : owner(its_owner), charge(its_owner.memory_) {}
    void on_timer() { owner.on_timer(*this); }
    void on_parked_too_long() { owner.fail_parked(*this, proto::ErrorCode::kConcurrentTransactions); }

    TransactionCoordinator& owner;
    std::string_view id;  // It is a view of the map's key.
    TransactionMetadata metadata;
    bool batching = false;                       // Calls are parked until the latest addition is committed.
    uint32_t marker_attempts = 0;                // It counts the first failed attempts of a transaction.
    int64_t marker_sequence = 0;                 // It never exceeds the offset of the id's latest record.
    std::vector<TransactionPartition> unmarked;  // These partitions still need the marker.
    std::vector<PendingCall> parked;
    MemoryCharge charge;
    // By state, it is the transaction's timeout, the next attempt to write markers, or the expiry of the id.
    Timer timer = Timer::bind<&Entry::on_timer>(this);
    Timer parked_timer = Timer::bind<&Entry::on_parked_too_long>(this);
  };

  // transaction_calls.cc
  void run(std::string_view id, PendingCall pending);
  void park(Entry& entry, PendingCall pending);
  void run_parked(Entry& entry);
  void fail_parked(Entry& entry, proto::ErrorCode error);
  std::vector<PendingCall> take_parked(Entry& entry);
  void run_with_producer_id(std::string_view id, PendingCall pending);
  proto::ErrorCode admit(std::string_view id, const Entry* entry, const TransactionMetadata& next);
  void after_store(Entry& entry, const Call& call);

  // transaction_markers.cc
  void send_markers_when_prepared(Entry& entry);
  void resume_markers_when_confirmed(std::vector<Entry*> inherited);
  void send_markers(Entry& entry);
  void on_markers(Entry& entry, const std::vector<proto::ErrorCode>& errors);
  void retry_markers(Entry& entry);
  void complete(Entry& entry);

  // transaction_coordinator.cc
  Entry* find_entry(std::string_view id);
  // Writes and replays the record. Returns null, and changes nothing, if it exceeds max.message.bytes.
  Entry* store(std::string_view id, const TransactionMetadata& next);
  void attach(Entry& entry);
  void detach(Entry& entry);
  uint64_t deadline_of(const Entry& entry);
  void start_timer(Timer& timer, int64_t delay_ms);
  void on_timer(Entry& entry);
  static size_t memory_of(std::string_view id, const TransactionMetadata& metadata);

  TransactionContext& context_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  MemoryGauge& memory_;
  TransactionCounters& counters_;
  std::map<std::string, Entry, std::less<>> entries_;
  boost::unordered_flat_map<int64_t, Entry*> by_producer_id_;
  coordinator::RecordBuffer records_;
  coordinator::UndoLog<std::string, std::optional<TransactionMetadata>> undo_;
  size_t waiting_calls_ = 0;  // These calls are parked or wait for a producer id.
  LogLimiter marker_log_;
  // It exists between loaded() and unloaded(). Callbacks that can outlive the state hold a weak pointer to it.
  std::shared_ptr<void> active_;
};

}  // namespace pelton::broker::transaction
