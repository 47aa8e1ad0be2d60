#include "tests/sim/world/sim_disk.h"

#include <algorithm>
#include <climits>
#include <cstdio>
#include <set>
#include <utility>

#include "reactor/base/check.h"

namespace pelton::sim {
namespace {

// What the start-up's and shutdown's own syncs take.
constexpr uint64_t kBlockingSyncNs = 50 * kMicro;
// This share of the power losses keeps every name and no unsynced byte.
constexpr double kOnlyNamesChance = 0.25;

// These files are replaced without a sync (docs/design/recovery.md#replacing-a-file).
bool is_rebuilt_from_batches(const std::string& name) {
  return name == "leader-epoch-checkpoint" || name.ends_with(".txnindex");
}

std::vector<std::string> parts_of(const std::string& path) {
  std::vector<std::string> parts;
  for (size_t at = 0; at < path.size();) {
    size_t slash = std::min(path.find('/', at), path.size());
    if (slash > at) parts.push_back(path.substr(at, slash - at));
    at = slash + 1;
  }
  return parts;
}

std::string joined(const iovec* pieces, int count) {
  std::string bytes;
  for (int i = 0; i < count; ++i) bytes.append(static_cast<const char*>(pieces[i].iov_base), pieces[i].iov_len);
  return bytes;
}

bool is_all_zeros(const std::string& bytes) { return bytes.find_first_not_of('\0') == std::string::npos; }

bool is_aligned(const void* memory, uint64_t length, uint64_t position) {
  return (reinterpret_cast<uintptr_t>(memory) | length | position) % kDirectAlignment == 0;
}

}  // namespace

SimDisk::SimDisk(World& world) : world_(world), root_(std::make_shared<SimFile>(0, true)) {}

Status SimDisk::begin_change() {
  if (lost_power()) return sys_error(EIO);
  ++operations_;
  if (changes_left_) --*changes_left_;
  if (!world_.chance(faults.write_error)) return {};
  ++io_errors_;
  world_.count(Fault::kWriteError);
  world_.trace("write failed");
  return sys_error(EIO);
}

bool SimDisk::read_fails() {
  if (!world_.chance(faults.read_error)) return false;
  ++io_errors_;
  world_.count(Fault::kReadError);
  world_.trace("read failed");
  return true;
}

uint64_t SimDisk::take_space(uint64_t bytes) {
  if (!space_ || *space_ >= bytes) {
    if (space_) *space_ -= bytes;
    return bytes;
  }
  ++refusals_;
  world_.count(Fault::kNoSpace);
  world_.trace("no space", bytes, *space_);
  return std::exchange(*space_, 0);
}

void SimDisk::give_space_back(uint64_t bytes) {
  if (space_) *space_ += bytes;
}

Status SimDisk::begin_file() {
  if (Status begun = begin_change(); !begun) return begun;
  return take_space(kBlock) == kBlock ? Status() : sys_error(ENOSPC);
}

SimDisk::FilePtr SimDisk::make_file(bool is_directory) {
  auto file = std::make_shared<SimFile>(next_file_++, is_directory);
  file->modified_ms = world_.wall_ms();
  return file;
}

// The trace identifies files by number. This line is only printed, and does not change the trace's hash.
void SimDisk::print_name(const SimFile& file, const std::string& path) const {
  if (!world_.prints_trace()) return;
  std::printf("%12s file %llu is %s\n", "", static_cast<unsigned long long>(file.id()), path.c_str());
}

Result<SimDisk::Place> SimDisk::find(const std::string& path) const {
  std::vector<std::string> parts = parts_of(path);
  Place place{root_, "", root_};
  for (const std::string& part : parts) {
    if (place.file == nullptr) return sys_error(ENOENT);
    if (!place.file->is_directory()) return sys_error(ENOTDIR);
    place.directory = place.file;
    place.name = part;
    auto found = place.directory->entries.find(part);
    place.file = found == place.directory->entries.end() ? nullptr : found->second;
  }
  return place;
}

// ---------------------------------------------------------------- descriptors

FileFd SimDisk::open_file(const FilePtr& file) {
  FileFd fd = next_fd_++;
  uint64_t known = file->error_told ? file->errors : file->errors - 1;
  open_[fd] = {file, std::make_shared<Told>(Told{known})};
  return fd;
}

std::shared_ptr<SimFile> SimDisk::file(FileFd fd) {
  auto found = open_.find(fd);
  CHECK(found != open_.end(), "a descriptor that is not open");
  return found->second.file;
}

Result<FileFd> SimDisk::open(const std::string& path, OpenMode mode) {
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (mode == OpenMode::kTemporary && place->file != nullptr) {
    if (!place->file->is_directory()) return sys_error(ENOTDIR);
    if (Status begun = begin_file(); !begun) return std::unexpected(begun.error());
    return open_file(make_file(false));
  }
  if (mode == OpenMode::kCreatePrivate) mode = OpenMode::kCreateNew;
  bool creates = mode == OpenMode::kCreate || mode == OpenMode::kCreateNew;
  if (place->file != nullptr) {
    if (mode == OpenMode::kCreateNew) return sys_error(EEXIST);
    bool wants_directory = mode == OpenMode::kDirectory;
    if (place->file->is_directory() != wants_directory)
      return sys_error(wants_directory ? ENOTDIR : EISDIR);
    if (mode == OpenMode::kDurableWrite && faults.no_direct_io) {
      world_.count(Fault::kNoDirectIo);
      return sys_error(EINVAL);
    }
    FileFd fd = open_file(place->file);
    open_.at(fd).durable = mode == OpenMode::kDurableWrite;
    return fd;
  }
  if (!creates) return sys_error(ENOENT);
  if (Status begun = begin_file(); !begun) return std::unexpected(begun.error());
  FilePtr file = make_file(false);
  file->is_segment = path.ends_with(".log") && !path.contains("/__cluster_metadata-0/");
  change(file, nullptr, "", place->directory, place->name);
  print_name(*file, path);
  return open_file(file);
}

void SimDisk::close(FileFd fd) {
  FilePtr closed = file(fd);
  auto lock = locks_.find(closed->id());
  if (lock != locks_.end() && lock->second == fd) locks_.erase(lock);
  open_.erase(fd);
}

Result<FileFd> SimDisk::lock(const std::string& path) {
  Result<FileFd> fd = open(path, OpenMode::kCreate);
  if (!fd) return fd;
  if (locks_.emplace(file(*fd)->id(), *fd).second) return fd;
  close(*fd);
  return sys_error(EWOULDBLOCK);
}

// ---------------------------------------------------------------- bytes

Result<size_t> SimDisk::pread(FileFd fd, MutableBytes into, uint64_t position) {
  FilePtr from = file(fd);
  CHECK(!is_durable_write(fd) || is_aligned(into.data(), into.size(), position), "a direct read is not aligned");
  blocking_read_bytes += into.size();
  if (read_fails(*from, position, into.size())) return sys_error(EIO);
  return from->read(into, position);
}

SimDisk::Write SimDisk::describe_write(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  Write write{fd, file(fd), is_durable_write(fd), position, joined(pieces, count)};
  CHECK(count <= IOV_MAX, "a write has more pieces than the kernel accepts");
  for (int i = 0; write.durable && i < count; ++i)
    CHECK(is_aligned(pieces[i].iov_base, pieces[i].iov_len, position), "a direct write is not aligned");
  return write;
}

void SimDisk::put(const Write& write, uint64_t from, uint64_t to) {
  write.file->write({reinterpret_cast<const uint8_t*>(write.bytes.data()) + from, to - from}, write.position + from);
  write.file->modified_ms = world_.wall_ms();
}

// The sectors that arrive are only in the device's cache, so a power loss may still take them.
void SimDisk::tear(const Write& write) {
  uint64_t sectors = write.bytes.size() / kBlock;
  enum { kNone, kAll, kFirst, kLast, kAllButOne, kEach, kModes };
  uint64_t mode = world_.below(kModes);
  uint64_t cut = world_.below(sectors);
  uint64_t arrived = 0;
  for (uint64_t i = 0; i < sectors; ++i) {
    bool arrives = mode == kAll || (mode == kFirst && i < cut) || (mode == kLast && i > cut) ||
                   (mode == kAllButOne && i != cut) || (mode == kEach && world_.chance(0.5));
    if (!arrives) continue;
    put(write, i * kBlock, (i + 1) * kBlock);
    ++arrived;
  }
  if (arrived < sectors) world_.count(arrived == 0 ? Fault::kLostDurableWrite : Fault::kTornDurableWrite);
  world_.trace("torn write", write.file->id(), write.position, arrived);
}

void SimDisk::tear_as_ordered(const Write& write) {
  for (uint64_t at = 0; at < write.bytes.size(); at += kBlock) {
    if (!faults.sector_arrives(at / kBlock)) continue;
    put(write, at, at + kBlock);
    write.file->sync_range(write.position + at, write.position + at + kBlock);
  }
}

// A journal begins with two control blocks, and it is filled with zeros before its first use.
bool SimDisk::is_round(const Write& write) {
  return write.durable && write.position >= 2 * kDirectAlignment && !is_all_zeros(write.bytes);
}

bool SimDisk::overlaps_earlier_round(uint64_t id, const Write& write) const {
  return is_round(write) && std::any_of(writes_.begin(), writes_.lower_bound(id), [&](const auto& earlier) {
           return earlier.second.file == write.file && is_round(earlier.second);
         });
}

void SimDisk::count_journal_write(const Write& write) {
  if (!is_round(write)) return;
  world_.count(Fault::kJournalWrite);
  uint64_t last = std::exchange(last_journal_position_[write.file->id()], write.position);
  if (write.position < last) world_.count(Fault::kJournalWrap);
}

Status SimDisk::perform(const Write& write, uint64_t& written) {
  if (!powered()) return sys_error(EIO);
  Status done = begin_change();
  if (write.durable && done && sync_fails()) {
    ++io_errors_;
    done = sys_error(EIO);
  }
  if (write.durable && !done) {
    world_.count(Fault::kFailedDurableWrite);
    tear(write);
    return done;
  }
  written = done ? write.bytes.size() : world_.below(write.bytes.size());
  if (uint64_t end = write.position + written; end > write.file->size()) {
    uint64_t more = end - write.file->size();
    uint64_t taken = take_space(more);
    if (write.file->is_segment) segment_growth_ += taken;
    if (done && taken < more) done = sys_error(ENOSPC);
    written -= std::min(more - taken, written);
  }
  if (write.durable) written -= written % kDirectAlignment;
  put(write, 0, written);
  if (write.durable && written > 0) {
    count_journal_write(write);
    if (!faults.durable_write_lies) write.file->sync_range(write.position, write.position + written);
  }
  world_.trace(write.durable ? "durable write" : "write", write.file->id(), write.position, written);
  return done;
}

Status SimDisk::pwritev(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  uint64_t written = 0;
  return perform(describe_write(fd, pieces, count, position), written);
}

uint64_t SimDisk::begin_write(FileFd fd, const iovec* pieces, int count, uint64_t position) {
  ++operations_;
  writes_.emplace(next_write_, describe_write(fd, pieces, count, position));
  return next_write_++;
}

int64_t SimDisk::finish_write(uint64_t id, const iovec* pieces, int count) {
  // Without power the write stays in flight, so that the crash can tear it.
  if (!powered()) return -EIO;
  Write write = std::move(writes_.extract(id).mapped());
  CHECK(open_.contains(write.fd), "a file was closed while a write to it was in flight");
  CHECK(write.bytes == joined(pieces, count), "the bytes of a write changed while it was in flight");
  if (overlaps_earlier_round(id, write)) world_.count(Fault::kRoundsOutOfOrder);
  uint64_t unit = write.durable ? kDirectAlignment : 1;
  if (write.bytes.size() > unit && world_.chance(faults.short_write)) {
    world_.count(Fault::kShortWrite);
    write.bytes.resize(unit * world_.between(1, (write.bytes.size() / unit) - 1));
  }
  uint64_t written = 0;
  Status done = perform(write, written);
  // The kernel reports a full disk only when it could write nothing.
  if (done || (done.error().code == ENOSPC && written > 0)) return static_cast<int64_t>(written);
  return -done.error().code;
}

std::pair<uint64_t, uint64_t> SimDisk::newest_durable_write() const {
  for (auto at = writes_.rbegin(); at != writes_.rend(); ++at)
    if (at->second.durable && !is_all_zeros(at->second.bytes)) return {at->first, at->second.bytes.size() / kBlock};
  return {0, 0};
}

void SimDisk::interrupt_writes() {
  for (const auto& [id, write] : writes_) {
    if (overlaps_earlier_round(id, write)) world_.count(Fault::kCrashWithRounds);
  }
  uint64_t ordered = faults.sector_arrives ? newest_durable_write().first : 0;
  for (const auto& [id, write] : std::exchange(writes_, {})) {
    if (write.durable) {
      id == ordered ? tear_as_ordered(write) : tear(write);
      continue;
    }
    put(write, 0, world_.chance(0.5) ? world_.below(write.bytes.size()) : write.bytes.size() * world_.below(2));
  }
}

void SimDisk::cut_short(uint64_t changes, const std::function<void()>& work) {
  if (!powered()) return;
  std::optional<uint64_t> before = std::exchange(changes_left_, changes);
  work();
  changes_left_ = before;
}

Result<uint64_t> SimDisk::size(FileFd fd) { return file(fd)->size(); }

Status SimDisk::truncate(FileFd fd, uint64_t size) {
  FilePtr cut = file(fd);
  if (Status begun = begin_change(); !begun) return begun;
  if (size < cut->size()) give_space_back(cut->size() - size);
  cut->truncate(size);
  world_.trace("truncate", cut->id(), size);
  return {};
}

Status SimDisk::allocate(FileFd fd, uint64_t size) {
  if (Status begun = begin_change(); !begun) return begun;
  const FilePtr grown = file(fd);
  if (size > grown->size()) grown->truncate(grown->size() + take_space(size - grown->size()));
  world_.trace("allocate", grown->id(), size);
  return grown->size() >= size ? Status() : sys_error(ENOSPC);
}

// As when ext4 fails to allocate blocks, a failure drops the dirty pages, and no later call reports it.
Status SimDisk::start_write_back(FileFd fd, uint64_t /*position*/, uint64_t /*length*/) {
  if (!powered()) return sys_error(EIO);
  const FilePtr written = file(fd);
  if (!is_at(written, sharing.drops) && !sync_fails()) return {};
  world_.trace("drop pages", written->id());
  written->drop_sync(written->begin_sync());
  ++io_errors_;
  return sys_error(EIO);
}

bool SimDisk::is_at(const FilePtr& file, const std::string& path) const {
  return !path.empty() && find(path).value_or(Place{}).file == file;
}

// As in the kernel, a failure drops the dirty pages of the range, and the descriptor learns of it only once.
Status SimDisk::write_back(FileFd fd, uint64_t position, uint64_t length) {
  if (!powered()) return sys_error(EIO);
  world_.count(Fault::kWritebackStep);
  world_.trace("write back", file(fd)->id(), position);
  Sync range = begin_sync(fd);
  if (!is_at(range.of, sharing.loses) && !sync_fails()) return tells_error(range) ? Status(sys_error(EIO)) : Status();
  std::erase_if(range.contents->blocks, [&](const auto& block) {
    return block.number < position / kBlock || block.number * kBlock >= position + length;
  });
  range.contents->size_written = 0;
  fail_sync(range);
  return sys_error(EIO);
}

// A power loss may bring the name of the file back without the bytes, as it can on ext4 without a journal.
uint64_t SimDisk::shrink_unlinked(FileFd fd, uint64_t bytes) {
  const FilePtr shrunk = file(fd);
  std::vector<FilePtr> named;
  collect(root_, /*durable=*/false, named);
  const auto openers = std::ranges::count_if(open_, [&](const auto& each) { return each.second.file == shrunk; });
  if (shrunk->size() <= bytes || openers > 1 || std::ranges::count(named, shrunk) > 0 || !begin_change()) return 0;
  shrunk->truncate(shrunk->size() - bytes);
  world_.count(Fault::kShrinkingStep);
  world_.trace("shrink", shrunk->id(), shrunk->size());
  return bytes;
}

// ---------------------------------------------------------------- directories

void SimDisk::change(FilePtr file, FilePtr from, std::string from_name, FilePtr to,
                     std::string to_name) {
  if (from != nullptr) from->entries.erase(from_name);
  if (to != nullptr) to->entries[to_name] = file;
  changes_.push_back({next_change_++, std::move(file), std::move(from), std::move(from_name),
                      std::move(to), std::move(to_name)});
}

Status SimDisk::rename(const std::string& from, const std::string& to) {
  if (Status begun = begin_change(); !begun) return begun;
  Result<Place> source = find(from);
  if (!source) return std::unexpected(source.error());
  if (source->file == nullptr) return sys_error(ENOENT);
  Result<Place> target = find(to);
  if (!target) return std::unexpected(target.error());
  if (target->file != nullptr && target->file->is_directory() && !target->file->entries.empty())
    return sys_error(ENOTEMPTY);
  if (target->file != nullptr) give_space_back(target->file->size());
  const bool risks_bytes = target->file != nullptr && target->file->durable_size() > 0 && source->file->dirty();
  if (risks_bytes && checks_replacements && !faults.sync_lies && !is_rebuilt_from_batches(target->name)) {
    std::fprintf(stderr, "%s is renamed over %s before its sync\n", from.c_str(), to.c_str());
    CHECK(false, "a durable file was replaced by one that is not durable");
  }
  change(source->file, source->directory, source->name, target->directory, target->name);
  if (to.ends_with(".log.swap")) world_.count(Fault::kSegmentMerge);
  world_.trace("rename", source->file->id());
  print_name(*source->file, to);
  return {};
}

Status SimDisk::unlink(const std::string& path) {
  if (Status begun = begin_change(); !begun) return begun;
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file == nullptr) return sys_error(ENOENT);
  if (place->file->is_directory()) return sys_error(EISDIR);
  give_space_back(place->file->size() + kBlock);
  change(place->file, place->directory, place->name, nullptr, "");
  world_.trace("unlink", place->file->id());
  return {};
}

