#include "broker/partition/log_reloader.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "broker/partition/partition_set.h"
#include "broker/shard/broker_shard.h"
#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kFirstInspectionNs = 1'000'000'000;
constexpr uint64_t kMaxInspectionNs = 4'000'000'000;
// After each partition, the shard pauses for this multiple of the time that the load took, and at least for 1 ms.
constexpr uint64_t kPausePerLoad = 4;
constexpr uint64_t kMinPauseNs = 1'000'000;
// A load of unchanged files is repeated after this multiple of the time that it took.
constexpr uint64_t kRepeatAfterShortage = 20;
constexpr uint64_t kRepeatAfterDamage = 1000;

}  // namespace

LogReloader::LogReloader(BrokerShard& here, std::function<void(Partition&)> on_online)
    : here_(here),
      on_online_(std::move(on_online)),
      online_(here.shard.loop(), LogLevel::kInfo, "partitions are online again on this shard") {}

std::string LogReloader::missing_directory(Partition& partition) {
  const storage::Log& log = partition.log();
  return fmt::format(
      "its directory is missing from {0}, although it held offsets up to {1}. While the broker runs, move a copy (or "
      "the partition's -stray directory) to {2}, or delete the topic. To continue without these records, create "
      "that directory with the empty file {3} in it",
      log.home()->path(), log.next_offset(), log.directory(), storage::kAcceptLossMarker);
}

void LogReloader::add_unloaded(Partition& partition, storage::LoadError error, uint64_t took_ns) {
  if (error.sync_failed) {
    give_up(partition, error.cause);
    return;
  }
  Entry entry{.topic_id = partition.topic_id(), .index = partition.id().partition};
  entry.seen = storage::fingerprint_partition(here_.shard.io().files(), partition.log().directory());
  note_failure(entry, partition, std::move(error), took_ns);
  enqueue(std::move(entry));
  start_timer(0);
}

void LogReloader::add(Partition& partition) {
  enqueue({.topic_id = partition.topic_id(), .index = partition.id().partition});
  start_timer(0);
}

void LogReloader::forget(const Partition& partition) {
  if (partition_ != &partition) return;
  partition_ = nullptr;
  loaded_.reset();
}

void LogReloader::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(timer_);
  if (partition_ != nullptr) forget(*partition_);
}

void LogReloader::enqueue(Entry entry) {
  entry.delay_ns = std::clamp(2 * entry.delay_ns, kFirstInspectionNs, kMaxInspectionNs);
  const uint64_t due_ns = here_.shard.io().now_ns() + entry.delay_ns;
  queue_.emplace(due_ns, std::move(entry));
}

void LogReloader::start_timer(uint64_t pause_ns) {
  if (busy_ || stopped_ || queue_.empty()) return;
  here_.shard.loop().timers().start(timer_, std::max(queue_.begin()->first, here_.shard.io().now_ns() + pause_ns));
}

void LogReloader::on_due() {
  if (here_.stopping) return;
  current_ = std::move(queue_.extract(queue_.begin()).mapped());
  busy_ = true;
  took_ns_ = 0;
  partition_ = here_.partitions->find(current_.topic_id, current_.index);
  if (partition_ == nullptr || partition_->log().home()->offline()) {
    finish(/*again=*/false);
    return;
  }
  directory_ = partition_->log().directory();
  log_directory_ = partition_->log().home()->path();
  recovery_point_ = partition_->log().recovery_point();
  submit(inspect_);
}

void LogReloader::submit(HelperJob& job) {
  if (!here_.disk_thread->submit(here_.shard, job, {})) finish(/*again=*/true);
}

void LogReloader::inspect(HelperContext& /*context*/) {
  FileSystem& files = here_.shard.io().files();
  const storage::PartitionFingerprint now = storage::fingerprint_partition(files, directory_);
  stable_ = now.all == current_.seen.all;
  current_.seen = now;
  if (stable_ && now.sources != current_.tried_sources) storage::prefetch_for_load(files, directory_, recovery_point_);
}

