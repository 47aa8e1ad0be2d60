#include "broker/control/controller/config_changes.h"

#include <algorithm>
#include <set>
#include <unordered_map>
#include <unordered_set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/control/controller/topic_changes.h"
#include "broker/core/config/client_metrics_keys.h"
#include "broker/core/config/config_size.h"
#include "broker/core/config/dynamic_config.h"
#include "broker/core/config/dynamic_listeners.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/remote_settings.h"
#include "broker/core/config/topic_keys.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

// Several times what there is. Unknown keys are kept for plugins, and every change looks at all of them.
constexpr size_t kMaxBrokerKeys = 2'000;

using proto::ErrorCode;
using enum ConfigResourceType;

ConfigFault refuse(ErrorCode error, std::string message) { return {error, std::move(message)}; }

const ConfigKey* find_list_key(ConfigResourceType type, std::string_view name) {
  const ConfigKey* key = nullptr;
  if (type == kTopic) key = find_topic_key(name);
  if (type == kBroker) key = find_broker_key(name);
  return key != nullptr && key->rule.type == ConfigType::kList ? key : nullptr;
}

// What is there already is not added again.
std::vector<std::string> with(std::vector<std::string> list, std::vector<std::string> elements) {
  std::unordered_set<std::string> there(list.begin(), list.end());
  for (std::string& element : elements) {
    if (there.insert(element).second) list.push_back(std::move(element));
  }
  return list;
}

// Each element takes the first of its kind away.
std::vector<std::string> without(std::vector<std::string> list, const std::vector<std::string>& elements) {
  std::unordered_map<std::string_view, size_t> taken;
  for (const std::string& element : elements) ++taken[element];
  std::erase_if(list, [&](const std::string& one) {
    auto found = taken.find(one);
    return found != taken.end() && found->second > 0 && found->second-- > 0;
  });
  return list;
}

// Elements are added to, or taken from, what the resource sets itself, else the key's default.
ConfigFault alter_list(ConfigResourceType type, const ConfigAlteration& alteration, ConfigTexts& texts) {
  const ConfigKey* key = find_list_key(type, alteration.name);
  if (key == nullptr) {
    return refuse(ErrorCode::kInvalidConfig,
                  fmt::format("{} is not a list, so APPEND and SUBTRACT are not allowed", alteration.name));
  }
  auto own = texts.find(alteration.name);
  std::vector<std::string> list =
      split_list(own != texts.end() ? std::string_view(own->second) : key->default_value.value_or(""));
  std::vector<std::string> elements = split_list(*alteration.value);
  bool subtracts = alteration.operation == static_cast<int8_t>(AlterOperation::kSubtract);
  list = subtracts ? without(std::move(list), elements) : with(std::move(list), std::move(elements));
  texts.insert_or_assign(std::string(alteration.name), fmt::format("{}", fmt::join(list, ",")));
  return {};
}

ConfigFault alter(ConfigResourceType type, const ConfigAlteration& alteration, ConfigTexts& texts) {
  std::string name(alteration.name);
  switch (static_cast<AlterOperation>(alteration.operation)) {
    case AlterOperation::kSet: texts[name] = *alteration.value; return {};
    case AlterOperation::kDelete: texts.erase(name); return {};
    case AlterOperation::kAppend:
    case AlterOperation::kSubtract: return alter_list(type, alteration, texts);
  }
  return refuse(ErrorCode::kInvalidRequest, fmt::format("{}: unknown operation {}", name, alteration.operation));
}

bool names_listeners(const ConfigChange& change) {
  return static_cast<ConfigResourceType>(change.type) == kBroker &&
         std::ranges::any_of(change.alterations, is_listeners_key, &ConfigAlteration::name);
}

ConfigFault check_broker(const BrokerConfig& now, const ConfigChange& change, const ConfigTexts& before,
                         const ConfigTexts& after) {
  ConfigFault named = check_broker_name(change.name, now.node_id, true);
  if (named.error != ErrorCode::kNone) return named;
  if (after.size() > kMaxBrokerKeys && after.size() > before.size()) {
    return refuse(ErrorCode::kPolicyViolation,
                  fmt::format("a broker may have at most {} dynamic keys", kMaxBrokerKeys));
  }
  // What is persisted and unsound is passed over, not held against this change.
  ConfigTexts sound = after;
  const ConfigTexts& in_force = change.name.empty() ? now.layers.dynamic_default : now.layers.dynamic_broker;
  for (const auto& [name, text] : before) {
    if (is_listeners_key(name) && names_listeners(change)) continue;
    auto kept = sound.find(name);
    if (kept != sound.end() && kept->second == text && !in_force.contains(name)) sound.erase(kept);
  }
  if (auto done = check_dynamic(now, sound, !change.name.empty()); !done) {
    return refuse(ErrorCode::kInvalidRequest, done.error());
  }
  return {};
}