Status SimDisk::make_directory(const std::string& path) {
  if (!powered()) return sys_error(EIO);
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file != nullptr) return {};
  if (Status begun = begin_file(); !begun) return begun;
  const FilePtr directory = make_file(true);
  change(directory, nullptr, "", place->directory, place->name);
  print_name(*directory, path);
  return {};
}

Status SimDisk::remove_directory(const std::string& path) {
  if (Status begun = begin_change(); !begun) return begun;
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file == nullptr) return sys_error(ENOENT);
  if (!place->file->is_directory()) return sys_error(ENOTDIR);
  if (!place->file->entries.empty()) return sys_error(ENOTEMPTY);
  give_space_back(kBlock);
  change(place->file, place->directory, place->name, nullptr, "");
  return {};
}

bool SimDisk::exists(const std::string& path) {
  Result<Place> place = find(path);
  return place && place->file != nullptr;
}

Result<std::vector<DirectoryEntry>> SimDisk::list(const std::string& path) {
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file == nullptr) return sys_error(ENOENT);
  if (!place->file->is_directory()) return sys_error(ENOTDIR);
  if (read_fails()) return sys_error(EIO);
  std::vector<DirectoryEntry> entries;
  for (const auto& [name, file] : place->file->entries)
    entries.push_back({name, file->is_directory()});
  return entries;
}

