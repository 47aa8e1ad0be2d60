// The admin client's operations on the configuration of topics, brokers and groups.
#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/admin/own_settings.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/describe_configs.h"
#include "proto/messages/incremental_alter_configs.h"
#include "proto/messages/list_config_resources.h"

namespace pelton::client {
namespace {

Error check_config_resource(const ConfigResource& resource) {
  if (resource.type == ConfigResourceType::kBroker && resource.name.empty()) return {};
  return detail::check_name(resource.type == ConfigResourceType::kTopic ? "topic name" : "resource name",
                            resource.name);
}

std::string config_resource_text(const ConfigResource& resource) {
  if (resource.type == ConfigResourceType::kTopic) return "topic " + resource.name;
  if (resource.type == ConfigResourceType::kGroup) return "group " + resource.name;
  return resource.name.empty() ? "the broker defaults" : "broker " + resource.name;
}

bool names_broker(ConfigResourceType type) {
  return type == ConfigResourceType::kBroker || type == ConfigResourceType::kBrokerLogger;
}

// Only a broker itself handles requests for its configuration. An id that the metadata does not list goes to any
// broker, which either rejects it or is a Pelton broker whose direct listener advertises other ids.
void with_config_broker(detail::Call& call, const ConfigResource& resource, std::function<void(int32_t)> then) {
  if (!names_broker(resource.type) || resource.name.empty()) return then(detail::kAnyBroker);
  auto choose = [&resource, then = std::move(then)](const proto::MetadataResponse& metadata) {
    for (const auto& broker : metadata.brokers) {
      if (std::to_string(broker.node_id.value) == resource.name) return then(broker.node_id.value);
    }
    then(detail::kAnyBroker);
  };
  detail::query_metadata(call, std::vector<std::string>(), false, std::move(choose));
}

Error send_alter_configs(detail::AdminCore& core, const ConfigResource& resource, const ConfigChanges& changes,
                         bool validate_only) {
  using Request = proto::IncrementalAlterConfigsRequest;
  constexpr int8_t kSet = 0, kDelete = 1;
  if (Error error = check_config_resource(resource)) return error;
  std::vector<Request::AlterableConfig> configs;
  for (const auto& [name, value] : changes) {
    if (Error error = detail::check_name("configuration name", name)) return error;
    if (value && value->size() > INT16_MAX) {
      return {ErrorCode::kInvalidArgument, "the value of " + name + " is too long"};
    }
    configs.push_back({name, value ? kSet : kDelete, value});
  }
  return core.change_or_validate(validate_only, [&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      Request::AlterConfigsResource entry{static_cast<int8_t>(resource.type), resource.name, configs};
      send(Request{.resources = {&entry, 1}, .validate_only = validate_only});
    };
    auto read = [&](const proto::IncrementalAlterConfigsResponse& reply, int16_t) {
      std::string context = "changing the configuration of " + config_resource_text(resource);
      if (Error error = detail::only_result_error(reply.responses, "IncrementalAlterConfigs", context)) {
        call.fail(error);
      }
    };
    with_config_broker(call, resource, [&call, write, read](int32_t broker) {
      call.request<Request, proto::IncrementalAlterConfigsResponse>(broker, Request::kMaxVersion, write, read);
    });
  });
}

using DescribedConfig = proto::DescribeConfigsResponse::DescribeConfigsResourceResult;
using DescribedConfigs = std::span<const DescribedConfig>;

ConfigEntry config_entry(const DescribedConfig& setting, std::string_view name, std::optional<std::string_view> value,
                         int8_t source) {
  ConfigEntry entry{std::string(name), std::nullopt, static_cast<ConfigSource>(source), setting.is_sensitive,
                    setting.read_only};
  if (!setting.is_sensitive) entry.value = value;
  return entry;
}

struct ConfigQuery {
  ConfigResourceType type = ConfigResourceType::kTopic;
  std::span<const std::string> names;
  std::optional<std::span<std::string_view>> keys{};  // Without a list, the broker returns all settings.
  bool with_synonyms = false;
  bool retries_unknown = true;  // A broker may not know a new topic yet. A retry repeats the whole request.
};

// Sends one request, and returns `convert(settings)` or an error for each resource.
template <class Settings>
Expected<std::map<std::string, Expected<Settings>>> request_configs(detail::AdminCore& core, const ConfigQuery& query,
                                                                    Settings (*convert)(DescribedConfigs)) {
  using Request = proto::DescribeConfigsRequest;
  using Results = std::map<std::string, Expected<Settings>>;
  std::vector<Request::DescribeConfigsResource> resources;
  for (const std::string& name : query.names) {
    if (Error error = check_config_resource({query.type, name})) return error;
    resources.push_back({static_cast<int8_t>(query.type), name, query.keys});
  }
  const ConfigResource first{query.type, query.names.front()};
  return core.query_many<Results>([&](detail::Call& call, Results& results) {
    auto write = [&](int16_t, auto send) {
      send(Request{.resources = resources, .include_synonyms = query.with_synonyms});
    };
    auto read = [&](const proto::DescribeConfigsResponse& reply, int16_t) {
      for (const std::string& name : query.names) results.emplace(name, detail::incomplete_response("DescribeConfigs"));
      Error failure;
      for (const auto& result : reply.results) {
        const auto found = results.find(std::string(result.resource_name));
        if (found == results.end()) continue;
        const Error error = detail::result_error(result, config_resource_text({query.type, found->first}));
        found->second = error ? Expected<Settings>(error) : convert(result.configs);
      }
      for (const auto& [name, result] : results) {
        if (!query.retries_unknown && result.error().code() == ErrorCode::kUnknownTopicOrPartition) continue;
        if (detail::is_transient(result.error())) detail::keep_decisive(failure, result.error());
      }
      if (failure) call.fail(failure);
    };
    with_config_broker(call, first, [&call, write, read](int32_t broker) {
      call.request<Request, proto::DescribeConfigsResponse>(broker, Request::kMaxVersion, write, read);
    });
  });
}

// Calls `visit(name, result)` for each resource, until that returns an error.
template <class Settings, class Visit>
Error query_configs(detail::AdminCore& core, ConfigQuery query, Settings (*convert)(DescribedConfigs), Visit visit) {
  // Only a broker itself describes its configuration.
  const size_t per_request = names_broker(query.type) ? 1 : 500;
  for (auto rest = query.names; !rest.empty(); rest = rest.subspan(query.names.size())) {
    query.names = rest.first(std::min(per_request, rest.size()));
    const auto results = request_configs(core, query, convert);
    if (!results) return results.error();
    for (const std::string& name : query.names) {
      if (Error error = visit(name, results->at(name))) return error;
    }
  }
  return {};
}

template <class Settings>
Expected<Settings> query_one_config(detail::AdminCore& core, const ConfigResource& resource, bool with_synonyms,
                                    Settings (*convert)(DescribedConfigs)) {
  Settings settings;
  auto take = [&](const std::string&, const Expected<Settings>& result) {
    if (result) settings = *result;
    return result.error();
  };
  const ConfigQuery query{.type = resource.type, .names = {&resource.name, 1}, .with_synonyms = with_synonyms};
  if (Error error = query_configs(core, query, convert, take)) return error;
  return settings;
}

std::vector<ConfigEntry> entries_of(DescribedConfigs settings) {
  std::vector<ConfigEntry> entries;
  for (const DescribedConfig& setting : settings) {
    entries.push_back(config_entry(setting, setting.name, setting.value, setting.config_source));
  }
  std::ranges::sort(entries, {}, &ConfigEntry::name);
  return entries;
}

ConfigSynonyms synonyms_of(DescribedConfigs settings) {
  ConfigSynonyms result;
  for (const DescribedConfig& setting : settings) {
    std::vector<ConfigEntry>& levels = result[std::string(setting.name)];
    for (const auto& each : setting.synonyms)
      levels.push_back(config_entry(setting, each.name, each.value, each.source));
    // Brokers list no synonym for a value that they derive from another key.
    if (levels.empty()) levels.push_back(config_entry(setting, setting.name, setting.value, setting.config_source));
  }
  return result;
}

}  // namespace

