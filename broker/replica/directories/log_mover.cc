#include "broker/replica/directories/log_mover.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/directory_assigner.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/log.h"
#include "storage/dir/old_copies.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr int64_t kMaxPassBytes = int64_t{16} << 20;
constexpr int64_t kThrottledPassesPerSecond = 4;
constexpr uint64_t kMovePollNs = 20'000'000;
constexpr uint64_t kMaxThrottleWaitNs = 250'000'000;  // The rate may change meanwhile.
constexpr uint64_t kDrainPollNs = 1'000'000;
constexpr uint64_t kMaxDrainNs = 10'000'000'000;
constexpr uint64_t kProgressCheckNs = 1'000'000'000;
// A move pauses the compaction of its log, so it must not wait for a disk without a limit.
constexpr uint64_t kMaxPassNs = 300'000'000'000;
constexpr int kChecksUntilYield = 3;
constexpr int kMaxCountedYields = 8;

ReplicaKey replica_key_of(const Partition& partition) { return {partition.topic_id(), partition.id().partition}; }

}  // namespace

LogMover::LogMover(BrokerShard& here, ThrottleClock& clock, DirectoryAssigner& assigner)
    : here_(here), clock_(clock), assigner_(assigner) {
  here.partitions->add_listener(*this);
}

void LogMover::move(Partition& partition, storage::LogDir& target) {
  if (stopped_ || partition.log().failed()) return;
  const ReplicaKey key = replica_key_of(partition);
  if (current_ == key && stage_ == Stage::kSwitching) {
    next_target_ = &target;
    return;
  }
  if (const storage::LogMove* earlier = find(key)) {
    if (&earlier->target() == &target) return;
    log_info("Cancelled the move of {} to {}", partition.id().directory_name(), earlier->target().path());
    end(key);
  }
  if (partition.log().home() == &target) return;
  moves_.emplace(key, std::make_unique<storage::LogMove>(partition.log(), partition.id(), target));
  if (!current_) wait(0);
}

const storage::LogMove* LogMover::find(const ReplicaKey& key) const {
  const auto found = moves_.find(key);
  return found == moves_.end() ? nullptr : found->second.get();
}

void LogMover::resume(std::vector<storage::FutureLog> futures) {
  for (storage::FutureLog& future : futures) {
    const TopicInfo* topic =
        future.topic_id.is_zero() ? here_.catalog->find(future.id.topic) : here_.catalog->find(future.topic_id);
    const PartitionInfo* info = topic != nullptr ? topic->partition(future.id.partition) : nullptr;
    if ((info != nullptr ? info->shard : kCatalogShard) != here_.shard.id()) continue;
    if (info == nullptr || !has_local_replica(here_.config, *info)) {
      storage::LogMove::delete_copy(here_.storage, *future.home, future.id, future.path);
      continue;
    }
    interrupted_.emplace(ReplicaKey{topic->id, info->index}, std::move(future));
    Partition* partition = here_.partitions->find(topic->id, info->index);
    if (partition != nullptr && !partition->log().failed()) on_log_opened(*partition);
  }
}

// The old copy is not continued, because its source may have been truncated or compacted since.
void LogMover::on_log_opened(Partition& partition) {
  if (stopped_) return;
  while (const auto entry = interrupted_.extract(replica_key_of(partition))) {
    const storage::FutureLog& future = entry.mapped();
    if (future.home == partition.log().home()) {
      log_warn("{} is beside its partition, so it is not used; delete it to free its space", future.path);
      continue;
    }
    if (storage::LogMove::has_future_name(partition.id())) move(partition, *future.home);
    if (!future.has_segments ||
        !(partition.log().findings().gap_from(0) || partition.log().findings().missing_from(0))) {
      storage::LogMove::delete_copy(here_.storage, *future.home, future.id, future.path);
      continue;
    }
    storage::keep_old_copy(here_.storage, *future.home, future.id, future.path, [](const std::string& path) {
      log_warn(
          "{} is kept from an interrupted move, because it may hold records that are missing or damaged in its source. "
          "Delete it when the partition is repaired",
          path);
    });
  }
}

void LogMover::on_log_offline(Partition& partition) {
  const ReplicaKey key = replica_key_of(partition);
  if (!moves_.contains(key) || (current_ == key && stage_ == Stage::kSwitching)) return;
  moves_.at(key)->keep_copy();  // It may be all that is left of the partition.
  end(key);
}

void LogMover::on_replica_removed(Partition& partition) {
  if (!here_.partitions->file_users().is_switching(&partition)) end(replica_key_of(partition));
}

