#include "broker/control/cluster/broker_lifecycle.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "broker/control/controller/registration.h"
#include "broker/core/metadata/member_features.h"
#include "broker/network/peer/peer_shard.h"
#include "proto/messages/broker_heartbeat.h"
#include "proto/messages/broker_registration.h"
#include "proto/messages/describe_configs.h"
#include "proto/messages/error_code.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"

namespace pelton::broker {
namespace {

// Failed directories and stalled shards are checked this often, and failed requests are repeated after this time.
constexpr int64_t kLifecycleTickMs = 200;
// This is the interval while the broker waits to be unfenced or released.
constexpr int64_t kEagerHeartbeatMs = 50;
// The metadata gets this long to show an amended registration before the request is repeated.
constexpr int64_t kAmendmentIntervalMs = 2'000;
constexpr uint64_t kNoRequestDue = std::numeric_limits<uint64_t>::max();

// Returns null if the error may pass.
const char* registration_advice(proto::ErrorCode error) {
  switch (error) {
    case proto::ErrorCode::kInconsistentClusterId:
      return "check CLUSTER_ID and the addresses of the controllers";
    case proto::ErrorCode::kUnsupportedVersion:
      return "the cluster has a feature level that this release does not support, and the controller's log names it";
    case proto::ErrorCode::kInvalidRegistration:
      return "a log directory may be a copy of another broker's, and the controller's log has the reason";
    default:
      return nullptr;
  }
}

}  // namespace

BrokerLifecycle::BrokerLifecycle(BrokerShard& here, PeerShard& peers, MembershipStatus& status, ShardProbes& probes,
                                 Listener& listener)
    : here_(here), peers_(peers), status_(status), probes_(probes), listener_(listener) {}

void BrokerLifecycle::start(const BrokerConfig& config, Uuid incarnation, int64_t previous_epoch) {
  incarnation_ = incarnation;
  previous_epoch_ = previous_epoch;
  endpoints_ = registered_endpoints(config);
  registered_dirs_ = here_.log_dirs.ids();
  // A heartbeat that is lost leaves time for another one within the session.
  int32_t timeout_ms = std::max(config.cluster.session_timeout_ms / 2, 1);
  controller_ = std::make_unique<Peer>(peers_, Peer::kActiveController, timeout_ms);
  hurry();
}

void BrokerLifecycle::allow_unfencing() {
  want_fence_ = false;
  hurry();
}

void BrokerLifecycle::hurry() { schedule(0); }

void BrokerLifecycle::stop() {
  here_.shard.loop().timers().cancel(timer_);
  controller_.reset();
}

void BrokerLifecycle::schedule(int64_t delay_ms) {
  if (!controller_) return;
  Loop& loop = here_.shard.loop();
  due_ns_ = std::min(due_ns_, loop.now_ns() + ns_of_ms(delay_ms));
  loop.timers().start(timer_, std::clamp(due_ns_, loop.now_ns(), loop.now_ns() + ns_of_ms(kLifecycleTickMs)));
}

void BrokerLifecycle::retry(std::string problem, LogLevel level) {
  if (problem != problem_ && log_enabled(level)) log_line(level, problem + "; retrying");
  problem_ = std::move(problem);
  schedule(kLifecycleTickMs);
}

void BrokerLifecycle::tick() {
  Loop& loop = here_.shard.loop();
  watch_directories();
  if (report_deadline_ns_ && loop.now_ns() >= *report_deadline_ns_) {
    return listener_.fail(
        "a failed log directory could not be reported to the controller within "
        "log.dir.failure.timeout.ms; the broker stops so that its partitions get other leaders");
  }
  if (loop.now_ns() >= due_ns_ && controller_->pending() == 0 && shards_are_running()) {
    due_ns_ = kNoRequestDue;
    status_.broker_epoch < 0 ? send_registration() : send_heartbeat();
  }
  uint64_t next_ns = loop.now_ns() + ns_of_ms(kLifecycleTickMs);
  loop.timers().start(timer_, due_ns_ > loop.now_ns() ? std::min(due_ns_, next_ns) : next_ns);
}

// The partitions of a stalled shard get other leaders only if the controller fences this broker.
bool BrokerLifecycle::shards_are_running() {
  probes_.send();
  if (status_.state != MemberState::kRunning) return true;
  std::optional<ShardId> shard =
      probes_.stalled(ns_of_ms(std::max<int64_t>(here_.config.cluster.heartbeat_interval_ms, kLifecycleTickMs)));
  if (shard && !stalled_) log_error("Event loop of shard {} is stalled; no heartbeats are sent until it runs", *shard);
  stalled_ = shard.has_value();
  return !stalled_;
}

void BrokerLifecycle::watch_directories() {
  for (const storage::LogDirs::Place& place : here_.log_dirs.places()) {
    if (place.directory == nullptr || place.online()) continue;
    Uuid id = place.directory->directory_id();
    if (std::ranges::count(registered_dirs_, id) == 0 || std::ranges::count(offline_dirs_, id) > 0) continue;
    offline_dirs_.push_back(id);
    due_ns_ = 0;
    if (report_deadline_ns_) continue;
    report_deadline_ns_ = here_.shard.loop().now_ns() + ns_of_ms(here_.config.cluster.log_dir_failure_timeout_ms);
  }
}

void BrokerLifecycle::send_registration() {
  using Registration = proto::BrokerRegistrationRequest;
  auto build = [this, listeners = std::vector<Registration::Listener>(),
                features = std::vector<Registration::Feature>()](Registration& request, proto::Arena&,
                                                                 int16_t) mutable {
    for (const auto& each : endpoints_) listeners.push_back({each.name, each.host, each.port, each.security_protocol});
    for (const MemberFeature& each : kMemberFeatures) features.push_back({each.name, each.min_level, each.max_level});
    request.broker_id = proto::BrokerId(here_.config.node_id);
    request.cluster_id = here_.config.cluster_id;
    request.incarnation_id = incarnation_;
    request.listeners = listeners;
    request.features = features;
    request.rack = std::nullopt;
    if (!here_.config.rack.empty()) request.rack = here_.config.rack;
    request.log_dirs = registered_dirs_;
    request.previous_broker_epoch = previous_epoch_;
  };
  controller_->call<Registration, proto::BrokerRegistrationResponse>(std::move(build), [this](auto& result) {
    if (result.error) return retry("The controller did not respond to the registration");
    status_.broker_epoch < 0 ? on_registration(result.message) : on_amended(result.message);
  });
}

void BrokerLifecycle::on_registration(const proto::BrokerRegistrationResponse& response) {
  auto error = static_cast<proto::ErrorCode>(response.error_code);
  if (const char* advice = registration_advice(error))
    return listener_.fail(
        fmt::format("the controller refused the registration with {}; {}", proto::name(error), advice));
  if (error == proto::ErrorCode::kDuplicateBrokerRegistration) {
    // The controller keeps the session of a broker that has stopped cleanly until it expires.
    const uint64_t now_ns = here_.shard.loop().now_ns();
    if (!first_refusal_ns_) first_refusal_ns_ = now_ns;
    if (previous_epoch_ >= 0 && now_ns <= *first_refusal_ns_ + ns_of_ms(here_.config.cluster.session_timeout_ms)) {
      return retry("The session of this broker's previous run has not expired yet", LogLevel::kInfo);
    }
    return retry(
        fmt::format("Another process with node.id {} is running, or its session has not expired yet. After a "
                    "restart, this is normal for the controller's broker.session.timeout.ms",
                    here_.config.node_id));
  }
  if (error != proto::ErrorCode::kNone || response.broker_epoch < 0)
    return retry(fmt::format("The controller responded to the registration with {}", proto::name(error)));
  problem_.clear();
  previous_epoch_ = -1;
  hurry();
  listener_.on_registered(response.broker_epoch);
}

// An amendment replaces the list of online directories. It waits until a heartbeat has reported the failed ones,
// because only that report moves their leaderships.
bool BrokerLifecycle::should_amend() const {
  if (status_.state != MemberState::kRunning || report_deadline_ns_) return false;
  const BrokerInfo* own = here_.catalog->find_broker(here_.config.node_id);
  if (own == nullptr || here_.shard.loop().now_ns() < next_amendment_ns_) return false;
  const std::vector<BrokerRegistration::Endpoint> wanted = registered_endpoints(here_.config);
  auto is_registered = [&](const BrokerRegistration::Endpoint& endpoint) {
    const BrokerListener* found = own->listener(endpoint.name);
    return found != nullptr && found->host == endpoint.host && found->port == endpoint.port;
  };
  return wanted.size() != own->listeners.size() || !std::ranges::all_of(wanted, is_registered);
}

void BrokerLifecycle::amend_registration() {
  next_amendment_ns_ = here_.shard.loop().now_ns() + ns_of_ms(kAmendmentIntervalMs);
  endpoints_ = registered_endpoints(here_.config);
  for (Uuid offline : offline_dirs_) std::erase(registered_dirs_, offline);
  send_registration();
}

void BrokerLifecycle::on_amended(const proto::BrokerRegistrationResponse& response) {
  auto error = static_cast<proto::ErrorCode>(response.error_code);
  if (error != proto::ErrorCode::kNone)
    return retry(fmt::format("The controller responded to the changed listeners with {}", proto::name(error)));
  log_info("Registered the changed listeners with the controller");
  // The amendment has cleared the cordoned directories, and a heartbeat restores them.
  hurry();
}

void BrokerLifecycle::send_heartbeat() {
  controller_->call<proto::BrokerHeartbeatRequest, proto::BrokerHeartbeatResponse>(
      [this](auto& request, proto::Arena&, int16_t) { build_heartbeat(request); },
      [this, sent_ns = here_.shard.loop().now_ns()](auto& result) {
        const bool accepted = !result.error && result.message.error_code == 0;
        if (accepted) peers_.controller_contact().on_heartbeat_accepted(sent_ns, here_.shard.loop().now_ns());
        listener_.on_heartbeat_ended(accepted);
        result.error ? retry("The controller did not respond to a heartbeat") : on_heartbeat(result.message);
      });
}

void BrokerLifecycle::build_heartbeat(proto::BrokerHeartbeatRequest& request) {
  request.broker_id = proto::BrokerId(here_.config.node_id);
  request.broker_epoch = status_.broker_epoch;
  request.current_metadata_offset = status_.applied_end - 1;
  request.want_fence = want_fence_;
  request.want_shut_down = status_.state == MemberState::kShuttingDown;
  request.offline_log_dirs = offline_dirs_;
  sent_offline_dirs_ = offline_dirs_.size();
  // The shard has the dynamic value of cordoned.log.dirs only after the logs are loaded.
  if (want_fence_) return;
  cordoned_dirs_.clear();
  for (const storage::LogDirs::Place& place : here_.log_dirs.places()) {
    if (place.serves_partitions() && here_.config.cordons.has(place.path))
      cordoned_dirs_.push_back(place.directory->directory_id());
  }
  request.cordoned_log_dirs = cordoned_dirs_;
}

void BrokerLifecycle::on_heartbeat(const proto::BrokerHeartbeatResponse& response) {
  auto error = static_cast<proto::ErrorCode>(response.error_code);
  if (error == proto::ErrorCode::kStaleBrokerEpoch || error == proto::ErrorCode::kBrokerIdNotRegistered) {
    return listener_.fail(
        fmt::format("the controller no longer accepts broker epoch {}: this broker was unregistered, "
                    "or another process has registered with node.id {}",
                    status_.broker_epoch, here_.config.node_id));
  }
  if (error != proto::ErrorCode::kNone)
    return retry(fmt::format("The controller responded to a heartbeat with {}", proto::name(error)));
  if (!problem_.empty()) log_info("The controller accepts heartbeats again");
  problem_.clear();
  status_.last_heartbeat_ns = here_.shard.loop().now_ns();
  if (sent_offline_dirs_ == offline_dirs_.size()) report_deadline_ns_.reset();
  bool leaving = status_.state == MemberState::kShuttingDown;
  if (leaving && response.should_shut_down) {
    stop();
    return listener_.on_released();
  }
  // The accepted heartbeat shows that the registration is still this process's, so the controller keeps its epoch.
  if (!response.is_fenced && should_amend()) return amend_registration();
  bool waiting = leaving || (response.is_fenced && !want_fence_);
  schedule(waiting ? kEagerHeartbeatMs : here_.config.cluster.heartbeat_interval_ms);
  if (!waiting && status_.controller_id >= 0 && status_.controller_epoch != described_epoch_) read_session_timeout();
}

// Operators often set the key on the controllers alone, and the metadata does not show their files.
void BrokerLifecycle::read_session_timeout() {
  using Describe = proto::DescribeConfigsRequest;
  static constexpr std::string_view kKey = "broker.session.timeout.ms";
  described_epoch_ = status_.controller_epoch;
  auto build = [node = std::to_string(status_.controller_id), key = kKey,
                resource = Describe::DescribeConfigsResource()](Describe& request, proto::Arena&, int16_t) mutable {
    resource = {static_cast<int8_t>(ConfigResourceType::kBroker), node, std::span(&key, 1)};
    request.resources = {&resource, 1};
  };
  controller_->call<Describe, proto::DescribeConfigsResponse>(std::move(build), [this](auto& result) {
    if (result.error) described_epoch_ = -1;
    int32_t found = 0;
    for (const auto& described : result.message.results) {
      for (const auto& config : described.configs) {
        if (config.name == kKey)
          found = std::max(storage::parse_number<int32_t>(config.value.value_or("")).value_or(0), 0);
      }
    }
    if (result.error) return;
    const int32_t timeout_ms = found > 0 ? found : here_.config.cluster.session_timeout_ms;
    peers_.controller_contact().on_session_timeout(described_epoch_, ns_of_ms(timeout_ms), found > 0);
    if (std::exchange(session_timeout_ms_, found) == found) return;
    log_info("A shard that hangs for {} ms ends this broker's client connections. That is {}", timeout_ms,
             found > 0 ? "the controller's broker.session.timeout.ms"
                       : "this broker's own broker.session.timeout.ms, because the controller has not revealed its "
                         "value; that needs DescribeConfigs on the cluster");
    listener_.on_session_timeout(timeout_ms);
  });
}

}  // namespace pelton::broker