std::vector<std::string> SimDisk::names_in(const std::string& path) const {
  std::vector<std::string> names;
  if (Result<Place> place = find(path); place && place->file != nullptr)
    for (const auto& [name, file] : place->file->entries) names.push_back(name);
  return names;
}

std::string SimDisk::contents_of(const std::string& path) const {
  Result<Place> place = find(path);
  if (!place || place->file == nullptr) return {};
  std::string bytes(place->file->size(), '\0');
  place->file->read({reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()}, 0);
  return bytes;
}

void SimDisk::wipe() {
  CHECK(open_.empty());
  changes_.clear();
  root_ = std::make_shared<SimFile>(0, true);
}

SimDisk::FilePtr SimDisk::copy_tree(const SimFile& original) {
  FilePtr copy = make_file(original.is_directory());
  std::vector<uint8_t> bytes(original.size());
  if (!bytes.empty()) {
    original.read(bytes, 0);
    copy->write(bytes, 0);
    copy->finish_sync(copy->begin_sync());
  }
  copy->modified_ms = original.modified_ms;
  for (const auto& [name, file] : original.entries) copy->entries[name] = copy_tree(*file);
  copy->durable_entries = copy->entries;
  return copy;
}

void SimDisk::restore(const FilePtr& backup) {
  wipe();
  root_ = copy_tree(*backup);
}

