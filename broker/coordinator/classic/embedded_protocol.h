// Reads and writes the consumer protocol that classic members embed in JoinGroup and SyncGroup as opaque bytes. Clients
// choose these bytes, so every function that reads them can fail.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/wire/arena.h"
#include "reactor/base/bytes.h"

namespace pelton::broker::group {

// Collects the topics of a group's members.
class TopicCollector {
 public:
  // The bytes must stay valid until the last call.
  void add(Bytes metadata);
  // Returns no value if the metadata of a member does not start with a subscription.
  std::optional<std::set<std::string, std::less<>>> take() { return std::move(topics_); }

 private:
  std::optional<std::set<std::string, std::less<>>> topics_{std::in_place};
  std::vector<std::string_view> previous_;
  proto::Arena arena_{0};
  Bytes decoded_;  // These are the bytes that the last decoding has read.
};

struct EmbeddedSubscription {
  std::vector<std::string> topics;  // These are sorted and unique.
  std::optional<std::string> rack_id;
  assignor::Assignment owned;
};

struct EmbeddedAssignment {
  assignor::Assignment partitions;
  bool has_user_data = false;
};

// Monitoring decodes no larger assignment, because that work cannot be divided. It holds about 16,000 partitions.
inline constexpr size_t kMaxViewedBytes = size_t{64} << 10;

// Both functions omit partitions that the catalog does not have. They read a version above the latest as the latest.
std::optional<EmbeddedSubscription> read_subscription(Bytes metadata, const CatalogSnapshot& catalog);
// Empty bytes are an empty assignment.
std::optional<EmbeddedAssignment> read_assignment(Bytes assignment, const CatalogSnapshot& catalog);

// Encodes the assignment in the version of the member's `metadata`, without deleted topics. Returns no value if the
// metadata has no valid version.
std::optional<std::vector<uint8_t>> write_assignment(assignor::Assignment assignment, Bytes metadata,
                                                     const CatalogSnapshot& catalog);

}  // namespace pelton::broker::group
