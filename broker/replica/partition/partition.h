// Partition: the broker's side of one log: role, leader epoch, high watermark, and who waits for what.
//
// Owner shard: the one the catalog's snapshot names. Lifetime: from the snapshot that has it until the
// snapshot that has not; waiters are answered (kUnknownTopicOrPartition) before it goes.
// Invariants: high watermark <= "committed end" of the policy: with one replica, the synced end on a
// topic with flush.messages=1, else the written end. last stable offset <= high watermark: it stands where
// the oldest transaction begins whose end is not committed. Neither goes back, unless a follower truncates its
// log. In a cluster, the high watermark also waits for the other replicas (replica.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "broker/replica/partition/commit_probe.h"
#include "broker/replica/partition/partial_reads.h"
#include "broker/replica/partition/repeated_reads.h"
#include "broker/replica/partition/topic_traffic.h"
#include "broker/replica/partition/watch_turns.h"
#include "broker/replica/rules/replica_condition.h"
#include "proto/messages/error_code.h"
#include "reactor/base/intrusive_list.h"
#include "storage/dir/log_dir.h"
#include "storage/log/core/log.h"

namespace pelton::broker {

class Replica;
class ReplicaShard;
struct Notices;
struct PartitionInfo;
struct TopicInfo;

// Waits until everything below `offset` is committed (or written: acks=1; or for its turn to append). Embedded in the
// waiter; called once with kNone, kKafkaStorageError, kUnknownTopicOrPartition (deleted) or kNotLeaderOrFollower (the
// broker stops or no longer leads), but never while the log needs the bytes below `offset`.
// Unlinks itself when destroyed.
struct CommitTag;
struct CommitWaiter : ListHook<CommitTag> {
  // This offset marks a waiter whose partition is gone. It is called when the write in flight has released its bytes.
  static constexpr int64_t kPartitionGone = -1;

  int64_t offset = 0;
  void* owner = nullptr;
  void (*done)(void* owner, proto::ErrorCode error) = nullptr;
  // If it is set, it runs when the leadership ends before the bytes are written. It must leave the waiter linked.
  void (*stranded)(void* owner) = nullptr;
};

// Offsets of a tiered partition that are neither local nor in the object store, as its leader has found.
struct RemoteHole {
  storage::OffsetRange offsets;
  int32_t leader_epoch = -1;
  bool accepted = false;  // An operator has given them up, which tiered storage has yet to record.
};

class Partition;

// The PartitionSet that holds a partition implements this interface.
class PartitionOwner {
 public:
  // The log has failed, or the disk has not delivered what a read asked for.
  virtual void on_log_failed(Partition& partition, SysError error) = 0;
  virtual void on_disk_full(Partition& partition, bool blocks_retention) = 0;
  // It does nothing on a single node.
  virtual void report_impairment(Partition& partition, Impairment cause) = 0;
  virtual void announce_condition(Partition& partition) = 0;
  virtual void on_damaged(Partition& partition, storage::OffsetRange range) = 0;
  virtual void on_suspected(Partition& partition, const Suspicion& cause) = 0;
  virtual void on_retention_changed(Partition& partition) = 0;

 protected:
  ~PartitionOwner() = default;
};

class Partition final : public storage::LogObserver {
 public:
  // always_synced: records are on stable storage before they are committed, whatever flush.messages
  // says (internal topics).
  Partition(Notices& notices, WatchTurns& watch_turns, storage::TopicPartition id, Uuid topic_id, int32_t leader_epoch,
            bool always_synced);
  ~Partition() override;
  // In a cluster, this comes before attach(). The partition does not lead until apply_metadata() specifies it.
  void join_cluster(ReplicaShard& shard, int64_t checkpointed_high_watermark);
  // Adopts the role, the epochs and the ISR, at any time after attach(). A single node always leads.
  void apply_metadata(const TopicInfo& topic, const PartitionInfo& info);
  // Stops the clock of the log's producers while their retries may go on without reaching this replica.
  void update_producer_clock();
  void attach(std::unique_ptr<storage::Log> log, const storage::LogConfig& config);
  // Brings an offline partition back with a log that is loaded and synced.
  void replace_log(std::unique_ptr<storage::Log> log);
  // Counts the calls of replace_log(). State that was read from an earlier log is out of date.
  uint32_t log_generation() const { return log_generation_; }
  // The configuration its log runs with.
  static storage::LogConfig effective(const storage::LogConfig& config, bool always_synced);

