// The two commands for controllers that have lost metadata: `log restore-metadata` and `log accept-metadata`.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/metadata_copy_file.h"
#include "broker/core/metadata/metadata_files.h"
#include "broker/core/metadata/partition_state.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/metadata/snapshot_records.h"
#include "proto/messages/metadata_records.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/meta_properties.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/base/results.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/log/log_commands.h"
#include "tools/cli/log/log_directory.h"

namespace pelton::cli {
namespace logs {
namespace {

// The brokers may have used producer ids and leader epochs that even the newest copy lacks.
constexpr int64_t kSkippedProducerIds = 1'000'000'000;
constexpr int32_t kSkippedLeaderEpochs = 10'000;
constexpr size_t kRestoredBatchBytes = 256 << 10;

struct MetadataSource {
  std::string path;
  broker::SnapshotName end;
  bool committed = false;  // Every record is known to be committed.
  std::unique_ptr<broker::CatalogReplay> state = std::make_unique<broker::CatalogReplay>(1, broker::BrokerConfig());
};

// The highest numbers in any of the copies, which may come from an earlier restore.
struct UsedNumbers {
  int64_t producer_id = 0;
  int32_t leader_epoch = 0;

  void include(const broker::CatalogReplay& state) {
    producer_id = std::max(producer_id, state.next_producer_id());
    for (const auto& [name, topic] : state.topics()) {
      for (const broker::PartitionInfo& partition : topic->partitions)
        leader_epoch = std::max(leader_epoch, partition.leader_epoch);
    }
  }
};

Outcome<std::string> cluster_id_in(const std::string& directory) {
  const std::string path = directory + "/" + storage::kMetaPropertiesFile;
  const Result<std::string> text = read_file(files(), path, storage::kMaxSmallFileBytes);
  if (!text) return file_error(path, text.error());
  const auto properties = storage::parse_meta_properties(*text);
  if (!properties) return std::unexpected(fmt::format("{}: {}", path, properties.error()));
  return properties->cluster_id;
}

Outcome<MetadataSource> read_pelton_copy(const std::string& path, const std::string& cluster_id) {
  MetadataSource source{.path = path, .committed = true};
  const auto read = broker::read_metadata_copy(files(), path, cluster_id, source.state.get());
  if (!read) return std::unexpected(read.error());
  source.end = {read->position.end_offset, read->position.epoch};
  if (read->invalid_tail) report(fmt::format("warning: {} is invalid after offset {}", path, source.end.end_offset));
  return source;
}

Outcome<MetadataSource> read_kafka_copy(const std::string& directory, const std::string& cluster_id) {
  const Outcome<std::string> owner = cluster_id_in(directory);
  if (!owner) return std::unexpected(owner.error());
  if (*owner != cluster_id)
    return std::unexpected(fmt::format("{} does not belong to cluster {}", directory, cluster_id));
  MetadataSource source{.path = directory + "/" + storage::kMetadataLog};
  const auto read = broker::replay_metadata_files(files(), source.path, {}, *source.state);
  if (!read) return std::unexpected(read.error());
  if (read->empty) return std::unexpected(source.path + " has no records");
  if (!read->damage.empty()) report("warning: " + read->damage);
  source.end = {source.state->end_offset(), source.state->last_leader_epoch()};
  return source;
}

// The log directory of a migrated broker has both kinds of copies.
std::vector<Outcome<MetadataSource>> read_copies(const std::string& path, const std::string& cluster_id) {
  std::vector<Outcome<MetadataSource>> copies;
  if (files().exists(path + "/" + storage::kMetadataLog)) copies.push_back(read_kafka_copy(path, cluster_id));
  const std::string file = files().list(path) ? path + "/" + storage::kMetadataCopyFile : path;
  if (copies.empty() || files().exists(file)) copies.push_back(read_pelton_copy(file, cluster_id));
  return copies;
}

// The epoch decides first, because the log of an Apache Kafka node can end in records that were never committed.
Outcome<MetadataSource> newest_copy(const std::vector<std::string>& paths, const std::string& cluster_id,
                                    UsedNumbers& used) {
  MetadataSource newest;
  std::pair<int64_t, std::string> longest_committed;
  for (const std::string& path : paths) {
    for (Outcome<MetadataSource>& copy : read_copies(path, cluster_id)) {
      if (!copy) return std::unexpected(copy.error() + "; correct or omit this path");
      used.include(*copy->state);
      report(fmt::format("{} ends at offset {} in epoch {}. Topics: {}", copy->path, copy->end.end_offset,
                         copy->end.epoch, copy->state->topics().size()));
      if (copy->committed) longest_committed = std::max(longest_committed, std::pair(copy->end.end_offset, copy->path));
      if (std::pair(copy->end.epoch, copy->end.end_offset) > std::pair(newest.end.epoch, newest.end.end_offset)) {
        newest = std::move(*copy);
      }
    }
  }
  if (newest.end.end_offset < longest_committed.first) {
    return std::unexpected(
        fmt::format("{} has another history than {}; omit the nodes that have run since the metadata was lost",
                    newest.path, longest_committed.second));
  }
  return newest;
}

// With a backup, the other copies only supply their numbers, so their histories need not agree.
Outcome<MetadataSource> choose_source(const std::vector<std::string>& copies, const std::vector<std::string>& backup,
                                      const std::string& cluster_id, UsedNumbers& used) {
  if (backup.empty()) return newest_copy(copies, cluster_id, used);
  for (const std::string& path : copies) {
    if (Outcome<MetadataSource> copy = newest_copy({path}, cluster_id, used); !copy) return copy;
  }
  return newest_copy(backup, cluster_id, used);
}

Outcome<> skip_used_numbers(broker::CatalogReplay& state, const UsedNumbers& used) {
  broker::MetadataRecords records;
  if (state.in_transaction()) records.add(proto::AbortTransactionRecord{});
  proto::ProducerIdsRecord ids;
  ids.next_producer_id = std::min(used.producer_id, INT64_MAX - kSkippedProducerIds) + kSkippedProducerIds;
  records.add(ids);
  for (const auto& [name, topic] : state.topics()) {
    for (broker::PartitionInfo partition : topic->partitions) {
      partition.leader_epoch = std::min(used.leader_epoch, INT32_MAX - kSkippedLeaderEpochs) + kSkippedLeaderEpochs;
      broker::add_partition_record(*topic, partition, broker::partition_record_version(state), records);
    }
  }
  for (size_t i = 0; i < records.count(); ++i) {
    if (auto applied = state.apply(records.value(i), state.end_offset()); !applied) return applied;
  }
  return state.check_complete();
}

// The voters come from `formatted`, and the new controllers register by themselves.
std::vector<uint8_t> restored_snapshot(const MetadataSource& source, const broker::CatalogReplay& formatted) {
  broker::SnapshotBatches batches(source.end.epoch, source.state->last_timestamp());
  std::vector<uint8_t> bytes = batches.header(formatted);
  const auto add = [&](const std::vector<uint8_t>& batch) { bytes.insert(bytes.end(), batch.begin(), batch.end()); };
  broker::SnapshotRecords all(*source.state, source.state->snapshot());
  for (broker::MetadataRecords piece; all.next(piece, kRestoredBatchBytes); piece.clear()) {
    broker::MetadataRecords kept;
    for (size_t i = 0; i < piece.count(); ++i) {
      const uint32_t type = broker::read_metadata_frame(piece.value(i))->type;
      if (std::cmp_not_equal(type, proto::RegisterControllerRecord::kRecordType)) kept.add_value(piece.value(i));
    }
    if (!kept.empty()) add(batches.data(kept));
  }
  add(batches.footer());
  return bytes;
}

Outcome<MetadataSource> restore_controller(const std::string& directory, const std::vector<std::string>& copies,
                                           const std::vector<std::string>& backup) {
  const Outcome<std::string> cluster_id = cluster_id_in(directory);
  if (!cluster_id) return std::unexpected(cluster_id.error() + "; format the directory with kafka-storage.sh first");
  const std::string log = directory + "/" + storage::kMetadataLog;
  broker::CatalogReplay formatted(1, broker::BrokerConfig());
  const auto read = broker::replay_metadata_files(files(), log, {}, formatted);
  if (!read) return std::unexpected(read.error());
  if (!read->empty || files().exists(log + "/" + broker::kQuorumStateFile) || files().exists(directory + "/.lock")) {
    return std::unexpected(
        directory + " is not newly formatted; stop its controller, move the directory aside and format it again");
  }
  UsedNumbers used;
  Outcome<MetadataSource> source = choose_source(copies, backup, *cluster_id, used);
  if (!source) return source;
  if (const Outcome<> skipped = skip_used_numbers(*source->state, used); !skipped)
    return std::unexpected(skipped.error());
  const std::string path = log + "/" + source->end.file();
  const std::string unfinished = path + std::string(broker::kUnfinishedSnapshotSuffix);
  Status done = files().make_directory(log);
  if (done) done = broker::write_private_file(files(), unfinished, 0, restored_snapshot(*source, formatted), true);
  if (done) done = files().rename(unfinished, path);
  if (done) done = files().sync_directory(log);
  if (done) done = files().sync_directory(directory);
  if (!done) return file_error(path, done.error());
  return source;
}

Error run_restore_metadata(Arguments& arguments) {
  const std::string path = arguments.required_text("--path");
  if (!arguments.has("--from")) arguments.fail("--from is required");
  if (arguments.error()) return arguments.error();
  const Outcome<MetadataSource> source =
      restore_controller(path, arguments.texts("--from"), arguments.texts("--backup"));
  if (!source) return {ErrorCode::kSystem, source.error()};
  if (!source->committed && !arguments.has("--backup") && arguments.texts("--from").size() == 1) {
    report(
        "warning: if this is a backup, format the controller again, and give it as --backup with each broker's copy "
        "as --from. Otherwise producer ids may be used twice, which loses records.");
  }
  const int64_t topics = std::ssize(source->state->topics());
  return print_outcome(
      arguments,
      JsonObject().bytes("source", source->path).integer("offset", source->end.end_offset).integer("topics", topics),
      fmt::format("Restored the metadata up to offset {} from {}. Topics: {}", source->end.end_offset, source->path,
                  topics));
}

// The refusal is removed last, so that an interrupted command can be repeated.
Outcome<> forget_history(const std::string& directory) {
  const Result<FileFd> locked = files().lock(directory + "/.lock");
  if (!locked && locked.error().code == EWOULDBLOCK) return std::unexpected("stop the broker that uses " + directory);
  const storage::OpenFile lock(files(), locked.value_or(-1));
  const std::string copy = directory + "/" + storage::kMetadataCopyFile;
  Status done = write_file_atomically(files(), directory + "/" + storage::kKeepRemoteObjects, "");
  if (done) done = files().rename(copy, directory + "/" + storage::kFormerCopyFile);
  if (done || done.error().code == ENOENT) done = files().unlink(directory + "/" + storage::kMetadataRefusalFile);
  if (done || done.error().code == ENOENT) done = files().sync_directory(directory);
  if (!done) return file_error(directory, done.error());
  return {};
}

Error run_accept_metadata(Arguments& arguments) {
  if (!arguments.has("--path")) arguments.fail("--path is required");
  if (arguments.error()) return arguments.error();
  const std::vector<std::string> paths = arguments.texts("--path");
  for (const std::string& path : paths) {
    if (const auto id = cluster_id_in(path); !id) return {ErrorCode::kSystem, id.error() + "; name a log directory"};
  }
  if (Error error = confirm(arguments,
                            "This lets the broker join controllers that have lost metadata. Topics that they do not "
                            "know are set aside, and records can be lost.")) {
    return error;
  }
  for (const std::string& path : paths) {
    if (const Outcome<> done = forget_history(path); !done) return {ErrorCode::kSystem, done.error()};
    const std::string sentence = path + " accepts the history of the controllers at the next startup.";
    if (Error error = print_outcome(arguments, JsonObject().bytes("path", path), sentence)) return error;
  }
  return {};
}

}  // namespace
}  // namespace logs

Command log_restore_metadata_command() {
  return {.name = "log restore-metadata",
          .summary = "Restore a controller from the brokers' metadata copies.",
          .positional = "--path",
          .options = {{"--path", "PATH", "The newly formatted metadata directory of a controller."},
                      {"--from", "PATH", "A pelton-metadata-copy file, or the log directory of any node.", true},
                      {"--backup", "PATH", "Return to this older copy. --from then shows which ids were used."},
                      kJsonLinesOption},
          .notes =
              "Stop all nodes first, and name the copy of every broker. The newest one is used.\n"
              "Run it for every controller, as the controller's user and with the same copies.",
          .run = logs::run_restore_metadata,
          .offline = true};
}

Command log_accept_metadata_command() {
  return {.name = "log accept-metadata",
          .summary = "Let a broker join controllers that have lost metadata.",
          .positional = "--path",
          .options = {{"--path", "PATH", "A log directory of the stopped broker.", true}, kYesOption, kJsonLinesOption},
          .notes =
              "Prefer 'log restore-metadata', which loses nothing. Load even a controller's backup with that command,\n"
              "or leader epochs and producer ids are used twice. The copy stays as pelton-metadata-copy.before-loss.",
          .run = logs::run_accept_metadata,
          .offline = true};
}

}  // namespace pelton::cli
