// CreatePartitions: more partitions for topics that exist.

#include "proto/messages/create_partitions.h"

#include <optional>
#include <vector>

#include "broker/control/local/local_handlers.h"
#include "broker/control/local/topics_change.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::create_partitions_api {
namespace {

using proto::CreatePartitionsRequest;
using proto::CreatePartitionsResponse;
using proto::ErrorCode;
using Asked = CreatePartitionsRequest::CreatePartitionsTopic;
using Answer = CreatePartitionsResponse::CreatePartitionsTopicResult;

std::optional<std::vector<std::vector<int32_t>>> assignments_of(const Asked& asked, const ConnectionInfo& connection,
                                                                const BrokerConfig& config) {
  if (!asked.assignments) return std::nullopt;
  std::vector<std::vector<int32_t>> assignments;
  for (const auto& assignment : *asked.assignments) {
    std::vector<int32_t>& brokers = assignments.emplace_back();
    for (proto::BrokerId broker : assignment.broker_ids)
      brokers.push_back(persisted_id(connection, config, broker.value));
  }
  return assignments;
}

// Builds the response in steps. The request owns it.
class PartitionsResponse {
 public:
  explicit PartitionsResponse(TopicOutcomes<Asked>& outcomes) : outcomes_(outcomes) {}

  void build(BrokerShard& here, Request& request) {
    WorkStep step(here.shard.loop().budget());
    const auto add = [this](std::string_view name, const TopicOutcome& outcome) {
      results_.push_back({.name = name, .error_code = static_cast<int16_t>(outcome.error)});
      if (outcome.error != ErrorCode::kNone) results_.back().error_message = outcome.message;
    };
    if (!outcomes_.visit_some(step, add)) {
      return request.continue_later(
          request.continuation([this](BrokerShard& there, Request& its) { build(there, its); }));
    }
    CreatePartitionsResponse response;
    response.results = results_;
    request.respond_large(response);
  }

 private:
  TopicOutcomes<Asked>& outcomes_;
  std::vector<Answer> results_;
};

class CreatePartitions final : public TopicsChange<Asked> {
 public:
  CreatePartitions(BrokerShard& here, Request& request, ChangePlanner& planner, const CreatePartitionsRequest& asked,
                   int64_t deadline_ms)
      : TopicsChange(here, request, planner, asked.topics, deadline_ms) {}

 private:
  TopicOutcome plan_one(const CatalogReplay& catalog, const Asked& asked, MetadataRecords& records) override {
    if (!authorize(request_, Operation::kAlter, ResourceType::kTopic, asked.name)) {
      return refuse_topic(ErrorCode::kTopicAuthorizationFailed, "not authorized to alter the topic");
    }
    return plan_create_partitions(catalog, planner_.home(), asked.name, asked.count,
                                  assignments_of(asked, request_.connection(), here_.config), records);
  }

  void respond() override { request_.make_state<PartitionsResponse>(outcomes_).build(here_, request_); }
};

}  // namespace

void handle(BrokerShard& here, ChangePlanner& planner, Request& request) {
  const auto* asked = request.decode<CreatePartitionsRequest>();
  if (asked == nullptr) return;
  start_change<CreatePartitions>(here, planner, request, *asked);
}

}  // namespace pelton::broker::create_partitions_api
