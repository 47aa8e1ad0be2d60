#include "storage/journal/journal_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <string_view>
#include <utility>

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

// The entries are written into their segments whenever this many bytes have been read.
constexpr uint64_t kReplayPieceBytes = uint64_t{16} << 20;

// The marks only improve the detection of damage, so a failure to write them is ignored.
void write_replay_marks(FileSystem& files, const std::string& directory, const std::vector<DurableMark>& marks) {
  int number = 0;
  while (files.exists(fmt::format("{}/{}{}", directory, kDurableMarks, number))) ++number;
  const auto file = DurableMarks::create(files, fmt::format("{}/{}{}", directory, kDurableMarks, number));
  if (!file) return;
  for (const DurableMark& mark : marks) (*file)->add(mark);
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

// Keeps a journal that has entries under another name, and returns whether it has any.
Result<bool, std::string> set_aside_after_kafka(FileSystem& files, const std::string& path, JournalReader& reader) {
  std::map<std::string, std::pair<int64_t, int64_t>> ranges;
  const Status read = reader.for_each_entry([&](const JournalEntry& entry) {
    const std::string name(entry.target.directory_name);
    auto& range = ranges.try_emplace(name, entry.base_offset, entry.next_offset).first->second;
    range = {std::min(range.first, entry.base_offset), std::max(range.second, entry.next_offset)};
  });
  if (!read) return unreadable_journal(path, read.error());
  if (ranges.empty()) return false;
  log_warn(
      "Apache Kafka has run since the commit journal {0} was written, so it is not replayed and is kept as {0}{1}. "
      "If Pelton was only killed, no record is missing and you can delete that file",
      path, kUnreplayedSuffix);
  for (const auto& [name, range] : ranges) {
    log_warn("{}{} holds offsets {} to {} of {}", path, kUnreplayedSuffix, range.first, range.second - 1,
             printable(name));
  }
  const Status kept = drop_journal(files, path, /*keep_aside=*/true);
  if (!kept) return std::unexpected(sentence(path, kept.error()));
  return true;
}

// Moves the entries that do not belong into the log to a file, where the operator can find them.
Status give_up_entries(FileSystem& files, const std::string& directory, std::span<const JournaledBatches> entries,
                       std::string_view reason) {
  const Result<std::string> path = keep_entries(files, directory, entries);
  if (!path) return std::unexpected(path.error());
  log_warn("Offsets {} to {} of the commit journal are not replayed, because {}. The batches are kept in {}",
           entries.front().base_offset, entries.back().next_offset - 1, reason, *path);
  return {};
}

constexpr std::string_view kSupersededReason = "a broker that ignores the journal has changed the partition";

}  // namespace

// One call of replay(). It writes the entries in pieces, until a partition meets an obstacle. All entries of such
// partitions are then read again, and are either written, given up or postponed.
class JournalReplay::Pass {
 public:
  Pass(FileSystem& files, const std::string& directory, const Context& context)
      : files_(files), directory_(directory), context_(context) {}

  Result<void, std::string> replay_file(const std::string& path) {
    Result<JournalReader> reader = JournalReader::open(files_, path);
    if (!reader) return unreadable_journal(path, reader.error());
    const JournalSummary& found = reader->summary();
    File file{.path = path, .control = found.control.value_or(JournalControl{}), .damaged = found.damaged};
    // The unused blocks of the ring need no free space. Those of a damaged file may hold records, so they stay.
    file.rounds_end = file.damaged ? padded_round_size(found.size) : found.rounds_end;
    file.control.live_from = found.next_sequence;
    file.control.kept.clear();
    if (context_.kafka_epoch >= 0 && context_.kafka_epoch != file.control.kafka_epoch) {
      const Result<bool, std::string> aside = set_aside_after_kafka(files_, path, *reader);
      if (!aside) return std::unexpected(aside.error());
      if (*aside) return {};
    }
    size_t entries = 0;
    const Status read = reader->for_each_entry([&](const JournalEntry& entry) {
      ++entries;
      add_to_piece(entry, file);
    });
    if (!read) return unreadable_journal(path, read.error());
    write_piece();
    if (file.damaged) {
      log_error(
          "The commit journal {0} is damaged. {2} readable entries are replayed, and after that it is kept as {0}{1}. "
          "After a power loss, acknowledged records may be missing and their offsets may be used again; check the disk",
          path, kUnreplayedSuffix, entries);
    }
    journals.push_back(std::move(file));
    readers_.push_back(std::move(*reader));
    return {};
  }

