// The directed cases in which the controller keeps a removed replica eligible to lead
// (docs/design/replicas.md#false-eligibility).
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/partition/replica.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

using EligibilityKind = broker::FalseEligibility::Kind;

void move_replicas(Script& s, const Route& route, const BrokerIds& target) {
  s.controller.reassign(route, target);
  s.await("the reassignment", [&] { return s.controller.partition(route).replicas == target; });
  s.await_healthy();
}

void await_finding(Script& s, int32_t id, EligibilityKind kind) {
  s.await("the finding", [&] {
    broker::Partition* replica = s.replica(id, s.route);
    return replica != nullptr && broker::find_false_eligibility(s.shard_of(id, s.route), *replica).kind == kind;
  });
}

void crash_broker_1(Script& s) {
  s.crash(1, CrashKind::kProcessKill);
  s.await("the fencing", [&] { return !s.controller.is_active(1); });
}

void restart_broker_1(Script& s) {
  s.start(1);
  s.await("the unfencing", [&] { return s.controller.is_active(1); });
}

void moved_sole_replica_leads_after_a_crash(Script& s) {
  s.controller.create_topic(s.route.topic, {{2}});
  s.await_healthy();
  s.commit("a");
  move_replicas(s, s.route, {1});
  s.await("the end of the eligibility", [&] { return s.state().elr.empty(); });
  crash_broker_1(s);
  restart_broker_1(s);
  s.await_leader(1);
  s.require_log("a");
}

// The controller's minimum falls only when partition 0 has moved, which does not change partition 1.
void eligibility_ends_with_the_first_partitions_move(Script& s) {
  const Route first = s.route;
  s.route.partition = 1;
  s.controller.create_topic(s.route.topic, {{2}, {2}});
  s.await_healthy();
  s.shut_down(3);
  s.controller.reassign(first, {3});
  s.controller.reassign(s.route, {1});
  s.await_leader(1);
  s.run_for(kSecond);
  s.require(s.state().elr == BrokerIds{2}, "the controller keeps the removed replica");
  s.start(3);
  s.await("the end of the eligibility", [&] { return s.state().elr.empty(); });
}

// Partition 0 keeps two replicas, so broker 2 stays eligible for partition 1, which commits "b" without it.
void remove_broker_2(Script& s) {
  s.route.partition = 1;
  s.controller.create_topic(s.route.topic, {{2, 3}, {1, 2}});
  s.await_healthy();
  s.commit("a");
  move_replicas(s, s.route, {1});
  s.commit("b");
  await_finding(s, 1, EligibilityKind::kLasting);
}

void require_records_after_an_unclean_election(Script& s) {
  restart_broker_1(s);
  await_finding(s, 1, EligibilityKind::kBlocking);
  s.require(s.state().leader < 0 && s.stored(1) == "ab", "broker 1 keeps its records");
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(1);
  s.require_log("ab");
}

void lasting_eligibility_needs_an_election(Script& s) {
  remove_broker_2(s);
  crash_broker_1(s);
  require_records_after_an_unclean_election(s);
}

void returning_replica_catches_up(Script& s) {
  remove_broker_2(s);
  move_replicas(s, s.route, {2});
  s.require_log("ab");
}

void returning_replica_is_not_elected(Script& s) {
  remove_broker_2(s);
  s.cut(1, {2});
  s.controller.reassign(s.route, {1, 2});
  s.run_for(kSecond);
  crash_broker_1(s);
  s.mend(1, {2});
  s.run_for(kSecond);
  require_records_after_an_unclean_election(s);
}

// The broker stops cleanly, which keeps it eligible, and creates its log at the next startup.
void returning_replica_is_not_elected_after_a_restart(Script& s) {
  remove_broker_2(s);
  s.shut_down(2);
  s.controller.reassign(s.route, {1, 2});
  crash_broker_1(s);
  s.start(2);
  s.await("the unfencing", [&] { return s.controller.is_active(2); });
  require_records_after_an_unclean_election(s);
}

// Broker 2 misses both its removal and its return, so it keeps a log that lacks "b".
void old_log_is_not_elected(Script& s, const std::function<void()>& leave, const std::function<void()>& come_back) {
  s.route.partition = 1;
  s.controller.create_topic(s.route.topic, {{3, 1}, {1, 2}});
  s.await_healthy();
  s.commit("a");
  leave();
  s.await_isr({1});
  s.controller.reassign(s.route, {1});
  s.commit("b");
  s.controller.reassign(s.route, {1, 2});
  crash_broker_1(s);
  come_back();
  s.await("the withdrawal", [&] {
    broker::Partition* old = s.replica(2, s.route);
    s.require(old == nullptr || !old->is_leader(), "the old log does not lead");
    return s.state().directories.at(2) == broker::kIncompleteDirectoryId && s.state().leader < 0;
  });
  require_records_after_an_unclean_election(s);
}