void LogMover::stop() {
  stopped_ = true;
  for (auto next = moves_.begin(); next != moves_.end();) {
    const auto& [key, pending] = *next++;
    if (current_ == key && stage_ == Stage::kSwitching) continue;
    pending->keep_copy();
    end(key);
  }
}

void LogMover::end(ReplicaKey key) {
  if (current_ == key) end_turn();
  here_.partitions->file_users().end_move(key);
  pass_deadlines_ns_.erase(key);
  moves_.erase(key);
}

void LogMover::end_turn() {
  const storage::LogMove& running = *moves_.at(*current_);
  if (stage_ == Stage::kCopying) route_of(running).pass = &running;
  current_.reset();
  stage_ = Stage::kWaiting;
  checks_without_progress_ = 0;
  assigner_.anticipate(std::nullopt);
  wait(0);
}

void LogMover::abandon(ReplicaKey key, SysError error) {
  if (const Partition* partition = here_.partitions->find(key.topic_id, key.index)) {
    log_error("Cannot move {} to {}: {}. Check both disks and their free space, then request the move again",
              partition->id().directory_name(), moves_.at(key)->target().path(), to_string(error));
  }
  end(key);
}

LogMover::Route& LogMover::route_of(const storage::LogMove& pending) {
  return routes_[{&pending.source(), &pending.target()}];
}

// Prefers the route that has yielded least often, and skips that of the current move.
std::optional<ReplicaKey> LogMover::choose_next() {
  for (auto& [directories, route] : routes_) {
    if (route.pass != nullptr && !here_.storage.files->work().has_jobs(route.pass)) route.pass = nullptr;
  }
  const Route* in_use = current_ ? &route_of(*moves_.at(*current_)) : nullptr;
  std::optional<ReplicaKey> best;
  int fewest_yields = kMaxCountedYields + 1;
  for (const auto& [key, pending] : moves_) {
    const Route& route = route_of(*pending);
    if (&route == in_use || route.pass != nullptr || route.yields >= fewest_yields) continue;
    if (here_.partitions->file_users().is_compacting(key) || !pending->can_copy()) continue;
    best = key;
    fewest_yields = route.yields;
    if (fewest_yields == 0) break;
  }
  return best;
}

// A route waits twice as long after each yield. Moves on slow disks would otherwise interrupt each other forever.
void LogMover::check_progress() {
  for (auto next = pass_deadlines_ns_.begin(); next != pass_deadlines_ns_.end();) {
    const auto [key, deadline_ns] = *next++;
    if (here_.shard.loop().now_ns() >= deadline_ns) abandon(key, {ETIMEDOUT});
  }
  if (moves_.empty()) return;
  here_.start_timer(check_, kProgressCheckNs);
  for (const auto& [key, pending] : moves_) pending->report_backlog();
  if (!current_ || stage_ == Stage::kDraining || stage_ == Stage::kSwitching) return;
  const bool throttled = here_.config.cluster.log_move_rate != ClusterConfig::kUnthrottled &&
                         clock_.delay_ns(here_.shard.loop().now_ns()) > kProgressCheckNs;
  if (throttled || ++checks_without_progress_ < kChecksUntilYield) return;
  const std::optional<ReplicaKey> next = choose_next();
  if (!next || checks_without_progress_ < (kChecksUntilYield << route_of(*moves_.at(*next)).yields)) return;
  Route& route = route_of(*moves_.at(*current_));
  route.yields = std::min(route.yields + 1, kMaxCountedYields);
  end_turn();
  begin_turn(*next);
}

void LogMover::begin_turn(ReplicaKey key) {
  current_ = key;
  here_.partitions->file_users().begin_move(key);
  here_.start_timer(check_, kProgressCheckNs);
}

Partition& LogMover::current_partition() { return *here_.partitions->find(current_->topic_id, current_->index); }
void LogMover::wait(uint64_t delay_ns) { here_.start_timer(step_, delay_ns); }

void LogMover::step() {
  if (moves_.empty() || stopped_) return;
  if (!current_) {
    const std::optional<ReplicaKey> next = choose_next();
    if (!next) return wait(kMovePollNs);
    begin_turn(*next);
  }
  const storage::LogDir& target = moves_.at(*current_)->target();
  if (target.offline()) return abandon(*current_, {EIO});
  if (target.short_of_space()) return abandon(*current_, {ENOSPC});
  if (stage_ == Stage::kDraining) return switch_when_drained();
  copy();
}