Result<int64_t> SimDisk::modified_ms(const std::string& path) {
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file == nullptr) return sys_error(ENOENT);
  return place->file->modified_ms;
}

Result<FileSystemSpace> SimDisk::space(const std::string& path) {
  if (!powered()) return sys_error(EIO);
  if (!exists(path)) return sys_error(ENOENT);
  constexpr uint64_t kTotal = uint64_t{1} << 40;
  return FileSystemSpace{kTotal, space_.value_or(kTotal / 2)};
}

// ---------------------------------------------------------------- syncs

void SimDisk::apply(const Change& change) {
  if (change.from != nullptr) {
    auto& entries = change.from->durable_entries;
    auto found = entries.find(change.from_name);
    if (found != entries.end() && found->second == change.file) entries.erase(found);
  }
  if (change.to != nullptr) change.to->durable_entries[change.to_name] = change.file;
}

template <class Which>
void SimDisk::make_durable(Which&& which) {
  std::erase_if(changes_, [&](const Change& change) {
    if (!which(change)) return false;
    apply(change);
    return true;
  });
}

SimDisk::Sync SimDisk::begin_sync(FileFd fd) {
  Sync sync;
  FilePtr synced = file(fd);
  sync.told = open_.at(fd).told;
  sync.of = synced;
  sync.contents = synced->begin_sync();
  return sync;
}

