#include "broker/replica/maintenance/background.h"

#include <algorithm>
#include <functional>

#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/disk_failure_listener.h"
#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/dir/disk_reserve.h"
#include "storage/dir/log_starts.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {
namespace {

// A shard passes this many checkpoint entries while it holds the mutex of a log directory.
constexpr size_t kCheckpointsPerBatch = 64;

// Returns the delay before the first run of a periodic task. If log.initial.task.delay.ms is not set, its default does
// not hold back a task whose interval is shorter.
int64_t first_run_delay_ms(const BrokerConfig& config, int64_t interval_ms) {
  constexpr int64_t kDefaultDelayMs = 30'000;
  if (config.log_initial_task_delay_ms >= 0) return config.log_initial_task_delay_ms;
  return std::min(kDefaultDelayMs, interval_ms);
}

int64_t shortened_to(int64_t ms, int64_t interval_ms) { return interval_ms > 0 ? std::min(ms, interval_ms) : ms; }

// A single node does not need its high watermarks after a restart, so only a cluster has Apache Kafka's default.
int64_t high_watermark_interval_ms(const BrokerConfig& config) {
  constexpr int64_t kClusterDefaultMs = 5'000;
  const int64_t ms = config.high_watermark_checkpoint_interval_ms;
  return ms <= 0 && config.cluster.has_other_brokers() ? kClusterDefaultMs : ms;
}

// One round writes all checkpoint files, so rounds run at the shortest of the intervals.
int64_t configured_interval_ms(const BrokerConfig& config) {
  int64_t ms = shortened_to(config.flush_offset_checkpoint_interval_ms, config.start_offset_checkpoint_interval_ms);
  return shortened_to(ms, config.high_watermark_checkpoint_interval_ms);
}

int64_t checkpoint_interval_ms(const BrokerConfig& config) {
  return shortened_to(configured_interval_ms(config), high_watermark_interval_ms(config));
}

// A removal has to write before it frees space, so it gets the part of the disk reserve that retention would get.
void make_room_for_removal(BrokerShard& here, const std::string& log_directory, SysError error) {
  if (here.stopping || !storage::is_out_of_space(error)) return;
  for (const storage::LogDir* directory : here.log_dirs.online()) {
    if (directory->path() == log_directory) here.disk_failures.report_full(here, *directory, /*blocks_retention=*/true);
  }
}

}  // namespace

Background::Background(BrokerShard& here, storage::LogStarts& log_starts, const MetadataCheckpoint& checkpoint_metadata,
                       std::vector<Background*>& all, const DiskThreads& disk_threads)
    : here_(here),
      log_starts_(log_starts),
      checkpoint_metadata_(checkpoint_metadata),
      all_(all),
      disk_threads_(disk_threads),
      retention_(Timer::bind<&Background::on_retention>(this)),
      lookups_(here.storage,
               [this](const storage::LogHome* home) {
                 to_retain_.push_back(disk_of(home)->reading_for);
                 begin_retention();
               }),
      checkpoint_(Timer::bind<&Background::on_checkpoint>(this)),
      producer_expiry_(here) {
  for (storage::LogDir* directory : here.log_dirs.online()) disks_.emplace_back(*this, *directory);
}

// Returns null for a directory that was offline from the start.
Background::Disk* Background::disk_of(const storage::LogHome* home) {
  auto found = std::ranges::find_if(disks_, [&](const Disk& disk) { return &disk.directory == home; });
  return found == disks_.end() ? nullptr : &*found;
}

void Background::start() {
  const BrokerConfig& config = here_.config;
  start_retention_timer(first_run_delay_ms(config, config.log_retention_check_interval_ms));
  here_.storage.deletions->on_blocked = std::bind_front(&make_room_for_removal, std::ref(here_));
  producer_expiry_.start();
  producer_eviction_.start();
  if (here_.shard.id() != kCatalogShard) return;
  // As in Apache Kafka, the initial delay does not apply to the high watermark checkpoint.
  int64_t delay_ms = first_run_delay_ms(config, checkpoint_interval_ms(config));
  start_checkpoint_timer(shortened_to(delay_ms, high_watermark_interval_ms(config)));
}

void Background::start_retention_timer(int64_t delay_ms) {
  here_.start_timer(retention_, ns_of_ms(delay_ms));
}

