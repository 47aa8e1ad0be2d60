#include "broker/coordinator/streams/endpoints.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/coordinator/streams/arena_copy.h"
#include "broker/core/common/limit_log.h"

namespace pelton::broker::streams_group {
namespace {

// Every member receives the whole list, in response to a small request.
constexpr size_t kMaxEndpointListBytes = size_t{4} << 20;

}  // namespace

std::vector<InputPartitions> inputs_of(const TaskSet& tasks, const Topology& topology, const CatalogSnapshot& catalog) {
  std::vector<InputPartitions> inputs;
  for (const TaskSet::Entry& entry : tasks.entries()) {
    auto subtopology = topology.by_id().find(entry.subtopology);
    if (subtopology == topology.by_id().end()) continue;
    for_each_input(*subtopology->second, [&](std::string_view name) {
      const TopicInfo* topic = catalog.find(name);
      if (topic == nullptr) return;
      auto end = std::ranges::lower_bound(entry.partitions, static_cast<int32_t>(topic->partitions.size()));
      if (end != entry.partitions.begin()) inputs.push_back({topic, {entry.partitions.begin(), end}});
    });
  }
  return inputs;
}

std::shared_ptr<const EndpointList> list_endpoints(const Group& group, const CatalogSnapshot& catalog) {
  using Response = proto::StreamsGroupHeartbeatResponse;
  auto list = std::make_shared<EndpointList>();
  proto::Arena& arena = list->arena;
  auto partitions_of = [&](const TaskSet& tasks) {
    return copy_array<Response::TopicPartition>(
        arena, inputs_of(tasks, *group.topology(), catalog), [&](const InputPartitions& input) {
          return Response::TopicPartition{arena.copy(std::string_view(input.topic->name)),
                                          copy_numbers(arena, input.partitions)};
        });
  };
  std::vector<Response::EndpointToPartitions> entries;
  for (const auto& [id, member] : group.members()) {
    const std::optional<UserEndpoint>& endpoint = member->metadata.endpoint;
    if (!endpoint) continue;
    const Tasks& assigned = member->current.assigned;
    std::vector<Task> replicas = assigned[kStandby].list();
    std::ranges::copy(assigned[kWarmup].list(), std::back_inserter(replicas));
    entries.push_back({{arena.copy(std::string_view(endpoint->host)), endpoint->port},
                       partitions_of(assigned[kActive]),
                       partitions_of(TaskSet(std::move(replicas)))});
    if (arena.used() > kMaxEndpointListBytes) {
      log_limit(Limit::kResponseSize, group.id());
      return nullptr;
    }
  }
  list->entries = copy_array<Response::EndpointToPartitions>(arena, entries, std::identity{});
  return list;
}

}  // namespace pelton::broker::streams_group
