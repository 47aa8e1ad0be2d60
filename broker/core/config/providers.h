// Apache Kafka's environment, file and directory config providers, which replace ${provider:[path:]key} in values.
//
// In the broker, only the loader of the static configuration may call this. Dynamic values come from clients, which
// must not be able to read the broker's files or environment. It reads files, so it blocks.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/settings.h"

namespace pelton::broker {

// The place of a setting contains this text if a provider has supplied a part of its value.
inline constexpr std::string_view kProviderMark = " (provider ";

// Returns whether the key has the form config.providers.<name>.class or config.providers.<name>.param.<parameter>.
bool is_provider_key(std::string_view key);

// Replaces the references in the values of known keys, and adds the providers to the place of each changed setting.
// A reference to a name that config.providers does not list stays as it is. Returns false after adding errors, which
// never contain a resolved value.
bool resolve_providers(Settings& settings, const std::vector<std::string>& environment, ConfigFindings& findings);
// Does the same for every key, as a client's properties file needs it.
bool resolve_client_providers(Settings& settings, const std::vector<std::string>& environment,
                              ConfigFindings& findings);

}  // namespace pelton::broker
