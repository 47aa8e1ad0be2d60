// sim_test: the single-node simulation. seed_runner.h describes its arguments.
// With `--tiered` before them, the topics use tiered storage.
#include <cstdio>
#include <string_view>

#include "reactor/base/log.h"
#include "tests/sim/seed_runner.h"
#include "tests/sim/simulation.h"

namespace {

using namespace pelton::sim;

// Dead brokers hang on it, reachable to the end.
Simulation* running = nullptr;

int run_here(const SimulationOptions& options) {
  // With a trace or without: lines that are told now and then have timers, when they are told at all.
  pelton::log_start(pelton::LogLevel::kError);
  running = new Simulation(options);
  bool ok = running->run();
  pelton::log_stop();
  add_to_total(running->tally());
  std::printf("seed %llu: %s\n", static_cast<unsigned long long>(options.seed),
              running->summary().c_str());
  if (!ok)
    std::printf("seed %llu: VIOLATION %s\n", static_cast<unsigned long long>(options.seed),
                running->violation().c_str());
  std::fflush(stdout);
  if (ok) return kPassed;
  return running->promise_broken() ? kPromiseBroken : kFailed;
}

SeededRun run_with(SimulationOptions options) {
  return [options](uint64_t seed, bool trace) mutable {
    options.seed = seed;
    options.trace = trace;
    return run_here(options);
  };
}

SeedProgram tiered_program(const std::string& path) {
  const auto planted = [](TierFault fault) { return run_with({.tiered = true, .tier_fault = fault}); };
  SeedProgram program{.command = path + " --tiered",
                      .run = planted(TierFault::kNone),
                      .default_seeds = 50,
                      .first_fault = kFirstTieredFault,
                      .end_fault = kFirstTieredClusterFault};
  program.planted = {{"a store that loses uploads", planted(TierFault::kLostUploads)},
                     {"a store that ignores deletions", planted(TierFault::kIgnoredDeletions)},
                     {"a store that loses transaction indexes", planted(TierFault::kLostAborts)},
                     {"retention that deletes too early", planted(TierFault::kEarlyRetention)}};
  return program;
}

}  // namespace

int main(int count, char** arguments) {
  if (count > 1 && std::string_view(arguments[1]) == "--tiered")
    return run_seed_program(tiered_program(arguments[0]), {arguments + 2, arguments + count});
  SeedProgram program{.command = arguments[0], .run = run_with({}), .end_fault = kFirstClusterFault};
  program.planted = {{"a disk whose syncs lie", run_with({.sync_lies = true})},
                     {"a disk whose journal writes lie", run_with({.durable_write_lies = true})},
                     {"a producer without idempotence", run_with({.library_is_idempotent = false})},
                     {"a share group that loses accepts", run_with({.share_fault = ShareFault::kLostAccepts})}};
  return run_seed_program(program, {arguments + 1, arguments + count});
}
