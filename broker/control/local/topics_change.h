// TopicsChange: a change that asks something of several topics by their names, each with an outcome of its
// own: the common part of CreateTopics and CreatePartitions.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/request_change.h"
#include "broker/control/controller/topic_changes.h"

namespace pelton::broker {

// Asked: what the request says of one topic; has a `name`.
template <class Asked>
class TopicsChange : public RequestChange {
 public:
  // `asked` lives as long as the request.
  TopicsChange(BrokerShard& here, Request& request, ChangePlanner& planner, std::span<const Asked> asked,
               int64_t deadline_ms)
      : RequestChange(here, request, deadline_ms), planner_(planner), asked_(asked) {}

  void plan(const CatalogReplay& catalog, MetadataRecords& records) final {
    using proto::ErrorCode;
    if (late()) return fail_all(ErrorCode::kRequestTimedOut);
    // Each would add a partition.
    if (asked_.size() > static_cast<size_t>(kMaxPartitionsPerRequest)) {
      return fail_all(ErrorCode::kPolicyViolation);
    }
    std::set<std::string_view> seen, twice;
    for (const Asked& topic : asked_) {
      if (!seen.insert(topic.name).second) twice.insert(topic.name);
    }
    int64_t added = 0;
    for (const Asked& topic : asked_) {
      if (outcomes_.contains(topic.name)) continue;
      TopicOutcome& outcome = outcomes_[topic.name];
      outcome = twice.contains(topic.name)
                    ? refuse_topic(ErrorCode::kInvalidRequest, "the topic is listed twice")
                    : plan_within_quota(catalog, topic, records);
      added += outcome.added_partitions;
    }
    if (added <= kMaxPartitionsPerRequest) return;
    records.clear();
    fail_all(ErrorCode::kPolicyViolation);
  }

 protected:
  virtual TopicOutcome plan_one(const CatalogReplay& catalog, const Asked& topic,
                                MetadataRecords& records) = 0;

  void fail_all(proto::ErrorCode error) final {
    for (const Asked& topic : asked_) {
      TopicOutcome& outcome = outcomes_[topic.name];
      if (outcome.error == proto::ErrorCode::kNone) {
        outcome = refuse_topic(error, std::string(proto::name(error)));
      }
    }
  }

  using Outcomes = std::map<std::string_view, TopicOutcome>;
  const Outcomes& outcomes() const { return outcomes_; }
  Outcomes take_outcomes() { return std::move(outcomes_); }

  ChangePlanner& planner_;

 private:
  // Other errors take precedence over THROTTLING_QUOTA_EXCEEDED, so a throttled topic is planned too.
  TopicOutcome plan_within_quota(const CatalogReplay& catalog, const Asked& topic, MetadataRecords& records) {
    using proto::ErrorCode;
    MetadataRecords discarded;
    TopicOutcome outcome = plan_one(catalog, topic, planner_.rejects_mutations(request_) ? discarded : records);
    if (outcome.error != ErrorCode::kNone || planner_.admit_mutations(request_, outcome.added_partitions))
      return outcome;
    return refuse_topic(ErrorCode::kThrottlingQuotaExceeded, "the controller_mutation_rate quota is exceeded");
  }

  std::span<const Asked> asked_;
  std::map<std::string_view, TopicOutcome> outcomes_;
};

// Runs a Change(here, request, planner, asked, deadline) on kCatalogShard. `asked` is the decoded request.
template <class Change, class Asked>
void start_change(BrokerShard& here, ChangePlanner& planner, Request& request, const Asked& asked) {
  const int64_t deadline_ms = here.shard.loop().wall_ms() + asked.timeout_ms;
  planner.start<Change>(request, asked.validate_only, std::ref(planner), std::cref(asked), deadline_ms);
}

}  // namespace pelton::broker
