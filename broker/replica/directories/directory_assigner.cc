#include "broker/replica/directories/directory_assigner.h"

#include <functional>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

// The controller's limit is 2,250 assignments.
constexpr size_t kMaxAssignmentsPerRequest = 500;
constexpr size_t kReplicaCheckCost = 4;
constexpr uint64_t kRepeatCheckNs = 1'000'000'000;
// If no log opens during this many repeats, a disk may hang, and the logs of the others stop waiting for it.
constexpr int kMaxRepeatsWithoutOpening = 30;

// The cost grows with the smaller of the two sets.
void move_keys(std::set<ReplicaKey>& from, std::set<ReplicaKey>& to) {
  if (from.size() > to.size()) from.swap(to);
  to.merge(from);
  from.clear();
}
}  // namespace

DirectoryAssigner::DirectoryAssigner(BrokerShard& here, PeerShard& peers, ControllerClient& controller,
                                     FollowerShard& followers)
    : here_(here),
      controller_(controller),
      followers_(followers),
      enabled_(here.config.cluster.has_other_brokers() || here.log_dirs.several()),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kPartitions,
               std::bind_front(&DirectoryAssigner::on_partition_changed, this)) {
  if (!has_elections()) return;
  guard_ = std::make_unique<ElectionGuard>(here, peers, std::bind_front(&DirectoryAssigner::mark, this));
  here.partitions->add_listener(*this);
}

void DirectoryAssigner::on_catalog_applied() {
  if (!enabled_) return;
  // The startup of a single node has corrected the catalog.
  const bool is_first = !std::exchange(has_catalog_, true);
  if (is_first && here_.config.cluster.owns_metadata_log()) return changes_.skip_to(here_.catalog);
  if (is_first && has_elections()) {
    for (const ReplicaKey& key : guard_->removed().resume()) mark(key);
  }
  changes_.follow(here_.catalog);
  if (!ready_) schedule();
}

// The check of a replica that has left also removes it from the sets.
void DirectoryAssigner::on_partition_changed(const TopicInfo& topic, const PartitionInfo& info) {
  if (info.shard != here_.shard.id()) return;
  const ReplicaKey key{topic.id, info.index};
  if (has_local_replica(here_.config, info) || unopened_.contains(key) || to_elect_.contains(key)) mark(key);
}

void DirectoryAssigner::anticipate(const std::optional<DirectoryAssignment>& move) {
  if (move == anticipated_) return;
  if (anticipated_) mark(anticipated_->replica);
  anticipated_ = move;
  if (move) mark(move->replica);
}

void DirectoryAssigner::stop() {
  stopped_ = true;
  if (has_elections()) guard_->stop();
}

// The new copy of a refill appears without a change of the catalog, and fetches only after a check. An added
// replica needs the check for its disk space.
void DirectoryAssigner::on_replica_added(Partition& partition) {
  Replica& replica = *partition.replica();
  if (!replica.condition().complete() || replica.being_added()) mark({partition.topic_id(), partition.id().partition});
}

void DirectoryAssigner::on_log_opened(Partition& partition) {
  repeats_without_opening_ = 0;
  mark({partition.topic_id(), partition.id().partition});
}

void DirectoryAssigner::on_log_offline(Partition& partition) { mark({partition.topic_id(), partition.id().partition}); }

void DirectoryAssigner::on_condition_changed(Partition& partition) {
  mark({partition.topic_id(), partition.id().partition});
}

// The guard's listeners have been called before this one.
void DirectoryAssigner::on_replica_removed(Partition& partition) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  if (guard_->removed().holds(key)) mark(key);
}

bool DirectoryAssigner::has_elections() const { return here_.config.cluster.has_other_brokers(); }

void DirectoryAssigner::mark(const ReplicaKey& key) {
  to_check_.insert(key);
  schedule();
}

void DirectoryAssigner::schedule() {
  if (!check_.active()) here_.shard.loop().timers().start(check_, here_.shard.loop().now_ns());
}

void DirectoryAssigner::defer_check() { here_.shard.loop().budget().defer(checking_); }

void DirectoryAssigner::repeat() {
  if (!unopened_.empty() && here_.log_dirs.several() && ++repeats_without_opening_ >= kMaxRepeatsWithoutOpening) {
    log_warn("Shard {} continues without {} logs that are slow to open. They lead nothing until then; check their disk",
             here_.shard.id(), unopened_.size());
    waits_for_logs_ = false;
    move_keys(unopened_, to_check_);
  }
  move_keys(to_repeat_, to_check_);
  move_keys(to_watch_, to_check_);
  schedule();
}

