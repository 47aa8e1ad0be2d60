#include "tools/cli/cluster/drain_cordon.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <thread>

#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

constexpr const char* kCordonKey = "cordoned.log.dirs";
// Brokers store and list a setting that they do not know, but hide its value.
constexpr const char* kDrainMarkerKey = "drained.by.pelton.cli";

client::ConfigResource broker_settings(int32_t id) { return {client::ConfigResourceType::kBroker, std::to_string(id)}; }

// Returns when the broker has applied the change, which its next heartbeat then reports to the controller.
Error change_cordon(client::Admin& admin, int32_t id, const client::ConfigChanges& changes) {
  if (Error error = admin.alter_configs(broker_settings(id), changes)) {
    return explain_denial(error, "AlterConfigs on the cluster");
  }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kWaitSlice);
    auto now = read_brokers(admin, kNoReplicas);
    if (!now || now->brokers[id].cordoned() == changes.at(kCordonKey).has_value()) return now.error();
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
  const bool liftable = std::ranges::none_of(broker.log_dirs, &client::LogDirDescription::cordoned);
  client::ConfigChanges changes{{kCordonKey, "*"}, {kDrainMarkerKey, std::nullopt}};
  if (liftable) changes[kDrainMarkerKey] = "true";
  if (Error error = change_cordon(admin, id, changes)) return error;
  report(fmt::format("cordoned broker {}, so it receives no new partitions; 'pelton-cli {}' undoes that", id,
                     liftable ? fmt::format("broker drain {} --cancel", id)
                              : fmt::format("config set --broker {} {}=PATHS", id, kCordonKey)));
  return {};
}

}  // namespace

void cordon_drained(client::Admin& admin, const ClusterState& cluster, const BrokerIds& drained) {
  const bool others_remain = std::ranges::any_of(
      cluster.brokers, [&](const auto& entry) { return !has_id(drained, entry.first) && !entry.second.cordoned(); });
  for (int32_t id : drained) {
    if (cluster.brokers.at(id).cordoned()) continue;
    const Error error = others_remain ? cordon_broker(admin, id, cluster.brokers.at(id))
                                      : Error(ErrorCode::kInvalidArgument, "no other broker can take them");
    if (error) report(fmt::format("warning: broker {} can still receive new partitions: {}", id, error.message()));
  }
}

Expected<BrokerIds> find_drain_cordons(client::Admin& admin, const ClusterState& cluster) {
  BrokerIds ids;
  for (const auto& [id, broker] : cluster.brokers) {
    if (!broker.cordoned()) continue;
    const auto entries = admin.describe_configs(broker_settings(id));
    // A user who may not read the settings could not lift the cordon either.
    if (entries.error().code() == ErrorCode::kClusterAuthorizationFailed) break;
    if (!entries) return entries.error();
    if (std::ranges::count(*entries, kDrainMarkerKey, &client::ConfigEntry::name) > 0) ids.push_back(id);
  }
  return ids;
}

Error lift_drain_cordons(client::Admin& admin, const BrokerIds& ids) {
  for (int32_t id : ids) {
    if (Error error = change_cordon(admin, id, {{kCordonKey, std::nullopt}, {kDrainMarkerKey, std::nullopt}}))
      return error;
    report(fmt::format("lifted the cordon of broker {}", id));
  }
  return {};
}

}  // namespace pelton::cli
