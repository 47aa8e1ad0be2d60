// cluster_sim_test: the cluster simulation. seed_runner.h describes its arguments.
// With `--case NAME` before them, it runs a directed case instead of random faults.
// With `--tiered` before them, the topics use tiered storage.
// With `--transitions` before them, it runs the directed cases and random faults, and counts the replicas' transitions.
#include <fmt/format.h>

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/fault_schedule.h"
#include "tests/sim/cluster/transition_checks.h"

namespace pelton::sim {
namespace {

template <ShareFault kShareFault>
int run_random_faults(uint64_t seed, bool verbose) {
  Cluster cluster(seed, verbose, /*with_fast_failover=*/seed % 5 < 2);
  Workload workload(cluster);
  if (has_share_groups(seed, kShareFault)) workload.add_share_groups(kShareFault);
  FaultSchedule faults(cluster, workload);
  if (seed % 3 == 2) faults.remove_stalled_followers();
  if (seed % 2 == 0) faults.spread_over_zones();
  faults.run(10 * kSecond);
  cluster.report.pass(workload.finish());
}

template <TierFault kPlanted>
int run_tiered(uint64_t seed, bool verbose) {
  Cluster cluster(seed, verbose, /*with_fast_failover=*/seed % 5 < 2, /*with_tiering=*/true, kPlanted);
  Workload workload(cluster);
  if (has_share_groups(seed, ShareFault::kNone)) workload.add_share_groups(ShareFault::kNone);
  // The faults begin when some records are only in the store.
  cluster.run_for(3 * kSecond);
  FaultSchedule faults(cluster, workload);
  if (seed % 3 == 2) faults.remove_stalled_followers();
  if (seed % 2 == 0) faults.spread_over_zones();
  faults.run(12 * kSecond);
  cluster.report.pass(workload.finish());
}

// The controller elects a replica that is outside the ISR, without the checks being told to expect a loss.
int run_with_stale_leader(uint64_t seed, bool verbose) {
  Cluster cluster(seed, verbose);
  Workload workload(cluster);
  cluster.crash(3, CrashKind::kProcessKill);
  cluster.run_for(4 * kSecond);
  for (int32_t id : {1, 2}) cluster.crash(id, CrashKind::kProcessKill);
  cluster.start(3);
  cluster.run_for(2 * kSessionNs);
  for (const Route& route : cluster.partitions()) cluster.controller.elect(route, {.any_replica = true});
  for (int32_t id : {1, 2}) cluster.start(id);
  cluster.report.pass(workload.finish());
}

// One follower's segment loses its contents behind the broker's back, which no client can see.
int run_with_damaged_follower(uint64_t seed, bool verbose) {
  Script script(seed, verbose);
  script.create();
  script.commit("a");
  SimDisk& disk = script.machine(3).disk;
  for (const char* directory : {"/data", "/more"}) {
    auto segment = disk.open(fmt::format("{}/topic-0/{:020}.log", directory, 0), OpenMode::kReadWrite);
    if (segment) disk.file(*segment)->truncate(0);
  }
  compare_replicas(script);
  script.report.pass("the replicas are identical");
}

int run_case(const DirectedCase& directed, uint64_t seed, bool verbose) {
  Script script(seed, verbose, directed.fast_failover, directed.tiered);
  directed.run(script);
  script.report.pass(std::string(directed.name));
}

// The first seeds stand for seed 1 of each directed case, and the rest for random faults.
int run_for_transitions(std::span<char*> arguments) {
  constexpr uint64_t kRandomSeeds = 20;
  std::vector<DirectedCase> cases = directed_cases();
  // This case takes minutes.
  std::erase_if(cases, [](const DirectedCase& each) { return each.name == "reassignment_of_10000_partitions"; });
  auto run = [&](uint64_t seed, bool verbose) {
    if (seed > 0 && seed <= cases.size()) return run_case(cases[seed - 1], 1, verbose);
    return run_random_faults<ShareFault::kNone>(seed - cases.size(), verbose);
  };
  SeedProgram program{.command = fmt::format("{} --transitions", arguments[0]),
                      .run = run,
                      .default_seeds = cases.size() + kRandomSeeds};
  share_transition_counts();
  const int result = run_seed_program(program, arguments.subspan(2));
  const bool is_whole_run = arguments.size() == 2;
  return report_transition_counts() || !is_whole_run ? result : kFailed;
}

int run_directed_case(std::span<char*> arguments) {
  for (const DirectedCase& directed : directed_cases()) {
    if (directed.name != arguments[2]) continue;
    auto run = [&](uint64_t seed, bool verbose) { return run_case(directed, seed, verbose); };
    SeedProgram program{
        .command = fmt::format("{} --case {}", arguments[0], directed.name), .run = run, .default_seeds = 3};
    return run_seed_program(program, arguments.subspan(3));
  }
  fmt::print("There is no such case. The cases are:\n");
  for (const DirectedCase& directed : directed_cases()) fmt::print("{}\n", directed.name);
  return kFailed;
}

int run_tiered_program(std::span<char*> arguments) {
  SeedProgram program{.command = fmt::format("{} --tiered", arguments[0]),
                      .run = run_tiered<TierFault::kNone>,
                      .default_seeds = 50,
                      .first_fault = kFirstTieredFault,
                      .end_fault = Fault::kCount};
  program.planted = {{"a store that loses uploads", run_tiered<TierFault::kLostUploads>},
                     {"a store that ignores deletions", run_tiered<TierFault::kIgnoredDeletions>}};
  return run_seed_program(program, arguments.subspan(2));
}

int run_program(std::span<char*> arguments) {
  if (arguments.size() > 1 && std::string_view(arguments[1]) == "--tiered") return run_tiered_program(arguments);
  if (arguments.size() > 1 && std::string_view(arguments[1]) == "--transitions") return run_for_transitions(arguments);
  if (arguments.size() > 2 && std::string_view(arguments[1]) == "--case") return run_directed_case(arguments);
  SeedProgram program{.command = arguments[0],
                      .run = run_random_faults<ShareFault::kNone>,
                      .default_seeds = 50,
                      .first_fault = kFirstShareFault,
                      .end_fault = kFirstTieredFault};
  program.planted = {{"the election of a stale replica", run_with_stale_leader},
                     {"a damaged follower", run_with_damaged_follower},
                     {"a share group that skips records", run_random_faults<ShareFault::kSkippedRecords>},
                     {"a share group that gets aborted records", run_random_faults<ShareFault::kAbortedRecords>},
                     {"a share group without dead letters", run_random_faults<ShareFault::kNoDeadLetters>}};
  return run_seed_program(program, arguments.subspan(1));
}

}  // namespace
}  // namespace pelton::sim

int main(int count, char** arguments) { return pelton::sim::run_program({arguments, arguments + count}); }
