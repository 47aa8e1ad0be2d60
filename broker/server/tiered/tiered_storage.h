// Creates and connects the parts of tiered storage. A broker that does not enable tiering has none of them.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_tier.h"

namespace pelton::storage {
class LogStarts;
}

namespace pelton::broker {

class ControllerClient;
class LocalLeader;
class PeerShard;
class RemoteReader;
class TieringShard;
class TopicRemoteMetadata;
struct MembershipStatus;
// This is what the shards of a server share. It must outlive them.
struct TieredStorage;

using ObjectStoreFactory = std::function<std::unique_ptr<storage::ObjectStore>(Shard&)>;

// Opens the configured store unless there is a factory. The error is one sentence for the user.
Result<std::shared_ptr<TieredStorage>, std::string> open_tiered_storage(const RemoteConfig& config, size_t shards,
                                                                        ObjectStoreFactory make_store);

// It must be destroyed after the users of tier() and reader(), and before the shard's partitions and peers.
class TieredShard {
 public:
  TieredShard(BrokerShard& here, PeerShard& peers, const Sharded<ControllerClient>& controllers,
              const Sharded<LocalLeader>& leaders, TieredStorage& shared);
  ~TieredShard();

  // Starts the background work once the partitions are loaded. Both arguments belong to kCatalogShard.
  void start(storage::LogStarts& log_starts, const MembershipStatus& membership);
  void stop();

  RemoteTier& tier() { return *tier_; }
  RemoteReader& reader() { return *reader_; }
  // It is null before start().
  TieringShard* tiering() { return tiering_.get(); }

 private:
  void observe_membership();

  BrokerShard& here_;
  TieredStorage& shared_;
  const MembershipStatus* membership_ = nullptr;
  RemoteHealth health_;
  std::optional<RemoteTier> tier_;
  std::unique_ptr<RemoteReader> reader_;
  std::unique_ptr<TieringShard> tiering_;
  // These two are destroyed first, because their pending callbacks refer to the parts above.
  std::unique_ptr<TopicRemoteMetadata> metadata_;
  std::unique_ptr<storage::ObjectStore> store_;
  Timer observe_ = Timer::bind<&TieredShard::observe_membership>(this);
};

}  // namespace pelton::broker
