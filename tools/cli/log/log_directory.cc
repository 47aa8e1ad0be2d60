#include "tools/cli/log/log_directory.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "broker/core/metadata/member_file.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/dir/restore_marker.h"
#include "storage/format/checkpoint.h"
#include "storage/format/durable_marks.h"
#include "storage/format/journal_reader.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/meta_properties.h"
#include "storage/format/own_files.h"
#include "tools/cli/log/log_backup.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {
namespace {

Outcome<storage::MetaProperties> read_properties(const std::string& directory) {
  const auto text = read_file(files(), directory + "/" + storage::kMetaPropertiesFile, storage::kMaxSmallFileBytes);
  return text ? storage::parse_meta_properties(*text) : std::unexpected(to_string(text.error()));
}

class DirectoryReader {
 public:
  explicit DirectoryReader(LogDirectory& directory) : directory_(directory) {}

  Outcome<> lock(bool for_changes) {
    const std::string lock_file = path_of(storage::kLockFile);
    for (const std::string& path : {directory_.path, lock_file}) {
      const bool missing = !files().exists(path);
      if (missing && !for_changes) continue;
      const Result<FileFd> lock = files().lock(path);
      if (lock) {
        directory_.locks.emplace_back(files(), *lock);
        if (Outcome<> owned = missing ? give_to_owner(path) : Outcome<>(); !owned) return owned;
      } else if (lock.error().code == EWOULDBLOCK) {
        return std::unexpected(
            fmt::format("{} is in use by a broker or another pelton-cli; stop that process first", directory_.path));
      } else if (for_changes && path == lock_file) {
        // Reading needs no write permission, and some file systems cannot lock a directory.
        return file_error(path, lock.error());
      }
    }
    return {};
  }

  Outcome<> read(const std::string& metadata_directory) {
    const Result<std::vector<DirectoryEntry>> entries = files().list(directory_.path);
    if (!entries) return file_error(directory_.path, entries.error());
    const auto marker = read_file(files(), path_of(storage::kCleanShutdownMarker), storage::kMaxCheckpointBytes);
    directory_.clean = marker.has_value();
    directory_.left_offline = storage::parse_clean_shutdown(marker.value_or(""));
    Outcome<> done;
    for (const char* name : {storage::kRecoveryPointCheckpoint, storage::kLogStartOffsetCheckpoint,
                             storage::kHighWatermarkCheckpoint, storage::kCleanerCheckpoint}) {
      if (done) done = read_checkpoint(name);
    }
    for (const DirectoryEntry& entry : *entries) {
      if (entry.is_directory && entry.name.ends_with("-stray")) directory_.strays.insert(entry.name);
      if (done && !entry.is_directory && entry.name.starts_with(storage::kDurableMarks)) done = read_marks(entry.name);
    }
    directory_.of_member = files().exists(path_of(storage::kMemberFile));
    if (done) done = read_metadata(metadata_directory);
    directory_.inherited = directory_.kafka_epoch != -1 || files().exists(path_of(storage::kInheritedMarker));
    if (done && directory_.of_member) done = read_member_file();
    for (const DirectoryEntry& entry : *entries) {
      if (done && !entry.is_directory && storage::is_journal_file(entry.name)) done = read_journal(entry.name);
    }
    for (auto& [key, batches] : directory_.journaled) {
      std::ranges::sort(batches, {}, &storage::JournaledBatches::base_offset);
    }
    return done;
  }

 private:
  [[nodiscard]] std::string path_of(const std::string& name) const { return directory_.path + "/" + name; }

  void note(Finding::Kind kind, std::string file, std::string problem, std::string remedy) {
    directory_.findings.push_back({kind, std::move(file), std::move(problem), std::move(remedy)});
  }

  Outcome<> read_checkpoint(const std::string& name) {
    const Result<std::string> text = read_file(files(), path_of(name), storage::kMaxCheckpointBytes);
    if (!text) return text.error().code == ENOENT ? Outcome<>() : file_error(path_of(name), text.error());
    if (text->empty()) return {};
    auto entries = storage::parse_offset_checkpoint(*text);
    if (!entries) {
      // A compacted offset that is too high would let compaction drop a tombstone too early.
      entries = storage::salvage_offset_checkpoint(name == storage::kCleanerCheckpoint ? "" : *text);
      directory_.damaged_checkpoints.insert(name);
      // Only the log start offsets are synced while the broker runs, so a power loss can tear the other files.
      const bool starts = name == storage::kLogStartOffsetCheckpoint;
      note(directory_.clean || starts ? Finding::Kind::kDamage : Finding::Kind::kLeftover, name,
           "the file cannot be parsed",
           fmt::format("rewrite it with its {} intact entries{}", entries->size(),
                       starts ? "; in other partitions, deleted records may reappear" : ""));
    }
    for (const storage::OffsetCheckpointEntry& entry : *entries) {
      directory_.checkpoints[name][fmt::format("{}-{}", entry.topic, entry.partition)] =
          std::max<int64_t>(entry.offset, 0);
    }
    return {};
  }

