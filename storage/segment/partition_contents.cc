#include "storage/segment/partition_contents.h"

#include <algorithm>
#include <cerrno>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

bool holds_records(FileSystem& files, const std::string& partition) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(partition);
  if (!entries) return entries.error().code != ENOENT;
  return std::ranges::any_of(*entries, [&](const DirectoryEntry& entry) {
    if (!is_partition_file(entry.name) || !entry.name.ends_with(kLogSuffix)) return false;
    const Result<OpenFile> file = OpenFile::open(files, partition + "/" + entry.name, OpenMode::kRead);
    return !file || files.size(file->fd()).value_or(1) > 0;
  });
}

Uuid stored_topic_id(FileSystem& files, const std::string& partition) {
  const Result<std::string> text = read_file(files, partition + "/" + kPartitionMetadata, kMaxSmallFileBytes);
  return text ? parse_partition_metadata(*text).value_or(Uuid{}) : Uuid{};
}

}  // namespace pelton::storage
