// Broker keys: logs and topics.
#include "broker/core/config/key_tables.h"
#include "broker/core/config/topic_keys.h"

namespace pelton::broker {
namespace {

using namespace key_words;

constexpr int64_t kMinute = 60'000, kHour = 3'600'000;

void cleanup_policy(BrokerConfig& config, const ConfigValue& value) {
  config.log_defaults.delete_policy = std::ranges::count(value.list, "delete") > 0;
  config.log_defaults.compact_policy = std::ranges::count(value.list, "compact") > 0;
}
void timestamp_type(BrokerConfig& config, const ConfigValue& value) {
  config.log_defaults.log_append_time = value.text == "LogAppendTime";
}
void cordons(BrokerConfig& config, const ConfigValue& value) { config.cordons = Cordons(value.text); }

void compression_type(BrokerConfig& config, const ConfigValue& value) {
  set_compression_type(config.log_defaults, value);
}
void cleaner_rate(BrokerConfig& config, const ConfigValue& value) { config.log_cleaner_bytes_per_second = value.real; }
// Values are applied in the order of their keys, so this runs after log.cleaner.enable.
void cleaner_threads(BrokerConfig& config, const ConfigValue& value) {
  config.log_cleaner_threads = static_cast<int32_t>(value.number);
  if (value.number == 0) config.log_cleaner_enable = false;
}
void cleanable_ratio(BrokerConfig& config, const ConfigValue& value) {
  config.log_defaults.min_cleanable_dirty_ratio = value.real;
}

constexpr BrokerKey kLogTable[] = {
    acts("auto.create.topics.enable", any(kBoolean), "true", kHigh, kReadOnly,
         "Whether a topic is created automatically when a client requests its metadata by name.",
         flag<&B::auto_create_topics>),
    acts("compression.gzip.level", checked(kInt, kGzipLevelForm, check_gzip_level), "-1", kMedium,
         kClusterWide, "Default for the topic key compression.gzip.level.",
         log_number<&LogConfig::compression_gzip_level>),
    acts("compression.lz4.level", between(kInt, 1, 17), "9", kMedium, kClusterWide,
         "Default for the topic key compression.lz4.level.",
         log_number<&LogConfig::compression_lz4_level>),
    acts("compression.type", one_of(kString, "uncompressed,zstd,lz4,snappy,gzip,producer"), "producer",
         kHigh, kClusterWide, "Default for the topic key compression.type.", compression_type),
    acts("compression.zstd.level", between(kInt, -131'072, 22), "3", kMedium, kClusterWide,
         "Default for the topic key compression.zstd.level.",
         log_number<&LogConfig::compression_zstd_level>),
    acts("cordoned.log.dirs", any(kList), "", kMedium, kPerBroker,
         "Directories in log.dirs that receive no new partitions; * means all of them.", cordons),
    idle(kPlugins, "create.topic.policy.class.name", any(kClass), kNull, kLow, kReadOnly),
    acts("delete.topic.enable", any(kBoolean), "true", kHigh, kReadOnly, "Whether topics can be deleted.",
         flag<&B::delete_topic_enable>),
    acts("log.cleaner.backoff.ms", at_least(kLong, 0), "15000", kMedium, kClusterWide,
         "Interval between checks for logs to compact.",
         number<&B::log_cleaner_backoff_ms>),
    acts("log.cleaner.dedupe.buffer.size", any(kLong), "134217728", kMedium, kClusterWide,
         "Maximum memory for record keys in all compaction threads together. A log with more keys is compacted in "
         "several passes.",
         number<&B::log_cleaner_dedupe_bytes>),
    acts("log.cleaner.delete.retention.ms", at_least(kLong, 0), "86400000", kMedium, kClusterWide,
         "Default for the topic key delete.retention.ms.",
         log_number<&LogConfig::delete_retention_ms>),
    acts("log.cleaner.enable", any(kBoolean), "true", kMedium, kReadOnly,
         "Whether topics with cleanup.policy=compact are compacted.",
         flag<&B::log_cleaner_enable>),
    idle(kCleanerBuffers, "log.cleaner.io.buffer.load.factor", any(kDouble), "0.9", kMedium, kClusterWide),
    idle(kCleanerBuffers, "log.cleaner.io.buffer.size", at_least(kInt, 0), "524288", kMedium, kClusterWide),
    acts("log.cleaner.io.max.bytes.per.second", any(kDouble), "1.7976931348623157E308", kMedium, kClusterWide,
         "Maximum bytes per second that all compaction threads together read and write.", cleaner_rate),
    acts("log.cleaner.max.compaction.lag.ms", at_least(kLong, 1), kForever, kMedium, kClusterWide,
         "Default for the topic key max.compaction.lag.ms.",
         log_number<&LogConfig::max_compaction_lag_ms>),
    acts("log.cleaner.min.cleanable.ratio", between(kDouble, 0, 1), "0.5", kMedium, kClusterWide,
         "Default for the topic key min.cleanable.dirty.ratio.", cleanable_ratio),
    acts("log.cleaner.min.compaction.lag.ms", at_least(kLong, 0), "0", kMedium, kClusterWide,
         "Default for the topic key min.compaction.lag.ms.",
         log_number<&LogConfig::min_compaction_lag_ms>),
    acts("log.cleaner.threads", at_least(kInt, 0), "1", kMedium, kClusterWide,
         "Logs that are compacted at the same time. If it is not set, 1 for every 4 shards, from 1 to 4. The broker "
         "uses at most 16 or 1 per shard, whichever is more, and 1 per 256 MiB of memory. 0 disables compaction, and "
         "cannot be set dynamically.",
         cleaner_threads),
    acts("log.cleanup.policy", one_of(kList, "compact,delete"), "delete", kMedium, kClusterWide,
         "Default for the topic key cleanup.policy.",
         cleanup_policy),
    acts("log.dir", not_empty(kList), "pelton-data", kHigh, kReadOnly, "Log directories, if log.dirs is not set."),
    in_cluster(acts(
        "log.dir.failure.timeout.ms", at_least(kLong, 1), "30000", kLow, kReadOnly,
        "Time after which a broker that could not report a failed log directory to the controller exits.",
        cluster_number<&ClusterConfig::log_dir_failure_timeout_ms>)),
    acts("log.dirs", not_empty(kList), kNull, kHigh, kReadOnly,
         "Log directories; overrides log.dir. A new partition goes to the directory with the fewest partitions."),
    acts("log.flush.interval.messages", at_least(kLong, 1), "1", kHigh, kClusterWide,
         "Default for the topic key flush.messages. 1: a record is acknowledged (acks=all) once it is on stable "
         "storage. Larger: it is acknowledged from the page cache, and the log is synced after this many records. "
         "9223372036854775807 (Apache Kafka's default): data reaches the disk by kernel writeback or when a segment is "
         "full.",
         log_number<&LogConfig::flush_messages>),
    acts("log.flush.interval.ms", any(kLong), kNull, kHigh, kClusterWide,
         "Maximum time a record stays unsynced.",
         log_number<&LogConfig::flush_ms>),
    acts("log.flush.offset.checkpoint.interval.ms", at_least(kInt, 0), "60000", kHigh, kReadOnly,
         "Interval between writes of the recovery point checkpoint.",
         number<&B::flush_offset_checkpoint_interval_ms>),
    acts("log.flush.scheduler.interval.ms", any(kLong), kForever, kHigh, kReadOnly,
         "Maximum time a record stays unsynced, if log.flush.interval.ms is not set.",
         log_number<&LogConfig::flush_ms>),
    acts("log.flush.start.offset.checkpoint.interval.ms", at_least(kInt, 0), "60000", kHigh, kReadOnly,
         "Maximum interval between writes of the log start offset checkpoint. Applies only if set and positive; the "
         "file is also written with the recovery point checkpoint.",
         number<&B::start_offset_checkpoint_interval_ms>),
    acts("log.index.interval.bytes", at_least(kInt, 0), "4096", kMedium, kClusterWide,
         "Default for the topic key index.interval.bytes.",
         log_number<&LogConfig::index_interval_bytes>),
    acts("log.index.size.max.bytes", at_least(kInt, 4), "10485760", kMedium, kClusterWide,
         "Default for the topic key segment.index.bytes.",
         log_number<&LogConfig::segment_index_bytes>),
    internal(acts("log.initial.task.delay.ms", at_least(kLong, 0), "30000", kLow, kReadOnly,
                  "Delay between startup and the first retention check and checkpoint. If not set, a task with a "
                  "shorter interval first runs after that interval.",
                  number<&B::log_initial_task_delay_ms>)),
    acts("log.message.timestamp.after.max.ms", at_least(kLong, 0), "3600000", kMedium, kClusterWide,
         "Default for the topic key message.timestamp.after.max.ms.",
         log_number<&LogConfig::timestamp_after_max_ms>),
    acts("log.message.timestamp.before.max.ms", at_least(kLong, 0), kForever, kMedium, kClusterWide,
         "Default for the topic key message.timestamp.before.max.ms.",
         log_number<&LogConfig::timestamp_before_max_ms>),
    acts("log.message.timestamp.type", one_of(kString, "CreateTime,LogAppendTime"), "CreateTime", kMedium,
         kClusterWide, "Default for the topic key message.timestamp.type.", timestamp_type),
    idle(kPreallocation, "log.preallocate", any(kBoolean), "false", kMedium, kClusterWide),
    acts("log.retention.bytes", any(kLong), "-1", kHigh, kClusterWide,
         "Default for the topic key retention.bytes.",
         log_number<&LogConfig::retention_bytes>),
    acts("log.retention.check.interval.ms", at_least(kLong, 1), "300000", kMedium, kReadOnly,
         "Interval between checks for segments that exceed the retention limits.",
         number<&B::log_retention_check_interval_ms>),
    acts("log.retention.hours", any(kInt), "168", kHigh, kReadOnly,
         "Age at which segments are deleted, in hours.",
         log_time<&LogConfig::retention_ms, kHour>),
    acts("log.retention.minutes", any(kInt), kNull, kHigh, kReadOnly,
         "Age at which segments are deleted, in minutes; overrides log.retention.hours.",
         log_time<&LogConfig::retention_ms, kMinute>),
    acts("log.retention.ms", any(kLong), kNull, kHigh, kClusterWide,
         "Age at which segments are deleted, in milliseconds; overrides log.retention.minutes and log.retention.hours.",
         log_time<&LogConfig::retention_ms, 1>),
    acts("log.roll.hours", at_least(kInt, 1), "168", kHigh, kReadOnly,
         "Age at which a segment is rolled, in hours.",
         log_time<&LogConfig::segment_ms, kHour>),
    acts("log.roll.jitter.hours", at_least(kInt, 0), "0", kHigh, kReadOnly,
         "Maximum random jitter subtracted from the segment roll time, in hours.",
         log_time<&LogConfig::segment_jitter_ms, kHour>),
    acts("log.roll.jitter.ms", any(kLong), kNull, kHigh, kClusterWide,
         "Maximum random jitter subtracted from the segment roll time, in milliseconds; overrides "
         "log.roll.jitter.hours.",
         log_number<&LogConfig::segment_jitter_ms>),
    acts("log.roll.ms", any(kLong), kNull, kHigh, kClusterWide,
         "Age at which a segment is rolled, in milliseconds; overrides log.roll.hours.",
         log_number<&LogConfig::segment_ms>),
    acts("log.segment.bytes", at_least(kInt, 1'048'576), "1073741824", kHigh, kClusterWide,
         "Default for the topic key segment.bytes.",
         log_number<&LogConfig::segment_bytes>),
    acts("log.segment.delete.delay.ms", at_least(kLong, 0), "60000", kHigh, kClusterWide,
         "Default for the topic key file.delete.delay.ms.",
         log_number<&LogConfig::file_delete_delay_ms>),
    acts("max.decompressed.message.bytes", between(kInt, 1, 2'147'483'639), "2147483639", kMedium,
         kClusterWide, "Default for the topic key max.decompressed.message.bytes.",
         log_number<&LogConfig::max_decompressed_message_bytes>),
    acts("message.max.bytes", at_least(kInt, 0), "1048588", kHigh, kClusterWide,
         "Default for the topic key max.message.bytes.",
         log_number<&LogConfig::max_message_bytes>),
    acts("num.partitions", at_least(kInt, 1), "1", kMedium, kReadOnly, "Default number of partitions of a new topic.",
         number<&B::num_partitions>),
    acts("num.recovery.threads.per.data.dir", at_least(kInt, 1), "2", kHigh, kClusterWide,
         "Threads per log directory that open and recover logs in the background. They are divided among the shards, "
         "each of which uses 1 to 4.",
         number<&B::recovery_threads>),
};

}  // namespace

std::span<const BrokerKey> log_key_table() { return kLogTable; }

}  // namespace pelton::broker
