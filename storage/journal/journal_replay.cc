#include "storage/journal/journal_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <string_view>
#include <utility>

#include "proto/records/crc32c.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/durable_marks.h"
#include "storage/format/journal_reader.h"
#include "storage/format/own_files.h"
#include "storage/journal/begun_log.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/partition_contents.h"

namespace pelton::storage {
namespace {

bool lacks_space(SysError error) { return error.code == ENOSPC || error.code == EDQUOT; }

// The marks only improve the detection of damage, so a failure to write them is ignored.
void write_replay_marks(FileSystem& files, const std::string& directory, const std::vector<DurableMark>& marks) {
  int number = 0;
  while (files.exists(fmt::format("{}/{}{}", directory, kDurableMarks, number))) ++number;
  const auto file = DurableMarks::create(files, fmt::format("{}/{}{}", directory, kDurableMarks, number));
  if (!file) return;
  for (const DurableMark& mark : marks) (*file)->reserve(mark);
  (*file)->flush();
}

Status write_journal_control(FileSystem& files, const std::string& path, const JournalControl& control) {
  std::array<uint8_t, kJournalBlock> block{};
  encode_journal_control(control, block);
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  if (control.kept_list.length > 0) {
    std::vector<uint8_t> list(control.kept_list.length);
    encode_kept_list(control.kept, list);
    const iovec whole{list.data(), list.size()};
    if (const Status wrote = files.pwritev(file->fd(), &whole, 1, control.kept_list.position); !wrote) return wrote;
    if (const Status synced = files.sync(file->fd()); !synced) return synced;
  }
  const iovec piece{block.data(), block.size()};
  const Status wrote = files.pwritev(file->fd(), &piece, 1, control.position());
  return wrote ? files.sync(file->fd()) : wrote;
}

Status drop_journal(FileSystem& files, const std::string& path, bool keep_aside) {
  const Status gone = keep_aside ? files.rename(path, path + kUnreplayedSuffix) : files.unlink(path);
  return gone ? files.sync_directory(directory_part(path)) : gone;
}

std::unexpected<std::string> unreadable_journal(const std::string& path, SysError error) {
  if (error.code == ENOTSUP) {
    return std::unexpected(
        fmt::format("a newer release wrote the commit journal {}; start that release and stop it cleanly first", path));
  }
  return std::unexpected(
      fmt::format("cannot read the commit journal {}: {}. It may hold acknowledged records; check "
                  "its permissions and the disk, or move it out of the directory to continue without them",
                  path, to_string(error)));
}

// Moves the entries that do not belong into the log to a file, where the operator can find them.
Status give_up_entries(FileSystem& files, const std::string& directory, StoredEntries rest, int64_t end_offset,
                       std::string_view reason) {
  const Result<std::string> path = keep_entries(files, directory, rest);
  if (!path) return std::unexpected(path.error());
  log_warn("Offsets {} to {} of the commit journal are not replayed, because {}. The batches are kept in {}",
           rest.entries.front().base_offset, end_offset - 1, reason, *path);
  return {};
}

void sort_entries(std::vector<StoredEntry>& entries) {
  std::ranges::stable_sort(entries, {}, &StoredEntry::base_offset);
}

constexpr std::string_view kSupersededReason = "a broker that ignores the journal has changed the partition";

}  // namespace

// One call of replay(). It lists the entries of all journals by partition, and then visits each partition once. Its
// entries are either written, given up or postponed.
class JournalReplay::Pass {
 public:
  Pass(FileSystem& files, const std::string& directory, const Context& context, std::vector<std::string>& journal_paths)
      : files_(files), directory_(directory), context_(context), journal_paths_(journal_paths) {}

