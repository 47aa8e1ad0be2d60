// SnapshotRecords: the records that make the catalog's state from nothing, in pieces, so that a shard can
// write them between other work.
//
// Made on kCatalogShard. Features and brokers are copied at once. Everything else comes from maps that later
// changes do not affect.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/metadata/snapshot.h"

namespace pelton::broker {

class SnapshotRecords {
 public:
  // `snapshot` is the state's newest one.
  SnapshotRecords(const CatalogReplay& state, std::shared_ptr<const CatalogSnapshot> snapshot);

  // Adds the next records until there are `max_bytes` of them or none is left. False: none was left.
  bool next(MetadataRecords& records, size_t max_bytes);

 private:
  void add_before_topics(const CatalogReplay& state);
  bool next_of_topics(MetadataRecords& records);
  bool next_of_configs(MetadataRecords& records);
  bool next_of_producer_ids(MetadataRecords& records);
  bool next_of_kept(MetadataRecords& records);

  std::shared_ptr<const CatalogSnapshot> snapshot_;
  int16_t partition_version_;
  MetadataRecords before_;  // features, brokers
  size_t before_at_ = 0;
  TopicsByName::Iterator topic_;
  size_t partition_at_ = 0;
  bool topic_begun_ = false;
  ConfigsByResource::Iterator config_;
  int64_t next_producer_id_;  // It is 0 when there is no record left to add.
  KeptRecords::Records kept_;
  KeptRecords::Records::Iterator next_kept_;
};

}  // namespace pelton::broker
