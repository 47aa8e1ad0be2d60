#include "broker/replica/directories/directory_assigner.h"

#include <utility>
#include <vector>

#include "broker/core/metadata/changed_partitions.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

// This also keeps a request below the controller's limit of 2,250 assignments.
constexpr size_t kMaxChecksPerIteration = 500;
constexpr uint64_t kRepeatCheckNs = 1'000'000'000;
// If no log opens during this many repeats, a disk may hang, and the logs of the others stop waiting for it.
constexpr int kMaxRepeatsWithoutOpening = 30;

}  // namespace

DirectoryAssigner::DirectoryAssigner(BrokerShard& here, PeerShard& peers, ControllerClient& controller)
    : here_(here),
      controller_(controller),
      enabled_(here.config.cluster.has_other_brokers() || here.log_dirs.several()) {
  if (!has_elections()) return;
  guard_ = std::make_unique<ElectionGuard>(here, peers);
  here.partitions->add_listener(*this);
}

void DirectoryAssigner::on_catalog_applied() {
  if (!enabled_) return;
  const std::shared_ptr<const CatalogSnapshot> before = std::exchange(seen_, here_.catalog);
  if (!before && here_.config.cluster.owns_metadata_log())
    return;  // The startup of a single node has corrected the catalog.
  for_each_changed_partition(before.get(), *seen_, [&](const TopicInfo& topic, const PartitionInfo& info) {
    if (info.shard == here_.shard.id() && has_local_replica(here_.config, info)) mark({topic.id, info.index});
  });
  const auto is_gone = [&](const ReplicaKey& key) {
    const TopicInfo* topic = seen_->find(key.topic_id);
    return topic == nullptr || !has_local_replica(here_.config, *topic->partition(key.index));
  };
  for (std::set<ReplicaKey>* keys : {&unopened_, &to_elect_}) std::erase_if(*keys, is_gone);
  if (!ready_) schedule();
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

void DirectoryAssigner::on_log_opened(Partition& partition) {
  repeats_without_opening_ = 0;
  mark({partition.topic_id(), partition.id().partition});
}

void DirectoryAssigner::on_log_offline(Partition& partition) { mark({partition.topic_id(), partition.id().partition}); }

void DirectoryAssigner::on_condition_changed(Partition& partition) {
  mark({partition.topic_id(), partition.id().partition});
}

bool DirectoryAssigner::has_elections() const { return here_.config.cluster.has_other_brokers(); }

void DirectoryAssigner::mark(const ReplicaKey& key) {
  to_check_.insert(key);
  schedule();
}

void DirectoryAssigner::schedule() {
  if (!check_.active()) here_.shard.loop().timers().start(check_, here_.shard.loop().now_ns());
}

void DirectoryAssigner::repeat() {
  if (!unopened_.empty() && here_.log_dirs.several() && ++repeats_without_opening_ >= kMaxRepeatsWithoutOpening) {
    log_warn("Shard {} continues without {} logs that are slow to open. They lead nothing until then; check their disk",
             here_.shard.id(), unopened_.size());
    waits_for_logs_ = false;
    to_check_.merge(unopened_);
  }
  to_check_.merge(to_repeat_);
  to_check_.merge(to_watch_);
  schedule();
}

void DirectoryAssigner::check_some() {
  if (sending_ || stopped_ || !seen_) return;
  std::vector<DirectoryAssignment> assignments;
  for (size_t i = 0; i < kMaxChecksPerIteration && !to_check_.empty(); ++i) {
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
  } else if (!to_check_.empty()) {
    schedule();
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
  Partition* partition = here_.partitions->find(key.topic_id, key.index);
  const bool assigned = info != nullptr && has_local_replica(here_.config, *info);
  if (has_elections() && (partition != nullptr || !assigned)) guard_->forget_uncreated(key);
  if (has_elections() && guard_->demotions().restore_if_healed(key, partition, info)) to_watch_.insert(key);
  if (!assigned) return std::nullopt;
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
  const ElectionGuard::Verdict verdict =
      partition != nullptr ? guard_->judge(*partition, info, move_target) : guard_->judge_uncreated(key, info);
  if (verdict.check_again) to_watch_.insert(key);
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