  Result<void, std::string> read_file(const std::string& path) {
    Result<JournalReader> reader = JournalReader::open(files_, path);
    if (!reader) return unreadable_journal(path, reader.error());
    const JournalSummary& found = reader->summary();
    File file{.index = static_cast<uint16_t>(journal_paths_.size()),
              .control = found.control.value_or(JournalControl{}),
              .set_aside = found.damaged,
              .unused = found.unused};
    // Any block of a damaged file may hold records.
    if (found.damaged) file.unused = {{.position = padded_round_size(found.size)}};
    file.control.live_from = found.next_sequence;
    file.control.void_from = std::min(file.control.void_from, found.next_sequence);
    file.control.kept.clear();
    const bool precedes_kafka = context_.kafka_epoch >= 0 && context_.kafka_epoch != file.control.kafka_epoch;
    std::map<uint64_t, Progress> outdated;
    size_t entries = 0;
    const Status read = reader->for_each_stored_entry([&](const JournalEntry& entry, Bytes stored, uint32_t position) {
      ++entries;
      add_entry(entry, stored, position, file, precedes_kafka ? outdated : progress_);
    });
    if (!read) return unreadable_journal(path, read.error());
    journal_paths_.push_back(path);
    if (!outdated.empty()) return set_aside_after_kafka(path, outdated);
    if (found.damaged) {
      log_error(
          "The commit journal {0} is damaged. {2} readable entries are replayed, and after that it is kept as {0}{1}. "
          "Acknowledged records may be missing and their offsets may be used again; check the disk",
          path, kUnreplayedSuffix, entries);
    } else if (context_.emptied && entries > 0) {
      file.set_aside = true;
      log_warn(
          "The commit journal {0} is left in a log directory that has been emptied, so it rebuilds no partition. When "
          "no partition waits for its records, it is renamed to {0}{1}, and you can delete it",
          path, kUnreplayedSuffix);
    }
    journals.push_back(std::move(file));
    return {};
  }

  // Call after the last file. It fills in the results.
  Status write_and_sync() {
    std::vector<Progress*> all;
    all.reserve(progress_.size());
    for (auto& [key, progress] : progress_) all.push_back(&progress);
    // A begun log may replace the directory of a deleted topic, whose entries must not follow it there.
    files_.for_each_in_parallel(all.size(), [&](size_t index) { prepare(*all[index]); });
    files_.for_each_in_parallel(all.size(), [&](size_t index) { write(*all[index]); });
    std::map<std::string, bool> changed;  // The value is SyncPath::is_directory.
    for (auto& [key, progress] : progress_) {
      const bool waits = !resolve(progress);
      Partition& partition = progress.partition;
      missing_bytes += progress.outcome.missing_bytes;
      for (const SyncPath& each : progress.outcome.paths) changed.emplace(each.path, each.is_directory);
      const auto index = parse_number<int32_t>(std::string_view(partition.name).substr(partition.name.rfind('-') + 1));
      if (index && progress.synced >= 0) marks.push_back({partition.topic_id, *index, progress.synced});
      if (waits) postponed[key] = std::move(partition);
    }
    std::vector<SyncPath> paths;
    paths.reserve(changed.size());
    for (const auto& [path, is_directory] : changed) paths.push_back({.path = path, .is_directory = is_directory});
    return paths.empty() ? Status() : files_.sync_paths(paths);
  }

  // A log must not change while it has live entries, so all partitions of a file that cannot be retired wait for that.
  // The entries of a deleted topic may stay live.
  void postpone_all(File& file) {
    std::erase_if(file.control.kept, [&](const KeptLog& log) {
      return !postponed.contains(log.key) && is_deleted(progress_.at(log.key).partition);
    });
    for (const KeptLog& log : file.control.kept) {
      const auto [waiting, added] = postponed.try_emplace(log.key, std::move(progress_.at(log.key).partition));
      if (!added) continue;
      // Its entries in the earlier files have been retired.
      std::erase_if(waiting->second.entries, [&](const StoredEntry& entry) { return entry.file < file.index; });
    }
  }

  [[nodiscard]] size_t partitions() const { return progress_.size(); }

  std::vector<File> journals;
  Partitions postponed;
  std::vector<DurableMark> marks;
  uint64_t missing_bytes = 0;

 private:
  struct Progress {
    Partition partition;
    std::string directory;  // It is empty unless the partition has been found.
    Result<std::vector<SyncPath>> creation;
    RestoreOutcome outcome;
    int64_t synced = -1;  // After the sync of the outcome's paths, the log is durable up to here.
  };