void DirectoryAssigner::check_some() {
  if (sending_ || stopped_ || !has_catalog_) return;
  std::vector<DirectoryAssignment> assignments;
  WorkStep step(here_.shard.loop().budget());
  while (!to_check_.empty() && assignments.size() < kMaxAssignmentsPerRequest && !step.must_yield(kReplicaCheckCost)) {
    const ReplicaKey key = to_check_.extract(to_check_.begin()).value();
    to_repeat_.erase(key);
    to_watch_.erase(key);
    unopened_.erase(key);
    const std::optional<Uuid> directory = check(key);
    if (!directory) continue;
    assignments.push_back({*directory, key});
    to_repeat_.insert(key);
  }
  const bool repeats = !to_repeat_.empty() || !to_watch_.empty() || !unopened_.empty();
  if (repeats && !repeat_.active()) here_.start_timer(repeat_, kRepeatCheckNs);
  if (!assignments.empty()) {
    sending_ = true;
    controller_.assign_directories(std::move(assignments), [this] {
      sending_ = false;
      schedule();
    });
  } else if (!to_check_.empty() || (!ready_ && !changes_.has_reached(here_.catalog))) {
    defer_check();
  } else if (to_repeat_.empty() && unopened_.empty()) {
    ready_ = true;
  }
}

Uuid DirectoryAssigner::own_directory(const ReplicaKey& key, Partition& partition) const {
  return anticipated_ && anticipated_->replica == key ? anticipated_->directory
                                                      : partition.log().home()->directory_id();
}

std::optional<Uuid> DirectoryAssigner::check(const ReplicaKey& key) {
  const TopicInfo* topic = here_.catalog->find(key.topic_id);
  const PartitionInfo* info = topic != nullptr ? topic->partition(key.index) : nullptr;
  Partition* partition = here_.partitions->find_current(key.topic_id, key.index);
  // A new leader cancels the need for a refill, which the check would otherwise act on.
  if (has_elections() && partition != nullptr && !followers_.has_applied_catalog()) followers_.assign(*partition);
  const bool assigned = info != nullptr && has_local_replica(here_.config, *info);
  if (has_elections() && (partition != nullptr || !assigned)) guard_->forget_uncreated(key);
  if (has_elections() && guard_->removed().check(key, info)) to_watch_.insert(key);
  if (!assigned) {
    to_elect_.erase(key);
    return std::nullopt;
  }
  if (has_elections()) return check_in_cluster(key, partition, *info);
  // An old metadata version has no directories.
  if (partition == nullptr || partition->log().home() == nullptr || info->directory.is_zero()) return std::nullopt;
  const Uuid wanted = own_directory(key, *partition);
  return wanted != info->directory ? std::optional(wanted) : std::nullopt;
}

std::optional<Uuid> DirectoryAssigner::check_in_cluster(const ReplicaKey& key, Partition* partition,
                                                        const PartitionInfo& info) {
  if (partition != nullptr && partition->log().unopened() && waits_for_logs_) {
    unopened_.insert(key);
    return std::nullopt;
  }
  const bool moving = anticipated_ && anticipated_->replica == key;
  const std::optional<Uuid> move_target = moving ? std::optional(anticipated_->directory) : std::nullopt;
  const ElectionVerdict verdict =
      partition != nullptr ? guard_->judge(*partition, info, move_target) : guard_->judge_uncreated(key, info);
  if (verdict.check_again) to_watch_.insert(key);
  // Until its refill begins, a lost log looks like one on a failed disk, for which /caught-up does not wait.
  if (!ready_ && waits_for_logs_ && guard_->refills().is_undecided(key)) unopened_.insert(key);
  if (!verdict.electable) return verdict.assign;
  const Uuid wanted = own_directory(key, *partition);
  if (wanted != info.directory) {
    if (ready_) to_elect_.insert(key);
    return wanted;
  }
  // Every assignment starts an election, but the controller judges the replica by its previous directory.
  if (info.leader >= 0 || !guard_->is_candidate(info)) to_elect_.erase(key);
  return to_elect_.contains(key) ? std::optional(wanted) : std::nullopt;
}

}  // namespace pelton::broker
