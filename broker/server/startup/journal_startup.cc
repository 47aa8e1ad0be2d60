#include "broker/server/startup/journal_startup.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "broker/control/controller/registration.h"
#include "storage/file/open_file.h"
#include "storage/format/log_dir_names.h"

namespace pelton::broker {
namespace {

// Apache Kafka registers its broker with a new epoch at every startup, before it opens a partition. Pelton replaces
// that registration, but a power loss can undo this after a journal was written. The journal therefore stores the
// epoch.
int64_t epoch_of_apache_kafka(const CatalogReplay* metadata, int32_t node_id) {
  const BrokerRegistration* registration = metadata != nullptr ? metadata->broker(node_id) : nullptr;
  return registration != nullptr && registrant_of(*registration) == Registrant::kApacheKafka ? registration->epoch : -1;
}

// A partition would keep the startup from formatting an emptied directory, so the replay must not create one there.
storage::JournalReplay::Context context_for(const storage::LogDirSurvey& directory, const BrokerConfig& config,
                                            storage::JournalReplay::Context context) {
  if (config.cluster.enabled) {
    context.emptied = directory.blank;
    // The replicas are refilled, so they must not get these entries at a later startup.
    if (context.emptied) context.topic_exists = nullptr;
  } else {
    // An operator accepts the loss of a disk with an empty meta.properties.
    const auto is_partition = [](const std::string& name) {
      return storage::parse_partition_directory(name).has_value();
    };
    context.emptied = !directory.properties && std::ranges::none_of(directory.subdirectories, is_partition);
  }
  return context;
}

Result<JournalStartup, std::string> replay_in_context(FileSystem& files, const BrokerConfig& config,
                                                      const storage::JournalReplay::Context& context,
                                                      std::span<storage::LogDirSurvey> directories) {
  JournalStartup startup{.options = {.max_bytes = static_cast<uint64_t>(config.journal_bytes),
                                     .kafka_epoch = context.kafka_epoch,
                                     .grown_bytes = static_cast<uint64_t>(config.grown_journal_bytes)}};
  std::shared_ptr<storage::JournalReplay> replay;
  for (storage::LogDirSurvey& directory : directories) {
    // A member may have two copies of a replica, and each must get only the entries of its own directory.
    if (!replay || config.cluster.enabled) replay = std::make_shared<storage::JournalReplay>();
    startup.unfinished[directory.path] = replay;
    if (!directory.has_journals) continue;
    // The survey holds no lock if the lock file of a running broker has been removed.
    const Result<FileFd> locked = files.lock(directory.path);
    if (!locked && locked.error().code == EWOULDBLOCK)
      return std::unexpected(storage::directory_in_use(directory.path));
    const storage::OpenFile lock(files, locked.value_or(-1));
    auto replayed = replay->replay(files, directory.path, context_for(directory, config, context));
    if (!replayed && &directory == &directories.front() && !config.cluster.enabled)
      return std::unexpected(replayed.error());
    if (!replayed) directory.withheld = std::move(replayed.error());
  }
  std::erase_if(startup.unfinished, [](const auto& entry) { return !entry.second->unfinished(); });
  return startup;
}

}  // namespace

Result<JournalStartup, std::string> replay_journals(FileSystem& files, const BrokerConfig& config,
                                                    const CatalogReplay* metadata,
                                                    std::span<storage::LogDirSurvey> directories) {
  storage::JournalReplay::Context context{
      .kafka_epoch = epoch_of_apache_kafka(metadata, config.node_id),
      .topic_exists = [metadata](Uuid id) { return metadata == nullptr || metadata->find(id) != nullptr; }};
  for (const storage::LogDirSurvey& directory : directories) context.log_directories.push_back(directory.path);
  return replay_in_context(files, config, context, directories);
}

Result<JournalStartup, std::string> replay_member_journals(FileSystem& files, const BrokerConfig& config,
                                                           int64_t kafka_epoch,
                                                           std::span<storage::LogDirSurvey> directories) {
  return replay_in_context(files, config, {.kafka_epoch = kafka_epoch, .topic_exists = [](Uuid) { return true; }},
                           directories);
}

}  // namespace pelton::broker
