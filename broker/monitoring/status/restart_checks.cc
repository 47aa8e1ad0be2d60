#include "broker/monitoring/status/restart_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <set>
#include <string_view>
#include <vector>

#include "broker/replica/partition/isr_state.h"
#include "reactor/base/printable.h"

namespace pelton::broker::status {
namespace {

constexpr std::string_view kRepairAdvice =
    "A repair normally ends by itself. If it is blocked, 'pelton-cli cluster status' names the cause and the remedy. "
    "To continue a rolling restart anyway, check only the ISR with --allow-incomplete of 'pelton-cli broker can-stop' "
    "and 'broker caught-up', and on Kubernetes delete the next pod by hand. If no replica has the records, give them "
    "up with 'pelton-cli partition accept-loss TOPIC:PARTITION'.\n";

// Counts partitions and names the first few.
class PartitionNames {
 public:
  void add(const TopicInfo& topic, const PartitionInfo& partition) {
    if (++count_ <= kMaxNames) names_ += fmt::format(" {}-{}", printable(topic.name), partition.index);
  }

  [[nodiscard]] std::string line(std::string_view problem) const {
    if (count_ == 0) return {};
    if (count_ <= kMaxNames) return fmt::format("{}:{}\n", problem, names_);
    return fmt::format("{}:{} and {} more\n", problem, names_, count_ - kMaxNames);
  }

 private:
  static constexpr size_t kMaxNames = 5;

  size_t count_ = 0;
  std::string names_;
};

bool lists_broker(const std::vector<int32_t>& brokers, int32_t id) { return std::ranges::count(brokers, id) > 0; }

// A replica that is being refilled joins the ISR by itself. One on a failed or full disk waits for an operator.
bool is_expected_in_isr(const PartitionInfo& partition, const BrokerInfo& self) {
  if (partition.extra && lists_broker(partition.extra->adding_replicas, self.id)) return false;
  return self.is_online(partition.directory) || partition.directory == kIncompleteDirectoryId ||
         partition.directory == withdrawn_id(kIncompleteDirectoryId);
}

// The controller elects no member of the ISR whose directory is offline, such as a copy that is being refilled.
bool is_electable(const CatalogSnapshot& catalog, const PartitionInfo& partition, int32_t id) {
  const BrokerInfo* broker = catalog.find_broker(id);
  return broker != nullptr && broker->is_online(directory_of(partition, id));
}

bool lists_replica(const ReplicasByBroker& replicas, int32_t broker, ReplicaKey key) {
  const auto found = replicas.find(broker);
  return found != replicas.end() && std::ranges::binary_search(found->second, key);
}

// The cap lets a broker stop whenever all replicas are in sync, because waiting could then gain nothing.
bool can_lose_isr_member(const TopicInfo& topic, const PartitionInfo& partition, int64_t successors) {
  const int64_t adding = partition.extra ? std::ssize(partition.extra->adding_replicas) : 0;
  const int64_t other_replicas = std::ssize(partition.replicas) - adding - 1;
  return successors >= std::min<int64_t>(topic.replication.min_insync_replicas, other_replicas);
}

}  // namespace

RestartVerdict judge_caught_up(const CatalogSnapshot& catalog, int32_t self, const ReplicasByBroker& uncounted,
                               const std::set<int32_t>& /*unable*/) {
  const BrokerInfo* broker = catalog.find_broker(self);
  if (broker == nullptr) return {.obstacle = "unregistered\n", .assumed_copies = {}};
  RestartVerdict verdict;
  PartitionNames behind;
  PartitionNames incomplete;
  for (const auto& [name, topic] : catalog.topics()) {
    for (const PartitionInfo& partition : topic->partitions) {
      // A partition without a leader may need a broker that starts only after this one is ready.
      if (partition.leader < 0 || !lists_broker(partition.replicas, self)) continue;
      if (!is_expected_in_isr(partition, *broker)) continue;
      const ReplicaKey key{topic->id, partition.index};
      if (!lists_broker(partition.isr, self) || !broker->is_online(partition.directory)) {
        behind.add(*topic, partition);
      } else if (lists_replica(uncounted, self, key)) {
        incomplete.add(*topic, partition);
      } else {
        verdict.assumed_copies[self].push_back(key);
      }
    }
  }
  const std::string lack = incomplete.line("records are missing or damaged");
  verdict.obstacle = fmt::format("{}{}{}", behind.line("not in the ISR yet"), lack, lack.empty() ? "" : kRepairAdvice);
  return verdict;
}

RestartVerdict judge_can_stop(const CatalogSnapshot& catalog, int32_t self, const ReplicasByBroker& uncounted,
                              const std::set<int32_t>& unable) {
  RestartVerdict verdict;
  PartitionNames offline;
  PartitionNames below_minimum;
  PartitionNames few_copies;
  std::set<int32_t> lacking_brokers;
  std::vector<int32_t> lacking;
  for (const auto& [name, topic] : catalog.topics()) {
    for (const PartitionInfo& partition : topic->partitions) {
      if (partition.leader < 0 || !lists_broker(partition.isr, self)) continue;
      const ReplicaKey key{topic->id, partition.index};
      int64_t successors = 0;
      bool has_proven_copy = false;
      lacking.clear();
      for (const int32_t id : partition.isr) {
        if (id == self || !is_electable(catalog, partition, id)) continue;
        ++successors;
        lists_replica(uncounted, id, key) ? lacking.push_back(id) : verdict.assumed_copies[id].push_back(key);
        has_proven_copy = has_proven_copy || (!lists_broker(lacking, id) && !unable.contains(id));
      }
      if (!can_lose_isr_member(*topic, partition, successors)) {
        (successors == 0 ? offline : below_minimum).add(*topic, partition);
      } else if (!can_lose_isr_member(*topic, partition, successors - std::ssize(lacking)) ||
                 (!lacking.empty() && !has_proven_copy)) {  // Apache Kafka may have copied the gap.
        few_copies.add(*topic, partition);
        lacking_brokers.insert(lacking.begin(), lacking.end());
      }
    }
  }
  verdict.obstacle = offline.line("would go offline") + below_minimum.line("would be below min.insync.replicas");
  if (lacking_brokers.empty()) return verdict;
  verdict.obstacle += fmt::format("{}brokers that lack records or do not respond: {}\n{}",
                                  few_copies.line("would have too few complete copies"),
                                  fmt::join(lacking_brokers, " "), kRepairAdvice);
  return verdict;
}

}  // namespace pelton::broker::status
