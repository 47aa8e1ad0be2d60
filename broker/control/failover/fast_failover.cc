#include "broker/control/failover/fast_failover.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "broker/control/failover/election_risk.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/inbound_peers.h"
#include "broker/network/peer/peer_shard.h"
#include "proto/messages/broker_heartbeat.h"
#include "proto/messages/describe_configs.h"
#include "proto/messages/error_code.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

// A peer that shuts down or moves a listener acts on metadata that may reach this broker a moment later.
constexpr int64_t kMetadataGraceMs = 25;
constexpr int64_t kClosingWatchPollMs = 100;
constexpr int64_t kReportControllerPollMs = 50;
constexpr int64_t kInboundPollMs = 10;
// A fault that recurs gets a live peer fenced at most this often by each broker.
constexpr int64_t kReportAgainMs = 180'000;

constinit EventKind peer_reported_event{"peer_reported", "Reported a dead broker to the controller"};
constinit EventKind report_withheld_event{"peer_report_withheld", "A broker seems dead, but is not reported"};

std::string_view dynamic_listeners_of(const CatalogSnapshot& catalog, int32_t broker) {
  const ConfigTexts* texts = catalog.find_config(ConfigResourceType::kBroker, std::to_string(broker));
  if (texts == nullptr || !texts->contains("listeners")) return {};
  return texts->at("listeners");
}

// A setting that the controller does not reveal counts as true.
bool unclean_default_in(const proto::DescribeConfigsResponse& response) {
  auto error = proto::ErrorCode::kNone;
  for (const auto& result : response.results) {
    error = static_cast<proto::ErrorCode>(result.error_code);
    for (const auto& config : result.configs) {
      if (error == proto::ErrorCode::kNone && config.name == kUncleanElectionKey) return config.value != "false";
    }
  }
  log_warn(
      "The controller did not return {} (error {}), so fast failover assumes that it is true; check that this "
      "broker has DescribeConfigs on the cluster",
      kUncleanElectionKey, proto::name(error));
  return true;
}

}  // namespace

FastFailover::FastFailover(BrokerShard& here, PeerShard& peers, const int32_t& controller_id, FailoverStatus& status)
    : here_(here),
      loop_(here.shard.loop()),
      peers_(peers),
      controller_id_(controller_id),
      status_(status),
      enabled_(here.config.cluster.fast_failover) {}

// If the event loop ended without a shutdown, the kernel may still refer to a watch, so its memory must stay.
FastFailover::~FastFailover() {
  for (auto& [id, peer] : watched_) std::ignore = peer.watch.release();
  for (auto& watch : closing_) {
    if (!watch->idle()) std::ignore = watch.release();
  }
}

void FastFailover::stop() {
  enabled_ = false;
  loop_.timers().cancel(timer_);
  for (auto& [id, peer] : watched_) close_watch(peer);
  watched_.clear();
  status_.watched_peers = 0;
}

bool FastFailover::idle() const { return std::ranges::all_of(closing_, &PeerWatch::idle); }

void FastFailover::review_soon() { review_at(loop_.now_ns()); }

void FastFailover::review_at(uint64_t time_ns) {
  if (enabled_ && (!timer_.active() || time_ns < timer_.deadline_ns())) loop_.timers().start(timer_, time_ns);
}

void FastFailover::review() {
  follow_catalog();
  status_.watched_peers = 0;
  for (auto& [id, peer] : watched_) {
    if (peer.watch && peer.watch->connected()) ++status_.watched_peers;
    if (peer.in_flight) continue;
    // A report that still waits for its connection has to pass every review.
    if (should_report(peer)) {
      advance_report(peer);
    } else {
      peer.report = {};
    }
  }
  std::erase_if(closing_, [](const auto& watch) { return watch->idle(); });
  if (!closing_.empty()) review_at(loop_.now_ns() + ns_of_ms(kClosingWatchPollMs));
}

void FastFailover::follow_catalog() {
  for (const auto& [id, broker] : *here_.catalog->brokers()) {
    if (id != here_.config.node_id) follow(broker);
  }
  auto is_unregistered = [this](const auto& entry) { return here_.catalog->find_broker(entry.first) == nullptr; };
  for (auto& entry : watched_) {
    if (is_unregistered(entry)) close_watch(entry.second);
  }
  std::erase_if(watched_, is_unregistered);
}

void FastFailover::follow(const BrokerInfo& broker) {
  Watched& peer = watched_[broker.id];
  const bool is_new = std::exchange(peer.id, broker.id) < 0;
  if (std::string_view listeners = dynamic_listeners_of(*here_.catalog, broker.id); listeners != peer.listeners) {
    peer.listeners = listeners;
    if (!is_new) peer.listeners_settle_ns = loop_.now_ns() + ns_of_ms(here_.config.cluster.session_timeout_ms);
  }
  const BrokerListener* listener = broker.listener(here_.config.inter_broker_listener);
  if (broker.fenced || broker.shutting_down || listener == nullptr) return close_watch(peer);
  PeerWatch::Target target{broker.epoch, {listener->host, listener->port}};
  if (peer.watch && peer.watch->target() == target) return;
  close_watch(peer);
  peer.calm_since_ns = loop_.now_ns();
  peer.watch = std::make_unique<PeerWatch>(here_, peers_.security(), std::move(target), [this] { review_soon(); });
}

void FastFailover::close_watch(Watched& peer) {
  if (!peer.watch) return;
  peer.watch->close();
  closing_.push_back(std::move(peer.watch));
}

