// Makes sure that a partition of __consumer_offsets is part of a transaction before it takes that transaction's
// offsets. Otherwise no marker would follow them, and they would stay pending for ever.
//
// A group coordinator owns it, and only that coordinator's shard uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "broker/coordinator/runtime/state_machine.h"
#include "broker/core/shard/transaction_channel.h"

namespace pelton::broker::group {

class OffsetVerifier {
 public:
  static constexpr size_t kMaxInFlight = 10'000;

  enum class Mode : uint8_t {
    kSkip,    // transaction.partition.verification.enable is false.
    kVerify,  // The client has sent AddOffsetsToTxn.
    kAdd,     // The broker adds the partition itself (transaction version 2).
  };

  explicit OffsetVerifier(coordinator::RecordWriter& writer) : writer_(writer) {}

  // `done` runs once, possibly inside the call. With kNone, it must write the offsets before it returns.
  void verify(coordinator::TransactionChannel& channel, std::string_view transactional_id,
              coordinator::Producer producer, Mode mode, coordinator::ErrorCallback done);
  // Voids the verifications in flight that may describe the transaction that the marker ends.
  void on_marker(const coordinator::Marker& marker);
  // Fails every verification in flight.
  void unloaded(proto::ErrorCode error);

 private:
  struct Verification;
  using Verifications = std::multimap<int64_t, std::shared_ptr<Verification>>;
  struct Verification {
    Verifications::iterator position;
    int16_t epoch = -1;
    bool voided = false;
    coordinator::ErrorCallback done;
  };

  void finish(Verification& verification, proto::ErrorCode error);

  coordinator::RecordWriter& writer_;
  Verifications in_flight_;  // The key is the producer id.
};

}  // namespace pelton::broker::group
