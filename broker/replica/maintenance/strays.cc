#include "broker/replica/maintenance/strays.h"

#include <vector>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/replica/maintenance/stale_copies.h"
#include "broker/replica/partition/directory_choice.h"
#include "reactor/base/log.h"
#include "storage/format/log_dir_names.h"
#include "storage/journal/journal_replay.h"

namespace pelton::broker {
namespace {

using Outcome = Result<bool, std::string>;

// Returns null if the topic does not exist, or if a cluster has no replica of the partition on this broker.
const TopicInfo* local_topic(const BrokerShard& here, const CatalogSnapshot& catalog,
                             const storage::TopicPartition& id) {
  const TopicInfo* topic = catalog.find(id.topic);
  if (topic == nullptr || !here.config.cluster.has_other_brokers()) return topic;
  const PartitionInfo* info = topic->partition(id.partition);
  return info != nullptr && has_local_replica(here.config, *info) ? topic : nullptr;
}

// A replica can return under the same topic id, and must not get the journal entries of its earlier life.
Status discard_journal_entries(BrokerShard& here, storage::LogDir& directory, const CatalogSnapshot& catalog) {
  if (!directory.unfinished_replay) return {};
  return directory.unfinished_replay->discard(here.shard.io().files(), [&](Uuid topic_id, const std::string& name) {
    auto id = storage::parse_partition_directory(name);
    const TopicInfo* topic = id ? local_topic(here, catalog, *id) : nullptr;
    return topic == nullptr || topic->id != topic_id;
  });
}

bool is_stray(storage::LogDir& directory, const storage::FoundPartition& found, const TopicInfo* topic) {
  if (topic != nullptr && (topic->id == found.topic_id || found.unreadable)) return false;
  if (found.id.topic == kMetadataTopic) return false;
  bool held_records = topic != nullptr && directory.durable_offset(topic->id, found.id.partition) > 0;
  return topic == nullptr || held_records || !directory.discard_unfinished(found);
}

// Whether there was any.
Outcome set_aside(BrokerShard& here, storage::LogDir& directory, const CatalogSnapshot& catalog) {
  bool any = false;
  if (Status dropped = discard_journal_entries(here, directory, catalog); !dropped)
    return std::unexpected("cannot update the commit journals: " + to_string(dropped.error()));
  // A copy: what is set aside leaves the list.
  for (const storage::FoundPartition& found : std::vector(directory.partitions())) {
    const TopicInfo* topic = local_topic(here, catalog, found.id);
    if (!is_stray(directory, found, topic)) continue;
    // The catalog that says so may be in the page cache only.
    if (!any) {
      if (auto settled = settle_log_dirs(here); !settled) return std::unexpected(settled.error());
    }
    bool made_again = topic != nullptr;
    bool reassigned = topic == nullptr && catalog.find(found.topic_id) != nullptr;
    log_warn("{}/{} {}{}: renaming it as a stray partition", directory.path(),
             found.id.directory_name(),
             reassigned ? "is no longer assigned to this broker" : "belongs to no topic of this cluster",
             made_again ? " (its partition.metadata is missing or names another topic id; if the file is damaged, "
                          "stop the broker and run 'pelton-cli log verify' on the log directory)"
                        : "");
    Status moved = directory.set_aside(found.id);
    if (!moved && !storage::is_transient(moved.error()))
      return std::unexpected("cannot rename stray partition " + found.id.directory_name() + ": " +
                             to_string(moved.error()));
    // What is on a full disk can be read all the same.
    if (!moved)
      log_warn("Cannot rename stray partition {}/{}; will retry at the next startup: {}", directory.path(),
               found.id.directory_name(), to_string(moved.error()));
    any = true;
  }
  // A crash may have come between the deletion of a topic and that of its lines.
  std::vector<storage::TopicPartition> lines = directory.in_checkpoints();
  std::erase_if(lines, [&](const storage::TopicPartition& id) {
    return id.topic == kMetadataTopic || local_topic(here, catalog, id) != nullptr;
  });
  // On a full disk they stay until the next ones are written; a log that is made under such a name removes its line.
  if (Status forgotten = directory.forget(lines); !forgotten && !storage::is_transient(forgotten.error()))
    return std::unexpected("cannot write the checkpoints: " + to_string(forgotten.error()));
  return any || !lines.empty();
}

}  // namespace

Result<void, std::string> settle_log_dirs(BrokerShard& here) {
  for (storage::LogDir* directory : here.log_dirs.online()) {
    Status settled = directory->settle();
    if (settled || here.disk_failures.report(here, *directory, settled.error())) continue;
    return std::unexpected("cannot sync " + directory->path() + ": " + to_string(settled.error()));
  }
  return {};
}

Result<void, std::string> set_strays_aside(BrokerShard& here, const CatalogSnapshot& catalog) {
  if (auto resolved = set_stale_copies_aside(here, catalog); !resolved) return resolved;
  bool any = false;
  for (storage::LogDir* directory : here.log_dirs.online()) {
    Outcome found = set_aside(here, *directory, catalog);
    if (!found) return std::unexpected(found.error());
    any = any || *found;
  }
  return any ? settle_log_dirs(here) : Result<void, std::string>();
}

}  // namespace pelton::broker
