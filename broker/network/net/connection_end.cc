// The part of Connection that migrates it to another shard or ends it.
#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/foreign_protocol.h"
#include "broker/network/net/socket_growth.h"
#include "reactor/base/duration.h"
#include "reactor/linux/posix_sockets.h"
#include "reactor/tls/tls_session.h"

namespace pelton::broker {
namespace {

// A connection is not read while its move waits for answers, and so would not hear of its client's end.
constexpr uint64_t kMoveWaitsNs = 1'000'000'000;
// A client that closed its half, or was told to, still gets the answers that come within this time.
constexpr uint64_t kHalfClosedNs = 30'000'000'000;
// The time is shorter for a client that has not logged in, and while the broker stops and waits for the connection.
constexpr uint64_t kShortLingerNs = 1'000'000'000;

}  // namespace

// ---------------------------------------------------------------- migration

void Connection::note_target(ShardId shard, Request::Work work) {
  // The client of a direct listener chose the shard. Requests that return late do not redirect a migration.
  if (info_.direct() || waits_to_move()) return;
  if (!affinity_.note_target(shard, work) || ends()) return;
  // Heartbeats would stay unread for as long as another request waits.
  if (work == Request::Work::kCoordinator && responses_.in_flight() > 1) return;
  if (affinity_.try_join(Pace::kBusy)) begin_move();
}

void Connection::begin_move() {
  reader_.pause();
  Loop& loop = here_.shard.loop();
  loop.timers().start(rare().move_timer, loop.now_ns() + kMoveWaitsNs);
  loop.at_turn_end(flush_);
}

void Connection::move_if_ready() {
  if (!waits_to_move() || ends() || requests() > 0 || !responses_.sender().idle() || is_muted()) return;
  if (waits_for_disk() || (authenticator_ && authenticator_->in_progress())) return;
  here_.shard.loop().timers().cancel(rare().move_timer);
  // More bytes are arriving, so the connection tries again later.
  if (!reader_.can_hand_over() || !stream_->can_move()) return update_reading();
  state_ = State::kDetached;
  set_.hand_over(affinity_.destination(), socket_, stream_->take_tls(), reader_.unread(), *this,
                 std::exchange(session_id_, 0), authenticator_ ? authenticator_->session() : SaslSession{}, admission_);
  reader_.stop();
}

// ---------------------------------------------------------------- ending

void Connection::on_read_end(ReadEnd end) {
  switch (end) {
    case ReadEnd::kTlsHello:
      if (!deadlines_.has_request())
        return close(CloseReason::kTlsHello,
                     "client sent a TLS handshake to a plaintext listener; check its security.protocol");
      [[fallthrough]];  // they were the first bytes on this shard only
    case ReadEnd::kBadFrameSize:
      if (const char* foreign = describe_foreign_protocol(reader_.bad_size()); foreign && !deadlines_.has_request()) {
        return end_at_bad_request(foreign);
      }
      if (authenticator_ && authenticator_->in_progress()) {
        return authenticator_->refuse(
            "invalid or oversized frame during SASL authentication (see sasl.server.max.receive.size)");
      }
      return end_at_bad_request(
          "invalid or oversized request (see socket.request.max.bytes, whose default a small memory limit lowers)");
    case ReadEnd::kError:
      if (reader_.last_error() == EPROTO) return close(CloseReason::kBadRequest, "TLS protocol error");
      if (reader_.last_error() != EKEYEXPIRED) return close(CloseReason::kClient);
      return end_after_sending(CloseReason::kNewKeys,
                               "a key update with kernel TLS needs TLS 1.3, Linux 6.14 and OpenSSL 3.5");
    case ReadEnd::kPeerFinished:
      half_closed_ = true;
      deadlines_.close_within(kHalfClosedNs);
      end_waits();  // nobody may be there to read what comes
      return end_after_sending(CloseReason::kClient);
  }
}

void Connection::note_peer(int32_t broker, int32_t wait_ms) {
  const BrokerInfo* known = here_.catalog->find_broker(broker);
  if (known == nullptr || ends()) return;
  if (details_.peer == nullptr || details_.peer->epoch() != known->epoch) {
    if (info_.listener != here_.config.inter_broker_listener) return;
    details_.peer = here_.inbound_peers->hold(broker, known->epoch);
  }
  details_.peer->note_request(here_.shard.loop().now_ns() + ns_of_ms(std::max(wait_ms, 0)));
}

uint64_t Connection::linger_ns() const { return awaits_login() ? kShortLingerNs : kHalfClosedNs; }

void Connection::note_reason(CloseReason reason, const char* why) {
  details_.peer.reset();
  if (!reason_) reason_ = reason;
  if (why != nullptr) set_.log_end(info_, reason, why);
}

void Connection::end_after_sending(CloseReason reason, const char* why) {
  note_reason(reason, why);
  if (!ends()) state_ = State::kEnding;
  reader_.stop();
  here_.shard.loop().at_turn_end(flush_);
}

// Requests that were read are answered, with what there is.
void Connection::end_soon(CloseReason reason, const char* why) {
  end_waits();
  // Some go on all the same (a group that rebalances), and nobody hears of the client's end any more.
  deadlines_.close_within(linger_ns());
  end_after_sending(reason, why);
}

// At a bad request that its handler found: those before it have their answers, those behind it get none.
void Connection::end_at_cut(const ResponseQueue::Cut& cut) {
  if (cut.reason == CloseReason::kMemory) set_.memory_shedding().on_rejected_request();
  deadlines_.close_within(linger_ns());
  end_after_sending(cut.reason, cut.why);
}

void Connection::drain() {
  if (tells_the_end()) return close(CloseReason::kStopping);
  end_after_sending(CloseReason::kStopping);
  if (authenticator_) authenticator_->abort();
}

void Connection::end_with_listener() {
  if (!ends()) end_soon(CloseReason::kListenerClosed);
}

void Connection::close(CloseReason reason, const char* why) {
  if (closed()) return;
  note_reason(reason, why);
  state_ = State::kClosed;
  reader_.stop();
  (void)stream_->finish();
  here_.shard.io().shutdown(socket_);
  responses_.sender().abort();
  if (authenticator_) authenticator_->abort();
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
    deadlines_.close_within(here_.stopping ? kShortLingerNs : linger_ns());
    farewell().tell();
  }
  if (reader_.idle()) farewell_->read();  // else on_stopped() comes by here again
  return !farewell_->is_over();
}

