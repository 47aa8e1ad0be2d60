#include "broker/replica/maintenance/compactor.h"

#include <algorithm>

#include "broker/core/config/resources.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

// Partitions without anything to clean that are looked at in one turn.
constexpr size_t kLookedAtInATurn = 64;
// Partitions whose cleanup policy is checked in one event loop iteration.
constexpr size_t kWalkedInATurn = 1000;
constexpr uint64_t kLongestPauseNs = 1'000'000'000;
constexpr uint64_t kRestNs = uint64_t{3'600} * 1'000'000'000;
// Between two looks whether it is this shard's turn.
constexpr uint64_t kTurnNs = 20'000'000;
// A step or a read that takes this long no longer holds back the rounds of other log directories.
constexpr uint64_t kDiskOverdueNs = 5'000'000'000;

constinit EventKind compaction_event{"compaction_completed", "Compacted a partition"};

bool must_keep_deletions(Partition& partition) {
  return partition.is_replicated() && partition.replica()->keeps_deletions();
}

}  // namespace

bool CompactionTicket::acquire() {
  if (!number_) number_ = turns_.asked.fetch_add(1, std::memory_order_relaxed);
  return turns_.ended.load(std::memory_order_acquire) == *number_;
}

void CompactionTicket::release() {
  if (std::exchange(number_, std::nullopt)) turns_.ended.fetch_add(1, std::memory_order_release);
}

Compactor::Compactor(BrokerShard& here, const storage::LogDir& directory, HelperThreads& helpers,
                     CompactionTurns& of_disk, CompactionTurns& of_process)
    : here_(here),
      directory_(directory),
      helpers_(helpers),
      disk_turn_(of_disk),
      process_turn_(of_process),
      due_(Timer::bind<&Compactor::on_due>(this)),
      job_(HelperJob::bind<&Compactor::work, &Compactor::worked>(this)) {
  here.partitions->add_listener(*this);
}

void Compactor::on_replica_removed(Partition& partition) {
  if (partition_ == std::pair(partition.topic_id(), partition.id().partition)) replica_removed_ = true;
}

void Compactor::start() {
  if (here_.config.log_cleaner_enable) wait(ns_of_ms(here_.config.log_cleaner_backoff_ms));
}

void Compactor::wait(uint64_t ns) {
  here_.start_timer(due_, std::max<uint64_t>(ns, 1'000'000));
}

void Compactor::on_due() {
  if (here_.stopping || gave_up_) return;
  if (step_pending_) return apply_step();
  here_.shard.loop().timers().cancel(disk_overdue_);
  if (round_ && !has_turn()) return wait(kTurnNs);
  if (round_ && !round_is_valid(here_.partitions->find(partition_.first, partition_.second))) end_round();
  if (round_) return submit();
  if (to_look_at_.empty() && walk_.finished()) {
    std::erase_if(resting_, [now_ns = here_.shard.loop().now_ns()](const auto& rest) { return rest.second <= now_ns; });
    walk_.start(here_);
  }
  if (!walk_.finished()) {
    walk_.step(here_, kWalkedInATurn, [&](Partition& partition) {
      std::pair<Uuid, int32_t> key(partition.topic_id(), partition.id().partition);
      bool has_work = partition.config().compact_policy || partition.log().has_unfinished_swap();
      if (has_work && partition.log().home() == &directory_ && !resting_.contains(key)) to_look_at_.push_back(key);
    });
    if (!walk_.finished()) return wait(0);
  }
  if (!to_look_at_.empty() && !has_turn()) return wait(kTurnNs);
  begin_next();
}

bool Compactor::has_turn() { return disk_turn_.acquire() && process_turn_.acquire(); }

// A stop leaves it as it is: it ends the other shards too.
void Compactor::end_turn() {
  process_turn_.release();
  disk_turn_.release();
}

void Compactor::watch_disk() {
  if (here_.log_dirs.several()) here_.start_timer(disk_overdue_, kDiskOverdueNs);
}

void Compactor::on_disk_overdue() { process_turn_.release(); }

