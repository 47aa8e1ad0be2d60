// The directed cases of pelton.follower.stall.ms (docs/design/slow-followers.md).
#include "tests/sim/cluster/stall_cases.h"

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

constexpr uint64_t kStallLimitNs = 250 * kMilli;
// A fault of this length outlasts the limit, but neither a session nor the lag time.
constexpr uint64_t kStallFaultNs = 900 * kMilli;

void use_stall_limit(Script& s, uint64_t limit_ns = kStallLimitNs) {
  set_stall_limit(s, limit_ns);
  s.run_for(200 * kMilli);
}

void create_with_stall_limit(Script& s) {
  s.create();
  s.commit("a");
  use_stall_limit(s);
}

uint64_t time_of(Script& s, const std::function<void()>& step) {
  const uint64_t start_ns = s.world.now_ns();
  step();
  return s.world.now_ns() - start_ns;
}

void require_no_isr_change(Script& s, const std::string& cause, const std::function<void()>& step) {
  const int32_t epoch = s.state().partition_epoch;
  step();
  s.run_for(kStallFaultNs);
  s.require(s.state().partition_epoch == epoch, cause + " removes nobody");
}

void keep_appending(Script& s, uint64_t duration_ns) {
  for (const uint64_t end_ns = s.world.now_ns() + duration_ns; s.world.now_ns() < end_ns; s.run_for(20 * kMilli)) {
    s.caller.send(1, append_request(s.route, s.batch("x"), 1));
  }
}

// Broker 3 stays cut off from the leader.
void remove_third_replica(Script& s) {
  s.cut(1, {3});
  s.commit("b");
  s.require(!has(s.state().isr, 3), "the commit follows the removal");
}

// Returns how long broker 3 has stayed outside the ISR after the network was mended.
uint64_t let_third_replica_return(Script& s) {
  s.mend(1, {3});
  const uint64_t away_ns = time_of(s, [&] { s.await_isr({1, 2, 3}); });
  s.run_for(100 * kMilli);
  return away_ns;
}

void stalled_follower_is_removed(Script& s) {
  create_with_stall_limit(s);
  const std::vector<std::function<void()>> faults = {
      [&] { s.machine(3).process.pause(kStallFaultNs); },
      [&] { s.machine(3).disk.faults.syncs_hang_until_ns = s.world.now_ns() + kStallFaultNs; },
      [&] {
        s.network.block(3, 1);
        s.world.after(kStallFaultNs, [&] { s.network.unblock(3, 1); });
      }};
  for (const auto& fault : faults) {
    fault();
    const uint64_t wait_ns = time_of(s, [&] { s.commit("b"); });
    s.require(wait_ns >= kStallLimitNs && wait_ns <= 600 * kMilli,
              fmt::format("the write waits for 250 to 600 ms, not {}", wait_ns / kMilli));
    s.require(s.state().isr.size() == 2 && !has(s.state().isr, 3), "only the follower has left the ISR");
    s.await_isr({1, 2, 3});
    s.run_for(kStallFaultNs);
  }
  s.require(stall_removals(s, 1) == faults.size(), "each removal is counted");
  s.require_log("abbb");
}

void stall_limit_changes_at_once(Script& s) {
  create_with_stall_limit(s);
  for (const uint64_t earlier_ns : {uint64_t{0}, 3600 * kSecond}) {
    use_stall_limit(s, earlier_ns);
    s.cut(1, {3});
    require_no_isr_change(s, "the earlier setting", [&] { s.append(1, "b"); });
    const uint64_t before = stall_removals(s, 1);
    use_stall_limit(s);
    s.await("the removal", [&] { return stall_removals(s, 1) > before; });
    let_third_replica_return(s);
  }
}

