// The part of Connection that measures whether its client has stalled. Progress is sampled only while a resource is
// short, so a healthy broker pays nothing for it.
#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/receive_pool.h"
#include "broker/network/net/socket_queues.h"
#include "broker/network/net/stall.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

void Connection::on_wait_for_buffer() {
  begin_memory_pause();
  progress_.reset();
  const auto received = static_cast<int64_t>(reader_.bytes_received());
  if (!buffer_wait_ || buffer_wait_->bytes != received) {
    buffer_wait_ = {.bytes = received, .time_ns = here_.shard.loop().now_ns()};
  }
  set_.memory_shedding().on_shortage();
}

void Connection::begin_memory_pause() {
  std::optional<uint64_t>& began_ns = rare().memory_pause_began_ns;
  if (!began_ns) began_ns = here_.shard.loop().now_ns();
}

void Connection::end_memory_pause(bool has_delayed_request) {
  if (!rare_ || !rare_->memory_pause_began_ns) return;
  if (has_delayed_request) rare_->unread_ns += time_between(*rare_->memory_pause_began_ns, here_.shard.loop().now_ns());
  rare_->memory_pause_began_ns.reset();
}

std::optional<uint64_t> Connection::buffer_wait_start_ns() const {
  if (closed() || !buffer_wait_ || !waits_for_buffer()) return std::nullopt;
  return buffer_wait_->time_ns;
}

// Small requests have a reserved part of the pool, so they can flow while the queue for buffers stands still.
void Connection::report_buffer_progress() {
  end_memory_pause(/*has_delayed_request=*/true);
  const uint64_t bytes = reader_.bytes_received() - reported_bytes_;
  reported_bytes_ += bytes;
  if (buffer_wait_ || reader_.pooled_bytes() > ReceivePool::kSmallFrame) {
    set_.memory_shedding().on_buffer_progress(bytes);
  }
}

void Connection::release_answered_frames() {
  responses_.release_answered_frames();
  if (reader_.paused()) here_.shard.loop().at_turn_end(flush_);  // flush() resumes reading.
}

HeldFrames Connection::held_frames() const {
  HeldFrames held = responses_.held_frames();
  const bool muted_for_long = quota_.muted_until_ns() > here_.shard.loop().now_ns() + kOverdueNs;
  held.parked = reader_.paused() && held.bytes == 0 && (held.parked || muted_for_long);
  held.bytes += reader_.pooled_bytes();
  return held;
}

std::optional<ShedRank> Connection::sample_stall() {
  if (closed()) return std::nullopt;
  if (awaits_login()) {
    // Neither bytes nor requests count as progress, because any client can send them without credentials.
    const bool patient = here_.shard.loop().now_ns() - started_ns() < kFirstRequestPatienceNs;
    if (patient || authenticator_->is_checking_token()) return std::nullopt;
    return ShedRank{.established = false, .since_ns = started_ns()};
  }
  const bool established = deadlines_.has_request();
  // The kernel takes more bytes only when much of the send buffer is free, so its queue shows progress sooner.
  const int64_t undelivered = responses_.sending() > 0 ? unacknowledged_bytes(socket_) : 0;
  const bool awaits_request = (!established || reader_.mid_frame()) && !reader_.paused() && !waits_for_buffer();
  if (undelivered == 0 && !awaits_request) {
    progress_.reset();
    return std::nullopt;
  }
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const int64_t bytes = static_cast<int64_t>(reader_.bytes_received() + sent_bytes()) - undelivered;
  if (!progress_) {
    // Every receive counts as activity, but a partial send does not. Time that the request spent waiting for a
    // buffer is not the client's fault.
    progress_ = {.bytes = bytes, .time_ns = undelivered == 0 && !buffer_wait_ ? last_active_ns() : now_ns};
  } else if (bytes - progress_->bytes >= kStallProgressBytes) {
    progress_ = {.bytes = bytes, .time_ns = now_ns};
  }
  const bool transferring = established || bytes >= kStallProgressBytes;
  const uint64_t patience_ns = transferring ? kTransferPatienceNs : kFirstRequestPatienceNs;
  if (now_ns - progress_->time_ns < patience_ns) return std::nullopt;
  return ShedRank{.established = established, .since_ns = progress_->time_ns};
}

}  // namespace pelton::broker