  Outcome<> read_marks(const std::string& name) {
    const auto marks = storage::DurableMarks::read(files(), path_of(name));
    if (!marks) return file_error(path_of(name), marks.error());
    for (const storage::DurableMark& mark : *marks) {
      if (mark.tells_failed_sync()) {
        directory_.clean = false;
        note(Finding::Kind::kLeftover, name, "a sync has failed, so check the disk",
             "the broker writes the affected records again");
        continue;
      }
      int64_t& offset = directory_.marks[{mark.topic_id, mark.partition}];
      offset = std::max(offset, mark.offset);
    }
    return {};
  }

  Outcome<> read_metadata(const std::string& other_directory) {
    const Outcome<storage::MetaProperties> properties = read_properties(directory_.path);
    if (!properties) {
      note(Finding::Kind::kUnrepairable, storage::kMetaPropertiesFile, properties.error(),
           "restore the file, or write the lines version=1, node.id=<ID> and cluster.id=<ID> into it, with the IDs "
           "that earlier startups logged");
      return {};
    }
    const std::string path =
        (other_directory.empty() ? directory_.path : other_directory) + "/" + storage::kMetadataLog;
    if (!other_directory.empty()) {
      const Outcome<storage::MetaProperties> other = read_properties(other_directory);
      if (!other || other->cluster_id != properties->cluster_id || !(directory_.of_member || files().exists(path))) {
        return std::unexpected(
            fmt::format("{} does not hold the metadata log of cluster {}", other_directory, properties->cluster_id));
      }
      // A member has a metadata log only if Apache Kafka has run there.
      if (!files().exists(path)) directory_.kafka_epoch = -1;
    }
    if (!files().exists(path)) return {};
    Outcome<Catalog> catalog = read_catalog(path, properties->node_id);
    if (!other_directory.empty() && (!catalog || !catalog->damage.empty())) {
      return std::unexpected(fmt::format("{} cannot be read to its end; verify that directory first", path));
    }
    const int64_t synced =
        std::max(directory_.checkpoint(storage::kRecoveryPointCheckpoint, storage::kMetadataLog).value_or(0),
                 directory_.mark(storage::stored_topic_id(files(), path), 0).value_or(0));
    if (!catalog) {
      note(Finding::Kind::kUnrepairable, storage::kMetadataLog, catalog.error(),
           "restore the metadata log from a copy");
    } else if (catalog->end_offset >= synced) {
      directory_.kafka_epoch = catalog->kafka_epoch;
      directory_.catalog = std::move(*catalog);
    } else {
      note(Finding::Kind::kUnrepairable, storage::kMetadataLog,
           fmt::format("the metadata can be replayed only up to offset {} of {}", catalog->end_offset, synced),
           "restore the metadata log from a copy");
    }
    return {};
  }

  Outcome<> read_member_file() {
    const Result<std::string> text = read_file(files(), path_of(storage::kMemberFile), storage::kMaxSmallFileBytes);
    if (!text) return file_error(path_of(storage::kMemberFile), text.error());
    const int64_t stored = broker::epoch_after(*text, broker::kKafkaEpochKey);
    directory_.inherited =
        text->contains(broker::kInheritedLine) || std::max(stored, directory_.kafka_epoch.value_or(-1)) >= 0;
    if (!directory_.kafka_epoch) return {};
    if (*directory_.kafka_epoch > stored) {
      // Apache Kafka ran last, and may have truncated logs below their durable marks.
      directory_.marks.clear();
    } else {
      // Pelton ran last, and has not updated the metadata log.
      directory_.kafka_epoch = stored;
      directory_.catalog.reset();
    }
    return {};
  }

  Outcome<> note_journal_before_kafka(const std::string& name, storage::JournalReader& reader) {
    std::set<std::string> lacking;
    const Status read = reader.for_each_entry([&](const storage::JournalEntry& entry) {
      const std::string partition(entry.target.directory_name);
      if (lacking.contains(partition)) return;
      Outcome<SegmentBytes> segment = SegmentBytes::open(
          path_of(partition + "/" + storage::segment_file_name(entry.target.segment_base, storage::kLogSuffix)));
      if (segment && !std::ranges::equal(segment->read(entry.target.position, entry.batches.size()), entry.batches)) {
        lacking.insert(partition);
      }
    });
    if (!read) return file_error(path_of(name), read.error());
    const std::string problem = "Apache Kafka has run since this commit journal was written";
    if (lacking.empty()) {
      note(Finding::Kind::kLeftover, name, problem, "set it aside without replaying it");
    } else {
      note(Finding::Kind::kDamage, name,
           fmt::format("{}, and {} partitions lack some of the journal's records", problem, lacking.size()),
           "keep those records in files named *.journal.cut, and set the journal aside");
    }
    return {};
  }

