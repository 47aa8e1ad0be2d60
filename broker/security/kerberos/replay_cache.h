// Chooses the replay cache, in which MIT Kerberos records the tokens of the last minutes. All listeners share it.
//
// The library supports only files. An anonymous file in memory keeps logins independent of a writable directory and of
// free disk space. Only tokens with a valid ticket are recorded, and expired records are reused.
#pragma once

#include <string>

#include "reactor/base/result.h"

namespace pelton::broker::kerberos {

// Returns the name of the cache, or an empty text for the library's own choice. Any thread may call it.
Result<std::string> replay_cache_name();

}  // namespace pelton::broker::kerberos
