// The admin client's operations on the configuration of topics, brokers and groups.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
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

// Only a broker itself handles requests for its configuration. An id that the metadata does not list goes to any
// broker, which either rejects it or is a Pelton broker whose direct listener advertises other ids.
void with_config_broker(detail::Call& call, const ConfigResource& resource, std::function<void(int32_t)> then) {
  bool is_broker = resource.type == ConfigResourceType::kBroker || resource.type == ConfigResourceType::kBrokerLogger;
  if (!is_broker || resource.name.empty()) return then(detail::kAnyBroker);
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

ConfigEntry config_entry(const DescribedConfig& setting, std::string_view name, std::optional<std::string_view> value,
                         int8_t source) {
  ConfigEntry entry{std::string(name), std::nullopt, static_cast<ConfigSource>(source), setting.is_sensitive,
                    setting.read_only};
  if (!setting.is_sensitive) entry.value = value;
  return entry;
}

// Calls `add(result, setting)` for each setting of the resource.
template <class Settings, class Add>
Expected<Settings> query_configs(detail::AdminCore& core, const ConfigResource& resource, bool with_synonyms, Add add) {
  using Request = proto::DescribeConfigsRequest;
  if (Error error = check_config_resource(resource)) return error;
  return core.query<Settings>([&](detail::Call& call, Settings& result) {
    auto write = [&](int16_t, auto send) {
      Request::DescribeConfigsResource entry{static_cast<int8_t>(resource.type), resource.name, std::nullopt};
      send(Request{.resources = {&entry, 1}, .include_synonyms = with_synonyms});
    };
    auto read = [&](const proto::DescribeConfigsResponse& reply, int16_t) {
      if (Error error = detail::only_result_error(reply.results, "DescribeConfigs", config_resource_text(resource))) {
        return call.fail(error);
      }
      for (const DescribedConfig& setting : reply.results[0].configs) add(result, setting);
    };
    with_config_broker(call, resource, [&call, write, read](int32_t broker) {
      call.request<Request, proto::DescribeConfigsResponse>(broker, Request::kMaxVersion, write, read);
    });
  });
}

}  // namespace

Expected<std::vector<ConfigEntry>> Admin::describe_configs(const ConfigResource& resource) {
  auto add = [](std::vector<ConfigEntry>& result, const DescribedConfig& setting) {
    result.push_back(config_entry(setting, setting.name, setting.value, setting.config_source));
  };
  auto entries = query_configs<std::vector<ConfigEntry>>(*core_, resource, false, add);
  if (entries) std::ranges::sort(*entries, {}, &ConfigEntry::name);
  return entries;
}

Expected<ConfigSynonyms> Admin::describe_config_synonyms(const ConfigResource& resource) {
  auto add = [](ConfigSynonyms& result, const DescribedConfig& setting) {
    std::vector<ConfigEntry>& levels = result[std::string(setting.name)];
    for (const auto& each : setting.synonyms)
      levels.push_back(config_entry(setting, each.name, each.value, each.source));
    // Brokers list no synonym for a value that they derive from another key.
    if (levels.empty()) levels.push_back(config_entry(setting, setting.name, setting.value, setting.config_source));
  };
  return query_configs<ConfigSynonyms>(*core_, resource, true, add);
}

Expected<std::map<std::string, std::string>> Admin::topic_configs(const std::string& name) {
  auto entries = describe_configs({ConfigResourceType::kTopic, name});
  if (!entries) return entries.error();
  std::map<std::string, std::string> result;
  for (const ConfigEntry& entry : *entries) {
    if (entry.source == ConfigSource::kTopic) result.emplace(entry.name, entry.value.value_or(""));
  }
  return result;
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
