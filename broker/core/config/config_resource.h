// Kinds of resources that have configuration.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace pelton::broker {

// Kafka's codes, as requests and ConfigRecord carry them.
enum class ConfigResourceType : int8_t {
  kTopic = 2,
  kBroker = 4,
  kBrokerLogger = 8,
  kClientMetrics = 16,
  kGroup = 32,
};

// What IncrementalAlterConfigs does with one key: Kafka's codes.
enum class AlterOperation : int8_t { kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3 };

using ConfigResource = std::pair<ConfigResourceType, std::string>;

}  // namespace pelton::broker
