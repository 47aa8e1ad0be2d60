// Tests the lookup and the measurement of quotas against a simulated clock.

#include "broker/security/quota/client_meter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <thread>
#include <vector>

#include "broker/security/quota/address_quotas.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::quota::client_meter_test {
namespace {

using Entity = std::vector<proto::ClientQuotaRecord::EntityData>;
constexpr auto kDefault = std::nullopt;
constexpr uint64_t kSecond = kNsPerSecond;
constexpr uint64_t kMegabyte = 1'000'000;

struct Quotas : testing::Test {
  void set(Entity entity, QuotaType type, std::optional<double> rate) {
    quotas.apply({.entity = entity, .key = name(type), .value = rate.value_or(0), .remove = !rate});
  }
  ClientMeter connect(std::string_view user, std::string_view client_id, BucketTable* table = nullptr) {
    ClientMeter meter(table != nullptr ? *table : buckets, windows, user);
    meter.select(quotas, client_id);
    return meter;
  }

  // Runs 8 connections for 30 s. `step` sends one request, adds to the bytes and returns the time until the next.
  void expect_fair_share_of_10_megabytes(auto step) {
    std::vector<uint64_t> next_ns(8, 0);
    std::vector<uint64_t> bytes(8, 0);
    while (true) {
      auto i = static_cast<size_t>(std::ranges::min_element(next_ns) - next_ns.begin());
      if (next_ns[i] >= 30 * kSecond) break;
      next_ns[i] += kNsPerMs + step(i, next_ns[i], bytes[i]);
    }
    uint64_t total = 0;
    for (uint64_t each : bytes) {
      total += each;
      EXPECT_GT(each, 300 * kMegabyte / 8 / 2);
    }
    EXPECT_GE(total, 300 * kMegabyte);
    EXPECT_LE(total, 321 * kMegabyte);  // The burst is 10 MB, and each connection may be one request ahead.
  }

