// Remembers the batches of idempotent producers that the broker has just refused, so that later batches cannot
// overtake them (KAFKA-15591).
//
// A log accepts any first sequence from a producer that it does not know. If it accepted the batch behind a refused
// one, every retry of the refused batch would be out of order.
//
// Each shard has one. A refusal on a request's origin shard is reported to all shards, because a topic id that is still
// unknown does not show which shard will own the partition.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "broker/core/shard/metadata_listener.h"
#include "proto/messages/error_code.h"
#include "reactor/base/bytes.h"
#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

// The place of a batch in its producer's sequence for one partition.
struct SequencedBatch {
  // Returns nullopt unless `bytes` begin with a batch that has a producer id and a sequence.
  static std::optional<SequencedBatch> of(Uuid topic_id, std::string_view topic, int32_t index, Bytes bytes);

  Uuid topic_id;           // It is zero if the request names an unknown topic.
  std::string_view topic;  // It is empty if the request has only the id.
  int32_t index = 0;
  int64_t producer_id = -1;
  int16_t epoch = -1;
  int32_t sequence = -1;
};

// Returns whether clients respond to the error by sending the same sequence numbers again.
bool is_sent_again(proto::ErrorCode error);

class RefusedBatches final : public MetadataListener {
 public:
  // This many batches are remembered by topic id, and as many by name. One more replaces the oldest 1/4.
  static constexpr size_t kMaxEntries = 16 * 1024;
  // The producer may have succeeded on another broker since, so a refusal must not last.
  static constexpr uint64_t kLifetimeNs = 60'000'000'000;

  explicit RefusedBatches(Loop& loop) : loop_(loop) {}

  [[nodiscard]] bool empty() const { return by_id_.empty() && by_name_.empty(); }
  // `muted_ns` extends the lifetime, because the next batch is not read before that. `catalog_offset` is the end of the
  // catalog in which the name was unknown, and matters only for a batch without a topic id.
  void remember(const SequencedBatch& batch, uint64_t muted_ns = 0, int64_t catalog_offset = 0);
  // Returns whether the batch comes after a refused one of the same producer and epoch.
  [[nodiscard]] bool overtakes(const SequencedBatch& batch) const;
  // Call this when the log knows the batch's producer.
  void forget(const SequencedBatch& batch);

  // Binds the refusals by name to the topic that has appeared. They must not apply to a later topic of that name.
  void on_catalog_applied(BrokerShard& here) override;

 private:
  struct Entry {
    int16_t epoch;
    int32_t sequence;
    uint64_t until_ns;
    int64_t catalog_offset;
  };
  template <class Topic>
  using Key = std::tuple<Topic, int32_t, int64_t>;  // The topic, the partition and the producer id.
  struct KeyHash {
    template <class Topic>
    size_t operator()(const Key<Topic>& key) const noexcept;
  };
  template <class Topic>
  using Entries = boost::unordered_flat_map<Key<Topic>, Entry, KeyHash>;

  template <class Topic>
  void add(Entries<Topic>& entries, Key<Topic> key, const Entry& entry, uint64_t muted_ns = 0);
  void expire();

  Loop& loop_;
  Entries<Uuid> by_id_;
  Entries<std::string> by_name_;
  Timer expiry_ = Timer::bind<&RefusedBatches::expire>(this);
};

}  // namespace pelton::broker
