#include "broker/network/peer/peer.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_link.h"
#include "broker/network/peer/peer_shard.h"
#include "proto/messages/api_versions.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

constexpr int64_t kProbeAfterPauseMs = 1'000;
// A probe that fails by mistake costs only a new connection.
constexpr int64_t kProbeTimeoutMs = 2'000;
// A call with a timeout up to this one detects a dropped connection soon enough by itself.
constexpr int32_t kMaxUnprobedTimeoutMs = 5'000;

}  // namespace

Peer::Peer(PeerShard& peers, int32_t target, int32_t timeout_ms)
    : loop_(peers.here_.shard.loop()),
      link_(peers.adopt(std::make_unique<PeerLink>(peers.here_, peers, target, std::nullopt, timeout_ms))),
      timeout_ms_(timeout_ms) {}

Peer::Peer(PeerShard& peers, PeerAddress controller, int32_t timeout_ms)
    : loop_(peers.here_.shard.loop()),
      link_(peers.adopt(
          std::make_unique<PeerLink>(peers.here_, peers, kActiveController, std::move(controller), timeout_ms))),
      timeout_ms_(timeout_ms) {}

Peer::~Peer() { link_.abandon(); }

size_t Peer::pending() const { return link_.pending(); }

void Peer::set_max_in_flight(int32_t requests) { link_.set_max_in_flight(requests); }

uint64_t Peer::reauthentication_ns() const { return link_.reauthentication_ns(); }

const client::detail::BrokerVersions& Peer::versions() const { return link_.versions(); }

bool Peer::enqueue(std::unique_ptr<PeerCall> call) { return link_.enqueue(std::move(call)); }

void Peer::probe_if_unused() {
  if (timeout_ms_ <= kMaxUnprobedTimeoutMs || pending() > 0 || !link_.connected()) return;
  if (loop_.now_ns() < last_used_ns_ + ns_of_ms(kProbeAfterPauseMs)) return;
  // Version 0 has no fields.
  enqueue<proto::ApiVersionsRequest, proto::ApiVersionsResponse>([](auto&, proto::Arena&, int16_t) {}, [](auto&) {}, 0);
  loop_.timers().start(probe_timeout_, loop_.now_ns() + ns_of_ms(kProbeTimeoutMs));
}

// A probe is always the first call to end.
void Peer::on_call_ended() {
  last_used_ns_ = loop_.now_ns();
  loop_.timers().cancel(probe_timeout_);
}

void Peer::on_probe_timeout() {
  if (link_.connected()) link_.reconnect();
}

}  // namespace pelton::broker
