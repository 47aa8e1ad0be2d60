#include "tests/sim/tiered/tier_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "broker/api/services/services.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "storage/log/core/log_tiering.h"
#include "storage/remote/owner_record.h"

namespace pelton::sim {
namespace {

// Returns the first problem that `check` finds in a replica that is or was tiered.
std::string check_tiered_replicas(broker::BrokerShard& shard,
                                  const std::function<std::string(broker::Partition&)>& check) {
  std::string found;
  shard.partitions->for_each([&](broker::Partition& replica) {
    const bool tiered = replica.config().remote_storage || replica.config().remote_delete_on_disable;
    if (!found.empty() || !tiered || replica.retired()) return;
    const std::string problem = check(replica);
    if (problem.empty()) return;
    const storage::Log& log = replica.log();
    found = fmt::format("{} on broker {} (start {}, local start {}, end {}) {}", replica.id().directory_name(),
                        shard.config.node_id, log.log_start_offset(), log.local_log_start_offset(), log.next_offset(),
                        problem);
  });
  return found;
}

std::string unfinished_replica_work(broker::Partition& replica, const storage::RemoteSegments& segments) {
  const storage::Log& log = replica.log();
  const storage::LogConfig& config = replica.config();
  const int64_t covered = segments.follow(log.leader_epochs(), {.from = log.log_start_offset()}).copied;
  if (covered < log.local_log_start_offset()) return fmt::format("finds no remote segment for offset {}", covered);
  if (!config.remote_storage) {
    // A cluster keeps the copies of the leader's local records.
    const bool has_prefix = replica.is_leader() && log.log_start_offset() < log.local_log_start_offset();
    return has_prefix || !(replica.is_replicated() || segments.empty()) ? "keeps remote data after disabling" : "";
  }
  if (config.retention_ms >= 0 && log.log_start_offset() < log.next_offset()) return "keeps expired records";
  if (config.remote_copy_disabled) return {};
  if (covered < log.next_offset()) return fmt::format("waits for the upload of offset {}", covered);
  // A follower need not roll its active segment.
  if (log.tiering().closed_segment(log.local_log_start_offset())) return "keeps a local segment that has expired";
  return {};
}

// Adds the keys that may stay in the bucket. A copy from another history stays until the log start passes it, and so
// does an interrupted copy that no later one has replaced.
std::string unfinished_deletion(broker::Partition& leader, const storage::RemoteSegments& segments,
                                std::set<std::string>& keys) {
  const storage::RemotePartition id{leader.id().topic, leader.topic_id(), leader.id().partition};
  for (const auto* list : {&segments.finished(), &segments.unfinished()}) {
    for (const storage::RemoteSegment* segment : *list) {
      const bool replaced = segment->state == storage::RemoteState::kCopyStarted && leader.config().remote_storage &&
                            !leader.config().remote_copy_disabled &&
                            segment->shared_end(leader.log().leader_epochs()) > segment->end_offset;
      if (replaced || segment->state == storage::RemoteState::kDeleteStarted ||
          segment->end_offset < leader.log().log_start_offset()) {
        return fmt::format("has not deleted the copy of offsets {} to {} in state {}", segment->start_offset,
                           segment->end_offset, std::to_underlying(segment->state));
      }
      for (const auto kind : storage::kObjectKinds) keys.insert(object_key(SimBucket::kPrefix, id, *segment, kind));
    }
  }
  return {};
}

}  // namespace

std::string TierChecks::violation() {
  for (BrokerProcess* process : brokers_) {
    for (ShardId id = 0; process->ready() && id < process->shard_count(); ++id) {
      if (std::string found = check_shard(*process, id); !found.empty()) return found;
    }
  }
  return {};
}

std::string TierChecks::check_shard(BrokerProcess& process, ShardId id) {
  broker::BrokerShard& shard = process.shard(id);
  const int32_t broker = shard.config.node_id;
  const broker::RemoteReport& report = shard.services->remote->health.report();
  for (const auto& [kind, count] : {std::pair(Fault::kUpload, report.counters.copied_segments),
                                    std::pair(Fault::kRemoteDeletion, report.counters.deleted_segments),
                                    std::pair(Fault::kRebuild, report.counters.rebuilt_replicas)}) {
    for (uint64_t& done = tallied_[{broker, process.starts(), id, kind}]; done < count; ++done) {
      bucket_.world().count(kind);
    }
  }
  if (report.counters.lost_objects > 0 && !bucket_.has_damaged_downloads()) {
    return fmt::format("broker {} raises an alert: {}", broker, report.last_loss);
  }
  const bool disk_works = process.disk().io_errors() == 0 && process.disk().refusals() == 0;
  for (const storage::LogDirs::Place& place : shard.log_dirs.places()) {
    if (disk_works && place.directory != nullptr && place.directory->offline()) {
      return fmt::format("{} on broker {} is offline although its disk works", place.path, broker);
    }
  }
  return check_tiered_replicas(shard, [this](broker::Partition& replica) { return check_replica(replica); });
}

std::string TierChecks::check_replica(broker::Partition& replica) {
  const storage::Log& log = replica.log();
  if (log.failed() || log.truncating()) return {};
  int64_t offset = first_kept_(replica.id().topic);
  if (log.log_start_offset() > offset) return fmt::format("has dropped offset {} too early", offset);
  for (const auto& [key, copy] : bucket_.copies(replica.topic_id(), replica.id().partition)) {
    if (copy.objects.all() && key.first <= offset) offset = std::max(offset, copy.manifest.segment.end_offset + 1);
  }
  return offset < log.local_log_start_offset() ? fmt::format("lacks offset {}, and so does the bucket", offset) : "";
}

std::string TierChecks::unfinished_work() {
  if (bucket_.recently_failed()) return "requests to the store still fail";
  std::set<std::string> keys;
  for (BrokerProcess* process : brokers_) {
    if (!process->ready()) return "a broker does not run";
    for (ShardId id = 0; id < process->shard_count(); ++id) {
      const broker::RemoteMetadata& metadata = process->shard(id).services->remote->metadata;
      if (!metadata.deleted_partitions().empty()) return "a deleted topic still has remote segments";
      std::string found = check_tiered_replicas(process->shard(id), [&](broker::Partition& replica) -> std::string {
        const storage::RemoteSegments* segments = metadata.segments({replica.topic_id(), replica.id().partition});
        if (replica.log().failed()) return "is offline";
        if (segments == nullptr) return "does not know its remote segments";
        std::string work = unfinished_replica_work(replica, *segments);
        return work.empty() && replica.is_leader() ? unfinished_deletion(replica, *segments, keys) : work;
      });
      if (!found.empty()) return found;
    }
  }
  for (const auto& [key, bytes] : bucket_.objects()) {
    // A deletion waits 12 s for late writes here, by the clocks of two brokers, which may differ by more than that.
    if (bucket_.was_ever_removed(key) && bucket_.world().tally()[Fault::kClockJump] > 0) continue;
    if (!keys.contains(key) && !key.contains(storage::kOwnerFolder)) return key + " is an orphan";
  }
  return {};
}

}  // namespace pelton::sim
