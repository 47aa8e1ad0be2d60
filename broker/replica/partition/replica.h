// Replica: the part of a Partition that exists only in a cluster. It holds the role and moves the high watermark.
//
// The high watermark's offset moves at once. If finding its file position needs the disk, the previous position stays
// in place meanwhile, so readers briefly see less than is committed.
//
// Readers need that position, but followers report only offsets. The replica therefore remembers the positions of up to
// 32 uncommitted writes, and otherwise uses the offset index.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "broker/replica/partition/isr_state.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/stall_watch.h"
#include "broker/replica/rules/replica_condition.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

struct BrokerShard;

// A request with this replica id may read from followers too. With a broker epoch, it is the fetch of a repair.
inline constexpr int32_t kDebuggingReplicaId = -2;

class Replica final : public ListHook<ReplicaShard>, public ConditionListener {
 public:
  Replica(ReplicaShard& shard, Partition& partition) : shard_(shard), partition_(partition) {}

  // Returns null unless the metadata names this broker as the leader.
  [[nodiscard]] IsrState* isr_state() const { return isr_.get(); }
  [[nodiscard]] bool leader_throttled() const { return leader_throttled_; }
  // Returns whether a reassignment in progress adds this replica.
  [[nodiscard]] bool being_added() const { return being_added_; }
  // Returns false while the position of the high watermark is behind its offset.
  [[nodiscard]] bool position_known() const { return position_known_; }
  ReplicaCondition& condition() { return condition_; }
  // Returns whether the reader, which is a follower's id or negative, must not read at this offset, because it would
  // skip or misread records that another replica may have.
  [[nodiscard]] bool hides(int64_t offset, int32_t reader) const;
  // Returns false if the copy is unverified or hides the offset. In the second case, it notes that a reader waits.
  [[nodiscard]] bool admit_reader(int64_t offset, int32_t reader);
  // A read_committed consumer also waits before missing segments, which may have the abort markers of its records.
  [[nodiscard]] bool admit_consumer(int64_t offset, bool read_committed);
  // Returns the start of the next range for which a consumer at `offset` has to wait, or INT64_MAX.
  [[nodiscard]] int64_t next_awaited_offset(int64_t offset) const;
  // Returns whether the log has a missing or damaged range that another replica may still supply.
  [[nodiscard]] bool awaits_repair() const;
  // Returns whether an uncommitted batch is damaged. The followers cannot get past it.
  [[nodiscard]] bool has_uncommitted_damage() const;
  // Fails the log, so that it is loaded again. The replica does not withdraw for that at once.
  void reload_log();
  // Returns how long a copy from the start of a compacted log may pause. Its leader keeps all deletions meanwhile.
  [[nodiscard]] int64_t max_copy_pause_ms() const;
  // Returns whether compaction has to keep tombstones and markers, because a follower may have copied what they delete.
  [[nodiscard]] bool keeps_deletions() const;
  // Returns whether fetches from the leader have failed in the last minute. The metadata may then be stale too.
  [[nodiscard]] bool is_cut_off() const;
  // Call it after an append, so that a write or sync that never returns is noticed.
  void watch_disk();
  // Returns whether the partition already has this role and configuration.
  [[nodiscard]] bool has_applied(const TopicInfo& topic, const PartitionInfo& info) const;
  // Marks the copy as verified on an operator's request.
  void adopt();
  // Makes this leader leave the partition to its followers.
  void hand_over(IsrState::Handover kind);
  // Advances the high watermark as far as the log and the other replicas allow.
  void update();
  // Gives up a leadership that depends on followers, and ignores all further metadata.
  void stop();

  // Returns whether the metadata names this broker as the leader, but it must first compare its log with the other
  // replicas. It serves no client meanwhile, and has no isr_state().
  [[nodiscard]] bool recovering() const { return recovering_; }
  // Returns the broker that a recovering leader follows, or -1.
  [[nodiscard]] int32_t recovery_source() const { return recovery_source_; }
  void set_recovery_source(int32_t broker) { recovery_source_ = broker; }
  // Starts to lead in the present epoch.
  void end_recovery(const TopicInfo& topic, const PartitionInfo& info);

  // A follower appends to Partition::log() directly, and uses the following functions.

  // Adopts the offsets of a response without an error or a diverging epoch, as far as the local log reaches. They stay
  // in force for the batches that are still to be written or synced.
  void follow(int64_t high_watermark, int64_t log_start_offset);
  // Call it if Log::truncating() is true after Log::truncate() or Log::restart_at() with this offset. `done` runs when
  // the truncation has succeeded. An election in the meantime takes effect then.
  void begin_truncation(int64_t offset, std::function<void()> done = {});
  [[nodiscard]] bool truncating() const { return truncating_; }

 private:
  friend class Partition;
  friend class ReplicaShard;

  void on_condition_changed() override;
  void mark_adopted();
  void apply(const TopicInfo& topic, const PartitionInfo& info);
  [[nodiscard]] bool may_be_behind(const PartitionInfo& info) const;
  void on_log_replaced();
  void end_truncation();
  void on_rolled_back();
  void start_leading();
  int64_t begin_epoch();
  void note_written();
  void note_findings();
  void note_damage(bool is_first);
  void note_committed();
  void move_high_watermark(int64_t offset);
  void find_positions();

  ReplicaShard& shard_;
  Partition& partition_;
  std::unique_ptr<IsrState> isr_;
  std::function<void()> truncated_;
  int32_t partition_epoch_ = -1;
  int32_t min_insync_replicas_ = 0;
  int32_t led_epoch_ = -1;  // This is the last leader epoch in which this object has led.
  int32_t recovery_source_ = -1;
  bool recovering_ = false;
  bool being_added_ = false;
  bool leader_throttled_ = false;
  bool stopped_ = false;
  bool truncating_ = false;
  bool position_known_ = true;
  int64_t leader_high_watermark_ = -1;
  int64_t leader_log_start_ = -1;
  // These are the ends of writes above the high watermark. It mostly moves to one of them, which needs no lookup.
  std::vector<storage::LogPosition> write_ends_;
  ReplicaCondition condition_;
  StallWatch::Entry stall_entry_;
  // The commit of this offset proves that the broker still led when it wrote the offset. It is -1 if there is none.
  int64_t proving_offset_ = -1;
  int64_t proving_ms_ = 0;
};

// The state that the replicas of one shard share. It must outlive them.
class ReplicaShard {
 public:
  explicit ReplicaShard(BrokerShard& here) : here_(here), stalls_(here) {}

  void note_failed_fetch(int32_t leader, uint64_t now_ns) { failed_fetch_ns_[leader] = now_ns; }

 private:
  friend class Replica;

  // These replicas need one disk. The read does not belong to a replica, which may be deleted at any time.
  struct DiskQueue {
    storage::ShardStorage* storage = nullptr;
    IntrusiveList<Replica, ReplicaShard> waiting;
    std::unique_ptr<storage::ColdRead> cold;
    bool reading = false;
  };

  void find_positions(Replica& replica);
  static void read_for_waiting(DiskQueue& queue);

  BrokerShard& here_;
  StallWatch stalls_;
  std::map<int32_t, uint64_t> failed_fetch_ns_;
  std::map<const storage::LogDir*, DiskQueue> queues_;  // A disk that hangs delays only its own replicas.
};

IsrContext isr_context(const BrokerShard& here);
// Returns whether the broker is registered, unfenced and not shutting down.
bool is_active_broker(const BrokerShard& here, int32_t id);

}  // namespace pelton::broker
