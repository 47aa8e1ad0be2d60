// Log lines that a flood of other lines must not displace, such as the audit log's record of a change.
#pragma once

#include <string_view>

#include "reactor/base/log.h"

namespace pelton {

// Works like log_line(), but the line waits in a separate queue of 16 MiB and may overtake earlier ordinary lines.
// A line that finds this queue full is dropped and counted. Any thread may call it.
void log_priority_line(LogLevel level, std::string_view text);

}  // namespace pelton
