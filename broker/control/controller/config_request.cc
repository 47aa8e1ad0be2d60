#include "broker/control/controller/config_request.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>
#include <fmt/format.h>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/request_change.h"
#include "broker/control/forward/forward_request.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/loggers.h"
#include "broker/core/metadata/topology.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/audit.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/alter_configs.h"
#include "proto/messages/incremental_alter_configs.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using enum ConfigResourceType;

// As many records Apache Kafka's controller makes for one request at most.
constexpr size_t kMaxChangesPerRequest = 10'000;
// What the changes of one request say, and what their resources set before: all of it is parsed.
constexpr size_t kMaxBytesPerRequest = size_t{2} << 20;
// Checking one resource parses all of its values.
constexpr size_t kChangeCost = WorkBudget::kExpensive;

ConfigFault check_allowed(const Request& request, const ConfigChange& change) {
  switch (static_cast<ConfigResourceType>(change.type)) {
    case kTopic:
      if (authorize(request, Operation::kAlterConfigs, ResourceType::kTopic, change.name)) return {};
      return {ErrorCode::kTopicAuthorizationFailed, "not authorized to alter the topic's configuration"};
    case kGroup:
      if (authorize(request, Operation::kAlterConfigs, ResourceType::kGroup, change.name)) return {};
      return {ErrorCode::kGroupAuthorizationFailed, "not authorized to alter the group's configuration"};
    case kBroker:
    case kBrokerLogger:
    case kClientMetrics: {
      // On a controller listener, Apache Kafka reserves the loggers for brokers.
      bool brokers_only =
          request.connection().controller && static_cast<ConfigResourceType>(change.type) == kBrokerLogger;
      Operation operation = brokers_only ? Operation::kClusterAction : Operation::kAlterConfigs;
      if (authorize(request, operation, ResourceType::kCluster, kClusterResource)) return {};
      return {ErrorCode::kClusterAuthorizationFailed, "not authorized to alter the cluster's configuration"};
    }
  }
  return {ErrorCode::kInvalidRequest, fmt::format("resources of type {} have no configuration", change.type)};
}

ConfigFault change_loggers(BrokerShard& here, const Request& request, const ConfigChange& change, bool validate_only) {
  ConfigFault named = check_broker_name(change.name, here.config.node_id, false);
  if (named.error != ErrorCode::kNone) return named;
  for (const ConfigAlteration& alteration : change.alterations) {
    ConfigFault fault = check_logger_change(alteration.name, alteration.operation, alteration.value);
    if (fault.error != ErrorCode::kNone) return fault;
  }
  if (validate_only) return {};
  for (const ConfigAlteration& alteration : change.alterations) {
    // The entry comes first, because the change may silence the audit log.
    audit_change(request, fmt::format("changed the level of logger {}", alteration.name));
    change_logger(alteration.name, alteration.operation, alteration.value, here.notices.log_level);
  }
  return {};
}

// What can be said, or done, without the catalog. Returns whether something is left for it.
bool preprocess(BrokerShard& here, const Request& request, ConfigRequest& asked) {
  boost::unordered_flat_map<std::pair<int8_t, std::string_view>, int> times(asked.changes.size());
  for (const ConfigChange& change : asked.changes) ++times[{change.type, change.name}];
  bool left = false;
  for (size_t i = 0; i < asked.changes.size(); ++i) {
    const ConfigChange& change = asked.changes[i];
    ConfigFault& outcome = asked.outcomes[i];
    if (times[{change.type, change.name}] > 1) {
      outcome = {ErrorCode::kInvalidRequest, "the resource is listed twice"};
      continue;
    }
    outcome = check_alterations(change);
    if (change.replaces && static_cast<ConfigResourceType>(change.type) == kBrokerLogger)
      outcome = {ErrorCode::kInvalidRequest, "logger levels can only be changed with IncrementalAlterConfigs"};
    if (outcome.error == ErrorCode::kNone) outcome = check_allowed(request, change);
    if (outcome.error != ErrorCode::kNone) continue;
    if (static_cast<ConfigResourceType>(change.type) == kBrokerLogger) {
      outcome = change_loggers(here, request, change, asked.validate_only);
    } else {
      left = true;
    }
  }
  return left;
}

