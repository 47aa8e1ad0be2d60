#include "broker/core/config/load_config.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/core/common/ascii.h"
#include "broker/core/common/name_mistakes.h"
#include "broker/core/config/broker_values.h"
#include "broker/core/config/cluster_member.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/derived_listeners.h"
#include "broker/core/config/direct_listeners.h"
#include "broker/core/config/group_keys.h"
#include "broker/core/config/java_option_rules.h"
#include "broker/core/config/key_advice.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/listeners.h"
#include "broker/core/config/log_dir_paths.h"
#include "broker/core/config/misplaced_secret.h"
#include "broker/core/config/placeholders.h"
#include "broker/core/config/properties.h"
#include "broker/core/config/providers.h"
#include "broker/core/config/remote_settings.h"
#include "broker/core/config/revocation_settings.h"
#include "broker/core/config/settings.h"
#include "broker/core/config/single_node.h"
#include "broker/core/config/ssl_texts.h"
#include "broker/core/config/stored_data.h"
#include "broker/core/config/super_users.h"
#include "broker/core/config/topic_keys.h"
#include "broker/core/config/url_text.h"

namespace pelton::broker {
namespace {

// Other programs define KAFKA_* variables too, so a variable that resembles a key usually gets only a warning. For
// these keys, falling back to the default would delete records, store them elsewhere or admit clients.
bool is_unsafe_to_miss(std::string_view key) {
  return key.starts_with("log.retention.") || key == "log.cleanup.policy" || key == "authorizer.class.name" ||
         key == "ssl.client.auth" || key == kProtocolMapKey || key == "log.dir" || key == "log.dirs" ||
         key == "metadata.log.dir" || key == "listeners" || key == kCrlLocationKey ||
         key == "rsm.config.key.prefix";
}

// A JAAS value that lacks a line continuation turns into keys such as password and user_alice.
bool resembles_secret(std::string_view name) {
  return name.contains("jaas") || name.contains("password") || name.contains("secret") || name.starts_with("user");
}

// A secret that is pasted on the line after its key becomes a long key without dots. Base64 padding becomes its value.
bool resembles_wrapped_secret(const Setting& setting) {
  constexpr size_t kMinLength = 12;
  return setting.source != SettingSource::kEnvironment && setting.key.size() >= kMinLength &&
         !setting.key.contains('.') && (setting.value.empty() || setting.value == "=");
}

// Keys that restrict clients in Apache Kafka through a Java class, and what happens without that class.
constexpr std::pair<std::string_view, std::string_view> kIgnoredGuards[] = {
    {"alter.config.policy.class.name", "the policy is not enforced, and every valid configuration change is accepted"},
    {"client.quota.callback.class", "only the quotas that are set with 'pelton-cli quota' are enforced"},
    {"create.topic.policy.class.name", "the policy is not enforced, and every valid topic can be created"},
    {"principal.builder.class", "principals come from ssl.principal.mapping.rules alone"},
    {"ssl.engine.factory.class", "TLS uses only the other ssl.* keys, without the checks of that class"},
    {"ssl.trustmanager.algorithm", "client certificates are checked only against the truststore"},
};

class Loader {
 public:
  explicit Loader(const ConfigSources& sources) : sources_(sources) {}

  Result<BrokerConfig, std::vector<std::string>> load(std::vector<std::string>& notices) {
    merged_ = merge_settings(sources_, findings_);
    // Values with unresolved references would only cause misleading further errors.
    if (resolve_providers(merged_.settings, sources_.environment, findings_)) build();
    notices.insert(notices.end(), notices_.begin(), notices_.end());
    if (!errors_.empty()) return std::unexpected(std::move(errors_));
    return std::move(config_);
  }

 private:
  void build() {
    adopt_cluster_id_variable(sources_.environment, merged_.settings, findings_);
    config_.cluster.enabled = is_broker_only(text_of(kRolesKey));
    config_.log_defaults.replicated = config_.cluster.enabled;
    config_.advertised_bind = derive_listeners(merged_.settings, findings_);
    for (const auto& [key, setting] : merged_.settings) judge(setting);
    set_values(values_, config_);
    set_node_id();
    set_listeners();
    set_listener_limits(config_);
    set_metrics_listener();
    set_log_dirs();
    check_cordons();
    if (config_.cluster.enabled) {
      configure_cluster_member(merged_.settings, config_, findings_);
    } else {
      clamp_replication();
      check_single_node(merged_.settings, config_, findings_);
    }
    configure_remote(merged_.settings, sources_, config_, findings_);
    check_unsupported();
    apply_java_options(read_java_options(sources_.environment, findings_), config_, findings_);
    check_listener_prefixes();
    warn_of_client_auth();
    for (const KeyProblem& problem : check_between_keys(values_)) fail(problem.key, problem.why);
    check_stored_data(sources_, merged_, findings_);
    give_idle_notices();
  }

