#include "broker/server/startup/override_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/control/controller/internal_topics.h"
#include "broker/core/common/ascii.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/providers.h"
#include "broker/core/config/resources.h"
#include "broker/core/config/ssl_texts.h"
#include "broker/core/config/url_text.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

struct InternalTopicKeys {
  std::string_view topic;
  std::string_view prefix;
};

constexpr std::array<InternalTopicKeys, 4> kInternalTopicKeys{{
    {kOffsetsTopic, "offsets.topic."},
    {kTransactionsTopic, "transaction.state.log."},
    {kShareStateTopic, "share.coordinator.state.topic."},
    {kRemoteMetadataTopic, "rlmm.config.remote.log.metadata.topic."},
}};

std::string loggable_value(std::string_view name, std::string_view text) {
  constexpr size_t kMaxShownBytes = 200;
  if (find_broker_key(without_listener(name))->sensitive()) return std::string(kHidden);
  return printable(value_without_url_secrets(name, text).substr(0, kMaxShownBytes));
}

// A known key that the operator has set in the file, the environment or the arguments.
struct WrittenSetting {
  static std::optional<WrittenSetting> find(const BrokerConfig& config, const std::string& key) {
    if (!config.places.contains(key) || is_derived(config, key)) return std::nullopt;
    if (find_broker_key(without_listener(key)) == nullptr) return std::nullopt;
    const ConfigTexts& texts = config.layers.clamped.contains(key) ? config.layers.clamped : config.layers.from_files;
    return WrittenSetting{key, texts.at(key), config.places.at(key)};
  }

  [[nodiscard]] std::string shown() const {
    return place.contains(kProviderMark) ? std::string(kHidden) : loggable_value(name, text);
  }
  [[nodiscard]] std::string label() const { return fmt::format("{}: {}={}", place, name, shown()); }

  std::string name;
  std::string text;
  std::string place;
};

// Returns the static setting that would apply without the dynamic key `name`.
std::optional<WrittenSetting> setting_behind(const BrokerConfig& config, std::string_view name) {
  std::vector<std::string_view> candidates = spellings_of(name);
  if (const auto base = without_listener(name); is_listener_ssl_key(base) || is_mechanism_key(base))
    candidates.push_back(base);
  for (std::string_view candidate : candidates) {
    if (auto written = WrittenSetting::find(config, std::string(candidate))) return written;
  }
  return std::nullopt;
}

// Equal values give equal texts, whatever their notation and unit.
std::string comparable_value(std::string_view name, std::string_view text) {
  const ValueRule& rule = find_broker_key(without_listener(name))->rule;
  auto value = parse_value(rule, text);
  if (!value) return std::string(text);
  if (value->number > 0 && name.ends_with(".hours")) value->number *= 3'600'000;
  if (value->number > 0 && name.ends_with(".minutes")) value->number *= 60'000;
  if (!rule.allowed.empty()) std::ranges::sort(value->list);
  return rule.any_case ? ascii_lowercase(normal_text(rule.type, *value)) : normal_text(rule.type, *value);
}

std::optional<std::string> dynamic_override_warning(const BrokerConfig& config, const std::string& name,
                                                    const std::string& text, bool per_broker) {
  const BrokerKey* key = find_broker_key(without_listener(name));
  // A dynamic list of providers is stored, but never used.
  if (key == nullptr || !key->acts() || key->name == "config.providers") return std::nullopt;
  const auto written = setting_behind(config, name);
  if (!written || comparable_value(written->name, written->text) == comparable_value(name, text)) return std::nullopt;
  // The controllers refuse to delete this default while eligible leader replicas are enabled.
  const bool must_stay = name == "min.insync.replicas" && !per_broker;
  return fmt::format(
      "{} is overridden by {}={}, which is stored for {}. Correct the static value, or apply it with 'pelton-cli "
      "config set {} {}'",
      written->label(), printable(name), loggable_value(name, text), per_broker ? "this broker" : "all brokers",
      per_broker ? fmt::format("--broker {}", config.node_id) : std::string("--broker-defaults"),
      must_stay ? fmt::format("{}={}", name, written->shown()) : fmt::format("--delete-config {}", printable(name)));
}

}  // namespace

std::vector<std::string> dynamic_override_warnings(const BrokerConfig& config) {
  ConfigTexts stored = config.layers.dynamic_broker;
  stored.insert(config.layers.dynamic_default.begin(), config.layers.dynamic_default.end());
  std::vector<std::string> warnings;
  for (const auto& [name, text] : stored) {
    auto warning = dynamic_override_warning(config, name, text, config.layers.dynamic_broker.contains(name));
    if (warning) warnings.push_back(std::move(*warning));
  }
  return warnings;
}

std::vector<std::string> internal_topic_warnings(const BrokerConfig& config, const TopicInfo& topic) {
  const auto* keys = std::ranges::find(kInternalTopicKeys, std::string_view(topic.name), &InternalTopicKeys::topic);
  const std::optional<NewTopic> wanted = internal_topic(topic.name, config);
  if (keys == kInternalTopicKeys.end() || !wanted || topic.partitions.empty()) return {};
  std::vector<std::string> warnings;
  // `command` lacks only the value at its end. It is empty if the property cannot change.
  auto warn = [&](std::string_view suffix, std::string_view stored, const std::string& command) {
    const auto written = WrittenSetting::find(config, fmt::format("{}{}", keys->prefix, suffix));
    if (!written) return;
    warnings.push_back(fmt::format(
        "{} is overridden by the value {} of the existing topic {}. {}", written->label(), printable(stored),
        topic.name,
        command.empty()
            ? std::string("That value must not change, so correct the key")
            : fmt::format("Correct the static value, or apply it with 'pelton-cli {}{}'", command, written->shown())));
  };
  if (std::cmp_not_equal(topic.partitions.size(), wanted->partitions))
    warn("num.partitions", std::to_string(topic.partitions.size()), "");
  const size_t replicas = topic.partitions.front().replicas.size();
  if (config.cluster.has_other_brokers() && std::cmp_not_equal(replicas, wanted->replication_factor)) {
    warn("replication.factor", std::to_string(replicas),
         fmt::format("partition reassign {} --execute --replication-factor ", topic.name));
  }
  for (const auto& [name, value] : wanted->configs) {
    const auto stored = topic.config.find(name);
    if (stored == topic.config.end() || stored->second == value) continue;
    // The longer retention applies, and advice to shorten it would make remote records unreadable.
    if (topic.name == kRemoteMetadataTopic && name == "retention.ms") continue;
    warn(name == "min.insync.replicas" ? "min.isr" : std::string_view(name), stored->second,
         fmt::format("config set --topic {} {}=", topic.name, name));
  }
  return warnings;
}

void OverrideWarnings::log_new() {
  std::vector<std::string> warnings = dynamic_override_warnings(here_.config);
  for (const InternalTopicKeys& keys : kInternalTopicKeys) {
    if (const TopicInfo* topic = here_.catalog->find(keys.topic))
      std::ranges::move(internal_topic_warnings(here_.config, *topic), std::back_inserter(warnings));
  }
  for (const std::string& warning : warnings) {
    if (std::ranges::find(logged_, warning) == logged_.end()) log_warn("{}", warning);
  }
  logged_ = std::move(warnings);
}

}  // namespace pelton::broker
