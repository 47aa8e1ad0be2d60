#include "broker/replica/follower/truncation.h"

#include <utility>

#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/rules/follower_rules.h"
#include "reactor/base/event_log.h"
#include "reactor/base/log.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constinit EventKind truncation_event{"replica_truncated", "Truncating a replica"};

}  // namespace

Result<std::optional<Truncation::Cut>, proto::ErrorCode> Truncation::find(
    const proto::FetchResponse::PartitionData& row, Bytes records) const {
  const storage::Log& log = partition_.log();
  if (const auto& leader = row.diverging_epoch; leader.epoch >= 0) {
    if (leader.end_offset < 0) return std::unexpected(proto::ErrorCode::kUnknownServerError);
    return Cut{divergence_offset(log.end_of_epoch(leader.epoch).end_offset, leader.end_offset), "diverged"};
  }
  // If the first batch reaches across the end of the log, the log goes back to the start of that batch.
  const int64_t end = log.next_offset();
  const std::optional<proto::BatchView> first = proto::BatchIterator(records).next();
  if (!first || first->base_offset() >= end) return std::nullopt;
  if (first->base_offset() < 0 || first->last_offset() < end || first->crc() != first->computed_crc() ||
      first->partition_leader_epoch() > partition_.leader_epoch()) {
    return std::unexpected(proto::ErrorCode::kCorruptMessage);
  }
  const bool empty = log.log_start_offset() == end;
  return Cut{first->base_offset(), "inside_batch", /*restart=*/empty, empty ? end : 0};
}

Result<bool, proto::ErrorCode> Truncation::begin(const Cut& cut) {
  // The source of a recovering leader has no authority over its log, and may have lost records since the comparison.
  if (partition_.replica()->recovering() && !cut.restart) return std::unexpected(proto::ErrorCode::kOffsetOutOfRange);
  storage::Log& log = partition_.log();
  const int64_t end = log.next_offset();
  const int64_t committed = partition_.high_watermark().offset;
  const bool confirmed = partition_.replica()->condition().confirmed();
  const storage::KeepCut keep = keep_for_cut({.offset = cut.offset,
                                              .high_watermark = committed,
                                              .confirmed = confirmed,
                                              .damage_follows = log.findings().damage_from(cut.offset).has_value()});
  cut.restart ? log.restart_at(cut.offset) : log.truncate(cut.offset, keep);
  // Only epochs were dropped. The error prevents a busy loop with a leader that keeps rejecting this log.
  if (!log.truncating()) return std::unexpected(proto::ErrorCode::kOffsetOutOfRange);

  const std::string name = partition_.id().directory_name();
  ++shard_.counters_.truncations;
  if (!cut.restart && cut.offset < committed) {
    ++shard_.counters_.truncations_below_high_watermark;
    log_error(
        "Truncating {} to offset {}, below its high watermark {}: leader {} does not have these committed records, so "
        "consumers lose them. They are kept in {}/*.committed-*.cut. Check the controller's log for an unclean "
        "election",
        name, cut.offset, committed, partition_.leader_id(), log.directory());
  }
  if (truncation_event.admit()) {
    truncation_event.log({{"topic", std::string_view(partition_.id().topic)},
                          {"partition", partition_.id().partition},
                          {"leader", partition_.leader_id()},
                          {"reason", cut.reason},
                          {"end_offset", end},
                          {"offset", cut.offset}});
    if (!cut.restart && !confirmed && cut.offset >= committed) {
      log_warn(
          "Leader {} lacks the offsets of {} from {} on, which this broker had stored before its restart. They can "
          "have been committed only if an unclean election or an adoption has happened since, and are kept in "
          "{}/*.unconfirmed-*.cut",
          partition_.leader_id(), name, cut.offset, log.directory());
    }
  }
  // If the leader's epochs contradict its batches, it rejects the same records each time that they have been fetched.
  if (std::exchange(last_offset_, cut.offset) != cut.offset || cut.restart) return false;
  shard_.failures_.tell(
      "Broker {} made {} truncate to offset {} again. Retrying; if this continues, check the leader's "
      "leader-epoch-checkpoint against its batches",
      partition_.leader_id(), name, cut.offset);
  return true;
}

}  // namespace pelton::broker
