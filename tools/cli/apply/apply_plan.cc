#include "tools/cli/apply/apply_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/admin/own_settings.h"
#include "reactor/base/java_values.h"
#include "tools/cli/base/confirm.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/operations/deletion_warnings.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/security/acl_options.h"
#include "tools/cli/security/quota_entity.h"

namespace pelton::cli {
namespace {

using client::Admin;
using client::ConfigResourceType;
using client::ConfigSource;
using PlanValue = std::optional<std::string>;
using StoredSettings = Expected<std::vector<client::ConfigEntry>>;

// Brokers describe a value in their own notation, such as 1.0E-4 for 0.0001.
bool is_same_value(std::string_view stored, std::string_view declared) {
  return std::ranges::equal(split_java_list(stored), split_java_list(declared), [](auto a, auto b) {
    if (const auto integer = parse_java_long(a)) return integer == parse_java_long(b);
    if (const auto real = parse_java_double(a)) return real == parse_java_double(b);
    if (const auto flag = parse_java_boolean(a)) return flag == parse_java_boolean(b);
    return a == b;
  });
}

// A broker rejects a resource as a whole, but its message names the setting. One name can contain another.
size_t rejected_line(const DeclaredResource& resource, const Error& error) {
  std::pair<size_t, size_t> longest{0, resource.line};
  for (const auto& [name, setting] : resource.settings) {
    if (error.message().contains(name)) longest = std::max(longest, std::pair(name.size(), setting.line));
  }
  return longest.second;
}

Error check_not_internal(const std::string& topic) {
  if (!is_created_by_brokers(topic)) return {};
  return {ErrorCode::kInvalidTopic,
          fmt::format("topic '{}' is internal, so the brokers create it and choose its partitions", topic)};
}

// An older broker either rejects an address range, or stores it as a host that matches no client.
Error check_ranges_supported(Admin& admin) {
  constexpr int16_t kFirstVersionWithRanges = 32;
  auto features = admin.list_features();
  if (!features || (*features)["metadata.version"].level >= kFirstVersionWithRanges) return features.error();
  return {ErrorCode::kUnsupportedVersion,
          "an address range needs metadata.version 4.4-IV1; list the addresses instead"};
}

class ApplyPlanner {
 public:
  ApplyPlanner(Admin& admin, bool create_only, ApplyPlan& plan)
      : admin_(admin), create_only_(create_only), plan_(plan) {}

  void add_all(const Declarations& declared) {
    const std::map<std::string, DeclaredResource> defaults{{"", declared.broker_defaults}};
    add_resources("broker-defaults", ConfigResourceType::kBroker, ConfigSource::kBrokerDefaults, defaults);
    add_topics(declared);
    add_resources("group", ConfigResourceType::kGroup, ConfigSource::kGroup, declared.groups);
    add_quotas(declared);
    // The ACLs come last, because they can deny this client the other changes.
    add_acls(declared.acls);
  }

 private:
  void add_change(const std::string& action, const std::string& type, const std::string& name, const PlanValue& setting,
                  const PlanValue& old_value, const PlanValue& new_value) {
    auto cell = [](const PlanValue& value) { return ResultTable::Cell(value.value_or(""), json_bytes(value)); };
    plan_.changes.add({action, type, name, cell(setting), cell(old_value), cell(new_value)});
    ++plan_.change_count;
  }

  void check(size_t line, const Error& error) {
    if (error) plan_.rejections.push_back({line, error});
    unavailable_ |= error.retriable();
  }

  // Returns the present values of the declared settings, for those resources that have any and pass `exists`.
  template <class Resources, class Exists>
  std::map<std::string, StoredSettings> read_settings(ConfigResourceType type, const Resources& resources,
                                                      Exists exists) {
    std::vector<std::string> names;
    for (const auto& [name, declared] : resources) {
      if (!declared.settings.empty() && exists(name) && !unavailable_) names.push_back(name);
    }
    std::map<std::string, StoredSettings> stored;
    const Error error = admin_.visit_configs(type, names, [&](const std::string& name, const StoredSettings& entries) {
      std::vector<client::ConfigEntry> wanted;
      auto is_declared = [&](const auto& entry) { return resources.at(name).settings.contains(entry.name); };
      if (entries) std::ranges::copy_if(*entries, std::back_inserter(wanted), is_declared);
      stored.emplace(name, entries ? StoredSettings(std::move(wanted)) : entries);
      return Error();
    });
    // An error that ends the call is the result of each resource that has none yet.
    for (const std::string& name : names) stored.try_emplace(name, error);
    return stored;
  }

  template <class Resources>
  void add_resources(const std::string& label, ConfigResourceType type, ConfigSource own_source,
                     const Resources& resources) {
    for (const auto& [name, entries] : read_settings(type, resources, [](const std::string&) { return true; })) {
      add_settings(label, {type, name}, own_source, resources.at(name), entries);
    }
  }