void use_persisted_names(const BrokerShard& here, Request& request, ConfigRequest& asked) {
  for (ConfigChange& change : asked.changes) {
    asked.shown_names.push_back(change.name);
    auto type = static_cast<ConfigResourceType>(change.type);
    if (type == kBroker || type == kBrokerLogger)
      change.name = persisted_name(request.connection(), here.config, change.name, request.arena());
  }
}

// One notice for a change of broker's keys that do nothing here.
void tell_idle(BrokerShard& here, const ConfigChange& change) {
  RepeatedNotice& notice = here.notices.idle_keys;
  if (static_cast<ConfigResourceType>(change.type) != kBroker) return;
  const BrokerKey* first = nullptr;
  size_t count = 0;
  for (const ConfigAlteration& alteration : change.alterations) {
    if (alteration.operation == static_cast<int8_t>(AlterOperation::kDelete)) continue;
    const BrokerKey* key = find_broker_key(without_listener(alteration.name));
    if (key == nullptr || key->acts_in(here.config.cluster)) continue;
    if (count++ == 0) first = key;
  }
  if (count == 1) notice.tell("Configuration key {} was stored. {}", first->name, first->text());
  if (count > 1) notice.tell("Configuration key {} and {} more were stored. {}", first->name, count - 1, first->text());
}

size_t bytes_to_plan(const ConfigTexts& before, const ConfigChange& change) {
  size_t bytes = 0;
  for (const ConfigAlteration& alteration : change.alterations) {
    bytes += alteration.name.size() + alteration.value.value_or("").size();
  }
  for (const auto& [name, text] : before) bytes += name.size() + text.size();
  return bytes;
}

// Returns whether the change can make retention delete more, or sooner. Replacing a configuration can reset a limit.
bool affects_retention(const ConfigChange& change) {
  auto type = static_cast<ConfigResourceType>(change.type);
  if (type != kTopic && type != kBroker) return false;
  return change.replaces || std::ranges::any_of(change.alterations, [](const ConfigAlteration& alteration) {
           std::string_view name = alteration.name;
           return name.contains("retention.") || name.ends_with("cleanup.policy") || name.ends_with("delete.delay.ms");
         });
}

bool is_security_key(std::string_view name) {
  static constexpr auto kWords = std::to_array<std::string_view>(
      {"ssl.", "tls", "sasl.", "listener", "security.", "principal.", "authoriz", "super.users", "connection"});
  return std::ranges::any_of(kWords, [&](std::string_view word) { return name.contains(word); });
}

// Adds an audit entry for each security-related key that a valid change sets or deletes. Values may be secrets.
void add_audit_entries(const ConfigTexts& before, const ConfigChange& change, std::vector<std::string>& entries) {
  if (static_cast<ConfigResourceType>(change.type) != kBroker) return;
  ConfigTexts after = before;
  if (alter_texts(change, after).error != ErrorCode::kNone) return;
  std::string broker = change.name.empty() ? "all brokers" : fmt::format("broker {}", change.name);
  auto add = [&](std::string_view verb, std::string_view key) {
    if (is_security_key(key)) entries.push_back(fmt::format("{} the configuration key {} of {}", verb, key, broker));
  };
  // Setting the same path again reloads a key store, so an unchanged value counts too.
  for (const ConfigAlteration& alteration : change.alterations) {
    if (after.contains(std::string(alteration.name))) add("set", alteration.name);
  }
  for (const auto& [key, value] : before) {
    if (!after.contains(key)) add("deleted", key);
  }
}

bool is_settled(const ConfigRequest& asked, size_t index) {
  return asked.outcomes[index].error != ErrorCode::kNone ||
         static_cast<ConfigResourceType>(asked.changes[index].type) == kBrokerLogger;
}

