#include "broker/control/local/local_controller.h"

#include <memory>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/control/controller/config_request.h"
#include "broker/control/controller/internal_topics.h"
#include "broker/control/controller/leaders.h"
#include "broker/control/controller/requested_topic.h"
#include "broker/control/local/local_handlers.h"
#include "broker/replica/partition/directory_choice.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

class DirectoryChange final : public CatalogChange {
 public:
  explicit DirectoryChange(std::vector<DirectoryAssignment> assignments) : assignments_(std::move(assignments)) {}

  [[nodiscard]] bool makes_nothing() const override { return true; }
  [[nodiscard]] bool frees_space() const override { return true; }  // A move is a way off a full disk.
  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& /*step*/) override {
    for (auto& [directory, replica] : assignments_) {
      const TopicInfo* topic = state.find(replica.topic_id);
      const PartitionInfo* info = topic != nullptr ? topic->partition(replica.index) : nullptr;
      if (info == nullptr || info->directory == directory) continue;
      proto::PartitionChangeRecord record;
      record.partition_id = replica.index;
      record.topic_id = replica.topic_id;
      record.directories = std::span(&directory, 1);
      records.add(record, partition_record_version(state));
    }
    return true;
  }
  void done(proto::ErrorCode /*error*/) override {}

 private:
  std::vector<DirectoryAssignment> assignments_;
};

class AutomaticTopics final : public CatalogChange {
 public:
  AutomaticTopics(BrokerShard& here, Request& request, ChangePlanner& planner, TopicCreation& topics, ShardId caller,
                  Request::Continue next)
      : here_(here), request_(request), planner_(planner), topics_(topics), caller_(caller), next_(next) {}

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    for (; next_name_ != topics_.names.end(); ++next_name_) {
      if (step.must_yield(WorkBudget::kExpensive)) return false;
      if (state.find(*next_name_) == nullptr) plan_one(state, *next_name_, records);
    }
    return true;
  }
  void done(proto::ErrorCode /*error*/) override {
    auto finish = [&topics = topics_, failures = std::move(failures_), next = next_](BrokerShard& there, Request& its) {
      for (const auto& [name, reason] : failures) topics.on_failure(name, reason);
      next(there, its);
    };
    request_.hop(caller_, request_.continuation(std::move(finish)));
  }
  [[nodiscard]] const Request* origin() const override { return &request_; }

 private:
  void plan_one(const CatalogReplay& state, std::string_view name, MetadataRecords& records) {
    NewTopic topic = internal_topic(name, here_.config).value_or(NewTopic{.name = std::string(name)});
    apply_settings(topics_, topic);
    const bool throttled = topics_.for_client && planner_.rejects_mutations(request_);
    MetadataRecords discarded;
    const TopicOutcome outcome = plan_create_topic(state, here_.config, planner_.home(), topic,
                                                   random_uuid(here_.shard.io()), throttled ? discarded : records);
    if (outcome.error != proto::ErrorCode::kNone) {
      topics_.refused[name] = outcome.error;
      note_failure(name, outcome.message);
      if (!topics_.for_client) here_.notices.internal_topic.tell("cannot create {}: {}", name, outcome.message);
    } else if (topics_.for_client && !planner_.admit_mutations(request_, outcome.added_partitions)) {
      // Metadata has no error for an exceeded quota. The topic stays unknown, and the client retries.
      topics_.refused[name] = proto::ErrorCode::kUnknownTopicOrPartition;
      note_failure(name, "the client has exceeded its quota of controller mutations");
    }
  }
  void note_failure(std::string_view name, std::string reason) {
    if (topics_.on_failure) failures_.emplace_back(name, std::move(reason));
  }

  BrokerShard& here_;
  Request& request_;
  ChangePlanner& planner_;
  TopicCreation& topics_;
  ShardId caller_;
  Request::Continue next_;
  std::set<std::string_view>::const_iterator next_name_ = topics_.names.begin();
  std::vector<std::pair<std::string_view, std::string>> failures_;
};

