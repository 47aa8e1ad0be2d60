#include "tools/cli/log/log_backup.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <tuple>

#include "storage/format/checkpoint.h"
#include "storage/format/meta_properties.h"
#include "storage/format/own_files.h"
#include "storage/segment/kept_files.h"

namespace pelton::cli::logs {
namespace {

using FileStatus = struct stat;

std::string parent_of(const std::string& path) { return path.substr(0, path.rfind('/') + 1); }

std::optional<FileStatus> status_of(const std::string& path) {
  FileStatus status{};
  return ::stat(path.c_str(), &status) == 0 ? std::optional(status) : std::nullopt;
}

// The directory itself is the last choice, because a volume often belongs to root although its files do not.
std::optional<FileStatus> status_of_neighbor(const std::string& path) {
  const std::string parent = parent_of(path);
  std::optional<FileStatus> first;
  for (const char* name : {storage::kMetaPropertiesFile, storage::kPartitionMetadata, "../meta.properties"}) {
    const std::optional<FileStatus> status = status_of(parent + name);
    // A replay that root has run may just have created partition.metadata.
    if (status && status->st_uid != 0) return status;
    if (!first) first = status;
  }
  return first ? first : status_of(parent + ".");
}

Status take_owner_and_mode(FileFd file, const FileStatus& model) {
  // Only root may give a file away. Other users keep the group if they belong to it.
  const bool root = ::geteuid() == 0;
  if (::fchown(file, root ? model.st_uid : ::geteuid(), model.st_gid) != 0 && root) return last_sys_error();
  return ::fchmod(file, model.st_mode & DEFFILEMODE) == 0 ? Status() : last_sys_error();
}

Outcome<> sync_parent(const std::string& path) {
  const Status synced = files().sync_directory(parent_of(path));
  return synced ? Outcome<>() : file_error(parent_of(path), synced.error());
}

Outcome<> write_temporary(const std::string& path, SegmentBytes& contents, const std::optional<FileStatus>& model) {
  // An exclusive creation does not follow a symbolic link that has this name.
  std::ignore = files().unlink(path);
  const Result<storage::OpenFile> file = storage::OpenFile::open(files(), path, OpenMode::kCreateNew);
  if (!file) return file_error(path, file.error());
  Status done = model ? take_owner_and_mode(file->fd(), *model) : Status();
  for (uint64_t position = 0; done && position < contents.size() && contents.status();) {
    const Bytes part =
        contents.read(position, std::min<uint64_t>(contents.size() - position, SegmentBytes::kWindowBytes));
    const iovec piece{const_cast<uint8_t*>(part.data()), part.size()};
    if (!part.empty()) done = files().pwritev(file->fd(), &piece, 1, position);
    position += part.size();
  }
  // Unlike fdatasync, fsync also covers the owner.
  if (done && ::fsync(file->fd()) != 0) done = last_sys_error();
  return done ? contents.status() : file_error(path, done.error());
}

Outcome<> install(const std::string& path, SegmentBytes& contents, const std::optional<FileStatus>& model) {
  const std::string temporary = path + ".tmp";
  if (Outcome<> wrote = write_temporary(temporary, contents, model); !wrote) {
    std::ignore = files().unlink(temporary);
    return wrote;
  }
  const Status renamed = files().rename(temporary, path);
  return renamed ? sync_parent(path) : file_error(path, renamed.error());
}

}  // namespace

Outcome<std::string> back_up(const std::string& path, BackupKind kind) {
  const std::optional<FileStatus> original = status_of(path);
  if (!original) return errno == ENOENT ? Outcome<std::string>() : file_error(path, {errno});
  std::string backup;
  std::optional<FileStatus> earlier;
  for (int number = 1; backup.empty() || (earlier && earlier->st_ino != original->st_ino); ++number) {
    backup = fmt::format("{}.before-repair-{}{}", path, number, storage::kCutSuffix);
    earlier = status_of(backup);
  }
  // The link of an interrupted repair is used again. A copy replaces it if the file is going to change in place.
  Outcome<> done;
  if (kind == BackupKind::kLink &&
      (earlier || ::linkat(AT_FDCWD, path.c_str(), AT_FDCWD, backup.c_str(), AT_SYMLINK_FOLLOW) == 0)) {
    const Status synced = sync_path(files(), {backup});
    done = synced ? sync_parent(backup) : file_error(backup, synced.error());
  } else {
    Outcome<SegmentBytes> contents = SegmentBytes::open(path);
    done = contents ? install(backup, *contents, original) : std::unexpected(contents.error());
  }
  if (!done) return std::unexpected(done.error());
  return backup;
}

Outcome<> replace_file(const std::string& path, SegmentBytes& contents) {
  const std::optional<FileStatus> old = status_of(path);
  return install(path, contents, old ? old : status_of_neighbor(path));
}

Outcome<> replace_file(const std::string& path, const std::string& contents) {
  Outcome<SegmentBytes> bytes = SegmentBytes::open({});
  bytes->apply({{0, 0, {contents.begin(), contents.end()}}});
  return replace_file(path, *bytes);
}

Outcome<> remove_file(const std::string& path) {
  const Status removed = files().unlink(path);
  return removed || removed.error().code == ENOENT ? sync_parent(path) : file_error(path, removed.error());
}

Outcome<> give_to_owner(const std::string& path) {
  const std::optional<FileStatus> model = status_of_neighbor(path);
  FileStatus status{};
  if (::geteuid() != 0 || !model || ::lstat(path.c_str(), &status) != 0) return {};
  const bool has_one_name = S_ISDIR(status.st_mode) || (S_ISREG(status.st_mode) && status.st_nlink == 1);
  if (status.st_uid != 0 || !has_one_name) return {};
  return ::lchown(path.c_str(), model->st_uid, model->st_gid) == 0 ? Outcome<>() : file_error(path, {errno});
}

}  // namespace pelton::cli::logs
