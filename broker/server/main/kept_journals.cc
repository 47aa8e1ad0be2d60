#include "broker/server/main/kept_journals.h"

#include <fmt/format.h>

#include <cstddef>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "broker/core/common/shutdown_progress.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/format/journal_file.h"
#include "storage/format/journal_reader.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxNamedJournalPartitions = 5;

// An unreadable journal adds no name. The next startup reports that error.
void add_journaled_partitions(FileSystem& files, const std::string& path, std::set<std::string>& partitions) {
  Result<storage::JournalReader> reader = storage::JournalReader::open(files, path);
  if (!reader) return;
  std::ignore = reader->for_each_entry(
      [&](const storage::JournalEntry& entry) { partitions.emplace(entry.target.directory_name); });
}

std::string describe_journaled_partitions(const std::set<std::string>& partitions) {
  std::string text;
  size_t named = 0;
  for (const std::string& name : partitions) {
    if (named == kMaxNamedJournalPartitions) return fmt::format("{} and {} more", text, partitions.size() - named);
    text += fmt::format("{}{}", named++ == 0 ? " with records of " : ", ", printable(name));
  }
  return text;
}

void warn_about_journals_in(FileSystem& files, const std::string& directory) {
  bool has_journal = false;
  std::set<std::string> partitions;
  for (const DirectoryEntry& entry : files.list(directory).value_or(std::vector<DirectoryEntry>())) {
    if (entry.is_directory || !storage::is_journal_file(entry.name)) continue;
    has_journal = true;
    add_journaled_partitions(files, directory + "/" + entry.name, partitions);
  }
  if (!has_journal) return;
  log_warn(
      "The log directory {0} keeps a commit journal{1}. Do not delete it. An earlier release may refuse the directory, "
      "and Apache Kafka ignores the journal. Before you run either, start this release, bring its offline "
      "partitions online and stop it again, or run this release's 'pelton-cli log repair {0} --execute'",
      directory, describe_journaled_partitions(partitions));
}

}  // namespace

void warn_about_kept_journals(FileSystem& files, const storage::LogDirs& directories) {
  const ShutdownProgress::BlockingWork work(ShutdownProgress::of_process());
  for (const storage::LogDir* directory : directories.online()) warn_about_journals_in(files, directory->path());
  // A failed disk may never respond, so it is not read.
  for (const storage::LogDirs::Place& place : directories.places()) {
    if (place.online()) continue;
    log_warn(
        "The log directory {} is offline, so it may keep a commit journal. Do not delete it. Before you run an earlier "
        "release or Apache Kafka, fix the cause, start this release and stop it again",
        place.path);
  }
}

}  // namespace pelton::broker
