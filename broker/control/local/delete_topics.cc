// DeleteTopics: by name, or by id from version 6 on.

#include "proto/messages/delete_topics.h"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/control/controller/topic_changes.h"
#include "broker/control/controller/writer.h"
#include "broker/control/local/local_handlers.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::delete_topics_api {
namespace {

using proto::DeleteTopicsRequest;
using proto::DeleteTopicsResponse;
using proto::ErrorCode;
using Asked = DeleteTopicsRequest::DeleteTopicState;
using Answer = DeleteTopicsResponse::DeletableTopicResult;

constexpr int16_t kTopicsFrom = 6;         // name or id for each topic; only names before
constexpr int16_t kDisabledErrorFrom = 3;  // TOPIC_DELETION_DISABLED

struct State {
  std::vector<Asked> topics;
  int64_t deadline_ms = 0;
};

class DeleteTopics final : public CatalogChange {
 public:
  DeleteTopics(BrokerShard& here, Request& request, ChangePlanner& planner)
      : here_(here), request_(request), planner_(planner), state_(*static_cast<State*>(request.state)) {}

  bool makes_nothing() const override { return true; }
  bool frees_space() const override { return true; }
  bool deletes_topics() const override { return true; }
  const Request* origin() const override { return &request_; }

  bool plan(const CatalogReplay& catalog, MetadataRecords& records, WorkStep& step) override {
    const std::vector<Asked>& topics = state_.topics;
    if (counted_ == 0 && here_.shard.loop().wall_ms() > state_.deadline_ms) {
      fail_unplanned(ErrorCode::kRequestTimedOut);
      return true;
    }
    for (; counted_ < topics.size(); ++counted_) {
      if (step.must_yield()) return false;
      ++times_[{topics[counted_].name, topics[counted_].topic_id}];
    }
    for (; next_ < topics.size(); ++next_) {
      if (step.must_yield(kDeletionCost)) return false;
      const Asked& topic = topics[next_];
      const auto times = times_.extract({topic.name, topic.topic_id});
      if (times.empty()) continue;  // A repeated topic has one result.
      if (times.mapped() == 1) {
        plan_one(catalog, topic, deleted_, records);
      } else {
        add(topic, ErrorCode::kInvalidRequest, "the topic is listed more than once");
      }
    }
    return true;
  }

  void done(ErrorCode error) override {
    std::vector<Answer> answers;
    fail_unplanned(error);
    for (const Outcome& outcome : outcomes_) {
      ErrorCode code = outcome.error == ErrorCode::kNone ? error : outcome.error;
      Answer answer;
      answer.name = std::nullopt;
      if (outcome.has_name) answer.name = outcome.name;
      answer.topic_id = outcome.id;
      answer.error_code = static_cast<int16_t>(code);
      if (code != ErrorCode::kNone) {
        answer.error_message = outcome.message.empty() ? proto::name(code) : outcome.message;
      }
      answers.push_back(answer);
    }
    DeleteTopicsResponse response;
    response.responses = answers;
    request_.respond(response);
  }

 private:
  static constexpr size_t kDeletionCost = 4;

  struct Outcome {
    std::string name;
    bool has_name = false;
    Uuid id;
    ErrorCode error = ErrorCode::kNone;
    std::string message;
  };

  void fail_unplanned(ErrorCode error) {
    for (; next_ < state_.topics.size(); ++next_) add(state_.topics[next_], error, "");
  }

