#include "broker/api/problems/problem_finder.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/api/problems/broker_problems.h"
#include "broker/api/problems/remote_problems.h"
#include "broker/api/problems/replica_problems.h"
#include "broker/api/services/services.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {
namespace {

// One search visits the shards in turn, so only one thread at a time touches it.
class ProblemSearch {
 public:
  explicit ProblemSearch(std::vector<DiskProbe> disks) : disks_(std::move(disks)) {}

  // Returns whether the search has finished with this shard.
  bool visit(BrokerShard& here) {
    stopping_ = stopping_ || here.stopping;
    if (stopping_) return true;
    WorkStep step(here.shard.loop().budget());
    if (!replicas_.visit(here, step)) return false;
    check_shard(here, problems_);
    remote_.visit(here);
    return true;
  }

  ProblemReport finish(const BrokerShard& here) {
    if (stopping_) problems_.add({"leaving", true}, "This broker is stopping.");
    check_process(here, problems_);
    for (size_t index = 0; index < disks_.size(); ++index) check_log_directory(here, index, disks_[index], problems_);
    replicas_.finish();
    return {problems_.entries(), std::move(disks_)};
  }

 private:
  std::vector<DiskProbe> disks_;
  ProblemList problems_;
  ReplicaProblems replicas_{problems_};
  RemoteProblems remote_{problems_};
  bool stopping_ = false;
};

}  // namespace

void find_problems(BrokerShard& here, std::move_only_function<void(SharedProblemReport)> done) {
  const auto ask = [](BrokerShard& there, CallReply<SharedProblemReport> reply) {
    there.services->problem_finder->find(reply);
  };
  here.calls.call<SharedProblemReport>(kCatalogShard, ask, std::move(done));
}

void ProblemFinder::find(CallReply<SharedProblemReport> reply) {
  next_.push_back(reply);
  start();
}

void ProblemFinder::start() {
  if (!current_.empty() || next_.empty()) return;
  current_ = std::exchange(next_, {});
  probes_.probe([this](std::vector<DiskProbe> disks) { search(std::move(disks)); });
}

void ProblemFinder::search(std::vector<DiskProbe> disks) {
  const auto run = std::make_shared<ProblemSearch>(std::move(disks));
  auto finish = [this, run] {
    const SharedProblemReport report = std::make_shared<ProblemReport>(run->finish(here_));
    for (const CallReply<SharedProblemReport>& reply : std::exchange(current_, {})) reply(report);
    start();
  };
  here_.calls.visit_each([run](BrokerShard& there) { return run->visit(there); }, std::move(finish));
}

}  // namespace pelton::broker
