#include "tools/cli/cluster/drain_cordon.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

constexpr const char* kCordonKey = "cordoned.log.dirs";
// Brokers store and list a setting that they do not know, but hide its value.
constexpr const char* kDrainMarkerKey = "drained.by.pelton.cli";

client::ConfigResource broker_settings(int32_t id) { return {client::ConfigResourceType::kBroker, std::to_string(id)}; }

// Returns when the broker has applied the change, which its next heartbeat then reports to the controller.
Error change_cordon(client::Admin& admin, int32_t id, const client::ConfigChanges& changes, bool cordoned) {
  if (Error error = admin.alter_configs(broker_settings(id), changes)) {
    return explain_denial(error, "AlterConfigs on the cluster");
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kWaitSlice);
    auto now = read_brokers(admin, kNoReplicas);
    if (!now || now->brokers[id].cordoned() == cordoned) return now.error();
  }
  return {ErrorCode::kTimedOut, fmt::format("broker {} has not applied the change of {} in 30 s", id, kCordonKey)};
}

Error cordon_broker(client::Admin& admin, int32_t id, const BrokerState& broker) {
  constexpr int16_t kFirstVersionWithCordons = 30;
  if (!broker.up()) return {ErrorCode::kNetwork, "it is down; unregister it, or repeat the drain when it is up"};
  auto features = admin.list_features();
  if (!features) return features.error();
  if ((*features)["metadata.version"].level < kFirstVersionWithCordons) {
    return {ErrorCode::kUnsupportedVersion, "a cordon needs metadata.version 4.3-IV0; stop and unregister the broker"};
  }
  // Lifting the cordon would also reopen a directory that an operator has cordoned, so it then gets no marker.
  std::vector<std::string> former;
  for (const client::LogDirDescription& directory : broker.log_dirs) {
    if (directory.cordoned) former.push_back(directory.path);
  }
  const bool liftable = former.empty();
  client::ConfigChanges changes{{kCordonKey, "*"}, {kDrainMarkerKey, std::nullopt}};
  if (liftable) changes[kDrainMarkerKey] = "true";
  if (Error error = change_cordon(admin, id, changes, true)) return error;
  report(fmt::format("cordoned broker {}, so it receives no new partitions; 'pelton-cli {}' undoes that", id,
                     liftable ? fmt::format("broker drain {} --cancel", id)
                              : fmt::format("config set --broker {} {}={}", id, kCordonKey, fmt::join(former, ","))));
  return {};
}

// Groups and transactions create their internal topics on first use, and wait while that fails.
void warn_of_few_brokers(client::Admin& admin, int32_t id, int64_t remaining) {
  const auto entries = admin.describe_configs(broker_settings(id));
  if (!entries) return;
  std::vector<std::string> names;
  for (const client::ConfigEntry& entry : *entries) {
    const bool is_factor = entry.name.ends_with(".replication.factor");
    if (is_factor && parse_integer(entry.value.value_or("")) > remaining) names.push_back(entry.name);
  }
  if (names.empty()) return;
  report(fmt::format("warning: too few brokers remain to create topics with {}; add a broker, or lift the cordon",
                     fmt::join(names, ", ")));
}

Expected<bool> has_drain_marker(client::Admin& admin, int32_t id) {
  const auto entries = admin.describe_configs(broker_settings(id));
  // A user who may not read the settings could not lift the cordon either.
  if (entries.error().code() == ErrorCode::kClusterAuthorizationFailed) return false;
  if (!entries) return entries.error();
  return std::ranges::count(*entries, kDrainMarkerKey, &client::ConfigEntry::name) > 0;
}

// Maps brokers to their own dynamic value of the cordon. A cordon without one comes from the broker's file.
using FormerCordons = std::map<int32_t, std::optional<std::string>>;

std::string restoring_command(int32_t id, const std::optional<std::string>& value) {
  return value ? fmt::format("pelton-cli config set --broker {} {}={}", id, kCordonKey, *value)
               : fmt::format("pelton-cli config set --broker {} --delete-config {}", id, kCordonKey);
}

Error suspend_cordon(client::Admin& admin, int32_t id, FormerCordons& former) {
  const auto entries = admin.describe_configs(broker_settings(id));
  if (!entries) return explain_denial(entries.error(), "AlterConfigs on the cluster");
  const auto entry = std::ranges::find(*entries, kCordonKey, &client::ConfigEntry::name);
  const bool is_dynamic = entry != entries->end() && entry->source == client::ConfigSource::kBroker;
  // Another command has lifted it just now. Restoring that value would undo the other command's restoration.
  if (is_dynamic && entry->value == "") return {};
  former[id] = is_dynamic ? entry->value : std::nullopt;
  report(fmt::format("lifting the cordon of broker {} for one request; if this command is killed, run '{}'", id,
                     restoring_command(id, former[id])));
  const Error error = change_cordon(admin, id, {{kCordonKey, ""}}, false);
  if (error.code() == ErrorCode::kClusterAuthorizationFailed) former.erase(id);
  return error;
}