Expected<std::vector<ConfigEntry>> Admin::describe_configs(const ConfigResource& resource) {
  return query_one_config(*core_, resource, false, entries_of);
}

Error Admin::visit_configs(ConfigResourceType type, const std::vector<std::string>& names, const ConfigVisitor& visit) {
  return query_configs(*core_, {type, names}, entries_of, std::cref(visit));
}

Expected<ConfigSynonyms> Admin::describe_config_synonyms(const ConfigResource& resource) {
  return query_one_config(*core_, resource, true, synonyms_of);
}

Expected<SettingsByTopic> Admin::topic_settings(const std::vector<std::string>& topics,
                                                const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (Error error = detail::check_name("configuration name", name)) return error;
  }
  std::vector<std::string_view> keys(names.begin(), names.end());
  SettingsByTopic result;
  auto take = [&](const std::string& topic, const Expected<std::vector<ConfigEntry>>& entries) {
    if (!entries) return entries.error().code() == ErrorCode::kUnknownTopicOrPartition ? Error() : entries.error();
    auto& settings = result[topic];
    for (const ConfigEntry& entry : *entries) settings[entry.name] = entry.value.value_or("");
    return Error();
  };
  const ConfigQuery query{.type = ConfigResourceType::kTopic, .names = topics, .keys = keys, .retries_unknown = false};
  if (Error error = query_configs(*core_, query, entries_of, take)) return error;
  return result;
}

Expected<std::map<std::string, std::string>> Admin::topic_configs(const std::string& name) {
  auto entries = describe_configs({ConfigResourceType::kTopic, name});
  if (!entries) return entries.error();
  return detail::own_topic_settings(*entries);
}

Expected<std::vector<std::string>> Admin::list_configured_groups() {
  using Request = proto::ListConfigResourcesRequest;
  using Reply = proto::ListConfigResourcesResponse;
  return core_->query<std::vector<std::string>>([](detail::Call& call, std::vector<std::string>& result) {
    auto write = [&call](int16_t version, auto send) {
      if (version < 1) return call.fail({ErrorCode::kUnsupportedVersion, "the broker cannot list configured groups"});
      auto type = static_cast<int8_t>(ConfigResourceType::kGroup);
      send(Request{.resource_types = {&type, 1}});
    };
    auto read = [&](const Reply& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "listing configured groups"));
      for (const auto& resource : reply.config_resources) result.emplace_back(resource.resource_name);
      std::ranges::sort(result);
    };
    call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::alter_configs(const ConfigResource& resource, const ConfigChanges& changes) {
  return send_alter_configs(*core_, resource, changes, false);
}

Error Admin::validate_alter_configs(const ConfigResource& resource, const ConfigChanges& changes) {
  return send_alter_configs(*core_, resource, changes, true);
}

}  // namespace pelton::client
