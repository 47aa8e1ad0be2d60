// Checks each change of a replica's state against broker/replica/rules/transitions.h, and counts the transitions.
// It also observes the invariants of reactor/base/invariant.h.
//
// It draws no random number and schedules nothing, so it does not affect a run's trace.
#pragma once

#include "tests/sim/cluster/report.h"

namespace pelton::sim {

// From now on, a change that the table does not allow fails the run.
void check_transitions(const Report& report);
// Call it before the runs are forked. They then add their transitions to the counts of this process.
void share_transition_counts();
// Prints those counts, and returns whether every transition has occurred.
bool report_transition_counts();

}  // namespace pelton::sim
