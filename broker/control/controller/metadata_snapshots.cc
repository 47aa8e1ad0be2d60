#include "broker/control/controller/metadata_snapshots.h"

#include <utility>

#include "reactor/base/log.h"
#include "storage/file/drain.h"
#include "storage/file/lookup_files.h"
#include "storage/log/write/log_deletion.h"
#include "storage/segment/segment.h"

namespace pelton::broker {
namespace {

constexpr size_t kPieceBytes = 256 * 1024;
constexpr size_t kHeaderBytes = 64 * 1024;  // more than the first batch of any snapshot
constexpr uint64_t kRetryNs = uint64_t{60} * 1'000'000'000;
constexpr uint64_t kRetentionPollNs = 5'000'000;
// Snapshots have their own queue in DirectoryWork, so that a roll of the metadata log does not wait for them.
constexpr const char* kSnapshotsQueue = "metadata snapshots";

// The time of the newest record in a snapshot's file; that of the file when it does not say.
int64_t newest_record_ms(FileSystem& files, const std::string& path, FileFd file) {
  std::vector<uint8_t> beginning(kHeaderBytes);
  if (auto read = files.pread(file, beginning, 0)) {
    beginning.resize(*read);
    if (auto time = last_contained_timestamp(beginning)) return *time;
  }
  return files.modified_ms(path).value_or(0);
}

}  // namespace

MetadataSnapshots::MetadataSnapshots(BrokerShard& here, Partition& log)
    : here_(here),
      log_(&log),
      sync_(Completion::bind<&MetadataSnapshots::on_synced>(this)) {}

MetadataSnapshots::~MetadataSnapshots() {
  stop();
  here_.storage.files->work().cancel(kSnapshotsQueue, this);
  storage::drain(here_.shard.io(), [this] { return sync_.done.pending(); });
  close_file();
}

void MetadataSnapshots::loaded(uint64_t bytes) {
  FileSystem& files = here_.shard.io().files();
  const std::string& directory = log_->log().directory();
  if (step_ == Step::kIdle) remove_unfinished_snapshots(files, directory);
  // A directory that cannot be listed now was listed when the log was read.
  for (const SnapshotName& name : list_snapshots(files, directory).value_or(std::vector<SnapshotName>())) {
    auto file = files.open(path(name), OpenMode::kRead);
    if (!file) continue;
    files_.push_back({name, files.size(*file).value_or(0), newest_record_ms(files, path(name), *file)});
    files.close(*file);
  }
  bytes_since_ = bytes;
  if (bytes > 0) changed_since_ns_ = here_.shard.loop().now_ns();
}

void MetadataSnapshots::abandon() {
  abandoned_ = step_ != Step::kIdle;
  here_.storage.files->work().finish(kSnapshotsQueue);
  here_.storage.files->work().finish(log_->log().directory());
}

void MetadataSnapshots::restarted(Partition& log) {
  log_ = &log;
  files_.clear();
  changed_since_ns_ = 0;
  loaded(0);
}

// Returns whether the snapshot in progress was abandoned. Startup removes its unfinished file.
bool MetadataSnapshots::end_if_abandoned() {
  if (!std::exchange(abandoned_, false)) return false;
  close_file();
  step_ = Step::kIdle;
  return true;
}

void MetadataSnapshots::committed(size_t bytes, const CatalogReplay& state,
                                  const std::shared_ptr<const CatalogSnapshot>& snapshot) {
  if (!files_.empty() && files_.back().name.end_offset == state.end_offset()) return;
  bytes_since_ += bytes;
  if (changed_since_ns_ == 0) changed_since_ns_ = here_.shard.loop().now_ns();
  if (due() && !state.in_transaction()) begin(state, snapshot);
}

bool MetadataSnapshots::due() const {
  uint64_t now_ns = here_.shard.loop().now_ns();
  if (stopped_ || step_ != Step::kIdle || now_ns < not_before_ns_) return false;
  if (here_.log_dirs.metadata().short_of_space()) return false;
  const BrokerConfig& config = here_.config;
  if (bytes_since_ >= static_cast<uint64_t>(config.metadata_snapshot_bytes)) return true;
  auto interval_ms = static_cast<uint64_t>(config.metadata_snapshot_interval_ms);
  return interval_ms > 0 && (now_ns - changed_since_ns_) / 1'000'000 >= interval_ms;
}

void MetadataSnapshots::begin(const CatalogReplay& state,
                              std::shared_ptr<const CatalogSnapshot> snapshot) {
  name_ = {.end_offset = state.end_offset(), .epoch = state.last_leader_epoch()};
  size_ = 0;
  bytes_at_begin_ = std::exchange(bytes_since_, 0);
  changed_since_ns_ = 0;
  newest_record_ms_ = state.last_timestamp();
  records_ = std::make_unique<SnapshotRecords>(state, std::move(snapshot));
  batches_ = std::make_unique<SnapshotBatches>(name_.epoch, here_.shard.loop().wall_ms());
  step_ = Step::kWriting;
  auto create = [this, unfinished = path(name_) + std::string(kUnfinishedSnapshotSuffix),
                 header = batches_->header(state)](FileSystem& files) -> Status {
    Result<FileFd> file = files.open(unfinished, OpenMode::kCreate);
    if (!file) return std::unexpected(file.error());
    file_ = *file;
    Status emptied = files.truncate(file_, 0);
    return emptied ? write(files, header) : emptied;
  };
  run(std::move(create), &MetadataSnapshots::write_piece);
}

void MetadataSnapshots::run(storage::DirectoryWork::Work work, void (MetadataSnapshots::*next)()) {
  here_.storage.files->work().run(kSnapshotsQueue, this, std::move(work), [this, next](Status outcome) {
    if (stopped_ || end_if_abandoned()) return;
    if (!outcome) return give_up(outcome.error());
    (this->*next)();
  });
}

Status MetadataSnapshots::write(FileSystem& files, const std::vector<uint8_t>& batch) {
  iovec piece{const_cast<uint8_t*>(batch.data()), batch.size()};
  Status done = files.pwritev(file_, &piece, 1, size_);
  size_ += batch.size();
  return done;
}

void MetadataSnapshots::write_piece() {
  if (records_ == nullptr) return sync_file();
  auto encode_and_write = [this](FileSystem& files) {
    MetadataRecords records;
    if (records_->next(records, kPieceBytes)) return write(files, batches_->data(records));
    records_.reset();
    return write(files, batches_->footer());
  };
  run(std::move(encode_and_write), &MetadataSnapshots::write_piece);
}

void MetadataSnapshots::sync_file() {
  step_ = Step::kSyncing;
  here_.shard.io().sync(file_, sync_);
}

void MetadataSnapshots::on_synced(int32_t result) {
  if (stopped_ || end_if_abandoned()) return;
  if (result < 0) return give_up(SysError{-result});
  if (step_ == Step::kSyncing) return name_file();
  written();
}

void MetadataSnapshots::name_file() {
  auto rename = [this, name = path(name_), parent = log_->log().directory()](FileSystem& files) -> Status {
    if (Status named = files.rename(name + std::string(kUnfinishedSnapshotSuffix), name); !named) return named;
    Result<FileFd> directory = files.open(parent, OpenMode::kDirectory);
    if (!directory) return std::unexpected(directory.error());
    directory_ = *directory;
    return {};
  };
  run(std::move(rename), &MetadataSnapshots::sync_name);
}

void MetadataSnapshots::sync_name() {
  step_ = Step::kNaming;
  here_.shard.io().sync_directory(directory_, sync_);
}

void MetadataSnapshots::written() {
  files_.push_back({name_, size_, newest_record_ms_});
  close_file();
  log_info("Wrote metadata snapshot up to offset {}: {} bytes", name_.end_offset, size_);
  clean();
}

// The next one is tried after a while: what made this one fail may have passed.
void MetadataSnapshots::give_up(SysError why) {
  log_error("Cannot write metadata snapshot up to offset {}: {}", name_.end_offset,
            to_string(why));
  close_file();
  step_ = Step::kIdle;
  bytes_since_ += bytes_at_begin_;
  changed_since_ns_ = here_.shard.loop().now_ns();
  not_before_ns_ = changed_since_ns_ + kRetryNs;
}

void MetadataSnapshots::close_file() {
  FileSystem& files = here_.shard.io().files();
  if (file_ >= 0) files.close(std::exchange(file_, -1));
  if (directory_ >= 0) files.close(std::exchange(directory_, -1));
  records_.reset();
  batches_.reset();
}

void MetadataSnapshots::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(retention_);
}

