#include "broker/replica/directories/removed_replicas.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/recovery/copy_report.h"
#include "storage/dir/log_removal.h"
#include "storage/dir/old_copies.h"
#include "storage/format/log_dir_names.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

// A copy that has caught up can become the only one a moment before it is verified.
constexpr uint64_t kVerificationGraceNs = 5'000'000'000;
// A replica that works has responded long before this time.
constexpr uint64_t kSilentWaitNs = 30'000'000'000;

}  // namespace

RemovedReplicas::RemovedReplicas(BrokerShard& here, OtherCopies& others)
    : here_(here),
      others_(others),
      waiting_(here.shard.loop(), LogLevel::kInfo, "removed replicas keep their files for now on this shard"),
      kept_(here.shard.loop(), LogLevel::kWarn, "removed replicas were kept in -stray directories on this shard") {
  here.partitions->add_listener(*this);
}

std::vector<ReplicaKey> RemovedReplicas::resume() {
  std::vector<ReplicaKey> keys;
  for (const storage::LogDir* home : here_.log_dirs.online()) {
    for (const std::string& name : storage::LogRemoval::strays_at_startup(*home)) {
      const std::optional<storage::TopicPartition> id = storage::parse_stray_directory(name);
      const TopicInfo* topic = id ? here_.catalog->find(id->topic) : nullptr;
      if (topic == nullptr || name != storage::reassigned_directory_name(*id, topic->id)) continue;
      const PartitionInfo* info = topic->partition(id->partition);
      if (info == nullptr || info->shard != here_.shard.id()) continue;
      keys.push_back({topic->id, id->partition});
      entries_.try_emplace(keys.back(), Entry{.id = *id, .delete_delay_ms = topic->log_config.file_delete_delay_ms});
    }
  }
  return keys;
}

void RemovedReplicas::on_replica_removed(Partition& partition) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  if (!here_.partitions->is_reassigned_away(key)) return;
  const storage::Log& log = partition.log();
  Entry& entry = entries_[key];
  entry.id = partition.id();
  entry.delete_delay_ms = log.file_delete_delay_ms();
  entry.bytes = log.size_bytes();
  entry.had_gap = entry.had_gap || (!log.failed() && log.findings().gap_from(0));
}

bool RemovedReplicas::check(const ReplicaKey& key, const PartitionInfo* info) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return false;
  // Until the shard has switched its catalog, the ISR may list replicas that are leaving too.
  if (here_.partitions->is_changing()) return true;
  Entry& entry = found->second;
  const Fate fate = info == nullptr ? Fate::kDelete : decide(key, entry, *info);
  if (fate == Fate::kUndecided) return true;
  // On a full disk, the rest of the removal may need the space of these files.
  PartitionRemover& remover = here_.partitions->remover();
  if (remover.holds(entry.id.topic, key.index) && !remover.removal().has_set_aside(entry.id)) return true;
  for (storage::LogDir* home : here_.log_dirs.online()) {
    if (fate == Fate::kKeep) {
      keep(*home, key, entry);
      continue;
    }
    const Uuid unique = random_uuid(here_.shard.io());
    storage::delete_old_copy(here_.storage, *home, entry.id,
                             {.path = home->path() + "/" + storage::reassigned_directory_name(entry.id, key.topic_id),
                              .to = home->path() + "/" + storage::deleted_directory_name(entry.id, unique),
                              .delay_ms = entry.delete_delay_ms,
                              .bytes = entry.bytes,
                              // The other copy may not be on its disk yet.
                              .keeps_delay = info != nullptr});
  }
  entries_.erase(found);
  return false;
}

RemovedReplicas::Fate RemovedReplicas::decide(const ReplicaKey& key, Entry& entry, const PartitionInfo& info) {
  // A replica that cannot report may have copied the gap.
  if (entry.had_gap) return Fate::kKeep;
  // Whatever an operator accepts later would pass for a copy.
  const uint64_t now_ns = here_.shard.loop().now_ns();
  entry.irreplaceable_ns =
      has_only_incomplete_replica(info) ? std::optional(entry.irreplaceable_ns.value_or(now_ns)) : std::nullopt;
  if (entry.irreplaceable_ns)
    return now_ns < *entry.irreplaceable_ns + kVerificationGraceNs ? Fate::kUndecided : Fate::kKeep;
  OtherCopies::Tally tally = others_.tally(key, entry.id.topic, info).value_or(OtherCopies::Tally{});
  Partition* returned = here_.partitions->find(key.topic_id, key.index);
  if (returned != nullptr && std::ranges::count(info.isr, here_.config.node_id) > 0) {
    tally.add(report_copy(here_, *returned));
  }
  if (tally.copies > 0) return Fate::kDelete;
  if (tally.incomplete > 0 && tally.incomplete == info.isr.size()) return Fate::kKeep;
  report_wait(entry, info);
  return Fate::kUndecided;
}

void RemovedReplicas::report_wait(Entry& entry, const PartitionInfo& info) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (!entry.undecided_ns) entry.undecided_ns = now_ns;
  if (info.leader >= 0 && now_ns < *entry.undecided_ns + kSilentWaitNs) return;
  if (std::exchange(entry.reported, true)) return;
  waiting_.tell(
      "{} is no longer assigned to this broker, but has no {}. Its files stay in a -stray directory until an in-sync "
      "replica reports that it is intact. {}",
      entry.id.directory_name(), info.leader < 0 ? "leader" : "confirmed copy",
      info.leader < 0 ? "Start the brokers of its replicas"
                      : "Run 'pelton-cli cluster status', and check that this broker can reach the others");
}

void RemovedReplicas::keep(storage::LogDir& home, const ReplicaKey& key, const Entry& entry) {
  const auto report = [this, name = entry.id.directory_name(), had_gap = entry.had_gap,
                       is_only_copy = entry.irreplaceable_ns.has_value()](const std::string& path) {
    if (is_only_copy) {
      return kept_.tell(
          "{} is no longer assigned to this broker, but {} has the only copy of its records. Copy it to the broker of "
          "the new replica as docs/log-directories.md describes, and delete it when that replica serves them",
          name, path);
    }
    kept_.tell(
        "{} is no longer assigned to this broker, but {} is kept, because {}. It may hold the only copy of some "
        "records, which 'pelton-cli log dump' reads. Delete it when 'pelton-cli cluster status' reports no missing "
        "records in that partition, or when you no longer need them",
        name, path,
        had_gap ? "it has missing or damaged records"
                : "all remaining in-sync replicas have missing or damaged records");
  };
  storage::keep_old_copy(here_.storage, home, entry.id,
                         home.path() + "/" + storage::reassigned_directory_name(entry.id, key.topic_id),
                         lifetime_.guard(report));
}

}  // namespace pelton::broker
