#include "client/consumer/group_config.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

Properties copy_properties(PropertyReader& all, std::initializer_list<const char*> names) {
  Properties properties;
  for (const char* name : names) {
    std::string value = all.text(name);
    if (all.is_set(name)) properties.set(name, value);
  }
  return properties;
}

void read_interval(PropertyReader& reader, std::string_view name, int32_t& value) {
  value = static_cast<int32_t>(reader.number(name, value, 1));
}

std::optional<std::string> read_optional_name(PropertyReader& reader, const std::string& name) {
  std::string value = reader.text(name);
  if (!reader.is_set(name)) return std::nullopt;
  if (value.empty() || value.size() > INT16_MAX) reader.fail(name + " must have between 1 and 32767 bytes");
  return value;
}

std::vector<const Assignor*> read_assignors(PropertyReader& reader) {
  std::vector<const Assignor*> result;
  for (const std::string& name : reader.list("partition.assignment.strategy", "range,roundrobin,cooperative-sticky")) {
    const Assignor* found = std::ranges::find_if(
        kAssignors, [&](const Assignor& one) { return name == one.name || name == one.java_class; });
    if (found == kAssignors.end()) {
      reader.fail("Invalid value \"" + printable(name) +
                  "\" for partition.assignment.strategy: expected range, roundrobin or cooperative-sticky");
    } else if (std::ranges::count(result, found) == 0) {
      result.push_back(found);
    }
  }
  if (result.empty()) reader.fail("partition.assignment.strategy must name an assignor");
  return result;
}

ClassicGroupConfig read_classic_config(PropertyReader& all) {
  Properties properties = copy_properties(
      all, {"partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms", "exclude.internal.topics"});
  PropertyReader reader(properties);
  ClassicGroupConfig config;
  config.assignors = read_assignors(reader);
  read_interval(reader, "session.timeout.ms", config.session_timeout_ms);
  read_interval(reader, "heartbeat.interval.ms", config.heartbeat_interval_ms);
  if (config.heartbeat_interval_ms >= config.session_timeout_ms) {
    reader.fail("heartbeat.interval.ms must be lower than session.timeout.ms");
  }
  config.exclude_internal_topics = reader.flag("exclude.internal.topics", true);
  config.error = reader.finish();
  return config;
}

}  // namespace

GroupConfig read_group_config(PropertyReader& all) {
  Properties properties =
      copy_properties(all, {"group.protocol", "group.instance.id", "group.remote.assignor", "max.poll.interval.ms"});
  PropertyReader reader(properties);
  GroupConfig config;
  if (!all.is_set("group.id")) reader.fail("a subscription needs the property group.id");
  config.instance_id = read_optional_name(reader, "group.instance.id");
  config.remote_assignor = read_optional_name(reader, "group.remote.assignor");
  read_interval(reader, "max.poll.interval.ms", config.max_poll_interval_ms);
  config.protocol = static_cast<GroupProtocol>(
      reader.choice("group.protocol", {"consumer", "classic"}, static_cast<size_t>(GroupProtocol::kAutomatic)));
  config.classic = read_classic_config(all);
  if (config.protocol == GroupProtocol::kClassic && config.classic.error) reader.fail(config.classic.error.message());
  // Only the classic protocol lets a static member replace a predecessor that has crashed.
  bool may_prefer_classic = config.protocol == GroupProtocol::kAutomatic && config.instance_id &&
                            !config.remote_assignor && !config.classic.error;
  for (std::string name : {"partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms"}) {
    if (config.protocol == GroupProtocol::kClassic || !all.is_set(name)) continue;
    config.prefers_classic = may_prefer_classic;
    if (config.prefers_classic) break;
    all.warn(name + " has no effect on brokers with the protocol of KIP-848, unless you set group.protocol=classic");
  }
  config.error = reader.finish();
  return config;
}

}  // namespace pelton::client::detail