Error restore_cordons(client::Admin& admin, const FormerCordons& former) {
  std::vector<std::string> failures;
  for (const auto& [id, value] : former) {
    if (const Error error = change_cordon(admin, id, {{kCordonKey, value}}, true)) {
      failures.push_back(fmt::format("the cordon of broker {} may still be lifted ({}); restore it with '{}'", id,
                                     error.message(), restoring_command(id, value)));
    }
  }
  if (failures.empty()) return {};
  // A retry would find the cordon lifted, and succeed without restoring it.
  return {ErrorCode::kAborted, fmt::format("{}", fmt::join(failures, "; "))};
}

bool is_cordon_refusal(const Error& error) { return error.message().contains("are cordoned"); }

// The controller learns of a lifted cordon only from the broker's next heartbeat. This updates `errors`.
Error repeat_while_cordoned(client::Admin& admin, client::ReassignmentChanges changes,
                            client::PartitionErrors& errors) {
  const auto deadline = std::chrono::steady_clock::now() + kMetadataDelay;
  while (!changes.empty() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kWaitSlice);
    const auto refused = admin.alter_reassignments(changes);
    if (!refused) return refused.error();
    for (const auto& [id, replicas] : changes) errors.erase(id);
    errors.insert(refused->begin(), refused->end());
    std::erase_if(changes, [&](const auto& entry) {
      return !refused->contains(entry.first) || !is_cordon_refusal(refused->at(entry.first));
    });
  }
  return {};
}

}  // namespace

void cordon_drained(client::Admin& admin, const ClusterState& cluster, const BrokerIds& drained) {
  const int64_t remaining = std::ranges::count_if(
      cluster.brokers, [&](const auto& entry) { return !has_id(drained, entry.first) && !entry.second.cordoned(); });
  for (int32_t id : drained) {
    if (cluster.brokers.at(id).cordoned()) continue;
    const Error error = remaining > 0 ? cordon_broker(admin, id, cluster.brokers.at(id))
                                      : Error(ErrorCode::kInvalidArgument, "no other broker can take them");
    if (error) {
      report(fmt::format("warning: broker {} can still receive new partitions: {}", id, error.message()));
    } else {
      warn_of_few_brokers(admin, id, remaining);
    }
  }
}

Expected<BrokerIds> find_drain_cordons(client::Admin& admin, const ClusterState& cluster) {
  BrokerIds ids;
  for (const auto& [id, broker] : cluster.brokers) {
    if (!broker.cordoned()) continue;
    const auto marked = has_drain_marker(admin, id);
    if (!marked) return marked.error();
    if (*marked) ids.push_back(id);
  }
  return ids;
}

Error lift_drain_cordons(client::Admin& admin, const BrokerIds& ids) {
  for (int32_t id : ids) {
    if (Error error = change_cordon(admin, id, {{kCordonKey, std::nullopt}, {kDrainMarkerKey, std::nullopt}}, false))
      return error;
    report(fmt::format("lifted the cordon of broker {}", id));
  }
  return {};
}

Error cancel_drain_cordons(client::Admin& admin, const ClusterState& cluster, const BrokerIds& drained) {
  for (int32_t id : drained) {
    if (!cluster.is_up(id)) {
      report(fmt::format("warning: broker {} keeps any cordon while it is down; repeat the command when it is up", id));
      continue;
    }
    const auto marked = has_drain_marker(admin, id);
    if (Error error = marked && *marked ? lift_drain_cordons(admin, {id}) : marked.error()) return error;
  }
  return {};
}

Expected<client::PartitionErrors> reassign_despite_cordons(client::Admin& admin, const ClusterState& cluster,
                                                           const client::ReassignmentChanges& changes) {
  auto errors = admin.alter_reassignments(changes);
  if (!errors) return errors;
  const auto is_open = [&](int32_t id) { return !cluster.is_up(id) || !cluster.brokers.at(id).cordoned(); };
  client::ReassignmentChanges repeated;
  std::set<int32_t> obstacles;
  for (const auto& [id, error] : *errors) {
    const PartitionState* partition = cluster.find(id);
    if (partition == nullptr || !is_cordon_refusal(error)) continue;
    BrokerIds cordoned = changes.at(id).value_or(BrokerIds());
    std::erase_if(cordoned, is_open);
    if (!without_ids(cordoned, partition->replicas).empty()) continue;
    repeated[id] = changes.at(id);
    obstacles.insert(cordoned.begin(), cordoned.end());
  }
  if (!obstacles.empty()) {
    catch_interrupts();
    // A terminal that closes must not end the command while a cordon is lifted.
    std::ignore = std::signal(SIGHUP, SIG_IGN);
  }
  FormerCordons former;
  for (const int32_t id : obstacles) {
    const Error error = suspend_cordon(admin, id, former);
    if (error) report(fmt::format("warning: cannot lift the cordon of broker {}: {}", id, error.message()));
  }
  const Error error = repeat_while_cordoned(admin, std::move(repeated), *errors);
  if (Error unrestored = restore_cordons(admin, former)) return unrestored;
  if (error) return error;
  return errors;
}

}  // namespace pelton::cli
