#include "tools/cli/log/log_tails.h"

#include <cerrno>
#include <optional>
#include <system_error>

#include "storage/format/checkpoint.h"
#include "storage/format/journal_reader.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"

namespace pelton::cli::logs {

Outcome<> JournaledTails::read_journals(const std::filesystem::path& directory) {
  for (const DirectoryEntry& each : files().list(directory).value_or(std::vector<DirectoryEntry>())) {
    if (!storage::is_journal_file(each.name)) continue;
    Result<storage::JournalReader> reader = storage::JournalReader::open(files(), directory / each.name);
    const auto add = [this](const storage::JournalEntry& entry) {
      const std::string path = std::string(entry.target.directory_name) + "/" +
                               storage::segment_file_name(entry.target.segment_base, storage::kLogSuffix);
      entries_[{entry.target.topic_id, path}].insert_or_assign(entry.target.position,
                                                               storage::JournaledBatches::of(entry));
    };
    const Status read = reader ? reader->for_each_entry(add) : std::unexpected(reader.error());
    // A running broker may remove the file or overwrite its rounds meanwhile.
    if (!read && read.error().code != ENOENT && read.error().code != EIO) {
      return file_error(directory / each.name, read.error());
    }
  }
  return {};
}

Outcome<std::vector<const storage::JournaledBatches*>> JournaledTails::entries_of(const std::string& segment) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::absolute(segment, error).lexically_normal();
  const std::filesystem::path partition = path.parent_path();
  if (!std::exchange(has_read_, true)) {
    if (Outcome<> read = read_journals(partition.parent_path()); !read) return std::unexpected(read.error());
  }
  std::vector<const storage::JournaledBatches*> found;
  if (entries_.empty()) return found;
  const std::optional<Uuid> topic_id = storage::parse_partition_metadata(
      read_file(files(), partition / storage::kPartitionMetadata, storage::kMaxSmallFileBytes).value_or(""));
  const auto entries = entries_.find({topic_id.value_or(Uuid()), partition.filename() / path.filename()});
  if (entries == entries_.end()) return found;
  for (const auto& [position, batches] : entries->second) found.push_back(&batches);
  return found;
}

}  // namespace pelton::cli::logs
