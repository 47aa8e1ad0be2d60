// The time that the CLI takes to plan a rebalance of a skewed cluster, and to give a new broker its share.
#include <benchmark/benchmark.h>

#include "reactor/base/check.h"
#include "tests/unit/cli/generated_cluster.h"

namespace pelton::cli {
namespace {

void plan_rebalance(benchmark::State& state) {
  GeneratedCluster cluster(
      {.brokers = static_cast<int32_t>(state.range(0)), .partitions = static_cast<size_t>(state.range(1) / 3)}, 1);
  if (state.range(2) == 1) {
    cluster.apply(*plan_replicas(cluster.state, {.rebalance = true}));
    cluster.add_broker();
  }
  std::vector<Placement> plan;
  for (auto iteration : state) {
    benchmark::DoNotOptimize(iteration);
    plan = *plan_replicas(cluster.state, {.rebalance = true});
  }
  CHECK(cluster.is_changed_by(plan));
  state.counters["fair_shares_copied"] = static_cast<double>(cluster.apply(plan)) / cluster.fair_share_of_bytes();
  state.counters["peak_traffic"] = cluster.peak(&BrokerLoad::write_rate);
  state.counters["peak_bytes"] = cluster.peak(&BrokerLoad::bytes);
}
BENCHMARK(plan_rebalance)
    ->ArgNames({"brokers", "replicas", "new_broker"})
    ->ArgsProduct({{10}, {20'000}, {0, 1}})
    ->ArgsProduct({{100}, {200'001}, {0, 1}})
    ->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace pelton::cli
