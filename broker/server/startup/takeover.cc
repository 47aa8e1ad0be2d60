#include "broker/server/startup/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "broker/control/controller/registration.h"
#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/metadata/unsupported_state.h"
#include "broker/core/metadata/well_known.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/segment/loss_marker.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kRemoteIndexCache = "remote-log-index-cache";

struct RefusalText {
  std::string_view problem;
  std::string_view advice;
};

RefusalText refusal_text(UnsupportedState::Kind kind) {
  switch (kind) {
    case UnsupportedState::Kind::kCluster:
      return {"belongs to a multi-node cluster, but Pelton runs as a single node",
              "reduce the cluster to this one combined node with Apache Kafka first"};
    case UnsupportedState::Kind::kTieredStorage:
      return {"uses tiered storage, which this broker does not enable",
              "set remote.log.storage.system.enable=true and the store's keys, as docs/tiered-storage.md describes"};
    case UnsupportedState::Kind::kZooKeeperMigration:
      return {"is in an unfinished migration from ZooKeeper", "finish the migration with Apache Kafka first"};
    case UnsupportedState::Kind::kNewerFeature:
      break;
  }
  return {"uses a feature that this release does not know", "keep using the release that enabled the feature"};
}

class Inspection {
 public:
  Inspection(FileSystem& files, BrokerConfig config, int shards, std::span<storage::LogDirSurvey> directories)
      : files_(files),
        config_(std::move(config)),
        shards_(shards),
        directories_(directories),
        home_(directories.front()),
        log_path_(home_.path + "/" + storage::kMetadataLog),
        state_(std::make_unique<CatalogReplay>(shards, config_)) {}

  Result<std::unique_ptr<CatalogReplay>, std::string> run() {
    // Apache Kafka stores no recovery point for its metadata log, so recovery could truncate any part of it.
    bool unvouched = home_.marks_files.empty() && !files_.exists(home_.path + "/" + storage::kCleanShutdownMarker);
    auto read = replay_metadata_files(files_, log_path_,
                                      {.verify_whole_log = unvouched, .tolerate_missing_start = true}, *state_);
    if (!read) return std::unexpected(read.error());
    log_ = std::move(*read);
    Outcome accepted = log_.damage_before_snapshot ? check_acceptance(*log_.damage_before_snapshot) : Outcome();
    if (accepted) accepted = check_metadata();
    if (accepted) accepted = check_lost_metadata();
    for (const storage::LogDirSurvey& directory : directories_) {
      if (accepted) accepted = check_subdirectories(directory);
    }
    if (!accepted) return std::unexpected(accepted.error());
    withhold_blank_directories();
    for (const std::string& warning : unenforced_record_warnings(*state_)) log_warn("{}", warning);
    for (const std::string& warning : warnings_) log_warn("{}", warning);
    if (log_.empty) state_.reset();
    return std::move(state_);
  }

 private:
  using Outcome = Result<void, std::string>;

  // Returns the metadata offset up to which Pelton served the directory, or 0 if Apache Kafka has run on it since.
  int64_t served_by_pelton_up_to() {
    if (!served_up_to_) served_up_to_ = find_served_offset();
    return *served_up_to_;
  }

  // Apache Kafka registers its broker at every startup. The epoch of a registration is the offset of its record.
  int64_t find_served_offset() {
    const BrokerRegistration* registration = state_->broker(config_.node_id);
    if (registration == nullptr) return 0;
    int64_t synced = storage::synced_offset(files_, home_, {std::string(kMetadataTopic), 0}, kMetadataTopicId);
    Registrant registrant = registrant_of(*registration);
    if (registrant == Registrant::kPeltonMember) return 0;
    if (registrant != Registrant::kApacheKafka) return std::max(synced, registration->epoch + 1);
    // Release 0ab409d kept the registration of a killed Apache Kafka if the addresses were the same.
    if (synced > 0) return registration->epoch < synced ? synced : 0;
    bool marks_are_newer = std::ranges::any_of(home_.marks_files, [&](const std::string& file) {
      return files_.modified_ms(file).value_or(0) > state_->last_timestamp();
    });
    return marks_are_newer ? state_->end_offset() : 0;
  }

  // Returns the unsupported state that the metadata already had when Pelton last served it.
  std::vector<UnsupportedState> already_served(const QuorumState& quorum) {
    int64_t end = served_by_pelton_up_to();
    if (end == 0) return {};
    CatalogReplay earlier(shards_, config_);
    auto read = replay_metadata_files(files_, log_path_, {.end_offset = end}, earlier);
    if (!read) return {};
    // The log records every election, so quorum-state may be newer only if the two disagree about an elected quorum.
    bool log_knows_voters = !read->leader_change.empty() && quorum.leader_id >= 0;
    return find_unsupported_state(earlier, config_.node_id, log_knows_voters ? QuorumState() : quorum,
                                  read->leader_change);
  }