class Planner {
 public:
  Planner(const CatalogReplay& state, const ConfigChange& change, PlannedConfigs& planned, MetadataRecords& records)
      : state_(state), change_(change), type_(static_cast<ConfigResourceType>(change.type)),
        name_(change.name), before_(state.config(type_, name_)), planned_(planned),
        records_(records) {}

  ConfigFault plan() {
    after_ = before_;
    if (names_listeners(change_)) forget_stale_listeners();
    if (ConfigFault done = alter_texts(change_, after_); done.error != ErrorCode::kNone) return done;
    if (std::string wrong = check_config_size(before_, after_); !wrong.empty()) {
      return refuse(ErrorCode::kInvalidConfig, std::move(wrong));
    }
    if (ConfigFault done = check(); done.error != ErrorCode::kNone) return done;
    if (ConfigFault done = check_totals(); done.error != ErrorCode::kNone) return done;
    add_records();
    return {};
  }

 private:
  // Persisted ones that are passed over might hold again beside a new value of the other key, unasked.
  void forget_stale_listeners() {
    std::shared_ptr<const BrokerConfig> now = state_.broker_config();
    std::erase_if(after_, [&](const auto& each) {
      return is_listeners_key(each.first) && !now->layers.dynamic_broker.contains(each.first);
    });
  }

  ConfigFault check() const {
    switch (type_) {
      case kTopic: return check_topic();
      case kBroker: return check_broker(*state_.broker_config(), change_, before_, after_);
      case kClientMetrics: return check_subscription();
      case kGroup: return check_group();
      case kBrokerLogger: break;
    }
    return refuse(ErrorCode::kInvalidRequest,
                  fmt::format("resources of type {} do not support this configuration change", change_.type));
  }

  ConfigFault check_topic() const {
    if (name_.empty()) {
      return refuse(ErrorCode::kInvalidRequest, "the topic name must not be empty");
    }
    if (std::string wrong = check_topic_name(name_); !wrong.empty()) {
      return refuse(ErrorCode::kInvalidTopicException, std::move(wrong));
    }
    if (auto done = check_topic_overrides(after_); !done) {
      return refuse(ErrorCode::kInvalidConfig, done.error());
    }
    if (auto done = check_topic_tiering(state_.broker_config()->log_defaults, before_, after_); !done) {
      return refuse(ErrorCode::kInvalidConfig, done.error());
    }
    if (state_.find(std::string_view(name_)) == nullptr) {
      return refuse(ErrorCode::kUnknownTopicOrPartition, fmt::format("topic {} does not exist", name_));
    }
    return {};
  }

  // Less is always taken.
  ConfigFault check_totals() {
    bool named = type_ == kGroup || type_ == kClientMetrics;
    size_t added = before_.empty() && !after_.empty() ? 1 : 0;
    size_t resources = state_.config_totals(type_).resources + planned_.new_resources[type_] + added;
    if (named && added > 0 && resources > kMaxNamedResources) {
      return refuse(ErrorCode::kPolicyViolation,
                    fmt::format("at most {} {} may have a configuration", kMaxNamedResources,
                                type_ == kGroup ? "groups" : "client metrics subscriptions"));
    }
    size_t before = config_bytes(before_);
    size_t after = config_bytes(after_) + added * name_.size();
    size_t growth = after > before ? after - before : 0;
    if (growth > 0 && state_.config_totals().bytes + planned_.bytes + growth > kMaxConfigBytesInAll) {
      return refuse(ErrorCode::kPolicyViolation,
                    fmt::format("all dynamic configurations may total at most {} bytes", kMaxConfigBytesInAll));
    }
    planned_.new_resources[type_] += added;
    planned_.bytes += growth;
    return {};
  }