  void add_settings(const std::string& type, const client::ConfigResource& resource, ConfigSource own_source,
                    const DeclaredResource& declared, const StoredSettings& entries) {
    if (unavailable_) return;
    const std::string permission = "AlterConfigs on the " + (resource.name.empty() ? "cluster" : type);
    if (!entries) return check(declared.line, explain_denial(entries.error(), permission));
    client::ConfigChanges changes;
    for (const auto& [name, setting] : declared.settings) {
      const auto entry = std::ranges::find(*entries, name, &client::ConfigEntry::name);
      const PlanValue old_value = entry == entries->end() ? std::nullopt : entry->value;
      const bool is_set = entry != entries->end() && entry->source == own_source;
      if (is_set && (create_only_ || (old_value && is_same_value(*old_value, setting.value)))) continue;
      add_change(is_set ? "update" : "set", type, resource.name, name, old_value, setting.value);
      changes[name] = setting.value;
    }
    if (changes.empty()) return;
    for (const auto& [name, warning] : deletion_warnings(admin_, resource, changes)) {
      plan_.warnings.emplace(declared.settings.at(name).line, warning);
    }
    if (const std::string loss = can_ask() ? deletion_estimate(admin_, resource, changes) : ""; !loss.empty()) {
      plan_.warnings.emplace(declared.line, loss);
    }
    const Error error = admin_.validate_alter_configs(resource, changes);
    check(rejected_line(declared, error), explain_denial(error, permission));
    plan_.steps.push_back({declared.line, [=](Admin& admin) { return admin.alter_configs(resource, changes); }});
  }

  void add_topics(const Declarations& declared) {
    if (declared.topics.empty() || unavailable_) return;
    const auto existing = admin_.list_topics();
    if (!existing) return check(declared.topics.begin()->second.line, existing.error());
    auto find = [&](const std::string& name) {
      const auto found = std::ranges::lower_bound(*existing, name, {}, &client::TopicDescription::name);
      return found == existing->end() || found->name != name ? nullptr : &*found;
    };
    auto stored = read_settings(ConfigResourceType::kTopic, declared.topics, find);
    for (const auto& [name, topic] : declared.topics) {
      if (unavailable_) return;
      const client::TopicDescription* found = find(name);
      const StoredSettings& entries = stored.try_emplace(name, std::vector<client::ConfigEntry>()).first->second;
      if (found == nullptr) {
        add_new_topic(topic);
      } else if (create_only_) {
        warn_of_differences(topic, *found, entries);
      } else {
        add_partitions(topic, *found);
        compare_replication(topic, *found);
        add_settings("topic", {ConfigResourceType::kTopic, name}, ConfigSource::kTopic, topic, entries);
      }
    }
  }

  // A client may have created the topic automatically, with the cluster's defaults.
  void warn_of_differences(const DeclaredTopic& topic, const client::TopicDescription& existing,
                           const StoredSettings& stored) {
    bool differs = topic.request.partitions > std::ssize(existing.partitions);
    if (!differs) {
      if (stored.error().retriable()) return check(topic.line, stored.error());
      if (!stored) return;
      SettingValues own = client::detail::own_topic_settings(*stored);
      differs = std::ranges::any_of(topic.request.configs,
                                    [&](const auto& entry) { return !is_same_value(own[entry.first], entry.second); });
    }
    if (!differs) return;
    plan_.warnings.emplace(
        topic.line, fmt::format("topic '{}' differs from the file; 'pelton-cli apply' without --create-only updates it",
                                existing.name));
  }

  void add_new_topic(const DeclaredTopic& topic) {
    const client::NewTopic& request = topic.request;
    auto show = [&](const std::string& key, const std::string& value) {
      add_change("set", "topic", request.name, key, {}, value);
    };
    add_change("create", "topic", request.name, {}, {}, {});
    if (request.partitions > 0) show("partitions", std::to_string(request.partitions));
    if (request.replication_factor > 0) show("replicationFactor", std::to_string(request.replication_factor));
    for (const auto& [key, value] : request.configs) show(key, value);

    Error error = check_not_internal(request.name);
    if (!error) error = admin_.validate_create_topic(request);
    size_t line = rejected_line(topic, error);
    if (error.code() == ErrorCode::kInvalidPartitions) line = topic.partitions_line;
    if (has_code(error, proto::ErrorCode::kInvalidReplicationFactor)) line = topic.replication_factor_line;
    check(line, explain_denial(error, "Create and Describe on the topic"));
    plan_.steps.push_back({topic.line, [request](Admin& admin) { return admin.create_topic(request); }});
  }

  void add_partitions(const DeclaredTopic& topic, const client::TopicDescription& existing) {
    const std::string& name = existing.name;
    const int32_t total = topic.request.partitions;
    const auto present = std::ssize(existing.partitions);
    const size_t line = topic.partitions_line;
    if (total < 0 || total == present) return;
    if (total < present) {
      plan_.warnings.emplace(
          line, fmt::format("topic '{}' keeps its {} partitions, because none can be removed", name, present));
      return;
    }
    Error error = check_not_internal(name);
    if (!error) error = admin_.validate_create_partitions(name, total);
    check(line, explain_denial(error, "Alter on the topic"));
    plan_.warnings.emplace(line, fmt::format("the keys of topic '{}' will map to other partitions", name));
    add_change("update", "topic", name, "partitions", std::to_string(present), std::to_string(total));
    plan_.steps.push_back({line, [name, total](Admin& admin) { return admin.create_partitions(name, total); }});
  }