  const Setting* given(std::string_view key) const { return find_setting(merged_.settings, key); }

  std::string text_of(std::string_view key) const {
    if (const Setting* setting = given(key)) return setting->value;
    return std::string(find_broker_key(key)->default_value.value_or(""));
  }

  void fail(const Setting& setting, std::string_view why) {
    const BrokerKey* key = find_broker_key(without_listener(setting.key));
    std::string shown = key != nullptr && key->sensitive() ? std::string(kHidden)
                                                           : value_without_url_secrets(setting.key, setting.value);
    errors_.push_back(fmt::format("{}: {}={}: {}", setting.place, setting.key, shown, why));
  }
  void fail(std::string_view key, std::string_view why) {
    const Setting* setting = given(key);
    errors_.push_back(setting == nullptr ? std::string(why)
                                         : fmt::format("{}: {}", setting->place, why));
  }

  // --- each key by itself ---
  void judge(const Setting& setting) {
    // Apache Kafka does not read these keys either, so a working file may hold any value.
    if (is_remote_plugin_key(setting.key) && ascii_lowercase(trimmed(text_of(kRemoteSystemKey))) != "true") {
      return notices_.push_back(
          fmt::format("{}: {} is ignored without {}=true", setting.place, setting.key, kRemoteSystemKey));
    }
    const BrokerKey* key = find_broker_key(without_listener(setting.key));
    if (key == nullptr) return judge_unknown(setting);
    if (key->name == kCrlLocationKey && key->name != setting.key)
      return fail(setting, fmt::format("revocation lists apply to all listeners; set {}", kCrlLocationKey));
    std::string text = setting.value;
    // Apache Kafka reads a listener's own ssl.client.auth in any case.
    if (key->name == "ssl.client.auth" && key->name != setting.key) text = ascii_lowercase(text);
    auto value = parse_value(key->rule, text);
    // Apache Kafka does not read the replication rates from a file, so a working file may hold any value.
    if (!value && key->internal && (key->name.ends_with(".throttled.rate") || key->name.ends_with(".per.second"))) {
      return notices_.push_back(fmt::format("{}: {} is ignored: {}", setting.place, setting.key, value.error()));
    }
    if (!value) return fail(setting, value.error());
    config_.layers.from_files[setting.key] = value->text;
    if (setting.reader) config_.layers.readers[setting.key] = setting.reader;
    config_.places[setting.key] = setting.place;
    if (!key->acts_in(config_.cluster)) idle_[key->use].push_back(setting.key);
    warn_of_lost_effect(*key, setting);
    if (key->name == setting.key) {
      values_.emplace(key->name, std::move(*value));
    } else if (key->acts() && !is_listener_limit_key(key->name) && !is_listener_ssl_key(key->name) &&
               !is_mechanism_key(key->name)) {
      notices_.push_back(fmt::format("{}: {}: {} cannot be set per listener; the key is ignored",
                                     setting.place, setting.key, key->name));
    }
  }

  void warn_of_lost_effect(const BrokerKey& key, const Setting& setting) {
    for (const auto& [name, consequence] : kIgnoredGuards) {
      if (name != key.name || setting.value == key.default_value.value_or("")) continue;
      notices_.push_back(fmt::format("{}: {}={}: Java classes cannot be loaded, so {}", setting.place, setting.key,
                                     setting.value, consequence));
    }
    if (key.name == "sasl.jaas.config" && setting.value.contains("${")) {
      notices_.push_back(fmt::format("{}: {} contains ${{...}}, which is not expanded: if it is a password, clients "
                                     "can log in with the placeholder itself",
                                     setting.place, setting.key));
    }
    // Other values with a placeholder are rejected, by their type or by check_stored_data.
    if (key.name != "broker.rack" && key.name != "super.users") return;
    if (std::string_view placeholder = find_placeholder(setting.value); !placeholder.empty()) {
      notices_.push_back(fmt::format("{}: {}={}: {} is used literally, because placeholders are not expanded",
                                     setting.place, setting.key, setting.value, placeholder));
    }
  }

