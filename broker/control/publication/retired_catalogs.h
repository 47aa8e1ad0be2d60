// RetiredCatalogs frees large catalog snapshots on a file thread, so that no shard does it by dropping a reference.
//
// It keeps each replaced snapshot until nothing else refers to it. A small snapshot is not worth that, and is dropped.
// It belongs to kCatalogShard.
#pragma once

#include <memory>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

class RetiredCatalogs {
 public:
  explicit RetiredCatalogs(BrokerShard& here) : here_(here) {}

  // Call it before the shards replace the snapshot.
  void add(std::shared_ptr<const CatalogSnapshot> snapshot);
  // Frees the snapshots that are no longer used, and repeats that every second while others remain.
  void release_unused();

 private:
  BrokerShard& here_;
  std::vector<std::shared_ptr<const CatalogSnapshot>> retired_;
  Timer timer_ = Timer::bind<&RetiredCatalogs::release_unused>(this);
};

}  // namespace pelton::broker
