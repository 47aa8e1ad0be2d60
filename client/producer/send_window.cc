#include "client/producer/send_window.h"

#include <utility>

#include "client/producer/wait_budget.h"

namespace pelton::client::detail::produce {
namespace {

using Stage = BatchProgress::Stage;

// A broker that does not know a producer accepts any sequence, so a second batch in flight could overtake a first one
// that fails. Brokers forget idle producers, by default after a day.
constexpr uint64_t kTrustNs = ns_of_ms(60'000);

}  // namespace

Batch* SendWindow::next_unsent() {
  if (unsent_ == 0) return nullptr;
  for (Batch& batch : batches_) {
    if (batch.progress.stage == Stage::kUnsent) return &batch;
  }
  return nullptr;
}

bool SendWindow::may_send(uint64_t now_ns) const {
  if (in_flight_ == 0) return true;
  if (config_.client.max_in_flight == 1) return false;  // The partition is muted, even if its leader has changed.
  if (!config_.idempotent) return true;
  return unsent_ == 0 && !gap_ && now_ns < trusted_until_ns_ && size_ < size_t{kMaxUnacknowledgedBatches};
}

bool SendWindow::needs_new_epoch() {
  if (!config_.idempotent) return false;
  if (!identity_.valid() || rejected_) return true;
  if (!gap_) return false;
  const Batch* next = next_unsent();
  return next == nullptr || next->progress.sequence == proto::kNoSequence;
}

void SendWindow::restart(ProducerIdentity identity) {
  identity_ = identity;
  next_sequence_ = 0;
  gap_ = late_gap_ = rejected_ = false;
  distrust();
  for (Batch& batch : batches_) batch.progress.sequence = proto::kNoSequence;
}

void SendWindow::add(Batch& batch) {
  batches_.push_back(batch);
  ++size_;
  ++unsent_;
}

uint64_t SendWindow::begin_attempt(Batch& batch) {
  BatchProgress& progress = batch.progress;
  if (config_.idempotent && progress.sequence == proto::kNoSequence) {
    progress.sequence = std::exchange(next_sequence_, advance_sequence(next_sequence_, batch.count()));
  }
  ++progress.unrefuted_attempts;
  progress.sent_alone = in_flight_++ == 0;
  set_stage(batch, Stage::kInFlight);
  return progress.attempt_id = ++last_attempt_id_;
}

Batch* SendWindow::end_attempt(uint64_t attempt_id) {
  --in_flight_;
  for (Batch& batch : batches_) {
    if (batch.progress.attempt_id != attempt_id || batch.progress.stage != Stage::kInFlight) continue;
    set_stage(batch, Stage::kUnsent);
    return &batch;
  }
  return nullptr;
}

void SendWindow::succeed(Batch& batch, uint64_t now_ns) {
  batch.progress.error = {};
  set_stage(batch, Stage::kDone);
  trusted_until_ns_ = now_ns + kTrustNs;
}

void SendWindow::fail(Batch& batch, Error error) {
  batch.progress.error = std::move(error);
  set_stage(batch, Stage::kDone);
  if (batch.progress.sequence == proto::kNoSequence) return;
  gap_ = true;
  late_gap_ = late_gap_ || batch.progress.possibly_written();
}

void SendWindow::fail_all(const Error& error, bool in_flight_too) {
  for (Batch& batch : batches_) {
    Stage stage = batch.progress.stage;
    if (stage == Stage::kUnsent || (stage == Stage::kInFlight && in_flight_too)) fail(batch, error);
  }
}

// If the batch was sent alone, no earlier batch is left that could fill the gap. The broker has not recognized the
// batch as a duplicate, so it is not in the log, and neither are its successors.
bool SendWindow::reject_sequence(const Batch& batch) {
  if (batch.progress.sent_alone) rejected_ = true;
  return gap_ || !batch.progress.sent_alone;
}

void SendWindow::replace(Batch& whole, std::span<Batch* const> parts) {
  int32_t sequence = whole.progress.sequence;
  for (Batch* part : parts) {
    part->progress.sequence = sequence;
    part->progress.whole_may_be_written = whole.progress.possibly_written();
    if (sequence != proto::kNoSequence) sequence = advance_sequence(sequence, part->count());
    batches_.insert(batches_.iterator_to(whole), *part);
  }
  batches_.erase(batches_.iterator_to(whole));
  size_ += parts.size() - 1;
  unsent_ += parts.size() - 1;
}

Batch* SendWindow::pop_done() {
  Batch* batch = oldest();
  if (batch == nullptr || batch->progress.stage != Stage::kDone) return nullptr;
  batches_.pop_front();
  --size_;
  return batch;
}

void SendWindow::log_replaced() {
  if (identity_.valid()) gap_ = true;
}

void SendWindow::cluster_replaced() {
  if (identity_.valid()) gap_ = rejected_ = true;
}

void SendWindow::set_stage(Batch& batch, Stage stage) {
  if (batch.progress.stage == Stage::kUnsent) --unsent_;
  if (stage == Stage::kUnsent) ++unsent_;
  batch.progress.stage = stage;
}

}  // namespace pelton::client::detail::produce