  ConfigFault check_subscription() const {
    if (name_.empty()) return refuse(ErrorCode::kInvalidRequest, "the subscription name must not be empty");
    ConfigFault fault = check_client_metrics(after_);
    return {fault.error, std::move(fault.why)};
  }

  ConfigFault check_group() const {
    if (name_.empty()) {
      return refuse(ErrorCode::kInvalidRequest, "the group name must not be empty");
    }
    if (auto done = check_group_config(*state_.broker_config(), after_); !done) {
      return refuse(ErrorCode::kInvalidConfig, done.error());
    }
    return {};
  }

  // A broker's values are recorded even when they stay the same, as Apache Kafka does.
  void add_records() {
    bool always = type_ == kBroker;
    std::set<std::string_view> names;
    for (const ConfigAlteration& alteration : change_.alterations) names.insert(alteration.name);
    for (std::string_view name : names) {
      auto before = before_.find(name);
      auto after = after_.find(name);
      bool same = before == before_.end() ? after == after_.end()
                                          : after != after_.end() && before->second == after->second;
      if (always || !same) add_record(name, after == after_.end() ? nullptr : &after->second);
    }
    for (const auto& [name, text] : before_) {
      if (!after_.contains(name) && !names.contains(name)) add_record(name, nullptr);
    }
  }

  void add_record(std::string_view name, const std::string* text) {
    proto::ConfigRecord record{
        .resource_type = change_.type, .resource_name = name_, .name = name, .value = std::nullopt};
    if (text != nullptr) record.value = *text;
    records_.add(record);
  }

  const CatalogReplay& state_;
  const ConfigChange& change_;
  ConfigResourceType type_;
  std::string name_;
  const ConfigTexts& before_;
  ConfigTexts after_;
  PlannedConfigs& planned_;
  MetadataRecords& records_;
};

}  // namespace

ConfigFault check_alterations(const ConfigChange& change) {
  std::set<std::string_view> names;
  for (const ConfigAlteration& alteration : change.alterations) {
    if (!names.insert(alteration.name).second) {
      return refuse(ErrorCode::kInvalidRequest, fmt::format("{} is listed twice", alteration.name));
    }
    bool deletes = alteration.operation == static_cast<int8_t>(AlterOperation::kDelete);
    if (!alteration.value && !deletes) {
      return refuse(ErrorCode::kInvalidRequest, fmt::format("{} has no value", alteration.name));
    }
  }
  return {};
}

ConfigFault alter_texts(const ConfigChange& change, ConfigTexts& texts) {
  if (change.replaces) texts.clear();
  for (const ConfigAlteration& alteration : change.alterations) {
    ConfigFault done = alter(static_cast<ConfigResourceType>(change.type), alteration, texts);
    if (done.error != ErrorCode::kNone) return done;
  }
  return {};
}

ConfigFault check_broker_name(std::string_view name, int32_t node_id, bool may_be_empty) {
  if (name.empty() && may_be_empty) return {};
  // Apache Kafka takes 01 for 1 too. But what is kept under such a name would never hold, and one request could have
  // the whole configuration checked thousands of times.
  if (name == std::to_string(node_id)) return {};
  return refuse(ErrorCode::kInvalidRequest,
                fmt::format("\"{}\" is not this broker's id ({})", name, node_id));
}

ConfigFault check_before_forwarding(const BrokerConfig& now, const ConfigChange& change, const ConfigTexts& before) {
  auto type = static_cast<ConfigResourceType>(change.type);
  if (type != kBroker && type != kGroup) return {};
  ConfigTexts after = before;
  if (ConfigFault done = alter_texts(change, after); done.error != ErrorCode::kNone) return done;
  if (std::string wrong = check_config_size(before, after); !wrong.empty()) {
    return refuse(ErrorCode::kInvalidConfig, std::move(wrong));
  }
  if (type == kBroker) return check_broker(now, change, before, after);
  auto done = check_group_config(now, after);
  return done ? ConfigFault() : refuse(ErrorCode::kInvalidConfig, done.error());
}

ConfigFault plan_config_change(const CatalogReplay& state, const ConfigChange& change, PlannedConfigs& planned,
                               MetadataRecords& records) {
  MetadataRecords its_records;
  ConfigFault outcome = Planner(state, change, planned, its_records).plan();
  if (outcome.error == ErrorCode::kNone) records.add_all(its_records);
  return outcome;
}

}  // namespace pelton::broker
