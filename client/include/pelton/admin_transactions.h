// The types with which the admin client describes transactions and producers.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pelton/types.h"

namespace pelton::client {

// An empty list matches everything.
struct TransactionFilter {
  std::vector<std::string> states{};  // These are Kafka's names, such as "Ongoing" and "PrepareCommit".
  std::vector<int64_t> producer_ids{};
};

struct TransactionListing {
  std::string id;
  std::string state;
  int32_t coordinator = -1;
  int64_t producer_id = -1;
};

struct TransactionDescription {
  std::string id;
  std::string state;
  int32_t coordinator = -1;
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  int32_t timeout_ms = 0;
  int64_t start_time_ms = -1;
  std::vector<TopicPartition> partitions{};  // These partitions still need a marker. They are sorted.
};

// The state that the leader of a partition keeps for an idempotent or transactional producer.
struct ActiveProducer {
  TopicPartition partition;
  int64_t producer_id = -1;
  int32_t producer_epoch = -1;
  int32_t last_sequence = -1;
  int64_t last_timestamp_ms = -1;
  int32_t coordinator_epoch = -1;
  int64_t transaction_start_offset = -1;  // It is -1 if no transaction is open.
};

}  // namespace pelton::client