SimDisk::Sync SimDisk::begin_directory_sync(FileFd directory) {
  CHECK(file(directory)->is_directory());
  return {.told = open_.at(directory).told, .of = file(directory), .contents = {}, .changes_before = next_change_};
}

bool SimDisk::lies_about(const SimFile& file) const {
  if (!faults.sync_lies || file.is_directory()) return false;
  Result<Place> metadata = find("/data/__cluster_metadata-0");
  if (!metadata || metadata->file == nullptr) return true;
  return std::ranges::none_of(metadata->file->entries, [&](const auto& entry) { return entry.second.get() == &file; });
}

void SimDisk::finish_sync(const Sync& sync) {
  if (sync.told) ++single_syncs_;
  ++operations_;
  if (sync.contents) sync.of->finish_sync(*sync.contents);
  make_durable([&](const Change& change) {
    return change.number < sync.changes_before && (change.from == sync.of || change.to == sync.of);
  });
}

bool SimDisk::tells_error(const Sync& sync) {
  bool news = sync.told->of_file < sync.of->errors;
  // What failed before a kill, and nobody was told of, is an error for this process too.
  if (news && io_errors_ == 0) ++io_errors_;
  sync.told->of_file = sync.of->errors;
  sync.of->error_told = true;
  return news;
}

