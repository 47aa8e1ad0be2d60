// Creates, finds and deletes the topics of a load, through the client library's connection. A failure ends the program.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "bench/load/client/broker_link.h"
#include "bench/load/client/endpoint.h"
#include "bench/load/client/partition_requests.h"

namespace pelton::bench {

// Each of these sends one request. The topics get one replica, and `configs` have the form "key=value".
void create_topics(BrokerLink& link, std::span<const std::string> names, int32_t partitions,
                   const std::vector<std::string>& configs = {});
void delete_topics(BrokerLink& link, std::span<const std::string> names);

// Returns when every partition of the new topic accepts requests at `endpoint`. Deletes the topic if one does not.
Topic create_topic(const Endpoint& endpoint, const std::string& name, int32_t partitions,
                   const std::vector<std::string>& configs);
// Waits until the topic exists and all its partitions have leaders.
Topic find_topic(const Endpoint& endpoint, const std::string& name);
void delete_topic(const Endpoint& endpoint, const Topic& topic);

}  // namespace pelton::bench
