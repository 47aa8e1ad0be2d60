#include "broker/replica/maintenance/stale_copies.h"

#include <algorithm>
#include <map>
#include <vector>

#include "broker/replica/partition/directory_choice.h"
#include "reactor/base/log.h"
#include "storage/journal/journal_replay.h"

namespace pelton::broker {
namespace {

struct ReplicaCopies {
  storage::TopicPartition id;
  Uuid topic_id;
  storage::LogDir* assigned = nullptr;  // It is null unless the metadata names an online directory.
  std::vector<storage::LogDir*> holders;
};

std::map<std::string, ReplicaCopies> find_copies(const BrokerShard& here, const CatalogSnapshot& catalog) {
  std::map<std::string, ReplicaCopies> all;
  for (storage::LogDir* directory : here.log_dirs.online()) {
    for (const storage::FoundPartition& found : directory->partitions()) {
      const TopicInfo* topic = catalog.find(found.id.topic);
      const PartitionInfo* info = topic != nullptr ? topic->partition(found.id.partition) : nullptr;
      if (info == nullptr || !has_local_replica(here.config, *info)) continue;
      // A damaged copy counts too, so that a stale one does not take its place.
      const bool damaged = found.unreadable || directory->durable_offset(topic->id, info->index) > 0;
      if (found.topic_id != topic->id && !damaged) continue;
      const ReplicaCopies first{found.id, topic->id, find_named_directory(here.log_dirs, info->directory), {}};
      all.try_emplace(found.id.directory_name(), first).first->second.holders.push_back(directory);
    }
  }
  return all;
}

// A log that was moved by hand after a crash needs the journal entries in the directory that the metadata names.
bool replay_into_only_copy(FileSystem& files, const std::string& name, const ReplicaCopies& copies) {
  const storage::LogDir* holder = copies.holders.front();
  if (copies.assigned == nullptr || copies.assigned == holder || !copies.assigned->unfinished_replay) return true;
  const auto replayed = copies.assigned->unfinished_replay->finish(files, holder->path() + "/" + name, copies.topic_id,
                                                                   /*accept_loss=*/false);
  if (!replayed) log_warn("{}", replayed.error().text);
  return replayed.has_value();
}

Status keep_current_copy(BrokerShard& here, const std::string& name, ReplicaCopies& copies) {
  FileSystem& files = here.shard.io().files();
  const bool alone = copies.holders.size() == 1 && replay_into_only_copy(files, name, copies);
  const storage::LogDir* kept = alone ? copies.holders.front() : copies.assigned;
  const auto is_replica = [&](Uuid id, const std::string& other) { return id == copies.topic_id && other == name; };
  for (storage::LogDir* directory : here.log_dirs.online()) {
    if (kept == nullptr || directory == kept || !directory->unfinished_replay) continue;
    if (const Status dropped = directory->unfinished_replay->discard(files, is_replica); !dropped) return dropped;
  }
  // If no copy is kept, a crash between the renames must not leave the shorter one.
  std::ranges::sort(copies.holders, {}, [&](const storage::LogDir* directory) {
    return directory->durable_offset(copies.topic_id, copies.id.partition);
  });
  for (storage::LogDir* directory : copies.holders) {
    if (directory == kept) continue;
    log_warn("{}/{} is not the copy that the cluster's metadata names: renaming it as a stray partition",
             directory->path(), name);
    Status moved = directory->set_aside(copies.id);
    if (moved) moved = directory->settle();
    if (moved) continue;
    if (!storage::is_transient(moved.error())) return moved;
    log_warn("Cannot rename stray partition {}/{}; will retry at the next startup: {}", directory->path(), name,
             to_string(moved.error()));
  }
  return {};
}

}  // namespace

Result<void, std::string> set_stale_copies_aside(BrokerShard& here, const CatalogSnapshot& catalog) {
  if (!here.config.cluster.can_refill_logs() || !here.log_dirs.several()) return {};
  for (auto& [name, copies] : find_copies(here, catalog)) {
    if (const Status kept = keep_current_copy(here, name, copies); !kept)
      return std::unexpected("cannot rename stray partition " + name + ": " + to_string(kept.error()));
  }
  return {};
}

}  // namespace pelton::broker
