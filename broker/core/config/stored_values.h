// Handles settings in the metadata log that this release cannot read. Another version of Apache Kafka's controller may
// have accepted them. The functions are pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/core/config/config_key.h"
#include "broker/core/config/config_resource.h"

namespace pelton::broker {

// Returns the replacement for an unreadable value of a topic, broker or group key whose default could lose records.
std::optional<std::string_view> safe_value_of(std::string_view key);

// Parses the text, or else the key's safe value. Returns nothing if the default applies.
std::optional<ConfigValue> read_stored_value(const ConfigKey& key, std::string_view text);

// Returns a warning if the setting cannot be read. Broker settings get their warnings from with_dynamic().
std::optional<std::string> stored_value_warning(const ConfigResource& resource, std::string_view name,
                                                std::string_view text);

}  // namespace pelton::broker
