#include <vector>

#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {

std::vector<DirectedCase> metadata_cases() { return {}; }

}  // namespace pelton::sim