void LogReloader::on_inspected(Shard& /*shard*/) {
  if (partition_ == nullptr || here_.stopping || partition_->log().home()->offline()) {
    finish(/*again=*/false);
    return;
  }
  const uint64_t began_ns = here_.shard.io().now_ns();
  const bool changed = current_.seen.sources != current_.tried_sources;
  if (changed) current_.delay_ns = 0;
  // Recovery writes files, and must not use up a reserve that was released for something else.
  if (!stable_ || (!changed && began_ns < current_.retry_at_ns) || partition_->log().home()->short_of_space()) {
    finish(/*again=*/true);
    return;
  }
  auto log = load();
  took_ns_ = here_.shard.io().now_ns() - began_ns;
  if (!log && log.error().sync_failed) {
    give_up(*partition_, log.error().cause);
    finish(/*again=*/false);
    return;
  }
  if (!log) {
    note_failure(current_, *partition_, std::move(log.error()), took_ns_);
    finish(/*again=*/true);
    return;
  }
  loaded_ = std::move(*log);
  submit(sync_);
}

Result<std::unique_ptr<storage::Log>, storage::LoadError> LogReloader::load() {
  FileSystem& files = here_.shard.io().files();
  const storage::Log& old = partition_->log();
  if (!files.exists(directory_)) {
    if (old.next_offset() > 0) return std::unexpected(storage::LoadError{.text = missing_directory(*partition_)});
    const Status made = files.make_directory(directory_);
    if (!made) {
      return std::unexpected(storage::LoadError{
          .text = fmt::format("cannot create {}: {}", directory_, to_string(made.error())), .cause = made.error()});
    }
  }
  const auto claimed = storage::claim_partition_directory(files, directory_, current_.topic_id);
  if (!claimed) return std::unexpected(claimed.error());
  return old.home()->load_log(here_.storage, *partition_, partition_->id(), partition_->config(), &old);
}

void LogReloader::sync(HelperContext& /*context*/) {
  synced_ = storage::sync_partition(here_.shard.io().files(), directory_, log_directory_);
}

void LogReloader::on_synced(Shard& /*shard*/) {
  if (partition_ == nullptr || partition_->log().home()->offline()) {
    finish(/*again=*/false);
  } else if (synced_) {
    partition_->replace_log(std::move(loaded_));
    online_.tell("{} is online again", partition_->id().directory_name());
    on_online_(*partition_);
    finish(/*again=*/false);
  } else if (synced_.error().sync_failed) {
    loaded_->note_failed_sync();
    give_up(*partition_, synced_.error().error);
    finish(/*again=*/false);
  } else {
    const SysError cause = synced_.error().error;
    note_failure(current_, *partition_, {.text = directory_ + ": " + to_string(cause), .cause = cause}, took_ns_);
    finish(/*again=*/true);
  }
}

void LogReloader::note_failure(Entry& entry, const Partition& partition, storage::LoadError error, uint64_t took_ns) {
  const bool shortage = storage::is_transient(error.cause);
  entry.tried_sources = entry.seen.sources;
  entry.retry_at_ns = here_.shard.io().now_ns() + took_ns * (shortage ? kRepeatAfterShortage : kRepeatAfterDamage);
  // A failing disk can block the shard for seconds, so only changed files are worth another load.
  if (error.cause.code == EIO) entry.retry_at_ns = UINT64_MAX;
  if (error.text == entry.reason) return;
  log_error("{} is offline: {}{}", partition.id().directory_name(), error.text,
            shortage ? "; it comes online by itself when the shortage is over" : "");
  entry.reason = std::move(error.text);
}

// A failed sync is never retried.
void LogReloader::give_up(Partition& partition, SysError error) {
  log_error("{} stays offline because its files could not be synced: {}. Check the disk, then restart the broker",
            partition.id().directory_name(), to_string(error));
  here_.log_dir_failures->report(here_, *partition.log().home(), error);
}

void LogReloader::finish(bool again) {
  busy_ = false;
  partition_ = nullptr;
  loaded_.reset();
  if (again) enqueue(std::move(current_));
  start_timer(std::max(kMinPauseNs, kPausePerLoad * took_ns_));
}

}  // namespace pelton::broker
