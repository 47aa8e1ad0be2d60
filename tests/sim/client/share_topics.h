// The topic ids and partition leaders that the clients of share groups know from Metadata responses.
//
// The ShareWorkload owns it for the whole run. It does not use Routes, because a recreated topic starts its leader
// epochs again.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/client/link.h"
#include "tests/sim/share_model.h"

namespace pelton::sim {

inline constexpr const char* kDeadLetterTopic = "dlq.shares";
inline constexpr int32_t kDeadLetterPartitions = 2;
// A client gives up on a broker after this time.
inline constexpr uint64_t kShareRequestTimeoutNs = 4 * kSecond;

class ShareTopics {
 public:
  void refresh(Link& link, const ShareGroupSpec& group, const std::function<void()>& then);

  std::vector<SharePartition> partitions(const ShareGroupSpec& group) const;
  std::optional<SharePartition> find(const ShareGroupSpec& group, Uuid topic_id, int32_t index) const;
  // Returns 0 if the partition has no known leader.
  uint16_t leader_port(const SharePartition& partition) const;

 private:
  struct Topic {
    Uuid id;
    std::vector<uint16_t> leader_ports;
  };

  std::map<std::string, Topic> topics_;
};

}  // namespace pelton::sim
