// Connection, how it leaves: deadlines, the move to another shard, and the ways to end.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "broker/net/connection.h"
#include "broker/net/connection_set.h"
#include "broker/shard/broker_shard.h"
#include "reactor/base/duration.h"
#include "reactor/linux/posix_sockets.h"
#include "reactor/tls/tls_session.h"

namespace pelton::broker {
namespace {

// A request that is so much further when its deadline comes gets another one.
constexpr uint64_t kProgressBytes = 1024 * 1024;
// Requests in a row for one other shard, before the connection moves to it.
constexpr int kMoveAfter = 32;
// Or for so long: 32 long polls are 16 s, and as many heartbeats a minute and a half. Who meets this by chance moves
// once a second at most.
constexpr uint64_t kMoveAfterNs = 1'000'000'000;
// A connection is not read while its move waits for answers, and so would not hear of its client's end.
constexpr uint64_t kMoveWaitsNs = 1'000'000'000;
// A client that closed its half, or was told to, still gets the answers that come within this time.
constexpr uint64_t kHalfClosedNs = 30'000'000'000;
// Less of one that is told while the broker stops, which waits for it.
constexpr uint64_t kHalfClosedAtStopNs = 1'000'000'000;

}  // namespace

// ---------------------------------------------------------------- deadlines

void Connection::start_deadline(int32_t ms) {
  if (ms <= 0) return;
  received_at_deadline_start_ = reader_.bytes_received();
  reader_.forget_wait();
  here_.shard.loop().timers().start(deadline_, here_.shard.loop().now_ns() + ns_of_ms(ms));
}

void Connection::on_deadline() {
  if (ending_ || closed_) return;
  uint64_t received = reader_.bytes_received() - received_at_deadline_start_;
  // It waited for memory all the time: what it holds already may be what others wait for.
  if (!reader_.paused() && reader_.waits_for_buffer() && reader_.mid_frame() && received == 0)
    return close(CloseReason::kMemory,
                 "no memory became available for the rest of a large request (queued.max.request.bytes)");
  bool not_its_fault = reader_.paused() || reader_.waits_for_buffer() || reader_.has_waited();
  if (not_its_fault || received >= kProgressBytes)
    return start_deadline(has_request_ ? here_.config.request_receive_timeout_ms
                                       : here_.config.connection_setup_timeout_ms);
  if (!has_request_) return close(CloseReason::kSetupTimeout);
  close(CloseReason::kReceiveTimeout, "timed out receiving a request (pelton.request.receive.timeout.ms)");
}

uint64_t Connection::idle_ns() const { return ns_of_ms(here_.config.connections_max_idle_ms); }

void Connection::on_idle_timer() {
  Loop& loop = here_.shard.loop();
  // A client that reads a large answer slowly is not idle; one that reads nothing is.
  uint64_t sent = sender_.counters().sent_bytes();
  if (std::exchange(sent_when_looked_, sent) != sent && sending_count_ > 0) last_active_ns_ = loop.now_ns();
  uint64_t until = last_active_ns_ + idle_ns();
  if (until > loop.now_ns() || in_flight_count_ > 0)
    return loop.timers().start(idle_timer_, std::max(until, loop.now_ns() + ns_of_ms(1'000)));
  close(CloseReason::kIdle);
}

// ---------------------------------------------------------------- moving

void Connection::note_target(ShardId shard, Request::Work work) {
  // The client chose the shard; or one is chosen, and requests that come home late do not change that.
  if (info_.direct() || moving_) return;
  set_work(work);
  if (shard != target_ || shard == here_.shard.id() || shard == kNoShard) return begin_streak(shard);
  moves_with_next_ = here_.shard.loop().now_ns() - streak_began_ns_ >= kMoveAfterNs;
  if (++target_streak_ < kMoveAfter || ending_) return;
  // Heartbeats would lie unread for as long as another request waits.
  if (work == Request::Work::kCoordinator && in_flight_count_ > 1) return;
  begin_move(Pace::kBusy);
}

void Connection::begin_streak(ShardId shard) {
  target_ = shard;
  target_streak_ = 0;
  streak_began_ns_ = here_.shard.loop().now_ns();
  moves_with_next_ = false;
}

void Connection::begin_move(Pace pace) {
  begin_streak(target_);
  moving_ = set_.may_move_to(target_, work_, pace);
  if (!moving_) return;
  reader_.pause();
  Loop& loop = here_.shard.loop();
  loop.timers().start(move_timer_, loop.now_ns() + kMoveWaitsNs);
  loop.at_turn_end(flush_);
}

void Connection::on_move_timer() {
  moving_ = false;
  update_reading();
}

void Connection::set_work(Request::Work work) {
  if (std::exchange(work_, work) == work) return;
  begin_streak(kNoShard);
  if (work == Request::Work::kCoordinator) {
    here_.member_connections.fetch_add(1, std::memory_order_relaxed);
  } else {
    here_.member_connections.fetch_sub(1, std::memory_order_relaxed);
  }
}

void Connection::move_if_ready() {
  if (!moving_ || ending_ || !in_flight_.empty() || !sending_.empty() || !sender_.idle()) return;
  moving_ = false;
  here_.shard.loop().timers().cancel(move_timer_);
  // More is on its way: another time.
  if (!reader_.can_hand_over() || !stream_->can_move()) return update_reading();
  ending_ = closed_ = moved_ = true;
  set_.hand_over(target_, socket_, stream_->take_tls(), reader_.unread(), info_, session_id_, admission_);
  reader_.stop();
}

// ---------------------------------------------------------------- ending

void Connection::on_read_end(ReadEnd end) {
  switch (end) {
    case ReadEnd::kTlsHello:
      if (!has_request_)
        return close(CloseReason::kTlsHello,
                     "client sent a TLS handshake to a plaintext listener; check its security.protocol");
      [[fallthrough]];  // they were the first bytes on this shard only
    case ReadEnd::kBadFrameSize:
      return end_at_bad_request("invalid or oversized request (see socket.request.max.bytes): not a Kafka client?");
    case ReadEnd::kError:
      if (reader_.last_error() == EPROTO) return close(CloseReason::kBadRequest, "TLS protocol error");
      if (reader_.last_error() != EKEYEXPIRED) return close(CloseReason::kClient);
      return end_after_sending(CloseReason::kNewKeys,
                               "client requested a TLS key update, which is not supported with kernel TLS");
    case ReadEnd::kPeerFinished:
      half_closed_ = true;
      give_time_to_end(kHalfClosedNs);
      end_waits();  // nobody may be there to read what comes
      return end_after_sending(CloseReason::kClient);
  }
}

void Connection::note_reason(CloseReason reason) {
  if (!has_reason_) reason_ = reason;
  has_reason_ = true;
}

// It ends then at the latest, whatever the client does.
void Connection::give_time_to_end(uint64_t time_ns) {
  Loop& loop = here_.shard.loop();
  loop.timers().cancel(idle_timer_);
  loop.timers().start(end_timer_, loop.now_ns() + time_ns);
}

void Connection::on_end_timer() { close(CloseReason::kClient); }

void Connection::end_after_sending(CloseReason reason, const char* why) {
  note_reason(reason);
  if (why != nullptr) set_.log_end(info_, reason, why);
  ending_ = true;
  reader_.stop();
  here_.shard.loop().at_turn_end(flush_);
}

// Requests that were read are answered, with what there is.
void Connection::end_soon(CloseReason reason, const char* why) {
  end_waits();
  // Some go on all the same (a group that rebalances), and nobody hears of the client's end any more.
  give_time_to_end(kHalfClosedNs);
  end_after_sending(reason, why);
}

// At a bad request that its handler found: those before it have their answers, those behind it get none.
void Connection::cut_at(const Request& request) {
  cut_ = true;
  if (request.close_category() == CloseReason::kMemory) set_.memory_shedding().on_rejected_request();
  give_time_to_end(kHalfClosedNs);
  end_after_sending(request.close_category(), request.close_reason());
}

void Connection::end_waits() {
  // One that waits may give its place to another.
  for (auto at = in_flight_.begin(); at != in_flight_.end();) (at++)->end_wait();
}

void Connection::drain() {
  if (tells_the_end()) return close(CloseReason::kStopping);
  end_after_sending(CloseReason::kStopping);
}

void Connection::end_with_listener() {
  if (!ending_) end_soon(CloseReason::kListenerClosed);
}

void Connection::close(CloseReason reason, const char* why) {
  if (closed_) return;
  note_reason(reason);
  if (why != nullptr) set_.log_end(info_, reason, why);
  closed_ = ending_ = true;
  reader_.stop();
  (void)stream_->finish();
  here_.shard.io().shutdown(socket_);
  sender_.abort();
  end_waits();
  here_.shard.loop().at_turn_end(flush_);
}

Farewell& Connection::farewell() {
  if (!farewell_) {
    farewell_ = std::make_unique<Farewell>(here_.shard.io(), socket_, *stream_,
                                           Completion::bind<&Connection::on_farewell>(this));
  }
  return *farewell_;
}

bool Connection::tells_the_end() const { return farewell_ && farewell_->has_begun_to_tell(); }

// Whether it waits for the client's end. Not when the client has finished and was told the same: as long as its socket
// has no room for that, the kernel may hold the end of an answer. Nor when no request is unread (a receive waits for
// more) and every answer has arrived: what it may still send costs it nothing.
bool Connection::takes_leave() {
  if (half_closed_ && stream_->finish()) return false;
  if (!tells_the_end()) {
    if (!reader_.idle() && posix::all_has_arrived(socket_)) return false;
    give_time_to_end(here_.stopping ? kHalfClosedAtStopNs : kHalfClosedNs);
    farewell().tell();
  }
  if (reader_.idle()) farewell_->read();  // else on_stopped() comes by here again
  return !farewell_->is_over();
}

// The socket goes as soon as nothing uses it; the connection waits for requests that are still away,
// which may be long (a group that rebalances).
void Connection::end_if_done() {
  if (!ending_) return;
  if (!sending_.empty() || !sender_.idle()) {
    // A client may read nothing before it has sent all.
    if (!closed_ && !half_closed_ && reader_.idle()) farewell().read();
    return;
  }
  if (!closed_) {
    if (!in_flight_.empty() || takes_leave()) return;
    closed_ = true;
    (void)stream_->finish();
    here_.shard.io().shutdown(socket_);
  }
  // The shutdown ends a receive that is still pending; its completion comes with a later turn.
  if (!end_.pending()) here_.shard.loop().post(end_);
}

void Connection::on_end(int32_t) {
  memory_waiter_.unlink();
  if (!reader_.idle() || memory_waiter_.retry.pending() || next_turn_.pending() || (farewell_ && !farewell_->idle()))
    return here_.shard.loop().post(end_);
  for (Timer* timer : {&idle_timer_, &end_timer_, &deadline_, &move_timer_})
    here_.shard.loop().timers().cancel(*timer);
  if (!moved_ && !socket_closed_) give_up_socket();
  socket_closed_ = true;
  if (in_flight_.empty()) set_.remove(*this);  // else the last answer comes by here again
}

// Its place among the connections is free from now on.
void Connection::give_up_socket() {
  ++here_.counters.connections_closed[static_cast<size_t>(reason_)];
  here_.shard.io().close(socket_);
  admission_.leave(here_.shard);
}

}  // namespace pelton::broker
