// How log directories are named: which key lists them, and the one spelling by which two paths are compared.
//
// Owner shard: none; nothing here touches a disk, so links are not followed.
#pragma once

#include <string>
#include <string_view>

#include "broker/config/broker_values.h"

namespace pelton::broker {

// log.dirs where it has a value, else log.dir.
std::string_view log_dirs_key(const BrokerValues& values);

// From the root, without . and .. and without a slash at its end. DescribeLogDirs tells this one.
std::string absolute_directory(std::string_view path);

}  // namespace pelton::broker
