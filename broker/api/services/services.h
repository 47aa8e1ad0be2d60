// The subsystems of one shard that handlers and monitoring call, as `here.services`. All other code takes what it uses
// as a constructor argument.
//
// ServerShard owns the object and the subsystems. They are used only on their shard's thread.
#pragma once

#include "broker/core/shard/sharded.h"

namespace pelton::storage {
class LogStarts;
}

namespace pelton::broker {

class ConnectionLimits;
class ConnectionSet;
class ControllerClient;
class DirectoryShard;
class DiskSpace;
class FetchSessions;
class FollowerShard;
class IsrShard;
class KeptSpace;
class Listening;
class LogVerifier;
class PeerShard;
class ProblemFinder;
class RecoveryShard;
class ProduceShard;
class TieringShard;
class TlsWatch;
class TroubledReplicas;
struct FetchShard;
struct MembershipStatus;
struct RemoteTier;
namespace coordinator {
class TransactionChannel;
}
namespace group {
class GroupShard;
}
namespace quota {
class QuotaShard;
}
namespace sasl {
class SaslShard;
}
namespace share {
class ShareShard;
class ShareStateChannel;
}  // namespace share
namespace share_group {
class LagReader;
}
namespace share_state {
class ShareStateShard;
}
namespace transaction {
class TransactionShard;
}

// The objects that exist once in the process. Server owns them, and they belong to kCatalogShard.
struct CatalogShardServices {
  storage::LogStarts& log_starts;
  DiskSpace* disk_space;  // It is null in a server without threads, which keeps no disk reserve.
  const LogVerifier& verifier;
  ConnectionLimits& connection_limits;
  TlsWatch& tls_watch;
  Listening& listening;
  const MembershipStatus& membership;  // It never changes on a single node.
};

struct Services {
  sasl::SaslShard& sasl;
  quota::QuotaShard& quotas;
  ConnectionSet& connections;
  ControllerClient& controller;
  PeerShard& peers;          // It is idle on a single node.
  IsrShard& isr;             // It is idle on a single node.
  FollowerShard& followers;  // It is idle on a single node.
  DirectoryShard& directories;
  FetchSessions& sessions;
  ProduceShard& produce;
  group::GroupShard& groups;
  transaction::TransactionShard& transactions;
  coordinator::TransactionChannel& transaction_channel;
  share::ShareShard& shares;
  share_state::ShareStateShard& share_states;
  share::ShareStateChannel& share_state_channel;
  share_group::LagReader& share_lag;
  const Sharded<const FetchShard>& fetch_shards;
  const Sharded<ProduceShard>& produce_shards;
  const Sharded<share::ShareShard>& share_shards;
  TroubledReplicas& troubled_replicas;
  ProblemFinder* problem_finder = nullptr;              // It is null except on kCatalogShard.
  KeptSpace* kept_space = nullptr;                      // It is null except on kCatalogShard.
  const CatalogShardServices* catalog_shard = nullptr;  // It is null on the other shards.
  RecoveryShard* recovery = nullptr;                    // It is null on a single node.
  RemoteTier* remote = nullptr;                         // It is null unless the broker enables tiering.
  TieringShard* tiering = nullptr;                      // It is also null until the partitions are loaded.
};

}  // namespace pelton::broker
