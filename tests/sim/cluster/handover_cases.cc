#include <functional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/replica.h"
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

uint64_t handovers(Script& s) { return isr_counter(s, 1, &broker::IsrCounters::handovers); }

void delay_assignments(Script& s, uint64_t delay_ns) {
  s.quorum.interfere = [delay_ns](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? delay_ns : 0};
  };
}

void lose_followers(Script& s) {
  for (const int32_t follower : {2, 3}) s.crash(follower, CrashKind::kPowerLoss);
}

void require_first_leader(Script& s) {
  s.require(s.state().leader == 1 && s.state().leader_epoch == 0, "broker 1 has never stopped leading");
}

// Broker 3 stays down, so the writes need broker 1.
void require_writes_with_broker_2(Script& s) {
  s.start(2);
  s.await_isr({1, 2});
  s.commit("b");
  s.require(s.read(s.state().leader).starts_with("a"), "the committed record remains");
}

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
  s.require(handovers(s) == 2, "each election causes one handover");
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
  delay_assignments(s, kSecond);
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return handovers(s) == 1; });
  s.require(s.caller.call(1, append_request(s.route, s.batch("y"), 1)).error == proto::ErrorCode::kNotLeaderOrFollower,
            "a write with acks=1 fails during the handover");
  s.await_leader(2);  // Until it knows, broker 2 would store the uncommitted record that waits on its connection.
  s.mend(1, {2, 3});
  s.require_log("a");
}

void no_handover_to_dead_followers(Script& s) {
  s.create();
  s.commit("a");
  lose_followers(s);
  send_uncommitted(s, 1);
  s.run_for(3 * kReplicaLagNs);
  s.require(s.state().leader_epoch == 0 && s.read(1) == "a", "the leader keeps serving reads");
  s.require(isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 0, "the leader does not count as isolated");
}

// Two hosts lose power, each with a broker and a controller. The next controller renews the sessions of both brokers.
void no_handover_without_a_controller(Script& s) {
  s.create();
  s.commit("a");
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  lose_followers(s);
  send_uncommitted(s, 1);
  s.run_for(3 * kReplicaLagNs);
  s.append(1, "y");
  s.quorum.end_outage();
  require_writes_with_broker_2(s);
  require_first_leader(s);
}

void no_handover_within_the_controllers_session(Script& s) {
  s.controller.session_ns = 4 * kReplicaLagNs;
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  s.quorum.end_outage();
  s.create();
  s.commit("a");
  s.run_for(2 * s.controller.session_ns);
  lose_followers(s);
  send_uncommitted(s, 1);
  s.await_isr({1});
  s.require(s.controller.is_active(2) && s.controller.is_active(3), "the ISR shrinks after the lag time");
  s.run_for(2 * s.controller.session_ns);
  require_writes_with_broker_2(s);
  require_first_leader(s);
}

void no_handover_under_an_unknown_session(Script& s) {
  s.quorum.denies_describe_configs = true;
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  s.quorum.end_outage();
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the alert", [&] { return isr_counter(s, 1, &broker::IsrCounters::isolated_partitions) == 1; });
  s.run_for(2 * kReplicaLagNs);
  s.require(s.state().isr == BrokerIds{1}, "the leader has shrunk its ISR");
  require_first_leader(s);
}

// The request is lost with the controller, and the followers die before the next one is elected.
void handover_ends_with_its_controller(Script& s) {
  s.create();
  s.commit("a");
  delay_assignments(s, 200 * kMilli);
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return handovers(s) == 1; });
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  lose_followers(s);
  s.run_for(2 * kSessionNs);
  s.quorum.end_outage();
  s.run_for(3 * kSessionNs);
  require_first_leader(s);
  s.append(1, "y");
}

// The controller accepts the withdrawal and fails before broker 1 has learned of that.
void accepted_handover_outlasts_its_controller(Script& s) {
  s.create();
  s.commit("a");
  delay_assignments(s, 200 * kMilli);
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return handovers(s) == 1; });
  s.run_for(100 * kMilli);
  s.cut(1, {kControllerMachine});
  s.await_leader(2);
  s.run_for(4 * kSecond);
  s.require(s.caller.call(1, append_request(s.route, s.batch("y"), 1)).error != proto::ErrorCode::kNone,
            "broker 1 acknowledges no record that it will truncate");
}

