// A log directory has this file from the first to the last write of `pelton-cli log restore`.
#pragma once

#include <string>

namespace pelton::storage {

inline std::string unfinished_restore(const std::string& directory) {
  return directory + " holds an unfinished restore; empty the log directories and run 'pelton-cli log restore' again";
}

}  // namespace pelton::storage
