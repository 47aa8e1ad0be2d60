// IsrState: what the leader of one partition knows about its followers, and the rules for the high watermark and for
// changes of the in-sync replicas (ISR). It does no I/O and reads no clock.
//
// At most one proposal is pending. The controller may accept it at any time until the partition epoch changes, so the
// high watermark waits for the members of both the committed and the proposed ISR.
//
// A fetch session skips an idle partition. A partition stays active while the follower is outside the ISR, and every
// change of the partition's metadata activates it. So does a fetch with lower offsets than before, which may have
// arrived late on an abandoned connection.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "broker/replica/partition/laggard_entry.h"
#include "broker/replica/rules/follower_stall.h"
#include "broker/replica/rules/handover.h"
#include "broker/replica/rules/unreached_ends.h"
#include "proto/messages/error_code.h"
#include "storage/file/log_types.h"

namespace pelton::broker {

// The contents of a follower's Fetch request for one partition.
struct FollowerFetch {
  int32_t id = -1;
  int64_t broker_epoch = -1;  // Fetch versions below 15 have none.
  int64_t end_offset = -1;
  int64_t log_start_offset = -1;
  int64_t sent_offset = -1;  // The records from `end_offset` up to here are on their way, and count for nothing yet.
  uint64_t connection = 0;
  bool continues_stream = false;
};

// The leader's response to a follower whose log has diverged.
struct Divergence {
  storage::EpochEnd follower;
  storage::EpochEnd leader;
};

// The offsets are -1 until the follower has fetched in the current leader epoch.
struct FollowerState : FollowerFetch {
  // The follower had all of the leader's records at this time. It is not updated while the partition is idle.
  std::optional<uint64_t> caught_up_ns;
  std::optional<uint64_t> fetched_ns;
  int64_t leader_end_at_fetch = -1;
  UnreachedEnds earlier_ends;
  // This is the time of the last fetch, from a fetch with an empty log until the follower is in sync.
  std::optional<uint64_t> copying_ns;
  Probation probation;
  bool was_member = false;               // It has been in the ISR in this leader epoch.
  std::optional<Divergence> divergence;  // It was reported after the last fetch that counted.
};

// The removal of a follower that alone has held back a commit.
struct StallRemoval {
  int32_t follower = -1;
  uint64_t delay_ns = 0;  // A record has waited this long for the follower.
  uint64_t limit_ns = 0;
};

struct IsrMember {
  int32_t id = -1;
  int64_t broker_epoch = -1;
  friend bool operator==(const IsrMember&, const IsrMember&) = default;
};

// The epochs of a partition's state. They also identify the proposal that is based on that state.
struct IsrVersion {
  int32_t leader_epoch = -1;
  int32_t partition_epoch = -1;
  friend bool operator==(const IsrVersion&, const IsrVersion&) = default;
};

// The inputs that all partitions of a broker share.
struct IsrContext {
  const BrokersById& brokers;
  uint64_t now_ns = 0;
  uint64_t max_lag_ns = 0;
};

// Returns the directory of a broker's replica in a partition with several replicas, or zero if it is unknown.
Uuid directory_of(const PartitionInfo& info, int32_t broker);

class IsrState {
 public:
  enum class Outcome : uint8_t { kAccepted, kRejected, kAwaitMetadata, kRetry };
  using Handover = broker::Handover;
  // After a rejection, the next proposal waits this long for the metadata that explains it.
  static constexpr uint64_t kRejectionBackoffNs = 200'000'000;

  explicit IsrState(int32_t leader) : leader_(leader) {}

