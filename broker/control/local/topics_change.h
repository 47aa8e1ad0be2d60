// TopicsChange: a change that asks something of several topics by their names, each with an outcome of its
// own: the common part of CreateTopics and CreatePartitions.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <boost/unordered/unordered_flat_map.hpp>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/request_change.h"
#include "broker/control/controller/topic_changes.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

// The outcome of each topic that a request names, by name. The request owns it.
template <class Asked>
class TopicOutcomes {
 public:
  explicit TopicOutcomes(std::span<const Asked> asked) : asked_(asked) {}

  [[nodiscard]] std::span<const Asked> asked() const { return asked_; }
  // Returns null if the topic already has an outcome.
  TopicOutcome* add(std::string_view name) {
    const auto [entry, is_new] = by_name_.try_emplace(name);
    return is_new ? &entry->second : nullptr;
  }
  // The first such error applies to all topics that have none of their own, including those without an outcome.
  void fail_all(proto::ErrorCode error) {
    if (failure_ == proto::ErrorCode::kNone) failure_ = error;
  }

  // Calls visit(name, outcome) for each topic. Returns false if the step must yield, and continues at the next call.
  template <class Visit>
  bool visit_some(WorkStep& step, const Visit& visit) {
    for (; failure_ != proto::ErrorCode::kNone && failed_ < asked_.size(); ++failed_) {
      if (step.must_yield()) return false;
      TopicOutcome& outcome = by_name_[asked_[failed_].name];
      if (outcome.error != proto::ErrorCode::kNone) continue;
      outcome = refuse_topic(failure_, std::string(proto::name(failure_)));
    }
    if (!next_) next_ = by_name_.begin();
    for (; *next_ != by_name_.end(); ++*next_) {
      if (step.must_yield()) return false;
      visit((*next_)->first, (*next_)->second);
    }
    return true;
  }

 private:
  using ByName = std::map<std::string_view, TopicOutcome>;

  std::span<const Asked> asked_;
  ByName by_name_;
  proto::ErrorCode failure_ = proto::ErrorCode::kNone;
  size_t failed_ = 0;
  std::optional<ByName::iterator> next_;
};

// Asked: what the request says of one topic; has a `name`.
template <class Asked>
class TopicsChange : public RequestChange {
 public:
  // `asked` lives as long as the request.
  TopicsChange(BrokerShard& here, Request& request, ChangePlanner& planner, std::span<const Asked> asked,
               int64_t deadline_ms)
      : RequestChange(here, request, deadline_ms),
        planner_(planner),
        outcomes_(request.make_state<TopicOutcomes<Asked>>(asked)) {}

  bool plan(const CatalogReplay& catalog, MetadataRecords& records, WorkStep& step) final {
    using proto::ErrorCode;
    if (times_.empty() && !begin_plan()) return true;
    for (; next_ < outcomes_.asked().size(); ++next_) {
      if (step.must_yield(kTopicCost)) return false;
      const Asked& topic = outcomes_.asked()[next_];
      TopicOutcome* outcome = outcomes_.add(topic.name);
      if (outcome == nullptr) continue;
      *outcome = times_[topic.name] > 1 ? refuse_topic(ErrorCode::kInvalidRequest, "the topic is listed twice")
                                        : plan_within_quota(catalog, topic, records, step);
      added_ += outcome->added_partitions;
    }
    if (added_ <= kMaxPartitionsPerRequest) return true;
    records.clear();
    fail_all(ErrorCode::kPolicyViolation);
    return true;
  }

 protected:
  virtual TopicOutcome plan_one(const CatalogReplay& catalog, const Asked& topic,
                                MetadataRecords& records) = 0;

  void fail_all(proto::ErrorCode error) final { outcomes_.fail_all(error); }

  ChangePlanner& planner_;
  TopicOutcomes<Asked>& outcomes_;

 private:
  static constexpr size_t kTopicCost = 8;

  // Returns false if the whole request has failed.
  bool begin_plan() {
    const bool is_late = late();
    // Each topic would add a partition.
    if (is_late || outcomes_.asked().size() > static_cast<size_t>(kMaxPartitionsPerRequest)) {
      fail_all(is_late ? proto::ErrorCode::kRequestTimedOut : proto::ErrorCode::kPolicyViolation);
      return false;
    }
    times_.reserve(outcomes_.asked().size());
    for (const Asked& topic : outcomes_.asked()) ++times_[topic.name];
    return true;
  }

  // Other errors take precedence over THROTTLING_QUOTA_EXCEEDED, so a throttled topic is planned too.
  TopicOutcome plan_within_quota(const CatalogReplay& catalog, const Asked& topic, MetadataRecords& records,
                                 WorkStep& step) {
    using proto::ErrorCode;
    MetadataRecords discarded;
    TopicOutcome outcome = plan_one(catalog, topic, planner_.rejects_mutations(request_) ? discarded : records);
    step.add_cost(static_cast<size_t>(outcome.added_partitions));
    if (outcome.error != ErrorCode::kNone || planner_.admit_mutations(request_, outcome.added_partitions))
      return outcome;
    return refuse_topic(ErrorCode::kThrottlingQuotaExceeded, "the controller_mutation_rate quota is exceeded");
  }

  boost::unordered_flat_map<std::string_view, int> times_;  // It counts how often the request names each topic.
  size_t next_ = 0;
  int64_t added_ = 0;
};

// Runs a Change(here, request, planner, asked, deadline) on kCatalogShard. `asked` is the decoded request.
template <class Change, class Asked>
void start_change(BrokerShard& here, ChangePlanner& planner, Request& request, const Asked& asked) {
  const int64_t deadline_ms = here.shard.loop().wall_ms() + asked.timeout_ms;
  planner.start<Change>(request, asked.validate_only, std::ref(planner), std::cref(asked), deadline_ms);
}

}  // namespace pelton::broker
