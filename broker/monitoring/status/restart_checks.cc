#include "broker/monitoring/status/restart_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "broker/replica/partition/isr_state.h"
#include "reactor/base/printable.h"

namespace pelton::broker::status {
namespace {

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
int64_t count_successors(const CatalogSnapshot& catalog, const PartitionInfo& partition, int32_t self) {
  return std::ranges::count_if(partition.isr, [&](int32_t id) {
    const BrokerInfo* broker = catalog.find_broker(id);
    return id != self && broker != nullptr && broker->is_online(directory_of(partition, id));
  });
}

// The cap lets a broker stop whenever all replicas are in sync, because waiting could then gain nothing.
bool can_lose_isr_member(const TopicInfo& topic, const PartitionInfo& partition, int64_t successors) {
  const int64_t adding = partition.extra ? std::ssize(partition.extra->adding_replicas) : 0;
  const int64_t other_replicas = std::ssize(partition.replicas) - adding - 1;
  return successors >= std::min<int64_t>(topic.replication.min_insync_replicas, other_replicas);
}

}  // namespace

RestartChecks RestartChecks::of(const CatalogSnapshot& catalog, int32_t self) {
  const BrokerInfo* broker = catalog.find_broker(self);
  if (broker == nullptr) return {.not_caught_up = "unregistered\n", .cannot_stop = {}};
  PartitionNames behind;
  PartitionNames offline;
  PartitionNames below_minimum;
  for (const auto& [name, topic] : catalog.topics()) {
    for (const PartitionInfo& partition : topic->partitions) {
      // A partition without a leader may need a broker that starts only after this one is ready.
      if (partition.leader < 0 || !lists_broker(partition.replicas, self)) continue;
      const bool in_isr = lists_broker(partition.isr, self);
      const bool in_sync = in_isr && broker->is_online(partition.directory);
      if (!in_sync && is_expected_in_isr(partition, *broker)) behind.add(*topic, partition);
      const int64_t successors = count_successors(catalog, partition, self);
      if (in_isr && !can_lose_isr_member(*topic, partition, successors)) {
        (successors == 0 ? offline : below_minimum).add(*topic, partition);
      }
    }
  }
  return {.not_caught_up = behind.line("not in the ISR yet"),
          .cannot_stop = offline.line("would go offline") + below_minimum.line("would be below min.insync.replicas")};
}

}  // namespace pelton::broker::status
