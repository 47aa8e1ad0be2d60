#include "broker/core/config/dynamic_config.h"

#include <utility>

#include <fmt/format.h>

#include "broker/core/config/broker_values.h"
#include "broker/core/config/config_fault.h"
#include "broker/core/config/dynamic_listeners.h"
#include "broker/core/config/key_advice.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/revocation_settings.h"
#include "broker/core/config/stored_values.h"
#include "broker/core/config/url_text.h"

namespace pelton::broker {
namespace {

using Outcome = Result<void, std::string>;

std::string shown(const BrokerKey& key, std::string_view name, std::string_view text) {
  return fmt::format("{}={}", name, key.sensitive() ? std::string(kHidden) : value_without_url_secrets(name, text));
}

// Names would have to be looked up, and shards do not wait.
Outcome check_addresses(std::string_view text) {
  auto limits = parse_address_limits(text);
  if (!limits) return {};  // told with the rules between keys
  for (const auto& [host, count] : *limits) {
    if (is_numeric_address(host)) continue;
    return fail(fmt::format("max.connections.per.ip.overrides: {} is not an IP address; host names are resolved only "
                            "at startup",
                            host));
  }
  return {};
}

bool is_dynamic_key(std::string_view name) {
  const BrokerKey* key = find_broker_key(name);
  return key != nullptr && key->mode != UpdateMode::kReadOnly;
}

// One key by itself.
Outcome check_one(const ConfigTexts& files, std::string_view name, std::string_view text, bool per_broker) {
  std::string_view base = without_listener(name);
  const BrokerKey* key = find_broker_key(base);
  if (key == nullptr) {
    std::string_view near = suggest_key(base);
    if (!near.empty()) return fail(fmt::format("unknown key {}{}", name, key_advice(base, text, near, is_dynamic_key)));
    return {};  // for a plugin, as far as Apache Kafka is concerned
  }
  if (key->mode == UpdateMode::kReadOnly && (base == name || base == kCrlLocationKey)) {
    return fail(fmt::format("{} cannot be changed while the broker is running{}", name,
                            key_advice(name, text, {}, is_dynamic_key)));
  }
  // A client must not choose the files, URLs or classes that verify logins, or extend the lifetime of sessions.
  bool is_oauth = base.starts_with("sasl.oauthbearer.") || name.ends_with(".oauthbearer.sasl.jaas.config");
  bool is_class = base.starts_with("sasl.") && key->rule.type == ConfigType::kClass;
  // Tools that send a broker's whole configuration repeat the values of the file.
  auto in_file = files.find(name);
  bool repeats_file = in_file != files.end() && in_file->second == trimmed(text);
  if ((is_oauth || is_class || base == "connections.max.reauth.ms") && !repeats_file) {
    return fail(fmt::format("{} cannot be set dynamically; set it in the file and restart the broker", name));
  }
  if (is_listener_security_key(name)) {
    return fail(fmt::format("{} can only be changed per listener: use listener.name.<listener>.{}", name,
                            name));
  }
  if (auto value = parse_value(key->rule, text); !value) {
    return fail(fmt::format("{}: {}", shown(*key, name, text), value.error()));
  }
  if (base == "max.connections.per.ip.overrides") {
    if (auto done = check_addresses(text); !done) return done;
  }
  // One that was kept is left out too: with nobody in, nobody could change it.
  if (is_listener_limit_key(base) && parse_value(key->rule, text)->number == 0) {
    return fail(fmt::format("{}={} would block all connections", name, text));
  }
  if (name == "log.cleaner.threads" && parse_value(key->rule, text)->number == 0) {
    return fail("log.cleaner.threads=0 cannot be set dynamically; set it in the file and restart the broker");
  }
  bool for_one = key->mode == UpdateMode::kPerBroker || base != name;
  if (!per_broker && for_one) {
    return fail(fmt::format("{} can only be changed per broker, not as a cluster-wide default", name));
  }
  return {};
}

void parse_into(const ConfigTexts& texts, BrokerValues& values) {
  for (const auto& [name, text] : texts) {
    const BrokerKey* key = find_broker_key(name);
    if (key == nullptr) continue;
    if (auto value = parse_value(key->rule, text)) values.insert_or_assign(key->name, std::move(*value));
  }
}

// A stronger layer's spelling takes the place of all spellings of the weaker ones.
void lay_over(const ConfigTexts& texts, ConfigTexts& all) {
  for (const auto& [name, text] : texts) {
    for (std::string_view spelling : spellings_of(name)) {
      if (auto weaker = all.find(spelling); weaker != all.end()) all.erase(weaker);
    }
    all[name] = text;
  }
}

ConfigTexts sound_part(const ConfigTexts& files, const ConfigTexts& texts, bool per_broker,
                       std::vector<std::string>* left_out) {
  ConfigTexts sound;
  for (const auto& [name, text] : texts) {
    std::string problem;
    if (auto done = check_one(files, name, text, per_broker)) {
      sound[name] = text;
      // Apache Kafka accepts any unknown key, so a wrong unit is only reported.
      std::string advice = find_broker_key(name) == nullptr ? key_advice(name, text, {}, is_dynamic_key) : "";
      if (!advice.empty()) problem = fmt::format("unknown key {} is ignored{}", name, advice);
    } else if (auto safe = safe_value_of(name); safe && is_dynamic_key(name)) {
      sound[name] = *safe;
      problem = fmt::format("{}; the safe value \"{}\" applies", done.error(), *safe);
    } else {
      problem = done.error();
    }
    if (left_out != nullptr && !problem.empty()) left_out->push_back("dynamic configuration: " + problem);
  }
  return sound;
}

void use_dynamic_listeners(BrokerConfig& config, std::vector<std::string>* left_out) {
  ConfigTexts& dynamic = config.layers.dynamic_broker;
  auto listeners = listeners_with(config, dynamic);
  if (!listeners) {
    if (left_out != nullptr) left_out->push_back("dynamic configuration: " + listeners.error());
    std::erase_if(dynamic, [](const auto& one) { return is_listeners_key(one.first); });
  } else if (*listeners != config.listeners) {
    config.replaced_listeners = std::exchange(config.listeners, std::move(*listeners));
  }
}

std::vector<KeyProblem> problems_of(const ConfigTexts& files, const ConfigTexts& defaults,
                                    const ConfigTexts& of_this_broker) {
  ConfigTexts all = files;
  lay_over(defaults, all);
  lay_over(of_this_broker, all);
  BrokerValues values;
  parse_into(all, values);
  return check_between_keys(values);
}

// Values that were each sound when they were set may not be so together: one request may change both layers, and the
// files may have been edited since.
void leave_out_conflicts(ConfigLayers& layers, std::vector<std::string>* left_out) {
  auto leave_out = [&](std::string_view key) {
    return layers.dynamic_broker.erase(std::string(key)) > 0 || layers.dynamic_default.erase(std::string(key)) > 0;
  };
  for (bool again = true; again;) {
    again = false;
    for (const KeyProblem& problem : problems_of(layers.from_files, layers.dynamic_default, layers.dynamic_broker)) {
      again = leave_out(problem.key) || (!problem.other.empty() && leave_out(problem.other));
      if (!again) continue;
      if (left_out != nullptr) left_out->push_back("dynamic configuration: " + problem.why);
      break;
    }
  }
}

Outcome check_cordons(const BrokerConfig& now, const ConfigTexts& texts) {
  auto list = texts.find(kCordonsKey);
  if (list == texts.end()) return {};
  std::string wrong = now.cordons.check(list->second, now.log_dirs);
  return wrong.empty() ? Outcome() : fail(fmt::format("{}={}: {}", kCordonsKey, list->second, wrong));
}

Outcome check_listeners(const BrokerConfig& now, const ConfigTexts& texts) {
  auto listeners = listeners_with(now, texts);
  return listeners ? check_protocols_stay(now.listeners, *listeners) : fail(listeners.error());
}

}  // namespace

BrokerConfig with_dynamic(const BrokerConfig& from_files, const ConfigTexts& defaults,
                          const ConfigTexts& of_this_broker, std::vector<std::string>* left_out) {
  BrokerConfig config = from_files;
  config.layers.dynamic_default = sound_part(config.layers.from_files, defaults, false, left_out);
  config.layers.dynamic_broker = sound_part(config.layers.from_files, of_this_broker, true, left_out);
  leave_out_conflicts(config.layers, left_out);
  use_dynamic_listeners(config, left_out);
  ConfigTexts dynamic = config.layers.dynamic_default;
  lay_over(config.layers.dynamic_broker, dynamic);
  BrokerValues values;
  parse_into(dynamic, values);
  set_values(values, config);
  set_listener_limits(config);
  return config;
}

Outcome check_dynamic(const BrokerConfig& now, const ConfigTexts& texts, bool per_broker) {
  for (const auto& [name, text] : texts) {
    if (auto done = check_one(now.layers.from_files, name, text, per_broker); !done) return done;
  }
  std::vector<KeyProblem> problems = problems_of(now.layers.from_files, per_broker ? now.layers.dynamic_default : texts,
                                                 per_broker ? texts : now.layers.dynamic_broker);
  if (!problems.empty()) return fail(problems.front().why);
  if (auto done = check_cordons(now, texts); !done) return done;
  return per_broker ? check_listeners(now, texts) : Outcome();
}

}  // namespace pelton::broker
