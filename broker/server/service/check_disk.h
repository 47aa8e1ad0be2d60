// `pelton --check-config --test-disk`: tests each log directory in turn, and reports the latency with advice.
#pragma once

#include <string>
#include <vector>

#include "broker/server/service/check_report.h"
#include "broker/server/service/disk_trial.h"

namespace pelton::broker {

// Refuses a directory that another process has locked. A signal, or a disk that stalls for the whole time limit,
// removes the test's file and ends the process.
void test_disks(const std::vector<std::string>& directories, bool wants_journal, CheckReport& report);

// Returns at least one sentence.
std::vector<std::string> advise_on_trial(const DiskTrial& trial, bool wants_journal);

}  // namespace pelton::broker
