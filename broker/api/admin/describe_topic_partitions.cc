// DescribeTopicPartitions: topics and partitions page by page, in the order of names.

#include "proto/messages/describe_topic_partitions.h"

#include <algorithm>
#include <memory>
#include <set>
#include <vector>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/control/controller/internal_topics.h"
#include "broker/control/controller/topic_changes.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::describe_topic_partitions_api {
namespace {

using proto::DescribeTopicPartitionsRequest;
using proto::DescribeTopicPartitionsResponse;
using proto::ErrorCode;
using Topic = DescribeTopicPartitionsResponse::DescribeTopicPartitionsResponseTopic;
using PartitionAnswer = DescribeTopicPartitionsResponse::DescribeTopicPartitionsResponsePartition;
using Cursor = DescribeTopicPartitionsResponse::Cursor;

// The request owns the page, which is built in steps from the catalog of the request's arrival.
class Page {
 public:
  Page(BrokerShard& here, Request& request, const DescribeTopicPartitionsRequest& asked)
      : request_(request),
        asked_(asked),
        catalog_(here.catalog),
        topology_(*catalog_, request.connection(), *catalog_->broker_config()),
        unvisited_(catalog_->topics().lower_bound(first_name())),
        in_cluster_(here.config.cluster.has_other_brokers()),
        left_(std::max(1, std::min(here.config.request_partition_limit,
                                   asked.response_partition_limit))) {}

  void respond(BrokerShard& here, Request& request) {
    if (WorkStep step(here.shard.loop().budget()); !(asked_.topics.empty() ? add_visible(step) : add_named(step))) {
      return request.continue_later(
          request.continuation([this](BrokerShard& there, Request& its) { respond(there, its); }));
    }
    DescribeTopicPartitionsResponse response;
    response.topics = topics_;
    response.next_cursor = next_;
    request.respond_large(response);
  }

 private:
  std::string_view first_name() const { return asked_.cursor == nullptr ? "" : asked_.cursor->topic_name; }

  // These two return false if the step must yield.
  bool add_visible(WorkStep& step) {
    for (; unvisited_ != catalog_->topics().end() && next_ == nullptr; ++unvisited_) {
      if (step.must_yield()) return false;
      const std::string_view name = unvisited_->first;
      if (authorize_quietly(request_, Operation::kDescribe, ResourceType::kTopic, name)) add(name, step);
    }
    return true;
  }

  bool add_named(WorkStep& step) {
    for (; sorted_ < asked_.topics.size(); ++sorted_) {
      if (step.must_yield()) return false;
      if (asked_.topics[sorted_].name >= first_name()) names_.insert(asked_.topics[sorted_].name);
    }
    for (; !names_.empty(); names_.erase(names_.begin())) {
      if (step.must_yield()) return false;
      const std::string_view name = *names_.begin();
      if (!authorize(request_, Operation::kDescribe, ResourceType::kTopic, name)) {
        forbidden_.push_back(name);
      } else if (next_ == nullptr) {
        add(name, step);
      }
    }
    // As in Apache Kafka, the forbidden topics of the request follow every page and never become its cursor.
    for (std::string_view name : forbidden_)
      topics_.push_back({.error_code = proto::wire(ErrorCode::kTopicAuthorizationFailed), .name = name});
    return true;
  }

  void add(std::string_view name, WorkStep& step) {
    if (left_ == 0) return set_next(name, 0);
    if (const TopicInfo* topic = catalog_->find(name)) {
      add(*topic);
      return step.add_cost(topics_.back().partitions.size());
    }
    add_error(name, check_topic_name(name).empty() ? ErrorCode::kUnknownTopicOrPartition
                                                   : ErrorCode::kInvalidTopicException);
  }

