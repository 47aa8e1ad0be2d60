#include "tools/cli/rules/cluster_state.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "broker/core/common/copy_rule.h"

namespace pelton::cli {
namespace {

auto* find_partition(auto& partitions, const client::TopicPartition& id) {
  auto found = std::ranges::partition_point(partitions, [&](const auto& each) { return each.id < id; });
  return found != partitions.end() && found->id == id ? &*found : nullptr;
}

}  // namespace

bool has_id(const BrokerIds& ids, int32_t id) { return std::ranges::find(ids, id) != ids.end(); }

BrokerIds without_ids(BrokerIds ids, const BrokerIds& removed) {
  std::erase_if(ids, [&](int32_t id) { return has_id(removed, id); });
  return ids;
}

// The missing segments of a single node, and a hole in a tiered partition, show only in the number of offsets.
bool counts_as_copy(const client::CopyIntegrity& copy) {
  return broker::counts_as_copy({.copy_state = std::to_underlying(copy.state),
                                 .intact = copy.intact && copy.lack_offsets == 0,
                                 .has_damage = copy.has_damage || copy.lack_offsets > 0});
}

bool has_complete_local_log(const client::CopyIntegrity& copy) {
  return copy.intact && broker::counts_as_copy({.copy_state = std::to_underlying(copy.state), .intact = true});
}

bool lack_the_same(const client::CopyIntegrity& one, const client::CopyIntegrity& other) {
  return one.lack_offsets > 0 && one.lack_offsets == other.lack_offsets && one.lack.begin == other.lack.begin &&
         one.lack.end == other.lack.end;
}

bool BrokerState::has_severe_problem() const { return std::ranges::any_of(problems, &client::BrokerProblem::severe); }

bool BrokerState::cordoned() const {
  return std::ranges::any_of(log_dirs, &client::LogDirDescription::cordoned) &&
         std::ranges::all_of(log_dirs, [](const auto& directory) { return directory.cordoned || !directory.online; });
}

void ClusterState::take_listed_sizes() {
  for (const auto& entry : brokers) {
    for (const client::LogDirDescription& directory : entry.second.log_dirs) {
      for (const client::StoredReplica& replica : directory.replicas) {
        PartitionState* partition = find(replica.partition);
        if (partition != nullptr) partition->bytes = std::max(partition->bytes, bounded_size(replica.bytes));
      }
    }
  }
}

bool ClusterState::is_up(int32_t broker) const {
  auto found = brokers.find(broker);
  return found != brokers.end() && found->second.up();
}

PartitionState* ClusterState::find(const client::TopicPartition& partition) {
  return find_partition(partitions, partition);
}

const PartitionState* ClusterState::find(const client::TopicPartition& partition) const {
  return find_partition(partitions, partition);
}

BrokerIds ClusterState::live_isr(const PartitionState& partition) const {
  BrokerIds ids = without_ids(partition.isr, partition.offline);
  std::erase_if(ids, [&](int32_t broker) { return !is_up(broker); });
  return ids;
}

BrokerIds ClusterState::copies(const PartitionState& partition) const {
  BrokerIds ids = live_isr(partition);
  std::erase_if(ids, [&](int32_t broker) { return partition.incomplete.contains(broker); });
  return ids;
}

BrokerIds ClusterState::lacking(const PartitionState& partition) const {
  BrokerIds ids;
  for (const auto& [broker, copy] : partition.incomplete) {
    if (copy.state != client::CopyState::kBusy && has_id(live_isr(partition), broker)) ids.push_back(broker);
  }
  return ids;
}

bool ClusterState::leaves_only_unproven_copies(const PartitionState& partition, const BrokerIds& leaving) const {
  return std::ranges::any_of(lacking(partition), [&](int32_t damaged) {
    const client::CopyIntegrity& lack = partition.incomplete.at(damaged);
    const auto may_have_them = [&](int32_t replica) {
      const auto report = partition.incomplete.find(replica);
      if (report == partition.incomplete.end()) return has_id(partition.reporting, replica) || !is_up(replica);
      return replica != damaged && has_id(partition.isr, replica) && !lack_the_same(report->second, lack);
    };
    const auto has_them = [&](int32_t replica) {
      const auto report = partition.incomplete.find(replica);
      if (report == partition.incomplete.end()) return has_id(partition.reporting, replica);
      const client::CopyIntegrity& other = report->second;
      return other.lack_offsets > 0 && lack.lack_offsets > 0 &&
             (other.lack.end <= lack.lack.begin || lack.lack.end <= other.lack.begin);
    };
    return (lack.lack_offsets > 0 || lack.has_damage) && std::ranges::any_of(leaving, may_have_them) &&
           std::ranges::none_of(without_ids(live_isr(partition), leaving), has_them);
  });
}

Health ClusterState::health(const PartitionState& partition) const {
  if (!is_up(partition.leader)) return Health::kOffline;
  const size_t in_sync = live_isr(partition).size();
  if (in_sync >= partition.original().size())
    return lacking(partition).empty() ? Health::kHealthy : Health::kIncomplete;
  return in_sync < partition.min_isr ? Health::kBelowMinIsr : Health::kUnderReplicated;
}

std::vector<const PartitionState*> ClusterState::unhealthy_partitions() const {
  // Within a state, partitions with fewer in-sync replicas are worse.
  std::multimap<std::tuple<bool, Health, size_t>, const PartitionState*> ranked;
  for (const PartitionState& partition : partitions) {
    const Health state = health(partition);
    if (state == Health::kHealthy) continue;
    ranked.emplace(std::tuple(partition.internal(), state, live_isr(partition).size()), &partition);
  }
  std::vector<const PartitionState*> result;
  result.reserve(ranked.size());
  for (const auto& entry : ranked) result.push_back(entry.second);
  return result;
}

StopEffect ClusterState::stop_effect(const PartitionState& partition, int32_t broker) const {
  if (partition.leader < 0) return StopEffect::kNone;
  if (is_up(broker) && has_id(partition.replicas, broker) && leaves_only_unproven_copies(partition, {broker}))
    return StopEffect::kHarmful;
  if (!has_id(partition.isr, broker)) {
    // A replica outside the ISR can still supply the records that all members lack.
    const bool supplies =
        is_up(broker) && has_id(partition.original(), broker) && !partition.incomplete.contains(broker);
    const bool is_needed = copies(partition).empty() && !lacking(partition).empty();
    return supplies && is_needed ? StopEffect::kHarmful : StopEffect::kNone;
  }
  const size_t remaining = without_ids(copies(partition), {broker}).size();
  if (remaining >= partition.min_isr) return StopEffect::kNone;
  const size_t possible = without_ids(partition.original(), {broker}).size();
  return remaining < possible ? StopEffect::kHarmful : StopEffect::kUnavoidable;
}

bool ClusterState::needs_adding_replicas(const PartitionState& partition) const {
  const BrokerIds live = live_isr(partition);
  const size_t needed = std::min({partition.min_isr, live.size(), partition.original().size()});
  return without_ids(live, partition.adding).size() < needed ||
         (!partition.isr.empty() && without_ids(partition.isr, partition.adding).empty());
}

bool replica_lags(const PartitionState& partition, int32_t broker) {
  const bool in_sync =
      has_id(partition.isr, broker) && !has_id(partition.offline, broker) && !partition.incomplete.contains(broker);
  return partition.leader >= 0 && has_id(partition.replicas, broker) && !in_sync && !has_id(partition.adding, broker);
}

}  // namespace pelton::cli
