// The paths of log directories, which may be relative and spelled in many ways.
//
// Owner shard: none.
#pragma once

#include <string>
#include <string_view>

namespace pelton::broker {

// What clients know a directory by: from the root, without . and .. and without a slash at its end. Touches no disk.
std::string absolute_directory(std::string_view path);

// The same with links followed, as far as it exists: equal for one directory. Reads the disk, so for the start alone.
std::string real_directory(std::string_view path);

}  // namespace pelton::broker