  ClientQuotas quotas;
  BucketTable buckets{42};
  Windows windows;
};

TEST_F(Quotas, TheMostSpecificEntityAppliesAndDecidesWhoShares) {
  struct Level {
    Entity entity;
    bool shared_by_users;
    bool shared_by_client_ids;
  };
  const std::vector<Level> levels = {
      {{{"user", "ann"}, {"client-id", "app"}}, false, false},
      {{{"user", "ann"}, {"client-id", kDefault}}, false, false},
      {{{"user", "ann"}}, false, true},
      {{{"user", kDefault}, {"client-id", "app"}}, false, false},
      {{{"user", kDefault}, {"client-id", kDefault}}, false, false},
      {{{"user", kDefault}}, false, true},
      {{{"client-id", "app"}}, true, false},
      {{{"client-id", kDefault}}, true, false},
  };
  for (size_t i = 0; i < levels.size(); ++i) set(levels[i].entity, QuotaType::kFetch, 1 + i);
  auto id = [&](std::string_view user, std::string_view client_id) {
    auto limit = find_limit(buckets, quotas, QuotaType::kFetch, user, client_id);
    return limit ? limit->key.id : 0;
  };
  for (size_t i = 0; i < levels.size(); ++i) {
    EXPECT_EQ(quotas.match(QuotaType::kFetch, "ann", "app")->rate, 1 + i);
    EXPECT_FALSE(quotas.match(QuotaType::kProduce, "ann", "app"));
    EXPECT_EQ(id("ann", "app") == id("bob", "app"), levels[i].shared_by_users) << i;
    EXPECT_EQ(id("ann", "app") == id("ann", "other"), levels[i].shared_by_client_ids) << i;
    set(levels[i].entity, QuotaType::kFetch, std::nullopt);
  }
  EXPECT_FALSE(quotas.limits_clients());
  EXPECT_EQ(quotas.total_name_bytes(), 0u);
}

TEST_F(Quotas, ProducersShareTheRate) {
  set({{"user", "ann"}}, QuotaType::kProduce, 10 * kMegabyte);
  for (bool reconnects : {false, true}) {
    BucketTable table(1);
    std::vector<std::optional<ClientMeter>> meters(8);
    expect_fair_share_of_10_megabytes([&](size_t i, uint64_t now_ns, uint64_t& bytes) -> uint64_t {
      if (!meters[i]) meters[i].emplace(connect("ann", "app", &table));
      if (uint64_t wait_ns = meters[i]->produce_wait_ns(now_ns, kMegabyte); wait_ns > 0) return wait_ns;
      bytes += kMegabyte;
      uint64_t delay_ns = meters[i]->charge_produce(now_ns, kMegabyte);
      if (reconnects) meters[i].reset();
      return reconnects ? 0 : delay_ns;
    });
    EXPECT_EQ(connect("bob", "app", &table).charge_produce(30 * kSecond, 100 * kMegabyte), 0u);
  }
}

TEST_F(Quotas, SmallRequestsOfNewConnectionsDoNotWaitBehindLargeOnes) {
  set({{"user", "ann"}}, QuotaType::kProduce, 20'000);
  connect("ann", "app").charge_produce(0, kMegabyte);
  EXPECT_EQ(connect("ann", "app").produce_wait_ns(0, 100'000), 49 * kSecond);
  EXPECT_EQ(connect("ann", "app").produce_wait_ns(0, 15'000), 0U);
  ClientMeter waiting = connect("ann", "app");
  EXPECT_EQ(waiting.produce_wait_ns(0, 15'000), 49 * kSecond);
  EXPECT_EQ(connect("ann", "app").produce_wait_ns(0, 200), 0U);
  EXPECT_EQ(waiting.produce_wait_ns(3 * kSecond, 15'000), 0U);
}

TEST_F(Quotas, ReconnectingForEachSmallRequestDoesNotEvadeTheRate) {
  set({{"user", "ann"}}, QuotaType::kProduce, 20'000);
  std::vector<std::optional<ClientMeter>> meters(8);
  uint64_t total = 0;
  for (uint64_t now_ns = 0; now_ns < 100 * kSecond; now_ns += 10 * kNsPerMs) {
    for (auto& meter : meters) {
      if (!meter) meter.emplace(connect("ann", "app"));
      if (meter->produce_wait_ns(now_ns, 1000) > 0) continue;
      meter->charge_produce(now_ns, 1000);
      total += 1000;
      meter.reset();
    }
  }
  EXPECT_GE(total, 100U * 20'000);
  EXPECT_LE(total, 103U * 20'000);  // The quota and the allowance each begin with one window.
}

TEST_F(Quotas, WorkerTimeIsWorkedOffInFull) {
  set({{"user", "ann"}}, QuotaType::kRequestTime, 2);
  ClientMeter meter = connect("ann", "app");
  EXPECT_TRUE(meter.has_room_for_jobs(0, kNsPerMs));
  EXPECT_FALSE(meter.has_room_for_jobs(0, 400 * kNsPerMs));
  EXPECT_EQ(meter.charge_worker(0, 400 * kNsPerMs), 19 * kSecond);
  EXPECT_EQ(connect("ann", "app").request_delay_ns(0), kSecond);
  EXPECT_EQ(connect("ann", "app").worker_wait_ns(0), 19 * kSecond);
  EXPECT_EQ(connect("bob", "app").worker_wait_ns(0), 0U);
  // The connection that was muted is served, although another one has used the quota since.
  connect("ann", "app").charge_worker(kSecond, 400 * kNsPerMs);
  EXPECT_EQ(meter.worker_wait_ns(19 * kSecond), 0U);
}

TEST_F(Quotas, OtherShardsChargeTheSameRequestTime) {
  set({{"user", "bob"}}, QuotaType::kProduce, 1);
  EXPECT_EQ(connect("bob", "app").time_meter(), nullptr);
  set({{"user", "ann"}}, QuotaType::kRequestTime, 10);
  connect("ann", "app").time_meter()->charge(0, 150 * kNsPerMs);
  EXPECT_EQ(connect("ann", "app").request_delay_ns(0), 500 * kNsPerMs);
}

TEST_F(Quotas, ConsumersShareTheRateWhateverTheyAskFor) {
  set({{"user", "ann"}}, QuotaType::kFetch, 10 * kMegabyte);
  std::vector<ClientMeter> meters(8, connect("ann", "app"));
  expect_fair_share_of_10_megabytes([&](size_t i, uint64_t now_ns, uint64_t& bytes) {
    auto size = static_cast<uint64_t>(meters[i].limit_fetch(now_ns, 50 << 20));
    auto decision = meters[i].admit_fetch(now_ns, size);
    if (decision.admitted) bytes += size;
    return decision.delay_ns;
  });
}

TEST_F(Quotas, PipelinedAndReconnectedFetchesGetNothingWhileTheQuotaIsExceeded) {
  set({{"user", "ann"}}, QuotaType::kFetch, 1000);
  ClientMeter meter = connect("ann", "app");
  EXPECT_EQ(meter.admit_fetch(0, 3000).delay_ns, 2 * kSecond);
  EXPECT_FALSE(meter.admit_fetch(0, 3000).admitted);
  EXPECT_FALSE(connect("ann", "other").admit_fetch(kSecond, 3000).admitted);
  EXPECT_TRUE(meter.admit_fetch(2 * kSecond, 3000).admitted);
}

TEST_F(Quotas, NewClientIdsDoNotRenewADefaultQuota) {
  set({{"client-id", kDefault}}, QuotaType::kProduce, 1000);
  ClientMeter meter = connect("ann", "");
  EXPECT_EQ(meter.charge_produce(0, 1000), 0u);
  for (uint64_t i = 1; i < 100; ++i) {
    meter.select(quotas, std::to_string(i));
    EXPECT_EQ(meter.charge_produce(0, 1000), i * kSecond);
  }
}

TEST_F(Quotas, AFullTableStillThrottlesAndSparesConfiguredEntities) {
  set({{"client-id", kDefault}}, QuotaType::kProduce, 1000);
  set({{"user", "bob"}}, QuotaType::kProduce, 1000);
  BucketTable table(7, 1);
  auto charge = [&](uint64_t client, uint64_t now_ns) {
    return connect("ann", std::to_string(client), &table).charge_produce(now_ns, 1000);
  };
  for (uint64_t i = 0; i < BucketTable::kWays; ++i) EXPECT_EQ(charge(i, 0), 0u);
  for (uint64_t i = 0; i < 20; ++i) EXPECT_EQ(charge(100 + i, 0), i * kSecond);
  EXPECT_EQ(connect("bob", "app", &table).charge_produce(0, 1000), 0u);
  // The first buckets are full again after 1 s, so their slots are free.
  for (uint64_t i = 0; i < BucketTable::kWays; ++i) EXPECT_EQ(charge(200 + i, kSecond), 0u);
}

TEST_F(Quotas, OnlyAChangeOfItsOwnQuotaResetsAConnection) {
  set({{"user", "ann"}}, QuotaType::kProduce, 1);
  ClientMeter meter = connect("ann", "app");
  EXPECT_EQ(meter.charge_produce(0, 101), 100 * kSecond);
  set({{"user", "bob"}}, QuotaType::kProduce, 1);
  EXPECT_FALSE(meter.refresh(quotas));
  EXPECT_EQ(meter.charge_produce(0, 1), 101 * kSecond);
  set({{"user", "ann"}}, QuotaType::kProduce, 1000);
  EXPECT_TRUE(meter.refresh(quotas));
  EXPECT_EQ(meter.charge_produce(0, 101), 0u);
}

TEST_F(Quotas, TheDelayForRequestTimeIsAtMostOneWindow) {
  set({{"user", "ann"}}, QuotaType::kRequestTime, 10);
  ClientMeter meter = connect("ann", "app");
  meter.charge_time(0, 150 * kNsPerMs);
  EXPECT_EQ(meter.request_delay_ns(0), 500 * kNsPerMs);
  meter.charge_time(0, 100 * kSecond);
  EXPECT_EQ(meter.request_delay_ns(0), kSecond);
  EXPECT_EQ(meter.request_delay_ns(11 * kSecond), 0u);
}

TEST_F(Quotas, UnusableStoredRatesGiveABoundedDelay) {
  for (double rate : {0.0, -1.0, 1e-300, std::nan("")}) {
    set({{"user", "ann"}}, QuotaType::kProduce, rate);
    EXPECT_EQ(connect("ann", "app").charge_produce(0, INT32_MAX), kMaxBacklogNs - kSecond) << rate;
  }
  set({{"user", "ann"}}, QuotaType::kProduce, INFINITY);
  EXPECT_EQ(connect("ann", "app").charge_produce(0, INT32_MAX), 0u);
}

TEST_F(Quotas, ConcurrentChargesAreAllCounted) {
  constexpr BucketKey kKey{.id = 5};
  auto charge = [&] {
    for (int i = 0; i < 100'000; ++i) buckets.charge(kKey, 0, 1);
  };
  std::thread other(charge);
  charge();
  other.join();
  EXPECT_EQ(buckets.backlog_ns(kKey, 0), 200'000u);
}

TEST_F(Quotas, EachAddressHasItsOwnConnectionRate) {
  set({{"ip", kDefault}}, QuotaType::kConnections, 2);
  set({{"ip", "0:0::1"}}, QuotaType::kConnections, 5);
  AddressQuotas addresses;
  auto admitted = [&](const std::string& address, uint64_t now_ns) {
    int count = 0;
    for (int i = 0; i < 100; ++i) count += addresses.admit(buckets, windows, quotas, address, now_ns) == 0 ? 1 : 0;
    return count;
  };
  EXPECT_EQ(admitted("127.0.0.1", 0), 20);
  EXPECT_EQ(admitted("127.0.0.2", 0), 20);
  EXPECT_EQ(admitted("::1", 0), 50);
  EXPECT_EQ(admitted("127.0.0.1", kSecond), 2);  // Rejected connections were not counted.
  set({{"ip", kDefault}}, QuotaType::kConnections, std::nullopt);
  EXPECT_EQ(admitted("127.0.0.1", kSecond), 100);
}

TEST_F(Quotas, EverySpellingOfAnAddressFindsItsConnections) {
  for (const char* name : {"10.0.0.1", "::ffff:10.0.0.2", "localhost", "[0::2]", "example.com"})
    set({{"ip", name}}, QuotaType::kConnections, 0.01);
  AddressQuotas addresses;
  for (const char* address : {"10.0.0.1", "10.0.0.2", "127.0.0.1", "::2"})
    EXPECT_GT(addresses.admit(buckets, windows, quotas, address, 0), 0U) << address;
  for (const char* address : {"10.0.0.3", "::10.0.0.1", "0.0.0.2"})
    EXPECT_EQ(addresses.admit(buckets, windows, quotas, address, 0), 0U) << address;
}

// A fetched metadata snapshot is replayed into a new store, which may get as many records as the old one.
TEST_F(Quotas, ReadersNoticeAReplacedStore) {
  auto replace_store = [&](double rate) {
    quotas = {};
    set({{"user", "ann"}}, QuotaType::kFetch, rate);
    set({{"ip", kDefault}}, QuotaType::kConnections, rate);
  };
  AddressQuotas addresses;
  replace_store(0.01);
  ClientMeter meter = connect("ann", "app");
  EXPECT_GT(addresses.admit(buckets, windows, quotas, "127.0.0.1", 0), 0U);
  replace_store(1000);
  EXPECT_TRUE(meter.refresh(quotas));
  EXPECT_EQ(addresses.admit(buckets, windows, quotas, "127.0.0.1", 0), 0U);
}

}  // namespace
}  // namespace pelton::broker::quota::client_meter_test
