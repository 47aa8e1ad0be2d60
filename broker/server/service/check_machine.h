// Checks the descriptor limit, io_uring, kernel TLS and the log directories for `pelton --check-config`.
#pragma once

#include "broker/core/config/broker_config.h"
#include "broker/server/service/check_report.h"

namespace pelton::broker {

// `config.shards` must be the actual number of shards. With `test_disk`, it also measures each usable directory.
void check_machine(const BrokerConfig& config, bool test_disk, CheckReport& report);

}  // namespace pelton::broker
