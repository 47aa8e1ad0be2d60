// TransactionVerifier admits transactional batches to the partitions of one shard (KIP-890).
//
// A batch may continue a transaction that is open in its log. The first batch of a transaction waits for the
// coordinator: with Produce version 12 and later the coordinator adds the partition, and with older versions it
// confirms that the client has added it. Later batches of that producer for that partition wait behind the first. The
// waiting batches hold their frames, so none is admitted for a stalled coordinator while the receive pool is overdrawn.
//
// From Produce version 12 on, CONCURRENT_TRANSACTIONS is returned only after 100 ms of retries, because the markers of
// the previous transaction are usually written within a few milliseconds. From that version on, the first batch of a
// producer that the log does not know must also have sequence 0. A batch whose verification has failed counts as
// refused (refused_batches.h).
//
// A coordinator is stalled if its partition has responded to none of the shard's queries for 1 s. It also is if that
// holds for two other partitions of its broker, and no response has come from that broker in that time.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/transaction_channel.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/uuid.h"

namespace pelton::broker {

class ProduceShard;
struct BrokerShard;
struct ProduceSlot;

// Returns the partition of __transaction_state that coordinates a transactional id, or -1.
using FindCoordinator = int32_t (*)(const CatalogSnapshot& catalog, std::string_view transactional_id);

class TransactionVerifier {
 public:
  TransactionVerifier(BrokerShard& here, ProduceShard& produce, coordinator::TransactionChannel& channel,
                      FindCoordinator find_coordinator);
  ~TransactionVerifier();

  // Appends the slot's transactional batch, now or after its verification. Returns whether the slot has its result.
  // Otherwise finish_slot() is called later.
  bool admit(ProduceSlot& slot, Partition& partition);
  // Voids a verification in flight, because the coordinator may have confirmed the transaction that the marker ends.
  void on_marker(const Partition& partition, const coordinator::Marker& marker);

 private:
  struct Key {
    Uuid topic_id;
    int32_t index;
    int64_t producer_id;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept;
  };
  struct Verification;
  // The queries in flight for one partition of __transaction_state.
  struct Queries {
    int count = 0;
    uint64_t progress_ns = 0;  // The time of the last response, or else of the first query.
    uint64_t response_ns = 0;  // The time of the last response.
  };

  static Key key_of(const ProduceSlot& slot);
  // Returns nullopt if the batch needs a verification, and otherwise whether the slot has its result.
  std::optional<bool> append_if_decided(ProduceSlot& slot, Partition& partition);
  void begin(Verification& verification);
  void query(Verification& verification);
  void on_response(Verification& verification, proto::ErrorCode error);
  bool append_verified(ProduceSlot& slot, Partition& partition);
  void reject(ProduceSlot& slot, proto::ErrorCode error);
  [[nodiscard]] int32_t coordinator_of(const ProduceSlot& slot) const;
  [[nodiscard]] bool is_stalled(int32_t coordinator_partition) const;
  bool reject_if_stalled(ProduceSlot& slot, const Partition& partition);
  void advance(Verification& verification);

  BrokerShard& here_;
  ProduceShard& produce_;
  coordinator::TransactionChannel& channel_;
  FindCoordinator find_coordinator_;
  boost::unordered_flat_map<Key, std::unique_ptr<Verification>, KeyHash> verifications_;
  boost::unordered_flat_map<int32_t, Queries> queries_;
};

}  // namespace pelton::broker