// No evidence can rule this out, so the leader has to stay eligible.
void leader_returns_if_its_successors_die(Script& s) {
  s.create({{"flush.messages", "1000000"}});
  s.commit("a");
  delay_assignments(s, 200 * kMilli);
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return handovers(s) == 1; });
  lose_followers(s);
  s.await("a dead successor", [&] { return s.state().leader > 1; });
  s.await_leader(1);
  s.mend(1, {2, 3});
  require_writes_with_broker_2(s);
}

// The controller would forget the leader, and a shrink restores the writes.
void no_handover_with_a_minimum_of_one(Script& s) {
  s.create({{"min.insync.replicas", "1"}});
  s.commit("a");
  s.cut(1, {2, 3});
  s.commit("b");
  s.run_for(3 * kReplicaLagNs);
  require_first_leader(s);
}

// The metadata lists the followers as running for as long as the controller is down, and for a session after that.
void require_no_withdrawal_to_dead_followers(Script& s, const std::function<void()>& cause) {
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  lose_followers(s);
  cause();
  s.run_for(4 * kSecond);
  s.quorum.end_outage();
  s.await("the fencing", [&] { return !s.controller.is_active(2) && !s.controller.is_active(3); });
  require_first_leader(s);
}

void full_leader_needs_a_live_successor(Script& s) {
  turn_tails_off(s);
  s.create();
  s.commit("a");
  require_no_withdrawal_to_dead_followers(s, [&] {
    s.machine(1).disk.set_space(0);
    s.caller.send(1, append_request(s.route, s.batch(std::string(1000, 'x')), -1));
    s.await("the impairment", [&] { return s.replica(1, s.route)->replica()->condition().impairment().has_value(); });
  });
  s.require(s.read(1) == "a", "the leader serves reads");
}

void full_leader_hands_over_without_a_query(Script& s) {
  turn_tails_off(s);
  s.create();
  s.commit("a");
  for (const int32_t follower : {2, 3}) s.network.reject(1, follower);
  s.machine(1).disk.set_space(0);
  s.caller.send(1, append_request(s.route, s.batch(std::string(1000, 'x')), -1));
  s.await_leader(2);
}

// Broker 3 responds, but the controller would elect broker 2.
void handover_needs_the_first_successor(Script& s) {
  s.controller.session_ns = 10 * kSecond;
  s.create();
  s.commit("a");
  s.run_for(kSecond);
  s.crash(2, CrashKind::kPowerLoss);
  s.run_for(4 * kSecond);
  s.require(s.hand_over(1, s.route) == proto::ErrorCode::kNone, "the leader accepts the request");
  s.run_for(3 * kSecond);
  require_first_leader(s);
}

void operators_handover_needs_a_live_successor(Script& s) {
  s.create();
  s.commit("a");
  require_no_withdrawal_to_dead_followers(
      s, [&] { s.require(s.hand_over(1, s.route) == proto::ErrorCode::kNone, "the leader accepts the request"); });
  require_writes_with_broker_2(s);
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
  delay_assignments(s, kSessionNs + (500 * kMilli));
  s.cut(1, {2, 3});
  send_uncommitted(s, 1);
  s.await("the decision", [&] { return handovers(s) == 1; });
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
      {"no_handover_without_a_controller", no_handover_without_a_controller},
      {"no_handover_within_the_controllers_session", no_handover_within_the_controllers_session},
      {"no_handover_under_an_unknown_session", no_handover_under_an_unknown_session},
      {"handover_ends_with_its_controller", handover_ends_with_its_controller},
      {"leader_returns_if_its_successors_die", leader_returns_if_its_successors_die},
      {"no_handover_with_a_minimum_of_one", no_handover_with_a_minimum_of_one},
      {"full_leader_needs_a_live_successor", full_leader_needs_a_live_successor},
      {"operators_handover_needs_a_live_successor", operators_handover_needs_a_live_successor},
      {"accepted_handover_outlasts_its_controller", accepted_handover_outlasts_its_controller},
      {"full_leader_hands_over_without_a_query", full_leader_hands_over_without_a_query},
      {"handover_needs_the_first_successor", handover_needs_the_first_successor},
      {"no_handover_while_a_follower_fetches", no_handover_while_a_follower_fetches},
  };
}

}  // namespace pelton::sim