void stalled_partitions_share_requests(Script& s) {
  constexpr int32_t kPartitions = 100;
  s.controller.create_topic(s.route.topic, std::vector<BrokerIds>(kPartitions, {1, 2, 3}));
  s.await_healthy();
  const auto write_to_all = [&] {
    const auto left = std::make_shared<int32_t>(kPartitions);
    for (const Route& route : s.partitions()) {
      s.caller.send(1, append_request(route, s.batch("a"), -1), [left](const TransactionResponse&) { --*left; });
    }
    s.await("the responses", [&] { return *left == 0; });
  };
  write_to_all();
  use_stall_limit(s);
  int32_t requests = 0;
  s.quorum.interfere = [&](proto::ApiKey api) {
    requests += api == proto::ApiKey::kAlterPartition ? 1 : 0;
    return ControllerQuorum::Interference{};
  };
  s.cut(1, {3});
  write_to_all();
  s.await("all removals", [&] { return stall_removals(s, 1) >= kPartitions; });
  s.require(requests < kPartitions / 2, fmt::format("{} requests are far fewer than the partitions", requests));
  s.quorum.interfere = nullptr;
}

// Broker 2 has one record more than broker 3 when both stand still.
void common_delay_removes_nobody(Script& s) {
  create_with_stall_limit(s);
  require_no_isr_change(s, "a pause of both followers", [&] {
    s.machine(3).process.pause(kStallFaultNs);
    s.append(1, "b");
    s.await("one follower", [&] { return s.replica(2, s.route)->log().durable_end().offset == 2; });
    s.machine(2).process.pause(kStallFaultNs);
    s.machine(3).process.pause(kStallFaultNs);
    keep_appending(s, kStallFaultNs);
  });
  require_no_isr_change(s, "a delay of both disks", [&] {
    for (const int32_t id : {2, 3}) s.machine(id).disk.faults.syncs_hang_until_ns = s.world.now_ns() + kStallFaultNs;
    keep_appending(s, kStallFaultNs);
  });
}

void paused_leader_removes_nobody(Script& s) {
  create_with_stall_limit(s);
  BrokerProcess& leader = s.machine(1).process;
  require_no_isr_change(s, "a pause of the leader", [&] {
    s.cut(1, {3});
    s.append(1, "b");
    s.run_for(kStallLimitNs / 4);
    leader.pause(kStallFaultNs);
    s.mend(1, {3});
    s.run_for(kStallFaultNs);
  });
  for (size_t shard = 0; shard < leader.shard_count(); ++shard) {
    require_no_isr_change(s, "a pause of one shard", [&] {
      leader.pause(kStallFaultNs, shard);
      keep_appending(s, kStallFaultNs);
    });
  }
  require_no_isr_change(s, "the leader's own disk", [&] {
    s.machine(1).disk.faults.syncs_hang_until_ns = s.world.now_ns() + kStallFaultNs;
    s.commit("c");
  });
}

void idle_partition_removes_nobody(Script& s) {
  create_with_stall_limit(s);
  require_no_isr_change(s, "an idle partition", [&] { s.machine(3).process.pause(kStallFaultNs); });
}

void needed_follower_is_not_removed(Script& s) {
  const auto require_wait = [&](const std::string& cause) {
    require_no_isr_change(s, cause, [&] {
      s.machine(3).process.pause(kStallFaultNs);
      s.commit("b");
    });
  };
  create_with_stall_limit(s);
  s.network.reject(1, 2);
  require_wait("a remaining follower that cannot report on its copy");
  s.network.stop_rejecting(1, 2);
  s.route = {"strict"};
  s.create({{"min.insync.replicas", "3"}});
  require_wait("a minimum of three");
  s.route = {"pair"};
  s.controller.create_topic(s.route.topic, {{1, 3}}, {{"min.insync.replicas", "1"}});
  s.await_healthy();
  require_wait("a partition with two replicas");
}

void removal_waits_for_the_controller(Script& s) {
  create_with_stall_limit(s);
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  s.cut(1, {3});
  require_no_isr_change(s, "a leader without a controller", [&] { s.append(1, "b"); });
  s.require(s.read(1) == "a", "the high watermark stands still");
  s.quorum.end_outage();
  s.await("the commit", [&] { return s.replica(1, s.route)->high_watermark().offset == 2; });
  s.require(!has(s.state().isr, 3), "the commit follows the removal");
  let_third_replica_return(s);
  s.require_log("ab");
}

