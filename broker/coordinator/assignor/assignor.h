// The server-side assignors of consumer groups (KIP-848). They are pure functions, so they can run on a worker thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/uuid.h"

namespace pelton::broker::assignor {

struct TopicAssignment {
  Uuid topic_id;
  std::vector<int32_t> partitions;  // These are sorted, and there is at least one.

  friend bool operator==(const TopicAssignment&, const TopicAssignment&) = default;
};

// The topics are sorted by id.
using Assignment = std::vector<TopicAssignment>;
// An assignment never changes once it is shared. A null pointer is an empty assignment.
using SharedAssignment = std::shared_ptr<const Assignment>;

struct Topic {
  Uuid id;
  int32_t partitions = 0;
};

struct Member {
  std::string id;
  std::optional<std::string> instance_id;
  uint32_t subscription = 0;  // An index into Input::subscriptions.
  SharedAssignment target;    // The previous target. It may name topics and partitions that no longer exist.
};

struct Input {
  std::vector<Topic> topics;                         // The subscribed topics that exist, sorted by id.
  std::vector<std::vector<uint32_t>> subscriptions;  // Each holds sorted indexes into `topics`. Members share them.
  std::vector<Member> members;
};

enum class Kind : uint8_t { kUniform, kRange };

std::optional<Kind> find_kind(std::string_view name);
std::string_view name_of(Kind kind);

// Returns the new target of each member, in the order of the input. An unchanged target keeps its pointer.
std::vector<SharedAssignment> assign(Kind kind, const Input& input);

}  // namespace pelton::broker::assignor
