#include "broker/control/cluster/member_directories.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/metadata/member_file.h"
#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/registrant.h"
#include "broker/core/metadata/unsupported_state.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

// The text is empty if the file is missing.
Result<std::string> read_member_file(FileSystem& files, const std::string& directory) {
  Result<std::string> text = read_file(files, directory + "/" + storage::kMemberFile, storage::kMaxSmallFileBytes);
  return !text && text.error().code == ENOENT ? std::string() : text;
}

}  // namespace

Result<void, std::string> check_not_member(FileSystem& files, const std::string& directory) {
  if (!files.exists(directory + "/" + storage::kMemberFile)) return {};
  return std::unexpected(fmt::format(
      "{} belongs to a broker of a cluster (it has the file {}), but this process is a single node; no file was "
      "changed. Set process.roles=broker and controller.quorum.bootstrap.servers, or choose another log.dirs",
      directory, storage::kMemberFile));
}

Result<int64_t, std::string> inspect_local_metadata(FileSystem& files, const BrokerConfig& config,
                                                    const std::string& directory) {
  std::string path = directory + "/" + storage::kMetadataLog;
  if (!files.exists(path)) return -1;
  CatalogReplay state(1, config);
  state.skip_invalid_records([](const std::string&) {});
  auto read = replay_metadata_files(files, path, {}, state);
  QuorumState quorum = read_quorum_state(files, path);
  if (std::ranges::count(quorum_voters(state, quorum, read ? Bytes(read->leader_change) : Bytes()), config.node_id) >
      0) {
    return std::unexpected(fmt::format(
        "{} belongs to a single node or a controller, but this process has process.roles=broker; no file was changed. "
        "Remove that setting, or move {} to the controllers as docs/migration.md describes",
        directory, path));
  }
  if (!read) {
    return std::unexpected(
        fmt::format("{}; no file was changed. If {} is only a broker's copy of the controllers' "
                    "log, move it out of the log directory",
                    read.error(), path));
  }
  const BrokerRegistration* own = state.broker(config.node_id);
  return own != nullptr && registrant_of(*own) == Registrant::kApacheKafka ? own->epoch : -1;
}

MemberDirectories::Outcome MemberDirectories::inspect(FileSystem& files, const BrokerConfig& config,
                                                      std::span<storage::LogDirSurvey> directories) {
  auto registered = inspect_local_metadata(files, config, directories.front().path);
  if (!registered) return std::unexpected(registered.error());
  // Apache Kafka does not sync its copy of the metadata, so a power loss can uncover an older registration.
  kafka_epoch_ = *registered;
  std::vector<std::pair<storage::LogDirSurvey&, std::string>> readable;
  for (storage::LogDirSurvey& directory : directories) {
    if (const auto text = read_member_file(files, directory.path)) {
      kafka_epoch_ = std::max(kafka_epoch_, epoch_after(*text, kKafkaEpochKey));
      readable.emplace_back(directory, *text);
    } else {
      directory.withheld = storage::sentence(directory.path + "/" + storage::kMemberFile, text.error());
      directory.has_journals = false;  // A replay with the wrong epoch would set them aside.
    }
  }
  for (const auto& [directory, member_file] : readable) {
    const auto is_partition = [](const std::string& name) {
      return storage::parse_partition_directory(name).has_value();
    };
    const bool has_partitions = std::ranges::any_of(directory.subdirectories, is_partition);
    // A member writes its file before any journal or mark. If only those hidden files are left, the directory has been
    // emptied, even if it has been formatted again.
    if (member_file.empty() && !has_partitions && (directory.has_journals || !directory.marks_files.empty())) {
      directory.blank = true;
    }
    auto marker = read_file(files, directory.path + "/" + storage::kCleanShutdownMarker, storage::kMaxCheckpointBytes);
    if (marker && !directory.blank) markers_[directory.path] = *marker;
    inherited_ = inherited_ || member_file.contains(kInheritedLine) || (member_file.empty() && has_partitions);
    if (epoch_after(member_file, kKafkaEpochKey) == kafka_epoch_) continue;
    // As a follower, Apache Kafka may have truncated logs below their durable marks.
    for (const std::string& file : directory.marks_files) {
      Status removed = files.unlink(file);
      if (!removed) directory.withheld = storage::sentence(file, removed.error());
    }
  }
  return {};
}

int64_t MemberDirectories::previous_epoch(const storage::LogDirs& directories) const {
  std::optional<int64_t> agreed;
  for (const storage::LogDirs::Place& place : directories.places()) {
    if (!place.for_partitions) continue;
    auto marker = markers_.find(place.path);
    if (!place.online() || !place.directory->clean_start() || marker == markers_.end()) return -1;
    if (!storage::parse_clean_shutdown(marker->second).empty()) return -1;
    int64_t epoch = epoch_after(marker->second, R"("brokerEpoch":)");
    if (agreed.value_or(epoch) != epoch) return -1;
    agreed = epoch;
  }
  return agreed.value_or(-1);
}

MemberDirectories::Outcome MemberDirectories::claim(BrokerShard& here) const {
  FileSystem& files = here.shard.io().files();
  const std::string text = fmt::format("{}{}\n{}", kKafkaEpochKey, kafka_epoch_, inherited_ ? kInheritedLine : "");
  for (storage::LogDir* directory : here.log_dirs.online()) {
    directory->inherited = inherited_ || kafka_epoch_ >= 0;
    Status done = directory->remove_marker();
    if (done && read_member_file(files, directory->path()) != text) {
      done = write_file_atomically(files, directory->path() + "/" + storage::kMemberFile, text);
    }
    if (done || here.disk_failures.report(here, *directory, done.error())) continue;
    return std::unexpected(storage::sentence(directory->path(), done.error()));
  }
  return {};
}

// The controller compares the marker with the latest registration.
Status MemberDirectories::renew_markers(FileSystem& files, const storage::LogDirs& directories,
                                        int64_t broker_epoch) const {
  if (broker_epoch < 0 || previous_epoch(directories) < 0) return {};
  for (const storage::LogDir* directory : directories.online()) {
    if (!markers_.contains(directory->path())) continue;
    Status written = write_file_atomically(files, directory->path() + "/" + storage::kCleanShutdownMarker,
                                           storage::format_clean_shutdown(broker_epoch));
    if (!written) return written;
  }
  return {};
}

}  // namespace pelton::broker
