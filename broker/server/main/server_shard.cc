#include "broker/server/main/server_shard.h"

#include <algorithm>

#include "broker/api/dispatch/dispatch.h"
#include "broker/api/services/services.h"
#include "broker/control/forward/forwarder.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/transaction/transaction_shard.h"
#include "broker/core/config/resources.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/replica/directories/directory_shard.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/security/auth/audit_log.h"
#include "broker/security/auth/authorizer.h"
#include "broker/security/quota/quota_shard.h"
#include "broker/security/sasl/sasl_shard.h"
#include "broker/server/main/cluster_transaction_channel.h"
#include "broker/server/main/local_transaction_channel.h"
#include "broker/server/main/transaction_recovery.h"

namespace pelton::broker {
namespace {

std::unique_ptr<FetchSessions> make_fetch_sessions(const BrokerConfig& config, size_t shards) {
  auto sessions = static_cast<size_t>(config.max_fetch_sessions);
  FetchSessions::Bounds share{sessions == 0 ? 0 : std::max<size_t>(sessions / shards, 1),
                              memory_budgets(config, shards).fetch_sessions / shards};
  FetchSessions::Bounds with_migrated{sessions, 2 * share.bytes};
  return std::make_unique<FetchSessions>(share, with_migrated);
}

}  // namespace

template <class Service>
std::unique_ptr<Service> ServerShard::start_in_cluster(Service*& pointer) {
  return config.cluster.enabled ? start(pointer) : nullptr;
}

template <class Service>
std::unique_ptr<Service> ServerShard::start(Service*& pointer) {
  auto service = std::make_unique<Service>(*this);
  pointer = service.get();
  metadata_listeners.push_back(pointer);
  cluster_services.push_back(pointer);
  return service;
}

ServerShard::ServerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
                         const std::vector<std::unique_ptr<BrokerShard>>& peers)
    : BrokerShard(its_shard, its_config, its_log_dirs, peers) {
  shard.loop().set_busy_poll(uint64_t{1000} * static_cast<uint64_t>(config.busy_poll_us));
  audit_ = std::make_unique<AuditLog>(shard.loop());
  audit = audit_.get();
  if (config.authorizer) authorizer_ = std::make_unique<Authorizer>(config);
  authorizer = authorizer_.get();
  sasl_ = std::make_unique<sasl::SaslShard>(*this);
  sasl = sasl_.get();
  metadata_listeners.push_back(sasl);
  peer_shard_ = start_in_cluster(peer_shard);
  ClusterTransactionChannel* cluster_channel = nullptr;
  if (config.cluster.enabled) {
    auto channel = std::make_unique<ClusterTransactionChannel>(*this);
    cluster_channel = channel.get();
    channel_ = std::move(channel);
  } else {
    channel_ = std::make_unique<LocalTransactionChannel>(*this);
  }
  transaction_channel = channel_.get();
  quotas_ = std::make_unique<quota::QuotaShard>(*this);
  quotas = quotas_.get();
  partitions_ = std::make_unique<PartitionSet>(*this);
  partitions = partitions_.get();
  isr_ = start_in_cluster(isr);
  followers_ = start_in_cluster(followers);
  forwarder_ = start_in_cluster(forwarder);
  directories_ = start(directories);
  sessions_ = make_fetch_sessions(config, shard.count());
  sessions = sessions_.get();
  produce_ = std::make_unique<ProduceShard>(*this);
  produce = produce_.get();
  connections_ = std::make_unique<ConnectionSet>(*this, handlers_for(config), *sessions);
  connections = connections_.get();
  groups_ = std::make_unique<group::GroupShard>(*this);
  groups = groups_.get();
  metadata_listeners.push_back(groups);
  transactions_ = std::make_unique<transaction::TransactionShard>(*this);
  transactions = transactions_.get();
  metadata_listeners.push_back(transactions);
  services_ = std::make_unique<Services>(*groups_, *transactions_, *channel_);
  services = services_.get();
  if (cluster_channel != nullptr) {
    // It calls back into the coordinators, so it follows them.
    metadata_listeners.push_back(cluster_channel);
  } else {
    // Recovery needs the state of every coordinator, and a member of a cluster hosts only some of them.
    recovery_ = std::make_unique<TransactionRecovery>(*this);
    metadata_listeners.push_back(recovery_.get());
  }
}

ServerShard::~ServerShard() { channel_->close(); }

}  // namespace pelton::broker
