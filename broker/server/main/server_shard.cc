#include "broker/server/main/server_shard.h"

#include <algorithm>

#include "broker/api/dispatch/dispatch.h"
#include "broker/api/problems/kept_space.h"
#include "broker/api/problems/problem_finder.h"
#include "broker/api/problems/troubled_replicas.h"
#include "broker/api/services/services.h"
#include "broker/api/share_group/lag_reader.h"
#include "broker/control/local/local_controller.h"
#include "broker/control/remote/remote_controller.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/runtime/coordinator_lookup.h"
#include "broker/coordinator/share_state/share_state_shard.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/metadata/well_known.h"
#include "broker/data/dead_letter/dead_letter_queue.h"
#include "broker/data/fetch/delayed_fetch.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/data/partition_client/local_leader.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/data/share/share_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/recovery/intact_query.h"
#include "broker/replica/recovery/recovery_shard.h"
#include "broker/security/auth/audit_log.h"
#include "broker/security/auth/authorizer.h"
#include "broker/security/quota/quota_shard.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/server/main/cluster_transaction_channel.h"
#include "broker/server/main/local_transaction_channel.h"
#include "broker/server/main/share_state_router.h"
#include "broker/server/main/transaction_recovery.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kShortagePollNs = 2'000'000'000;

void connect_budgets(ConnectionSet& connections, SharedBudgets& budgets, Loop& loop) {
  connections.receive_pool().use_permits(budgets.frame_permits, loop);
  connections.receive_pool().draw_from(budgets.receive_buffers);
  connections.send_options().buffers->draw_from(budgets.read_buffers);
  connections.memory().draw_from(budgets.request_memory);
  connections.large_answers().draw_from(budgets.large_responses);
}

bool poll_scarcity(SharedBudgets& budgets, uint64_t now_ns) {
  bool scarce = budgets.frame_permits.is_contended(now_ns);
  for (SharedBudget* budget : {&budgets.read_buffers, &budgets.request_memory, &budgets.groups, &budgets.session_slots,
                               &budgets.session_bytes}) {
    scarce = budget->poll_scarcity() || scarce;
  }
  return scarce;
}

// A shard that returns a loan wakes nobody, and this shard's own memory may be held by clients that do not read.
void wake_budget_waiters(ConnectionSet& connections) {
  connections.send_options().buffers->wake_if_limit_grew();
  size_t nothing = 0;
  connections.memory().charge(nothing, 0);
}

int32_t find_transaction_coordinator(const CatalogSnapshot& catalog, std::string_view transactional_id) {
  auto place = coordinator::place_of(catalog, kTransactionsTopic, transactional_id);
  return place ? place->partition : -1;
}

}  // namespace

ServerShard::ServerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
                         DiskFailureListener& its_disk_failures, const std::vector<std::unique_ptr<BrokerShard>>& peers,
                         ShardLinks& links, coordinator::TransactionChannel* test_channel)
    : BrokerShard(its_shard, its_config, its_log_dirs, its_disk_failures, peers) {
  constexpr uint64_t kFlushIntervalNs = 200'000;
  shard.loop().set_flush_interval(kFlushIntervalNs);
  shard.loop().set_busy_poll(uint64_t{1000} * static_cast<uint64_t>(config.busy_poll_us));
  create_security(links);
  create_replication(links);
  if (config.cluster.enabled) {
    auto channel = std::make_unique<ClusterTransactionChannel>(*this, *peer_shard_);
    create_request_path(links, *channel);
    // It calls back into the coordinators, so it follows them.
    metadata_listeners.push_back(channel.get());
    channel_ = std::move(channel);
  } else {
    channel_ = std::make_unique<LocalTransactionChannel>(*this);
    create_request_path(links, test_channel != nullptr ? *test_channel : *channel_);
    // Recovery needs the state of every coordinator, and a member of a cluster hosts only some of them.
    recovery_ = std::make_unique<TransactionRecovery>(*this);
    metadata_listeners.push_back(recovery_.get());
  }
  // Under a memory limit, even a few shards can compete for a frame permit.
  const bool shares_budgets = shard.count() > kMaxEqualShares || config.memory_bytes >= 0;
  if (shares_budgets && shard.id() == kCatalogShard) start_timer(shortage_poll_, kShortagePollNs);
}

// One shard polls for all, so that the others sleep while the budgets are ample.
void ServerShard::poll_shortages() {
  if (stopping) return;
  start_timer(shortage_poll_, kShortagePollNs);
  if (!poll_scarcity(*budgets, shard.loop().now_ns())) return;
  for (ShardId id = 0; id < shard.count(); ++id) {
    if (!relieving_.insert(id).second) continue;
    calls.post(
        id, [](BrokerShard& there) { static_cast<ServerShard&>(there).relieve_shortages(); },
        [this, id] { relieving_.erase(id); });
  }
}

// Unused groups and stale fetch sessions stay until their memory is needed, which may happen on another shard.
void ServerShard::relieve_shortages() {
  if (stopping) return;
  wake_budget_waiters(*connections_);
  if (connections_->receive_pool().holds_contended_permit()) connections_->memory_shedding().on_shortage();
  groups_->return_borrowed_memory();
  sessions_->return_borrowed(shard.loop().now_ns());
}

void ServerShard::create_security(ShardLinks& links) {
  audit_ = std::make_unique<AuditLog>(shard.loop());
  audit = audit_.get();
  if (config.authorizer) authorizer_ = std::make_unique<Authorizer>(config);
  authorizer = authorizer_.get();
  sasl_ = std::make_unique<sasl::SaslShard>(*this);
  metadata_listeners.push_back(sasl_.get());
  quotas_ = std::make_unique<quota::QuotaShard>(*this, links.quotas);
  links.quotas.add(*quotas_);
}

