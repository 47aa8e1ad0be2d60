#include "broker/replica/maintenance/compaction_round.h"

#include <algorithm>
#include <utility>

#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"
#include "storage/dir/disk_reserve.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kLongestPauseNs = 1'000'000'000;
constexpr uint64_t kRestNs = uint64_t{3'600} * 1'000'000'000;
constexpr uint64_t kMaxRenamePollNs = 20'000'000;

constinit EventKind compaction_event{"compaction_completed", "Compacted a partition"};

bool must_keep_deletions(Partition& partition) {
  return partition.is_replicated() && partition.replica()->keeps_deletions();
}

}  // namespace

CompactionRound::CompactionRound(BrokerShard& here, Partition& partition, storage::CompactionPlan plan,
                                 CompactionScheduler& scheduler, CompactionScheduler::Permit permit,
                                 CompactionFailures& failures, CompactionBacklog& backlog,
                                 std::function<void(bool advanced)> on_end)
    : here_(here),
      directory_(*partition.log().home()),
      scheduler_(scheduler),
      permit_(permit),
      failures_(failures),
      backlog_(backlog),
      on_end_(std::move(on_end)),
      key_{partition.topic_id(), partition.id().partition},
      log_generation_(partition.log_generation()),
      truncations_(partition.log().truncations()),
      keeps_deletions_(must_keep_deletions(partition)),
      planned_end_(plan.end) {
  auto files =
      std::make_shared<storage::PacedFiles>(here.shard.io(), storage::DiskWork::kCompaction, directory_.scheduler);
  plan.files = files_ = files.get();
  plan.owned_files = std::move(files);
  here.partitions->file_users().begin_compaction(key_);
  plan.keep_deletions = keeps_deletions_;
  plan.reserve_key_bytes = [this](size_t bytes) { return scheduler_.reserve_keys(permit_, bytes); };
  totals_.began_ns = here.shard.loop().now_ns();
  for (const auto& segment : plan.segments) totals_.planned_bytes += segment.size;
  round_ = std::make_unique<storage::Compaction>(std::move(plan));
  report_backlog();
  submit();
}

// The removal waits for the step in flight.
void CompactionRound::note_replica_removed() {
  replica_removed_ = true;
  if (!ended()) files_->hurry();
}

Partition* CompactionRound::find_partition() const { return here_.partitions->find(key_.topic_id, key_.index); }

void CompactionRound::wait(uint64_t ns) { here_.start_timer(due_, std::max<uint64_t>(ns, 1'000'000)); }

uint64_t CompactionRound::throttle_delay_ns() {
  return scheduler_.throttle().delay_ns(throttle_position_, here_.shard.loop().now_ns(),
                                        here_.config.log_cleaner_bytes_per_second);
}

void CompactionRound::on_due() {
  if (here_.stopping) return;
  if (step_pending_) return apply_step();
  if (!round_is_valid(find_partition())) return end_round();
  scheduler_.trim_keys(permit_, compaction_limits(here_.config, here_.shard.count()));
  if (const uint64_t delay_ns = throttle_delay_ns(); delay_ns > 0) return wait(delay_ns);
  submit();
}

void CompactionRound::submit() {
  began_ns_ = here_.shard.loop().now_ns();
  bytes_before_ = round_->bytes_moved();
  cpu_ns_ = 0;
  if (!scheduler_.submit(permit_, here_.shard, job_, {.cpu_ns = &cpu_ns_})) return wait(kLongestPauseNs);
  in_step_ = find_partition();
  in_step_->log().track(storage::DiskQueue::kCompaction, operation_);
  here_.partitions->file_users().begin_compaction_step(in_step_);
}

void CompactionRound::work(HelperContext& /*context*/) {
  const Result<FileSystemSpace> space = here_.shard.io().files().space(directory_.path());
  scheduler_.set_usable_space(permit_, space ? space->usable_bytes : 0);
  step_ = round_->run();
}

