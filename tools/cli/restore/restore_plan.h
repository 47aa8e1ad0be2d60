// RestorePlan is the state of a restored node, as it follows from a backup and the segments in the object store.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "broker/core/metadata/snapshot.h"
#include "storage/remote/backup_format.h"
#include "tools/cli/restore/restore_bucket.h"

namespace pelton::cli::logs {

struct RestoredPartition {
  storage::BackupPartition before;
  SegmentChain chain;
  int64_t start_offset = 0;
  int64_t end_offset = 0;
  int32_t leader_epoch = 0;
};

struct RestorePlan {
  storage::Backup backup;  // Its committed offsets are those of the restored node.
  std::shared_ptr<const broker::CatalogSnapshot> catalog;
  std::map<PartitionKey, RestoredPartition> partitions;  // It has every partition of the catalog.
  std::vector<const ListedPartition*> skipped;           // The backup has no place for their segments.
  int64_t moved_offsets = 0;
  int64_t next_producer_id = 0;
  int64_t now_ms = 0;
};

// Returns whether the broker stores its own state in the topic. Such a topic is written again from offset 0.
bool holds_broker_state(const broker::TopicInfo& topic);

// The plan refers to the bucket and to the bytes of the backup.
Outcome<RestorePlan> plan_restore(RestoreBucket& bucket, storage::Backup backup, const broker::BrokerConfig& config);

}  // namespace pelton::cli::logs