class OwnTopicChange final : public CatalogChange {
 public:
  OwnTopicChange(BrokerShard& here, ChangePlanner& planner, const OwnTopic& topic)
      : here_(here),
        planner_(planner),
        topic_(
            internal_topic(topic.name, here.config).value_or(NewTopic{.name = topic.name, .configs = topic.configs})) {}

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& /*step*/) override {
    if (state.find(topic_.name) != nullptr) return true;
    const TopicOutcome outcome =
        plan_create_topic(state, here_.config, planner_.home(), topic_, random_uuid(here_.shard.io()), records);
    if (outcome.error != proto::ErrorCode::kNone) {
      here_.notices.internal_topic.tell("cannot create {}: {}", topic_.name, outcome.message);
    }
    return true;
  }
  void done(proto::ErrorCode /*error*/) override {}

 private:
  BrokerShard& here_;
  ChangePlanner& planner_;
  NewTopic topic_;
};

}  // namespace

void LocalController::submit(Request& request) {
  request.begin_wait({WaitCause::kDisk});  // A change waits for the metadata log and for the directories of its logs.
  using enum proto::ApiKey;
  switch (request.api_key()) {
    case kAlterConfigs:
    case kIncrementalAlterConfigs:
      return commit_config_changes(here_, *planner_, request);
    case kCreateTopics:
      return create_topics_api::handle(here_, *planner_, request);
    case kDeleteTopics:
      return delete_topics_api::handle(here_, *planner_, request);
    case kCreateAcls:
      return create_acls_api::handle(here_, *planner_, request);
    case kDeleteAcls:
      return delete_acls_api::handle(here_, *planner_, request);
    case kCreatePartitions:
      return create_partitions_api::handle(here_, *planner_, request);
    case kCreateDelegationToken:
      return token_changes_api::create(here_, *planner_, request);
    case kRenewDelegationToken:
      return token_changes_api::renew(here_, *planner_, request);
    case kExpireDelegationToken:
      return token_changes_api::expire(here_, *planner_, request);
    case kElectLeaders:
      return elect_leaders_api::handle(here_, *planner_, request);
    case kAlterPartitionReassignments:
      return alter_partition_reassignments_api::handle(here_, *planner_, request);
    case kListPartitionReassignments:
      return list_partition_reassignments_api::handle(here_, *planner_, request);
    case kAlterClientQuotas:
      return alter_client_quotas_api::handle(here_, *planner_, request);
    case kAlterUserScramCredentials:
      return alter_user_scram_credentials_api::handle(here_, *planner_, request);
    case kDescribeQuorum:
      return describe_quorum_api::handle(here_, *planner_, request);
    case kUpdateFeatures:
      return update_features_api::handle(here_, *planner_, request);
    default:
      return request.close_connection("the controller does not serve this API");
  }
}

void LocalController::create_topics(Request& request, TopicCreation& topics, Request::Continue next) {
  planner_->start<AutomaticTopics>(request, false, std::ref(*planner_), std::ref(topics), here_.shard.id(), next);
}

void LocalController::create_own_topic(OwnTopic topic) {
  if (std::exchange(submitting_topic_, true)) return;
  auto create = [this, topic = std::move(topic)](BrokerShard& there) {
    if (!there.stopping) planner_->submit(std::make_unique<OwnTopicChange>(there, *planner_, topic));
  };
  here_.calls.post(kCatalogShard, std::move(create), [this] { submitting_topic_ = false; });
}

void LocalController::assign_directories(std::vector<DirectoryAssignment> assignments, std::function<void()> done) {
  auto assign = [this, assignments = std::move(assignments)](BrokerShard& there, CallReply<> reply) mutable {
    if (there.stopping) return;
    CatalogWriter& writer = planner_->writer();
    std::ignore = writer.submit(std::make_unique<DirectoryChange>(std::move(assignments)));
    // A partition has a leader only if its directory is online.
    if (has_offline_directory(there.log_dirs)) std::ignore = writer.submit(std::make_unique<LostLogDirChange>(there));
    reply();
  };
  here_.calls.call<>(kCatalogShard, std::move(assign), std::move(done));
}

bool LocalController::report_failed_directories() {
  return planner_->writer().submit(std::make_unique<LostLogDirChange>(here_)) == nullptr;
}

}  // namespace pelton::broker
