#include "broker/control/cluster/membership.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/control/cluster/broker_lifecycle.h"
#include "broker/control/cluster/join_checks.h"
#include "broker/control/cluster/metadata_observer.h"
#include "broker/control/cluster/producer_id_blocks.h"
#include "broker/control/cluster/quorum_watch.h"
#include "broker/control/cluster/shard_probes.h"
#include "broker/control/failover/fast_failover.h"
#include "broker/control/publication/publication.h"
#include "broker/core/metadata/unsupported_state.h"
#include "broker/network/peer/peer_shard.h"
#include "reactor/base/duration.h"
#include "reactor/base/event_log.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {
namespace {

// The controller waits for the other brokers, and one of them may send heartbeats without applying metadata.
constexpr int64_t kMaxControlledShutdownMs = 25'000;
// After the controller's release, the broker waits this long for the metadata that names the new leaders.
constexpr int64_t kMaxReleaseLagMs = 1'000;
constexpr int64_t kDirectoriesPollMs = 10;
// The shutdown continues after this time even if the copy of the metadata is still being written.
constexpr int64_t kMaxCopyWaitMs = 2'000;

constinit EventKind broker_registered_event{"broker_registered", "Registered with the controller"};
constinit EventKind broker_state_event{"broker_state_changed", "A broker changed its state"};

std::string_view broker_state_name(const BrokerInfo* broker) {
  return broker == nullptr ? "unregistered" : state_name(*broker);
}

void log_broker_changes(const CatalogSnapshot& before, const CatalogSnapshot& after) {
  if (before.brokers() == after.brokers()) return;
  auto compare = [&](const BrokerInfo& broker) {
    std::string_view state = broker_state_name(after.find_broker(broker.id));
    if (state != broker_state_name(before.find_broker(broker.id)) && broker_state_event.admit())
      broker_state_event.log({{"broker", broker.id}, {"state", state}, {"epoch", broker.epoch}});
  };
  for (const auto& [id, broker] : *after.brokers()) compare(broker);
  for (const auto& [id, broker] : *before.brokers()) {
    if (after.find_broker(id) == nullptr) compare(broker);
  }
}

class Member final : public Membership, MetadataObserver::Listener, BrokerLifecycle::Listener {
 public:
  Member(BrokerShard& here, const Sharded<PeerShard>& peers, ProducerIdBlocks& producer_ids, int64_t previous_epoch,
         Hooks hooks)
      : here_(here),
        peers_(peers),
        producer_ids_(producer_ids),
        previous_epoch_(previous_epoch),
        hooks_(std::move(hooks)) {
    // An offline directory may hold a copy, and partitions may stem from Apache Kafka or outlast a lost copy.
    status_.had_metadata = copy_.has_files() || std::ranges::any_of(here.log_dirs.places(), [](const auto& place) {
                             return !place.online() || !place.directory->partitions().empty();
                           });
  }

  void join() override { here_.shard.send_from_outside(join_); }

  void leave() override {
    if (stopped()) return;
    if (status_.state == MemberState::kStarting || !config().controlled_shutdown) return stop();
    status_.state = MemberState::kShuttingDown;
    leave_by_ns_ = now_ns() + ns_of_ms(kMaxControlledShutdownMs);
    lifecycle_.hurry();
    // The controllers get one chance even if they have been silent for a long time.
    start_timer(leave_timer_, std::min<int64_t>(config().heartbeat_interval_ms, kMaxControlledShutdownMs));
  }

  [[nodiscard]] bool has_left() const override {
    return stopped() && !publishing_ && failover_.idle() && (copy_.idle() || now_ns() >= leave_by_ns_);
  }
  [[nodiscard]] const MembershipStatus& status() const override { return status_; }

 private:
  [[nodiscard]] const ClusterConfig& config() const { return here_.config.cluster; }
  [[nodiscard]] bool stopped() const { return status_.state == MemberState::kStopped; }
  [[nodiscard]] uint64_t now_ns() const { return here_.shard.loop().now_ns(); }
  void start_timer(Timer& timer, int64_t ms) { here_.shard.loop().timers().start(timer, now_ns() + ns_of_ms(ms)); }

  void on_join(Shard& /*shard*/) {
    if (stopped()) return;
    log_info("Joining cluster {} as broker {}", here_.config.cluster_id, here_.config.node_id);
    start_timer(join_timer_, config().registration_timeout_ms);
    observer_.start();
  }

  void on_join_timeout() {
    std::string problem = observer_.problem().empty() ? lifecycle_.problem() : observer_.problem();
    fail(fmt::format("could not register within initial.broker.registration.timeout.ms ({} ms): {}",
                     config().registration_timeout_ms,
                     problem.empty() ? "the metadata is still being fetched" : problem));
  }