void Background::on_retention() {
  // This comes with the first check, so that log.initial.task.delay.ms holds back these checks too.
  if (text_of(here_.config.layers, "log.retention.check.interval.ms") == nullptr) {
    here_.partitions->retention_changed = [this](Partition& partition) {
      if (!here_.stopping) changes_.note({partition.topic_id(), partition.id().partition});
    };
  }
  retention_walk_.start(here_);
  begin_retention();
}

void Background::run_overdue_retention() {
  here_.partitions->for_each([&](Partition& partition) {
    if (partition.retention_overdue()) to_retain_.emplace_back(partition.topic_id(), partition.id().partition);
  });
  begin_retention();
}

void Background::begin_retention() {
  if (!here_.stopping && !std::exchange(retaining_, true)) here_.shard.loop().budget().defer(retain_some_);
}

// The log is not open yet, waits for a worker thread or the journal, or has more to delete. Other logs go first.
void Background::continue_retention_later(Uuid topic_id, int32_t index) {
  constexpr uint64_t kPauseNs = 2'000'000;
  constexpr uint64_t kPausePerLogNs = 20'000;
  unfinished_.emplace(topic_id, index);
  // The pause restarts with the last queued log, when the number of unfinished logs is known.
  if (continue_retention_.active() && !(to_retain_.empty() && retention_walk_.finished())) return;
  here_.start_timer(continue_retention_, kPauseNs + kPausePerLogNs * unfinished_.size());
}

void Background::continue_retention() {
  unfinished_due_ = true;
  begin_retention();
}

// Returns whether all that retention reads is in memory. Otherwise the partition is queued again after its disk's read.
bool Background::prefetch_retention(Partition& partition, int64_t now_ms) {
  Disk* disk = disk_of(partition.log().home());
  if (disk == nullptr) return true;
  const Key key(partition.topic_id(), partition.id().partition);
  if (lookups_.reading(&disk->directory)) {
    disk->blocked.insert(key);
    return false;
  }
  disk->reading_for = key;
  return lookups_.run(&disk->directory, [&] { partition.look_at_retention(now_ms); });
}

// Unfinished logs, blocked logs and the next log of the pass are queued together, so that none starves the others.
void Background::queue_checks(WorkStep& step) {
  if (std::exchange(unfinished_due_, false)) {
    to_retain_.assign(unfinished_.begin(), unfinished_.end());
    unfinished_.clear();
  }
  for (Disk& disk : disks_) {
    if (can_unblock(disk)) to_retain_.push_back(disk.blocked.extract(disk.blocked.begin()).value());
  }
  if (const Partition* partition = retention_walk_.next(here_, step, 1)) {
    to_retain_.emplace_back(partition->topic_id(), partition->id().partition);
  }
}

void Background::retain(Key key, int64_t now_ms) {
  Partition* partition = here_.partitions->find(key.first, key.second);
  if (partition == nullptr) return;
  if (partition->log().unopened()) return continue_retention_later(key.first, key.second);
  if (!prefetch_retention(*partition, now_ms) || partition->apply_retention(now_ms) == 0) return;
  continue_retention_later(key.first, key.second);
}

void Background::retain_some() {
  if (here_.stopping) return;
  Loop& loop = here_.shard.loop();
  const int64_t now_ms = loop.wall_ms();
  WorkStep step(loop.budget());
  while (true) {
    if (to_retain_.empty()) queue_checks(step);
    if (to_retain_.empty() || step.must_yield(WorkBudget::kExpensive)) break;
    const Key key = to_retain_.back();
    to_retain_.pop_back();
    retain(key, now_ms);
  }
  retaining_ = !to_retain_.empty() || !retention_walk_.finished() || unfinished_due_ ||
               std::ranges::any_of(disks_, [&](const Disk& disk) { return can_unblock(disk); });
  if (!retaining_ && retention_.active()) return;
  if (!retaining_) return start_retention_timer(here_.config.log_retention_check_interval_ms);
  loop.budget().defer(retain_some_);
}

void Background::on_checkpoint() {
  if (here_.stopping) return;
  pending_ = all_.size();
  for (Background* each : all_) {
    here_.calls.visit(each->here_.shard.id(), [each](BrokerShard&) { return each->collect(); }, [this, each] {
      if (!here_.stopping && !each->interrupted_ && --pending_ == 0) end_round();
    });
  }
}