ConfigFault too_much() {
  return {ErrorCode::kPolicyViolation, "too much configuration for one request; split it into smaller requests"};
}

// Sends the changes that this broker accepts to the cluster's controller, and merges the results. The request owns it.
class ForwardedConfigs {
 public:
  ForwardedConfigs(BrokerShard& here, Request& request)
      : here_(here), request_(request), asked_(*static_cast<ConfigRequest*>(request.state)) {}

  template <class Message, class Response>
  void forward(Forwarder& forwarder) {
    if (!validate()) {
      return request_.continue_later(
          request_.continuation([this, &forwarder](BrokerShard&, Request&) { forward<Message, Response>(forwarder); }));
    }
    if (pending_.empty()) return asked_.respond(request_, asked_);
    auto respond = [this](const Response* response, const ForwardOutcome& outcome) {
      ConfigFault missing{outcome.error, std::string(outcome.why)};
      if (response != nullptr) {
        for (const auto& row : response->responses) take_result(row);
        missing = {ErrorCode::kUnknownServerError, "the controller's response omits this resource"};
      }
      for (const auto& [resource, change] : pending_) asked_.outcomes[change.index] = missing;
      asked_.respond(request_, asked_);
    };
    forward_request<Response>(forwarder, request_, encode<Message>(), 0, respond);
  }

 private:
  struct Pending {
    size_t index = 0;
    std::vector<std::string> audit_entries;
  };

  // Returns false if it must continue later.
  bool validate() {
    const ConfigTexts none;
    WorkStep step(here_.shard.loop().budget());
    while (next_ < asked_.changes.size()) {
      if (step.must_yield(kChangeCost)) return false;
      const size_t i = next_++;
      if (is_settled(asked_, i)) continue;
      const ConfigChange& change = asked_.changes[i];
      const ConfigTexts* stored = here_.catalog->find_config(static_cast<ConfigResourceType>(change.type), change.name);
      const ConfigTexts& before = stored != nullptr ? *stored : none;
      bytes_ += bytes_to_plan(before, change);
      ConfigFault& outcome = asked_.outcomes[i];
      outcome = bytes_ > kMaxBytesPerRequest ? too_much() : check_before_forwarding(here_.config, change, before);
      if (outcome.error != ErrorCode::kNone) continue;
      Pending& pending = pending_[{change.type, change.name}];
      pending.index = i;
      add_audit_entries(before, change, pending.audit_entries);
    }
    return true;
  }

  template <class Message>
  Bytes encode() {
    proto::Arena& arena = request_.arena();
    std::vector<typename Message::AlterConfigsResource> resources;
    for (const auto& [resource, pending] : pending_) {
      const std::vector<ConfigAlteration>& alterations = asked_.changes[pending.index].alterations;
      auto configs = arena.array<typename Message::AlterableConfig>(alterations.size());
      for (size_t i = 0; i < configs.size(); ++i) {
        configs[i] = {.name = alterations[i].name, .value = alterations[i].value};
        if constexpr (requires { configs[i].config_operation; }) configs[i].config_operation = alterations[i].operation;
      }
      resources.push_back({resource.first, resource.second, configs});
    }
    Message message{.resources = resources, .validate_only = asked_.validate_only};
    MutableBytes body = arena.array<uint8_t>(message.size(request_.version()));
    proto::WireWriter out(body);
    message.encode(out, request_.version());
    return body;
  }

  template <class Row>
  void take_result(const Row& row) {
    auto found = pending_.find({row.resource_type, row.resource_name});
    if (found == pending_.end()) return;
    const Pending& change = found->second;
    auto error = static_cast<ErrorCode>(row.error_code);
    asked_.outcomes[change.index] = {error, std::string(row.error_message.value_or(proto::name(error)))};
    if (error == ErrorCode::kNone && !asked_.validate_only) {
      tell_idle(here_, asked_.changes[change.index]);
      for (const std::string& entry : change.audit_entries) audit_change(request_, entry);
    }
    pending_.erase(found);
  }

