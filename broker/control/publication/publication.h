// Publication: brings one snapshot to every shard. First each shard creates the partitions that are new to
// it, then each takes the snapshot over: a client that sees a topic can use it through every shard.
//
// Owner shard: kCatalogShard (the writer). Lifetime: outlives the shards' loops.
#pragma once

#include <memory>

#include "broker/control/publication/retired_catalogs.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class Publication {
 public:
  // failed: a shard could not create a partition; the snapshot is shown all the same.
  using Done = void (*)(void* owner, bool failed);

  Publication(BrokerShard& here, void* owner, Done done);
  // One at a time. Calls done when every shard shows the snapshot, in a later turn.
  void start(std::shared_ptr<const CatalogSnapshot> snapshot);

 private:
  void show(const std::shared_ptr<const CatalogSnapshot>& snapshot, bool failed);

  BrokerShard& here_;
  void* owner_;
  Done done_;
  RetiredCatalogs retired_{here_};
};

}  // namespace pelton::broker