void Compactor::begin_next() {
  for (size_t looked_at = 0; !to_look_at_.empty(); ++looked_at) {
    if (looked_at == kLookedAtInATurn) return wait(0);
    partition_ = to_look_at_.back();
    Partition* partition = here_.partitions->find(partition_.first, partition_.second);
    if (partition != nullptr && partition->log().home() != &directory_) partition = nullptr;  // It has moved.
    std::optional<storage::CompactionPlan> plan;
    bool there = partition == nullptr || run_lookup(here_.storage, cold_, this, &Compactor::on_cold_read, [&] {
      plan = partition->log().plan_compaction(here_.shard.loop().wall_ms(), partition->last_stable());
    });
    if (!there) return watch_disk();
    to_look_at_.pop_back();
    // Finishing a swap frees space, and retention waits for it.
    if (!plan || (partition->log().home()->short_of_space() && !plan->unfinished_swap)) continue;
    const ReplicaKey key{partition_.first, partition_.second};
    if (here_.partitions->file_users().is_moving(key)) continue;
    here_.partitions->file_users().begin_compaction(key);
    log_generation_ = partition->log_generation();
    truncations_ = partition->log().truncations();
    replica_removed_ = false;
    plan->keep_deletions = keeps_deletions_ = must_keep_deletions(*partition);
    plan->max_key_bytes = memory_budgets(here_.config, here_.shard.count()).compaction_keys;
    totals_ = {.began_ns = here_.shard.loop().now_ns()};
    for (const auto& segment : plan->segments) totals_.planned_bytes += segment.size;
    round_ = std::make_unique<storage::Compaction>(std::move(*plan));
    return submit();
  }
  end_turn();
  wait(ns_of_ms(here_.config.log_cleaner_backoff_ms));
}

void Compactor::on_cold_read(void* self) { static_cast<Compactor*>(self)->on_due(); }

void Compactor::submit() {
  began_ns_ = here_.shard.loop().now_ns();
  bytes_before_ = round_->bytes_moved();
  watch_disk();
  if (!helpers_.submit(here_.shard, job_, {.client = here_.shard.id()})) return wait(kLongestPauseNs);
  in_step_ = here_.partitions->find(partition_.first, partition_.second);
  here_.partitions->file_users().begin_compaction_step(in_step_);
}

void Compactor::work(HelperContext&) { step_ = round_->run(); }

void Compactor::worked(Shard&) {
  here_.partitions->file_users().end_compaction_step(std::exchange(in_step_, nullptr));
  if (here_.stopping) return;
  Partition* partition = here_.partitions->find(partition_.first, partition_.second);
  if (partition != nullptr && round_->directory_sync_failed()) {
    here_.storage.files->unsynced().note_failed_sync(partition->log().directory(), -round_->error().code);
    partition->log().note_failed_sync();
  }
  apply_step();
}

// The time that the renames take counts as part of the step. The log is polled less often the longer they take.
void Compactor::apply_step() {
  uint64_t pause = pause_ns();
  Partition* partition = here_.partitions->find(partition_.first, partition_.second);
  bool is_new_segment = !std::exchange(step_pending_, false) && step_ == storage::Compaction::Step::kRewritten;
  // A follower may have begun to copy the log after the round was planned.
  bool outdated = is_new_segment && !keeps_deletions_ && partition != nullptr && must_keep_deletions(*partition);
  if (outdated || !round_is_valid(partition) || !take_step(*partition)) end_round();
  if (!step_pending_) here_.shard.loop().timers().cancel(disk_overdue_);
  wait(step_pending_ ? std::min((here_.shard.loop().now_ns() - began_ns_) / 8, kTurnNs) : pause);
}

// The directory of a deleted partition may belong to a new topic of the same name by now, and a reload deletes the
// round's files and may bring other segments.
bool Compactor::round_is_valid(Partition* partition) const {
  return partition != nullptr && !partition->log().failed() && partition->log_generation() == log_generation_ &&
         !replica_removed_ && partition->log().truncations() == truncations_ &&
         round_->missing_end() <= partition->log().log_start_offset();
}

void Compactor::end_round() {
  here_.partitions->file_users().end_compaction({partition_.first, partition_.second});
  // The round may hold the last descriptor of an unlinked segment, and closing that frees the segment's blocks.
  here_.storage.files->work().run(
      directory_.path() + "/", nullptr, [round = std::move(round_)](FileSystem&) { return Status(); }, nullptr);
  end_turn();
}

