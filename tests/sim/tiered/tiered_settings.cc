#include "tests/sim/tiered/tiered_settings.h"

#include <fmt/format.h>

#include "tests/sim/tiered/sim_bucket.h"

namespace pelton::sim {

void add_tiered_overrides(World& world, std::vector<std::string>& overrides) {
  const std::vector<std::string> settings = {
      "remote.log.storage.system.enable=true",
      "rsm.config.storage.root=/unused",
      fmt::format("rsm.config.key.prefix={}", SimBucket::kPrefix),
      "rlmm.config.remote.log.metadata.topic.num.partitions=2",
      // The broker expects late writes for 120 of these intervals, which has to exceed the delays of SimBucket.
      "remote.log.manager.task.interval.ms=100",
      "remote.log.manager.task.retry.backoff.ms=20",
      fmt::format("remote.log.manager.task.retry.backoff.max.ms={}", world.between(40, 500)),
      fmt::format("remote.log.manager.copier.thread.pool.size={}", world.between(2, 10)),
      fmt::format("remote.log.reader.threads={}", world.between(1, 10)),
      fmt::format("pelton.remote.cache.bytes={}", 1 << world.between(16, 21)),
      fmt::format("follower.fetch.last.tiered.offset.enable={}", world.chance(0.5)),
      "log.initial.task.delay.ms=100",
      fmt::format("log.retention.check.interval.ms={}", world.between(100, 700)),
  };
  overrides.insert(overrides.end(), settings.begin(), settings.end());
  if (world.chance(0.2)) overrides.emplace_back("remote.log.manager.copy.max.bytes.per.second=100000");
  if (world.chance(0.2)) overrides.emplace_back("remote.log.manager.fetch.max.bytes.per.second=200000");
}

Configs draw_tiered_configs(World& world) {
  return {{"remote.storage.enable", "true"},
          {"retention.ms", "-1"},
          {"segment.ms", std::to_string(world.between(300, 2'500))},
          {"local.retention.ms", std::to_string(world.between(400, 2'000))},
          {"local.retention.bytes", world.chance(0.3) ? "2000" : "-2"},
          {"remote.copy.lag.ms", world.chance(0.2) ? "300" : "0"},
          {"file.delete.delay.ms", world.chance(0.5) ? "0" : "500"}};
}

}  // namespace pelton::sim
