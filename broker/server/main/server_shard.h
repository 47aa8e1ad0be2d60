// A BrokerShard together with the subsystems that every shard runs. It creates them, connects them and owns them.
//
// The server owns it, and it is used only on its shard's thread.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/server/tiered/tiered_storage.h"

namespace pelton::broker {

class ClusterService;
class FetchSubscriptions;
class KeptSpace;
class LocalLeader;
class LocalTransactionChannel;
class PeerShard;
class ShareStateRouter;
class TransactionRecovery;
namespace share {
class DeadLetterQueue;
class ShareSubscriptions;
}  // namespace share

// The links between the shards of a server. Each ServerShard adds its subsystems, and passes on the parts they need.
struct ShardLinks {
  Sharded<quota::QuotaShard> quotas;
  Sharded<PeerShard> peers;
  Sharded<ConnectionSet> connections;
  Sharded<ControllerClient> controllers;
  Sharded<const FetchShard> fetch;
  Sharded<ProduceShard> produce;
  Sharded<LocalLeader> leaders;
  Sharded<share::ShareShard> shares;
  ThrottleClock leader_clock;
  ThrottleClock follower_clock;
  ThrottleClock move_clock;
  std::shared_ptr<TieredStorage> tiered;  // It is null unless the broker enables tiering.
};

class ServerShard final : public BrokerShard {
 public:
  // `test_channel` is Server::Options::transaction_channel.
  ServerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
              DiskFailureListener& its_disk_failures, const std::vector<std::unique_ptr<BrokerShard>>& peers,
              ShardLinks& links, coordinator::TransactionChannel* test_channel);
  ~ServerShard() override;

  void provide(const CatalogShardServices& shared) { services_->catalog_shard = &shared; }
  // These two do nothing unless the broker enables tiering.
  void start_tiering(const CatalogShardServices& shared);
  void stop_tiering();
  // Releases what this shard pins on others. Call it on all shards before any is destroyed.
  void drop_pins();
  // Returns the services that shutdown has to stop, in the order in which they were started.
  [[nodiscard]] const std::vector<ClusterService*>& cluster_services() const { return cluster_services_; }

 private:
  void create_security(ShardLinks& links);
  void create_replication(ShardLinks& links);
  void create_request_path(ShardLinks& links, coordinator::TransactionChannel& channel);
  void create_share_services(ShardLinks& links);
  void start(ClusterService& service);
  void poll_shortages();
  void relieve_shortages();
  RemoteReader* remote_reader() { return tiered_ ? &tiered_->reader() : nullptr; }

  std::vector<ClusterService*> cluster_services_;
  // These two hold only references, and stay valid while the subsystems are destroyed.
  std::unique_ptr<FetchShard> fetch_;
  std::unique_ptr<Services> services_;
  // Each subsystem may use those declared before it, so they are destroyed from the bottom up.
  std::unique_ptr<AuditLog> audit_;
  std::unique_ptr<Authorizer> authorizer_;
  std::unique_ptr<sasl::SaslShard> sasl_;
  std::unique_ptr<PeerShard> peer_shard_;
  std::unique_ptr<LocalTransactionChannel> channel_;
  std::unique_ptr<ShareStateRouter> share_router_;
  std::unique_ptr<quota::QuotaShard> quotas_;
  std::unique_ptr<PartitionSet> partitions_;
  std::unique_ptr<LocalLeader> local_leader_;
  std::unique_ptr<TieredShard> tiered_;
  std::unique_ptr<IsrShard> isr_;
  std::unique_ptr<FollowerShard> followers_;
  std::unique_ptr<RecoveryShard> replica_recovery_;
  std::unique_ptr<ControllerClient> controller_;
  std::unique_ptr<DirectoryShard> directories_;
  std::unique_ptr<FetchSubscriptions> fetch_subscriptions_;
  std::unique_ptr<share::ShareSubscriptions> share_subscriptions_;
  std::unique_ptr<FetchSessions> sessions_;
  std::unique_ptr<ProduceShard> produce_;
  std::unique_ptr<group::GroupShard> groups_;
  std::unique_ptr<transaction::TransactionShard> transactions_;
  std::unique_ptr<TransactionRecovery> recovery_;
  std::unique_ptr<ConnectionSet> connections_;
  std::unique_ptr<share_state::ShareStateShard> share_states_;
  std::unique_ptr<share_group::LagReader> share_lag_;
  std::unique_ptr<share::DeadLetterQueue> dead_letters_;
  std::unique_ptr<share::ShareShard> shares_;
  std::unique_ptr<TroubledReplicas> troubled_replicas_;
  std::unique_ptr<ProblemFinder> problem_finder_;
  std::unique_ptr<KeptSpace> kept_space_;
  std::set<ShardId> relieving_;  // A call to these shards is in flight.
  Timer shortage_poll_ = Timer::bind<&ServerShard::poll_shortages>(this);
};

}  // namespace pelton::broker
