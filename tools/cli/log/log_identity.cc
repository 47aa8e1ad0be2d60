#include "tools/cli/log/log_identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <string>

#include "storage/dir/log_dir_survey.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"

namespace pelton::cli::logs {
namespace {

std::string remedy_for_missing(const LogDirectory& directory, const std::string& name) {
  // A stray's name ends in ".<32 hex digits>-stray", and the broker shortens a long topic name before the partition.
  constexpr size_t kSuffixLength = 39;
  constexpr size_t kMaxNameLength = 255;
  const std::string partition = name.substr(name.rfind('-'));
  const size_t topic_length = std::min(name.size(), kMaxNameLength - kSuffixLength) - partition.size();
  const std::string prefix = name.substr(0, topic_length) + partition + ".";
  std::string strays;
  for (auto each = directory.strays.lower_bound(prefix); each != directory.strays.end() && each->starts_with(prefix);
       ++each) {
    strays += (strays.empty() ? "" : " or ") + *each;
  }
  if (strays.empty())
    return "unless it was moved to another log directory, restore it, or create it empty and repair again";
  return fmt::format("its records may be in {}; check that with 'log dump', rename it to {}, and repair again", strays,
                     name);
}

}  // namespace

Outcome<bool> check_identity(const LogDirectory& directory, PartitionPlan& plan) {
  const auto id = storage::parse_partition_directory(plan.name).value_or(storage::TopicPartition{});
  const Catalog::Topic* topic = directory.topic(id.topic);
  const bool is_metadata = plan.name == storage::kMetadataLog;
  const int64_t recovery_point = directory.checkpoint(storage::kRecoveryPointCheckpoint, plan.name).value_or(0);
  const auto marked = [&](Uuid topic_id) { return directory.mark(topic_id, id.partition).value_or(0); };
  const auto is_rebuilt = [&] {
    const auto entries = directory.entries_of(plan.name);
    if (entries.empty() || entries.front().begins != storage::JournalBegins::kLog) return false;
    plan.note(Finding::Kind::kLeftover, plan.path, "the partition is new, and the commit journal has its records",
              "rebuild the directory from the journal, and rename an old one with records to *-stray");
    return true;
  };
  if (!directory.partitions.contains(plan.name)) {
    int64_t end = std::max(recovery_point, topic != nullptr ? marked(topic->id) : 0);
    if (end == 0 && is_rebuilt()) return false;
    if (const auto entries = directory.entries_of(plan.name); !entries.empty()) {
      end = std::max(end, entries.back().next_offset);
    }
    if (end > 0 && (topic != nullptr || is_metadata)) {
      plan.note(Finding::Kind::kUnrepairable, plan.path,
                fmt::format("the directory is missing, but had offsets up to {}", end),
                is_metadata ? "restore it from a copy" : remedy_for_missing(directory, plan.name));
    }
    return false;
  }
  const std::string path = plan.path + "/" + storage::kPartitionMetadata;
  const Result<std::string> text = read_file(files(), path, storage::kMaxSmallFileBytes);
  if (!text && text.error().code != ENOENT && text.error().code != EFBIG) return file_error(path, text.error());
  const std::optional<Uuid> stored = storage::parse_partition_metadata(text.value_or(""));
  plan.topic_id = stored.value_or(Uuid{});
  if (is_metadata || (stored && (!directory.catalog || (topic != nullptr && topic->id == stored)))) return true;

  if (recovery_point == 0 && (topic == nullptr || marked(topic->id) == 0) && is_rebuilt()) return false;
  // The broker has no mark for an ID that damage has produced.
  const bool garbled = stored && topic != nullptr && marked(topic->id) > 0 && !directory.mark(*stored, id.partition) &&
                       !directory.catalog->removed.contains(*stored);
  const bool has_records = storage::holds_records(files(), plan.path);
  if (topic != nullptr && (garbled || !stored) && (has_records || std::max(recovery_point, marked(topic->id)) > 0)) {
    plan.topic_id = topic->id;
    plan.replacements[path] = storage::format_partition_metadata(topic->id);
    plan.note(Finding::Kind::kDamage, path, "the file is missing or damaged",
              fmt::format("write the ID {} of topic {}", topic->id.to_string(), id.topic));
    return true;
  }
  if (!has_records || (stored && directory.catalog->removed.contains(*stored))) {
    plan.note(Finding::Kind::kLeftover, plan.path, "the directory is from an unfinished creation or deletion",
              "the broker clears it or renames it to *-stray");
  } else if (!directory.catalog) {
    plan.note(Finding::Kind::kUnrepairable, path, "the file is missing or damaged, and the topic's ID is not known",
              directory.of_member ? "copy the file from another replica, or start the broker to refill this one"
                                  : "name the log directory with an intact metadata log in --metadata-dir");
  } else {
    plan.note(Finding::Kind::kUnrepairable, plan.path, "the directory holds records of no topic in the metadata log",
              "move it away, or the broker renames it to *-stray");
  }
  return false;
}

}  // namespace pelton::cli::logs
