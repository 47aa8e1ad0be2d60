#include "broker/replica/partition/directory_choice.h"

#include <algorithm>
#include <tuple>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "storage/file/lookup_files.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kDiskCheckNs = 1'000'000'000;

}  // namespace

storage::LogDir* find_online_directory(const storage::LogDirs& directories, Uuid id) {
  for (const storage::LogDirs::Place& place : directories.places()) {
    if (place.serves_partitions() && place.directory->directory_id() == id) return place.directory.get();
  }
  return nullptr;
}

storage::LogDir* find_named_directory(const storage::LogDirs& directories, Uuid assigned) {
  storage::LogDir* found = find_online_directory(directories, assigned);
  return found != nullptr ? found : find_online_directory(directories, withdrawn_id(assigned));
}

bool has_offline_directory(const storage::LogDirs& directories) {
  return std::ranges::any_of(directories.places(),
                             [](const auto& place) { return place.for_partitions && !place.online(); });
}

bool has_local_replica(const BrokerConfig& config, const PartitionInfo& info) {
  return !config.cluster.has_other_brokers() || std::ranges::count(info.replicas, config.node_id) > 0;
}

DirectoryChoice::DirectoryChoice(BrokerShard& here) : here_(here), disks_(here.log_dirs.places().size()) {}

void DirectoryChoice::prefer(const storage::TopicPartition& id, storage::LogDir& directory) {
  if (preferred_.size() == kMaxPreferences) preferred_.erase(preferred_.begin());
  preferred_[id.directory_name()] = &directory;
}

storage::LogDir* DirectoryChoice::choose(const storage::TopicPartition& id, Uuid assigned) {
  if (!preferred_.empty() && !assigned.is_zero()) {
    const auto entry = preferred_.extract(id.directory_name());
    if (entry && !entry.mapped()->offline() && !here_.config.cordons.has(entry.mapped()->path())) return entry.mapped();
  }
  if (here_.config.cluster.owns_metadata_log()) return here_.log_dirs.for_new(assigned);
  if (storage::LogDir* named = find_named_directory(here_.log_dirs, assigned)) return named;
  // The controller has already placed the replica here, so a cordoned or hung directory is better than none.
  storage::LogDir* best = nullptr;
  std::tuple<bool, bool, int> best_rank;
  for (size_t i = 0; i < disks_.size(); ++i) {
    const size_t at = (i + here_.shard.id()) % disks_.size();  // The shards break ties differently.
    const storage::LogDirs::Place& place = here_.log_dirs.places()[at];
    if (!place.serves_partitions()) continue;
    const std::tuple rank(here_.config.cordons.has(place.path), hangs(*place.directory), disks_[at].logs);
    if (best != nullptr && rank >= best_rank) continue;
    best = place.directory.get();
    best_rank = rank;
  }
  return best;
}

size_t DirectoryChoice::index_of(const storage::LogDir* directory) const {
  const auto& places = here_.log_dirs.places();
  const auto found = std::ranges::find(places, directory, [](const auto& place) { return place.directory.get(); });
  return static_cast<size_t>(found - places.begin());
}

void DirectoryChoice::count(const storage::LogDir* directory, int change) {
  if (directory == nullptr) return;
  Disk& disk = disks_[index_of(directory)];
  disk.logs += change;
  if (disk.congestion != nullptr || directory->offline() || !here_.log_dirs.several()) return;
  if (const auto sync = here_.storage.syncs->directory(directory->path())) disk.congestion = &(*sync)->congestion;
  check_disks();
}

void DirectoryChoice::note_overdue_creation(const storage::Log& log) {
  disks_[index_of(log.home())].overdue_path = log.directory();
  check_disks();
}

bool DirectoryChoice::hangs(const storage::LogDir& directory) const {
  if (!here_.log_dirs.several()) return false;
  const size_t at = index_of(&directory);
  for (ShardId id = 0; id < here_.shard.count(); ++id) {
    if (here_.peer(id).partitions->directory_choice().disks_[at].hung) return true;
  }
  return false;
}

void DirectoryChoice::check_disks() {
  Loop& loop = here_.shard.loop();
  const uint64_t earlier_ns = loop.now_ns() - std::min(loop.now_ns(), kHungAfterNs);
  for (Disk& disk : disks_) {
    if (!here_.storage.files->work().busy(disk.overdue_path)) disk.overdue_path.clear();
    disk.hung = !disk.overdue_path.empty() || (disk.congestion != nullptr && disk.congestion->stalled(earlier_ns));
  }
  if (!here_.stopping) loop.timers().start(check_, loop.now_ns() + kDiskCheckNs);
}

}  // namespace pelton::broker