  void plan_one(const CatalogReplay& catalog, const Asked& asked, std::set<Uuid>& deleted,
                MetadataRecords& records) {
    bool by_id = !asked.topic_id.is_zero();
    if (by_id && asked.name) {
      return add(asked, ErrorCode::kInvalidRequest, "specify the topic name or the topic id, not both");
    }
    if (!by_id && !asked.name)
      return add(asked, ErrorCode::kInvalidRequest, "neither a topic name nor a topic id is specified");
    const TopicInfo* topic = by_id ? catalog.find(asked.topic_id) : catalog.find(*asked.name);
    if (by_id && topic == nullptr) return add(asked, ErrorCode::kUnknownTopicId, "");
    if (!by_id && !may(Operation::kDescribe, *asked.name)) return add(asked, ErrorCode::kTopicAuthorizationFailed, "");
    if (topic == nullptr) return add(asked, ErrorCode::kUnknownTopicOrPartition, "");
    if (!may(Operation::kDelete, topic->name)) {
      Asked shown = asked;
      if (by_id && may(Operation::kDescribe, topic->name)) shown.name = topic->name;
      return add(shown, ErrorCode::kTopicAuthorizationFailed, "");
    }
    if (deleted.contains(topic->id)) {
      return add(asked, ErrorCode::kInvalidRequest, "the topic is listed more than once");
    }
    if (!planner_.admit_mutations(request_, std::ssize(topic->partitions))) {
      return add({.name = topic->name, .topic_id = topic->id}, ErrorCode::kThrottlingQuotaExceeded,
                 "the controller_mutation_rate quota is exceeded");
    }
    TopicOutcome outcome = plan_delete_topic(*topic, records, topic->internal && is_unusable(*topic));
    if (outcome.error == ErrorCode::kNone) deleted.insert(topic->id);
    outcomes_.push_back({topic->name, true, topic->id, outcome.error, outcome.message});
  }

  // Delete on the cluster covers every topic.
  bool may(Operation operation, std::string_view topic) const {
    return authorize_quietly(request_, Operation::kDelete, ResourceType::kCluster, kClusterResource) ||
           authorize(request_, operation, ResourceType::kTopic, topic);
  }

  bool is_unusable(const TopicInfo& topic) const {
    for (ShardId shard = 0; shard < here_.shard.count(); ++shard) {
      if (here_.peer(shard).partitions->has_unusable(topic.id)) return true;
    }
    return false;
  }

  void add(const Asked& asked, ErrorCode error, std::string message) {
    outcomes_.push_back({std::string(asked.name.value_or("")), asked.name.has_value(), asked.topic_id,
                         error, std::move(message)});
  }

  BrokerShard& here_;
  Request& request_;
  ChangePlanner& planner_;
  State& state_;
  std::map<std::pair<std::optional<std::string_view>, Uuid>, int> times_;
  size_t counted_ = 0;
  size_t next_ = 0;
  std::set<Uuid> deleted_;
  std::vector<Outcome> outcomes_;
};

void refuse_all(Request& request, const State& state) {
  bool known = request.version() >= kDisabledErrorFrom;
  std::vector<Answer> answers;
  for (const Asked& topic : state.topics) {
    Answer answer;
    answer.name = topic.name;
    answer.topic_id = topic.topic_id;
    answer.error_code =
        static_cast<int16_t>(known ? ErrorCode::kTopicDeletionDisabled : ErrorCode::kInvalidRequest);
    answer.error_message = "topic deletion is disabled (delete.topic.enable)";
    answers.push_back(answer);
  }
  DeleteTopicsResponse response;
  response.responses = answers;
  request.respond(response);
}

}  // namespace

void handle(BrokerShard& here, ChangePlanner& planner, Request& request) {
  const auto* asked = request.decode<DeleteTopicsRequest>();
  if (asked == nullptr) return;
  State& state = request.make_state<State>();
  state.deadline_ms = here.shard.loop().wall_ms() + asked->timeout_ms;
  if (request.version() >= kTopicsFrom) {
    state.topics.assign(asked->topics.begin(), asked->topics.end());
  } else {
    for (std::string_view name : asked->topic_names) {
      state.topics.push_back({.name = name, .topic_id = {}});
    }
  }
  request.state = &state;
  if (!here.config.delete_topic_enable) return refuse_all(request, state);
  planner.start<DeleteTopics>(request, false, std::ref(planner));
}

}  // namespace pelton::broker::delete_topics_api