  // Adopts the metadata, unless the controller has already responded with a newer state.
  void apply(const PartitionInfo& info, int32_t min_insync_replicas, uint64_t now_ns);
  // Forgets the followers' offsets. Call it for each new leader epoch and for each new log.
  void start(int64_t epoch_start, int64_t leader_end, uint64_t now_ns);
  void set_epoch_start(int64_t offset) { epoch_start_ = offset; }
  void on_written(int64_t leader_end, uint64_t now_ns);
  // A producer that does not wait for the commit takes the records below this offset for stored.
  void on_acknowledged(int64_t end);
  // The leader leaves the partition to its followers. That ends with the leader epoch, or when the ISR has none left.
  // Handover::kToEligibleReplica instead becomes kWithdraw when a follower joins, because its request may be in flight.
  void set_handover(Handover kind) { handover_ = kind; }
  // From now on, the controller may end this leadership at any time.
  void on_withdrawal_sent() { withdrawal_sent_ = true; }
  // Records the ControllerContact::period() whose metadata the handover relies on.
  void set_handover_period(uint32_t period) { handover_period_ = period; }

  // Returns the error for a fetch by this incarnation of a broker.
  [[nodiscard]] proto::ErrorCode check_follower(int32_t id, int64_t broker_epoch, const BrokersById& brokers) const;
  // Returns whether a later acknowledgement of the same stream has overtaken this one, which must then be ignored.
  [[nodiscard]] bool is_overtaken(const FollowerFetch& fetch) const;
  // Records a fetch that has just arrived, whose offset is in the log and does not diverge.
  void on_fetch(const FollowerFetch& fetch, const IsrContext& context);
  // Takes what the log shows now, and returns what to report. A reported divergence stands even if retention has
  // removed its evidence, because the follower is going to truncate while its earlier fetches are still in flight.
  storage::EpochEnd settle_divergence(int32_t id, Divergence found);

  // Returns how far the high watermark may advance if the leader holds `own_end`, or -1 if it must stand still.
  [[nodiscard]] int64_t committed_end(int64_t own_end, const IsrContext& context) const;
  // Returns the lowest log start of the leader and the followers that are neither fenced nor offline.
  [[nodiscard]] int64_t low_watermark(int64_t own_start, const BrokersById& brokers) const;

  // Each of these returns whether it has created a proposal.
  bool propose_expansion(int32_t id, int64_t high_watermark, const IsrContext& context);
  bool propose_shrink(const IsrContext& context);
  // After an unclean election, this proposes the unchanged ISR, because every proposal ends the recovery state.
  bool propose_recovery(const IsrContext& context);
  // Proposes the unchanged ISR, once in each partition epoch, so that the controller reviews the eligible replicas.
  bool propose_repetition(const IsrContext& context);
  // Returns the proposed ISR, which is empty if none is pending. The leader's broker epoch is left to the caller.
  [[nodiscard]] std::span<const IsrMember> proposal() const { return proposal_; }
  // Handles the controller's response to the pending proposal.
  Outcome on_response(proto::ErrorCode error, std::span<const int32_t> new_isr, int32_t partition_epoch,
                      uint64_t now_ns);

  // The following functions serve pelton.follower.stall.ms (broker/replica/rules/follower_stall.h).

  // Returns the facts that this class knows. The caller adds those of the logs and of other partitions.
  [[nodiscard]] StallFacts stall_facts(int64_t own_end, int64_t high_watermark, const IsrContext& context) const;
  // Returns whether it has created a proposal. A follower outside the ISR needs none, and is ignored at once.
  bool propose_removal(const StallRemoval& removal, const IsrContext& context);
  // Returns nothing unless propose_removal() has created the pending proposal.
  [[nodiscard]] std::optional<StallRemoval> pending_removal() const { return removal_; }
  // Call it after on_fetch() while the setting is on.
  void advance_probation(int32_t id, int64_t high_watermark, uint64_t limit_ns, uint64_t now_ns);
  [[nodiscard]] bool has_probation_to_check(int64_t high_watermark) const;
  void check_probations(int64_t high_watermark);
  void forget_probations();
  LaggardEntry& laggard_entry() { return laggard_entry_; }

