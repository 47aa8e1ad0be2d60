#include "storage/file/lookup_files.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "reactor/base/check.h"
#include "storage/file/open_file.h"

namespace pelton::storage {

const MissingPiece* LookupFiles::known(const MissingPiece& piece) const {
  if (scope_->known_ == nullptr) return nullptr;
  auto found = std::ranges::find_if(*scope_->known_, [&](const MissingPiece& it) { return it.same_place(piece); });
  return found == scope_->known_->end() ? nullptr : &*found;
}

size_t LookupFiles::name_of(FileFd file) const {
  auto last = std::find_if(opened_.rbegin(), opened_.rend(), [&](const Opened& it) { return it.file == file; });
  return last == opened_.rend() ? 0 : last->name;
}

void LookupFiles::await_work(const std::string& queue) {
  if (scope_ != nullptr && !scope_->missing_) scope_->missing_ = MissingPiece{.path = queue, .is_work = true};
}

bool LookupFiles::gives_up_instead_of_waiting() {
  if (scope_ == nullptr || scope_->waits_) return false;
  await_work({});
  return true;
}

void LookupFiles::follow_rename(const std::string& path, std::string from, std::string to) {
  renames_[path] = {.from = std::move(from), .to = std::move(to)};
}

const LookupFiles::Rename* LookupFiles::rename_of(const std::string& path) const {
  if (renames_.empty()) return nullptr;
  auto found = renames_.find(path);
  return found == renames_.end() ? nullptr : &found->second;
}

// A file that is being renamed is never created, because that could bring back its old name.
Result<FileFd> LookupFiles::open(const std::string& path, OpenMode mode) {
  const Rename* rename = rename_of(path);
  if (rename == nullptr) return open_name(path, mode);
  if (mode == OpenMode::kCreate) mode = OpenMode::kReadWrite;
  Result<FileFd> file = open_name(rename->from, mode);
  return !file && file.error().code == ENOENT ? open_name(rename->to, mode) : file;
}

Result<FileFd> LookupFiles::open_name(const std::string& path, OpenMode mode) {
  if (scope_ != nullptr && scope_->missing_) return sys_error(EAGAIN);  // the lookup is given up
  Result<FileFd> file = scope_ == nullptr ? files_.open(path, mode) : open_at_once(path, mode);
  if (!file) return file;
  if (scope_ != nullptr) opened_.push_back({*file, std::hash<std::string>{}(path)});
  unsynced_.note_opened(path, mode);
  return file;
}

Status LookupFiles::rename(const std::string& from, const std::string& to) {
  Status renamed = files_.rename(from, to);
  if (renamed) unsynced_.note_renamed(from, to);
  return renamed;
}

Status LookupFiles::unlink(const std::string& path) {
  Status unlinked = files_.unlink(path);
  if (unlinked) unsynced_.note_unlinked(path);
  return unlinked;
}

Status LookupFiles::sync(FileFd fd) {
  Status synced = files_.sync(fd);
  if (!synced) ++failed_syncs_;
  return synced;
}

Status LookupFiles::sync_directory(const std::string& path) {
  Status synced = files_.sync_directory(path);
  if (!synced && is_fsync_error(synced.error())) ++failed_syncs_;
  return synced;
}

Result<FileFd> LookupFiles::open_at_once(const std::string& path, OpenMode mode) {
  int64_t file = io_.try_open(path, mode);
  if (file >= 0) return static_cast<FileFd>(file);
  if (file != -EAGAIN) return sys_error(static_cast<int>(-file));
  MissingPiece inode{.path = path};
  if (known(inode)) return files_.open(path, mode);
  scope_->missing_ = std::move(inode);
  return sys_error(EAGAIN);
}

// What can be opened has its inode in memory.
bool LookupFiles::in_memory(const std::string& path) {
  if (scope_ == nullptr) return true;
  if (Result<FileFd> file = open(path, OpenMode::kRead)) close(*file);
  return !scope_->missing_;
}

Result<int64_t> LookupFiles::modified_ms(const std::string& path) {
  if (!in_memory(path)) return sys_error(EAGAIN);
  const Rename* rename = rename_of(path);
  Result<int64_t> modified = files_.modified_ms(rename != nullptr ? rename->from : path);
  return rename != nullptr && !modified ? files_.modified_ms(rename->to) : modified;
}

bool LookupFiles::exists(const std::string& path) { return in_memory(path) && files_.exists(path); }

void LookupFiles::set_tail(FileFd fd, const FileTail* tail) {
  if (tail != nullptr) {
    tails_[fd] = tail;
  } else {
    tails_.erase(fd);
  }
}

const FileTail* LookupFiles::tail_of(FileFd fd) const {
  const auto found = tails_.find(fd);
  return found != tails_.end() ? found->second : nullptr;
}

Status LookupFiles::load(FileFd fd, uint64_t position, uint64_t length) {
  if (const FileTail* tail = tail_of(fd)) length = tail->bytes_in_file(position, length);
  return scope_ == nullptr && length > 0 ? files_.load(fd, position, length) : Status();
}

Result<size_t> LookupFiles::pread(FileFd fd, MutableBytes into, uint64_t position) {
  const FileTail* tail = tail_of(fd);
  if (tail == nullptr) return read_file_part(fd, into, position);
  const size_t in_file = tail->bytes_in_file(position, into.size());
  const Result<size_t> got = in_file > 0 ? read_file_part(fd, into.first(in_file), position) : 0;
  return got == in_file ? in_file + tail->read(position, into) : got;
}

Result<size_t> LookupFiles::read_file_part(FileFd fd, MutableBytes into, uint64_t position) {
  if (scope_ == nullptr) return files_.pread(fd, into, position);
  if (scope_->missing_) return sys_error(EAGAIN);  // the lookup is given up
  int64_t got = io_.try_read(fd, into, position);
  if (got >= 0) return static_cast<size_t>(got);
  // EOPNOTSUPP: the file system cannot say whether it would wait, and the kernel does not vouch for the range either.
  MissingPiece piece{.file = fd,
                     .name = name_of(fd),
                     .file_size = files_.size(fd).value_or(0),
                     .position = position,
                     .length = into.size(),
                     .untold = got == -EOPNOTSUPP};
  if (const MissingPiece* brought = known(piece))
    return brought->error != 0 ? sys_error(brought->error) : files_.pread(fd, into, position);
  scope_->missing_ = piece;
  missed_.insert(fd);
  auto lent = std::ranges::find(lent_, fd, &Lent::file);
  if (lent == lent_.end()) lent = lent_.insert(lent, {fd, 0, false});
  ++lent->readers;
  return sys_error(EAGAIN);
}

void LookupFiles::close(FileFd fd) {
  missed_.erase(fd);
  auto lent = std::ranges::find(lent_, fd, &Lent::file);
  if (lent == lent_.end()) return files_.close(fd);
  lent->closed = true;
}

void LookupFiles::give_back(FileFd fd) {
  auto lent = std::ranges::find(lent_, fd, &Lent::file);
  CHECK(lent != lent_.end(), "only what was lent is given back");
  if (--lent->readers > 0) return;
  bool closed = lent->closed;
  bool off_shard = lent->maybe_unlinked;
  lent_.erase(lent);
  if (closed && off_shard) close_off_shard(fd);
  if (closed && !off_shard) files_.close(fd);
}

void LookupFiles::close_off_shard(FileFd fd) {
  auto lent = std::ranges::find(lent_, fd, &Lent::file);
  if (lent != lent_.end()) {
    lent->closed = lent->maybe_unlinked = true;
    return;
  }
  // The file is closed when the job is destroyed.
  work_.run({}, nullptr, [file = OpenFile(files_, fd)](FileSystem&) { return Status(); }, nullptr);
}

}  // namespace pelton::storage
