// The broker's settings for tiered storage. The settings of a topic are in storage::LogConfig.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>

namespace pelton::storage {
struct StoreSettings;
}

namespace pelton::broker {

struct RemoteConfig {
  static constexpr int64_t kUnthrottled = std::numeric_limits<int64_t>::max();

  bool enabled = false;  // remote.log.storage.system.enable. If it is false, no other field applies.
  std::shared_ptr<const storage::StoreSettings> store;  // rsm.config.storage.*
  std::string key_prefix;                               // rsm.config.key.prefix. The store does not add it to keys.
  int32_t chunk_bytes = 4 << 20;                        // rsm.config.chunk.size

  // These keys start with "rlmm.config.remote.log.metadata.topic.". A single node has 1 replica and a minimum ISR of 1.
  int32_t metadata_partitions = 50;         // num.partitions
  int32_t metadata_replication_factor = 3;  // replication.factor
  int32_t metadata_min_isr = 2;             // min.isr
  int64_t metadata_retention_ms = -1;       // retention.ms

  // These keys start with "remote.log.manager.". The limits apply to the whole broker and can change at run time.
  int64_t task_interval_ms = 30'000;              // task.interval.ms
  int64_t retry_backoff_ms = 500;                 // task.retry.backoff.ms
  int64_t retry_backoff_max_ms = 30'000;          // task.retry.backoff.max.ms
  int32_t max_copies = 10;                        // copier.thread.pool.size
  int32_t max_deletions = 10;                     // expiration.thread.pool.size
  int64_t copy_bytes_per_second = kUnthrottled;   // copy.max.bytes.per.second
  int64_t fetch_bytes_per_second = kUnthrottled;  // fetch.max.bytes.per.second

  // These can change at run time.
  int32_t max_downloads = 10;                      // remote.log.reader.threads
  int32_t fetch_max_wait_ms = 500;                 // remote.fetch.max.wait.ms
  int64_t list_offsets_timeout_ms = 30'000;        // remote.list.offsets.request.timeout.ms
  bool follower_fetch_last_tiered_offset = false;  // follower.fetch.last.tiered.offset.enable

  int64_t cache_bytes = 1 << 30;        // pelton.remote.cache.bytes, for all shards together
  std::string cache_dir;                // pelton.remote.cache.dir. If it is empty, a log directory holds the cache.
  bool backup_enabled = false;          // pelton.remote.backup.enable
  int64_t backup_interval_ms = 60'000;  // pelton.remote.backup.interval.ms
};

}  // namespace pelton::broker