  // The entries may no longer fit the logs. Without space for a partition's batches, the journal still has them.
  Result<void, std::string> set_aside_after_kafka(const std::string& path, std::map<uint64_t, Progress>& outdated) {
    size_t lacking = 0;
    for (auto& [key, progress] : outdated) {
      Partition& partition = progress.partition;
      sort_entries(partition.entries);
      const std::string directory = locate(partition);
      if (is_deleted(partition)) continue;
      const size_t present =
          directory.empty() ? 0 : count_present_entries(files_, directory, {journal_paths_, partition.entries});
      const auto rest = std::span(partition.entries).subspan(present);
      if (rest.empty()) continue;
      ++lacking;
      const Result<std::string> saved =
          directory.empty() ? sys_error(ENOENT) : keep_entries(files_, directory, {journal_paths_, rest});
      log_error(
          "{} lacks the records that Pelton had stored at offsets {} to {} before it was killed or lost power, because "
          "Apache Kafka has run since and does not read the commit journal. They are kept in {}. Unless another "
          "replica had them, read them with 'pelton-cli log dump --records' and decide which to produce again, because "
          "they can include aborted and compacted ones",
          printable(partition.name), rest.front().base_offset, partition.end_offset - 1,
          saved.value_or(path + kUnreplayedSuffix));
    }
    log_warn(
        "Apache Kafka has run since the commit journal {0} was written, so it is not replayed and is kept as {0}{1}{2}",
        path, kUnreplayedSuffix, lacking == 0 ? ". The segments have all of its records, so you can delete it" : "");
    const Status kept = drop_journal(files_, path, /*keep_aside=*/true);
    return kept ? Result<void, std::string>() : std::unexpected(sentence(path, kept.error()));
  }

  static void add_entry(const JournalEntry& entry, Bytes stored, uint32_t position, File& file,
                        std::map<uint64_t, Progress>& all) {
    const uint64_t key = journal_key(entry.target.topic_id, entry.target.directory_name);
    Partition& partition = all[key].partition;
    if (partition.entries.empty()) {
      partition = {.topic_id = entry.target.topic_id, .name = std::string(entry.target.directory_name)};
    }
    if (partition.entries.empty() || partition.entries.back().file != file.index) {
      file.control.kept.push_back({key, entry.sequence});
    }
    partition.end_offset = std::max(partition.end_offset, entry.next_offset);
    partition.entries.push_back({.base_offset = entry.base_offset,
                                 .position = position,
                                 .length = static_cast<uint32_t>(stored.size()),
                                 .crc = proto::crc32c(stored),
                                 .file = file.index,
                                 .begins = entry.target.begins});
  }

  [[nodiscard]] bool is_deleted(const Partition& partition) const {
    return context_.topic_exists && !context_.topic_exists(partition.topic_id);
  }

  // Returns the partition's directory, or nothing.
  [[nodiscard]] std::string locate(const Partition& partition) const {
    const auto holds_partition = [&](const std::string& log_directory) {
      const Uuid stored = stored_topic_id(files_, log_directory + "/" + partition.name);
      return !stored.is_zero() && stored == partition.topic_id;
    };
    if (holds_partition(directory_)) return directory_ + "/" + partition.name;
    const auto moved = std::ranges::find_if(context_.log_directories, holds_partition);
    return moved != context_.log_directories.end() ? *moved + "/" + partition.name : "";
  }

  // Several threads call this and write() at once, for different partitions.
  void prepare(Progress& progress) const {
    Partition& partition = progress.partition;
    sort_entries(partition.entries);
    if (partition.entries.front().begins != JournalBegins::kLog || is_deleted(partition)) return;
    std::string directory = locate(partition);
    if (directory.empty() && context_.emptied) return;
    if (directory.empty()) directory = directory_ + "/" + partition.name;
    progress.creation = restore_begun_log(files_, directory, partition.topic_id);
  }

  void write(Progress& progress) const {
    progress.directory = locate(progress.partition);
    if (!progress.creation) {
      progress.outcome.kind = RestoreOutcome::Kind::kFailed;
      return;
    }
    progress.outcome = progress.directory.empty()
                           ? RestoreOutcome{.kind = RestoreOutcome::Kind::kDamaged}
                           : restore_entries(files_, progress.directory, {journal_paths_, progress.partition.entries});
    std::ranges::move(*progress.creation, std::back_inserter(progress.outcome.paths));
  }