  const storage::TopicPartition& id() const { return id_; }
  Uuid topic_id() const { return topic_id_; }
  int32_t leader_epoch() const { return leader_epoch_; }
  // The log of a leader may still be unopened or offline.
  bool is_leader() const { return leads_; }
  bool is_internal() const { return always_synced_; }
  // Returns -1 if the partition has no leader.
  int32_t leader_id() const { return leader_id_; }
  // Returns whether this broker leads with fewer in-sync replicas than min.insync.replicas.
  bool under_min_isr() const;
  // Returns whether a cluster's controllers elect this partition's leader. Only then does it have a replica().
  bool is_replicated() const { return replica_ != nullptr; }
  Replica* replica() const { return replica_.get(); }
  storage::Log& log() { return *log_; }
  const storage::LogConfig& config() const { return config_; }
  // At any time: what a changed configuration of the topic makes of the log.
  void set_config(const storage::LogConfig& config);

  const storage::LogPosition& high_watermark() const { return high_watermark_; }
  const storage::LogPosition& last_stable() const { return last_stable_; }
  // No consumer that has chosen to start at the end, or at a time, has started above this offset.
  int64_t listed_end() const { return listed_end_; }
  void note_listed_end() { listed_end_ = high_watermark_.offset; }

  // Appends a validated batch as leader. The bytes stay until the waiter for it has run.
  // A caller that waits for the commit checks under_min_isr() first.
  storage::AppendResult append(MutableBytes batch, storage::AppendOrigin origin, int64_t now_ms,
                               int16_t transaction_version = 0);
  // Who finds that an append would wait for the disk has what it needs brought into memory; who comes meanwhile waits
  // behind it, in order.
  bool warming() const { return warming_; }
  void begin_warming() { warming_ = true; }
  void wait_warm(CommitWaiter& waiter);
  void warmed();
  void wait_committed(CommitWaiter& waiter);  // acks=all
  void wait_written(CommitWaiter& waiter);    // The log no longer needs the caller's bytes.
  void wait_in_file(CommitWaiter& waiter);    // With acks=1, a batch must survive the end of the process.
  // Syncs the log up to the waiter's offset, whatever flush.messages specifies. That offset must have been written.
  void wait_synced(CommitWaiter& waiter);
  // Waits for the journal write or sync that follows every write on a synced topic.
  void wait_durable(CommitWaiter& waiter);
  // Waits until the disk has made progress and CatchUp::is_ahead() is false. A failure does not end the wait.
  void wait_for_writeback(CommitWaiter& waiter) { writeback_waiters_.push_back(waiter); }
  // Returns the disk or the follower that has delayed commits since this time. It is only known in a cluster, and for
  // internal topics.
  std::optional<Wait> commit_delay_since(uint64_t since_ns) const;
  // Told once, when readers can see more or other things: the high watermark (and with it the last stable offset) or
  // the log start moved, or the partition is going away. With `log_end`, it is also told when the log's end moved.
  void watch(PartitionWatch& watch, bool log_end = false) { add_watch(log_end ? log_end_watches_ : watches_, watch); }

  // Records below `offset`, which is not above the high watermark, are gone for readers.
  void raise_log_start(int64_t offset);
  // Calls LogTiering::on_found_in_store(), and makes retention overdue if the offset has risen.
  void set_remote_end(int64_t offset);
  // Returns null unless this broker has found such a hole in its present leadership, and the log start is before it.
  const RemoteHole* remote_hole() const;
  void set_remote_hole(std::optional<storage::OffsetRange> offsets);
  // Starts one attempt to give up the missing and damaged ranges that lie inside these offsets.
  void accept_loss(storage::OffsetRange offsets);
  // Returns whether local retention depends on appends to this partition, which may therefore use the disk reserve.
  bool may_use_reserve() const;
  // Deletes what is past the limits, a bounded number of segments; returns how many. look_at_retention() comes first,
  // as a lookup (storage/log/read/cold_read.h).
  int apply_retention(int64_t now_ms);
  // Returns whether a limit has changed or the log start has risen since retention last finished here, or retention
  // found the disk full.
  bool retention_overdue() const { return retention_overdue_; }
  void request_retention() { retention_overdue_ = true; }
  void look_at_retention(int64_t now_ms) { log_->look_at_retention(now_ms, high_watermark_.offset); }