// The socket goes as soon as nothing uses it; the connection waits for requests that are still away,
// which may be long (a group that rebalances).
void Connection::end_if_done() {
  if (!ends()) return;
  if (responses_.sending() > 0 || !responses_.sender().idle()) {
    // A client may read nothing before it has sent all.
    if (!closed() && !half_closed_ && reader_.idle()) farewell().read();
    return;
  }
  if (!closed()) {
    if (responses_.in_flight() > 0 || takes_leave()) return;
    state_ = State::kClosed;
    (void)stream_->finish();
    here_.shard.io().shutdown(socket_);
  }
  // The shutdown ends a receive that is still pending; its completion comes with a later turn.
  if (!end_.pending()) here_.shard.loop().post(end_);
}

void Connection::on_end(int32_t) {
  if (rare_) rare_->memory_waiter.unlink();
  const bool retries = (rare_ && rare_->memory_waiter.retry.pending()) || next_turn_.pending();
  if (!reader_.idle() || retries || (farewell_ && !farewell_->idle())) return here_.shard.loop().post(end_);
  deadlines_.cancel();
  if (authenticator_) authenticator_->abort();
  rare_.reset();
  grown_buffer_.reset();
  if (std::exchange(state_, State::kDetached) != State::kDetached) {
    ++here_.counters.connections_closed[static_cast<size_t>(reason_.value_or(CloseReason::kClient))];
    set_.close_socket(socket_);
    admission_.leave(here_.shard);
  }
  if (responses_.in_flight() == 0) set_.remove(*this);  // Otherwise the last response leads here again.
}

}  // namespace pelton::broker
