#include "broker/replica/directories/refills.h"

#include <algorithm>
#include <optional>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

const char* explain_refill(RefillReason reason) {
  if (reason == RefillReason::kMissedDeletions) {
    return "was behind for longer than delete.retention.ms, or was interrupted in its first copy, and may have missed "
           "deletions. Its files are kept in a -stray directory until it is in sync, or their space is needed";
  }
  if (reason == RefillReason::kCopiesDiffer) {
    return "lacks segments or has damaged ones. Its files are kept in a -stray directory. Keep that while another "
           "replica reports missing or damaged segments, because it may hold the only copy of them";
  }
  return "is missing or damaged. Any remaining files are kept in a -stray directory, which you can delete when it is "
         "in sync";
}

}  // namespace

Refills::Refills(BrokerShard& here, OtherCopies& others)
    : here_(here),
      others_(others),
      budget_(here, others_),
      started_(here.shard.loop(), LogLevel::kWarn, "replicas are being refilled on this shard"),
      postponed_(here.shard.loop(), LogLevel::kWarn, "refills wait for other replicas on this shard") {}

RefillFacts Refills::facts_of(Partition& partition) const {
  const ReplicaCondition& condition = partition.replica()->condition();
  const storage::Log& log = partition.log();
  const bool online = log.home() != nullptr && !log.home()->offline();
  return {.need = condition.refill().state(),
          .fence = condition.fence().state(),
          .verified = condition.verified(),
          .home = online ? std::optional(log.home()->directory_id()) : std::nullopt,
          .log_failed = log.failed(),
          .lost_records = log.failed() && here_.partitions->loaders().has_lost_records(partition)};
}

RefillStep Refills::advance(Partition& partition, const PartitionInfo& info, const ReplicaStanding& standing) {
  using enum RefillStep::Action;
  ReplicaCondition& condition = partition.replica()->condition();
  RefillFacts facts = facts_of(partition);
  const bool copies = !condition.complete() || (partition.replica()->being_added() && !standing.in_isr);
  if (copies && !facts.log_failed && !condition.space().budgeted) budget_.watch(partition);
  const RefillReason reason = refill_reason(standing, facts);
  if (reason == RefillReason::kNone) condition.refill().on_indispensable();
  facts.dispensable = reason == RefillReason::kCopiesDiffer && advance_departure(partition, info);
  std::optional<storage::LogRemoval::Files> files;
  if (wants_room(standing, facts)) {
    files = budget_.request(partition, /*temporary=*/reason == RefillReason::kMissedDeletions);
  } else {
    budget_.cancel(partition);
  }
  facts.has_room = files.has_value();

  RefillStep step = next_refill_step(standing, facts);
  if (step.action == kStopFetching) {
    condition.fence().on_stop(*partition.replica());
    facts.fence = condition.fence().state();
    step = next_refill_step(standing, facts);
  }
  if (step.action == kResumeFetching) condition.fence().on_resume(*partition.replica());
  if (step.action == kFence) condition.fence().on_incomplete_id_sent();
  if (step.action == kDiscard && files) step.pending = !discard(partition, info.leader, reason, *files);
  return step;
}

bool Refills::advance_departure(Partition& partition, const PartitionInfo& info) {
  RefillNeed& need = partition.replica()->condition().refill();
  std::optional<size_t> copies = 0;
  if (can_spare(here_, partition, info)) copies = others_.count_copies(partition, info);
  if (copies == size_t{0} && !need.postponed()) {
    need.on_postponed();
    postponed_.tell(
        "{} needs a refill, but keeps its log until the other replicas meet min.insync.replicas and one of them is "
        "intact. Start their brokers, add a replica, or lower that setting",
        partition.id().directory_name());
  }
  if (copies.value_or(0) == 0) {
    need.on_indispensable();
    return false;
  }
  const uint64_t now_ns = here_.shard.loop().now_ns();
  need.on_dispensable(now_ns + refill_delay_ns(info.isr, info.leader, here_.config.node_id));
  return now_ns >= *need.leave_ns();
}

bool Refills::discard(Partition& partition, int32_t leader, RefillReason reason, storage::LogRemoval::Files files) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const std::string name = partition.id().directory_name();
  if (partition.replica()->condition().fence().state() != FetchFence::State::kNeverFetched) {
    // A failed log no longer knows how far it has reached.
    replaced_[key] = std::max(replaced_[key], partition.log().failed() ? INT64_MAX : partition.log().next_offset());
  }
  if (!here_.partitions->discard(partition, files)) return false;
  budget_.on_discarded(key);
  started_.tell("{} is refilled from broker {}, because it {}", name, leader, explain_refill(reason));
  return true;
}

std::optional<int64_t> Refills::replaced_end(const Partition& partition) const {
  const auto found = replaced_.find({partition.topic_id(), partition.id().partition});
  return found != replaced_.end() ? std::optional(found->second) : std::nullopt;
}

void Refills::finish(Partition& partition, bool has_rejoined) {
  replaced_.erase({partition.topic_id(), partition.id().partition});
  // If the new copy has a gap, the old files may be the last that hold those offsets.
  if (!has_rejoined || !partition.config().compact_policy || partition.log().findings().gap_from(0)) return;
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    here_.partitions->remover().removal().delete_refilled(*directory, partition.id(), partition.topic_id());
  }
  budget_.on_old_copy_deleted({partition.topic_id(), partition.id().partition});
}

}  // namespace pelton::broker
