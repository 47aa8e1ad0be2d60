// CreateTopics: planned and written on the catalog's shard; answered when every shard has the topics.

#include "proto/messages/create_topics.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/control/local/local_handlers.h"
#include "broker/control/local/topics_change.h"
#include "broker/core/config/describe.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::create_topics_api {
namespace {

using proto::CreateTopicsRequest;
using proto::CreateTopicsResponse;
using proto::ErrorCode;
using Asked = CreateTopicsRequest::CreatableTopic;
using Result = CreateTopicsResponse::CreatableTopicResult;
using ConfigAnswer = CreateTopicsResponse::CreatableTopicConfigs;

NewTopic to_new_topic(const Asked& asked, const ConnectionInfo& connection, const BrokerConfig& broker) {
  NewTopic topic;
  topic.name = asked.name;
  topic.partitions = asked.num_partitions;
  topic.replication_factor = asked.replication_factor;
  for (const auto& assignment : asked.assignments) {
    ManualAssignment manual{.partition = assignment.partition_index, .brokers = {}};
    for (proto::BrokerId replica : assignment.broker_ids)
      manual.brokers.push_back(persisted_id(connection, broker, replica.value));
    topic.assignments.push_back(std::move(manual));
  }
  for (const auto& config : asked.configs) {
    std::optional<std::string> value;
    if (config.value) value = *config.value;
    topic.configs.emplace_back(config.name, std::move(value));
  }
  return topic;
}

// Each topic takes about 2 KiB with all of its keys, so a larger response waits in the queue of large responses.
constexpr size_t kMaxTopicsOfSmallResponse = 500;

// The answer: it tells every key of each topic, so that many topics take several steps. State of its request.
class Answering {
 public:
  Answering(Request& request, TopicOutcomes<Asked>& outcomes) : request_(request), outcomes_(outcomes) {
    request.state = this;
  }

  // A round may end hundreds of requests at once, so even the first step is deferred.
  void start() { request_.continue_later(&next_turn); }

 private:
  static constexpr size_t kKeysPerUnit = 8;

  void go_on(BrokerShard& here) {
    WorkStep step(here.shard.loop().budget());
    const auto add = [&](std::string_view name, const TopicOutcome& outcome) {
      results_.push_back(to_result(here, name, outcome));
      if (const auto& configs = results_.back().configs) step.add_cost(configs->size() / kKeysPerUnit);
    };
    if (!outcomes_.visit_some(step, add)) return request_.continue_later(&next_turn);
    CreateTopicsResponse response;
    response.topics = results_;
    request_.respond_large(response);
  }

  static void next_turn(BrokerShard& here, Request& request) {
    static_cast<Answering*>(request.state)->go_on(here);
  }

  Result to_result(BrokerShard& here, std::string_view name, const TopicOutcome& outcome) {
    Result result;
    result.name = name;
    result.error_code = static_cast<int16_t>(outcome.error);
    result.error_message = std::nullopt;
    if (outcome.error != ErrorCode::kNone) {
      result.error_message = outcome.message;
      return result;
    }
    result.topic_id = outcome.id;
    if (authorize_quietly(request_, Operation::kDescribeConfigs, ResourceType::kTopic, name)) {
      result.num_partitions = outcome.partitions;
      result.replication_factor = outcome.replication_factor;
      result.configs = describe(here, outcome);
    } else {
      result.topic_config_error_code = static_cast<int16_t>(ErrorCode::kTopicAuthorizationFailed);
    }
    return result;
  }

  std::span<ConfigAnswer> describe(BrokerShard& here, const TopicOutcome& outcome) {
    // Many topics of one request are mostly alike.
    if (last_described_ != nullptr && last_described_->config == outcome.config) return last_configs_;
    proto::Arena& arena = request_.arena();
    DescribedConfigs described = describe_created_topic(here.config, outcome.config);
    auto answers = arena.array<ConfigAnswer>(described.size());
    for (size_t i = 0; i < described.size(); ++i) {
      answers[i].name = described[i].name;
      answers[i].value = std::nullopt;
      if (described[i].value) answers[i].value = arena.copy(*described[i].value);
      answers[i].read_only = described[i].read_only;
      answers[i].config_source = static_cast<int8_t>(described[i].source);
      answers[i].is_sensitive = described[i].sensitive;
    }
    last_described_ = &outcome;
    return last_configs_ = answers;
  }

  Request& request_;
  TopicOutcomes<Asked>& outcomes_;
  std::vector<Result> results_;
  const TopicOutcome* last_described_ = nullptr;
  std::span<ConfigAnswer> last_configs_;
};

class CreateTopics final : public TopicsChange<Asked> {
 public:
  CreateTopics(BrokerShard& here, Request& request, ChangePlanner& planner, const CreateTopicsRequest& asked,
               int64_t deadline_ms)
      : TopicsChange(here, request, planner, asked.topics, deadline_ms) {}

 private:
  TopicOutcome plan_one(const CatalogReplay& catalog, const Asked& topic, MetadataRecords& records) override {
    bool allowed = authorize_quietly(request_, Operation::kCreate, ResourceType::kCluster, kClusterResource) ||
                   authorize(request_, Operation::kCreate, ResourceType::kTopic, topic.name);
    if (!allowed) {
      return refuse_topic(ErrorCode::kTopicAuthorizationFailed, "not authorized to create the topic");
    }
    return plan_create_topic(catalog, here_.config, planner_.home(),
                             to_new_topic(topic, request_.connection(), here_.config), random_uuid(here_.shard.io()),
                             records);
  }

  void respond() override { request_.make_state<Answering>(request_, outcomes_).start(); }
};

}  // namespace

void handle(BrokerShard& here, ChangePlanner& planner, Request& request) {
  auto* asked = request.decode<CreateTopicsRequest>();
  if (asked == nullptr) return;
  if (asked->topics.size() <= kMaxTopicsOfSmallResponse)
    return start_change<CreateTopics>(here, planner, request, *asked);
  request.make_state<LargeAnswer>(request).begin(request.continuation(
      [&planner, asked](BrokerShard& home, Request& its) { start_change<CreateTopics>(home, planner, its, *asked); }));
}

}  // namespace pelton::broker::create_topics_api