  // Another replication factor copies or deletes data, which needs a throttle and a plan of its own.
  void compare_replication(const DeclaredTopic& topic, const client::TopicDescription& existing) {
    const int16_t factor = topic.request.replication_factor;
    if (factor < 0) return;
    for (const client::PartitionInfo& info : existing.partitions) {
      if (std::ssize(info.replicas) == factor) continue;
      const size_t replicas = replicas_after_move(existing.name, info);
      if (std::cmp_equal(replicas, factor)) continue;
      plan_.warnings.emplace(topic.replication_factor_line,
                             fmt::format("topic '{0}' keeps its replication factor of {1}; to change it, run "
                                         "'pelton-cli partition reassign {0} --replication-factor {2}'",
                                         existing.name, replicas, factor));
      return;
    }
  }

  // During a move, the metadata lists the old and the new replicas together.
  size_t replicas_after_move(const std::string& topic, const client::PartitionInfo& info) {
    if (!cluster_) {
      auto cluster = read_for_planning(admin_);
      cluster_ = cluster ? std::move(*cluster) : ClusterState();
    }
    const PartitionState* partition = cluster_->find({topic, info.partition});
    return partition == nullptr ? info.replicas.size() : partition->target().size();
  }

  void add_quotas(const Declarations& declared) {
    constexpr std::string_view kPermission = "AlterConfigs on the cluster";
    if (declared.quotas.empty() || unavailable_) return;
    auto existing = admin_.list_quotas();
    if (!existing) return check(declared.quotas.begin()->second.line, explain_denial(existing.error(), kPermission));
    for (const auto& [entity, quota] : declared.quotas) {
      const auto& stored = (*existing)[entity];
      client::QuotaChanges changes;
      for (const auto& [name, setting] : quota.settings) {
        const std::optional<double> value = parse_java_double(setting.value);
        const bool is_set = stored.contains(name);
        if (is_set && (create_only_ || stored.at(name) == value)) continue;
        add_change(is_set ? "update" : "set", "quota", quota_entity_cell(entity).text, name,
                   is_set ? fmt::to_string(stored.at(name)) : PlanValue(), setting.value);
        changes[name] = value;
      }
      if (changes.empty() || unavailable_) continue;
      const Error error = admin_.validate_alter_quotas(entity, changes);
      check(rejected_line(quota, error), explain_denial(error, kPermission));
      plan_.steps.push_back(
          {quota.line, [owner = entity, changes](Admin& admin) { return admin.alter_quotas(owner, changes); }});
    }
  }

  void add_acls(DeclaredAcls missing) {
    if (missing.empty() || unavailable_) return;
    const auto existing = admin_.list_acls();
    if (!existing)
      return check(missing.begin()->second.line, explain_acl_error(existing.error(), "Describe on the cluster"));
    for (const client::Acl& acl : *existing) missing.erase(acl);
    if (missing.empty()) return;
    std::vector<client::Acl> acls;
    std::set<size_t> lines_with_ranges;
    std::set<size_t> refused_lines;
    for (const auto& [acl, declared] : missing) {
      // A warning has named the cause already.
      if (!declared.forced && !ineffective_denial(acl).empty() && refused_lines.insert(declared.line).second) {
        check(declared.line, {ErrorCode::kInvalidArgument,
                              "this new denial probably matches nothing; correct it, or add 'force: true'"});
      }
      add_change("create", "acl", acl.principal,
                 fmt::format("{}:{}:{}", acl_name(acl.resource_type), acl_name(acl.pattern_type), acl.resource_name),
                 {}, fmt::format("{} {} from {}", acl_name(acl.permission), acl_name(acl.operation), acl.host));
      if (acl.host.contains('/')) lines_with_ranges.insert(declared.line);
      acls.push_back(acl);
    }
    if (!lines_with_ranges.empty()) check(*lines_with_ranges.begin(), check_ranges_supported(admin_));
    auto create = [acls](Admin& admin) { return explain_acl_error(admin.create_acls(acls), "Alter on the cluster"); };
    plan_.steps.push_back({missing.begin()->second.line, std::move(create)});
  }

  Admin& admin_;
  bool create_only_;
  ApplyPlan& plan_;
  std::optional<ClusterState> cluster_;  // It is read on first use, and is empty if that fails.
  bool unavailable_ = false;             // After one timeout, every further request would probably wait for its own.
};

}  // namespace

ApplyPlan plan_declarations(client::Admin& admin, const Declarations& declared, bool create_only) {
  ApplyPlan plan;
  ApplyPlanner(admin, create_only, plan).add_all(declared);
  return plan;
}

}  // namespace pelton::cli
