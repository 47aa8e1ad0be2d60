#include "broker/replica/directories/refills.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {
namespace {

// Working replicas leave the ISR this far apart, so that two of them do not count on each other.
constexpr uint64_t kRefillStaggerNs = 2'000'000'000;

const char* explain_refill(Refill reason) {
  if (reason == Refill::kMissedDeletions) {
    return "was behind for longer than delete.retention.ms, or was interrupted in its first copy, and may have missed "
           "deletions. Its files are kept in a -stray directory until it is in sync, or their space is needed";
  }
  if (reason == Refill::kMissingSegments) {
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

Refill Refills::reason_for(Partition& partition, const PartitionInfo& info) const {
  // A leader that recovers from an unclean election may be copying from this replica.
  const bool recovering = info.extra != nullptr && info.extra->leader_recovery_state != 0;
  const storage::LogDir* home = partition.log().home();
  if (info.leader < 0 || info.leader == here_.config.node_id || recovering || home == nullptr || home->offline()) {
    return Refill::kNone;
  }
  if (!partition.log().failed()) return partition.replica()->condition().refill;
  return here_.partitions->loaders().has_lost_records(partition) ? Refill::kLostRecords : Refill::kNone;
}

Refills::Step Refills::advance(Partition& partition, const PartitionInfo& info) {
  ReplicaCondition& condition = partition.replica()->condition();
  if (!condition.verified && !partition.log().failed() && !std::exchange(condition.progress.watched, true)) {
    budget_.watch(partition);
  }
  const Refill reason = reason_for(partition, info);
  if (reason == Refill::kNone) condition.progress.leave_ns = 0;
  // A copy with any other reason cannot follow its leader, so no write depends on it.
  if (reason == Refill::kNone || (reason == Refill::kMissingSegments && !is_dispensable(partition, info))) {
    budget_.cancel(partition);
    resume_fetching(partition);
    return {.pending = reason != Refill::kNone};
  }
  const auto files = budget_.request(partition, /*temporary=*/reason == Refill::kMissedDeletions);
  if (!files && reason != Refill::kMissedDeletions) {
    resume_fetching(partition);
    return {.pending = true};
  }
  if (std::ranges::count(info.isr, here_.config.node_id) > 0) {
    // The withdrawn id keeps the copy the current one, in case the refill is cancelled.
    const Uuid id = condition.verified ? withdrawn_id(partition.log().home()->directory_id()) : kIncompleteDirectoryId;
    return {.decides = true, .assign = id};
  }
  return files ? fence_and_discard(partition, info, reason, *files) : Step{.pending = true};
}

bool Refills::is_dispensable(Partition& partition, const PartitionInfo& info) {
  RefillProgress& progress = partition.replica()->condition().progress;
  std::optional<size_t> copies = 0;
  if (can_spare(here_, partition, info)) copies = others_.count_copies(partition, info);
  if (copies == size_t{0} && !std::exchange(progress.postponed, true)) {
    postponed_.tell(
        "{} needs a refill, but keeps its log until the other replicas meet min.insync.replicas and one of them is "
        "intact. Start their brokers, add a replica, or lower that setting",
        partition.id().directory_name());
  }
  if (copies.value_or(0) == 0) {
    progress.leave_ns = 0;
    return false;
  }
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (progress.leave_ns == 0) {
    const auto goes_first = [&](int32_t id) { return id != info.leader && id < here_.config.node_id; };
    progress.leave_ns =
        now_ns + (kRefillStaggerNs * static_cast<uint64_t>(std::ranges::count_if(info.isr, goes_first)));
  }
  return now_ns >= progress.leave_ns;
}

// A leader proposes a follower for the ISR only when it handles a fetch, and any change of the partition invalidates
// the proposal. The incomplete id is such a change, if it follows the last fetch. It also keeps a crash from making
// the empty log pass for the old one.
Refills::Step Refills::fence_and_discard(Partition& partition, const PartitionInfo& info, Refill reason,
                                         storage::LogRemoval::Files files) {
  Fetching& fetching = partition.replica()->condition().fetching;
  if (fetching == Fetching::kActive) {
    fetching = Fetching::kStopping;
    here_.partitions->announce_condition(partition);
  }
  // A failed log must not stay electable while its leader is unreachable.
  if (fetching == Fetching::kStopping) return {.pending = true, .decides = !partition.log().failed()};
  if (info.directory != kIncompleteDirectoryId) {
    if (fetching == Fetching::kStopped) fetching = Fetching::kFencing;
    return {.decides = true, .assign = kIncompleteDirectoryId};
  }
  if (fetching == Fetching::kStopped) return {.decides = true, .assign = withdrawn_id(kIncompleteDirectoryId)};

  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const std::string name = partition.id().directory_name();
  if (fetching != Fetching::kNever) {
    // A failed log no longer knows how far it has reached.
    replaced_[key] = std::max(replaced_[key], partition.log().failed() ? INT64_MAX : partition.log().next_offset());
  }
  if (!here_.partitions->discard(partition, files)) return {.pending = true, .decides = true};
  budget_.on_discarded(key);
  started_.tell("{} is refilled from broker {}, because it {}", name, info.leader, explain_refill(reason));
  return {.decides = true};
}

bool Refills::is_behind_replaced_copy(Partition& partition) const {
  const auto found = replaced_.find({partition.topic_id(), partition.id().partition});
  if (found == replaced_.end()) return false;
  const storage::Log& log = partition.log();
  return (partition.config().synced() ? log.durable_end() : log.written_end()).offset < found->second;
}

void Refills::resume_fetching(Partition& partition) {
  ReplicaCondition& condition = partition.replica()->condition();
  if (!condition.stops_fetching()) return;
  condition.fetching = Fetching::kActive;
  here_.partitions->announce_condition(partition);
}

void Refills::finish(Partition& partition) {
  replaced_.erase({partition.topic_id(), partition.id().partition});
  // If the new copy has a gap, the old files may be the last that hold those offsets.
  if (!partition.config().compact_policy || partition.log().gap_from(0)) return;
  for (storage::LogDir* directory : here_.log_dirs.online()) {
    here_.partitions->remover().removal().delete_refilled(*directory, partition.id(), partition.topic_id());
  }
}

}  // namespace pelton::broker