void old_log_is_not_elected_after_a_restart(Script& s) {
  old_log_is_not_elected(s, [&] { s.shut_down(2); }, [&] { s.start(2); });
}

void old_log_is_not_elected_after_an_absence(Script& s) {
  old_log_is_not_elected(s, [&] { s.cut(2, {1, kControllerMachine}); }, [&] { s.mend(2, {1, kControllerMachine}); });
}

// The controller lists broker 2 as eligible, although it has never been in this leader's ISR.
void no_handover_to_a_falsely_eligible_replica(Script& s) {
  remove_broker_2(s);
  const int32_t epoch = s.state().leader_epoch;
  // Without its assignment, broker 2 stays electable, as an Apache Kafka broker would.
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    const bool is_assignment = api == proto::ApiKey::kAssignReplicasToDirs;
    return {.request_delay_ns = is_assignment ? 6 * kReplicaLagNs : 0};
  };
  s.cut(1, {2, 3});
  s.controller.reassign(s.route, {1, 2, 3});
  s.run_for(5 * kReplicaLagNs);
  s.require(s.state().leader_epoch == epoch && !s.replica(1, s.route)->replica()->isr_state()->handing_over(),
            "broker 1 keeps leading");
}

// The controller elects broker 2 before that broker's withdrawal arrives.
void elect_the_empty_replica(Script& s, const BrokerIds& target) {
  remove_broker_2(s);
  s.quorum.interfere = [&s](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs && s.state().leader == 1 ? 2 * kSecond : 0};
  };
  s.cut(1, {2, kControllerMachine});
  s.controller.reassign(s.route, target);
  s.await("the election of the empty replica", [&] { return s.state().leader == 2; });
  s.await("the withdrawal", [&] {
    broker::Partition* empty = s.replica(2, s.route);
    s.require(empty == nullptr || !empty->is_leader(), "the empty replica does not lead");
    return s.state().leader < 0;
  });
  s.mend(1, {2, kControllerMachine});
}

void elected_empty_replica_withdraws(Script& s) {
  elect_the_empty_replica(s, {1, 2});
  s.await_leader(1);
  s.require_log("ab");
}

// The withdrawal completes the reassignment, so broker 1 loses its replica.
void only_copy_outlasts_its_reassignment(Script& s) {
  const auto count_strays = [&] {
    const auto is_stray = [](const std::string& name) {
      return name.starts_with("topic-1.") && name.ends_with("-stray");
    };
    return std::ranges::count_if(s.machine(1).disk.names_in("/data"), is_stray) +
           std::ranges::count_if(s.machine(1).disk.names_in("/more"), is_stray);
  };
  elect_the_empty_replica(s, {2});
  s.run_for(10 * kSecond);
  s.crash(2, CrashKind::kProcessKill);
  s.start(2);
  s.await("the unfencing", [&] { return s.machine(2).process.ready() && s.controller.is_active(2); });
  s.run_for(2 * kSecond);
  await_finding(s, 2, EligibilityKind::kEmptied);
  s.require(count_strays() == 1, "broker 1 keeps its records");
  s.replica(2, s.route)->replica()->adopt();
  s.run_for(kSecond);
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(2);
  s.run_for(5 * kSecond);
  s.require(count_strays() == 1, "an accepted empty replica does not pass for a copy");
}

}  // namespace

std::vector<DirectedCase> eligibility_cases() {
  return {
      {"moved_sole_replica_leads_after_a_crash", moved_sole_replica_leads_after_a_crash},
      {"eligibility_ends_with_the_first_partitions_move", eligibility_ends_with_the_first_partitions_move},
      {"lasting_eligibility_needs_an_election", lasting_eligibility_needs_an_election},
      {"returning_replica_catches_up", returning_replica_catches_up},
      {"returning_replica_is_not_elected", returning_replica_is_not_elected},
      {"returning_replica_is_not_elected_after_a_restart", returning_replica_is_not_elected_after_a_restart},
      {"old_log_is_not_elected_after_a_restart", old_log_is_not_elected_after_a_restart},
      {"old_log_is_not_elected_after_an_absence", old_log_is_not_elected_after_an_absence},
      {"no_handover_to_a_falsely_eligible_replica", no_handover_to_a_falsely_eligible_replica},
      {"elected_empty_replica_withdraws", elected_empty_replica_withdraws},
      {"only_copy_outlasts_its_reassignment", only_copy_outlasts_its_reassignment},
  };
}

}  // namespace pelton::sim
