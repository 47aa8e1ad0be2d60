// Checks the object store of tiered storage for `pelton --check-config`.
#pragma once

#include "broker/core/config/remote_config.h"
#include "broker/server/service/check_report.h"

namespace pelton::broker {

// Lists the store. A failure is only a warning, because the broker starts while its store is down. With `write`, it
// also writes, reads and deletes one object, and any failure is an error.
void check_store(const RemoteConfig& config, bool write, CheckReport& report);

}  // namespace pelton::broker
