#include "storage/format/index_file.h"

#include <algorithm>
#include <tuple>

#include "reactor/base/check.h"
#include "storage/file/open_file.h"

namespace pelton::storage {

Bytes IndexBlockCache::find(const IndexFile& owner, uint32_t block, size_t bytes) {
  for (std::unique_ptr<Slot>& slot : slots_) {
    if (slot && slot->owner == &owner && slot->block == block && slot->bytes >= bytes) {
      slot->used = ++clock_;
      return Bytes(slot->data.data(), bytes);
    }
  }
  return {};
}

MutableBytes IndexBlockCache::make_room(const IndexFile& owner, uint32_t block, size_t bytes) {
  CHECK(bytes <= kBlockBytes);
  std::unique_ptr<Slot>* chosen = nullptr;
  for (std::unique_ptr<Slot>& slot : slots_) {
    // A shorter copy of the same block, from before the file grew, is replaced.
    bool same = slot && slot->owner == &owner && slot->block == block;
    if (!slot || same) {
      chosen = &slot;
      break;
    }
    if (chosen == nullptr || slot->used < (*chosen)->used) chosen = &slot;
  }
  if (!*chosen) *chosen = std::make_unique<Slot>();
  Slot& slot = **chosen;
  slot.owner = &owner;
  slot.block = block;
  slot.bytes = bytes;
  slot.used = ++clock_;
  return MutableBytes(slot.data.data(), bytes);
}

void IndexBlockCache::forget(const IndexFile& owner) {
  for (std::unique_ptr<Slot>& slot : slots_) {
    if (slot && slot->owner == &owner) slot->owner = nullptr;
  }
}

Status IndexFile::open(const std::string& path) {
  if (opened()) return {};
  Result<OpenFile> file = OpenFile::open(files_, path, OpenMode::kRead);
  if (!file) {
    if (file.error().code != ENOENT) return std::unexpected(file.error());
    entries_in_file_ = 0;
    missing_ = true;
    return {};
  }
  Result<uint64_t> size = files_.size(file->fd());
  if (!size) return std::unexpected(size.error());
  entries_in_file_ = static_cast<uint32_t>(std::min<uint64_t>(*size / entry_size_, INT32_MAX));
  damaged_ = *size % entry_size_ != 0;
  return {};
}

Status IndexWrite::perform(FileSystem& files) {
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  if (replaces) {
    if (Status cut = files.truncate(file->fd(), 0); !cut) return cut;
  } else if (position > 0) {
    was_short = files.size(file->fd()).value_or(position) < position;
  }
  if (!bytes.empty()) {
    iovec piece{bytes.data(), bytes.size()};
    if (Status wrote = files.pwritev(file->fd(), &piece, 1, position); !wrote) return wrote;
    // An index is checked before it is trusted, so an error costs no record.
    if (starts_writeback) std::ignore = files.start_write_back(file->fd(), position, bytes.size());
  }
  written = true;
  return {};
}

std::optional<IndexWrite> IndexFile::begin_write(std::string path, uint32_t count, bool create) {
  CHECK(opened() && !writing_);
  const auto size = static_cast<ptrdiff_t>(unwritten_bytes(count));
  if (size == 0 && !stale_ && (!create || *entries_in_file_ > 0)) return std::nullopt;
  writing_ = true;
  superseded_ = false;
  return IndexWrite{.path = std::move(path),
                    .bytes = {tail_.begin(), tail_.begin() + size},
                    .position = uint64_t{*entries_in_file_} * entry_size_,
                    .replaces = stale_};
}

void IndexFile::end_write(const IndexWrite& write) {
  writing_ = false;
  // The write may have added old entries to a file that was rebuilt meanwhile.
  if (superseded_ ? !stale_ : write.was_short) damaged_ = true;
  if (superseded_ || !write.written) return;
  *entries_in_file_ += static_cast<uint32_t>(write.bytes.size() / entry_size_);
  tail_.erase(tail_.begin(), tail_.begin() + static_cast<ptrdiff_t>(write.bytes.size()));
  if (stale_) tail_.shrink_to_fit();
  stale_ = false;
}

Status IndexFile::flush(const std::string& path, bool create) {
  std::optional<IndexWrite> write = begin_write(path, appended_, create);
  if (!write) return {};
  Status wrote = write->perform(files_);
  end_write(*write);
  return wrote;
}

void IndexFile::start_over() {
  superseded_ = true;
  cache_.forget(*this);
  tail_.clear();
  entries_in_file_ = 0;
  last_block_ = 0;
  missing_ = damaged_ = false;
  stale_ = true;
}

void IndexFile::rewritten(uint32_t entries) {
  start_over();
  stale_ = false;
  entries_in_file_ = entries;
}

Status IndexFile::cut(const std::string& path, uint64_t bytes, Bytes entries) {
  rewritten(static_cast<uint32_t>(bytes / entry_size_));
  for (; entries.size() >= entry_size_; entries = entries.subspan(entry_size_)) append(entries.data());
  Result<OpenFile> file = OpenFile::open(files_, path, OpenMode::kReadWrite);
  if (!file) {
    if (file.error().code == ENOENT) return {};
    return std::unexpected(file.error());
  }
  return files_.truncate(file->fd(), bytes);
}

IndexFile::Reader::~Reader() {
  if (fd_ >= 0) index_.files_.close(fd_);
}

const uint8_t* IndexFile::Reader::entry(uint32_t number) {
  CHECK(number < index_.entries());
  uint32_t size = index_.entry_size_;
  uint32_t in_file = *index_.entries_in_file_;
  if (number >= in_file) return index_.tail_.data() + size_t{number - in_file} * size;

  uint32_t per_block = index_.entries_per_block();
  uint32_t block = number / per_block;
  if (block_.empty() || block != block_number_) {
    block_ = load(block);
    block_number_ = block;
  }
  return block_.empty() ? nullptr : block_.data() + size_t{number % per_block} * size;
}

// Empty after an error.
Bytes IndexFile::Reader::load(uint32_t block) {
  uint32_t size = index_.entry_size_;
  uint32_t per_block = index_.entries_per_block();
  size_t bytes = size_t{std::min(per_block, *index_.entries_in_file_ - block * per_block)} * size;
  if (Bytes cached = index_.cache_.find(index_, block, bytes); !cached.empty()) return cached;

  if (fd_ < 0) {
    Result<FileFd> fd = index_.files_.open(path_, OpenMode::kRead);
    if (!fd) {
      error_ = fd.error().code == ENOENT ? SysError{EBADMSG} : fd.error();
      if (error_->code == EBADMSG) index_.damaged_ = true;
      return {};
    }
    fd_ = *fd;
  }
  MutableBytes into = index_.cache_.make_room(index_, block, bytes);
  Result<size_t> got = index_.files_.pread(fd_, into, uint64_t{block} * per_block * size);
  if (!got || *got < bytes) {
    index_.cache_.forget(index_);
    // A file that is shorter than it was is damaged; the disk has not failed.
    error_ = got ? SysError{EBADMSG} : got.error();
    if (got) index_.damaged_ = true;
    return {};
  }
  return into;
}

}  // namespace pelton::storage