void removed_follower_waits_longer_each_time(Script& s) {
  create_with_stall_limit(s);
  for (const uint64_t wait_ns : {uint64_t{0}, kSecond, 2 * kSecond, 4 * kSecond}) {
    remove_third_replica(s);
    const uint64_t away_ns = let_third_replica_return(s);
    s.require(away_ns >= wait_ns && away_ns < wait_ns + kSecond,
              fmt::format("the follower returns after {} ms, not {}", wait_ns / kMilli, away_ns / kMilli));
  }
  remove_third_replica(s);
  s.mend(1, {3});
  s.run_for(kSecond);
  s.cut(1, {3});
  s.require(time_of(s, [&] { s.commit("c"); }) < kStallLimitNs, "a follower that has caught up holds nothing back");
}

void minimum_isr_waives_the_wait(Script& s) {
  create_with_stall_limit(s);
  for (int i = 0; i < 4; ++i) {
    remove_third_replica(s);
    let_third_replica_return(s);
  }
  remove_third_replica(s);
  s.mend(1, {3});
  const uint64_t away_ns = time_of(s, [&] {
    s.crash(2, CrashKind::kProcessKill);
    s.await_isr({1, 3});
  });
  s.require(away_ns < 4 * kSecond, "the follower does not wait for 8 s");
  s.commit("c");
}

// The second loss comes as soon as the controller has removed the follower, and the third takes both copies.
void leader_is_lost_after_a_removal(Script& s) {
  use_stall_limit(s);
  for (const std::string kind : {"acknowledged", "pending", "both"}) {
    s.route = {kind};
    s.create();
    s.commit("a");
    s.await_isr({1, 2, 3});
    if (kind == "pending") {
      s.cut(1, {3});
      s.append(1, "b");
      s.await_isr({1, 2});
    } else {
      remove_third_replica(s);
    }
    s.crash(1, CrashKind::kPowerLoss);
    if (kind == "both") s.crash(2, CrashKind::kPowerLoss);
    s.mend(1, {3});
    s.run_for(2 * kSessionNs);
    s.require(s.state().leader == (kind == "both" ? -1 : 2), "the removed follower is not elected");
    if (kind == "both") s.start(2);
    s.start(1);
    s.await_healthy();
    s.commit("c");
    s.require_log("abc");
  }
}

}  // namespace

void set_stall_limit(Cluster& cluster, uint64_t limit_ns) {
  cluster.report.note(fmt::format("pelton.follower.stall.ms becomes {}", limit_ns / kMilli));
  cluster.controller.configure(ConfigOwner::kBroker, "",
                               {{"pelton.follower.stall.ms", std::to_string(limit_ns / kMilli)}});
}

uint64_t stall_removals(Cluster& cluster, int32_t id) {
  BrokerProcess& process = cluster.machine(id).process;
  uint64_t sum = 0;
  for (ShardId shard = 0; process.ready() && shard < process.shard_count(); ++shard) {
    sum += process.shard(shard).services->isr.counters().stall_removals;
  }
  return sum;
}

std::vector<DirectedCase> stall_cases() {
  return {
      {"stalled_follower_is_removed", stalled_follower_is_removed},
      {"stall_limit_changes_at_once", stall_limit_changes_at_once},
      {"stalled_partitions_share_requests", stalled_partitions_share_requests},
      {"common_delay_removes_nobody", common_delay_removes_nobody},
      {"paused_leader_removes_nobody", paused_leader_removes_nobody},
      {"idle_partition_removes_nobody", idle_partition_removes_nobody},
      {"needed_follower_is_not_removed", needed_follower_is_not_removed},
      {"removal_waits_for_the_controller", removal_waits_for_the_controller},
      {"removed_follower_waits_longer_each_time", removed_follower_waits_longer_each_time},
      {"minimum_isr_waives_the_wait", minimum_isr_waives_the_wait},
      {"leader_is_lost_after_a_removal", leader_is_lost_after_a_removal},
  };
}

}  // namespace pelton::sim
