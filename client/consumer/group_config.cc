#include "client/consumer/group_config.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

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
  reader.choice("group.protocol", {"consumer"}, 0);
  all.ignore(
      {"partition.assignment.strategy", "session.timeout.ms", "heartbeat.interval.ms", "exclude.internal.topics"});
  config.error = reader.finish();
  return config;
}

}  // namespace pelton::client::detail
