#include "broker/replica/tiering/tiered_partition.h"

#include <algorithm>
#include <utility>

#include "broker/replica/partition/checkpoints.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/remote/store_access.h"
#include "reactor/base/event_log.h"
#include "storage/log/core/log_tiering.h"

namespace pelton::broker {
namespace {

constinit EventKind remote_start_raised("remote_log_start_raised", "Raised the log start of a tiered partition");

bool uploads_segments(const Partition& partition) {
  return partition.config().remote_storage && !partition.config().remote_copy_disabled;
}

bool discards_remote_data(const storage::LogConfig& config) {
  return !config.remote_storage && config.remote_delete_on_disable;
}

// In a cluster, tiering may be enabled again and another replica may rely on a copy before its deletion is recorded.
// Copies of local records therefore stay until the log start passes them, unless compaction makes them outdated.
bool discards_live_copies(const Partition& partition) {
  return discards_remote_data(partition.config()) && (!partition.is_replicated() || partition.config().compact_policy);
}

// Omits a local segment that begins before `offset`, because the chain has counted a part of it.
uint64_t local_bytes_after(const storage::Log& log, int64_t offset) {
  const uint64_t bytes = log.tiering().size_from(offset);
  if (offset <= log.local_log_start_offset() || log.tiering().size_from(offset - 1) > bytes) return bytes;
  const std::optional<storage::ClosedSegment> shared = log.tiering().closed_segment(offset);
  return shared ? bytes - shared->size : 0;
}

// The first leader epoch in an upload counts as the log start in a later repair or restore, so an upload without the
// epochs of the remote records would give those up. A replica of a cluster may only have an outdated log start,
// so it continues, and recover_prefix() completes its epochs.
bool has_lost_remote_epochs(Partition& partition, const storage::RemoteSegments& segments) {
  const storage::Log& log = partition.log();
  const storage::EpochHistory history = log.leader_epochs();
  const int64_t start = log.log_start_offset();
  if (partition.is_replicated() || history.empty()) return false;
  const int64_t known_from = history.front().start_offset;
  if (start >= std::min(known_from, log.local_log_start_offset())) return false;
  const auto first = std::ranges::find_if(
      segments.finished(), [&](const storage::RemoteSegment* segment) { return segment->end_offset >= start; });
  return first == segments.finished().end() || (*first)->end_offset < known_from;
}

}  // namespace

TieredPartition::TieredPartition(TieringContext& context, storage::RemotePartition id)
    : target_{context, std::move(id), {}} {}

TieredPartition::TermId TieredPartition::term_of(Partition& partition) {
  return {partition.leader_epoch(), partition.log_generation(), partition.log().truncations(),
          partition.config().remote_storage};
}

Partition* TieredPartition::usable_replica() const {
  Partition* partition = target_.replica();
  if (partition == nullptr || target_.segments() == nullptr) return nullptr;
  return partition->log().failed() || partition->log().truncating() ? nullptr : partition;
}

bool TieredPartition::leads(const Partition* partition) const {
  return partition != nullptr && partition->is_leader() && target_.context.tier.metadata.is_current(target_.key());
}

Partition* TieredPartition::led_replica() const {
  Partition* partition = usable_replica();
  return leads(partition) && term_ && term_->id == term_of(*partition) ? partition : nullptr;
}

void TieredPartition::update() {
  if (std::exchange(round_, target_.context.round) != target_.context.round) {
    retention_due_ = true;
    cleaner_.begin_round();
  }
  Partition* partition = usable_replica();
  if (led_replica() == nullptr) {
    copier_.cancel();
    term_.reset();
    // Only a leader uploads and searches for holes, and the next term finds its own failures.
    target_.context.tier.health.end_failure(RemoteActivity::kCopy, target_.key());
    target_.context.tier.health.end_failure(RemoteActivity::kMetadata, target_.key());
    if (leads(partition)) term_ = Term{term_of(*partition), {}};
  } else if (!uploads_segments(*partition)) {
    copier_.cancel();
  } else {
    copier_.cancel_below(partition->log().log_start_offset());
  }
  supplier_.update();
  for (storage::RemoteSegment& segment : copier_.advance()) cleaner_.add_abandoned(std::move(segment));
  cleaner_.advance();
  if (partition == nullptr) {
    // The metadata topic may have been deleted, and then the copies are of no use.
    if (Partition* replica = target_.replica()) replica->set_remote_end(confirmer_.update(*replica, -1));
    return;
  }

  const storage::Log& log = partition->log();
  // A follower accepts any copy, because its leader may no longer have the records to upload them again.
  const auto [copied_end, deletable_end] =
      target_.segments()->follow(log.leader_epochs(), {.from = log.local_log_start_offset(),
                                                       .whole_only = partition->is_leader(),
                                                       .durable_end = log.durable_end().offset});
  remote_end_ = copied_end;
  const bool relies_on_copies = partition->config().remote_storage && !cleaner_.copies_in_doubt();
  partition->log().tiering().on_listed_in_store(deletable_end);
  partition->set_remote_end(confirmer_.update(*partition, relies_on_copies ? deletable_end : -1));
  // The copy may end in the active segment, which an idle page-cache topic would never sync.
  if (deletable_end < remote_end_ && remote_end_ <= log.written_end().offset &&
      log.tiering().closed_segment(deletable_end)) {
    partition->log().request_sync();
  }
  // Disabling deletes the copies of records that the leader keeps locally, and that a follower may have dropped.
  if (term_ || (!partition->is_leader() && !uploads_segments(*partition))) follow_deletions(*partition);
  if (!term_) return;
  if (retention_due_ && target_.context.catalog_is_fresh()) apply_retention(*partition);
  sync_log_start(*partition);
  measure_lag(*partition);
}

// A new leader may not know the log start of the previous one. Only a recorded deletion proves that it has risen.
void TieredPartition::follow_deletions(Partition& partition) {
  const storage::Log& log = partition.log();
  const storage::RemoteSegments& segments = *target_.segments();
  int64_t start = std::min(segments.deleted_end(), log.local_log_start_offset());
  if (start <= log.log_start_offset()) return;
  const auto first = std::ranges::find_if(segments.finished(), [&](const storage::RemoteSegment* segment) {
    return segment->end_offset >= log.log_start_offset();
  });
  if (first != segments.finished().end()) start = std::min(start, (*first)->start_offset);
  raise_log_start(partition, start, "deleted_earlier");
}

void TieredPartition::apply_retention(Partition& partition) {
  const storage::Log& log = partition.log();
  const storage::LogConfig& config = partition.config();
  if (discards_remote_data(config)) return raise_log_start(partition, log.local_log_start_offset(), "disabled");
  RemoteChain& chain = term_->chain;
  WorkStep step(target_.context.here.shard.loop().budget());
  const int64_t local_start = log.local_log_start_offset();
  if (!chain.extend(*target_.segments(), log.leader_epochs(), log.log_start_offset(), local_start, step)) {
    return target_.wake();
  }
  retention_due_ = false;
  term_->hole.reset();
  if (config.delete_policy) {
    const int64_t before_ms = config.retention_ms < 0 ? -1 : target_.context.now_ms() - config.retention_ms;
    const uint64_t local_bytes = config.retention_bytes < 0 ? 0 : local_bytes_after(log, chain.end());
    const int64_t upper = partition.high_watermark().offset;
    raise_log_start(partition, chain.expired_end(before_ms, config.retention_bytes, local_bytes, upper), "retention");
    raise_log_start(partition, log.tiering().expired_end(), "retention");
  }
  const std::optional<storage::OffsetRange> hole = chain.first_hole();
  if (hole) chain = {};
  if (!hole || hole->end <= log.log_start_offset()) {
    partition.set_remote_hole(std::nullopt);
    return target_.clear_error(RemoteActivity::kMetadata);
  }
  if (hole_repair_.idle()) term_->hole = {std::max(hole->begin, log.log_start_offset()), hole->end};
}

void TieredPartition::raise_log_start(Partition& partition, int64_t offset, const char* reason) {
  offset = std::min(offset, partition.high_watermark().offset);
  if (offset <= partition.log().log_start_offset()) return;
  partition.raise_log_start(offset);
  if (!remote_start_raised.admit()) return;
  remote_start_raised.log(
      {{"topic", target_.id.topic}, {"partition", target_.id.index}, {"offset", offset}, {"reason", reason}});
}

void TieredPartition::sync_log_start(Partition& partition) {
  TieringContext& context = target_.context;
  const int64_t start = partition.log().log_start_offset();
  if (syncing_ || start <= term_->durable_start || context.here.partitions->file_users().is_switching(&partition)) {
    return;
  }
  // Saving a log start costs as much as the directory has partitions, so it waits until a deletion may need it.
  const DeletionRules then{*target_.segments(), partition.log().leader_epochs(), partition.leader_epoch(), start,
                           discards_live_copies(partition)};
  if (then.first_finished() == nullptr && then.segments.unfinished().empty()) return;
  syncing_ = true;
  storage::LogDir* home = partition.log().home();
  home->note_log_start(checkpoint_of(partition));
  LogStartSync& sync = context.syncs.try_emplace(home, context.here.calls, context.log_starts, home).first->second;
  sync.wait(context.lifetime.guard([this, start, term = term_->id](Status synced) {
    syncing_ = false;
    if (!synced) return target_.report_error(RemoteActivity::kDelete, "save the log start", to_string(synced.error()));
    if (term_ && term_->id == term) term_->durable_start = start;
    target_.wake();
  }));
}

void TieredPartition::measure_lag(Partition& partition) {
  term_->lag_bytes = term_->lag_segments = 0;
  const storage::Log& log = partition.log();
  auto segment = log.tiering().closed_segment(std::max(remote_end_, log.local_log_start_offset()));
  for (; segment && uploads_segments(partition); segment = log.tiering().closed_segment(segment->end_offset)) {
    term_->lag_bytes += segment->size;
    ++term_->lag_segments;
  }
  if (term_->lag_segments == 0) {
    term_->backlog.reset();
    return target_.clear_error(RemoteActivity::kCopy);
  }
  const std::shared_ptr<storage::DiskScheduler>& disk = log.home()->scheduler;
  if (!term_->backlog || &term_->backlog->disk() != disk.get()) {
    term_->backlog = std::make_unique<storage::DiskBacklog>(disk, storage::DiskWork::kTiering);
  }
  // A topic may postpone its uploads. Only the segments that have to wait behind an upload are then known to be due.
  const bool postpones = partition.config().remote_copy_lag_ms != 0;
  term_->backlog->set(postpones && copier_.idle() ? 0 : term_->lag_bytes);
}

bool TieredPartition::can_check_store() const {
  const storage::RemoteSegments* segments = target_.segments();
  return (segments != nullptr && !segments->finished().empty()) ||
         target_.context.tier.budgets.known_objects.is_usable();
}

bool TieredPartition::may_change_store() const {
  return target_.context.tier.access.hold_reason() == nullptr && can_check_store();
}

bool TieredPartition::start_copy() {
  Partition* partition = led_replica();
  if (partition == nullptr || !uploads_segments(*partition) || !may_change_store()) return false;
  if (has_lost_remote_epochs(*partition, *target_.segments())) return false;
  // A deposed leader must not bring back objects that its successor has deleted.
  const storage::RemoteSegment* lost = target_.context.catalog_is_fresh() ? confirmer_.lost_copy() : nullptr;
  if (lost == nullptr || !PartitionCopier::has_source_of(partition->log(), *lost))
    return copier_.start(*partition, remote_end_);
  if (!copier_.rewrite(partition->log(), *lost)) return false;
  confirmer_.forget_lost_copy();
  return true;
}

bool TieredPartition::start_upkeep() {
  if (Partition* partition = usable_replica(); partition != nullptr && confirmer_.start(*partition)) return true;
  // An import must not take over a copy that this broker is about to delete.
  const bool may_import = !cleaner_.has_abandoned() && can_check_store();
  if (supplier_.start(may_import && copier_.idle())) return true;
  if (Partition* leader = led_replica(); leader != nullptr && term_->hole && may_import) {
    if (hole_repair_.start(*leader, *std::exchange(term_->hole, std::nullopt))) return true;
  }
  if (may_change_store()) cleaner_.start(deletion_rules());
  return false;
}

std::optional<DeletionRules> TieredPartition::deletion_rules() const {
  const TieringContext& context = target_.context;
  if (topic_deleted() && target_.segments() != nullptr && context.here.catalog->find(target_.id.topic_id) == nullptr) {
    return DeletionRules{.segments = *target_.segments(), .everything = true};
  }
  Partition* partition = led_replica();
  if (partition == nullptr) return std::nullopt;
  const storage::Log& log = partition->log();
  DeletionRules rules{*target_.segments(), log.leader_epochs(), partition->leader_epoch(), term_->durable_start};
  if (const IsrState* isr = partition->is_replicated() ? partition->replica()->isr_state() : nullptr) {
    for (const FollowerState& follower : isr->followers()) {
      if (!isr->maybe_in_isr(follower.id)) continue;
      rules.confirmed_start = std::min(rules.confirmed_start, follower.log_start_offset);
    }
  }
  rules.everything = discards_live_copies(*partition) && context.catalog_is_fresh() &&
                     rules.confirmed_start >= log.local_log_start_offset();
  return rules;
}

void TieredPartition::describe(TieringStatus& status) const {
  if (led_replica() != nullptr) {
    status.copy_lag_bytes = term_->lag_bytes;
    status.copy_lag_segments = term_->lag_segments;
  } else if (target_.failed_activity != RemoteActivity::kConfirm) {
    return;
  }
  status.last_error = target_.last_error;
  status.last_error_ms = target_.last_error_ms;
  if (const char* reason = target_.context.tier.access.hold_reason();
      reason != nullptr && status.copy_lag_segments > 0) {
    status.last_error = fmt::format("Uploads pause, because {}", reason);
    status.last_error_ms = target_.context.now_ms();
  }
}

bool TieredPartition::idle() const {
  if (syncing_ || !copier_.idle() || !cleaner_.idle()) return false;
  if (!confirmer_.idle() || !hole_repair_.idle() || !supplier_.idle()) return false;
  const storage::RemoteSegments* segments = target_.segments();
  if (topic_deleted()) return segments == nullptr || segments->empty();
  Partition* partition = usable_replica();
  return partition == nullptr || !is_tiered(*partition, *segments);
}

bool is_tiered(Partition& partition, const storage::RemoteSegments& segments) {
  const storage::Log& log = partition.log();
  return partition.config().remote_storage || !segments.empty() ||
         log.log_start_offset() < log.local_log_start_offset();
}

}  // namespace pelton::broker
