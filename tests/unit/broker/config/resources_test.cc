#include "broker/core/config/resources.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <optional>

#include "broker/core/config/broker_config.h"

namespace pelton::broker {
namespace {

constexpr size_t mib(size_t count) { return count << 20; }

HostLimits large_host(std::optional<double> cpu_quota, std::optional<uint64_t> memory) {
  return {.cores = 64, .cpu_quota = cpu_quota, .machine_memory = mib(262'144), .cgroup_memory = memory};
}

BrokerConfig fitted_to(const HostLimits& host) {
  BrokerConfig config;
  EXPECT_TRUE(fit_to_limits(config, host).empty());
  return config;
}

TEST(ResourcesTest, WithoutLimitsTheDefaultsStay) {
  const HostLimits host = large_host({}, {});
  const BrokerConfig config = fitted_to(host);
  EXPECT_EQ(config.shards, 64);
  EXPECT_TRUE(config.pin_shards);
  EXPECT_TRUE(config.layers.from_files.empty());
  EXPECT_EQ(worker_thread_count(config, host), 64);
  const MemoryBudgets budgets = memory_budgets(config, 64, host);
  EXPECT_EQ(budgets.receive_buffers, mib(512));
  EXPECT_EQ(budgets.read_buffers, mib(256));
  EXPECT_EQ(budgets.request_memory, mib(512));
  EXPECT_EQ(budgets.io_buffers, 128U * 136 * 1024);
  EXPECT_EQ(budgets.groups, mib(32'768));
  EXPECT_EQ(budgets.transactions, mib(32'768));
  EXPECT_EQ(budgets.compaction_keys, mib(128));
  EXPECT_EQ(budgets.large_response, mib(144));
}

TEST(ResourcesTest, WorkersFollowTheShardsWithinTheMemory) {
  const HostLimits host = large_host({}, {});
  BrokerConfig config;
  config.shards = 192;
  EXPECT_EQ(worker_thread_count(config, host), 192);
  EXPECT_EQ(memory_budgets(config, 192, host).worker_output, 192 * mib(16));
  config.memory_bytes = mib(4096);
  EXPECT_EQ(worker_thread_count(config, host), 16);
  EXPECT_EQ(memory_budgets(config, 192, host).worker_output, mib(128));
  config.memory_bytes = mib(128);
  EXPECT_EQ(worker_thread_count(config, host), 1);
}

TEST(ResourcesTest, TieringJobsFollowTheShardsUnlessTheyAreSet) {
  BrokerConfig tiered;
  tiered.remote.enabled = true;
  const auto with_shards = [&](int shards) {
    BrokerConfig config = tiered;
    config.shards = shards;
    EXPECT_TRUE(fit_to_limits(config, large_host({}, {})).empty());
    return config.remote;
  };
  EXPECT_EQ(with_shards(2).max_copies, 10);
  EXPECT_EQ(with_shards(8).max_copies, 16);
  EXPECT_EQ(with_shards(64).max_copies, 32);
  EXPECT_EQ(with_shards(64).max_deletions, 16);
  tiered.layers.from_files["remote.log.manager.copier.thread.pool.size"] = "10";
  EXPECT_EQ(with_shards(64).max_copies, 10);
}

TEST(ResourcesTest, AmpleLimitActsLikeAMachineOfThatSize) {
  const HostLimits host = large_host(2, mib(2048));
  const MemoryBudgets budgets = memory_budgets(fitted_to(host), 2, host);
  const MemoryBudgets machine = memory_budgets(BrokerConfig{}, 2, {.cores = 2, .machine_memory = mib(2048)});
  EXPECT_EQ(budgets.receive_buffers, machine.receive_buffers);
  EXPECT_EQ(budgets.read_buffers, machine.read_buffers);
  EXPECT_EQ(budgets.groups, machine.groups);
  EXPECT_EQ(fitted_to(large_host({}, mib(2048))).socket_request_max_bytes, 104'857'600);
}

TEST(ResourcesTest, GroupsAndTransactionsKeepTheirShareUnderATightLimit) {
  const HostLimits host = large_host(2, mib(1024));
  const MemoryBudgets budgets = memory_budgets(fitted_to(host), 2, host);
  EXPECT_EQ(budgets.groups, mib(128));
  EXPECT_EQ(budgets.transactions, mib(128));
}

TEST(ResourcesTest, QuotaBoundsShardsAndWorkers) {
  EXPECT_EQ(fitted_to(large_host(0.1, {})).shards, 1);
  EXPECT_EQ(fitted_to(large_host(1e12, {})).shards, 64);
  const HostLimits host = large_host(2.5, {});
  const BrokerConfig config = fitted_to(host);
  EXPECT_EQ(config.shards, 3);
  EXPECT_FALSE(config.pin_shards);
  EXPECT_EQ(worker_thread_count(config, host), 3);
}

TEST(ResourcesTest, MemoryBoundsShardsAndRequests) {
  const BrokerConfig small = fitted_to(large_host({}, mib(128)));
  EXPECT_EQ(small.shards, 2);
  EXPECT_FALSE(small.pin_shards);
  EXPECT_EQ(small.socket_request_max_bytes, 13'107'200);
  EXPECT_EQ(small.connection_limits.all.max_connections, 512);
  const BrokerConfig roomy = fitted_to(large_host(2, mib(1024)));
  EXPECT_EQ(roomy.socket_request_max_bytes, 104'857'600);
  EXPECT_EQ(roomy.socket_receive_buffer_bytes, -1);
}

TEST(ResourcesTest, DerivedRequestSizeHoldsTheLargestBatch) {
  BrokerConfig config;
  config.log_defaults.max_message_bytes = 30'000'000;
  EXPECT_EQ(fit_to_limits(config, large_host({}, mib(128))).size(), 1U);
  EXPECT_EQ(config.socket_request_max_bytes, 52'428'800);
}

TEST(ResourcesTest, ManyShardsDoNotLowerTheRequestSize) {
  for (const int shards : {4, 5, 192}) {
    BrokerConfig config;
    config.shards = shards;
    fit_to_limits(config, large_host({}, mib(1024)));
    EXPECT_EQ(config.socket_request_max_bytes, 52'428'800) << shards << " shards";
  }
  BrokerConfig config;
  config.socket_request_max_bytes = 4'000'000;
  config.layers.from_files["socket.request.max.bytes"] = "4000000";
  fit_to_limits(config, large_host({}, mib(1024)));
  EXPECT_EQ(config.socket_request_max_bytes, 4'000'000);
}

TEST(ResourcesTest, SessionSlotsOfAClusterFollowTheShards) {
  const auto slots_for = [](BrokerConfig config, int shards) {
    config.shards = shards;
    fit_to_limits(config, large_host({}, {}));
    return config.max_fetch_sessions;
  };
  BrokerConfig config;
  EXPECT_EQ(slots_for(config, 192), 1000);
  config.cluster.enabled = true;
  EXPECT_EQ(slots_for(config, 2), 1000);
  EXPECT_EQ(slots_for(config, 192), 48'000);
  config.layers.from_files["max.incremental.fetch.session.cache.slots"] = "1000";
  EXPECT_EQ(slots_for(config, 192), 1000);
}

TEST(ResourcesTest, ExplicitSettingsAreKept) {
  const HostLimits host = large_host(1, mib(128));
  BrokerConfig config;
  config.shards = 4;
  config.queued_max_request_bytes = mib(1024);
  config.groups_max_bytes = mib(100);
  for (const char* key : {"pelton.pin.shards", "socket.request.max.bytes", "log.cleaner.dedupe.buffer.size"}) {
    config.layers.from_files[key] = "the default";
  }
  EXPECT_EQ(fit_to_limits(config, host).size(), 3U);
  EXPECT_EQ(config.shards, 4);
  EXPECT_TRUE(config.pin_shards);
  EXPECT_EQ(config.socket_request_max_bytes, 104'857'600);
  const MemoryBudgets budgets = memory_budgets(config, 4, host);
  EXPECT_EQ(budgets.receive_buffers, mib(256));
  EXPECT_EQ(budgets.groups, mib(100));
  EXPECT_EQ(budgets.compaction_keys, mib(128));
}

TEST(ResourcesTest, MemorySettingOverridesTheCgroup) {
  const HostLimits host = large_host({}, mib(128));
  BrokerConfig config;
  config.memory_bytes = mib(256);
  EXPECT_EQ(fit_to_limits(config, host).size(), 1U);
  EXPECT_EQ(config.shards, 4);
  config.memory_bytes = 0;
  EXPECT_EQ(memory_budgets(config, 1, host).memory, mib(32));
}

}  // namespace
}  // namespace pelton::broker
