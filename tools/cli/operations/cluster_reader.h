// Connects to a cluster and fills in a ClusterState. A command reads only the parts that it needs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/admin.h"
#include "proto/messages/error_code.h"
#include "tools/cli/base/command.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/replica_removal.h"

namespace pelton::cli {

// The metadata of a broker may be this far behind the controller's.
inline constexpr std::chrono::seconds kMetadataDelay{10};
// A command outlasts the restart of a node, but does not wait for one that stays down.
inline constexpr std::chrono::seconds kMaxOutage{60};

using PartitionTest = std::function<bool(const PartitionState&)>;

// Selects the replicas that the brokers list in their log directories.
using ListedReplicas = std::optional<std::vector<client::TopicPartition>>;
inline const ListedReplicas kAllReplicas = std::nullopt;
inline const ListedReplicas kNoReplicas = std::vector<client::TopicPartition>();

// Tests for one of Kafka's codes that the library does not name.
inline bool has_code(const Error& error, proto::ErrorCode code) { return error.code() == static_cast<ErrorCode>(code); }

// Returns a client with short timeouts, so that a node that hangs delays a command only briefly.
Expected<client::Admin> cluster_admin(Clients clients);

// Needs no permission, and takes every unfenced broker to be up.
Expected<ClusterState> read_registered_brokers(client::Admin& admin);
// Contacts every unfenced broker. The result has no partitions.
Expected<ClusterState> read_brokers(client::Admin& admin, const ListedReplicas& listed);
// Also reads the partitions, but neither their reassignments nor their minimum ISR.
Expected<ClusterState> read_cluster(client::Admin& admin, const ListedReplicas& listed);
// The topics must be sorted by name.
void add_topics(ClusterState& cluster, std::vector<client::TopicDescription> topics);
// This part needs the controllers.
Error read_reassignments(client::Admin& admin, ClusterState& cluster);
// Sets PartitionState::log_failed. A single node stays the leader of such a partition, but omits the log from its
// directories. Replicas that the state already lists cost no request.
Error read_failed_logs(client::Admin& admin, ClusterState& cluster);
// Passes the report of each running replica of the wanted partitions to `take`.
Error query_copies(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted,
                   const std::function<void(PartitionState&, int32_t, const client::CopyIntegrity&)>& take);
// Sets PartitionState::incomplete and reporting.
Error read_copies(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted);
// Sets BrokerState::problems for the brokers that can list them.
Error read_problems(client::Admin& admin, ClusterState& cluster);
// Sets BrokerState::details. They say nothing about health, so a broker whose query fails merely has none.
void read_broker_details(client::Admin& admin, ClusterState& cluster);
// Reads the failed logs, the copies and the problems. It continues after an error, and returns the first one.
Error read_faults(client::Admin& admin, ClusterState& cluster);
Expected<MoveMarkers> read_move_markers(client::Admin& admin);
// Reads the quorum and the reassignments. A retriable error is stored in the state instead of being returned. Call this
// last, because a request that waits for the controllers blocks the connection.
Error read_controllers(client::Admin& admin, ClusterState& cluster);
// Reads all that a plan needs: the partitions with their sizes, directories, copies and moves.
Expected<ClusterState> read_for_planning(client::Admin& admin);
Error read_min_isr(client::Admin& admin, ClusterState& cluster, const PartitionTest& wanted);
// Metadata omits the topics that the user may not describe. This fails if the broker stores any of them.
Error check_all_visible(client::Admin& admin, ClusterState& cluster, int32_t broker);

// Fails if the cluster does not know the broker.
Error check_known(const ClusterState& cluster, int32_t broker);
// Also fails if the broker is down.
Error check_up(const ClusterState& cluster, int32_t broker);
// Returns the distinct ids in all values of an option. A value may list several, separated by commas.
BrokerIds broker_ids_option(Arguments& arguments, std::string_view option);

struct Verdict {
  bool yes = false;
  std::string output;
};

// Runs a check once, or with --wait until it says yes, and prints its last output. The wait outlasts retriable errors.
Error run_check(Arguments& arguments, const std::function<Expected<Verdict>(client::Admin&)>& check);

}  // namespace pelton::cli
