// A BrokerShard together with the subsystems that every shard runs. It creates them, connects them and owns them.
//
// The server owns it, and it is used only on its shard's thread.
#pragma once

#include <memory>
#include <vector>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class LocalTransactionChannel;
class TransactionRecovery;

class ServerShard final : public BrokerShard {
 public:
  ServerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
              const std::vector<std::unique_ptr<BrokerShard>>& peers);
  ~ServerShard() override;

 private:
  template <class Service>
  std::unique_ptr<Service> start(Service*& pointer);
  // Does nothing on a single node.
  template <class Service>
  std::unique_ptr<Service> start_in_cluster(Service*& pointer);

  // Each subsystem may use those declared before it, so they are destroyed from the bottom up.
  std::unique_ptr<AuditLog> audit_;
  std::unique_ptr<Authorizer> authorizer_;
  std::unique_ptr<sasl::SaslShard> sasl_;
  std::unique_ptr<PeerShard> peer_shard_;
  std::unique_ptr<LocalTransactionChannel> channel_;
  std::unique_ptr<quota::QuotaShard> quotas_;
  std::unique_ptr<PartitionSet> partitions_;
  std::unique_ptr<IsrShard> isr_;
  std::unique_ptr<FollowerShard> followers_;
  std::unique_ptr<Forwarder> forwarder_;
  std::unique_ptr<DirectoryShard> directories_;
  std::unique_ptr<FetchSessions> sessions_;
  std::unique_ptr<ProduceShard> produce_;
  std::unique_ptr<group::GroupShard> groups_;
  std::unique_ptr<transaction::TransactionShard> transactions_;
  std::unique_ptr<TransactionRecovery> recovery_;
  std::unique_ptr<ConnectionSet> connections_;
  std::unique_ptr<Services> services_;
};

}  // namespace pelton::broker