  void on_controller(const PeerAddress& address) override {
    controller_ = address;
    probes_.set_controller(address);
    quorum_.start();
  }

  void on_metadata() override {
    CatalogReplay* state = observer_.state();
    if (state == nullptr || stopped()) return;
    const BrokerRegistration* own = state->broker(here_.config.node_id);
    if (status_.state != MemberState::kStarting && own != nullptr && own->epoch > status_.broker_epoch) {
      // From here on, the metadata describes the replicas of the other process.
      return fail(fmt::format("another process has registered with node.id {}", here_.config.node_id));
    }
    if (loaded_) {
      publish(*state);
      return maintain_copy(*state);
    }
    status_.applied_end = state->end_offset();
    if (!observer_.caught_up()) return;
    if (!lifecycle_.started()) return register_with(*state);
    // Older metadata could name this broker as a leader, or lack topics that it has on its disks.
    if (status_.state == MemberState::kRecovering && own != nullptr && own->epoch == status_.broker_epoch) load(*state);
  }

  void register_with(const CatalogReplay& state) {
    // A new quorum commits its features a moment after its first election.
    if (state.features().empty() && status_.skipped_records == 0) return;
    if (auto obstacle = find_join_obstacle(state, here_.log_dirs, controller_.to_string())) return fail(*obstacle);
    const auto incarnation = hooks_.prepare(state.broker(here_.config.node_id));
    if (!incarnation) return fail(incarnation.error());
    check_controllers(state);
    lifecycle_.start(*state.broker_config(), *incarnation, previous_epoch_);
  }

  void on_registered(int64_t broker_epoch) override {
    here_.shard.loop().timers().cancel(join_timer_);
    status_.state = MemberState::kRecovering;
    status_.broker_epoch = broker_epoch;
    if (broker_registered_event.admit())
      broker_registered_event.log({{"epoch", broker_epoch}, {"previous_epoch", previous_epoch_}});
    on_metadata();
  }

  void load(CatalogReplay& state) {
    for (const std::string& warning : unenforced_record_warnings(state)) log_warn("{}", warning);
    newest_ = state.snapshot();
    if (auto loaded = hooks_.load(newest_); !loaded) return fail(loaded.error());
    loaded_ = true;
    maintain_copy(state);
    producer_ids_.refill();
    await_directories();
  }

  void maintain_copy(const CatalogReplay& state) {
    copy_.rewrite_if_due(state, newest_);
    status_.copy_lag_ns = copy_.lag_ns();
  }

  void check_controllers(const CatalogReplay& state) {
    const std::vector<int32_t> unsafe = unsafe_controllers(state);
    if (std::exchange(status_.unsafe_controllers, unsafe.size()) >= unsafe.size()) return;
    log_warn(
        "The controllers [{}] are older than Apache Kafka 4.3. They forget the eligible leader replicas of a partition "
        "at each directory assignment, so a failure can leave it without a leader or lose committed records. Upgrade "
        "them to 4.4",
        fmt::join(unsafe, ", "));
  }

  // A replica that has lost records must be reported before the controller can elect it.
  void await_directories() {
    if (status_.state != MemberState::kRecovering) return;
    if (!hooks_.directories_ready()) return start_timer(directories_timer_, kDirectoriesPollMs);
    lifecycle_.allow_unfencing();
  }

  // Changes that arrive during a publication share the next one.
  void publish(CatalogReplay& state) {
    if (publishing_) return;
    if (!state.has_changes()) return note_applied(state.end_offset());
    WorkBudget& budget = here_.shard.loop().budget();
    if (WorkStep step(budget); !state.prepare_snapshot(step)) return budget.defer(preparation_);
    std::shared_ptr<const CatalogSnapshot> next = state.snapshot();
    newest_ = next;
    check_controllers(state);
    log_broker_changes(*here_.catalog, *next);
    for (const TopicInfo* topic : next->changes_since(here_.catalog.get()).changed) {
      if (here_.config.remote.enabled) break;
      auto problem = find_tiered_replica(*topic, topic->config, here_.config.node_id);
      if (uint64_t suppressed = 0; problem && tiered_errors_.allow(now_ns(), suppressed)) log_error("{}", *problem);
    }
    config_changed_ = next->broker_config() != here_.catalog->broker_config();
    publishing_ = true;
    publication_.start(std::move(next));
  }

