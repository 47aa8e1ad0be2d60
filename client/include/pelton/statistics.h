// A snapshot of a client's brokers and partitions. Counts are totals, so a rate is the difference of two snapshots.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pelton/error.h"
#include "pelton/types.h"

namespace pelton::client {

// Describes all connections to one address.
struct BrokerStatistics {
  int32_t id = -1;      // It is -1 for an entry of bootstrap.servers that no broker advertises.
  std::string address;  // It has the form host:port.
  // A client connects on demand, so 0 does not mean that the broker is down.
  int32_t connections = 0;
  uint64_t connection_failures = 0;  // It counts failed attempts and lost connections.
  Error last_error;                  // The next established connection clears it.
  uint64_t requests = 0;
  uint64_t responses = 0;
  uint64_t requests_in_flight = 0;
  uint64_t outgoing_bytes = 0;
  uint64_t incoming_bytes = 0;
  // The sum over all responses. It includes the time for which the broker held a Fetch.
  std::chrono::nanoseconds total_latency{0};
};

// A leader, offset or lag is -1 if it is not known.
struct PartitionStatistics {
  int32_t leader = -1;
  uint64_t records = 0;  // The producer has delivered this many records, or the consumer's poll() has returned them.
  uint64_t bytes = 0;    // The size of the delivered or fetched batches, after compression.

  // Only a producer sets these.
  uint64_t pending_records = 0;  // They are queued or in flight.
  uint64_t failed_records = 0;

  // Only a consumer sets these.
  int32_t fetch_broker = -1;  // It is the leader, or the follower that client.rack has selected.
  int64_t position = -1;
  int64_t end_offset = -1;  // The high watermark, or the last stable offset with read_committed.
  int64_t lag = -1;
};

struct Statistics {
  // It is set from the time when attempts at all known addresses have failed, until a broker responds again. A client
  // that has had nothing to send has made no attempt. The code is kNetwork, or kAuthentication after a refusal.
  Error unreachable;
  std::vector<BrokerStatistics> brokers;  // They are sorted by id.
  // A producer lists the partitions that have had a record, and a consumer its assignment. Other clients list none.
  std::map<TopicPartition, PartitionStatistics> partitions;
};

}  // namespace pelton::client
