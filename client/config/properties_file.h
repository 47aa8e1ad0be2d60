// Reads a properties file, and notes what Properties::load cannot return.
#pragma once

#include <string>

#include "pelton/error.h"
#include "pelton/properties.h"

namespace pelton::client::detail {

struct PropertiesFile {
  Properties properties;
  // This names the credentials in which a backslash was read as an escape, without their values. It may be empty.
  std::string backslash_hint;
};

Expected<PropertiesFile> load_properties_file(const std::string& path);

// Returns a suffix for the message of a failed login, if Properties::load has read this login with an escape.
std::string loaded_backslash_hint(const Properties::Map& entries);

}  // namespace pelton::client::detail
