#include "broker/replica/partition/log_reloader.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "broker/core/common/shutdown_progress.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"
#include "reactor/base/log.h"
#include "storage/file/drain.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kFirstInspectionNs = 1'000'000'000;
constexpr uint64_t kPlannedLoadNs = 100'000'000;
constexpr uint64_t kMaxInspectionNs = 4'000'000'000;
constexpr uint64_t kPauseBetweenPartitionsNs = 1'000'000;
// A load of unchanged files is repeated after this multiple of the time that it took.
constexpr uint64_t kRepeatAfterShortage = 20;
constexpr uint64_t kRepeatAfterDamage = 1000;
constexpr uint64_t kMinPauseAfterDiskErrorNs = 5'000'000'000;

}  // namespace

LogReloader::LogReloader(BrokerShard& here, std::function<void(Partition&)> announce)
    : here_(here),
      announce_(std::move(announce)),
      online_(here.shard.loop(), LogLevel::kInfo, "partitions are online again on this shard") {}

LogReloader::~LogReloader() {
  stop();
  storage::drain(here_.shard.io(), [this] { return inspect_.done.pending() || load_task_.done.pending(); });
}

std::string LogReloader::missing_directory(Partition& partition) {
  const storage::Log& log = partition.log();
  const bool tiered = partition.config().remote_storage;
  const bool has_remote_data = partition.config().remote_topic || partition.id().topic == kRemoteMetadataTopic;
  return fmt::format(
      "its directory is missing from {0}, although it {1}. {4}While the broker runs, move a copy (or "
      "the partition's -stray directory) to {2}{5}. If that path is a symbolic link, restore its "
      "target. To continue without {6}, create that directory with the empty file {3} in it",
      log.home()->path(),
      log.next_offset() > 0 ? fmt::format("held offsets up to {}", log.next_offset()) : "may have held records",
      log.directory(), storage::kAcceptLossMarker,
      partition.is_replicated() ? "It is refilled from its leader. If the partition has none, first run 'pelton-cli "
                                  "partition elect --unclean', which looks for the records on the other replicas. "
                                : "",
      has_remote_data ? "" : ", or delete the topic", tiered ? "the records that were not uploaded" : "these records");
}

void LogReloader::add_unloaded(Partition& partition, storage::LoadError error, storage::PartitionFingerprint files,
                               uint64_t took_ns) {
  if (error.sync_failed) {
    give_up(partition, error.cause);
    return;
  }
  Entry entry{.topic_id = partition.topic_id(), .index = partition.id().partition, .seen = files};
  note_failure(entry, partition, std::move(error), took_ns);
  enqueue(std::move(entry));
  start_timer(0);
}

void LogReloader::add_missing(Partition& partition) {
  add(partition);
  watched_[{partition.topic_id(), partition.id().partition}] = true;
  missing_.insert({partition.topic_id(), partition.id().partition});
}

bool LogReloader::is_missing(const Partition& partition) const {
  return missing_.contains({partition.topic_id(), partition.id().partition});
}

bool LogReloader::is_damaged(const Partition& partition) const {
  const auto found = watched_.find({partition.topic_id(), partition.id().partition});
  return found != watched_.end() && found->second;
}

void LogReloader::add(Partition& partition) {
  disk_failed_.erase({partition.topic_id(), partition.id().partition});
  watched_[{partition.topic_id(), partition.id().partition}] = false;
  const bool planned = partition.is_replicated() && partition.replica()->condition().reload().began_ns();
  enqueue({.topic_id = partition.topic_id(), .index = partition.id().partition, .planned = planned});
  start_timer(0);
}

void LogReloader::add_failed(Partition& partition) {
  // A log that cannot be truncated because of a bad sector may load, but it can never follow its leader.
  const auto failure = partition.log().refusal();
  watched_[{partition.topic_id(), partition.id().partition}] = failure && failure->code == ENODATA;
  disk_failed_.insert({partition.topic_id(), partition.id().partition});
  enqueue({.topic_id = partition.topic_id(), .index = partition.id().partition});
  start_timer(0);
}

void LogReloader::forget(const Partition& partition) {
  missing_.erase({partition.topic_id(), partition.id().partition});
  disk_failed_.erase({partition.topic_id(), partition.id().partition});
  watched_.erase({partition.topic_id(), partition.id().partition});
}

void LogReloader::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(timer_);
  partition_ = nullptr;
}

void LogReloader::enqueue(Entry entry) {
  entry.delay_ns = next_backoff(entry.delay_ns, kFirstInspectionNs, kMaxInspectionNs);
  const uint64_t due_ns = here_.shard.io().now_ns() + (entry.planned ? kPlannedLoadNs : entry.delay_ns);
  queue_.emplace(due_ns, std::move(entry));
}

void LogReloader::start_timer(uint64_t pause_ns) {
  if (busy_ || stopped_ || queue_.empty()) return;
  here_.shard.loop().timers().start(timer_, std::max(queue_.begin()->first, here_.shard.io().now_ns() + pause_ns));
}

bool LogReloader::is_wanted() const {
  return partition_ != nullptr && !here_.stopping && watched_.contains({current_.topic_id, current_.index}) &&
         !partition_->log().home()->offline() && !here_.partitions->is_leaving(current_.topic_id, current_.index);
}

void LogReloader::on_due() {
  if (here_.stopping) return;
  current_ = std::move(queue_.extract(queue_.begin()).mapped());
  busy_ = true;
  partition_ = here_.partitions->find(current_.topic_id, current_.index);
  if (!is_wanted()) {
    finish(/*again=*/false);
    return;
  }
  directory_ = partition_->log().directory();
  here_.shard.io().run_task(inspect_.on_disk(directory_.substr(0, directory_.rfind('/'))));
}