void CompactionRound::worked(Shard& /*shard*/) {
  here_.partitions->file_users().end_compaction_step(std::exchange(in_step_, nullptr));
  if (here_.stopping) return;
  throttle_position_ = scheduler_.throttle().charge(round_->bytes_moved() - bytes_before_, began_ns_,
                                                    here_.config.log_cleaner_bytes_per_second);
  Partition* partition = find_partition();
  if (partition != nullptr && round_->directory_sync_failed()) {
    here_.storage.files->unsynced().note_failed_sync(partition->log().directory(), -round_->error().code);
    partition->log().note_failed_sync();
  }
  apply_step();
}

// The time that the renames take counts as part of the step. The log is polled less often the longer they take.
void CompactionRound::apply_step() {
  Partition* partition = find_partition();
  bool is_new_segment = !std::exchange(step_pending_, false) && step_ == storage::Compaction::Step::kRewritten;
  // A follower may have begun to copy the log after the round was planned.
  bool outdated = is_new_segment && !keeps_deletions_ && partition != nullptr && must_keep_deletions(*partition);
  if (outdated || !round_is_valid(partition) || !report_unreadable(*partition) || !take_step(*partition))
    return end_round();
  const uint64_t took_ns = here_.shard.loop().now_ns() - began_ns_;
  if (step_pending_) return wait(std::min(took_ns / 8, kMaxRenamePollNs));
  operation_.end(here_.shard.loop().now_ns());
  report_backlog();
  // A single thread leaves its core to the shards for as long as the step has used it, unless it falls behind.
  const bool rests = compaction_limits(here_.config, here_.shard.count()).threads == 1 &&
                     directory_.scheduler->urgency(storage::DiskWork::kCompaction) == 0;
  wait(std::max(rests ? std::min(cpu_ns_, kLongestPauseNs) : 0, throttle_delay_ns()));
}

// A byte is read at most twice and written once.
void CompactionRound::report_backlog() {
  const uint64_t planned = totals_.planned_bytes;
  backlog_.note_round(key_, planned_end_, planned - std::min(planned, round_->bytes_moved() / 3));
}

// The directory of a deleted partition may belong to a new topic of the same name by now, and a reload deletes the
// round's files and may bring other segments.
bool CompactionRound::round_is_valid(Partition* partition) const {
  return partition != nullptr && !partition->log().failed() && partition->log_generation() == log_generation_ &&
         !replica_removed_ && partition->log().truncations() == truncations_ &&
         round_->missing_end() <= partition->log().log_start_offset();
}

void CompactionRound::end_round() {
  operation_.end(here_.shard.loop().now_ns());
  here_.partitions->file_users().end_compaction(key_);
  // The round may hold the last descriptor of an unlinked segment, and closing that frees the segment's blocks.
  here_.storage.files->work().run(
      directory_.path() + "/", nullptr, [round = std::move(round_)](FileSystem&) { return Status(); }, nullptr);
  scheduler_.release(permit_);
  backlog_.end_round(key_);
  on_end_(advanced_);
}

bool CompactionRound::report_unreadable(Partition& partition) {
  using enum storage::UnreadableData::Kind;
  using Step = storage::Compaction::Step;
  while (reported_ < round_->unreadable().size()) {
    const storage::UnreadableData& place = round_->unreadable()[reported_++];
    if (place.kind != kCorruptBatch && place.kind != kBadFraming) continue;
    // A repair succeeds more often while the neighbors of the batch are as they are on the other replicas.
    const bool can_end = step_ == Step::kMore || step_ == Step::kRewritten;
    if (can_end && partition.is_replicated() && partition.log().findings().damage().empty()) {
      partition.report_damage({place.offset, place.offset + 1});
      if (!partition.log().findings().damage().empty()) return false;
    }
    partition.suspect_segment(place.offset);
  }
  return true;
}

