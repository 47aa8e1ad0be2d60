#include "broker/coordinator/group/offset_verifier.h"

#include <string>
#include <utility>

#include "broker/core/metadata/well_known.h"
#include "storage/log/core/log.h"

namespace pelton::broker::group {

using proto::ErrorCode;

void OffsetVerifier::verify(coordinator::TransactionChannel& channel, std::string_view transactional_id,
                            coordinator::Producer producer, Mode mode, coordinator::ErrorCallback done) {
  if (producer.id < 0) return done(ErrorCode::kInvalidProducerIdMapping);
  storage::TransactionStanding standing = writer_.transaction_standing(producer);
  if (producer.epoch < 0 || standing == storage::TransactionStanding::kStaleEpoch) {
    return done(ErrorCode::kInvalidProducerEpoch);
  }
  if (mode == Mode::kSkip || standing == storage::TransactionStanding::kOngoing) return done(ErrorCode::kNone);
  if (in_flight_.size() >= kMaxInFlight) return done(ErrorCode::kCoordinatorLoadInProgress);

  auto verification = std::make_shared<Verification>(Verification{.epoch = producer.epoch, .done = std::move(done)});
  verification->position = in_flight_.emplace(producer.id, verification);
  coordinator::AddPartition call{
      .transactional_id = std::string(transactional_id),
      .producer_id = producer.id,
      .producer_epoch = producer.epoch,
      .partition = {.topic = std::string(kOffsetsTopic), .index = writer_.partition_index()},
      .verify_only = mode == Mode::kVerify,
  };
  // The verifier owns the verification, so the verifier exists if the verification does.
  channel.add_partition(std::move(call), [this, weak = std::weak_ptr(verification)](ErrorCode error) {
    if (auto alive = weak.lock()) finish(*alive, error);
  });
}

void OffsetVerifier::finish(Verification& verification, ErrorCode error) {
  in_flight_.erase(verification.position);
  if (error == ErrorCode::kProducerFenced) error = ErrorCode::kInvalidProducerEpoch;
  if (error == ErrorCode::kNone && verification.voided) error = ErrorCode::kInvalidTxnState;
  verification.done(error);
}

void OffsetVerifier::on_marker(const coordinator::Marker& marker) {
  // From transaction version 2 on, a marker has the epoch of the transaction after the one that it ends.
  int ended_epoch = marker.producer_epoch - (marker.transaction_version >= 2 ? 1 : 0);
  for (auto [at, end] = in_flight_.equal_range(marker.producer_id); at != end; ++at) {
    if (ended_epoch >= at->second->epoch) at->second->voided = true;
  }
}

void OffsetVerifier::unloaded(ErrorCode error) {
  for (auto& [producer_id, verification] : std::exchange(in_flight_, {})) verification->done(error);
}

}  // namespace pelton::broker::group
