// The form of the consume command that reads a topic as a member of a share group.
#pragma once

#include "tools/cli/base/command.h"

namespace pelton::cli {

Error consume_in_share_group(Arguments& arguments);

}  // namespace pelton::cli