  void add(const TopicInfo& topic) {
    bool at_cursor = asked_.cursor != nullptr && asked_.cursor->topic_name == topic.name;
    size_t first = at_cursor ? static_cast<size_t>(asked_.cursor->partition_index) : 0;
    first = std::min(first, topic.partitions.size());
    size_t count = std::min(topic.partitions.size() - first, static_cast<size_t>(left_));
    auto partitions = request_.arena().array<PartitionAnswer>(count);
    for (size_t i = 0; i < count; ++i) fill(topic.partitions[first + i], partitions[i]);
    topics_.push_back({.name = topic.name,
                       .topic_id = topic.id,
                       .is_internal = topic.internal,
                       .partitions = partitions,
                       .topic_authorized_operations =
                           authorized_operations(request_, ResourceType::kTopic, topic.name)});
    left_ -= static_cast<int32_t>(count);
    if (first + count < topic.partitions.size()) {
      set_next(topic.name, static_cast<int32_t>(first + count));
    }
  }

  void fill(const PartitionInfo& info, PartitionAnswer& answer) {
    proto::Arena& arena = request_.arena();
    answer.partition_index = info.index;
    answer.leader_id = topology_.leader(info);
    // In a cluster, Apache Kafka's brokers describe a partition without a leader with no error.
    if (answer.leader_id.value < 0 && !in_cluster_) {
      answer.error_code = static_cast<int16_t>(ErrorCode::kLeaderNotAvailable);
    }
    answer.leader_epoch = info.leader_epoch;
    answer.replica_nodes = topology_.replicas(info, arena);
    answer.isr_nodes = topology_.in_sync(info, arena);
    answer.eligible_leader_replicas.emplace();  // none, not unknown
    answer.last_known_elr.emplace();
    if (info.extra != nullptr && in_cluster_) {
      answer.eligible_leader_replicas = topology_.ids(info, info.extra->eligible_leader_replicas, arena);
      answer.last_known_elr = topology_.ids(info, info.extra->last_known_elr, arena);
    }
    answer.offline_replicas = topology_.offline(info, arena);
  }

  void add_error(std::string_view name, ErrorCode error) {
    topics_.push_back({.error_code = static_cast<int16_t>(error),
                       .name = name,
                       .is_internal = is_internal_topic(name)});
    topics_.back().topic_authorized_operations =
        authorized_operations(request_, ResourceType::kTopic, name);
  }

  void set_next(std::string_view name, int32_t partition) {
    next_ = request_.arena().make<Cursor>();
    *next_ = {.topic_name = name, .partition_index = partition};
  }

  Request& request_;
  const DescribeTopicPartitionsRequest& asked_;
  const std::shared_ptr<const CatalogSnapshot> catalog_;
  Topology topology_;
  TopicsByName::Iterator unvisited_;
  bool in_cluster_;
  int32_t left_;  // partitions that still fit
  size_t sorted_ = 0;
  std::set<std::string_view> names_;
  std::vector<std::string_view> forbidden_;
  std::vector<Topic> topics_;
  Cursor* next_ = nullptr;
};

// A cursor points at a partition of a topic that is asked for.
bool valid_cursor(const DescribeTopicPartitionsRequest& asked) {
  if (asked.cursor == nullptr) return true;
  if (asked.cursor->partition_index < 0) return false;
  return asked.topics.empty() || std::ranges::any_of(asked.topics, [&](const auto& topic) {
           return topic.name == asked.cursor->topic_name;
         });
}

void refuse(Request& request, const DescribeTopicPartitionsRequest& asked) {
  std::vector<Topic> topics;
  for (const auto& topic : asked.topics) {
    topics.push_back(
        {.error_code = static_cast<int16_t>(ErrorCode::kInvalidRequest), .name = topic.name});
  }
  DescribeTopicPartitionsResponse response;
  response.topics = topics;
  request.respond(response);
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  const auto* asked = request.decode<DescribeTopicPartitionsRequest>();
  if (asked == nullptr) return;
  if (!valid_cursor(*asked)) return refuse(request, *asked);
  request.make_state<Page>(here, request, *asked).respond(here, request);
}

}  // namespace pelton::broker::describe_topic_partitions_api