  void on_published() {
    hooks_.published();
    publishing_ = false;
    if (stopped()) return;
    const BrokerInfo* own = here_.catalog->find_broker(here_.config.node_id);
    status_.fenced = own == nullptr || own->fenced;
    note_applied(here_.catalog->end_offset());
    failover_.review_soon();
    // A heartbeat reports cordoned directories, precedes the registration of changed listeners, and ends a fencing.
    if (config_changed_ || status_.fenced) lifecycle_.hurry();
    if (status_.state == MemberState::kRecovering && !status_.fenced) {
      status_.state = MemberState::kRunning;
      hooks_.serve();
    }
    if (released_ && status_.fenced) return stop();
    on_metadata();
  }

  void note_applied(int64_t end_offset) {
    if (end_offset >= status_.high_watermark)
      peers_[kCatalogShard].controller_contact().on_applied(observer_.high_watermark_ns());
    if (std::exchange(status_.applied_end, end_offset) == end_offset) return;
    // A broker in a controlled shutdown waits until all others have reported the offset of its new leaders.
    auto is_leaving = [](const auto& entry) { return entry.second.shutting_down && !entry.second.fenced; };
    if (std::ranges::any_of(*here_.catalog->brokers(), is_leaving)) lifecycle_.hurry();
  }

  void on_heartbeat_ended(bool accepted) override { hooks_.heartbeat_ended(accepted); }
  void on_session_timeout(int32_t timeout_ms) override { hooks_.session_timeout(timeout_ms); }

  void on_released() override {
    log_info("The controller has completed the controlled shutdown");
    released_ = true;
    status_.fenced ? stop() : start_timer(leave_timer_, kMaxReleaseLagMs);
  }

  // After a session of silence, a working controller has fenced this broker anyway.
  void on_leave_timeout() {
    if (released_) return stop();
    uint64_t deadline_ns = std::min(leave_by_ns_, status_.last_heartbeat_ns + ns_of_ms(config().session_timeout_ms));
    if (now_ns() < deadline_ns) return here_.shard.loop().timers().start(leave_timer_, deadline_ns);
    log_warn(
        "The controller has not confirmed the controlled shutdown; stopping anyway. Partitions that this broker "
        "still leads get new leaders when its session expires");
    stop();
  }

  void fail(std::string reason) override {
    stop();
    hooks_.failed(std::move(reason));
  }

  void stop() {
    status_.state = MemberState::kStopped;
    leave_by_ns_ = now_ns() + ns_of_ms(kMaxCopyWaitMs);
    here_.shard.loop().timers().cancel(join_timer_);
    here_.shard.loop().timers().cancel(leave_timer_);
    observer_.stop();
    lifecycle_.stop();
    quorum_.stop();
    failover_.stop();
    producer_ids_.stop();
  }

  BrokerShard& here_;
  const Sharded<PeerShard>& peers_;
  ProducerIdBlocks& producer_ids_;
  int64_t previous_epoch_;
  Hooks hooks_;
  MembershipStatus status_;
  PeerAddress controller_;
  ShardProbes probes_{here_, peers_};
  std::shared_ptr<const CatalogSnapshot> newest_;  // Its publication may still be in progress.
  MetadataCopy copy_{here_};
  MetadataObserver observer_{here_, peers_[kCatalogShard], status_, copy_, *this};
  BrokerLifecycle lifecycle_{here_, peers_[kCatalogShard], status_, probes_, *this};
  QuorumWatch quorum_{here_, peers_[kCatalogShard], status_};
  Publication publication_{here_, this, [](void* self, bool) { static_cast<Member*>(self)->on_published(); }};
  FastFailover failover_{here_, peers_[kCatalogShard], status_.controller_id, status_.failover};
  bool loaded_ = false;
  bool publishing_ = false;
  bool released_ = false;
  bool config_changed_ = false;  // The publication in progress changes the broker's configuration.
  uint64_t leave_by_ns_ = 0;
  LogLimiter tiered_errors_;
  DeferredWork preparation_ = DeferredWork::bind<&Member::on_metadata>(this);
  Message join_ = Message::bind<&Member::on_join>(this);
  Timer join_timer_ = Timer::bind<&Member::on_join_timeout>(this);
  Timer directories_timer_ = Timer::bind<&Member::await_directories>(this);
  Timer leave_timer_ = Timer::bind<&Member::on_leave_timeout>(this);
};

}  // namespace

std::unique_ptr<Membership> Membership::create(BrokerShard& here, const Sharded<PeerShard>& peers,
                                               ProducerIdBlocks& producer_ids, int64_t previous_epoch, Hooks hooks) {
  return std::make_unique<Member>(here, peers, producer_ids, previous_epoch, std::move(hooks));
}

}  // namespace pelton::broker