// An idle shard skips the additional rounds of a cluster. A high watermark follows its write, so the shard still joins
// the first round without one.
bool Background::joins_round() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  // A follower raises its log start without a write, and deleted records would return if it restarted with the old one.
  const uint64_t writes = here_.storage.counters.writes + here_.storage.counters.log_starts_raised;
  const bool wrote = std::exchange(writes_seen_, writes) != writes;
  const bool wrote_before = std::exchange(wrote_before_, wrote);
  if (here_.config.cluster.has_other_brokers() && !wrote && !wrote_before && now_ns < may_skip_until_ns_) return false;
  may_skip_until_ns_ = now_ns + ns_of_ms(configured_interval_ms(here_.config));
  return true;
}

// The owner passes its entries on at once. An entry that travelled could arrive after its log has been truncated or
// removed, and its recovery point would make that log or its successor look damaged.
bool Background::collect() {
  // The shutdown writes the final checkpoints itself.
  interrupted_ = here_.stopping;
  if (interrupted_) return true;
  if (checkpoint_walk_.finished()) {
    in_round_ = joins_round();
    if (in_round_) checkpoint_walk_.start(here_);
  }
  std::vector<storage::PartitionCheckpoint> lines;
  const auto pass_on = [&] {
    for (storage::LogDir* directory : here_.log_dirs.online()) directory->update_checkpoints(lines);
    lines.clear();
  };
  WorkStep step(here_.shard.loop().budget());
  checkpoint_walk_.step(here_, step, 1, [&](Partition& partition) {
    partition.update_producer_clock();
    partition.log().producers().sample_idle_offset();
    lines.push_back(checkpoint_of(partition));
    if (lines.size() == kCheckpointsPerBatch) pass_on();
  });
  pass_on();
  return checkpoint_walk_.finished();
}

void Background::end_round() {
  checkpoint_metadata_();
  if (!std::ranges::any_of(all_, &Background::in_round_)) return write();
  for (Disk& disk : disks_) {
    if (!disk.directory.offline() && disk.directory.has_unconfirmed_checkpoints()) disk.next_to_drop.emplace();
  }
  drop_stale_entries();
}

// Each step takes the newest catalog, because an older one would make the entries of a new topic look stale.
void Background::drop_stale_entries() {
  if (here_.stopping) return;
  const std::shared_ptr<const CatalogSnapshot> catalog = checkpoint_metadata_();
  // An entry that was read at startup has no topic id until a round has confirmed it.
  const storage::LogDir::IsStale is_stale = [&](const storage::PartitionCheckpoint& line) {
    return line.topic_id != kMetadataTopicId && catalog->find(line.topic_id) == nullptr;
  };
  WorkStep step(here_.shard.loop().budget());
  for (Disk& disk : disks_) {
    while (disk.next_to_drop) {
      if (step.must_yield(WorkBudget::kExpensive)) return here_.shard.loop().budget().defer(drop_more_);
      disk.next_to_drop = disk.directory.drop_stale_checkpoints(*disk.next_to_drop, is_stale);
    }
  }
  for (Disk& disk : disks_) disk.directory.end_checkpoint_round();
  write();
}

void Background::write() {
  // A directory that is still writing an earlier round gets its entries with a later one.
  for (Disk& disk : disks_) {
    if (disk.directory.offline() || std::exchange(disk.saving, true)) continue;
    if (disk_threads_.of(disk.directory).submit(here_.shard, disk.job, {})) continue;
    disk.saved = sys_error(EAGAIN);  // there is no thread to be had
    disk.on_saved(here_.shard);
  }
  start_checkpoint_timer(checkpoint_interval_ms(here_.config));
}

void Background::Disk::save(HelperContext&) { saved = directory.save_checkpoints(); }

void Background::Disk::on_saved(Shard&) {
  saving = false;
  if (owner.here_.stopping) return;
  if (!saved) log_error("Writing the checkpoints failed: {}", to_string(saved.error()));
  owner.log_starts_.write();
}

void Background::start_checkpoint_timer(int64_t delay_ms) {
  here_.start_timer(checkpoint_, ns_of_ms(delay_ms));
}

}  // namespace pelton::broker