  BrokerShard& here_;
  Request& request_;
  ConfigRequest& asked_;
  size_t next_ = 0;
  size_t bytes_ = 0;
  std::map<std::pair<int8_t, std::string_view>, Pending> pending_;  // The key is a resource's type and name.
};

class AlterConfigs final : public RequestChange {
 public:
  AlterConfigs(BrokerShard& here, Request& request)
      : RequestChange(here, request), asked_(*static_cast<ConfigRequest*>(request.state)) {}

  bool frees_space() const override { return std::ranges::any_of(asked_.changes, affects_retention); }

  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override {
    while (next_ < asked_.changes.size()) {
      if (step.must_yield(kChangeCost)) return false;
      const size_t i = next_++;
      const ConfigChange& change = asked_.changes[i];
      if (is_settled(asked_, i)) continue;
      const ConfigTexts& before = state.config(static_cast<ConfigResourceType>(change.type), std::string(change.name));
      bytes_ += bytes_to_plan(before, change);
      if (bytes_ > kMaxBytesPerRequest) {
        asked_.outcomes[i] = too_much();
        continue;
      }
      asked_.outcomes[i] = plan_config_change(state, change, planned_, records);
      bool changes = asked_.outcomes[i].error == ErrorCode::kNone && !asked_.validate_only;
      if (!changes) continue;
      tell_idle(here_, change);
      add_audit_entries(before, change, audit_entries_);
    }
    return true;
  }

  bool audit_next() override {
    if (audited_ == audit_entries_.size()) return false;
    audit_change(request_, audit_entries_[audited_++]);
    return true;
  }

 private:
  void fail_all(ErrorCode error) override {
    for (size_t i = 0; i < asked_.changes.size(); ++i) {
      bool logger = static_cast<ConfigResourceType>(asked_.changes[i].type) == kBrokerLogger;
      ConfigFault& outcome = asked_.outcomes[i];
      if (outcome.error == ErrorCode::kNone && !logger) outcome = {error, std::string(proto::name(error))};
    }
  }
  void respond() override { asked_.respond(request_, asked_); }

  ConfigRequest& asked_;
  size_t next_ = 0;
  size_t bytes_ = 0;
  PlannedConfigs planned_;
  std::vector<std::string> audit_entries_;
  size_t audited_ = 0;
};

}  // namespace

bool prepare_config_changes(BrokerShard& here, Request& request, ConfigRequest& asked) {
  asked.outcomes.resize(asked.changes.size());
  use_persisted_names(here, request, asked);
  size_t count = asked.changes.size();
  for (const ConfigChange& change : asked.changes) count += change.alterations.size();
  if (count > kMaxChangesPerRequest) {
    ConfigFault too_many{ErrorCode::kPolicyViolation,
                         fmt::format("a request may contain at most {} resources and keys in total",
                                     kMaxChangesPerRequest)};
    std::ranges::fill(asked.outcomes, too_many);
    return false;
  }
  return preprocess(here, request, asked);
}

void commit_config_changes(BrokerShard& here, ChangePlanner& planner, Request& request) {
  bool validate_only = static_cast<ConfigRequest*>(request.state)->validate_only;
  planner.run(request, std::make_unique<AlterConfigs>(here, request), validate_only);
}

void forward_config_changes(BrokerShard& here, Forwarder& forwarder, Request& request) {
  auto& changes = request.make_state<ForwardedConfigs>(here, request);
  if (request.api_key() == proto::ApiKey::kAlterConfigs) {
    return changes.forward<proto::AlterConfigsRequest, proto::AlterConfigsResponse>(forwarder);
  }
  changes.forward<proto::IncrementalAlterConfigsRequest, proto::IncrementalAlterConfigsResponse>(forwarder);
}

}  // namespace pelton::broker