void SimDisk::fail_sync(const Sync& sync) {
  ++io_errors_;
  world_.count(Fault::kSyncError);
  if (sync.contents) sync.of->drop_sync(*sync.contents);
  ++sync.of->errors;
  ++writeback_errors_;
  sync.of->error_told = false;
  if (sync.told) (void)tells_error(sync);
}

Status SimDisk::finish_blocking(const Sync& sync) {
  if (sync_fails()) {
    fail_sync(sync);
    return sys_error(EIO);
  }
  finish_sync(sync);
  return tells_error(sync) ? Status(sys_error(EIO)) : Status();
}

Status SimDisk::sync(FileFd fd) {
  if (!powered()) return sys_error(EIO);
  world_.spend(kBlockingSyncNs);
  world_.trace("sync", file(fd)->id());
  return finish_blocking(begin_sync(fd));
}

Status SimDisk::sync_directory(const std::string& path) {
  if (!powered()) return sys_error(EIO);
  Result<Place> place = find(path);
  if (!place) return std::unexpected(place.error());
  if (place->file == nullptr) return sys_error(ENOENT);
  world_.spend(kBlockingSyncNs);
  world_.trace("sync directory", place->file->id());
  if (sync_fails()) {
    ++io_errors_;
    world_.count(Fault::kSyncError);
    return sys_error(EIO);
  }
  ++single_syncs_;
  const FilePtr& directory = place->file;
  make_durable(
      [&](const Change& change) { return change.from == directory || change.to == directory; });
  return {};
}

// The syncs run in parallel, so together they take the time of one.
Status SimDisk::sync_paths(std::span<const SyncPath> paths) {
  if (!powered()) return sys_error(EIO);
  world_.spend(kBlockingSyncNs);
  world_.trace("sync paths", paths.size());
  // As on a real machine, an error does not keep the other files from reporting theirs.
  Status outcome;
  for (const SyncPath& each : paths) {
    Result<FileFd> fd = open(each.path, each.is_directory ? OpenMode::kDirectory : OpenMode::kRead);
    Status synced = fd || fd.error().code == ENOENT ? Status() : std::unexpected(fd.error());
    if (each.failure != 0) {
      synced = sys_error(each.failure);
    } else if (fd) {
      synced = finish_blocking(each.is_directory ? begin_directory_sync(*fd) : begin_sync(*fd));
    }
    if (fd) close(*fd);
    if (!synced) outcome = synced;
  }
  return outcome;
}

