// Checks the object store of tiered storage for `pelton --check-config`.
#pragma once

#include "broker/core/config/broker_config.h"
#include "broker/server/service/check_report.h"

namespace pelton::broker {

// Lists the store. A failure is only a warning, because the broker starts while its store is down. With `write`, it
// also writes, reads and deletes one object and looks for the segments that the log directories record, and any failure
// is an error.
void check_store(const BrokerConfig& broker, bool write, CheckReport& report);

}  // namespace pelton::broker