  // Call after the last file. It fills in the results.
  Result<void, std::string> conclude() {
    if (auto read = read_blocked(); !read) return read;
    readers_.clear();
    for (auto& [key, progress] : progress_) {
      const bool waits = progress.state == State::kBlocked && !resolve(progress);
      const std::string_view name = progress.partition.name;
      missing_bytes += progress.missing_bytes;
      for (const auto& [path, is_directory] : progress.paths) paths_.emplace(path, is_directory);
      const auto index = parse_number<int32_t>(name.substr(name.rfind('-') + 1));
      if (index && progress.synced >= 0) marks.push_back({progress.partition.topic_id, *index, progress.synced});
      if (waits) postponed[key] = std::move(progress.partition);
    }
    return {};
  }

  Status sync() {
    std::vector<SyncPath> paths;
    for (const auto& [path, is_directory] : paths_) paths.push_back({.path = path, .is_directory = is_directory});
    return paths.empty() ? Status() : files_.sync_paths(paths);
  }

  [[nodiscard]] size_t partitions() const { return progress_.size(); }

  std::vector<File> journals;
  Partitions postponed;
  std::vector<DurableMark> marks;
  uint64_t missing_bytes = 0;

 private:
  enum class State : uint8_t { kWriting, kBlocked, kDeleted };
  using Paths = std::map<std::string, bool>;  // The value is SyncPath::is_directory.

  struct Progress {
    void note_paths(std::span<const SyncPath> changed) {
      for (const SyncPath& each : changed) paths.emplace(each.path, each.is_directory);
    }

    Partition partition;    // It has the entries of the current piece, or all entries if the partition is blocked.
    std::string directory;  // It is empty unless the partition has been found.
    State state = State::kWriting;
    size_t files_seen = 0;  // The last file with an entry of the partition has this number, counted from 1.
    int64_t synced = -1;    // After the sync of `paths`, the log is durable up to here.
    uint64_t missing_bytes = 0;
    Paths paths;
    Status creation;
  };

  void add_to_piece(const JournalEntry& entry, File& file) {
    const uint64_t key = journal_key(entry.target.topic_id, entry.target.directory_name);
    Progress& progress = progress_[key];
    if (progress.files_seen == 0) {
      progress.partition = {.topic_id = entry.target.topic_id, .name = std::string(entry.target.directory_name)};
    }
    if (std::exchange(progress.files_seen, journals.size() + 1) <= journals.size()) {
      file.control.kept.push_back({key, entry.sequence});
    }
    if (progress.state != State::kWriting) return;
    std::vector<JournaledBatches>& entries = progress.partition.entries;
    if (entries.empty()) piece_.push_back(&progress);
    if (entries.empty() || !entries.back().extend(entry)) entries.push_back(JournaledBatches::of(entry));
    piece_bytes_ += entry.batches.size();
    if (piece_bytes_ >= kReplayPieceBytes) write_piece();
  }

  void write_piece() {
    // A begun log may replace the directory of a deleted topic, whose entries must not follow it there.
    files_.for_each_in_parallel(piece_.size(), [this](size_t index) { begin_log(*piece_[index]); });
    files_.for_each_in_parallel(piece_.size(), [this](size_t index) {
      Progress& progress = *piece_[index];
      if (write(progress).kind != RestoreOutcome::Kind::kRestored) {
        progress.state = progress.directory.empty() && is_deleted(progress) ? State::kDeleted : State::kBlocked;
      }
      progress.partition.entries = std::vector<JournaledBatches>();
    });
    piece_.clear();
    piece_bytes_ = 0;
  }

