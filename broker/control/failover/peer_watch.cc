#include "broker/control/failover/peer_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/inbound_peers.h"
#include "proto/messages/api_versions.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// The kernel may close a dead process's listener a moment after its connections, so the first probes follow quickly.
constexpr int64_t kMinWatchProbeDelayMs = 10;
constexpr int64_t kMaxWatchProbeDelayMs = 1'000;
// Requests keep the connection in the tables of firewalls, and reveal one that was dropped without notice.
constexpr int64_t kWatchPingIntervalMs = 10'000;
static_assert(ns_of_ms(kWatchPingIntervalMs) < InboundPeer::kMaxSilenceNs, "pings must show that a broker runs");

client::detail::ClientConfig watch_config(const BrokerConfig& broker) {
  client::detail::ClientConfig config;
  config.client_id = fmt::format("{}{}", kPeerClientPrefix, broker.node_id);
  config.max_in_flight = 1;
  config.max_response_bytes = 1 << 20;
  config.request_timeout_ms = std::max(broker.cluster.session_timeout_ms, 1);
  config.connection_setup_timeout_ms = config.connection_setup_timeout_max_ms = config.request_timeout_ms;
  config.reconnect_backoff_ms = kMinWatchProbeDelayMs;
  return config;
}

}  // namespace

// A report renews the session, so in the session's second half it would cost more time than it saves.
PeerWatch::PeerWatch(BrokerShard& here, PeerSecurity& security, Target target, std::function<void()> changed)
    : loop_(here.shard.loop()),
      security_(security),
      target_(std::move(target)),
      changed_(std::move(changed)),
      evidence_lifetime_ns_(ns_of_ms(here.config.cluster.session_timeout_ms) / 2),
      config_(watch_config(here.config)),
      authenticator_(security.authenticator(PeerListener::kInterBroker)),
      connection_(loop_, config_, target_.address, *this) {
  connection_.set_authenticator(authenticator_.get());
  probe_later();
}

void PeerWatch::discard_evidence() {
  evidence_.reset();
  suspect_until_ns_ = 0;
}

bool PeerWatch::confirm_alive(uint64_t since_ns) {
  if (connected_ && alive_ns_ >= since_ns) return true;
  ping();
  return false;
}

void PeerWatch::close() {
  closed_ = true;
  loop_.timers().cancel(probe_timer_);
  loop_.timers().cancel(ping_timer_);
  dialer_.cancel();
  connection_.close();
}

// A probe completes the TLS handshake, so that a live peer does not log a failed one.
void PeerWatch::probe() {
  security_.apply(PeerListener::kInterBroker, config_);
  DialOptions options;
  options.host = loop_.now_ns() < suspect_until_ns_ ? numeric_host_ : target_.address.host;
  options.port = target_.address.port;
  options.timeout_ns = ns_of_ms(config_.request_timeout_ms);
  options.tls = config_.tls;
  options.verify_host_name = false;  // The probe carries no data, and the connection verifies the name.
  options.send.buffers = &send_pool_;
  options.send.turns = &send_turns_;
  dialer_.dial(std::move(options), probed_);
}

void PeerWatch::on_probed(int32_t result) {
  if (closed_) return;
  refuses_ = result == -ECONNREFUSED;
  if (!refuses_) evidence_.reset();
  if (refuses_ && !evidence_ && loop_.now_ns() < suspect_until_ns_) evidence_ = {loop_.now_ns(), suspect_until_ns_};
  changed_();
  if (result != 0) return probe_later();
  const SocketFd socket = dialer_.take_socket();
  const Result<SocketAddress> address = loop_.io().peer_address(socket);
  dialer_.take_stream().reset();
  loop_.io().close(socket);
  if (!address) return probe_later();
  numeric_host_ = address->host;
  connection_.connect();
}

void PeerWatch::probe_later() {
  loop_.timers().start(probe_timer_, loop_.now_ns() + ns_of_ms(probe_delay_ms_));
  probe_delay_ms_ = next_backoff(probe_delay_ms_, kMinWatchProbeDelayMs, kMaxWatchProbeDelayMs);
}

void PeerWatch::ping() {
  if (!connection_.can_send()) return;
  connection_.send(proto::ApiVersionsRequest{}, 0,
                   [this, sent_ns = loop_.now_ns()](client::detail::Response& response) {
                     if (!response.error()) alive_ns_ = sent_ns;
                   });
}

// This runs after the setup and after each response.
void PeerWatch::on_can_send(client::detail::Connection& /*connection*/) {
  connected_ = true;
  probe_delay_ms_ = 0;
  discard_evidence();
  loop_.timers().start(ping_timer_, loop_.now_ns() + ns_of_ms(kWatchPingIntervalMs));
  changed_();
}

void PeerWatch::on_disconnected(client::detail::Connection& /*connection*/, const PeerError& error) {
  // With any other error, such as a timeout, this broker has ended the connection itself.
  if (std::exchange(connected_, false) && error.code() == client::ErrorCode::kNetwork)
    suspect_until_ns_ = loop_.now_ns() + evidence_lifetime_ns_;
  probe_later();
  changed_();
}

}  // namespace pelton::broker
