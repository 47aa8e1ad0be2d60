// SendWindow: the batches of one partition that have left the queue and have not been reported, in their order. It
// decides what may be sent, assigns sequence numbers, and recovers from gaps in them. It belongs to the loop thread.
//
// A batch keeps its sequence until the broker has proved that the batch is not in the log, because only the same
// sequence lets the broker recognize a duplicate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "client/producer/batch.h"
#include "client/producer/producer_config.h"

namespace pelton::client::detail::produce {

// Sequences wrap from 2^31 - 1 to 0.
inline int32_t advance_sequence(int32_t sequence, int32_t count) {
  return static_cast<int32_t>((static_cast<uint32_t>(sequence) + static_cast<uint32_t>(count)) & INT32_MAX);
}

class SendWindow {
 public:
  explicit SendWindow(const ProducerConfig& config) : config_(config) {}

  Batch* oldest() { return batches_.empty() ? nullptr : &batches_.front(); }
  // Returns the first batch that waits for another attempt.
  Batch* next_unsent();
  // Returns whether next_unsent(), or else a new batch, may be sent.
  [[nodiscard]] bool may_send(uint64_t now_ns) const;
  // If may_send() and this are both true, restart() must be called before sending.
  bool needs_new_epoch();
  void restart(ProducerIdentity identity);
  [[nodiscard]] ProducerIdentity identity() const { return identity_; }

  void add(Batch& batch);
  // Returns the id of the attempt.
  uint64_t begin_attempt(Batch& batch);
  // Returns the batch, which is then unsent, or null if it has expired meanwhile.
  Batch* end_attempt(uint64_t attempt_id);
  void succeed(Batch& batch, uint64_t now_ns);
  void fail(Batch& batch, Error error);
  void fail_all(const Error& error, bool in_flight_too);
  // Returns whether the batch may still reach the log although the broker has just rejected its sequence.
  [[nodiscard]] bool may_arrive_late(const Batch& batch) const {
    return late_gap_ && batch.progress.possibly_written();
  }
  // Handles OUT_OF_ORDER_SEQUENCE_NUMBER and UNKNOWN_PRODUCER_ID. It returns whether the failure of an earlier batch
  // explains the error.
  bool reject_sequence(const Batch& batch);
  void replace(Batch& whole, std::span<Batch* const> parts);
  // Removes the oldest batch if it is done.
  Batch* pop_done();

  // Allows only one batch in flight until the next acknowledgement.
  void distrust() { trusted_until_ns_ = 0; }
  // The topic has been recreated, so new batches start a new epoch.
  void log_replaced();
  // The producer id belongs to another cluster, so unsent batches must not use it either.
  void cluster_replaced();

 private:
  void set_stage(Batch& batch, BatchProgress::Stage stage);

  const ProducerConfig& config_;
  BatchList batches_;
  size_t size_ = 0;
  size_t unsent_ = 0;
  size_t in_flight_ = 0;  // It includes the attempts of batches that have expired.
  uint64_t last_attempt_id_ = 0;

  ProducerIdentity identity_;
  int32_t next_sequence_ = 0;
  uint64_t trusted_until_ns_ = 0;  // Until then the broker is assumed to know the producer's sequence.
  bool gap_ = false;               // A batch with a sequence has failed, and may be missing from the log.
  bool late_gap_ = false;          // An attempt of that batch may still arrive on an abandoned connection.
  bool rejected_ = false;          // The broker has proved that no unsent batch is in the log.
};

}  // namespace pelton::client::detail::produce
