#include "tools/cli/log/log_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <ranges>
#include <set>
#include <string>
#include <tuple>

#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"
#include "storage/format/durable_marks.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "tools/cli/log/log_backup.h"
#include "tools/cli/log/log_indexes.h"

namespace pelton::cli::logs {
namespace {

enum class Stage : uint8_t { kBeforeRepair, kAfterRepair };

Replacements new_checkpoints(const LogDirectory& directory, const std::vector<PartitionPlan>& plans, Stage stage) {
  auto offsets = directory.checkpoints;
  std::set<std::string> changed = directory.damaged_checkpoints;
  for (const PartitionPlan& plan : plans) {
    const auto set = [&](const std::string& file, int64_t offset) {
      offsets[file][plan.name] = offset;
      changed.insert(file);
    };
    if (plan.proven_end > 0) set(storage::kRecoveryPointCheckpoint, plan.proven_end);
    if (stage == Stage::kBeforeRepair) continue;
    for (const auto& [file, offset] : plan.checkpoints) set(file, offset);
  }
  Replacements replacements;
  for (const std::string& file : changed) {
    std::vector<storage::OffsetCheckpointEntry> entries;
    for (const auto& [name, offset] : offsets[file]) {
      if (const auto id = storage::parse_partition_directory(name))
        entries.push_back({id->topic, id->partition, offset});
    }
    replacements[directory.path + "/" + file] = storage::format_offset_checkpoint(entries);
  }
  return replacements;
}

Outcome<> keep_originals(const LogDirectory& directory, const std::vector<PartitionPlan>& plans,
                         const Replacements& checkpoints, const KeptOriginal& on_kept) {
  std::map<std::string, BackupKind> paths;
  // The replay writes into the journals.
  for (const std::string& name : directory.journals) paths[directory.path + "/" + name] = BackupKind::kCopy;
  for (const auto& [path, contents] : checkpoints) paths[path] = BackupKind::kLink;
  for (const PartitionPlan& plan : plans) {
    for (const auto& [path, contents] : plan.replacements) paths[path] = BackupKind::kLink;
    for (const SegmentPlan& segment : plan.segments) {
      const auto keep = [&](const char* suffix) { paths[plan.file(segment.base_offset, suffix)] = BackupKind::kLink; };
      if (segment.removed || segment.rewritten() || !segment.journal.empty()) keep(storage::kLogSuffix);
      if (segment.removed) keep(storage::kTransactionIndexSuffix);
      if (!segment.removed && !segment.reindex) continue;
      keep(storage::kOffsetIndexSuffix);
      keep(storage::kTimeIndexSuffix);
    }
  }
  for (const auto& [path, kind] : paths) {
    set_activity("keeping " + path);
    const Outcome<std::string> kept = back_up(path, kind);
    if (!kept) return std::unexpected(kept.error());
    if (!kept->empty()) on_kept(*kept);
  }
  return {};
}

Outcome<> apply_replacements(const Replacements& replacements) {
  for (const auto& [path, contents] : replacements) {
    if (Outcome<> done = contents ? replace_file(path, *contents) : remove_file(path); !done) return done;
  }
  return {};
}

// Gives the files that the replay may have created to the owner of the directory, and makes them durable.
Outcome<> settle_replay_files(const std::string& directory, const std::set<std::string>& begun = {}) {
  const Result<std::vector<DirectoryEntry>> entries = files().list(directory);
  if (!entries) return file_error(directory, entries.error());
  for (const DirectoryEntry& entry : *entries) {
    const bool is_journal_cut = entry.name.ends_with(std::string(".journal") + storage::kCutSuffix);
    if (!entry.name.starts_with(storage::kDurableMarks) && !is_journal_cut && !begun.contains(entry.name)) continue;
    const std::string path = directory + "/" + entry.name;
    if (Outcome<> owned = give_to_owner(path); !owned) return owned;
    if (const Status synced = sync_path(files(), {path}); !synced) return file_error(path, synced.error());
  }
  const Status synced = files().sync_directory(directory);
  return synced ? Outcome<>() : file_error(directory, synced.error());
}

// The broker's replay postpones entries that follow damage, but accepts those that a segment already has.
Outcome<> write_journal_entries(const PartitionPlan& plan) {
  const auto metadata = plan.replacements.find(plan.path + "/" + storage::kPartitionMetadata);
  if (metadata != plan.replacements.end()) {
    if (Outcome<> done = apply_replacements({*metadata}); !done) return done;
  }
  for (const SegmentPlan& segment : plan.segments) {
    if (segment.journal.empty()) continue;
    Outcome<SegmentBytes> bytes = segment.replayed();
    if (!bytes) return std::unexpected(bytes.error());
    if (Outcome<> done = replace_file(plan.file(segment.base_offset, storage::kLogSuffix), *bytes); !done) return done;
  }
  return {};
}

// An entry names a position in its segment, so none may stay live for a partition whose batches are going to move.
Outcome<> replay_journals(const LogDirectory& directory, const std::vector<PartitionPlan>& plans) {
  std::set<Uuid> topics;
  if (directory.catalog) {
    for (const auto& [name, topic] : directory.catalog->topics) topics.insert(topic.id);
  }
  storage::JournalReplay replay;
  log_set_level(LogLevel::kWarn);
  storage::JournalReplay::Context context{.log_directories = {directory.path},
                                          .kafka_epoch = directory.kafka_epoch.value_or(-1)};
  if (directory.catalog) context.topic_exists = [&](Uuid id) { return topics.contains(id); };
  Outcome<> replayed = replay.replay(files(), directory.path, context);
  if (!replayed) return replayed;
  for (const PartitionPlan& plan : plans) {
    const auto finished = replay.finish(files(), plan.path, plan.topic_id, /*accept_loss=*/true);
    if (!finished) return std::unexpected(finished.error().text);
  }
  for (const auto& [key, entries] : directory.journaled) {
    const std::string path = directory.path + "/" + key.second;
    if (!files().exists(path)) continue;
    std::set<std::string> begun;
    for (const storage::JournaledBatches& entry : entries) {
      if (entry.begins == storage::JournalBegins::kNothing) continue;
      begun.insert(storage::segment_file_name(entry.segment_base, storage::kLogSuffix));
      if (entry.begins != storage::JournalBegins::kLog) continue;
      begun.insert(storage::kPartitionMetadata);
      if (Outcome<> owned = give_to_owner(path); !owned) return owned;
    }
    if (Outcome<> settled = settle_replay_files(path, begun); !settled) return settled;
  }
  return {};
}

Outcome<> repair_partition(const PartitionPlan& plan) {
  Outcome<> done;
  const auto remove = [&](const SegmentPlan& segment, const char* suffix) {
    if (done) done = remove_file(plan.file(segment.base_offset, suffix));
  };
  // The last segments go first, so that an interrupted repair still finds the torn tail that explains their removal.
  for (const SegmentPlan& segment : plan.segments | std::views::reverse) {
    if (!segment.removed) break;
    for (const char* suffix : {storage::kOffsetIndexSuffix, storage::kTimeIndexSuffix, storage::kTransactionIndexSuffix,
                               storage::kLogSuffix}) {
      remove(segment, suffix);
    }
  }
  for (const SegmentPlan& segment : plan.segments) {
    if (!done || !segment.reindex) continue;
    const std::string path = plan.file(segment.base_offset, storage::kLogSuffix);
    set_activity("repairing " + path);
    if (segment.rewritten()) {
      // A broker rebuilds a missing index, but may trust an outdated one.
      Outcome<SegmentBytes> bytes = segment.repaired(plan.markers, plan.epochs);
      if (!bytes) return std::unexpected(bytes.error());
      remove(segment, storage::kOffsetIndexSuffix);
      remove(segment, storage::kTimeIndexSuffix);
      if (done) done = replace_file(path, *bytes);
    }
    if (done) done = write_indexes(plan, segment.base_offset);
  }
  // The old transaction indexes are needed until every lost marker has been written.
  return done ? apply_replacements(plan.replacements) : done;
}

}  // namespace

Outcome<> execute_repair(const LogDirectory& directory, const std::vector<PartitionPlan>& plans,
                         const KeptOriginal& on_kept) {
  const Replacements checkpoints = new_checkpoints(directory, plans, Stage::kAfterRepair);
  Outcome<> done = keep_originals(directory, plans, checkpoints, on_kept);
  if (done) done = apply_replacements(new_checkpoints(directory, plans, Stage::kBeforeRepair));
  for (const PartitionPlan& plan : plans) {
    if (done) done = remove_file(plan.path + "/" + storage::kResumePoint);
    if (done) done = write_journal_entries(plan);
  }
  if (done && !directory.journals.empty()) done = replay_journals(directory, plans);
  if (done) done = settle_replay_files(directory.path);
  for (const PartitionPlan& plan : plans) {
    if (done) done = repair_partition(plan);
  }
  return done ? apply_replacements(checkpoints) : done;
}

}  // namespace pelton::cli::logs