bool FastFailover::should_report(Watched& peer) {
  using enum WithholdReason;
  if (!peer.watch || !peer.watch->evidence()) return false;
  const auto [refused_ns, expires_ns] = *peer.watch->evidence();
  const uint64_t due_ns = refused_ns + ns_of_ms(kMetadataGraceMs);
  review_at(loop_.now_ns() < due_ns ? due_ns : expires_ns);
  if (loop_.now_ns() < due_ns) return false;

  const int64_t epoch = peer.watch->target().epoch;
  if (peer.reported_epoch == epoch && refused_ns < peer.calm_since_ns + ns_of_ms(kReportAgainMs)) {
    return withhold(peer, kAlreadyReported);
  }
  const BrokerInfo* own = here_.catalog->find_broker(here_.config.node_id);
  if (own == nullptr || own->fenced) return withhold(peer, kFenced);
  if (refused_ns < peer.listeners_settle_ns) return withhold(peer, kListenerChanged);
  // An unused connection does not notice a firewall, so every other peer has to respond now.
  bool others_respond = true;
  for (auto& [id, other] : watched_) {
    if (id == peer.id || !other.watch) continue;
    if (other.watch->refuses()) return withhold(peer, kSeveralPeers);
    others_respond &= other.watch->confirm_alive(due_ns);
  }
  // A proxy in front of a live peer can refuse connections too, but a live peer keeps using its own.
  const bool is_connected = here_.inbound_peers->is_connected(peer.id, epoch, loop_.now_ns());
  if (loop_.now_ns() >= expires_ns) {
    return withhold(peer, !others_respond ? kSeveralPeers : is_connected ? kStillConnected : kNoController);
  }
  if (is_connected) review_at(loop_.now_ns() + ns_of_ms(kInboundPollMs));
  if (!others_respond || is_connected) return false;
  // Nothing is reported before the controller's setting is known, and its arrival causes another review.
  if (!peer.report.unclean_default) return true;
  if (auto risk = find_election_risk(*here_.catalog, peer.id, *peer.report.unclean_default))
    return withhold(peer, risk->reason, risk->topic);
  return true;
}

bool FastFailover::withhold(Watched& peer, WithholdReason reason, std::string_view topic) {
  peer.watch->discard_evidence();
  ++status_.withheld[std::to_underlying(reason)];
  if (report_withheld_event.admit()) {
    report_withheld_event.log({{"broker", peer.id},
                               {"epoch", peer.watch->target().epoch},
                               {"reason", FailoverStatus::kReasons[std::to_underlying(reason)]},
                               {"topic", topic}});
  }
  return false;
}

void FastFailover::advance_report(Watched& peer) {
  Report& report = peer.report;
  if (report.controller != controller_id_ || report.address != peers_.controller())
    report = {.controller = controller_id_, .address = peers_.controller()};
  // A change of the controller causes no review by itself.
  if (!report.unclean_default) review_at(loop_.now_ns() + ns_of_ms(kReportControllerPollMs));
  // After a failed connection attempt, the same Peer makes the next one, so that its backoff applies.
  if (!report.connection) {
    if (report.controller < 0 || !report.address) return;
    const int32_t timeout_ms = std::max(here_.config.cluster.session_timeout_ms / 2, 1);
    report.connection = std::make_unique<Peer>(peers_, *report.address, timeout_ms);
  }
  if (report.connection->pending() > 0) return;
  report.unclean_default.has_value() ? send_report(peer) : read_unclean_default(report);
}

// The setting may come from the controller's own file, which the metadata does not show.
void FastFailover::read_unclean_default(Report& report) {
  using Describe = proto::DescribeConfigsRequest;
  auto build = [node = std::to_string(report.controller), key = kUncleanElectionKey,
                resource = Describe::DescribeConfigsResource()](Describe& request, proto::Arena&, int16_t) mutable {
    resource = {static_cast<int8_t>(ConfigResourceType::kBroker), node, std::span(&key, 1)};
    request.resources = {&resource, 1};
  };
  report.connection->call<Describe, proto::DescribeConfigsResponse>(std::move(build), [this, &report](auto& result) {
    if (result.error) return;
    report.unclean_default = unclean_default_in(result.message);
    review_soon();
  });
}

void FastFailover::send_report(Watched& peer) {
  const PeerWatch::Target& target = peer.watch->target();
  auto build = [this, &peer, epoch = target.epoch](proto::BrokerHeartbeatRequest& request, proto::Arena&, int16_t) {
    request.broker_id = proto::BrokerId(peer.id);
    request.broker_epoch = epoch;
    request.current_metadata_offset = -1;  // The report must not vouch for the peer's metadata.
    request.want_fence = true;
    peer.in_flight = true;
    peer.reported_epoch = epoch;
    peer.calm_since_ns = loop_.now_ns();
    peer.watch->discard_evidence();
  };
  auto done = [this, &peer, address = target.address.to_string()](PeerResult<proto::BrokerHeartbeatResponse>& result) {
    review_soon();
    peer.report.unclean_default.reset();
    if (!std::exchange(peer.in_flight, false)) return;
    const auto error = static_cast<proto::ErrorCode>(result.message.error_code);
    const bool accepted = !result.error && error == proto::ErrorCode::kNone;
    ++(accepted ? status_.accepted_reports : status_.failed_reports);
    if (!peer_reported_event.admit()) return;
    std::string_view outcome = accepted ? "accepted" : "no_response";
    if (error != proto::ErrorCode::kNone) outcome = proto::name(error);
    peer_reported_event.log(
        {{"broker", peer.id}, {"epoch", peer.reported_epoch}, {"address", address}, {"result", outcome}});
  };
  peer.report.connection->call<proto::BrokerHeartbeatRequest, proto::BrokerHeartbeatResponse>(build, std::move(done));
}

}  // namespace pelton::broker