class SimDisk::WholeSync final : public FileSystemSync {
 public:
  explicit WholeSync(SimDisk& disk) : disk_(disk), known_errors_(disk.writeback_errors_) {}

  size_t min_paths() const override { return disk_.sharing.min_paths; }
  // Only single syncs can hang or lie.
  bool worthwhile(size_t /*paths*/) override {
    return disk_.hang_ns() == 0 && !disk_.faults.sync_lies && !disk_.world_.chance(disk_.sharing.declines);
  }

  std::vector<bool> covers(std::span<const SyncPath> paths) override {
    std::vector<bool> covered;
    for (const SyncPath& each : paths) covered.push_back(covers(each));
    return covered;
  }

  bool covers(const SyncPath& each) {
    if (!disk_.sharing.foreign.empty() && each.path.starts_with(disk_.sharing.foreign)) return false;
    Result<Place> place = disk_.find(each.path);
    if (!disk_.powered() || !place || place->file == nullptr) return false;
    covered_.emplace(each.path, place->file);
    return true;
  }

  bool write_back(std::span<SyncPath* const> files) override {
    for (SyncPath* each : files) {
      if (each->path != disk_.sharing.drops) continue;
      const FilePtr file = covered_.extract(each->path).mapped();
      file->drop_sync(file->begin_sync());
      each->failure = EIO;
    }
    return true;
  }

  Status run() override {
    disk_.world_.trace("sync file system", covered_.size());
    disk_.world_.count(Fault::kSharedSync);
    for (const auto& [name, each] : std::exchange(covered_, {})) {
      Sync one{.of = each, .changes_before = disk_.next_change_};
      if (!each->is_directory()) one.contents = each->begin_sync();
      const bool fails = one.contents && (name == disk_.sharing.loses || disk_.sync_fails());
      fails ? disk_.fail_sync(one) : disk_.finish_sync(one);
    }
    return std::exchange(known_errors_, disk_.writeback_errors_) == disk_.writeback_errors_ ? Status() : sys_error(EIO);
  }

 private:
  SimDisk& disk_;
  uint64_t known_errors_;
  std::map<std::string, FilePtr> covered_;
};

std::unique_ptr<FileSystemSync> SimDisk::open_file_system_sync(const std::string& /*file*/) {
  return sharing.min_paths > 0 ? std::make_unique<WholeSync>(*this) : nullptr;
}

// ---------------------------------------------------------------- crash

void SimDisk::collect(const FilePtr& file, bool durable, std::vector<FilePtr>& out) {
  out.push_back(file);
  for (const auto& [name, inner] : durable ? file->durable_entries : file->entries)
    collect(inner, durable, out);
}

void SimDisk::lose_changes(bool keeps_all) {
  bool journal = world_.chance(0.5);
  if (faults.loses_page_cache) changes_.clear();
  size_t kept = world_.below(changes_.size() + 1);
  for (size_t i = 0; i < changes_.size(); ++i) {
    bool survives = keeps_all || (journal ? i < kept : world_.chance(0.5));
    if (survives) apply(changes_[i]);
  }
  changes_.clear();
}

void SimDisk::crash(CrashKind kind) {
  interrupt_writes();
  open_.clear();
  locks_.clear();
  changes_left_.reset();
  io_errors_ = 0;
  world_.trace(kind == CrashKind::kPowerLoss ? "power loss" : "process kill");
  if (kind == CrashKind::kProcessKill) return;
  const bool only_names = faults.keeps_only_names || world_.chance(kOnlyNamesChance);
  lose_changes(only_names);
  std::vector<FilePtr> files;
  collect(root_, true, files);
  std::set<uint64_t> seen;  // a file may have two names when half a rename survived
  for (const FilePtr& file : files) {
    if (!seen.insert(file->id()).second) continue;
    if (file->is_directory()) {
      file->entries = file->durable_entries;
    } else {
      if (file->lose_power(world_, only_names || faults.loses_page_cache)) world_.count(Fault::kTornWrites);
      file->error_told = true;
    }
  }
}

}  // namespace pelton::sim