  [[nodiscard]] bool is_deleted(const Progress& progress) const {
    return context_.topic_exists && !context_.topic_exists(progress.partition.topic_id);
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
  void begin_log(Progress& progress) const {
    const Partition& partition = progress.partition;
    if (partition.entries.front().begins != JournalBegins::kLog || is_deleted(progress)) return;
    std::string directory = locate(partition);
    if (directory.empty()) directory = directory_ + "/" + partition.name;
    const Result<std::vector<SyncPath>> paths = restore_begun_log(files_, directory, partition.topic_id);
    progress.creation = paths ? Status() : std::unexpected(paths.error());
    if (paths) progress.note_paths(*paths);
  }

  RestoreOutcome write(Progress& progress) const {
    const std::vector<JournaledBatches>& entries = progress.partition.entries;
    progress.directory = locate(progress.partition);
    if (!progress.creation) return {.kind = RestoreOutcome::Kind::kFailed};
    if (progress.directory.empty()) return {.kind = RestoreOutcome::Kind::kDamaged};
    RestoreOutcome outcome = restore_entries(files_, progress.directory, entries);
    progress.note_paths(outcome.paths);
    progress.missing_bytes += outcome.missing_bytes;
    if (outcome.done > 0) progress.synced = std::max(progress.synced, entries[outcome.done - 1].next_offset);
    return outcome;
  }

  Result<void, std::string> read_blocked() {
    if (std::ranges::none_of(progress_, [](const auto& each) { return each.second.state == State::kBlocked; })) {
      return {};
    }
    for (size_t i = 0; i < readers_.size(); ++i) {
      const Status read = readers_[i].for_each_entry([this](const JournalEntry& entry) {
        Progress& progress = progress_.at(journal_key(entry.target.topic_id, entry.target.directory_name));
        if (progress.state == State::kBlocked) progress.partition.entries.push_back(JournaledBatches::of(entry));
      });
      if (!read) return unreadable_journal(journals[i].path, read.error());
    }
    return {};
  }

  // Returns whether the entries of a blocked partition need nothing more than the sync.
  bool resolve(Progress& progress) const {
    std::vector<JournaledBatches>& entries = progress.partition.entries;
    std::ranges::sort(entries, {}, &JournaledBatches::base_offset);
    // The log was synced up to its first entry when that was written.
    progress.synced = entries.front().base_offset;
    begin_log(progress);
    if (!progress.creation) {
      log_error(
          "Cannot create {}/{} for the records in the commit journal: {}. The journal keeps them. Check the disk and "
          "its free space, and restart the broker",
          directory_, printable(progress.partition.name), to_string(progress.creation.error()));
      progress.synced = entries.back().next_offset;  // The broker must not take the partition for an empty one.
    }
    const RestoreOutcome outcome = write(progress);
    const auto rest = std::span(entries).subspan(outcome.done);
    if (outcome.kind == RestoreOutcome::Kind::kSuperseded) {
      progress.synced = -1;
      return give_up_entries(files_, progress.directory, rest, kSupersededReason).has_value();
    }
    if (rest.empty()) return true;
    // The partition is there, so metadata that lacks its topic may be incomplete.
    if (outcome.kind == RestoreOutcome::Kind::kFailed) return false;
    if (context_.topic_exists) return is_deleted(progress);
    return progress.directory.empty() && !files_.exists(directory_ + "/" + progress.partition.name);
  }

  FileSystem& files_;
  const std::string& directory_;
  const Context& context_;
  std::vector<JournalReader> readers_;  // There is one for each of `journals`.
  std::map<uint64_t, Progress> progress_;
  std::vector<Progress*> piece_;  // These partitions have entries that have been read but not written.
  uint64_t piece_bytes_ = 0;
  Paths paths_;
};

// Durably ends the life of the file's entries, except for those of the waiting partitions.
Status JournalReplay::retire(FileSystem& files, File& file, const Partitions& waiting) {
  JournalControl control = file.control;
  std::erase_if(control.kept, [&](const KeptLog& log) { return !waiting.contains(log.key); });
  control.kept_list = place_kept_list(control.kept.size(), file.control.kept_list, file.rounds_end);
  ++control.generation;
  Status retired = control.kept.empty() ? drop_journal(files, file.path, file.damaged)
                                        : write_journal_control(files, file.path, control);
  if (retired) file.control = std::move(control);
  return retired;
}

Result<void, std::string> JournalReplay::replay(FileSystem& files, const std::string& directory,
                                                const Context& context) {
  const Result<std::vector<DirectoryEntry>> names = files.list(directory);
  if (!names) return std::unexpected(sentence(directory, names.error()));
  Pass pass(files, directory, context);
  for (const DirectoryEntry& entry : *names) {
    if (entry.is_directory || !is_journal_file(entry.name)) continue;
    if (auto read = pass.replay_file(directory + "/" + entry.name); !read) return read;
  }
  if (auto concluded = pass.conclude(); !concluded) return concluded;
  if (const Status synced = pass.sync(); !synced) {
    write_replay_marks(files, directory, {{.topic_id = {}, .partition = -1}});  // See DurableMark::tells_failed_sync.
    return std::unexpected(fmt::format("{}: cannot sync the records that were replayed from the commit journal: {}",
                                       directory, to_string(synced.error())));
  }
  if (!pass.marks.empty()) write_replay_marks(files, directory, pass.marks);
  if (!pass.postponed.empty()) marks_[directory] = std::move(pass.marks);
  for (File& file : pass.journals) {
    const Status retired = retire(files, file, pass.postponed);
    if (!retired) return std::unexpected(sentence(file.path, retired.error()));
    if (!file.control.kept.empty()) files_.push_back(std::move(file));
  }
  if (pass.partitions() > 0) {
    log_info("Replayed the commit journals of {}: {} partitions, {} bytes restored, {} partitions postponed", directory,
             pass.partitions(), pass.missing_bytes, pass.postponed.size());
  }
  for (auto& [key, partition] : pass.postponed) {
    // The partition has entries in the journals of two directories if it was moved between them.
    const auto [known, added] = waiting_.try_emplace(key, std::move(partition));
    if (added) continue;
    std::ranges::move(pass.postponed[key].entries, std::back_inserter(known->second.entries));
    std::ranges::sort(known->second.entries, {}, &JournaledBatches::base_offset);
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
        Fault{fmt::format("{}: cannot replay the commit journal: {}", directory, to_string(shown)), error});
  };
  if (partition.sync_error != 0) return failed({partition.sync_error});
  Result<std::vector<SyncPath>> paths;
  if (partition.entries.front().begins == JournalBegins::kLog) paths = restore_begun_log(files, directory, topic_id);
  if (!paths) return failed(paths.error());
  const RestoreOutcome outcome = restore_entries(files, directory, partition.entries);
  if (outcome.kind == RestoreOutcome::Kind::kFailed) return failed(outcome.error);
  std::ranges::copy(outcome.paths, std::back_inserter(*paths));
  const auto rest = std::span(partition.entries).subspan(outcome.done);
  const bool superseded = outcome.kind == RestoreOutcome::Kind::kSuperseded;
  if (!rest.empty() && !superseded && !accept_loss) {
    return std::unexpected(
        Fault{fmt::format("{}: the commit journal holds offsets {} to {}, but records before them are missing or "
                          "damaged. A repair keeps the journal's records",
                          directory, rest.front().base_offset, rest.back().next_offset - 1),
              {EBADMSG},
              rest.front().base_offset,
              rest.back().next_offset});
  }
  const int64_t end = superseded ? 0 : partition.entries.back().next_offset;
  Status done = files.sync_paths(*paths);
  if (done && !rest.empty()) {
    done = give_up_entries(files, directory, rest, superseded ? kSupersededReason : "the loss was accepted");
  }
  auto node = waiting_.extract(found);
  for (File& file : files_) {
    if (done && std::ranges::count(file.control.kept, key, &KeptLog::key) > 0) done = retire(files, file, waiting_);
  }
  if (done) return end;
  if (is_fsync_error(done.error()) && done.error().code != ENOSPC) partition.sync_error = done.error().code;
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
