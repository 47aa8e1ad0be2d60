// SharePartition keeps a DeliveryWindow in step with the share coordinator, the log and the clock. It loads and stores
// the state, expires locks, hands archiving records to the dead-letter sink, and wakes waiting fetches.
//
// It belongs to the ShareShard of the shard that owns the log, and asks to be dropped after a minute without use.
//
// Invariants: at most one call to the coordinator is in flight, and the object outlives its calls. An acknowledgement
// is confirmed only when every earlier change of the window is committed. Waiters and the work that follows a change
// run at the end of the event loop iteration, so the changes of one iteration share a write.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "broker/core/metadata/group_settings.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/timestamp_lookup.h"
#include "broker/data/share/batch_scan.h"
#include "broker/data/share/delivery_window.h"
#include "broker/data/share/share_waiter.h"
#include "broker/replica/partition/earlier_writes.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker::share {

class ShareShard;

// Returns the error unless this broker leads the partition and its log works. `partition` may be null.
proto::ErrorCode check_share_leader(const BrokerShard& here, Partition* partition, Uuid topic_id);

class SharePartition {
 public:
  using Acknowledged = std::move_only_function<void(proto::ErrorCode error)>;

  SharePartition(ShareShard& shard, ShareKey key);

  [[nodiscard]] const ShareKey& key() const { return key_; }

  // A fetch calls this first. It starts a load if one is needed, and returns the error of a load that has just failed.
  // `new_session` makes delivery wait until the coordinator has confirmed that the offsets were not reset or deleted.
  proto::ErrorCode prepare(bool new_session);
  // Returns whether the start offset is known and stored.
  [[nodiscard]] bool is_loaded() const { return window_ && stored_start_ >= 0; }
  [[nodiscard]] bool is_ready() const { return is_loaded() && !wants_read_ && !write_failed_; }
  // Returns whether about `min_bytes` can be acquired. It does not read the log.
  bool has_records(Partition& partition, uint64_t min_bytes);
  // Returns the offsets that an acquisition of this size has to scan. has_records() must be true.
  BatchScan::Bounds scan_bounds(Partition& partition, int64_t max_records);
  // Acquires from a scan of the current bounds, and returns the number of offsets. It sets the request's expiry.
  int64_t acquire(const BatchScan& scan, const BatchScan::Bounds& bounds, AcquireRequest request,
                  std::vector<AcquiredRange>& out);
  // Notes where the undelivered records begin, for min_bytes.
  void note_sent(const storage::FileSlice& slice, int64_t last_offset);
  void wait(ShareWaiter& waiter);
  // Lets the other waiters go on, if they are held back by an offer to this one.
  void end_offer(const ShareWaiter& waiter);
  // Returns false if a fetch would find records, an error or a state that is not ready. Otherwise it links the watch,
  // which is told before any change of that is acknowledged.
  bool watch_if_idle(PartitionWatch& watch);
  // has_records() is false until the wait has ended.
  void wait_for_store(RemoteWait wait) { remote_wait_ = std::move(wait); }
  [[nodiscard]] bool waits_for_store() const { return remote_wait_ && !remote_wait_->ended; }

  // Returns the result, or nullopt if `done` gets it later. After an error from `done`, the acknowledgements may still
  // take effect.
  std::optional<proto::ErrorCode> acknowledge(LockOwner owner, std::span<const Acknowledgement> acknowledgements,
                                              Acknowledged done);
  void undo(LockOwner owner, std::span<const AcquiredRange> ranges);
  void release_all(LockOwner owner);

 private:
  struct PendingAcknowledgement {
    uint64_t version;
    Acknowledged done;
  };

  [[nodiscard]] uint64_t now_ns() const { return here_.shard.loop().now_ns(); }
  [[nodiscard]] bool is_dirty() const { return window_ && (window_->version() > stored_version_ || stored_start_ < 0); }
  [[nodiscard]] DeliveryRules rules() const;
  [[nodiscard]] const storage::LogPosition& limit(const Partition& partition) const;
  Partition* refresh();
  void forget_state(proto::ErrorCode error);
  void finish_acknowledgements(uint64_t version, proto::ErrorCode error);

  void schedule() { here_.shard.loop().at_turn_end(settle_); }
  bool is_idle(Partition* partition);
  void end_idle();
  void after_release();
  void settle();
  void wake_waiters(Partition* partition);
  void on_offer_timeout();
  void start_timer(uint64_t deadline_ns);
  [[nodiscard]] bool has_unfinished_work() const;
  void on_timer();

  void start_call(Partition& partition);
  [[nodiscard]] int64_t offset_to_sync(Partition& partition) const;
  void on_read(StateResult result);
  [[nodiscard]] bool continues(const ShareState& stored) const;
  void reset_offset(Partition& partition);
  void choose_start(Partition& partition, int64_t earlier_end);
  void on_timestamp_found();
  void begin_window(int64_t start_offset, std::vector<StateBatch> batches);
  void on_written(const StateResult& result, uint64_t version, int64_t start_offset);
  void on_failed(const StateResult& result);
  void send_dead_letters();
  void on_dead_letters_sent(const StateBatch& range, proto::ErrorCode error);

  ShareShard& shard_;
  BrokerShard& here_;
  ShareKey key_;
  ShareSettings settings_;
  int64_t settings_offset_ = -1;  // It is the end offset of the catalog that the settings come from.
  int32_t leader_epoch_ = -1;
  int32_t state_epoch_ = 0;

  std::optional<DeliveryWindow> window_;
  uint64_t generation_ = 0;  // It rises when the window is discarded, so that late results are ignored.
  uint64_t stored_version_ = 0;
  int64_t stored_start_ = -1;
  std::deque<PendingAcknowledgement> pending_;

  bool call_in_flight_ = false;  // The waits of an offset reset and the sync before a write count as calls.
  CommitWaiter sync_;
  std::move_only_function<void(proto::ErrorCode error)> after_sync_;
  bool wants_read_ = false;
  bool write_failed_ = false;
  proto::ErrorCode load_error_ = proto::ErrorCode::kNone;
  uint64_t retry_ns_ = 0;
  uint64_t confirmed_ns_ = 0;  // It is the time of the last successful call.
  std::unique_ptr<EarlierWrites> earlier_writes_;
  std::unique_ptr<TimestampLookup> lookup_;
  uint64_t lookup_generation_ = 0;
  int64_t lookup_end_ = 0;

  bool may_be_archiving_ = false;
  size_t letters_in_flight_ = 0;
  uint64_t letters_retry_ns_ = 0;

  storage::LogPosition undelivered_{.offset = -1};
  // A scan from this offset up to this limit has found no batch.
  int64_t empty_offset_ = -1;
  storage::LogPosition empty_limit_;
  RemoteWait remote_wait_;

  IntrusiveList<ShareWaiter, ShareWaiter> waiters_;
  const ShareWaiter* offered_to_ = nullptr;  // It is only compared.
  Timer offer_timer_ = Timer::bind<&SharePartition::on_offer_timeout>(this);
  PartitionWatches idle_watches_;
  PartitionWatch partition_changed_;  // It tells the idle watches.
  PartitionWatch watch_;
  PartitionWatch catalog_watch_;
  uint64_t used_ns_;
  TurnEnd settle_;
  DeferredWork wake_rest_ = DeferredWork::bind<&SharePartition::settle>(this);
  Timer timer_;
};

}  // namespace pelton::broker::share
