// Formats a summary as a table, as JSON, or as an HTML page that has no scripts and loads no other file.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/perf/summary.h"

namespace pelton::cli::perf {

std::string render_text(const Summary& summary);
std::string render_json(const Summary& summary, const Load& load, const std::vector<Side>& sides);
std::string render_html(const Summary& summary);

}  // namespace pelton::cli::perf
