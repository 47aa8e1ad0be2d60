#include "broker/server/tiered/tiered_storage.h"

#include <atomic>
#include <utility>

#include "broker/control/cluster/membership_status.h"
#include "broker/core/common/descriptors.h"
#include "broker/data/remote_metadata/topic_remote_metadata.h"
#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote/remote_quota.h"
#include "broker/replica/remote/store_access.h"
#include "broker/replica/remote_cache/remote_reader.h"
#include "broker/replica/tiering/tiering_shard.h"
#include "broker/server/backup/guarded_store.h"
#include "reactor/base/duration.h"
#include "storage/object/open_store.h"

namespace pelton::broker {

struct TieredStorage {
  explicit TieredStorage(size_t shards) : budgets(shards, share_descriptors(shards).remote_cache) {}

  std::unique_ptr<storage::StoreBackend> backend;  // It is null if there is a factory.
  ObjectStoreFactory make_store;
  RemoteQuotas quotas;
  RemoteBudgets budgets;
  StoreAccess access;
  std::atomic<uint64_t> in_contact_until_ns{UINT64_MAX};
  CatalogFreshness freshness;
  std::atomic<bool> updating_snapshot{false};
};

Result<std::shared_ptr<TieredStorage>, std::string> open_tiered_storage(const RemoteConfig& config, size_t shards,
                                                                        ObjectStoreFactory make_store) {
  auto shared = std::make_shared<TieredStorage>(shards);
  shared->make_store = std::move(make_store);
  if (shared->make_store) return shared;
  auto backend = storage::open_store(*config.store);
  if (!backend) return std::unexpected(backend.error());
  shared->backend = std::move(*backend);
  return shared;
}

TieredShard::TieredShard(BrokerShard& here, PeerShard& peers, const Sharded<ControllerClient>& controllers,
                         const Sharded<LocalLeader>& leaders, TieredStorage& shared)
    : here_(here),
      shared_(shared),
      health_(here.shard.loop(), shared.in_contact_until_ns, ns_of_ms(here.config.cluster.session_timeout_ms)),
      metadata_(std::make_unique<TopicRemoteMetadata>(here, peers, controllers, leaders, health_, shared.freshness,
                                                      shared.updating_snapshot)),
      store_(shared.backend ? shared.backend->for_shard(here.shard) : shared.make_store(here.shard)) {
  here.metadata_listeners.push_back(metadata_.get());
  if (!here.config.cluster.enabled) store_ = guard_store(here, shared.access, std::move(store_));
  tier_.emplace(*store_, *metadata_, health_, shared.quotas, shared.budgets, shared.access,
                here.config.remote.key_prefix);
  reader_ = std::make_unique<RemoteReader>(here, *tier_);
}

TieredShard::~TieredShard() { stop(); }

void TieredShard::start(storage::LogStarts& log_starts, const MembershipStatus& membership) {
  membership_ = &membership;
  const bool in_cluster = here_.config.cluster.enabled;
  auto lease = [&membership, in_cluster, session_ns = ns_of_ms(here_.config.cluster.session_timeout_ms)]() -> uint64_t {
    if (!in_cluster) return UINT64_MAX;
    if (membership.applied_end < membership.high_watermark) return 0;
    return membership.state == MemberState::kRunning && !membership.fenced ? membership.last_fetch_ns + session_ns : 0;
  };
  tiering_ = std::make_unique<TieringShard>(here_, *tier_, log_starts, lease);
  tiering_->start();
  if (in_cluster && here_.shard.id() == kCatalogShard) observe_membership();
}

void TieredShard::stop() {
  if (tiering_) tiering_->stop();
}

void TieredShard::observe_membership() {
  constexpr int64_t kIntervalMs = 500;
  here_.start_timer(observe_, ns_of_ms(kIntervalMs));
  shared_.in_contact_until_ns = membership_->last_fetch_ns + ns_of_ms(here_.config.cluster.session_timeout_ms);
  // A catalog that has skipped a record may lack a topic for good.
  if (membership_->skipped_records > 0) return;
  shared_.freshness.observe(membership_->high_watermark, membership_->applied_end);
}

}  // namespace pelton::broker
