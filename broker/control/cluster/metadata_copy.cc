#include "broker/control/cluster/metadata_copy.h"

#include <algorithm>
#include <utility>

#include "reactor/base/backoff.h"
#include "reactor/base/log.h"
#include "storage/dir/log_dirs.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr size_t kCopyPieceBytes = 64 << 10;
constexpr size_t kMaxPendingCopyBytes = 16 << 20;
// The file is rewritten when the changes in it are larger than both this and its snapshot.
constexpr uint64_t kMinCopyChangeBytes = 1 << 20;
constexpr uint64_t kFirstCopyBackoffNs = 1'000'000'000;
constexpr uint64_t kMaxCopyBackoffNs = 60'000'000'000;

}  // namespace

MetadataCopy::MetadataCopy(BrokerShard& here) : here_(here), directory_(here.log_dirs.metadata().path()) {
  for (const storage::LogDir* directory : here.log_dirs.online()) {
    load(directory->path(), storage::kMetadataCopyFile);
    if (load(directory->path(), storage::kMetadataRefusalFile)) refused_ = true;
  }
}

// Returns whether the file exists.
bool MetadataCopy::load(const std::string& directory, const char* name) {
  FileSystem& files = here_.shard.io().files();
  const std::string path = directory + "/" + name;
  if (!files.exists(path)) return false;
  holders_.insert(directory);
  if (const auto stored = read_metadata_copy(files, path, here_.log_dirs.cluster_id(), nullptr)) {
    last_change_ = std::max(last_change_, stored->position);
  } else {
    log_warn("{}; the history of the controllers is not compared with this file", stored.error());
  }
  return true;
}

uint64_t MetadataCopy::lag_ns() const { return behind_since_ns_ ? now_ns() - *behind_since_ns_ : 0; }

void MetadataCopy::run(const std::string& directory, storage::DirectoryWork::Work work,
                       storage::DirectoryWork::Done done) {
  ++jobs_;
  auto on_done = [this, done = std::move(done)](Status outcome) mutable {
    --jobs_;
    if (done) done(outcome);
  };
  here_.storage.files->work().run(directory + "/" + storage::kMetadataCopyFile, this, std::move(work),
                                  lifetime_.guard(std::move(on_done)));
}

void MetadataCopy::write(storage::DirectoryWork::Work work, void (MetadataCopy::*next)()) {
  writing_ = true;
  run(directory_, std::move(work), [this, next](Status outcome) {
    writing_ = false;
    outcome ? (this->*next)() : on_failed(outcome.error());
  });
}

void MetadataCopy::remove(const std::string& directory, const std::string& name) {
  auto work = [directory, name](FileSystem& files) {
    const Status removed = files.unlink(directory + "/" + name);
    return removed ? files.sync_directory(directory) : removed;
  };
  run(directory, std::move(work), nullptr);
}

void MetadataCopy::add(Bytes batch, MetadataPosition position) {
  last_change_ = std::max(last_change_, position);
  if (!behind_since_ns_) behind_since_ns_ = now_ns();
  if (needs_rewrite_ || batch.empty() || pending_.size() > kMaxPendingCopyBytes) return require_rewrite();
  add_metadata_copy_entry(pending_, batch, position);
  if (!writing_) append_pending();
}

void MetadataCopy::append_pending() {
  if (needs_rewrite_) return;
  if (pending_.empty()) return behind_since_ns_.reset();
  // Appends that never pause must not postpone the rewrite for ever.
  if (file_bytes_ - snapshot_bytes_ > 2 * std::max(snapshot_bytes_, kMinCopyChangeBytes)) return require_rewrite();
  behind_since_ns_ = now_ns();
  const uint64_t position = std::exchange(file_bytes_, file_bytes_ + pending_.size());
  auto work = [path = directory_ + "/" + storage::kMetadataCopyFile, position, bytes = std::exchange(pending_, {})](
                  FileSystem& files) { return write_private_file(files, path, position, bytes, true); };
  write(std::move(work), &MetadataCopy::append_pending);
}

void MetadataCopy::require_rewrite() {
  needs_rewrite_ = true;
  pending_ = std::vector<uint8_t>();
}