  Outcome refuse_unless_served(const UnsupportedState& found, bool served) {
    auto [problem, advice] = refusal_text(found.kind);
    if (!served) {
      return std::unexpected(
          fmt::format("{} {} ({}); no file was changed. Either {}, or start Pelton on an empty "
                      "directory and copy the records with a client",
                      home_.path, problem, found.evidence, advice));
    }
    warnings_.push_back(
        fmt::format("{} {} ({}). It is opened because Pelton has served it before. Only its local "
                    "records are available; read docs/migration.md before you return it to Apache Kafka",
                    home_.path, problem, found.evidence));
    return {};
  }

  Outcome check_metadata() {
    QuorumState quorum = read_quorum_state(files_, log_path_);
    auto unsupported = find_unsupported_state(*state_, config_.node_id, quorum, log_.leader_change);
    if (unsupported.empty()) return {};
    std::vector<UnsupportedState> served = already_served(quorum);
    for (const UnsupportedState& found : unsupported) {
      bool was_served = std::ranges::find(served, found.kind, &UnsupportedState::kind) != served.end();
      if (Outcome accepted = refuse_unless_served(found, was_served); !accepted) return accepted;
    }
    return {};
  }

  // Returns the path of a partition with records whose topic the metadata neither has nor has deleted.
  std::optional<std::string> find_orphan() {
    for (const storage::LogDirSurvey& directory : directories_) {
      for (const std::string& name : directory.subdirectories) {
        std::optional<storage::TopicPartition> id = storage::parse_partition_directory(name);
        if (!id || name == storage::kMetadataLog) continue;
        std::string path = directory.path + "/" + name;
        Uuid topic_id = storage::stored_topic_id(files_, path);
        bool known = topic_id.is_zero() ? state_->find(id->topic) != nullptr
                                        : state_->find(topic_id) != nullptr || state_->was_removed(topic_id);
        if (!known && storage::holds_records(files_, path)) return printable(path);
      }
    }
    return std::nullopt;
  }

  Outcome check_acceptance(int64_t first_lost) {
    const Result<storage::LossAcceptance> found = storage::read_loss_acceptance(files_, log_path_);
    if (found && found->accepts({first_lost, first_lost + 1})) return {};
    // A directory that only Apache Kafka has used gets no file unasked.
    if (found && !found->has_void_marker && !found->report && home_.marks_files.empty()) {
      return std::unexpected(fmt::format(
          "{}; no file was changed; restore the metadata log from a copy, or create the empty file {}/{} to have the "
          "loss reported",
          log_.damage, log_path_, storage::kAcceptLossMarker));
    }
    const Result<std::string> offer = storage::report_loss(files_, log_path_, {first_lost, INT64_MAX});
    if (!offer) return std::unexpected(fmt::format("cannot open {}: {}", log_path_, to_string(offer.error())));
    return std::unexpected(storage::metadata_log_refusal(log_.damage, *offer));
  }

  Outcome check_lost_metadata() {
    // With Pelton's durable marks, recovery itself distinguishes damage from the torn tail of a crash.
    bool unexplained = !log_.damage.empty() && (home_.marks_files.empty() || served_by_pelton_up_to() == 0);
    if (!log_.empty && !unexplained) return {};
    std::optional<std::string> orphan = find_orphan();
    if (!orphan) return {};
    std::string loss = log_.damage.empty() ? fmt::format("{} is missing or empty", log_path_) : log_.damage;
    return std::unexpected(
        fmt::format("the metadata log {}, and without it {} holds records of an unknown topic; no file was changed. "
                    "Restore the metadata log or correct metadata.log.dir. To continue without such partitions, move "
                    "them out of log.dirs",
                    loss, *orphan));
  }

  Outcome check_subdirectories(const storage::LogDirSurvey& directory) {
    for (const std::string& name : directory.subdirectories) {
      // This loop runs for every partition, so ordinary names must cost no system call.
      Outcome accepted;
      if (name.starts_with("__") || name == kRemoteIndexCache) accepted = check_internal(directory.path, name);
      if (auto id = storage::parse_future_directory(name)) accepted = check_future(directory.path + "/" + name, *id);
      if (!accepted) return accepted;
    }
    return {};
  }