  // Returns whether the partition's entries need nothing more than the sync.
  bool resolve(Progress& progress) const {
    const Partition& partition = progress.partition;
    const RestoreOutcome& outcome = progress.outcome;
    if (progress.directory.empty() && is_deleted(partition)) return true;
    const auto rest = std::span(partition.entries).subspan(outcome.done);
    if (outcome.kind == RestoreOutcome::Kind::kSuperseded) {
      return give_up_entries(files_, progress.directory, {journal_paths_, rest}, partition.end_offset,
                             kSupersededReason)
          .has_value();
    }
    // The log was synced up to its first entry when that was written.
    progress.synced = std::max(partition.entries.front().base_offset, outcome.done_offset);
    // The broker must not take a partition without a directory for an empty one.
    if (progress.directory.empty()) progress.synced = partition.end_offset;
    if (!progress.creation) {
      log_error(
          "Cannot create {}/{} for the records in the commit journal: {}. The journal keeps them. Check the disk and "
          "its free space, and restart the broker",
          directory_, printable(partition.name), to_string(progress.creation.error()));
      progress.synced = partition.end_offset;
    }
    if (rest.empty()) return true;
    // The partition is there, so metadata that lacks its topic may be incomplete.
    if (outcome.kind == RestoreOutcome::Kind::kFailed) return false;
    if (context_.topic_exists) return is_deleted(partition);
    return progress.directory.empty() && !files_.exists(directory_ + "/" + partition.name);
  }