uint64_t MetadataSnapshots::total_bytes() const {
  uint64_t bytes = log_->log().size_bytes();
  for (const File& file : files_) bytes += file.size;
  return bytes;
}

bool MetadataSnapshots::expired(const File& file, int64_t now_ms) const {
  int64_t bytes = here_.config.metadata_retention_bytes, ms = here_.config.metadata_retention_ms;
  if (bytes >= 0 && total_bytes() > static_cast<uint64_t>(bytes)) return true;
  return ms >= 0 && now_ms - file.newest_record_ms > ms;
}

// The newest snapshot stays always. When one goes, the log begins where the one after it ends, and segments
// before that go too.
void MetadataSnapshots::clean() {
  bool due = files_.size() > 1 && expired(files_.front(), here_.shard.loop().wall_ms());
  step_ = due ? Step::kCleaning : Step::kIdle;
  if (due) drop_oldest();
}

void MetadataSnapshots::drop_oldest() {
  std::string from = path(files_.front().name);
  std::string to = from + storage::kDeletedSuffix;
  files_.erase(files_.begin());
  auto on_renamed = [this, from, to](Status renamed) {
    if (stopped_ || end_if_abandoned()) return;
    if (renamed) here_.storage.deletions->delete_files({to}, log_->log().file_delete_delay_ms());
    if (!renamed) log_warn("{} could not be deleted: {}", from, to_string(renamed.error()));
    log_->log().set_log_start_offset(files_.front().name.end_offset);
    delete_old_segments();
  };
  here_.storage.files->work().run(
      kSnapshotsQueue, this, [from, to](FileSystem& files) { return files.rename(from, to); }, std::move(on_renamed));
}

void MetadataSnapshots::delete_old_segments() {
  if (end_if_abandoned()) return;
  Loop& loop = here_.shard.loop();
  if (log_->log().apply_retention(loop.wall_ms(), log_->high_watermark().offset) == 0) return clean();
  loop.timers().start(retention_, loop.now_ns() + kRetentionPollNs);
}

std::string MetadataSnapshots::path(const SnapshotName& name) const {
  return log_->log().directory() + "/" + name.file();
}

}  // namespace pelton::broker