  // The remote metadata topic and the index cache stay empty until a topic uses tiered storage.
  Outcome check_internal(const std::string& parent, const std::string& name) {
    std::string path = parent + "/" + name;
    std::optional<storage::TopicPartition> id = storage::parse_partition_directory(name);
    std::string topic = id ? id->topic : name;
    if (config_.remote.enabled || reported_.contains(topic)) return {};
    bool tiered = name == kRemoteIndexCache ? !files_.list(path).value_or(std::vector<DirectoryEntry>()).empty()
                                            : topic == kRemoteMetadataTopic && storage::holds_records(files_, path);
    if (!tiered) return {};
    reported_.insert(topic);
    return refuse_unless_served({UnsupportedState::Kind::kTieredStorage, path + " is not empty"},
                                served_by_pelton_up_to() > 0);
  }

  Outcome check_future(const std::string& path, const storage::TopicPartition& id) {
    // The name may have a shortened topic, so the topic is found by its ID.
    const TopicInfo* topic = state_->find(storage::stored_topic_id(files_, path));
    std::string current = topic == nullptr ? "" : storage::TopicPartition{topic->name, id.partition}.directory_name();
    if (topic != nullptr && !is_present(current) && served_by_pelton_up_to() == 0) {
      return std::unexpected(fmt::format(
          "{0} is from an unfinished replica move and is the only copy of {1} in log.dirs; no file was "
          "changed. Restore the log directory that holds {1}, or rename this copy to {1} to use it although "
          "it may lack the newest records",
          printable(path), printable(current)));
    }
    warnings_.push_back(
        fmt::format("{} is from an unfinished replica move, which starts again when the partition is online in "
                    "another log directory",
                    printable(path)));
    return {};
  }

  bool is_present(const std::string& partition) {
    if (present_.empty()) {
      for (const storage::LogDirSurvey& directory : directories_) {
        present_.insert(directory.subdirectories.begin(), directory.subdirectories.end());
      }
    }
    return present_.contains(partition);
  }

  // Returns the name of a partition that is in none of the directories and is not assigned to one of them.
  std::optional<std::string> find_partition_on_missing_disk() {
    auto is_available = [&](Uuid id) {
      return !id.is_zero() && std::ranges::any_of(directories_, [&](const storage::LogDirSurvey& directory) {
        return directory.properties && directory.properties->directory_id == id;
      });
    };
    for (const auto& [name, topic] : state_->topics()) {
      for (const PartitionInfo& partition : topic->partitions) {
        if (is_available(partition.directory)) continue;
        std::string directory = storage::TopicPartition{name, partition.index}.directory_name();
        if (!is_present(directory)) return directory;
      }
    }
    return std::nullopt;
  }

  // Formatting the mount point of an unmounted disk would hide the failure and put new partitions on the wrong disk.
  void withhold_blank_directories() {
    if (std::ranges::none_of(directories_, &storage::LogDirSurvey::blank)) return;
    std::optional<std::string> missing = find_partition_on_missing_disk();
    if (!missing) return;
    for (storage::LogDirSurvey& directory : directories_) {
      if (!directory.blank || !directory.withheld.empty()) continue;
      directory.withheld = fmt::format(
          "it is missing or empty, and partitions such as {} are in no other log directory. Mount its disk "
          "and restart the broker. To use it as a new directory instead, create the empty file {}/{} and "
          "restart",
          printable(*missing), directory.path, storage::kMetaPropertiesFile);
    }
  }

  FileSystem& files_;
  BrokerConfig config_;
  int shards_;
  std::span<storage::LogDirSurvey> directories_;
  const storage::LogDirSurvey& home_;  // This directory holds the metadata log.
  std::string log_path_;
  std::unique_ptr<CatalogReplay> state_;
  MetadataFiles log_;
  std::optional<int64_t> served_up_to_;
  std::unordered_set<std::string_view> present_;  // The names of all subdirectories are added on first use.
  std::unordered_set<std::string> reported_;      // Each internal topic is reported once.
  std::vector<std::string> warnings_;             // These are logged only if the directories are accepted.
};

}  // namespace

Result<std::unique_ptr<CatalogReplay>, std::string> inspect_log_dirs(FileSystem& files, BrokerConfig config, int shards,
                                                                     std::span<storage::LogDirSurvey> directories) {
  const storage::LogDirSurvey& home = directories.front();
  if (home.properties) {
    config.cluster_id = home.properties->cluster_id;
  } else if (files.exists(home.path + "/" + storage::kMetadataLog)) {
    return nullptr;  // LogDir::open refuses a metadata log without a valid meta.properties.
  }
  return Inspection(files, std::move(config), shards, directories).run();
}

}  // namespace pelton::broker