  void judge_unknown(const Setting& setting) {
    std::string spelling = standard_spelling(setting.key);
    if (const TopicKey* topic = find_topic_key(spelling)) {
      std::string_view broker_key = topic->synonyms.substr(0, topic->synonyms.find(','));
      notices_.push_back(fmt::format("{}: {} is a topic key and is ignored in the broker configuration{}{}",
                                     setting.place, setting.key, broker_key.empty() ? "" : "; the broker key is ",
                                     broker_key));
      return;
    }
    std::string_view near = suggest_key(without_listener(spelling));
    std::string advice = key_advice(without_listener(spelling), setting.value, near, find_broker_key);
    if (advice.empty()) advice = key_advice("log." + spelling, setting.value, {}, find_broker_key);
    bool misplaced = may_be_misplaced_secret(setting.key);
    std::string_view name = misplaced ? kHidden : setting.key;
    bool is_variable = setting.source == SettingSource::kEnvironment || setting.key.starts_with("KAFKA_");
    if (!near.empty() && is_variable && !is_unsafe_to_miss(near)) {
      notices_.push_back(fmt::format("{}: unknown key {} is ignored as another program's variable; if {} was meant, "
                                     "correct the name",
                                     setting.place, name, near));
      return;
    }
    if (!near.empty()) {
      bool secret = misplaced || find_broker_key(near)->sensitive() || resembles_secret(spelling);
      std::string shown = secret ? std::string(kHidden) : value_without_url_secrets(near, setting.value);
      errors_.push_back(fmt::format("{}: unknown key {}={}{}", setting.place, name, shown, advice));
      return;
    }
    // The key is not kept, because DescribeConfigs would report its name.
    if (misplaced || resembles_wrapped_secret(setting)) {
      notices_.push_back(fmt::format("{}: an unknown key is ignored, and not shown because it may hold a password; to "
                                     "continue a value, end the previous line with a backslash",
                                     setting.place));
      return;
    }
    config_.layers.from_files[setting.key] = setting.value;
    config_.places[setting.key] = setting.place;
    if (is_provider_key(setting.key)) return;
    notices_.push_back(fmt::format("{}: unknown key {} is ignored{}", setting.place, setting.key, advice));
  }

  // --- settings made of several keys ---
  void set_node_id() {
    auto node = values_.find("node.id");
    auto broker = values_.find("broker.id");
    bool has_broker = broker != values_.end() && broker->second.number >= 0;
    if (has_broker || node != values_.end()) {
      // Each is told as the other's spelling.
      const ConfigValue& id = node != values_.end() ? node->second : broker->second;
      config_.layers.from_files["node.id"] = config_.layers.from_files["broker.id"] = id.text;
    }
    if (node != values_.end()) {
      config_.node_id = static_cast<int32_t>(node->second.number);
      if (has_broker && broker->second.number != node->second.number) {
        fail("broker.id", fmt::format("broker.id={} and node.id={} must be the same",
                                      broker->second.text, node->second.text));
      }
    } else if (has_broker) {
      config_.node_id = static_cast<int32_t>(broker->second.number);
    }
  }

  void set_listeners() {
    auto listeners = make_listeners(config_.layers.from_files, {}, notices_);
    if (listeners) {
      config_.listeners = std::move(listeners->of_clients);
      config_.controller_listeners = std::move(listeners->of_controllers);
      return set_direct_listeners();
    }
    std::string_view message = listeners.error();
    fail(message.substr(0, message.find(':')), message);
  }

  void set_direct_listeners() {
    auto done = mark_direct_listeners(config_.direct_listeners, config_.direct_first_broker_id, config_.listeners);
    if (!done) fail("pelton.direct.listeners", done.error());
  }

  void set_metrics_listener() {
    constexpr std::string_view kKey = "pelton.metrics.listener";
    std::string text = text_of(kKey);
    if (text.empty()) return;
    auto address = parse_bind_address(text);
    if (address) {
      config_.metrics_listener = *address;
      config_.metrics_listener_given = given(kKey) != nullptr;
    } else {
      fail(kKey, fmt::format("{}={}: {}", kKey, text, address.error()));
    }
  }

  void set_log_dirs() {
    std::string_view key = given("log.dirs") != nullptr ? "log.dirs" : "log.dir";
    if (given(key) != nullptr && !values_.contains(key)) return;  // told already
    config_.log_dirs = split_list(text_of(key));
    config_.metadata_log_dir = text_of("metadata.log.dir");
    std::string metadata_path = real_directory(config_.metadata_log_dir);
    std::set<std::string> seen;
    for (const std::string& directory : config_.log_dirs) {
      std::string path = real_directory(directory);
      if (!seen.insert(path).second)
        return fail(key, fmt::format("{}={}: {} is listed twice", key, text_of(key), directory));
      // The same text for the same directory.
      if (path == metadata_path) config_.metadata_log_dir = directory;
    }
  }

  // --- rules that hold between keys ---
  void check_cordons() {
    std::string wrong = Cordons().check(text_of(kCordonsKey), config_.log_dirs);
    if (!wrong.empty()) fail(*given(kCordonsKey), wrong);
  }