bool CompactionRound::take_step(Partition& partition) {
  using Step = storage::Compaction::Step;
  Status placed;
  switch (step_) {
    case Step::kMore:
      return true;
    case Step::kRewritten:
      placed = partition.log().compaction().put_in_place(round_->rewritten().base_offset, round_->rewritten().size);
      step_pending_ = !placed && placed.error().code == EINPROGRESS;
      if (step_pending_) return true;
      if (placed) totals_.add(round_->rewritten());
      // Retention has deleted the segment, but the later ones still exist.
      if (!placed && placed.error().code == ENOENT) return true;
      if (!placed && placed.error().code == ECANCELED) {
        log_warn("Compaction of {} restarts because its .cleaned file was removed", partition.id().directory_name());
        return false;
      }
      if (!placed) log_warn("Compaction of {} failed: {}", partition.id().directory_name(), to_string(placed.error()));
      return placed.has_value();
    case Step::kSwap:
      placed = partition.log().compaction().advance_swap(round_->swap());
      step_pending_ = !placed && placed.error().code == EINPROGRESS;
      if (step_pending_) return true;
      if (placed) totals_.add(*round_->swap());
      if (!placed && placed.error().code != ECANCELED) take_failure(partition, placed.error());
      return placed.has_value();
    case Step::kDone:
    case Step::kFailed:
      advanced_ = step_ == Step::kDone && round_->clean_end() > partition.log().compaction().clean_end();
      partition.log().compaction().set_clean_end(round_->clean_end());
      failures_.warnings.log_new(partition.topic_id(), partition.id(), round_->unreadable());
      if (step_ == Step::kFailed) take_failure(partition, round_->error());
      if (step_ == Step::kDone && round_->merges_everything()) partition.log().compaction().note_merge_done();
      if (step_ == Step::kDone) log_round(partition);
      return false;
  }
  return false;
}

void CompactionRound::RoundTotals::add(const storage::Compaction::Rewritten& segment) {
  freed_bytes += static_cast<int64_t>(segment.old_size) - static_cast<int64_t>(segment.size);
  removed_records += segment.removed_records;
  ++rewritten_segments;
}

// A merge drops empty batches, so it frees some bytes too.
void CompactionRound::RoundTotals::add(const storage::SegmentSwap& swap) {
  if (swap.stage != storage::SegmentSwap::Stage::kDone || swap.cancelled) return;
  for (const auto& segment : swap.replaced) freed_bytes += static_cast<int64_t>(segment.size);
  freed_bytes -= static_cast<int64_t>(swap.size);
  merged_segments += swap.replaced.size();
}

void CompactionRound::log_round(const Partition& partition) const {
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

// A transient error is retried at the next check. Other errors are retried after 1 hour, when retention or newer keys
// may have removed their cause. A failed sync is never retried, and a failed read only after a repair.
void CompactionRound::take_failure(Partition& partition, SysError error) {
  bool unread = round_->read_failed() && storage::says_disk_failed(error);
  const char* next = "";
  if (round_->sync_failed() && error.code == EIO) {
    failures_.sync_failed = true;  // A later sync that succeeds would prove nothing.
    next = "; this shard compacts nothing in that log directory until the broker is restarted";
  } else if (unread || round_->directory_sync_failed()) {
    const bool repairable = partition.is_replicated() && !round_->directory_sync_failed();
    failures_.retries[key_] = {UINT64_MAX, repairable ? std::optional(truncations_) : std::nullopt};
    next = repairable ? "; the partition will not be compacted until it is repaired or the broker is restarted"
                      : "; the partition will not be compacted until the broker is restarted";
    if (round_->failed_read_offset() >= 0) partition.suspect_segment(round_->failed_read_offset());
  } else if (storage::is_out_of_space(error)) {
    next = "; it leaves room for other partitions, and continues when the disk has free space for 2 of its segments";
  } else if (!storage::is_transient(error) && error.code != ENOENT) {
    failures_.retries[key_] = {here_.shard.loop().now_ns() + kRestNs, truncations_};
    next = "; retrying in 1 hour";
  }
  if (error.code == EBADMSG && !round_->unreadable().empty()) return;  // The damage has its own warning.
  log_warn("Compaction of {} failed: {}{}", partition.id().directory_name(), to_string(error), next);
  if (unread) partition.on_read_failed(error);
}

}  // namespace pelton::broker
