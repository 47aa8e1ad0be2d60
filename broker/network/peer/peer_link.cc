#include "broker/network/peer/peer_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "broker/core/config/keys.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/inbound_peers.h"
#include "broker/network/peer/peer_shard.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// A call that cannot even be attempted fails after this delay, so that a caller which retries at once does not spin.
constexpr int64_t kStallMs = 100;
constexpr size_t kMaxRequestArenaBytes = size_t{1} << 30;

int64_t positive_setting(const BrokerConfig& broker, std::string_view key, int64_t otherwise) {
  const std::string* text = text_of(broker.layers, key);
  if (text == nullptr) return otherwise;
  auto value = parse_value(find_broker_key(key)->rule, *text);
  return value && value->number > 0 ? value->number : otherwise;
}

client::detail::ClientConfig link_config(const BrokerConfig& broker, int32_t target, int32_t timeout_ms) {
  client::detail::ClientConfig config;
  config.client_id = fmt::format("{}{}", kPeerClientPrefix, broker.node_id);
  config.max_in_flight = 1;
  // A response to a follower holds at least one batch, which may be as large as the request that produced it.
  int64_t largest = int64_t{std::max(broker.socket_request_max_bytes, config.max_response_bytes)} +
                    broker.cluster.replica_fetch_response_max_bytes;
  config.max_response_bytes = static_cast<int32_t>(std::min<int64_t>(largest, INT32_MAX));
  config.request_timeout_ms = timeout_ms;
  config.connection_setup_timeout_ms =
      std::min<int64_t>(timeout_ms, positive_setting(broker, "socket.connection.setup.timeout.ms", 10'000));
  config.connection_setup_timeout_max_ms =
      std::clamp<int64_t>(positive_setting(broker, "socket.connection.setup.timeout.max.ms", 30'000),
                          config.connection_setup_timeout_ms, timeout_ms);
  config.receive_buffer_bytes =
      target == Peer::kActiveController
          ? broker.socket_receive_buffer_bytes
          : static_cast<int32_t>(positive_setting(broker, "replica.socket.receive.buffer.bytes", -1));
  config.reconnect_backoff_max_ms = 500;
  return config;
}

}  // namespace

PeerLink::PeerLink(BrokerShard& here, PeerShard& peers, int32_t target, std::optional<PeerAddress> fixed,
                   int32_t timeout_ms)
    : here_(here),
      peers_(peers),
      target_(target),
      fixed_(std::move(fixed)),
      config_(link_config(here.config, target, timeout_ms)),
      connection_(here.shard.loop(), config_, {}, *this, &counters_),
      name_watch_(here.shard.loop(), counters_.incoming_bytes,
                  {.waiting = [this] { return pending() > 0; }, .stranded = [this] { on_stranded(); }}) {}

PeerLink::~PeerLink() = default;

PeerListener PeerLink::listener() const {
  return target_ == Peer::kActiveController ? PeerListener::kController : PeerListener::kInterBroker;
}

std::optional<PeerAddress> PeerLink::address() const {
  if (peers_.stopped()) return std::nullopt;
  if (fixed_) return fixed_;
  if (target_ == Peer::kActiveController) return peers_.controller();
  const BrokerInfo* broker = here_.catalog->find_broker(target_);
  const BrokerListener* found = broker != nullptr ? broker->listener(here_.config.inter_broker_listener) : nullptr;
  if (found == nullptr) return std::nullopt;
  return PeerAddress{found->host, found->port};
}

int64_t PeerLink::target_epoch() const {
  const BrokerInfo* broker = target_ != Peer::kActiveController ? here_.catalog->find_broker(target_) : nullptr;
  return broker != nullptr ? broker->epoch : -1;
}

bool PeerLink::enqueue(std::unique_ptr<PeerCall> call) {
  if (queue_.size() >= Peer::kMaxQueuedCalls) return false;
  queue_.push_back(std::move(call));
  here_.shard.loop().at_turn_end(advance_);
  return true;
}

void PeerLink::follow_target() {
  if (abandoned_) return;
  // A machine that lost its power has not closed its connections, so a request would wait for its timeout.
  if (connection_.active() && (address() != connection_.endpoint() || target_epoch() != dialed_epoch_)) {
    connection_.disconnect({client::ErrorCode::kClosed, connection_.endpoint().to_string() + " is no longer in use"});
    name_watch_.stop();
  }
  if (!queue_.empty()) here_.shard.loop().at_turn_end(advance_);
}

void PeerLink::abandon() {
  abandoned_ = true;
  queue_.clear();
  in_flight_.clear();
  name_watch_.stop();
  connection_.disconnect({client::ErrorCode::kClosed, "The connection has been closed"});
  peers_.collect_soon();
}

void PeerLink::advance() {
  // The calls of a lost connection end before the next attempt begins.
  if (queue_.empty() || (!in_flight_.empty() && !connection_.can_send())) return;
  Loop& loop = here_.shard.loop();
  auto stall = [&](PeerError cause) {
    stall_cause_ = std::move(cause);
    if (!stalled_.active()) loop.timers().start(stalled_, loop.now_ns() + ns_of_ms(kStallMs));
  };
  if (!connection_.active()) {
    std::optional<PeerAddress> next = address();
    if (!next) {
      return stall({client::ErrorCode::kNetwork,
                    target_ == Peer::kActiveController
                        ? "The active controller is not known"
                        : fmt::format("Broker {} has no registered listener {} (inter.broker.listener.name)", target_,
                                      here_.config.inter_broker_listener)});
    }
    loop.timers().cancel(stalled_);
    if (*next != connection_.endpoint() || target_epoch() != dialed_epoch_) connection_.skip_backoff();
    dialed_epoch_ = target_epoch();
    connecting_ = true;
    connection_.set_endpoint(std::move(*next));
    peers_.security().apply(listener(), config_);
    if (!authenticator_) authenticator_ = peers_.security().authenticator(listener());
    connection_.set_authenticator(authenticator_.get());
    name_watch_.start(connection_.endpoint().host);
    return connection_.connect();
  }
  if (!connection_.can_send() || stalled_.active()) return;
  if (name_watch_.moved()) return reconnect();
  name_watch_.note_use();
  proto::Arena& arena = peers_.arena();
  arena.reset(kMaxRequestArenaBytes);
  auto handler = [this](client::detail::Response& response) { on_response(response); };
  if (PeerError unsupported = queue_.front()->send(connection_, arena, handler)) return stall(std::move(unsupported));
  in_flight_.push_back(std::move(queue_.front()));
  queue_.pop_front();
  if (!queue_.empty()) loop.at_turn_end(advance_);
}

void PeerLink::on_response(client::detail::Response& response) {
  lost_response_ = static_cast<bool>(response.error());
  if (in_flight_.empty()) return;
  const std::unique_ptr<PeerCall> call = std::move(in_flight_.front());
  in_flight_.erase(in_flight_.begin());
  call->complete(response);
}

void PeerLink::on_stalled() {
  if (target_ != Peer::kActiveController || connection_.active()) peers_.report(target_, stall_cause_);
  // A missing version concerns only the API of the first call.
  fail_queued(stall_cause_, stall_cause_.code() == client::ErrorCode::kUnsupportedVersion ? 1 : queue_.size());
  if (!queue_.empty()) here_.shard.loop().at_turn_end(advance_);
}

void PeerLink::on_stranded() {
  connection_.disconnect({client::ErrorCode::kTimedOut,
                          connection_.endpoint().to_string() + " is silent, and the name has another address now"});
  connection_.skip_backoff();
  if (!queue_.empty()) here_.shard.loop().at_turn_end(advance_);
}

// Calls that the callbacks add belong to the next attempt.
void PeerLink::fail_queued(const PeerError& error, size_t count) {
  for (size_t left = count; left > 0 && !queue_.empty(); --left) {
    std::unique_ptr<PeerCall> call = std::move(queue_.front());
    queue_.pop_front();
    call->fail(error);
  }
}

void PeerLink::on_can_send(client::detail::Connection& /*connection*/) {
  // The name may have moved while the attempt waited for its backoff.
  if (connecting_) name_watch_.start(connection_.endpoint().host);
  if (std::exchange(connecting_, false) && target_ == Peer::kActiveController) {
    peers_.set_controller_versions(connection_.versions());
  }
  if (!queue_.empty()) here_.shard.loop().at_turn_end(advance_);
}

void PeerLink::on_disconnected(client::detail::Connection& /*connection*/, const PeerError& error) {
  if (!connection_.active()) name_watch_.stop();
  if (error && error.code() != client::ErrorCode::kClosed) {
    // The end of an unused connection is no failure.
    if (lost_response_ || !queue_.empty()) peers_.report(target_, error);
    fail_queued(error, queue_.size());
  }
  if (!queue_.empty()) here_.shard.loop().at_turn_end(advance_);
}

}  // namespace pelton::broker