  // Makes whoever watches look again (the shard is stopping).
  void end_waits() { tell_watches(); }
  // Ends every wait with `error`; the partition takes nothing more.
  void retire(proto::ErrorCode error);
  bool retired() const { return retired_; }
  void set_owner(PartitionOwner& owner) { owner_ = &owner; }
  // The counters must outlive the partition.
  void set_traffic(TopicTraffic& topic, TopicTraffic& shard) {
    topic_traffic_ = &topic;
    shard_traffic_ = &shard;
  }
  // Counts the records of earlier partial reads that this read by a consumer settles.
  void note_read(const PartialReads::Read& read);
  // These two have a part of the log verified soon, on a worker thread. Its findings go to report_damage().
  void suspect_damage(const Suspicion& cause);
  // Returns the error for a client whose read at `offset` has failed in the log. Damage that nobody can repair is no
  // retriable error, and any other failure is a reason to suspect the offset.
  proto::ErrorCode explain_failed_read(int64_t offset);
  // It covers the closed segment that holds `offset`, unless that is known to be damaged.
  void suspect_segment(int64_t offset);
  // Notes that a reader gets `slice` for `offset`, and suspects it if readers keep coming back to that offset.
  void watch_for_repeats(uint64_t reader, int64_t offset, const storage::FileSlice& slice, uint64_t now_ns);
  // Hands the log over for deletion or closing, after retire.
  std::unique_ptr<storage::Log> release_log();

  // --- storage::LogObserver ---
  void on_written() override;
  void on_synced() override;
  void on_suspended(SysError error) override;
  void on_log_failed(SysError error) override;
  void on_read_failed(SysError error) override;
  // Any layer may report a range, also on a single node. In a cluster it only has to touch the damaged segment.
  void report_damage(storage::OffsetRange range) override;
  void on_truncated() override;

 private:
  friend class Replica;
  friend class ReplicaShard;
  using Waiters = IntrusiveList<CommitWaiter, CommitTag>;
  bool synced_policy() const { return config_.synced(); }
  void count(const TopicTraffic& traffic);
  void tell_watches();
  // This outdates the subscriptions, and suits a caller that must not be entered again.
  void tell_immediate_watches();
  void advance_high_watermark();
  const IsrState* isr_state() const;
  void probe_commit(int64_t offset);
  void probe_stored();
  void announce_high_watermark();
  void resign();
  void find_last_stable();
  void note_retention_change();
  static void wait_in(Waiters& waiters, CommitWaiter& waiter);
  static void wake_up_to(Waiters& waiters, int64_t end_offset, proto::ErrorCode error = proto::ErrorCode::kNone);
  static void end_all(Waiters& waiters, proto::ErrorCode error);
  static void fail_behind(Waiters& waiters, int64_t end_offset, proto::ErrorCode error);

  Notices& notices_;  // of its shard, as the next
  WatchTurns& watch_turns_;
  storage::TopicPartition id_;
  Uuid topic_id_;
  int32_t leader_epoch_;
  int32_t leader_id_ = -1;
  bool leads_ = true;
  bool can_commit_ = false;  // The metadata has a leader and the minimum ISR.
  bool always_synced_;
  bool retired_ = false;
  bool warming_ = false;
  bool retention_overdue_ = false;
  std::optional<int64_t> suspended_at_;  // the log's end then
  storage::LogConfig config_;
  std::unique_ptr<storage::Log> log_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<RemoteHole> remote_hole_;
  storage::LogPosition high_watermark_;
  storage::LogPosition last_stable_;
  int64_t listed_end_ = 0;  // An earlier leader or process may have listed any offset that it had.
  PartitionOwner* owner_ = nullptr;  // The metadata log has none.
  TopicTraffic* topic_traffic_ = nullptr;  // The metadata log has neither of these.
  TopicTraffic* shard_traffic_ = nullptr;
  PartialReads partial_reads_;
  RepeatedReads repeated_reads_;
  CommitProbe commit_probe_;
  uint32_t log_generation_ = 0;
  Waiters committed_waiters_;
  Waiters written_waiters_;
  Waiters synced_waiters_;
  Waiters writeback_waiters_;
  Waiters resigned_waiters_;  // They fail with kNotLeaderOrFollower as soon as their bytes are written.
  Waiters warming_waiters_;  // to append
  PartitionWatches watches_;
  PartitionWatches log_end_watches_;
};

}  // namespace pelton::broker
