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
#include "storage/format/own_files.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

bool belongs_to_topic(FileSystem& files, const std::string& partition, Uuid topic_id) {
  const Result<std::string> text = read_file(files, partition + "/" + kPartitionMetadata, kMaxSmallFileBytes);
  return text && parse_partition_metadata(*text) == topic_id;
}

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

void log_unreplayed_offsets(const std::string& path, const std::vector<JournalEntry>& entries) {
  std::map<std::string_view, std::pair<int64_t, int64_t>> ranges;
  for (const JournalEntry& entry : entries) {
    auto& range = ranges.try_emplace(entry.target.directory_name, entry.base_offset, entry.next_offset).first->second;
    range = {std::min(range.first, entry.base_offset), std::max(range.second, entry.next_offset)};
  }
  log_warn(
      "Apache Kafka has run since the commit journal {0} was written, so it is not replayed and is kept as {0}{1}. "
      "If Pelton was only killed, no record is missing and you can delete that file",
      path, kUnreplayedSuffix);
  for (const auto& [name, range] : ranges) {
    log_warn("{}{} holds offsets {} to {} of {}", path, kUnreplayedSuffix, range.first, range.second - 1,
             printable(name));
  }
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

// The state of one call of replay().
struct JournalReplay::Pass {
  FileSystem& files;
  const std::string& directory;
  const Context& context;
  Partitions partitions;
  std::vector<File> journals;
  std::vector<SyncPath> segments;
  std::vector<DurableMark> marks;
  uint64_t missing_bytes = 0;
};

Result<void, std::string> JournalReplay::read_journal(Pass& pass, const std::string& path) {
  const Result<std::string> bytes = read_file(pass.files, path, kMaxJournalBytes);
  if (!bytes) {
    return std::unexpected(
        fmt::format("cannot read the commit journal {}: {}. It may hold acknowledged records; check "
                    "its permissions and the disk, or move it out of the directory to continue without them",
                    path, to_string(bytes.error())));
  }
  const Result<JournalContents> contents = parse_journal(as_bytes(*bytes));
  if (!contents) {
    return std::unexpected(
        fmt::format("a newer release wrote the commit journal {}; start that release and stop it cleanly first", path));
  }
  File file{.path = path, .control = contents->control.value_or(JournalControl{}), .damaged = contents->damaged};
  // The unused blocks of the ring need no free space. Those of a damaged file may hold records, so they stay.
  file.rounds_end = file.damaged ? padded_round_size(bytes->size()) : contents->rounds_end;
  file.control.live_from = contents->next_sequence;
  file.control.kept.clear();
  const int64_t kafka_epoch = pass.context.kafka_epoch;
  if (kafka_epoch >= 0 && kafka_epoch != file.control.kafka_epoch && !contents->entries.empty()) {
    log_unreplayed_offsets(path, contents->entries);
    const Status kept = drop_journal(pass.files, path, /*keep_aside=*/true);
    return kept ? Result<void, std::string>() : std::unexpected(sentence(path, kept.error()));
  }
  if (file.damaged) {
    log_error(
        "The commit journal {0} is damaged. {2} readable entries are replayed, and after that it is kept as {0}{1}. "
        "After a power loss, acknowledged records may be missing and their offsets may be used again; check the disk",
        path, kUnreplayedSuffix, contents->entries.size());
  }
  std::map<uint64_t, uint64_t> first_sequences;
  for (const JournalEntry& entry : contents->entries) {
    const JournalTarget& target = entry.target;
    const uint64_t key = journal_key(target.topic_id, target.directory_name);
    Partition& partition = pass.partitions[key];
    partition.topic_id = target.topic_id;
    partition.name = target.directory_name;
    partition.entries.push_back({target.segment_base, target.position, entry.base_offset, entry.next_offset,
                                 std::vector<uint8_t>(entry.batches.begin(), entry.batches.end())});
    uint64_t& first = first_sequences.try_emplace(key, entry.sequence).first->second;
    first = std::min(first, entry.sequence);
  }
  for (const auto& [key, sequence] : first_sequences) file.control.kept.push_back({key, sequence});
  pass.journals.push_back(std::move(file));
  return {};
}

// Returns whether the partition's entries need nothing more than the sync of `pass.segments`.
bool JournalReplay::restore(Pass& pass, Partition& partition) {
  std::ranges::sort(partition.entries, {}, &JournaledBatches::base_offset);
  const auto holds_partition = [&](const std::string& log_directory) {
    return belongs_to_topic(pass.files, log_directory + "/" + partition.name, partition.topic_id);
  };
  const std::vector<std::string>& all = pass.context.log_directories;
  const bool at_home = holds_partition(pass.directory);
  const auto moved = at_home ? all.end() : std::ranges::find_if(all, holds_partition);
  RestoreOutcome outcome{.kind = RestoreOutcome::Kind::kDamaged};
  const std::string directory = (moved != all.end() ? *moved : pass.directory) + "/" + partition.name;
  if (at_home || moved != all.end()) outcome = restore_entries(pass.files, directory, partition.entries);
  std::ranges::move(outcome.paths, std::back_inserter(pass.segments));
  pass.missing_bytes += outcome.missing_bytes;
  const auto rest = std::span(partition.entries).subspan(outcome.done);
  if (outcome.kind == RestoreOutcome::Kind::kSuperseded) {
    return give_up_entries(pass.files, directory, rest, kSupersededReason).has_value();
  }
  // The log was synced up to its first entry when that was written, and the sync of this pass covers the restored ones.
  const int64_t synced = outcome.done > 0 ? partition.entries[outcome.done - 1].next_offset : rest.front().base_offset;
  const auto index = parse_number<int32_t>(std::string_view(partition.name).substr(partition.name.rfind('-') + 1));
  if (index) pass.marks.push_back({partition.topic_id, *index, synced});
  if (rest.empty()) return true;
  // The partition is there, so metadata that lacks its topic may be incomplete.
  if (outcome.kind == RestoreOutcome::Kind::kFailed) return false;
  return pass.context.topic_exists ? !pass.context.topic_exists(partition.topic_id) : !pass.files.exists(directory);
}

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
  Pass pass{.files = files, .directory = directory, .context = context};
  for (const DirectoryEntry& entry : *names) {
    if (entry.is_directory || !is_journal_file(entry.name)) continue;
    if (auto read = read_journal(pass, directory + "/" + entry.name); !read) return read;
  }
  const size_t found = pass.partitions.size();
  for (auto each = pass.partitions.begin(); each != pass.partitions.end();) {
    each = restore(pass, each->second) ? pass.partitions.erase(each) : std::next(each);
  }
  if (Status synced = pass.segments.empty() ? Status() : files.sync_paths(pass.segments); !synced) {
    write_replay_marks(files, directory, {{.topic_id = {}, .partition = -1}});  // See DurableMark::tells_failed_sync.
    return std::unexpected(fmt::format("{}: cannot sync the records that were replayed from the commit journal: {}",
                                       directory, to_string(synced.error())));
  }
  if (!pass.marks.empty()) write_replay_marks(files, directory, pass.marks);
  for (File& file : pass.journals) {
    const Status retired = retire(files, file, pass.partitions);
    if (!retired) return std::unexpected(sentence(file.path, retired.error()));
    if (!file.control.kept.empty()) files_.push_back(std::move(file));
  }
  if (found > 0) {
    log_info("Replayed the commit journals of {}: {} partitions, {} bytes restored, {} partitions postponed", directory,
             found, pass.missing_bytes, pass.partitions.size());
  }
  for (auto& [key, partition] : pass.partitions) {
    // The partition has entries in the journals of two directories if it was moved between them.
    const auto [known, added] = waiting_.try_emplace(key, std::move(partition));
    if (added) continue;
    std::ranges::move(pass.partitions[key].entries, std::back_inserter(known->second.entries));
    std::ranges::sort(known->second.entries, {}, &JournaledBatches::base_offset);
  }
  return {};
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
  const RestoreOutcome outcome = restore_entries(files, directory, partition.entries);
  if (outcome.kind == RestoreOutcome::Kind::kFailed) return failed(outcome.error);
  const auto rest = std::span(partition.entries).subspan(outcome.done);
  const bool superseded = outcome.kind == RestoreOutcome::Kind::kSuperseded;
  if (!rest.empty() && !superseded && !accept_loss) {
    return std::unexpected(Fault{
        fmt::format("{0}: the commit journal holds offsets {1} to {2}, but records before them are missing or damaged. "
                    "Put readable files in place, for example from a copy, or stop the broker and run 'pelton-cli log "
                    "repair {0}', which keeps these records. To continue without them, create "
                    "the empty file {0}/{3}; the batches are then kept in files named *{4}",
                    directory, rest.front().base_offset, rest.back().next_offset - 1, kAcceptLossMarker, kCutSuffix),
        {EBADMSG}});
  }
  const int64_t end = superseded ? 0 : partition.entries.back().next_offset;
  Status done = files.sync_paths(outcome.paths);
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