bool Compactor::take_step(Partition& partition) {
  using Step = storage::Compaction::Step;
  Status placed;
  switch (step_) {
    case Step::kMore: return true;
    case Step::kRewritten:
      placed = partition.log().put_in_place(round_->rewritten().base_offset, round_->rewritten().size);
      step_pending_ = !placed && placed.error().code == EINPROGRESS;
      if (step_pending_) return true;
      if (placed) totals_.add(round_->rewritten());
      // Retention has deleted it: those behind it are there.
      if (!placed && placed.error().code == ENOENT) return true;
      if (!placed && placed.error().code == ECANCELED) {
        log_warn("Compaction of {} restarts because its .cleaned file was removed", partition.id().directory_name());
        return false;
      }
      if (!placed) log_warn("Compaction of {} failed: {}", partition.id().directory_name(), to_string(placed.error()));
      return placed.has_value();
    case Step::kSwap:
      placed = partition.log().advance_swap(round_->swap());
      step_pending_ = !placed && placed.error().code == EINPROGRESS;
      if (step_pending_) return true;
      if (placed) totals_.add(*round_->swap());
      if (!placed && placed.error().code != ECANCELED) take_failure(partition, placed.error());
      return placed.has_value();
    case Step::kDone:
    case Step::kFailed:
      partition.log().set_clean_end(round_->clean_end());
      warnings_.log_new(partition.topic_id(), partition.id(), round_->unreadable());
      if (step_ == Step::kFailed) take_failure(partition, round_->error());
      if (step_ == Step::kDone && round_->merges_everything()) partition.log().set_merge_done();
      if (step_ == Step::kDone) log_round(partition);
      return false;
  }
  return false;
}

void Compactor::RoundTotals::add(const storage::Compaction::Rewritten& segment) {
  freed_bytes += static_cast<int64_t>(segment.old_size) - static_cast<int64_t>(segment.size);
  removed_records += segment.removed_records;
  ++rewritten_segments;
}

// A merge drops empty batches, so it frees some bytes too.
void Compactor::RoundTotals::add(const storage::SegmentSwap& swap) {
  if (swap.stage != storage::SegmentSwap::Stage::kDone || swap.cancelled) return;
  for (const auto& segment : swap.replaced) freed_bytes += static_cast<int64_t>(segment.size);
  freed_bytes -= static_cast<int64_t>(swap.size);
  merged_segments += swap.replaced.size();
}

void Compactor::log_round(const Partition& partition) const {
  if (!compaction_event.admit()) return;
  compaction_event.log({{"topic", partition.id().topic},
                        {"partition", partition.id().partition},
                        {"bytes_before", totals_.planned_bytes},
                        {"bytes_freed", totals_.freed_bytes},
                        {"records_removed", totals_.removed_records},
                        {"segments_rewritten", totals_.rewritten_segments},
                        {"segments_merged", totals_.merged_segments},
                        {"clean_offset", round_->clean_end()},
                        {"duration_ms", (here_.shard.loop().now_ns() - totals_.began_ns) / 1'000'000}});
}

// What may soon be over is tried again with the next look. Of the rest retention may have deleted the cause in an hour,
// or newer keys have made it smaller; but not what the disk does not give.
void Compactor::take_failure(Partition& partition, SysError error) {
  bool unread = round_->read_failed() && storage::says_disk_failed(error);
  const char* next = "";
  if (round_->sync_failed() && error.code == EIO) {
    gave_up_ = true;  // the next one would prove nothing
    next = "; this shard compacts nothing in that log directory until the broker is restarted";
  } else if (unread || round_->directory_sync_failed()) {
    resting_[partition_] = UINT64_MAX;
    next = "; the partition will not be compacted until the broker is restarted";
  } else if (!storage::is_transient(error) && error.code != ENOENT) {
    resting_[partition_] = here_.shard.loop().now_ns() + kRestNs;
    next = "; retrying in 1 hour";
  }
  if (error.code == EBADMSG && !round_->unreadable().empty()) return;  // The damage has its own warning.
  log_warn("Compaction of {} failed: {}{}", partition.id().directory_name(), to_string(error), next);
  if (unread) partition.on_read_failed(error);
}

// As long as the step took, so that others get the disk too.
uint64_t Compactor::pause_ns() {
  uint64_t took = here_.shard.loop().now_ns() - began_ns_;
  double bytes = static_cast<double>(round_->bytes_moved() - bytes_before_);
  double allowed = std::min(bytes / std::max(here_.config.log_cleaner_bytes_per_second, 1.0), 3600.0);
  uint64_t owed = static_cast<uint64_t>(allowed * 1e9);
  return std::max(std::min(took, kLongestPauseNs), owed > took ? owed - took : 0);
}

}  // namespace pelton::broker
