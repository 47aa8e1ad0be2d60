// The terms of access control, with Apache Kafka's codes.
#pragma once

#include <cstdint>
#include <string_view>

namespace pelton::broker {

enum class Operation : int8_t {
  kNone = 0,  // No permission is needed. In an ACL, this code is invalid.
  kAny = 1,   // Only filters use it.
  kAll = 2,
  kRead = 3,
  kWrite = 4,
  kCreate = 5,
  kDelete = 6,
  kAlter = 7,
  kDescribe = 8,
  kClusterAction = 9,
  kDescribeConfigs = 10,
  kAlterConfigs = 11,
  kIdempotentWrite = 12,
  kCreateTokens = 13,
  kDescribeTokens = 14,
  kTwoPhaseCommit = 15,
};

enum class ResourceType : int8_t {
  kNone = 0,
  kAny = 1,  // Only filters use it.
  kTopic = 2,
  kGroup = 3,
  kCluster = 4,
  kTransactionalId = 5,
  kDelegationToken = 6,
  kUser = 7,
};

// The name of the cluster as a resource.
inline constexpr std::string_view kClusterResource = "kafka-cluster";

}  // namespace pelton::broker
