#include "broker/replica/partition/directory_choice.h"

#include <algorithm>
#include <tuple>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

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

DirectoryChoice::DirectoryChoice(BrokerShard& here) : here_(here), logs_(here.log_dirs.places().size()) {}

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
  for (size_t i = 0; i < logs_.size(); ++i) {
    const size_t at = (i + here_.shard.id()) % logs_.size();  // The shards break ties differently.
    const storage::LogDirs::Place& place = here_.log_dirs.places()[at];
    if (!place.serves_partitions()) continue;
    const std::tuple rank(here_.config.cordons.has(place.path), hangs(*place.directory), logs_[at]);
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
  if (directory != nullptr) logs_[index_of(directory)] += change;
}

bool DirectoryChoice::hangs(const storage::LogDir& directory) const {
  return here_.log_dirs.several() &&
         directory.health().has_stopped(storage::patience::kPlacement, here_.shard.loop().now_ns());
}

}  // namespace pelton::broker