int32_t LogReloader::inspect(FileSystem& files) {
  const storage::PartitionFingerprint now = storage::fingerprint_partition(files, directory_);
  stable_ = std::exchange(current_.planned, false) || now.all == current_.seen.all;
  current_.seen = now;
  exists_ = files.exists(directory_);
  return 0;
}

void LogReloader::on_inspected(int32_t /*result*/) {
  if (!is_wanted()) {
    finish(/*again=*/false);
    return;
  }
  if (exists_) missing_.erase({current_.topic_id, current_.index});
  const storage::Log& old = partition_->log();
  const bool disk_failed = disk_failed_.contains({current_.topic_id, current_.index});
  if (disk_failed && old.sync_has_failed()) {
    finish(/*again=*/false);
    return;
  }
  const bool changed = current_.seen.sources != current_.tried_sources;
  if (changed) current_.delay_ns = 0;
  // Recovery writes files, and must not use up a reserve that was released for something else.
  const bool blocked = old.home()->short_of_space() || here_.storage.files->work().busy(directory_) || old.syncing() ||
                       old.write_in_flight();
  if (!stable_ || blocked || (!changed && here_.shard.io().now_ns() < current_.retry_at_ns)) {
    finish(/*again=*/true);
    return;
  }
  const bool had_stored_records = old.file_end().offset > 0;  // The load writes the tail.
  if (!exists_ && (had_stored_records || (here_.config.cluster.can_refill_logs() && is_damaged(*partition_)))) {
    missing_.insert({current_.topic_id, current_.index});
    note_failure(current_, *partition_, {.text = missing_directory(*partition_)}, 0);
    finish(/*again=*/true);
    return;
  }
  workspace_ = std::make_unique<storage::LogLoad::Workspace>(here_.shard.io());
  load_ = std::make_unique<storage::LogLoad>(old, partition_->id(), partition_->config(), partition_->leader_epoch());
  here_.shard.io().run_task(load_task_.on_disk(directory_.substr(0, directory_.rfind('/'))));
}

// Returns 0, or the negative errno of creating the directory.
int32_t LogReloader::load(FileSystem& files) {
  const ShutdownProgress::BlockingWork progress(ShutdownProgress::of_process());
  const uint64_t began_ns = here_.shard.io().now_ns();
  const Status made = exists_ ? Status() : files.make_directory(directory_);
  if (made) {
    load_->read(*workspace_);
    load_->sync(files);
  }
  took_ns_ = here_.shard.io().now_ns() - began_ns;
  return made ? 0 : -made.error().code;
}

void LogReloader::on_loaded(int32_t result) {
  if (partition_ == nullptr || partition_->retired() || partition_->log().home()->offline()) {
    finish(/*again=*/false);
    return;
  }
  if (result < 0) {
    const SysError cause{-result};
    note_failure(current_, *partition_,
                 {.text = fmt::format("cannot create {}: {}", directory_, to_string(cause)), .cause = cause}, took_ns_);
    finish(/*again=*/true);
    return;
  }
  auto log = load_->finish(partition_->log());
  const bool again = !log && !log.error().sync_failed;
  if (log) {
    watched_.erase({current_.topic_id, current_.index});
    partition_->replace_log(std::move(*log));
    online_.tell("{} is online again", partition_->id().directory_name());
    announce_(*partition_);
  } else if (again) {
    note_failure(current_, *partition_, std::move(log.error()), took_ns_);
  } else {
    give_up(*partition_, log.error().cause);
  }
  finish(again);
}

void LogReloader::note_failure(Entry& entry, const Partition& partition, storage::LoadError error, uint64_t took_ns) {
  const bool shortage = storage::is_transient(error.cause);
  // If two loads in a row cannot read the end of a replica's log, only a refill replaces those sectors.
  const bool unreadable_end = error.cause.code == ENODATA && partition.is_replicated();
  watched_[{entry.topic_id, entry.index}] =
      error.cause.code == EBADMSG || (unreadable_end && error.text == entry.reason);
  entry.tried_sources = entry.seen.sources;
  entry.retry_at_ns = here_.shard.io().now_ns() + took_ns * (shortage ? kRepeatAfterShortage : kRepeatAfterDamage);
  // The load has changed files, so the next one takes two inspections. Their backoff would outlast the shortage.
  if (shortage) entry.delay_ns = 0;
  // A failing disk can block a worker for seconds, so only changed files are worth another load.
  // A replica keeps trying at a low rate, because its partition needs the redundancy.
  if (error.cause.code == EIO || error.cause.code == ENODATA) {
    const uint64_t pause_ns = std::max(kMinPauseAfterDiskErrorNs, took_ns * kRepeatAfterShortage);
    entry.retry_at_ns = partition.is_replicated() ? here_.shard.io().now_ns() + pause_ns : UINT64_MAX;
  }
  if (error.text == entry.reason) return;
  log_error("{} is offline: {}{}", partition.id().directory_name(), error.text,
            shortage ? "; it comes online by itself when the shortage is over" : "");
  entry.reason = std::move(error.text);
}

// A failed sync is never retried.
void LogReloader::give_up(Partition& partition, SysError error) {
  log_error("{} stays offline because its files could not be synced: {}. Check the disk, then restart the broker",
            partition.id().directory_name(), to_string(error));
  here_.disk_failures.report(here_, *partition.log().home(), error);
}

void LogReloader::finish(bool again) {
  if (again && is_damaged(*partition_)) announce_(*partition_);
  busy_ = false;
  partition_ = nullptr;
  load_.reset();
  workspace_.reset();
  if (again) enqueue(std::move(current_));
  start_timer(kPauseBetweenPartitionsNs);
}

}  // namespace pelton::broker
