// TopicTraffic holds one shard's share of the traffic counters of a topic. The topic's totals are the sums over all
// shards, including those that own none of its partitions: a response is counted on the shard that sends it.
#pragma once

#include <cstdint>

namespace pelton::broker {

struct TopicTraffic {
  uint64_t bytes_in = 0;
  uint64_t records_in = 0;
  uint64_t bytes_out = 0;
  uint64_t records_out = 0;

  TopicTraffic& operator+=(const TopicTraffic& other) {
    bytes_in += other.bytes_in;
    records_in += other.records_in;
    bytes_out += other.bytes_out;
    records_out += other.records_out;
    return *this;
  }
};

}  // namespace pelton::broker