  FileSystem& files_;
  const std::string& directory_;
  const Context& context_;
  std::vector<std::string>& journal_paths_;
  std::map<uint64_t, Progress> progress_;
};

// Durably ends the life of the file's entries, except for those of the waiting partitions.
Status JournalReplay::retire(FileSystem& files, File& file, const Partitions& waiting) const {
  JournalControl control = file.control;
  std::erase_if(control.kept, [&](const KeptLog& log) { return !waiting.contains(log.key); });
  // The unused blocks of the ring need no free space.
  for (const JournalExtent& unused : file.unused) {
    control.kept_list = place_kept_list(control.kept.size(), file.control.kept_list, unused.position);
    if (control.kept_list.end() <= unused.end()) break;
  }
  ++control.generation;
  const std::string& path = paths_[file.index];
  Status retired =
      control.kept.empty() ? drop_journal(files, path, file.set_aside) : write_journal_control(files, path, control);
  if (retired) file.control = std::move(control);
  return retired;
}

Result<void, std::string> JournalReplay::replay(FileSystem& files, const std::string& directory,
                                                const Context& context) {
  const Result<std::vector<DirectoryEntry>> names = files.list(directory);
  if (!names) return std::unexpected(sentence(directory, names.error()));
  Pass pass(files, directory, context, paths_);
  for (const DirectoryEntry& entry : *names) {
    if (entry.is_directory || !is_journal_file(entry.name)) continue;
    if (auto read = pass.read_file(directory + "/" + entry.name); !read) return read;
  }
  if (const Status synced = pass.write_and_sync(); !synced) {
    write_replay_marks(files, directory, {{.topic_id = {}, .partition = -1}});  // See DurableMark::tells_failed_sync.
    return std::unexpected(
        fmt::format("{}: cannot sync the records that were replayed from the commit journal: {}. The journal keeps "
                    "them; check the disk and its free space, and try again",
                    directory, to_string(synced.error())));
  }
  if (!pass.marks.empty()) write_replay_marks(files, directory, pass.marks);
  for (File& file : pass.journals) {
    const Status retired = retire(files, file, pass.postponed);
    if (retired) continue;
    const std::string text = "the commit journal cannot be updated: " + sentence(paths_[file.index], retired.error());
    if (!lacks_space(retired.error())) return std::unexpected(text + "; check the disk, and try again");
    log_warn("Some partitions load only when the disk has space, because {}", text);
    pass.postpone_all(file);
  }
  if (pass.partitions() > 0) {
    log_info("Replayed the commit journals of {}: {} partitions, {} bytes restored, {} partitions postponed", directory,
             pass.partitions(), pass.missing_bytes, pass.postponed.size());
  }
  if (!pass.postponed.empty()) marks_[directory] = std::move(pass.marks);
  for (File& file : pass.journals) {
    if (!file.control.kept.empty()) files_.push_back(std::move(file));
  }
  for (auto& [key, partition] : pass.postponed) {
    // The partition has entries in the journals of two directories if it was moved between them.
    const auto [known, added] = waiting_.try_emplace(key, std::move(partition));
    if (added) continue;
    const Partition& other = pass.postponed[key];
    std::ranges::copy(other.entries, std::back_inserter(known->second.entries));
    sort_entries(known->second.entries);
    known->second.end_offset = std::max(known->second.end_offset, other.end_offset);
  }
  return {};
}

std::span<const DurableMark> JournalReplay::marks(const std::string& directory) const {
  const auto found = marks_.find(directory);
  return found != marks_.end() ? found->second : std::span<const DurableMark>();
}

Result<int64_t, JournalReplay::Fault> JournalReplay::finish(FileSystem& files, const std::string& directory,
                                                            Uuid topic_id, bool accept_loss) {
  const std::lock_guard guard(mutex_);
  const uint64_t key = journal_key(topic_id, std::string_view(directory).substr(directory.rfind('/') + 1));
  const auto found = waiting_.find(key);
  if (found == waiting_.end()) return 0;
  Partition& partition = found->second;
  const auto failed = [&](SysError error) {
    const SysError shown = error.code == ENODATA ? SysError{EIO} : error;
    return std::unexpected(
        Fault{fmt::format("{}: cannot replay the commit journal: {}. The journal keeps the records; check the "
                          "partition's files and the disk",
                          directory, to_string(shown)),
              error});
  };
  if (partition.sync_error != 0) return failed({partition.sync_error});
  Result<std::vector<SyncPath>> paths;
  if (partition.entries.front().begins == JournalBegins::kLog) paths = restore_begun_log(files, directory, topic_id);
  if (!paths) return failed(paths.error());
  const RestoreOutcome outcome = restore_entries(files, directory, {paths_, partition.entries});
  if (outcome.kind == RestoreOutcome::Kind::kFailed) return failed(outcome.error);
  std::ranges::copy(outcome.paths, std::back_inserter(*paths));
  const auto rest = std::span(partition.entries).subspan(outcome.done);
  const bool superseded = outcome.kind == RestoreOutcome::Kind::kSuperseded;
  if (!rest.empty() && !superseded && !accept_loss) {
    return std::unexpected(
        Fault{fmt::format("{}: the commit journal holds offsets {} to {}, but records before them are missing or "
                          "damaged. A repair keeps the journal's records",
                          directory, rest.front().base_offset, partition.end_offset - 1),
              {EBADMSG},
              rest.front().base_offset,
              partition.end_offset});
  }
  const int64_t end = superseded ? 0 : partition.end_offset;
  Status done = files.sync_paths(*paths);
  if (done && !rest.empty()) {
    done = give_up_entries(files, directory, {paths_, rest}, partition.end_offset,
                           superseded ? kSupersededReason : "the loss was accepted");
  }
  auto node = waiting_.extract(found);
  for (File& file : files_) {
    if (!done || std::ranges::count(file.control.kept, key, &KeptLog::key) == 0) continue;
    done = retire(files, file, waiting_);
    // If a later file fails, the next attempt must not read this one.
    if (done) std::erase_if(partition.entries, [&](const StoredEntry& entry) { return entry.file == file.index; });
  }
  if (done) return end;
  if (is_fsync_error(done.error()) && !lacks_space(done.error())) partition.sync_error = done.error().code;
  waiting_.insert(std::move(node));
  return failed(done.error());
}

Status JournalReplay::discard(FileSystem& files,
                              const std::function<bool(Uuid topic_id, const std::string& name)>& is_removed) {
  const std::lock_guard guard(mutex_);
  std::erase_if(waiting_, [&](const auto& entry) { return is_removed(entry.second.topic_id, entry.second.name); });
  for (File& file : files_) {
    if (std::ranges::all_of(file.control.kept, [&](const KeptLog& log) { return waiting_.contains(log.key); }))
      continue;
    if (const Status retired = retire(files, file, waiting_); !retired) return retired;
  }
  return {};
}

}  // namespace pelton::storage
