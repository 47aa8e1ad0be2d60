#include "client/consumer/consumer_config.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "client/config/librdkafka_properties.h"
#include "client/config/property_reader.h"
#include "reactor/base/java_values.h"

namespace pelton::client::detail {
namespace {

void read_offset_reset(PropertyReader& reader, ConsumerConfig& config) {
  constexpr std::string_view kName = "auto.offset.reset", kByDuration = "by_duration:";
  std::string value = reader.text(kName);
  if (!value.starts_with(kByDuration)) {
    config.offset_reset =
        static_cast<OffsetReset>(reader.choice(kName, {"earliest", "latest", "by_duration:PnDTnHnMnS", "none"}, 1));
    if (config.offset_reset != OffsetReset::kByDuration) return;
  } else if (auto duration = parse_java_duration_ms(std::string_view(value).substr(kByDuration.size()))) {
    config.offset_reset = OffsetReset::kByDuration;
    config.reset_duration_ms = *duration;
    return;
  }
  reader.fail("auto.offset.reset needs a duration in days, hours, minutes and seconds, as in by_duration:PT90M");
}

template <class T>
void read_consumer_number(PropertyReader& reader, std::string_view name, T& value, int64_t min = 0) {
  value = static_cast<T>(reader.number(name, static_cast<int64_t>(value), min));
}

}  // namespace

void read_common_consumer_config(PropertyReader& reader, ConsumerConfig& config, LogSink log,
                                 TokenCallback token_callback) {
  config.client = read_client_config(reader, "consumer", std::move(log), std::move(token_callback));
  config.client.allow_auto_create_topics = reader.flag("allow.auto.create.topics", true);
  read_consumer_number(reader, "default.api.timeout.ms", config.api_timeout_ms);
  config.group_id = reader.text("group.id");
  if (reader.is_set("group.id") && (config.group_id.empty() || config.group_id.size() > INT16_MAX)) {
    reader.fail("group.id must have between 1 and 32767 bytes");
  }

  read_consumer_number(reader, "fetch.min.bytes", config.fetch_min_bytes);
  read_consumer_number(reader, "fetch.max.bytes", config.fetch_max_bytes);
  read_consumer_number(reader, "fetch.max.wait.ms", config.fetch_max_wait_ms);
  read_consumer_number(reader, "max.poll.records", config.max_poll_records, 1);
  const int64_t largest_record = read_largest_record_bytes(reader);
  config.max_decompressed_bytes = std::max(config.max_decompressed_bytes, static_cast<size_t>(largest_record));
  read_consumer_number(reader, "pelton.max.decompressed.batch.bytes", config.max_decompressed_bytes, 1);
  config.check_crcs = reader.flag("check.crcs", true);
  reader.refuse("key.deserializer", "keys are returned as bytes");
  reader.refuse("value.deserializer", "values are returned as bytes");

  // A response also contains a header for each partition.
  constexpr int64_t kHeaderRoom = 16 * 1024 * 1024;
  int64_t needed =
      std::min<int64_t>(std::max<int64_t>(config.fetch_max_bytes, largest_record) + kHeaderRoom, INT32_MAX);
  config.client.max_response_bytes = std::max(config.client.max_response_bytes, static_cast<int32_t>(needed));
}

Expected<ConsumerConfig> read_consumer_config(const Properties& properties, LogSink log, TokenCallback token_callback) {
  PropertyReader reader(properties);
  ConsumerConfig config;
  read_common_consumer_config(reader, config, std::move(log), std::move(token_callback));
  config.auto_commit = reader.flag("enable.auto.commit", !config.group_id.empty());
  if (config.auto_commit && config.group_id.empty()) reader.fail("enable.auto.commit=true needs a group.id");
  read_consumer_number(reader, "auto.commit.interval.ms", config.auto_commit_interval_ms);
  config.auto_store = reader.flag("enable.auto.offset.store", true);
  config.partition_eof = reader.flag("enable.partition.eof", false);
  read_offset_reset(reader, config);
  read_consumer_number(reader, "max.partition.fetch.bytes", config.partition_fetch_bytes);
  read_consumer_number(reader, "pelton.prefetch.bytes", config.prefetch_bytes);
  config.read_committed = reader.choice("isolation.level", {"read_uncommitted", "read_committed"}, 0) == 1;

  config.group = read_group_config(reader);
  if (Error error = reader.finish()) return error;
  warn_of_librdkafka_defaults(reader, false);
  return config;
}

}  // namespace pelton::client::detail