void MetadataCopy::rewrite_if_due(const CatalogReplay& state, const std::shared_ptr<const CatalogSnapshot>& catalog) {
  if (writing_ || now_ns() < retry_at_ns_ || state.has_changes() || state.in_transaction()) return;
  if (!needs_rewrite_ && file_bytes_ - snapshot_bytes_ <= std::max(snapshot_bytes_, kMinCopyChangeBytes)) return;
  std::vector<storage::LogDir*> usable = here_.log_dirs.online();
  std::erase_if(usable, [](const storage::LogDir* directory) { return directory->short_of_space(); });
  if (usable.empty()) return;
  directory_ = usable[failures_ % usable.size()]->path();
  holders_.insert(directory_);
  needs_rewrite_ = false;
  file_bytes_ = 0;
  snapshot_ = std::make_unique<SnapshotRecords>(state, catalog);
  snapshot_position_ = last_change_;
  write_snapshot_piece();
}

void MetadataCopy::write_snapshot_piece() {
  std::vector<uint8_t> bytes;
  if (file_bytes_ == 0) bytes = metadata_copy_header(here_.log_dirs.cluster_id());
  MetadataRecords records;
  if (snapshot_->next(records, kCopyPieceBytes)) add_metadata_copy_entry(bytes, records.batch(0, 0));
  const bool last = records.bytes() < kCopyPieceBytes;
  if (last) add_metadata_copy_entry(bytes, {}, snapshot_position_);
  const uint64_t position = std::exchange(file_bytes_, file_bytes_ + bytes.size());
  auto work = [directory = directory_, position, bytes = std::move(bytes), last](FileSystem& files) {
    const std::string path = directory + "/" + storage::kUnfinishedCopyFile;
    Status done = write_private_file(files, path, position, bytes, last);
    if (done && last) done = files.rename(path, directory + "/" + storage::kMetadataCopyFile);
    return done && last ? files.sync_directory(directory) : done;
  };
  write(std::move(work), last ? &MetadataCopy::on_rewritten : &MetadataCopy::write_snapshot_piece);
}

void MetadataCopy::on_rewritten() {
  snapshot_.reset();
  snapshot_bytes_ = file_bytes_;
  if (std::exchange(backoff_ns_, 0) > 0) log_info("The copy of the metadata is current again, in {}", directory_);
  for (const storage::LogDir* other : here_.log_dirs.online()) {
    if (other->path() != directory_ && holders_.erase(other->path()) > 0)
      remove(other->path(), storage::kMetadataCopyFile);
  }
  append_pending();
}

void MetadataCopy::on_failed(SysError error) {
  log_warn("Cannot write the copy of the metadata in {}; retrying with a new file",
           storage::sentence(directory_, error));
  if (std::exchange(snapshot_, nullptr)) remove(directory_, storage::kUnfinishedCopyFile);
  require_rewrite();
  ++failures_;
  backoff_ns_ = next_backoff(backoff_ns_, kFirstCopyBackoffNs, kMaxCopyBackoffNs);
  retry_at_ns_ = now_ns() + backoff_ns_;
}

const std::set<std::string>& MetadataCopy::refuse() {
  if (std::exchange(refused_, true)) return holders_;
  if (holders_.empty()) holders_.insert(directory_);
  std::vector<uint8_t> bytes = metadata_copy_header(here_.log_dirs.cluster_id());
  add_metadata_copy_entry(bytes, {}, last_change_);
  for (const std::string& directory : holders_) {
    auto work = [directory, bytes](FileSystem& files) {
      const Status written = write_private_file(files, directory + "/" + storage::kMetadataRefusalFile, 0, bytes, true);
      return written ? files.sync_directory(directory) : written;
    };
    run(directory, std::move(work), [directory](Status outcome) {
      if (!outcome) log_warn("Cannot store the refusal in {}", storage::sentence(directory, outcome.error()));
    });
  }
  return holders_;
}

void MetadataCopy::end_refusal() {
  if (!std::exchange(refused_, false)) return;
  log_info("The controllers have the metadata up to offset {} again", last_change_.end_offset);
  for (const std::string& directory : holders_) remove(directory, storage::kMetadataRefusalFile);
}

}  // namespace pelton::broker
