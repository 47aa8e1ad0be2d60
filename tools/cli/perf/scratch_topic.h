// Creates a topic with a random name for one measurement, and deletes it afterwards. No other topic is ever deleted.
#pragma once

#include <functional>

#include "tools/cli/perf/load.h"

namespace pelton::cli::perf {

// Calls `use` once every partition has a leader, unless the user has interrupted the command.
Error with_scratch_topic(client::Admin& admin, const Load& load,
                         const std::function<Error(const client::TopicDescription&)>& use);

}  // namespace pelton::cli::perf
