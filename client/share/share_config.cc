#include "client/share/share_config.h"

#include <cstdint>
#include <utility>

#include "client/config/property_reader.h"

namespace pelton::client::detail {

Expected<ShareConfig> read_share_config(const Properties& properties, ConsumerOptions options) {
  PropertyReader reader(properties);
  ShareConfig config;
  read_common_consumer_config(reader, config, std::move(options.log), std::move(options.token_callback));
  if (config.group_id.empty()) reader.fail("a share consumer needs the property group.id");
  config.group.max_poll_interval_ms =
      static_cast<int32_t>(reader.number("max.poll.interval.ms", config.group.max_poll_interval_ms, 1));
  config.explicit_acknowledgement = reader.choice("share.acknowledgement.mode", {"implicit", "explicit"}, 0) == 1;
  config.acquire_mode = static_cast<AcquireMode>(reader.choice(
      "share.acquire.mode", {"batch_optimized", "record_limit"}, std::to_underlying(AcquireMode::kUnset)));

  reader.ignore({"max.partition.fetch.bytes", "auto.commit.interval.ms", "exclude.internal.topics"});
  reader.refuse("auto.offset.reset", "set share.auto.offset.reset in the group's configuration");
  reader.refuse("isolation.level", "set share.isolation.level in the group's configuration");
  reader.refuse("session.timeout.ms", "set share.session.timeout.ms in the group's configuration");
  reader.refuse("heartbeat.interval.ms", "set share.heartbeat.interval.ms in the group's configuration");
  reader.refuse("enable.auto.commit", "a share consumer uses share.acknowledgement.mode");
  for (const char* name :
       {"group.instance.id", "group.protocol", "group.remote.assignor", "partition.assignment.strategy"}) {
    reader.refuse(name, "it applies only to consumer groups");
  }
  if (Error error = reader.finish()) return error;
  return config;
}

}  // namespace pelton::client::detail