void LogMover::copy() {
  const int64_t rate = here_.config.cluster.log_move_rate;
  const uint64_t delay_ns = rate == ClusterConfig::kUnthrottled ? 0 : clock_.delay_ns(here_.shard.loop().now_ns());
  if (delay_ns > 0) return wait(std::min(delay_ns, kMaxThrottleWaitNs));
  storage::LogMove& running = *moves_.at(*current_);
  if (!running.can_copy()) return wait(kMovePollNs);
  if (!running.source_is_durable()) {
    wait(kMovePollNs);
    return storage::Log::request_syncs(std::array{&current_partition().log()});
  }
  stage_ = Stage::kCopying;
  pass_deadlines_ns_[*current_] = here_.shard.loop().now_ns() + kMaxPassNs;
  running.copy(std::clamp<int64_t>(rate / kThrottledPassesPerSecond, 1, kMaxPassBytes),
               [this, key = *current_](Status outcome) { on_copied(key, outcome); });
}

void LogMover::on_copied(ReplicaKey key, Status outcome) {
  storage::LogMove& running = *moves_.at(key);
  route_of(running).pass = nullptr;
  pass_deadlines_ns_.erase(key);
  if (current_ == key) stage_ = Stage::kWaiting;
  if (!outcome) return abandon(key, outcome.error());
  const uint64_t now_ns = here_.shard.loop().now_ns();
  clock_.record(running.progress().bytes_in_pass, here_.config.cluster.log_move_rate, now_ns);
  if (current_ != key) return;
  if (!running.progress().caught_up) {
    checks_without_progress_ = 0;
    return wait(0);
  }
  // A switch cannot yield, so it does not begin on a disk that is known to hang.
  const DirectoryChoice& disks = here_.partitions->directory_choice();
  if (disks.hangs(running.source()) || disks.hangs(running.target())) return wait(kMovePollNs);
  // The metadata must name the target first. If its disk is missing after a crash, the log is then not created again.
  const Uuid target = running.target().directory_id();
  assigner_.anticipate(DirectoryAssignment{target, *current_});
  const storage::TopicPartition& id = current_partition().id();
  const PartitionInfo* info = here_.catalog->find_partition(id.topic, id.partition);
  const bool unverified = current_partition().is_replicated() && !current_partition().replica()->condition().verified();
  // The metadata names neither directory for a log that is being refilled. Any other unverified copy has to stay where
  // it is, because a startup could take it for the current one in the target.
  const bool assigned =
      info != nullptr && (unverified ? info->directory == kIncompleteDirectoryId
                                     : info->directory == target || info->directory == withdrawn_id(target));
  if (unverified && !assigned) return abandon(*current_, {EBUSY});
  if (!assigned || here_.partitions->remover().removal().holds(id) || !running.freeze()) return wait(kMovePollNs);
  stage_ = Stage::kDraining;
  drain_deadline_ns_ = now_ns + kMaxDrainNs;
  switch_when_drained();
}

void LogMover::switch_when_drained() {
  storage::LogMove& running = *moves_.at(*current_);
  if (here_.partitions->is_leaving(current_->topic_id, current_->index)) return end(*current_);
  if (!running.drained())
    return here_.shard.loop().now_ns() < drain_deadline_ns_ ? wait(kDrainPollNs) : abandon(*current_, {ETIMEDOUT});
  stage_ = Stage::kSwitching;
  Partition& partition = current_partition();
  here_.partitions->file_users().begin_switch(&partition);
  running.finish(partition.high_watermark().offset,
                 [this, &partition](Status outcome) { on_switched(partition, outcome); });
}

void LogMover::on_switched(Partition& partition, Status outcome) {
  PartitionSet& partitions = *here_.partitions;
  route_of(*moves_.at(*current_)).yields = 0;
  storage::LogDir& source = moves_.at(*current_)->source();
  storage::LogDir& target = moves_.at(*current_)->target();
  partitions.file_users().end_switch();
  partitions.directory_choice().count(&source, -1);
  partitions.directory_choice().count(partition.log().home(), 1);
  // The next startup decides where a failed log is, so it keeps its checkpoint entries in both directories.
  if (!partition.log().failed())
    partitions.remover().removal().forget(outcome ? source : target, partition.id(), partition.topic_id());
  if (outcome) {
    log_info("Moved {} from {} to {}", partition.id().directory_name(), source.path(), target.path());
    end(*current_);
  } else {
    abandon(*current_, outcome.error());
  }
  storage::LogDir* next = std::exchange(next_target_, nullptr);
  if (partition.retired()) return partitions.remover().dispose_departed();
  if (next != nullptr) move(partition, *next);
}

}  // namespace pelton::broker