  Outcome<> read_journal(const std::string& name) {
    Result<storage::JournalReader> reader = storage::JournalReader::open(files(), path_of(name));
    if (!reader && reader.error().code == ENOTSUP) {
      return std::unexpected(path_of(name) +
                             ": a newer release wrote this journal; use the pelton-cli of that release");
    }
    if (!reader) return file_error(path_of(name), reader.error());
    const storage::JournalSummary& summary = reader->summary();
    directory_.journals.push_back(name);
    const int64_t kafka_epoch = directory_.kafka_epoch.value_or(-1);
    if (kafka_epoch >= 0 && summary.control && kafka_epoch != summary.control->kafka_epoch) {
      return note_journal_before_kafka(name, *reader);
    }
    ++directory_.replayable_journals;
    size_t entries = 0;
    const Status read = reader->for_each_entry([&](const storage::JournalEntry& entry) {
      ++entries;
      directory_.journaled[{entry.target.topic_id, std::string(entry.target.directory_name)}].push_back(
          storage::JournaledBatches::of(entry));
    });
    if (!read) return file_error(path_of(name), read.error());
    if (summary.damaged) {
      note(Finding::Kind::kDamage, name, "the commit journal is damaged, so acknowledged records may be missing",
           fmt::format("replay its {} readable entries and set it aside", entries));
    } else {
      note(Finding::Kind::kLeftover, name, fmt::format("the commit journal has {} entries", entries), "replay it");
    }
    return {};
  }

  LogDirectory& directory_;
};

}  // namespace

Outcome<std::set<std::string>> list_partitions(const std::string& directory) {
  const Result<std::vector<DirectoryEntry>> entries = files().list(directory);
  if (!entries) return file_error(directory, entries.error());
  std::set<std::string> names;
  for (const DirectoryEntry& entry : *entries) {
    if (entry.is_directory && storage::parse_partition_directory(entry.name)) names.insert(entry.name);
  }
  return names;
}

Outcome<Target> resolve_target(const std::string& path) {
  // Symbolic links are not resolved, because a partition's directory may be a link to another disk.
  std::error_code error;
  std::filesystem::path absolute = std::filesystem::absolute(path, error).lexically_normal();
  if (error) return file_error(path, {error.value()});
  if (!absolute.has_filename()) absolute = absolute.parent_path();
  const Outcome<std::set<std::string>> partitions = list_partitions(absolute);
  if (std::filesystem::is_regular_file(absolute, error)) {
    return std::unexpected(path + " is a file; name the directory of its partition");
  }
  if (!partitions) return std::unexpected(partitions.error());
  const bool has_partition = std::ranges::any_of(*partitions, [&](const std::string& name) {
    return files().exists(absolute / name / storage::kPartitionMetadata);
  });
  if (has_partition || files().exists(absolute / storage::kMetaPropertiesFile)) return Target{absolute, {}};
  if (!storage::parse_partition_directory(absolute.filename().string())) {
    return std::unexpected(path + " is neither a log directory nor the directory of a partition");
  }
  // Without its log directory, a partition has no lock, checkpoints, marks or journals.
  if (!files().exists(absolute.parent_path() / storage::kMetaPropertiesFile)) {
    return std::unexpected(fmt::format("{} has no {}; name the partition by its path in the broker's log directory",
                                       absolute.parent_path().string(), storage::kMetaPropertiesFile));
  }
  return Target{absolute.parent_path(), absolute.filename()};
}

Outcome<LogDirectory> LogDirectory::open(const std::string& path, const std::string& metadata_directory,
                                         bool for_changes) {
  if (files().exists(path + "/" + storage::kRestoreMarker)) return std::unexpected(storage::unfinished_restore(path));
  LogDirectory directory{.path = path};
  DirectoryReader reader(directory);
  Outcome<> done = reader.lock(for_changes);
  if (done) done = reader.read(metadata_directory);
  if (!done) return std::unexpected(done.error());
  Outcome<std::set<std::string>> partitions = list_partitions(path);
  if (!partitions) return std::unexpected(partitions.error());
  directory.partitions = std::move(*partitions);
  return directory;
}

std::optional<int64_t> LogDirectory::checkpoint(const char* file, const std::string& partition) const {
  const auto entries = checkpoints.find(file);
  if (entries == checkpoints.end() || !entries->second.contains(partition)) return std::nullopt;
  return entries->second.at(partition);
}

const Catalog::Topic* LogDirectory::topic(const std::string& name) const {
  return catalog && catalog->topics.contains(name) ? &catalog->topics.at(name) : nullptr;
}

std::span<const storage::JournaledBatches> LogDirectory::entries_of(const std::string& partition) const {
  const Catalog::Topic* known = topic(partition.substr(0, partition.rfind('-')));
  const auto found = std::ranges::find_if(journaled, [&](const auto& each) {
    const auto& [topic_id, name] = each.first;
    return name == partition && (!catalog || (known != nullptr && known->id == topic_id));
  });
  return found != journaled.end() ? found->second : std::span<const storage::JournaledBatches>();
}

std::optional<int64_t> LogDirectory::mark(Uuid topic_id, int32_t partition) const {
  const auto found = marks.find({topic_id, partition});
  return found == marks.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace pelton::cli::logs
