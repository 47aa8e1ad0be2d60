#include "broker/shard/broker_shard.h"

#include <algorithm>

#include "broker/common/descriptors.h"
#include "broker/fetch/fetch_session.h"
#include "broker/group/group_shard.h"
#include "broker/listener/listening.h"
#include "broker/net/connection_limits.h"
#include "broker/net/connection_set.h"
#include "broker/partition/partition_set.h"
#include "broker/produce/produce_shard.h"

namespace pelton::broker {
namespace {

// Of fetch sessions, in the whole broker: some 300,000 partitions.
constexpr size_t kMaxSessionBytes = size_t{64} << 20;

FetchSessions::Bounds session_share(const BrokerConfig& config, size_t shards) {
  auto sessions = static_cast<size_t>(config.max_fetch_sessions);
  return {sessions == 0 ? 0 : std::max<size_t>(sessions / shards, 1), kMaxSessionBytes / shards};
}

}  // namespace

BrokerShard::BrokerShard(Shard& its_shard, const BrokerConfig& its_config,
                         const storage::LogDirs& its_log_dirs,
                         const std::vector<std::unique_ptr<BrokerShard>>& peers)
    : shard(its_shard),
      config(config_),
      log_dirs(its_log_dirs),
      storage(its_shard, share_descriptors(its_shard.count()).segments),
      notices(its_shard.loop()),
      config_(its_config),
      peers_(peers) {
  partitions = std::make_unique<PartitionSet>(*this);
  FetchSessions::Bounds share = session_share(config, its_shard.count());
  FetchSessions::Bounds with_moved_in{static_cast<size_t>(config.max_fetch_sessions), 2 * share.bytes};
  sessions = std::make_unique<FetchSessions>(share, with_moved_in);
  produce = std::make_unique<ProduceShard>();
  connections = std::make_unique<ConnectionSet>(*this);
  groups = std::make_unique<group::GroupShard>(*this);
  shard.set_context(this);
}

BrokerShard::~BrokerShard() = default;

void BrokerShard::use_catalog(std::shared_ptr<const CatalogSnapshot> newest) {
  bool same = catalog != nullptr && catalog->broker_config() == newest->broker_config();
  if (!same) config_ = *newest->broker_config();
  catalog = std::move(newest);
  kept_metadata.clear();
  if (!same && connection_limits != nullptr) connection_limits->use_config();
  if (!same && listening != nullptr) listening->use_config();
}

}  // namespace pelton::broker
