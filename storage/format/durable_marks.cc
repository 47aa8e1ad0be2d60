#include "storage/format/durable_marks.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr size_t kPartitionAt = 16;
constexpr size_t kOffsetAt = 20;
constexpr size_t kCrcAt = 28;
constexpr size_t kMaxFileBytes = size_t{256} << 20;

uint32_t checksum(const uint8_t* slot) { return proto::crc32c(Bytes(slot, kCrcAt)); }

}  // namespace

Result<std::unique_ptr<DurableMarks>> DurableMarks::create(FileSystem& files, const std::string& path) {
  Result<FileFd> file = files.open(path, OpenMode::kCreateNew);
  if (!file) return std::unexpected(file.error());
  return std::unique_ptr<DurableMarks>(new DurableMarks(files, *file, path));
}

DurableMarks::~DurableMarks() { files_.close(file_); }

DurableMarks::Slot DurableMarks::add(const DurableMark& mark) {
  Slot slot = reserve(mark);
  flush();
  return slot;
}

DurableMarks::Slot DurableMarks::reserve(const DurableMark& mark) {
  Slot slot;
  if (free_.empty()) {
    slot = static_cast<Slot>(table_.size() / kSlotBytes);
    table_.resize(table_.size() + kSlotBytes);
    block_changed_.resize(slot / kBlockSlots + 1);
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  uint8_t* at = table_.data() + slot * kSlotBytes;
  std::memcpy(at, mark.topic_id.bytes.data(), mark.topic_id.bytes.size());
  store_be<int32_t>(at + kPartitionAt, mark.partition);
  store_offset(slot, mark.offset);
  return slot;
}

void DurableMarks::set(Slot slot, int64_t offset) {
  if (load_be<int64_t>(table_.data() + slot * kSlotBytes + kOffsetAt) != offset) store_offset(slot, offset);
}

void DurableMarks::store_offset(Slot slot, int64_t offset) {
  uint8_t* at = table_.data() + slot * kSlotBytes;
  store_be<int64_t>(at + kOffsetAt, offset);
  store_be<uint32_t>(at + kCrcAt, checksum(at));
  note_changed(slot / kBlockSlots);
}

DurableMarks::SlotWrite DurableMarks::slot_write(Slot slot) const {
  const uint8_t* at = table_.data() + slot * kSlotBytes;
  return {path_, slot * kSlotBytes, {at, at + kSlotBytes}};
}

Status DurableMarks::SlotWrite::perform(FileSystem& files) const {
  const Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kReadWrite);
  if (!file) return file.error().code == ENOENT ? Status() : std::unexpected(file.error());
  const iovec piece{const_cast<uint8_t*>(bytes.data()), bytes.size()};
  return files.pwritev(file->fd(), &piece, 1, position);
}

void DurableMarks::note_changed(uint32_t block) {
  if (block_changed_[block]) return;
  block_changed_[block] = true;
  changed_.push_back(block);
}

void DurableMarks::note_failed_sync() {
  if (std::exchange(sync_failed_, true)) return;
  // The slot is new, so that no background write in flight can overwrite it.
  std::vector<Slot> reusable = std::exchange(free_, {});
  add({Uuid{}, -1, 0});
  free_ = std::move(reusable);
}

void DurableMarks::flush() {
  if (changed_.empty()) return;
  overtaken_ = writing();
  std::sort(changed_.begin(), changed_.end());
  size_t done = 0;
  while (done < changed_.size()) {
    size_t end = done + 1;
    while (end < changed_.size() && changed_[end] == changed_[end - 1] + 1) ++end;
    if (!write(changed_[done], changed_[end - 1] + 1)) break;
    for (; done < end; ++done) block_changed_[changed_[done]] = false;
  }
  changed_.erase(changed_.begin(), changed_.begin() + static_cast<ptrdiff_t>(done));
}

void DurableMarks::flush_in_background(Io& io) {
  if (changed_.empty() || writing()) return;
  // One write covers the changed blocks and those between them.
  first_copied_ = std::ranges::min(changed_);
  end_copied_ = std::ranges::max(changed_) + 1;
  for (uint32_t block : changed_) block_changed_[block] = false;
  changed_.clear();
  size_t begin = first_copied_ * kBlockSlots * kSlotBytes;
  size_t end = std::min(end_copied_ * kBlockSlots * kSlotBytes, table_.size());
  copy_.assign(table_.data() + begin, table_.data() + end);
  piece_ = {copy_.data(), copy_.size()};
  write_.pieces = &piece_;
  write_.count = 1;
  io_ = &io;
  ++background_writes_;
  io.write(file_, begin, write_);
}

void DurableMarks::on_written(int32_t result) {
  Io& io = *std::exchange(io_, nullptr);
  bool complete = std::cmp_equal(result, copy_.size());
  if (std::exchange(overtaken_, false) || !complete) {
    for (uint32_t block = first_copied_; block < end_copied_; ++block) note_changed(block);
  }
  if (complete) flush_in_background(io);
}

Status DurableMarks::write(size_t first_block, size_t end_block) {
  constexpr size_t kBlockBytes = kBlockSlots * kSlotBytes;
  size_t begin = first_block * kBlockBytes;
  size_t end = std::min(end_block * kBlockBytes, table_.size());
  iovec piece{table_.data() + begin, end - begin};
  return files_.pwritev(file_, &piece, 1, begin);
}

Result<std::vector<DurableMark>> DurableMarks::read(FileSystem& files, const std::string& path) {
  std::vector<DurableMark> marks;
  Result<std::string> text = read_file(files, path, kMaxFileBytes);
  if (!text) return std::unexpected(text.error());
  Bytes bytes = as_bytes(*text);
  for (; bytes.size() >= kSlotBytes; bytes = bytes.subspan(kSlotBytes)) {
    if (load_be<uint32_t>(bytes.data() + kCrcAt) != checksum(bytes.data())) continue;
    DurableMark mark;
    std::memcpy(mark.topic_id.bytes.data(), bytes.data(), mark.topic_id.bytes.size());
    mark.partition = load_be<int32_t>(bytes.data() + kPartitionAt);
    mark.offset = load_be<int64_t>(bytes.data() + kOffsetAt);
    marks.push_back(mark);
  }
  return marks;
}

}  // namespace pelton::storage