  [[nodiscard]] IsrVersion version() const { return version_; }
  [[nodiscard]] int64_t epoch_start() const { return epoch_start_; }
  // Returns the last time at which the followers got a new reason to fetch: a new epoch, log or directory.
  [[nodiscard]] uint64_t started_ns() const { return started_ns_; }
  // Returns whether every possible successor has the records that were acknowledged before their commit.
  [[nodiscard]] bool successors_have_acknowledged(int64_t high_watermark) const;
  // Returns whether the leader is alone in the ISR, and the controller could elect an eligible leader replica instead.
  // All of those must have been in this leader's ISR, because the controller can be wrong about others.
  [[nodiscard]] bool has_eligible_successor(const BrokersById& brokers) const;
  // Returns whether the ISR has had its minimum size in this leader epoch.
  [[nodiscard]] bool has_met_minimum() const { return met_minimum_; }
  [[nodiscard]] Handover handover() const { return handover_; }
  [[nodiscard]] bool withdrawal_sent() const { return withdrawal_sent_; }
  [[nodiscard]] uint32_t handover_period() const { return handover_period_; }
  [[nodiscard]] bool handing_over() const { return handover_ != Handover::kNone; }
  // Returns whether the follower's broker is active and its directory is online.
  [[nodiscard]] bool is_available(int32_t id, const BrokersById& brokers) const;
  // Returns the committed ISR, which includes the leader.
  [[nodiscard]] std::span<const int32_t> isr() const { return isr_; }
  [[nodiscard]] bool in_isr(int32_t id) const;
  // Returns whether the broker is in the committed or the proposed ISR.
  [[nodiscard]] bool maybe_in_isr(int32_t id) const;
  // Returns whether the follower is in the ISR and at the log end, so that repeating its fetch changes nothing.
  [[nodiscard]] bool is_settled(int32_t id) const;
  // Returns whether a follower that copies the log from its start has fetched at or after this time.
  [[nodiscard]] bool is_being_copied(uint64_t since_ns) const;
  [[nodiscard]] std::span<const FollowerState> followers() const { return followers_; }
  [[nodiscard]] size_t replica_count() const { return followers_.size() + 1; }
  [[nodiscard]] size_t min_isr() const;
  [[nodiscard]] bool under_min_isr() const { return isr_.size() < min_isr(); }
  // Replicas that a reassignment is adding do not count as missing.
  [[nodiscard]] bool under_replicated() const { return isr_.size() + adding_ < replica_count(); }

 private:
  [[nodiscard]] const FollowerState* find(int32_t id) const;
  [[nodiscard]] bool keeps_up(const FollowerState& follower, const IsrContext& context) const;
  [[nodiscard]] bool holds_high_watermark(const FollowerState& follower, const IsrContext& context) const;
  [[nodiscard]] bool may_propose(const IsrContext& context) const;
  void set_isr(std::span<const int32_t> members, uint64_t now_ns);
  void add_to_proposal(int32_t id);
  bool propose_unchanged(const IsrContext& context);
  void end_proposal();

  int32_t leader_;
  IsrVersion version_;
  int32_t min_insync_replicas_ = 1;
  bool recovering_ = false;
  bool met_minimum_ = false;
  bool withdrawal_sent_ = false;
  Handover handover_ = Handover::kNone;
  uint32_t handover_period_ = 0;
  int32_t repeated_epoch_ = -1;
  size_t adding_ = 0;
  int64_t epoch_start_ = 0;
  int64_t leader_end_ = 0;
  int64_t acknowledged_end_ = -1;
  uint64_t started_ns_ = 0;
  uint64_t next_proposal_ns_ = 0;
  std::vector<int32_t> isr_;
  std::vector<int32_t> eligible_;  // It is empty while a response of the controller is ahead of the metadata.
  std::vector<Uuid> directories_;  // It is parallel to `followers_`.
  std::vector<IsrMember> proposal_;
  std::optional<StallRemoval> removal_;
  std::vector<FollowerState> followers_;
  LaggardEntry laggard_entry_;
};

}  // namespace pelton::broker
