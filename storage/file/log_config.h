// LogConfig: what one partition's log needs of its topic's configuration. Values are checked by the
// broker's config table before they come here.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>

#include "proto/compression/compression.h"

namespace pelton::storage {

inline constexpr int64_t kFlushNever = std::numeric_limits<int64_t>::max();

struct LogConfig {
  int32_t segment_bytes = 1 << 30;          // segment.bytes
  int64_t segment_ms = 604'800'000;         // segment.ms
  int64_t segment_jitter_ms = 0;            // segment.jitter.ms
  int32_t index_interval_bytes = 4096;      // index.interval.bytes
  int32_t segment_index_bytes = 10 << 20;   // segment.index.bytes
  int64_t retention_ms = 604'800'000;       // retention.ms, -1 = no limit
  int64_t retention_bytes = -1;             // retention.bytes, -1 = no limit
  int64_t file_delete_delay_ms = 60'000;    // file.delete.delay.ms
  // 1: a batch is committed when it is on stable storage. Larger: committed when written; synced after
  // that many records (kFlushNever = the kernel decides), as in Apache Kafka.
  int64_t flush_messages = 1;               // flush.messages
  int64_t flush_ms = kFlushNever;           // flush.ms
  int32_t max_message_bytes = 1'048'588;    // max.message.bytes
  bool delete_policy = true;                // cleanup.policy contains delete
  bool compact_policy = false;              // cleanup.policy contains compact
  double min_cleanable_dirty_ratio = 0.5;   // min.cleanable.dirty.ratio
  int64_t min_compaction_lag_ms = 0;        // min.compaction.lag.ms
  int64_t max_compaction_lag_ms = std::numeric_limits<int64_t>::max();  // max.compaction.lag.ms
  int64_t delete_retention_ms = 86'400'000; // delete.retention.ms
  bool log_append_time = false;             // message.timestamp.type=LogAppendTime
  // How far a record's time may lie from the broker's clock: message.timestamp.{before,after}.max.ms
  int64_t timestamp_before_max_ms = std::numeric_limits<int64_t>::max();
  int64_t timestamp_after_max_ms = 3'600'000;
  // compression.type: what the log holds; nullopt = as the producer sent it ("producer").
  std::optional<proto::Codec> compression;
  int32_t compression_gzip_level = -1;      // compression.gzip.level, -1 = the library's own
  int32_t compression_lz4_level = 9;        // compression.lz4.level
  int32_t compression_zstd_level = 3;       // compression.zstd.level
  int32_t max_decompressed_message_bytes = 2'147'483'639;  // max.decompressed.message.bytes
  int64_t producer_id_expiration_ms = 86'400'000;
  uint64_t resume_point_bytes = uint64_t{16} << 20;  // This is the distance between resume points. No key sets it.
  bool replicated = false;  // The broker is a member of a cluster, so other replicas may hold this log.

  bool remote_system = false;             // The broker has remote.log.storage.system.enable.
  bool remote_topic = false;              // remote.storage.enable, whether or not this broker can act on it
  bool remote_storage = false;            // remote.storage.enable, with remote_system and without compaction
  bool remote_copy_disabled = false;      // remote.log.copy.disable
  bool remote_delete_on_disable = false;  // remote.log.delete.on.disable
  // With remote_storage, the values that refer to another key (-2 for retention, -1 for lag) are already replaced by
  // that key's value, and a negative value is a limit that is never reached.
  int64_t local_retention_ms = -2;        // local.retention.ms
  int64_t local_retention_bytes = -2;     // local.retention.bytes
  int64_t remote_copy_lag_ms = 0;         // remote.copy.lag.ms
  int64_t remote_copy_lag_bytes = -1;     // remote.copy.lag.bytes

  bool synced() const { return flush_messages == 1; }
  friend bool operator==(const LogConfig&, const LogConfig&) = default;
};

}  // namespace pelton::storage
