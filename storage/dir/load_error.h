// Describes why a partition's log could not be loaded.
#pragma once

#include <cerrno>
#include <string>

#include "reactor/base/result.h"

namespace pelton::storage {

struct LoadError {
  std::string text;            // The message for the operator.
  SysError cause = {EBADMSG};  // The errno of the failed call, or EBADMSG if the files are damaged or missing.
  bool sync_failed = false;    // If this is true, the load must not be repeated before a restart.
};

}  // namespace pelton::storage
