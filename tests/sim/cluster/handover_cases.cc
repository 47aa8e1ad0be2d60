#include <string>
#include <tuple>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/replica/isr/isr_shard.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

uint64_t isr_counter(Script& s, int32_t id, uint64_t broker::IsrCounters::* counter) {
  BrokerProcess& process = s.machine(id).process;
  uint64_t sum = 0;
  for (ShardId shard = 0; shard < process.shard_count(); ++shard) {
    sum += process.shard(shard).services->isr.counters().*counter;
  }
  return sum;
}

void send_uncommitted(Script& s, int32_t id) { s.caller.send(id, append_request(s.route, s.batch("x"), -1)); }

void unreachable_leader_hands_over(Script& s) {
  s.create();
  s.append(1, "a");
  s.commit("b");
  s.cut(1, {2, 3});
  s.commit("c");
  s.require(s.state().leader == 2 && s.state().leader_epoch == 1, "one election restores the writes");
  s.mend(1, {2, 3});
  s.require_log("abc");
}

// Broker 1 accepts no connections, but it can follow, so it is elected again as the preferred leader.
void unreachable_leader_is_elected_again(Script& s) {
  s.create();
  for (const int32_t follower : {2, 3}) s.network.reject(follower, 1);
  s.run_for(100 * kMilli);
  s.commit("a");
  s.require_log("a");
  s.move_leader(1);
  s.commit("b");
  s.require_log("ab");
  s.require(isr_counter(s, 1, &broker::IsrCounters::handovers) == 2, "each election causes one handover");
}

void unreachable_leader_keeps_its_records(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.append(1, "b");
  s.await_isr({1});
  s.await("the alert", [&] { return isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 1; });
  s.mend(1, {2, 3});
  s.require_log("ab");
  s.await("the end of the alert", [&] { return isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 0; });
}

void unreachable_successor_keeps_leading(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.cut(2, {3});
  send_uncommitted(s, 1);
  s.await_isr({2});
  s.run_for(3 * kReplicaLagNs);
  s.require(s.state().leader_epoch == 1, "the leadership moves only once");
  s.mend(1, {2, 3});
  s.mend(2, {3});
  s.require_log("a");
}

void handover_acknowledges_no_lost_record(Script& s) {
  s.create();
  s.commit("a");
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? kSecond : 0};
  };
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return isr_counter(s, 1, &broker::IsrCounters::handovers) == 1; });
  s.require(s.caller.call(1, append_request(s.route, s.batch("y"), 1)).error == proto::ErrorCode::kNotLeaderOrFollower,
            "a write with acks=1 fails during the handover");
  s.await_leader(2);  // Until it knows, broker 2 would store the uncommitted record that waits on its connection.
  s.mend(1, {2, 3});
  s.require_log("a");
}

void no_handover_to_dead_followers(Script& s) {
  s.create();
  s.commit("a");
  for (const int32_t follower : {2, 3}) s.crash(follower, CrashKind::kPowerLoss);
  send_uncommitted(s, 1);
  s.run_for(3 * kReplicaLagNs);
  s.require(s.state().leader_epoch == 0 && s.read(1) == "a", "the leader keeps serving reads");
  s.require(isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 0, "the leader does not count as isolated");
}

void no_handover_while_a_follower_fetches(Script& s) {
  const auto keep_writing = [&] {
    for (const uint64_t end_ns = s.world.now_ns() + 2 * kReplicaLagNs; s.world.now_ns() < end_ns;) s.commit("a");
  };
  s.create();
  keep_writing();
  s.cut(1, {3});
  keep_writing();
  s.require(s.state().leader_epoch == 0 && s.state().isr.size() == 2, "the leader only shrinks its ISR");
  s.require(isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 0, "the leader does not count as isolated");
}

// The last known leader has withdrawn, and then loses a log that it has never synced.
void power_loss_during_a_handover(Script& s) {
  s.create({{"flush.messages", "1000000"}});
  s.commit("a");
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? kSessionNs + 500 * kMilli : 0};
  };
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return isr_counter(s, 1, &broker::IsrCounters::handovers) == 1; });
  for (const int32_t follower : {2, 3}) s.crash(follower, CrashKind::kProcessKill);
  s.await("the withdrawal", [&] { return s.state().leader < 0; });
  s.require(s.state().last_known_leader == BrokerIds{1}, "no successor has led");
  s.quorum.interfere = [](proto::ApiKey) { return ControllerQuorum::Interference{}; };
  const std::string metadata = s.log_directory(1, s.route) + "/partition.metadata";
  s.crash(1, CrashKind::kPowerLoss);
  std::ignore = s.machine(1).disk.unlink(metadata);  // The power loss may have removed it already.
  // The current setting does not show whether the log has ever been synced.
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"flush.messages", "1"}});
  s.mend(1, {2, 3});
  for (const int32_t id : kBrokerIds) s.start(id);
  s.await_healthy();
  s.commit("b");
  s.require_log("ab");
}

}  // namespace

std::vector<DirectedCase> handover_cases() {
  return {
      {"unreachable_leader_hands_over", unreachable_leader_hands_over},
      {"unreachable_leader_is_elected_again", unreachable_leader_is_elected_again},
      {"unreachable_leader_keeps_its_records", unreachable_leader_keeps_its_records},
      {"unreachable_successor_keeps_leading", unreachable_successor_keeps_leading},
      {"handover_acknowledges_no_lost_record", handover_acknowledges_no_lost_record},
      {"power_loss_during_a_handover", power_loss_during_a_handover},
      {"no_handover_to_dead_followers", no_handover_to_dead_followers},
      {"no_handover_while_a_follower_fetches", no_handover_while_a_follower_fetches},
  };
}

}  // namespace pelton::sim
