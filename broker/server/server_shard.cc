#include "broker/server/server_shard.h"

#include <algorithm>

#include "broker/fetch/fetch_session.h"
#include "broker/group/group_shard.h"
#include "broker/handlers/dispatch.h"
#include "broker/net/connection_set.h"
#include "broker/partition/partition_set.h"
#include "broker/produce/produce_shard.h"

namespace pelton::broker {
namespace {

// The fetch sessions of the whole broker may use this much memory, which holds about 300,000 partitions.
constexpr size_t kMaxSessionBytes = size_t{64} << 20;

std::unique_ptr<FetchSessions> make_fetch_sessions(const BrokerConfig& config, size_t shards) {
  auto sessions = static_cast<size_t>(config.max_fetch_sessions);
  FetchSessions::Bounds share{sessions == 0 ? 0 : std::max<size_t>(sessions / shards, 1), kMaxSessionBytes / shards};
  FetchSessions::Bounds with_migrated{sessions, 2 * share.bytes};
  return std::make_unique<FetchSessions>(share, with_migrated);
}

}  // namespace

ServerShard::ServerShard(Shard& its_shard, const BrokerConfig& its_config, const storage::LogDirs& its_log_dirs,
                         const std::vector<std::unique_ptr<BrokerShard>>& peers)
    : BrokerShard(its_shard, its_config, its_log_dirs, peers) {
  partitions_ = std::make_unique<PartitionSet>(*this);
  partitions = partitions_.get();
  sessions_ = make_fetch_sessions(config, shard.count());
  sessions = sessions_.get();
  produce_ = std::make_unique<ProduceShard>();
  produce = produce_.get();
  connections_ = std::make_unique<ConnectionSet>(*this, &find_handler, *sessions);
  connections = connections_.get();
  groups_ = std::make_unique<group::GroupShard>(*this);
  groups = groups_.get();
  metadata_listeners.push_back(groups);
}

ServerShard::~ServerShard() = default;

}  // namespace pelton::broker
