#include "storage/dir/kept_file_scan.h"

#include <cerrno>
#include <cstddef>

#include "storage/file/open_file.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kDirectoriesPerStep = 256;

Status unless_gone(SysError error) {
  return error.code == ENOENT || error.code == ENOTDIR ? Status() : std::unexpected(error);
}

Status add_file_size(FileSystem& files, const std::string& path, uint64_t& sum) {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kRead);
  if (!file) return unless_gone(file.error());
  const Result<uint64_t> bytes = files.size(file->fd());
  if (!bytes) return std::unexpected(bytes.error());
  sum += *bytes;
  return {};
}

}  // namespace

Status KeptFileScan::step(FileSystem& files) {
  if (!unvisited_) {
    Result<std::vector<DirectoryEntry>> entries = files.list(path_);
    if (!entries) return std::unexpected(entries.error());
    unvisited_ = std::move(*entries);
  }
  for (size_t visited = 0; visited < kDirectoriesPerStep && !unvisited_->empty(); ++visited) {
    if (const Status added = visit(files, unvisited_->back().name); !added) return added;
    unvisited_->pop_back();
  }
  return {};
}

Status KeptFileScan::visit(FileSystem& files, const std::string& name) {
  const bool is_stray = parse_stray_directory(name).has_value();
  if (!is_stray && !parse_partition_directory(name)) return {};
  const std::string directory = path_ + "/" + name;
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return unless_gone(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (entry.is_directory || (!is_stray && !entry.name.ends_with(kCutSuffix))) continue;
    const Status added = add_file_size(files, directory + "/" + entry.name, is_stray ? bytes_.stray : bytes_.cut);
    if (!added) return added;
  }
  return {};
}

}  // namespace pelton::storage
