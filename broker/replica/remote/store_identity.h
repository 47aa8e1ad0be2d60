// Tells the right object store from an empty mount point, another prefix or another broker's directory.
//
// The recorded segments are the store's identity, so the stores of Apache Kafka and of earlier releases have one too.
#pragma once

#include <atomic>
#include <cstddef>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/object/object_store.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

struct BrokerShard;
struct RemoteTier;

// With this object after the key prefix, the operator declares a store right although it has lost all segments.
inline constexpr const char* kAcceptStoreObject = "pelton-accept-store";

// The keys of a few recent segments of each shard. Any shard may call it.
class KnownObjects {
 public:
  explicit KnownObjects(size_t shards) : shards_(shards) {}

  void set(size_t shard, std::vector<std::string> keys);
  // Returns false until a shard has reported a key, or all shards have reported.
  [[nodiscard]] bool is_usable() const { return usable_; }
  [[nodiscard]] std::vector<std::string> sample() const;

 private:
  std::atomic<bool> usable_{false};
  mutable std::mutex mutex_;
  std::vector<std::optional<std::vector<std::string>>> shards_;
};

// Returns the keys of the .log objects of a partition's newest and oldest finished segments.
std::vector<std::string> sample_segment_keys(std::string_view prefix, const storage::RemotePartition& partition,
                                             const storage::RemoteSegments& segments);

// Returns what an operator can do about a store that has none of the known segments.
std::string wrong_store_advice(std::string_view prefix);

// Succeeds if the store has one of `keys` or of the broker's known objects, or if there are none. kNotFound means that
// the store is the wrong one. A key that ends in a slash stands for any object below it. `done` may run inside the
// call.
//
// A caller that `may_give_up` records needs any object instead of none, if this member has ever seen a segment.
void check_store_identity(RemoteTier& tier, std::vector<std::string> keys, storage::ObjectStore::Callback<void> done,
                          bool may_give_up = false);

// Writes kStoreUsedFile to the log directories that lack it, once in each run of a cluster's member.
void note_seen_segment(BrokerShard& here, RemoteTier& tier);

}  // namespace pelton::broker