void ServerShard::create_replication(ShardLinks& links) {
  using Kind = ReplicationThrottle::Kind;
  peer_shard_ = std::make_unique<PeerShard>(*this, links.peers, *sasl_);
  links.peers.add(*peer_shard_);
  partitions_ = std::make_unique<PartitionSet>(*this);
  partitions = partitions_.get();
  local_leader_ = std::make_unique<LocalLeader>(*this);
  links.leaders.add(*local_leader_);
  isr_ = std::make_unique<IsrShard>(*this, *peer_shard_, ReplicationThrottle(*this, Kind::kLeader, links.leader_clock),
                                    make_intact_query(*this, *peer_shard_));
  followers_ = std::make_unique<FollowerShard>(*this, *peer_shard_,
                                               ReplicationThrottle(*this, Kind::kFollower, links.follower_clock));
  if (links.tiered) {
    tiered_ = std::make_unique<TieredShard>(*this, *peer_shard_, links.controllers, links.leaders, *links.tiered);
    followers_->set_remote(&tiered_->tier());
  }
  if (config.cluster.enabled) {
    auto remote = std::make_unique<RemoteController>(*this, *peer_shard_);
    start(*peer_shard_);
    start(*isr_);
    start(*followers_);
    replica_recovery_ =
        std::make_unique<RecoveryShard>(*this, *peer_shard_, *followers_, *isr_, tiered_ ? &tiered_->tier() : nullptr);
    start(*replica_recovery_);
    start(remote->forwarder());
    controller_ = std::move(remote);
  } else {
    controller_ = std::make_unique<LocalController>(*this);
  }
  links.controllers.add(*controller_);
  directories_ = std::make_unique<DirectoryShard>(*this, *peer_shard_, *controller_, *followers_, links.move_clock);
  start(*directories_);
}

void ServerShard::create_request_path(ShardLinks& links, coordinator::TransactionChannel& channel) {
  fetch_subscriptions_ = std::make_unique<FetchSubscriptions>(*this, budgets->subscriptions, links.fetch);
  sessions_ = std::make_unique<FetchSessions>(*budgets, static_cast<size_t>(config.max_fetch_sessions), shard.count(),
                                              &shard.loop());
  produce_ = std::make_unique<ProduceShard>(*this, links.connections, channel, &find_transaction_coordinator);
  links.produce.add(*produce_);
  connections_ = std::make_unique<ConnectionSet>(*this, links.connections, *sasl_, *quotas_, &find_handler, *sessions_);
  connect_budgets(*connections_, *budgets, shard.loop());
  links.connections.add(*connections_);
  fetch_ = std::make_unique<FetchShard>(*sessions_, *fetch_subscriptions_, *isr_, connections_->send_options(),
                                        remote_reader());
  links.fetch.add(*fetch_);
  create_share_services(links);
  groups_ = std::make_unique<group::GroupShard>(*this, *share_router_);
  metadata_listeners.push_back(groups_.get());
  transactions_ = std::make_unique<transaction::TransactionShard>(*this, channel);
  metadata_listeners.push_back(transactions_.get());
  troubled_replicas_ = std::make_unique<TroubledReplicas>(*this);
  metadata_listeners.push_back(troubled_replicas_.get());
  if (shard.id() == kCatalogShard) problem_finder_ = std::make_unique<ProblemFinder>(*this);
  if (shard.id() == kCatalogShard) kept_space_ = std::make_unique<KeptSpace>(*this);
  services_ = std::make_unique<Services>(*sasl_, *quotas_, *connections_, *controller_, *peer_shard_, *isr_,
                                         *followers_, *directories_, *sessions_, *produce_, *groups_, *transactions_,
                                         channel, *shares_, *share_states_, *share_router_, *share_lag_, links.fetch,
                                         links.produce, links.shares, *troubled_replicas_, problem_finder_.get());
  services_->kept_space = kept_space_.get();
  if (tiered_) services_->remote = &tiered_->tier();
  services_->recovery = replica_recovery_.get();
  services = services_.get();
}

void ServerShard::create_share_services(ShardLinks& links) {
  share_router_ = std::make_unique<ShareStateRouter>(*this, *peer_shard_);
  share_states_ = std::make_unique<share_state::ShareStateShard>(*this);
  metadata_listeners.push_back(share_states_.get());
  share_lag_ = std::make_unique<share_group::LagReader>(*this, *share_router_, *peer_shard_, links.leaders);
  dead_letters_ =
      std::make_unique<share::DeadLetterQueue>(*this, *controller_, *peer_shard_, links.leaders, remote_reader());
  share_subscriptions_ = std::make_unique<share::ShareSubscriptions>(*this, budgets->subscriptions);
  shares_ = std::make_unique<share::ShareShard>(*this, links.shares, *share_router_, *dead_letters_, *produce_,
                                                *share_subscriptions_, connections_->send_options(), remote_reader());
  links.shares.add(*shares_);
  metadata_listeners.push_back(shares_.get());
}

void ServerShard::start(ClusterService& service) {
  metadata_listeners.push_back(&service);
  cluster_services_.push_back(&service);
  service.start();
}

void ServerShard::start_tiering(const CatalogShardServices& shared) {
  if (!tiered_) return;
  tiered_->start(shared.log_starts, shared.membership);
  services_->tiering = tiered_->tiering();
}

void ServerShard::stop_tiering() {
  if (tiered_) tiered_->stop();
}

void ServerShard::drop_pins() { fetch_subscriptions_->drop_pins(); }

ServerShard::~ServerShard() { calls.close(); }

}  // namespace pelton::broker
