#include "broker/control/controller/catalog_log.h"

#include <fmt/format.h>

#include <utility>

#include "broker/control/controller/metadata_repair.h"
#include "broker/control/controller/metadata_snapshots.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

// A process that opened the log before an append can overwrite that append later, so the checks go on for a minute.
constexpr uint64_t kWatchNs = 500'000'000;
constexpr int kWatches = 120;

}  // namespace

CatalogLog::CatalogLog(BrokerShard& here, std::function<bool()> in_round)
    : here_(here), from_files_(here.config), in_round_(std::move(in_round)) {}

CatalogLog::~CatalogLog() = default;

Result<OpenedMetadataLog, std::string> CatalogLog::open(std::unique_ptr<CatalogReplay> replayed) {
  replay_ = replayed ? std::move(replayed) : std::make_unique<CatalogReplay>(here_.shard.count(), from_files_);
  auto opened = open_metadata_log(here_, *replay_);
  if (!opened) return std::unexpected(opened.error());
  log_ = std::move(opened->partition);
  snapshots_ = std::make_unique<MetadataSnapshots>(here_, *log_);
  snapshots_->loaded(opened->bytes_behind_snapshot);
  if (opened->has_gap) {
    snapshot_ = replay_->snapshot();
    if (!repair()) return std::unexpected(fmt::format("cannot repair {}", log_->log().directory()));
    replaced_log_.reset();
  }
  return opened;
}

bool CatalogLog::has_lost_batches() const { return has_batches() && log_->log().next_offset() != in_flight_end_; }

bool CatalogLog::append(std::vector<uint8_t> batch) {
  if (has_lost_batches()) return false;
  in_flight_.push_back(std::move(batch));
  std::vector<uint8_t>& bytes = in_flight_.back();
  auto appended = log_->append(bytes, storage::AppendOrigin::kCoordinator, here_.shard.io().wall_ms());
  if (appended.error != ErrorCode::kNone) {
    in_flight_.pop_back();
    return false;
  }
  auto opened = replay_->open_batch(bytes);
  CHECK(opened.has_value(), opened ? "" : opened.error().c_str());
  unreplayed_.emplace(*opened);
  in_flight_end_ = log_->log().next_offset();
  return true;
}

bool CatalogLog::replay_some(size_t limit) {
  if (!unreplayed_) return true;
  auto complete = replay_->apply_some(*unreplayed_, limit);
  CHECK(complete.has_value(), complete ? "" : complete.error().c_str());
  if (*complete) unreplayed_.reset();
  return *complete;
}

size_t CatalogLog::release_batches() {
  size_t bytes = 0;
  for (const auto& batch : in_flight_) bytes += batch.size();
  unreplayed_.reset();
  in_flight_.clear();
  return bytes;
}

void CatalogLog::note_committed(size_t bytes) {
  watch();
  if (!stopped_ && !needs_repair_) snapshots_->committed(bytes, *replay_, snapshot_);
}

Result<void, ReplayFault> CatalogLog::reload() {
  auto committed = std::make_unique<CatalogReplay>(here_.shard.count(), from_files_);
  auto replayed = replay_metadata_log(here_.shard.io().files(), log_->log(), *committed);
  if (replayed) replay_ = std::move(committed);
  return replayed;
}

bool CatalogLog::prefetch(std::function<void()> resume) {
  if (resume_) return false;
  const auto on_read = [](void* self) { std::exchange(static_cast<CatalogLog*>(self)->resume_, nullptr)(); };
  const bool cached = storage::run_lookup(here_.storage, prefetch_read_, this, on_read,
                                          [&] { (void)find_foreign_write(*here_.storage.files, *log_); });
  if (!cached) resume_ = std::move(resume);
  return cached;
}

bool CatalogLog::check() {
  if (failed_ || log_->log().failed()) return !needs_repair_;
  if (!needs_repair_) {
    std::optional<std::string> evidence = find_foreign_write(here_.shard.io().files(), *log_);
    if (!evidence) return true;
    log_error(
        "Another process has written to the metadata log {} ({}). Apache Kafka does this when it is started on a "
        "directory that is in use; stop it and disable its service. Rebuilding the log from memory",
        log_->log().directory(), *evidence);
  }
  if (repair()) return true;
  if (failed_ && !stopped_) here_.disk_failures.metadata_log_failed();
  return false;
}

bool CatalogLog::repair() {
  needs_repair_ = true;
  snapshots_->abandon();
  const std::string directory = log_->log().directory();
  Status restarted =
      restart_metadata_files(here_.shard.io().files(), directory, *replay_, snapshot_, here_.shard.io().wall_ms());
  if (!restarted) {
    log_error("Cannot rebuild the metadata log {}: {}", directory, to_string(restarted.error()));
    failed_ = !storage::is_transient(restarted.error());
    return false;
  }
  auto reopened = reopen_metadata_log(here_, *log_);
  if (!reopened) {
    log_error("Cannot load the rebuilt metadata log: {}", reopened.error());
    failed_ = true;
    return false;
  }
  needs_repair_ = false;
  replaced_log_ = std::exchange(log_, std::move(*reopened));
  snapshots_->restarted(*log_);
  replaced_log_->retire(ErrorCode::kNotLeaderOrFollower);
  log_info("Rebuilt the metadata log {} from a snapshot at offset {}; the old segments are kept in files named *.cut",
           directory, replay_->end_offset());
  return true;
}

void CatalogLog::watch() {
  watches_left_ = kWatches;
  if (!stopped_ && !watch_reading_) here_.start_timer(watch_, kWatchNs);
}

void CatalogLog::on_watch() {
  if (stopped_) return;
  // The files may have left the caches, and the shard must not wait for them.
  bool suspicious = false;
  watch_reading_ = !storage::run_lookup(
      here_.storage, watch_read_, this, [](void* self) { static_cast<CatalogLog*>(self)->on_watch(); },
      [&] { suspicious = find_foreign_write(*here_.storage.files, *log_).has_value(); });
  if (watch_reading_) return;
  if (!in_round_() && (suspicious || needs_repair_)) check();
  replaced_log_.reset();
  if (--watches_left_ > 0 && !failed_) here_.start_timer(watch_, kWatchNs);
}

void CatalogLog::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(watch_);
  snapshots_->stop();
  replay_some(SIZE_MAX);
}

Status CatalogLog::close() {
  CHECK(stopped_);
  // Closing writes the queued batches, so it precedes retire(), whose waiter releases them.
  if (needs_repair_) log_->log().fail({EIO});
  Status closed = log_->log().close();
  log_->retire(ErrorCode::kNotLeaderOrFollower);
  return closed;
}

void CatalogLog::retire() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(watch_);
  snapshots_.reset();
  if (log_ != nullptr) log_->retire(ErrorCode::kNotLeaderOrFollower);
}

}  // namespace pelton::broker
