// ProblemFinder builds the list of the broker's current problems (docs/design/monitoring.md#the-list-of-problems).
//
// It belongs to kCatalogShard, and does nothing until it is asked. One search runs at a time, and the callers that
// arrive meanwhile share the next one. They are requests in flight, which bounds their number.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/api/problems/disk_probes.h"
#include "broker/api/problems/problem_list.h"
#include "broker/core/shard/shard_calls.h"

namespace pelton::broker {

struct ProblemReport {
  std::vector<Problem> problems;
  std::vector<DiskProbe> disks;  // They are in the order of LogDirs::places().
};
using SharedProblemReport = std::shared_ptr<const ProblemReport>;

// Any shard may call it. `done` runs later on that shard, with a report that was begun after the call.
void find_problems(BrokerShard& here, std::move_only_function<void(SharedProblemReport)> done);

class ProblemFinder {
 public:
  explicit ProblemFinder(BrokerShard& here) : here_(here), probes_(here) {}

  void find(CallReply<SharedProblemReport> reply);

 private:
  void start();
  void search(std::vector<DiskProbe> disks);

  BrokerShard& here_;
  DiskProbes probes_;
  std::vector<CallReply<SharedProblemReport>> current_;
  std::vector<CallReply<SharedProblemReport>> next_;
};

}  // namespace pelton::broker
