// Replaces ${name} in a JAAS file and in its path, as the JDK's ConfigFile and PropertyExpander do.
#pragma once

#include <string>

#include "broker/core/config/config_layers.h"
#include "reactor/base/result.h"

namespace pelton::broker::java {

// Adds the system properties that a JVM defines itself, such as user.dir. It reads the user database, so it blocks.
void add_predefined_properties(ConfigTexts& properties);

// Expands the option values of a login module. Used literally, a placeholder would be a guessable password, so an
// undefined property is an error. The error never quotes a value.
Result<void, std::string> expand_options(ConfigTexts& options, const ConfigTexts& properties);

// Returns the path of the file that java.security.auth.login.config names. A path that cannot be expanded is returned
// as it is, so that the failure to read it shows the placeholder. The function may check whether a file exists.
std::string jaas_file_path(const ConfigTexts& properties);

}  // namespace pelton::broker::java
