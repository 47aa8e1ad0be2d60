#include "tools/cli/operations/cluster_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <thread>
#include <utility>

#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_format.h"

namespace pelton::cli {
namespace {

constexpr size_t kPartitionsPerQuery = 10'000;

void erase_listed(std::set<client::TopicPartition>& partitions,
                  const std::vector<client::LogDirDescription>& log_dirs) {
  for (const client::LogDirDescription& directory : log_dirs) {
    for (const client::StoredReplica& replica : directory.replicas) partitions.erase(replica.partition);
  }
}

Expected<std::map<client::TopicPartition, client::Reassignment>> list_reassignments(client::Admin& admin) {
  auto reassignments = admin.list_reassignments();
  if (reassignments) return reassignments;
  const Error& error = reassignments.error();
  if (!error.retriable()) return explain_denial(error, "Describe on the cluster");
  return Error(error.code(), fmt::format("the controllers did not list the reassignments: {}", error.message()));
}

bool any_partition(const PartitionState& /*partition*/) { return true; }

Error failed_query(int32_t broker, std::string_view action, const Error& error) {
  return {error.code(), fmt::format("broker {} did not {}: {}", broker, action, error.message())};
}

}  // namespace

Expected<client::Admin> cluster_admin(Clients clients) {
  clients.set_default("socket.connection.setup.timeout.ms", "3000");
  clients.set_default("request.timeout.ms", "10000");
  // The first contact has an even shorter timeout, which the next default would override.
  if (auto first = clients.admin(); !first) return first;
  clients.set_default("default.api.timeout.ms", "15000");
  return clients.admin();
}

Expected<ClusterState> read_registered_brokers(client::Admin& admin) {
  auto description = admin.describe_cluster();
  if (!description) return description.error();
  ClusterState cluster{.id = description->id};
  for (const client::BrokerDescription& broker : description->brokers) {
    cluster.brokers[broker.id] = {address_text(broker.host, broker.port), broker.rack,
                                  broker.fenced ? "it is fenced" : ""};
  }
  return cluster;
}

Expected<ClusterState> read_brokers(client::Admin& admin, const ListedReplicas& listed) {
  auto cluster = read_registered_brokers(admin);
  if (!cluster) return cluster;
  BrokerIds unfenced;
  for (const auto& [id, broker] : cluster->brokers) {
    if (broker.up()) unfenced.push_back(id);
  }
  auto responses = admin.describe_log_dirs(unfenced, listed);
  if (!responses) return responses.error();
  for (auto& [id, log_dirs] : *responses) {
    if (log_dirs) {
      cluster->brokers[id].log_dirs = std::move(*log_dirs);
    } else if (log_dirs.error().code() == ErrorCode::kClusterAuthorizationFailed) {
      return explain_denial(log_dirs.error(), "Describe on the cluster");
    } else {
      cluster->brokers[id].down_reason = fmt::format("it does not respond ({})", log_dirs.error().message());
    }
  }
  return cluster;
}

Expected<ClusterState> read_cluster(client::Admin& admin, const ListedReplicas& listed) {
  auto cluster = read_brokers(admin, listed);
  if (!cluster) return cluster;
  auto topics = admin.list_topics();
  if (!topics) return topics.error();
  add_topics(*cluster, std::move(*topics));
  auto offline = admin.list_offline_replicas();
  if (!offline) return offline.error();
  for (auto& [id, brokers] : *offline) {
    if (PartitionState* partition = cluster->find(id)) partition->offline = std::move(brokers);
  }
  cluster->take_listed_sizes();
  return cluster;
}

void add_topics(ClusterState& cluster, std::vector<client::TopicDescription> topics) {
  for (client::TopicDescription& topic : topics) {
    cluster.topic_ids[topic.name] = std::move(topic.id);
    for (client::PartitionInfo& info : topic.partitions) {
      for (int32_t broker : info.replicas) cluster.brokers.try_emplace(broker);
      cluster.partitions.push_back(
          {{topic.name, info.partition}, info.leader, std::move(info.replicas), std::move(info.in_sync_replicas)});
    }
  }
}

Error read_reassignments(client::Admin& admin, ClusterState& cluster) {
  auto reassignments = list_reassignments(admin);
  if (!reassignments) return reassignments.error();
  for (auto& [id, reassignment] : *reassignments) {
    PartitionState* partition = cluster.find(id);
    if (partition == nullptr) continue;
    for (int32_t broker : reassignment.replicas) cluster.brokers.try_emplace(broker);
    partition->replicas = std::move(reassignment.replicas);
    partition->adding = std::move(reassignment.adding);
    partition->removing = std::move(reassignment.removing);
  }
  return {};
}

Error read_failed_logs(client::Admin& admin, ClusterState& cluster) {
  std::map<int32_t, std::set<client::TopicPartition>> unlisted;
  for (const PartitionState& partition : cluster.partitions) {
    if (partition.replicas.size() == 1 && cluster.is_up(partition.leader))
      unlisted[partition.leader].insert(partition.id);
  }
  for (auto& [id, remaining] : unlisted) {
    const auto& known = cluster.brokers.at(id).log_dirs;
    if (known.empty()) continue;  // The user may not describe the cluster.
    erase_listed(remaining, known);
    // That list is older than the topics, so it may lack a new partition.
    while (!remaining.empty()) {
      std::set<client::TopicPartition> batch;
      while (!remaining.empty() && batch.size() < kPartitionsPerQuery)
        batch.insert(remaining.extract(remaining.begin()));
      const auto responses = admin.describe_log_dirs({id}, std::vector(batch.begin(), batch.end()));
      if (Error error = responses ? responses->at(id).error() : responses.error()) {
        return failed_query(id, "list its logs", error);
      }
      erase_listed(batch, *responses->at(id));
      for (const client::TopicPartition& failed : batch) {
        PartitionState* partition = cluster.find(failed);
        if (partition == nullptr) continue;
        partition->log_failed = true;
        partition->leader = -1;
        partition->offline = {id};
      }
    }
  }
  return {};
}

Error query_copies(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted,
                   const std::function<void(PartitionState&, int32_t, const client::CopyIntegrity&)>& take) {
  for (const auto& [id, broker] : cluster.brokers) {
    for (auto next = cluster.partitions.begin(); broker.up() && next != cluster.partitions.end();) {
      std::vector<client::TopicPartition> hosted;
      for (; next != cluster.partitions.end() && hosted.size() < kPartitionsPerQuery; ++next) {
        if (has_id(next->replicas, id) && wanted(*next)) hosted.push_back(next->id);
      }
      const auto copies = admin.describe_integrity(id, hosted);
      if (copies.error().code() == ErrorCode::kUnsupportedVersion) break;
      if (!copies) return failed_query(id, "report on its replicas", copies.error());
      for (const auto& [partition, copy] : *copies) {
        // Other errors come from a broker that cannot report, or whose metadata lacks a change of the partition.
        if (copy.error.code() == ErrorCode::kTopicAuthorizationFailed) {
          return explain_denial(copy.error, "Describe on all topics");
        }
        if (PartitionState* state = cluster.find(partition)) take(*state, id, copy);
      }
    }
  }
  return {};
}

Error read_copies(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted) {
  const auto take = [](PartitionState& partition, int32_t broker, const client::CopyIntegrity& copy) {
    if (copy.state != client::CopyState::kUnknown && !has_id(partition.reporting, broker))
      partition.reporting.push_back(broker);
    if (!counts_as_copy(copy)) partition.incomplete[broker] = copy;
  };
  return query_copies(admin, cluster, wanted, take);
}

Error read_problems(client::Admin& admin, ClusterState& cluster) {
  for (auto& [id, broker] : cluster.brokers) {
    if (broker.log_dirs.empty()) continue;  // The broker is down, or the user may not describe the cluster.
    auto problems = admin.list_problems(id);
    if (problems.error().code() == ErrorCode::kUnsupportedVersion) continue;
    if (!problems) return failed_query(id, "list its problems", problems.error());
    broker.problems = std::move(*problems);
  }
  return {};
}

void read_broker_details(client::Admin& admin, ClusterState& cluster) {
  for (auto& [id, broker] : cluster.brokers) {
    if (broker.log_dirs.empty()) continue;  // The broker is down, or the user may not describe the cluster.
    if (auto details = admin.describe_broker(id)) broker.details = std::move(*details);
  }
}

Error read_faults(client::Admin& admin, ClusterState& cluster) {
  for (const Error& error :
       {read_failed_logs(admin, cluster), read_copies(admin, cluster, any_partition), read_problems(admin, cluster)}) {
    if (error) return error;
  }
  return {};
}

Expected<MoveMarkers> read_move_markers(client::Admin& admin) {
  const auto entries = admin.describe_configs({client::ConfigResourceType::kBroker, ""});
  // A user who may not read these settings cannot execute a move either.
  if (entries.error().code() == ErrorCode::kClusterAuthorizationFailed) return MoveMarkers();
  if (!entries) return entries.error();
  MoveMarkers markers;
  for (const client::ConfigEntry& entry : *entries) {
    if (entry.name.starts_with(kMoveMarkerPrefix)) markers.insert(entry.name);
  }
  return markers;
}

Error read_controllers(client::Admin& admin, ClusterState& cluster) {
  auto quorum = admin.describe_quorum();
  // A cluster with ZooKeeper has no quorum. Its controller proves to be active by listing the reassignments.
  if (quorum.error().code() == ErrorCode::kUnsupportedVersion) quorum = client::QuorumDescription();
  if (quorum) cluster.quorum = *quorum;
  Error error = quorum ? read_reassignments(admin, cluster) : quorum.error();
  if (!error.retriable()) return error;
  cluster.controller_error = std::move(error);
  return {};
}

Expected<ClusterState> read_for_planning(client::Admin& admin) {
  auto earlier = list_reassignments(admin);
  if (!earlier) return earlier.error();
  auto cluster = read_cluster(admin, kAllReplicas);
  if (!cluster) return cluster;
  // If a reassignment ends meanwhile, its old and new replicas together must not pass for the replication factor.
  for (const auto& [id, reassignment] : *earlier) {
    PartitionState* partition = cluster->find(id);
    if (partition == nullptr || partition->replicas != reassignment.replicas) continue;
    partition->replicas = without_ids(reassignment.replicas, reassignment.removing);
  }
  if (Error error = read_reassignments(admin, *cluster)) return error;
  if (Error error = read_copies(admin, *cluster, any_partition)) return error;
  const auto markers = read_move_markers(admin);
  if (!markers) return markers.error();
  apply_move_markers(*cluster, *markers);
  return cluster;
}

Error read_min_isr(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted) {
  const std::string key = "min.insync.replicas";
  std::vector<std::string> topics;
  for (const PartitionState& partition : cluster.partitions) {
    const std::string& topic = partition.id.topic;
    if ((topics.empty() || topics.back() != topic) && wanted(partition)) topics.push_back(topic);
  }
  auto settings = admin.topic_settings(topics, {key});
  if (!settings) return explain_denial(settings.error(), "DescribeConfigs on all topics");
  for (PartitionState& partition : cluster.partitions) {
    auto found = settings->find(partition.id.topic);
    if (found == settings->end()) continue;
    const int64_t value = parse_integer(found->second[key]).value_or(0);
    if (value < 1) return {ErrorCode::kMalformedResponse, fmt::format("topic {} has no valid {}", found->first, key)};
    partition.min_isr = static_cast<size_t>(value);
  }
  return {};
}

Error check_all_visible(client::Admin& admin, ClusterState& cluster, int32_t broker) {
  if (!cluster.is_up(broker)) return {};
  auto responses = admin.describe_log_dirs({broker});
  if (!responses) return responses.error();
  const auto& log_dirs = responses->at(broker);
  if (!log_dirs) return log_dirs.error();
  std::vector<std::string> unlisted;
  for (const client::LogDirDescription& directory : *log_dirs) {
    for (const client::StoredReplica& replica : directory.replicas) {
      const std::string& topic = replica.partition.topic;
      if (cluster.find({topic, 0}) == nullptr && (unlisted.empty() || unlisted.back() != topic)) {
        unlisted.push_back(topic);
      }
    }
  }
  // A topic is also unlisted if it has just been created or deleted, so only a denial counts.
  for (const std::string& topic : unlisted) {
    const Error error = admin.describe_topic(topic).error();
    if (error.code() == ErrorCode::kTopicAuthorizationFailed) return explain_denial(error, "Describe on all topics");
  }
  return {};
}

Error check_known(const ClusterState& cluster, int32_t broker) {
  if (cluster.brokers.contains(broker)) return {};
  return {ErrorCode::kInvalidArgument, fmt::format("broker {} is not registered", broker)};
}

Error check_up(const ClusterState& cluster, int32_t broker) {
  if (Error error = check_known(cluster, broker)) return error;
  if (cluster.is_up(broker)) return {};
  return {ErrorCode::kNetwork, fmt::format("broker {} is down: {}", broker, cluster.brokers.at(broker).down_reason)};
}

BrokerIds broker_ids_option(Arguments& arguments, std::string_view option) {
  BrokerIds ids;
  for (const std::string& value : arguments.texts(option)) {
    for (const std::string& word : comma_separated(value)) {
      const int64_t id = parse_integer(word).value_or(-1);
      if (id < 0 || id > INT32_MAX || has_id(ids, static_cast<int32_t>(id))) {
        arguments.fail(fmt::format("{} needs distinct broker ids, not '{}'", option, value));
        return {};
      }
      ids.push_back(static_cast<int32_t>(id));
    }
  }
  return ids;
}

Error run_check(Arguments& arguments, const std::function<Expected<Verdict>(client::Admin&)>& check) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds kPause{500};
  const auto deadline = Clock::now() + std::chrono::seconds(arguments.number("--wait", 0, INT32_MAX).value_or(0));
  const Clients clients(arguments);
  for (auto admin = cluster_admin(clients);;) {
    const Expected<Verdict> verdict = admin ? check(*admin) : Expected<Verdict>(admin.error());
    if ((verdict ? verdict->yes : !verdict.error().retriable()) || Clock::now() >= deadline) {
      if (!verdict) return verdict.error();
      if (Error error = print(verdict->output)) return error;
      return verdict->yes ? Error() : check_failed();
    }
    std::this_thread::sleep_for(kPause);
    if (!admin) admin = cluster_admin(clients);
  }
}

}  // namespace pelton::cli