  void clamp_replication() {
    for (std::string_view key :
         {"default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor",
          "share.coordinator.state.topic.min.isr", "share.coordinator.state.topic.replication.factor",
          "transaction.state.log.min.isr", "transaction.state.log.replication.factor"}) {
      auto value = values_.find(key);
      if (value == values_.end() || value->second.number <= 1) continue;
      notices_.push_back(fmt::format("{}: {}={} is treated as 1: this is a single node",
                                     given(key)->place, key, value->second.text));
      config_.layers.clamped.emplace(key, value->second.text);
      config_.layers.from_files.insert_or_assign(std::string(key), std::string("1"));
    }
  }

  void check_listener_prefixes() {
    if (config_.listeners.empty()) return;
    for (const auto& [name, setting] : merged_.settings) {
      std::string_view base = without_listener(name);
      bool is_read = is_listener_limit_key(base) || is_listener_ssl_key(base) ||
                     (is_mechanism_key(base) && find_broker_key(base)->acts());
      if (base == name || !is_read) continue;
      if (config_.cluster.enabled && name.starts_with(listener_key(config_.cluster.controller_listener, ""))) continue;
      auto owns = [&](const ListenerConfig& each) { return setting.key.starts_with(listener_key(each.name, "")); };
      if (std::ranges::any_of(config_.listeners, owns) || std::ranges::any_of(config_.controller_listeners, owns)) {
        continue;
      }
      notices_.push_back(fmt::format("{}: {} has no effect until listeners contains a listener of that name",
                                     setting.place, name));
    }
  }

  void warn_of_client_auth() {
    const Setting* general = given("ssl.client.auth");
    if (general == nullptr || general->value == "none") return;
    for (const ListenerConfig& listener : config_.listeners) {
      std::string own = listener_key(listener.name, general->key);
      if (!listener.sasl || !listener.tls || given(own) != nullptr) continue;
      notices_.push_back(fmt::format("{}: ssl.client.auth does not apply to SASL_SSL listeners; to request client "
                                     "certificates on {}, set {}",
                                     general->place, listener.name, own));
    }
  }

  // Without the class, clients would get other principals than their ACLs name, and a DENY would no longer match.
  void check_principal_builder() {
    const BrokerKey& key = *find_broker_key("principal.builder.class");
    for (const auto& [name, setting] : merged_.settings) {
      if (without_listener(name) != key.name || setting.value.empty() || setting.value == key.default_value) continue;
      fail(setting, "Pelton cannot load Java classes, and ACLs would apply to other principals than intended; remove "
                    "the key and use ssl.principal.mapping.rules");
    }
  }

  void check_unsupported() {
    if (config_.authorizer) check_principal_builder();
    if (const Setting* authorizer = given("authorizer.class.name")) {
      constexpr std::string_view kStandard = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
      if (config_.authorizer && values_.find("authorizer.class.name")->second.text != kStandard) {
        fail(*authorizer, fmt::format("Pelton cannot load Java classes; the only authorizer is {}", kStandard));
      }
    }
    if (const Setting* users = given("super.users"); users != nullptr && config_.authorizer) {
      auto has_type = [](const std::string& principal) { return principal.contains(':'); };
      if (!std::ranges::all_of(parse_super_users(config_.super_users), has_type)) {
        fail(*users, "each principal must have the form type:name, such as User:admin");
      }
      for (const std::string& principal : parse_super_users(config_.super_users)) {
        const std::string_view mistake = principal.contains(':') ? principal_mistake(principal) : "";
        if (mistake.empty()) continue;
        notices_.push_back(
            mistake == name_checks::kListMistake
                ? fmt::format("super.users: {} is read as one principal; separate principals with semicolons",
                              printable(principal))
                : fmt::format("super.users: {} probably matches no client: {}", printable(principal), mistake));
      }
    }
    if (auto assignors = values_.find("group.consumer.assignors"); assignors != values_.end()) {
      for (const std::string& name : assignors->second.list) {
        if (!built_in_assignor(name).empty()) continue;
        notices_.push_back(fmt::format("{}: the assignor {} is ignored: only uniform and range are available, and "
                                       "both are enabled if the list names neither",
                                       given(assignors->first)->place, name));
      }
    }
  }

  void give_idle_notices() {
    for (const auto& [use, keys] : idle_) {
      notices_.push_back(fmt::format("{}; these keys are ignored: {}", idle_reason(use), fmt::join(keys, ", ")));
    }
  }

  const ConfigSources& sources_;
  ConfigFindings findings_;
  std::vector<std::string>& notices_ = findings_.notices;
  std::vector<std::string>& errors_ = findings_.errors;
  MergedSettings merged_;
  BrokerValues values_;  // of known keys, sound ones only
  std::map<KeyUse, std::vector<std::string>> idle_;
  BrokerConfig config_;
};

}  // namespace

Result<BrokerConfig, std::vector<std::string>> load_config(const ConfigSources& sources,
                                                           std::vector<std::string>& notices) {
  return Loader(sources).load(notices);
}

}  // namespace pelton::broker
