#include "broker/core/config/topic_keys.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/core/config/key_advice.h"
#include "broker/core/config/keys.h"
#include "broker/core/config/stored_values.h"

namespace pelton::broker {
namespace {

using namespace key_words;
using storage::LogConfig;

template <auto Member>
void set_number(LogConfig& config, const ConfigValue& value) {
  using Number = std::remove_reference_t<decltype(config.*Member)>;
  config.*Member = static_cast<Number>(value.number);
}

template <auto Member>
std::string get_number(const LogConfig& config) {
  return std::to_string(config.*Member);
}

void set_cleanup_policy(LogConfig& config, const ConfigValue& value) {
  config.delete_policy = std::ranges::count(value.list, "delete") > 0;
  config.compact_policy = std::ranges::count(value.list, "compact") > 0;
}

std::string get_cleanup_policy(const LogConfig& config) {
  if (config.compact_policy && config.delete_policy) return "compact,delete";
  return config.compact_policy ? "compact" : config.delete_policy ? "delete" : "";
}

void set_cleanable_ratio(LogConfig& config, const ConfigValue& value) {
  config.min_cleanable_dirty_ratio = value.real;
}

std::string get_cleanable_ratio(const LogConfig& config) {
  return normal_text(ConfigType::kDouble, {.real = config.min_cleanable_dirty_ratio});
}

void set_timestamp_type(LogConfig& config, const ConfigValue& value) {
  config.log_append_time = value.text == "LogAppendTime";
}

std::string get_timestamp_type(const LogConfig& config) {
  return config.log_append_time ? "LogAppendTime" : "CreateTime";
}

constexpr std::pair<std::string_view, std::optional<proto::Codec>> kCompressionTypes[] = {
    {"producer", std::nullopt},          {"uncompressed", proto::Codec::kNone},
    {"gzip", proto::Codec::kGzip},       {"snappy", proto::Codec::kSnappy},
    {"lz4", proto::Codec::kLz4},         {"zstd", proto::Codec::kZstd},
};

std::string get_compression_type(const LogConfig& config) {
  auto found = std::ranges::find(kCompressionTypes, config.compression,
                                 [](const auto& row) { return row.second; });
  return std::string(found->first);
}

using Default = std::optional<std::string_view>;

template <auto Member>
constexpr TopicKey number(std::string_view name, ValueRule rule, Default default_value,
                          std::string_view synonyms, std::string_view documentation) {
  return {{name, rule, default_value, kMedium, kActs, false, documentation},
          synonyms, set_number<Member>, get_number<Member>};
}

template <auto Member>
constexpr TopicKey topic_flag(std::string_view name, std::string_view documentation) {
  return {{name, any(kBoolean), "false", kMedium, kActs, false, documentation},
          {},
          [](LogConfig& config, const ConfigValue& value) { config.*Member = value.flag; },
          [](const LogConfig& config) { return std::string(config.*Member ? "true" : "false"); }};
}

constexpr TopicKey stored(KeyUse use, std::string_view name, ValueRule rule, Default default_value,
                          std::string_view synonyms = {}) {
  return {{name, rule, default_value, kMedium, use, false, {}}, synonyms, nullptr, nullptr};
}

// topic_replication() or the controller reads such a key.
constexpr TopicKey replicated(std::string_view name, ValueRule rule, Default default_value, std::string_view synonyms,
                              std::string_view documentation) {
  return {{name, rule, default_value, kMedium, kCluster, false, documentation}, synonyms, nullptr, nullptr};
}

constexpr TopicKey internal_topic_key(TopicKey key) {
  key.internal = true;
  return key;
}

constexpr std::string_view kCodecs = "uncompressed,zstd,lz4,snappy,gzip,producer";

constexpr TopicKey kTopicKeys[] = {
    {{"cleanup.policy", one_of(kList, "compact,delete"), "delete", kMedium, kActs, false,
      "Cleanup of old records: delete removes segments that exceed the retention limits, compact keeps the newest "
      "record of each key."},
     "log.cleanup.policy", set_cleanup_policy, get_cleanup_policy},
    number<&LogConfig::compression_gzip_level>(
        "compression.gzip.level", checked(kInt, kGzipLevelForm, check_gzip_level), "-1", "compression.gzip.level",
        "Compression level when compression.type is gzip; -1 = the library's default."),
    number<&LogConfig::compression_lz4_level>("compression.lz4.level", between(kInt, 1, 17), "9",
                                              "compression.lz4.level",
                                              "Compression level when compression.type is lz4."),
    {{"compression.type", one_of(kString, kCodecs), "producer", kMedium, kActs, false,
      "Codec with which record batches are stored; producer = keep the producer's codec."},
     "compression.type", set_compression_type, get_compression_type},
    number<&LogConfig::compression_zstd_level>("compression.zstd.level", between(kInt, -131072, 22), "3",
                                               "compression.zstd.level",
                                               "Compression level when compression.type is zstd."),
    number<&LogConfig::delete_retention_ms>(
        "delete.retention.ms", at_least(kLong, 0), "86400000", "log.cleaner.delete.retention.ms",
        "Time a tombstone stays in a compacted log after compaction first reaches it."),
    {{"errors.deadletterqueue.group.enable", any(kBoolean), "false", kMedium, kActs, false,
      "Whether share groups may use the topic as their dead-letter queue."},
     {}, nullptr, nullptr},
    number<&LogConfig::file_delete_delay_ms>(
        "file.delete.delay.ms", at_least(kLong, 0), "60000", "log.segment.delete.delay.ms",
        "Delay between removing a file from the log and deleting it from disk."),
    number<&LogConfig::flush_messages>(
        "flush.messages", at_least(kLong, 1), "1", "log.flush.interval.messages",
        "1: a record is acknowledged (acks=all) and becomes visible once it is on stable storage. Larger: the log is "
        "synced after this many records, and acknowledgements do not wait for the sync."),
    number<&LogConfig::flush_ms>(
        "flush.ms", at_least(kLong, 0), kForever,
        "log.flush.interval.ms,log.flush.scheduler.interval.ms",
        "Maximum time a record stays unsynced."),
    replicated("follower.replication.throttled.replicas", checked(kList, kThrottledForm, check_throttled), "", "",
               "In a cluster, the replicas to which follower.replication.throttled.rate applies."),
    number<&LogConfig::index_interval_bytes>(
        "index.interval.bytes", at_least(kInt, 0), "4096", "log.index.interval.bytes",
        "Bytes of log between two entries of the offset index."),
    internal_topic_key(number<&LogConfig::segment_bytes>("internal.segment.bytes", at_least(kInt, 1), kNull, "",
                                               "segment.bytes without its lower bound, for tests.")),
    replicated("leader.replication.throttled.replicas", checked(kList, kThrottledForm, check_throttled), "", "",
               "In a cluster, the replicas to which leader.replication.throttled.rate applies."),
    number<&LogConfig::local_retention_bytes>(
        "local.retention.bytes", at_least(kLong, -2), "-2", "log.local.retention.bytes",
        "Local size of a tiered partition above which uploaded segments leave the disk; -2 = retention.bytes."),
    number<&LogConfig::local_retention_ms>(
        "local.retention.ms", at_least(kLong, -2), "-2", "log.local.retention.ms",
        "Age above which an uploaded segment leaves the disk; -2 = retention.ms."),
    number<&LogConfig::max_compaction_lag_ms>(
        "max.compaction.lag.ms", at_least(kLong, 1), kForever, "log.cleaner.max.compaction.lag.ms",
        "Age of a record at which its log is compacted regardless of min.cleanable.dirty.ratio."),
    number<&LogConfig::max_decompressed_message_bytes>(
        "max.decompressed.message.bytes", between(kInt, 1, 2147483639), "2147483639",
        "max.decompressed.message.bytes",
        "Maximum decompressed size of a record in a compressed batch."),
    number<&LogConfig::max_message_bytes>("max.message.bytes", at_least(kInt, 0), "1048588",
                                          "message.max.bytes",
                                          "Maximum size of a record batch, after compression."),
    number<&LogConfig::timestamp_after_max_ms>(
        "message.timestamp.after.max.ms", at_least(kLong, 0), "3600000",
        "log.message.timestamp.after.max.ms",
        "Maximum time a record's timestamp may be ahead of the broker's clock (CreateTime only)."),
    number<&LogConfig::timestamp_before_max_ms>(
        "message.timestamp.before.max.ms", at_least(kLong, 0), kForever,
        "log.message.timestamp.before.max.ms",
        "Maximum time a record's timestamp may be behind the broker's clock (CreateTime only)."),
    {{"message.timestamp.type", one_of(kString, "CreateTime,LogAppendTime"), "CreateTime", kMedium, kActs,
      false,
      "Source of a record's timestamp: the producer (CreateTime) or the broker's clock at "
      "append time (LogAppendTime)."},
     "log.message.timestamp.type", set_timestamp_type, get_timestamp_type},
    {{"min.cleanable.dirty.ratio", between(kDouble, 0, 1), "0.5", kMedium, kActs, false,
      "Minimum fraction of a log that must be uncompacted before the log is compacted again."},
     "log.cleaner.min.cleanable.ratio", set_cleanable_ratio, get_cleanable_ratio},
    number<&LogConfig::min_compaction_lag_ms>(
        "min.compaction.lag.ms", at_least(kLong, 0), "0", "log.cleaner.min.compaction.lag.ms",
        "Age below which records are not compacted."),
    replicated("min.insync.replicas", at_least(kInt, 1), "1", "min.insync.replicas",
               "In a cluster, the minimum number of in-sync replicas for an acks=all write."),
    stored(kPreallocation, "preallocate", any(kBoolean), "false", "log.preallocate"),
    number<&LogConfig::remote_copy_lag_bytes>(
        "remote.copy.lag.bytes", at_least(kLong, -1), "-1", "log.remote.copy.lag.bytes",
        "Bytes of newer records at which a closed segment is uploaded at the latest; -1 = local.retention.bytes."),
    number<&LogConfig::remote_copy_lag_ms>(
        "remote.copy.lag.ms", at_least(kLong, -1), "0", "log.remote.copy.lag.ms",
        "Age at which a closed segment is uploaded at the latest; -1 = local.retention.ms."),
    topic_flag<&LogConfig::remote_copy_disabled>(
        "remote.log.copy.disable", "Whether uploads are stopped. The remote records stay readable."),
    topic_flag<&LogConfig::remote_delete_on_disable>(
        "remote.log.delete.on.disable", "Must be true to turn remote.storage.enable off. That deletes remote data."),
    topic_flag<&LogConfig::remote_topic>(
        "remote.storage.enable", "Whether closed segments are uploaded to the object store."),
    number<&LogConfig::retention_bytes>(
        "retention.bytes", any(kLong), "-1", "log.retention.bytes",
        "Size of a partition above which its oldest segments are deleted; -1 = no limit."),
    number<&LogConfig::retention_ms>(
        "retention.ms", at_least(kLong, -1), "604800000",
        "log.retention.ms,log.retention.minutes,log.retention.hours",
        "Age above which a segment is deleted; -1 = no limit."),
    number<&LogConfig::segment_bytes>("segment.bytes", at_least(kInt, 1 << 20), "1073741824",
                                      "log.segment.bytes",
                                      "Size at which a segment is rolled."),
    number<&LogConfig::segment_index_bytes>("segment.index.bytes", at_least(kInt, 4), "10485760",
                                            "log.index.size.max.bytes",
                                            "Size of an index file at which its segment is rolled."),
    number<&LogConfig::segment_jitter_ms>(
        "segment.jitter.ms", at_least(kLong, 0), "0", "log.roll.jitter.ms,log.roll.jitter.hours",
        "Maximum random jitter subtracted from segment.ms."),
    number<&LogConfig::segment_ms>("segment.ms", at_least(kLong, 1), "604800000",
                                   "log.roll.ms,log.roll.hours",
                                   "Age at which a segment is rolled even if it is not full."),
    replicated("unclean.leader.election.enable", any(kBoolean), "false", "unclean.leader.election.enable",
               "In a cluster, whether a replica that may lack committed records can become the leader."),
};

// Rules that hold between keys or cannot be written in the table.
Result<void, std::string> check_together(const std::map<std::string_view, ConfigValue>& values) {
  auto number = [&](std::string_view key, int64_t otherwise) {
    auto found = values.find(key);
    return found == values.end() ? otherwise : found->second.number;
  };
  if (number("min.compaction.lag.ms", 0) >
      number("max.compaction.lag.ms", std::numeric_limits<int64_t>::max())) {
    return std::unexpected("min.compaction.lag.ms must not be above max.compaction.lag.ms");
  }
  return {};
}

void resolve_tiering(LogConfig& config, bool has_own_policy) {
  if (!config.remote_topic || !config.remote_system || (config.compact_policy && has_own_policy)) return;
  config.remote_storage = true;
  // No check prevents a later change of the broker's default policy, which must not cut a topic off its remote records.
  config.compact_policy = false;
  if (config.local_retention_ms == -2) config.local_retention_ms = config.retention_ms;
  if (config.local_retention_bytes == -2) config.local_retention_bytes = config.retention_bytes;
  if (config.remote_copy_lag_ms == -1) config.remote_copy_lag_ms = config.local_retention_ms;
  if (config.remote_copy_lag_bytes == -1) config.remote_copy_lag_bytes = config.local_retention_bytes;
}

std::string unknown_key(std::string_view name, std::string_view text) {
  std::vector<std::string_view> known;
  for (const TopicKey& key : kTopicKeys) known.push_back(key.name);
  std::string advice = key_advice(name, text, suggest_key(name, known), find_topic_key);
  if (advice.empty() && name.starts_with("log.")) advice = key_advice(name.substr(4), text, {}, find_topic_key);
  return fmt::format("unknown topic configuration: {}{}", name, advice);
}

}  // namespace

void set_compression_type(LogConfig& config, const ConfigValue& value) {
  auto found = std::ranges::find(kCompressionTypes, std::string_view(value.text),
                                 [](const auto& row) { return row.first; });
  if (found != std::end(kCompressionTypes)) config.compression = found->second;
}

std::span<const TopicKey> topic_keys() { return kTopicKeys; }

const TopicKey* find_topic_key(std::string_view name) {
  auto found = std::ranges::lower_bound(kTopicKeys, name, {}, &TopicKey::name);
  return found != std::end(kTopicKeys) && found->name == name ? found : nullptr;
}

Result<void, std::string> check_topic_overrides(const TopicOverrides& overrides) {
  std::map<std::string_view, ConfigValue> values;
  for (const auto& [name, text] : overrides) {
    const TopicKey* key = find_topic_key(name);
    if (key == nullptr) return std::unexpected(unknown_key(name, text));
    auto value = parse_value(key->rule, text);
    if (!value) return std::unexpected(fmt::format("{}={}: {}", name, text, value.error()));
    values.emplace(key->name, std::move(*value));
  }
  return check_together(values);
}

LogConfig topic_log_config(const LogConfig& defaults, const TopicOverrides& overrides) {
  LogConfig config = defaults;
  for (const auto& [name, text] : overrides) {
    const TopicKey* key = find_topic_key(name);
    if (key == nullptr || key->set == nullptr) continue;
    if (auto value = read_stored_value(*key, text)) key->set(config, *value);
  }
  resolve_tiering(config, overrides.contains("cleanup.policy"));
  return config;
}

}  // namespace pelton::broker
