// Authorizes the partitions of a request with one check, and one audit entry, for each topic entry.
#pragma once

#include <string_view>

#include "broker/security/auth/authorize.h"

namespace pelton::broker {

class TopicPermission {
 public:
  TopicPermission(const Request& request, Operation operation) : request_(request), operation_(operation) {}

  // `topic` must be a view into the request. The partitions of an entry share that view, so its address identifies it.
  [[nodiscard]] bool allows(std::string_view topic) {
    if (topic.empty() || topic_.data() != topic.data() || topic_.size() != topic.size()) {
      topic_ = topic;
      allowed_ = authorize(request_, operation_, ResourceType::kTopic, topic);
    }
    return allowed_;
  }

 private:
  const Request& request_;
  Operation operation_;
  std::string_view topic_;
  bool allowed_ = false;
};

}  // namespace pelton::broker
