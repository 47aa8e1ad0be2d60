// TransactionVerifier admits transactional batches to the partitions of one shard (KIP-890).
//
// A batch may continue a transaction that is open in its log. The first batch of a transaction waits for the
// coordinator: with Produce version 12 and later the coordinator adds the partition, and with older versions it
// confirms that the client has added it. Later batches of that producer for that partition wait behind the first. The
// waiting batches belong to requests, so the request memory budget bounds them.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "broker/coordinator/transaction_channel.h"
#include "broker/partition/partition.h"
#include "reactor/base/uuid.h"

namespace pelton::broker {

struct BrokerShard;
struct ProduceSlot;

class TransactionVerifier {
 public:
  // This many rejected first batches are remembered. One more replaces an arbitrary one.
  static constexpr size_t kMaxRejected = 16 * 1024;

  explicit TransactionVerifier(BrokerShard& here);
  ~TransactionVerifier();

  // Appends the slot's transactional batch, now or after its verification. Returns whether the slot has its result.
  // Otherwise FanOut::finish is called later.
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
  struct RejectedBatch {
    int16_t epoch;
    int32_t sequence;
  };

  static Key key_of(const ProduceSlot& slot);
  // Returns nullopt if the batch needs a verification, and otherwise whether the slot has its result.
  std::optional<bool> append_if_decided(ProduceSlot& slot, Partition& partition);
  void begin(Verification& verification);
  void query(Verification& verification);
  void on_response(Verification& verification, proto::ErrorCode error);
  bool append_verified(ProduceSlot& slot, Partition& partition);
  void reject(ProduceSlot& slot, proto::ErrorCode error);
  void remember_rejected(const Key& key, RejectedBatch batch);
  bool skips_sequence(const ProduceSlot& slot, const std::optional<storage::ActiveProducer>& producer) const;
  void advance(Verification& verification);

  BrokerShard& here_;
  boost::unordered_flat_map<Key, std::unique_ptr<Verification>, KeyHash> verifications_;
  // A log accepts any sequence from a producer that it does not know. Without this record, the second batch could
  // overtake a first batch that was rejected and is being retried.
  boost::unordered_flat_map<Key, RejectedBatch, KeyHash> rejected_;
};

}  // namespace pelton::broker
