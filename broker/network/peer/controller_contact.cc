#include "broker/network/peer/controller_contact.h"

#include <utility>

namespace pelton::broker {

void ControllerContact::on_fetched(int32_t epoch, uint64_t now_ns) {
  if (std::exchange(epoch_, epoch) == epoch && period() != 0) return;
  on_fetch_failed();
  since_ns_ = now_ns;
  period_ = ++periods_;
}

void ControllerContact::on_fetch_failed() {
  horizon_ = 0;
  period_ = 0;
  heartbeat_.reset();
}

void ControllerContact::on_session_timeout(int32_t epoch, uint64_t session_ns, bool revealed) {
  session_ = {.epoch = epoch, .timeout_ns = session_ns, .revealed = revealed};
}

void ControllerContact::on_heartbeat_accepted(uint64_t sent_ns, uint64_t now_ns) {
  if (!heartbeat_) heartbeat_ = {.sent_ns = sent_ns, .accepted_ns = now_ns};
}

void ControllerContact::on_applied(uint64_t fetch_sent_ns) {
  if (!heartbeat_ || fetch_sent_ns < heartbeat_->accepted_ns) return;
  const uint64_t current_ns = heartbeat_->sent_ns;
  heartbeat_.reset();
  // The controller looks for expired sessions 8 times per timeout.
  const uint64_t fencing_ns = session_.timeout_ns + (session_.timeout_ns / 4);
  if (period() == 0 || session_.epoch != epoch_ || current_ns < since_ns_ + fencing_ns) return;
  horizon_ = ((current_ns - fencing_ns) << 1) | (session_.revealed ? 1 : 0);
}

FencingHorizon ControllerContact::horizon() const {
  const uint64_t packed = horizon_.load();
  return {.dead_since_ns = packed >> 1, .exact = (packed & 1) != 0};
}

}  // namespace pelton::broker
