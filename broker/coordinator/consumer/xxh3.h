// The 64-bit XXH3 hash with seed 0, which Apache Kafka uses for the metadata hash of a group.
#pragma once

#include <cstdint>

#include "reactor/base/bytes.h"

namespace pelton::broker::consumer_group {

// The input has at least 4 bytes.
uint64_t xxh3(Bytes input);

}  // namespace pelton::broker::consumer_group
