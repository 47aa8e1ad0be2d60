#include "storage/journal/begun_log.h"

#include <algorithm>
#include <cerrno>
#include <optional>

#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/segment/partition_contents.h"

namespace pelton::storage {
namespace {

// A repair of the file system can leave a file in the place of a directory, or the reverse.
bool shows_no_metadata(SysError error) {
  return error.code == ENOENT || error.code == EFBIG || error.code == ENOTDIR || error.code == EISDIR;
}

Status set_directory_aside(FileSystem& files, const std::string& directory, Uuid unique) {
  const std::string parent = directory_part(directory) + "/";
  const std::optional<TopicPartition> id = parse_partition_directory(directory.substr(parent.size()));
  if (!id) return sys_error(EINVAL);
  const bool has_records = holds_records(files, directory);
  std::ranges::reverse(unique.bytes);  // The topic ID itself names the old copy of a refill.
  std::string path;
  do {
    store_be(unique.bytes.data(), load_be<uint32_t>(unique.bytes.data()) + 1);
    path = parent + (has_records ? stray_directory_name(*id, unique) : deleted_directory_name(*id, unique));
  } while (files.exists(path));
  const Status renamed = files.rename(directory, path);
  if (renamed && has_records) {
    log_warn(
        "{} has no partition.metadata with its topic's ID, which a power loss soon after the topic's creation can "
        "cause. It is rebuilt from the commit journal. Keep the original as {} until the partition is online",
        printable(directory), printable(path));
  }
  return renamed;
}

}  // namespace

Result<std::vector<SyncPath>> restore_begun_log(FileSystem& files, const std::string& directory, Uuid topic_id) {
  const std::string metadata = directory + "/" + kPartitionMetadata;
  const Result<std::string> stored = read_file(files, metadata, kMaxSmallFileBytes);
  if (!stored && !shows_no_metadata(stored.error())) return std::unexpected(stored.error());
  const bool intact = stored && parse_partition_metadata(*stored) == topic_id;
  Status done = !intact && files.exists(directory) ? set_directory_aside(files, directory, topic_id) : Status();
  if (done && !intact) done = files.make_directory(directory);
  if (!done) return std::unexpected(done.error());
  // An intact file is written too. After a failed sync it may be in a page that is clean but not on the disk.
  std::string text = intact ? *stored : format_partition_metadata(topic_id);
  const Result<OpenFile> file = OpenFile::open(files, metadata, OpenMode::kCreate);
  const iovec piece{text.data(), text.size()};
  done = file ? files.pwritev(file->fd(), &piece, 1, 0) : std::unexpected(file.error());
  if (!done) return std::unexpected(done.error());
  return std::vector<SyncPath>{{.path = metadata},
                               {.path = directory, .is_directory = true},
                               {.path = directory_part(directory), .is_directory = true}};
}

}  // namespace pelton::storage
