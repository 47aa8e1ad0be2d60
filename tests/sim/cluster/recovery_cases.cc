#include <vector>

#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {

std::vector<DirectedCase> recovery_cases() { return {}; }

}  // namespace pelton::sim
