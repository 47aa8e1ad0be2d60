#include "broker/server/startup/log_startup.h"

#include <algorithm>
#include <span>
#include <system_error>
#include <thread>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "broker/replica/maintenance/strays.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/server/startup/missing_mounts.h"
#include "broker/server/startup/takeover.h"
#include "reactor/base/log.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

Result<JournalStartup, std::string> inspect_and_replay(Shard& first, const BrokerConfig& config,
                                                       std::span<storage::LogDirSurvey> directories,
                                                       OpenedLogDirs& opened) {
  FileSystem& files = first.io().files();
  if (auto usable = withhold_unmounted(files, config, directories); !usable) return std::unexpected(usable.error());
  if (config.cluster.enabled) {
    auto accepted = opened.member.inspect(files, config, directories);
    if (!accepted) return std::unexpected(accepted.error());
    return replay_member_journals(files, config, opened.member.kafka_epoch(), directories);
  }
  for (const storage::LogDirSurvey& directory : directories) {
    if (auto alone = check_not_member(files, directory.path); !alone) return std::unexpected(alone.error());
  }
  auto accepted = inspect_log_dirs(files, config, first.count(), directories);
  if (!accepted) return std::unexpected(accepted.error());
  opened.metadata = std::move(*accepted);
  return replay_journals(files, config, opened.metadata.get(), directories);
}

void note_inheritance(FileSystem& files, storage::LogDir& directory, bool kafka_ran_last) {
  const std::string marker = directory.path() + "/" + storage::kInheritedMarker;
  const bool has_marker = files.exists(marker);
  directory.inherited = kafka_ran_last || has_marker;
  // Each log has to be recovered once as Apache Kafka's, however many starts that takes.
  const bool recovered = directory.clean_start_of_every_log();
  Status changed;
  if (has_marker && recovered) changed = files.unlink(marker);
  if (!has_marker && kafka_ran_last && !recovered) changed = write_file_atomically(files, marker, "");
  if (!changed) log_warn("Cannot update {}: {}", marker, to_string(changed.error()));
}

}  // namespace

Result<OpenedLogDirs, std::string> open_log_dirs(Shard& first, const BrokerConfig& config) {
  OpenedLogDirs opened;
  size_t subdirectories = 0;
  auto inspect = [&](std::span<storage::LogDirSurvey> surveys) -> Result<void, std::string> {
    for (const storage::LogDirSurvey& survey : surveys) subdirectories += survey.subdirectories.size();
    auto journals = inspect_and_replay(first, config, surveys, opened);
    if (!journals) return std::unexpected(journals.error());
    opened.journals = std::move(*journals);
    return {};
  };
  auto expected_topic_id = [&](const std::string& name) {
    bool deferred = opened.metadata && subdirectories > config.logs_opened_at_startup && !is_internal_topic(name);
    const TopicInfo* topic = deferred ? opened.metadata->find(name) : nullptr;
    return topic != nullptr ? topic->id : Uuid{};
  };
  auto directories =
      storage::LogDirs::open(first.io(), {config.log_dirs, config.metadata_log_dir, config.node_id, config.cluster_id,
                                          inspect, expected_topic_id, config.cluster.enabled});
  if (!directories) return std::unexpected("cannot use the data directory (log.dirs): " + directories.error());
  opened.directories = std::move(*directories);
  for (storage::LogDir* each : opened.directories->online()) {
    each->continue_replay(opened.journals.unfinished[each->path()]);
    if (!config.cluster.enabled) note_inheritance(first.io().files(), *each, opened.journals.options.kafka_epoch >= 0);
  }
  return opened;
}

RunOnShards run_before_loops(const std::vector<std::unique_ptr<BrokerShard>>& shards, bool has_threads) {
  // A thread may have to wait for a core longer than a few logs take.
  constexpr size_t kFewLogs = 32;
  size_t found = 0;
  for (const storage::LogDir* directory : shards.front()->log_dirs.online()) found += directory->partitions().size();
  return [&shards, in_threads = has_threads && found > kFewLogs](const ShardWork& work) {
    std::vector<std::jthread> threads;
    auto start_thread = [&](size_t id) {
      try {
        threads.emplace_back([&, id] { work(*shards[id]); });
        return true;
      } catch (const std::system_error&) {
        return false;  // The process has reached its thread limit.
      }
    };
    for (size_t id = 1; id < shards.size(); ++id) {
      if (!in_threads || !start_thread(id)) work(*shards[id]);
    }
    work(*shards[kCatalogShard]);
  };
}

Result<void, std::string> load_partitions(const std::vector<std::unique_ptr<BrokerShard>>& shards,
                                          const std::shared_ptr<const CatalogSnapshot>& catalog,
                                          const RunOnShards& run) {
  BrokerShard& first = *shards[kCatalogShard];
  uint64_t began_ns = first.shard.io().now_ns();
  if (auto aside = set_strays_aside(first, *catalog); !aside) return aside;
  size_t unclean = 0;
  for (const storage::LogDir* directory : first.log_dirs.online()) {
    if (!directory->clean_start()) unclean += directory->partitions().size();
  }
  run([&](BrokerShard& here) {
    here.partitions->load(catalog);
    here.use_catalog(catalog);
  });
  if (auto settled = settle_log_dirs(first); !settled) return settled;
  if (unclean > 0) {
    size_t later = 0;
    for (const auto& here : shards) later += here->partitions->opener().unrecovered();
    log_info("Unclean shutdown: recovered {} partitions in {} ms; {} more are recovered in the background",
             unclean - std::min(later, unclean), (first.shard.io().now_ns() - began_ns) / 1'000'000, later);
  }
  for (storage::LogDir* directory : first.log_dirs.online()) directory->all_loaded();
  return {};
}

}  // namespace pelton::broker
