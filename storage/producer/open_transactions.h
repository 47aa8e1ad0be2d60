// Tells an operator what the acceptance of a gap does to the transactions that were open at its start.
#pragma once

#include <cstdint>
#include <string>

#include "reactor/base/bytes.h"

namespace pelton::storage {

// `snapshot` is the producer snapshot at `gap_start`, and may be empty or damaged. The result consists of whole
// sentences, without the last full stop.
std::string describe_open_transactions(int64_t gap_start, Bytes snapshot);

}  // namespace pelton::storage
