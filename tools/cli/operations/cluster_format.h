// The text and JSON that the cluster commands share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/base/format.h"
#include "tools/cli/rules/cluster_state.h"
#include "tools/cli/rules/group_lag.h"

namespace pelton::cli {

using PartitionList = std::vector<const PartitionState*>;

std::string address_text(const std::string& host, int32_t port);
std::string ids_text(const BrokerIds& ids);
std::string ids_json(const BrokerIds& ids);
// Returns a text such as "1.5 GiB".
std::string size_text(uint64_t bytes);
// Returns a text such as "1 replica" or "2 replicas".
std::string count_text(size_t count, std::string_view noun);
std::string partition_label(const client::TopicPartition& partition);
// Returns the form that commands take, such as "orders:0".
std::string partition_argument(const client::TopicPartition& partition);
// Returns an object with the fields topic and partition.
JsonObject partition_object(const client::TopicPartition& partition);

// Adds the fields lag, lost, age_ms and expires_in_ms. Each is null if it is unknown, and the last is -1 for never.
JsonObject with_backlog(JsonObject object, const Backlog& backlog);

// Shows the heading and at most 50 rows. It returns nothing if there is only the heading.
std::string short_table(TableRows rows);
std::string errors_table(const client::PartitionErrors& errors);
// Lists the partitions with an error in the field "failed", and the others in the field `succeeded`.
JsonObject outcomes_json(std::string_view succeeded, const PartitionList& partitions,
                         const client::PartitionErrors& errors);
// Returns a line for each broker that is down.
std::string down_brokers_text(const ClusterState& cluster);
// The minimum ISR of these partitions must have been read.
std::string health_table(const ClusterState& cluster, const PartitionList& partitions);
std::string health_json(const ClusterState& cluster, const PartitionList& partitions);

}  // namespace pelton::cli
