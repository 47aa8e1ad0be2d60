// The directed cases in which a leader is damaged at the minimum ISR (docs/design/healing.md#handovers).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cerrno>
#include <functional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/replica/partition/replica.h"
#include "storage/format/own_files.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/scripted_transactions.h"

namespace pelton::sim {
namespace {

void await_at_min_isr(Script& s, const std::string& what, const std::function<bool()>& done) {
  s.await(what, [&] {
    s.require(s.state().isr.size() >= 2, "the ISR keeps its minimum");
    return done();
  });
}

void await_read(Script& s, int64_t offset) {
  const uint64_t deadline_ns = s.world.now_ns() + (20 * kSecond);
  while (!s.try_read(s.state().leader, offset)) {
    s.require(s.world.now_ns() < deadline_ns, "the consumer continues");
    s.run_for(100 * kMilli);
  }
}

void hand_over_to_broker_2(Script& s) {
  s.require(s.hand_over(1, s.route) == proto::ErrorCode::kNone, "the leader accepts the operator's request");
  s.await_leader(2);
  s.await("the former leader", [&] { return has(s.state().isr, 1) && s.controller.is_online(s.state(), 1); });
}

// Broker 1 leads the ISR of 1 and 2, and has lost offset 1. Compaction has removed that offset from broker 2.
void block_the_repair(Script& s, const BrokerIds& replicas = {1, 2, 3}) {
  s.controller.create_topic(
      s.route.topic, {replicas},
      {{"internal.segment.bytes", "300"}, {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "1"}});
  s.await_healthy();
  for (const char letter : std::string("abcdebfghi")) s.commit({&letter, 1});
  for (const int32_t id : {3, 1}) s.shut_down(id);
  if (has(replicas, 3)) s.machine(3).disk.wipe();
  s.flip_bit(1, 1, BatchField::kRecords);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.cleanable.dirty.ratio", "0"}});
  s.await("compaction", [&] { return s.stored(2).starts_with("ac"); });
  s.start(1);
  s.await_isr({1, 2});
  s.move_leader(1);
  s.replica(1, s.route)->report_damage({1, 2});
}

void blocked_leader_waits_for_the_operator(Script& s) {
  block_the_repair(s);
  const int32_t epoch = s.state().partition_epoch;
  s.run_for(20 * kSecond);
  s.require(s.state().partition_epoch == epoch, "without a reader, neither the leader nor the ISR has changed");
  hand_over_to_broker_2(s);
  await_read(s, 1);
  s.start(3);
  await_at_min_isr(s, "the refill", [&] { return s.is_intact(1) && s.state().isr.size() == 3; });
  s.require(s.state().replicas == BrokerIds{1, 2, 3}, "the order of the replicas has not changed");
  s.require_log("acdebfghi");
}

// Each election of the preferred leader makes the consumer wait again.
void blocked_leader_frees_its_reader(Script& s) {
  block_the_repair(s);
  for (int election = 0; election < 6; ++election) {
    s.require(!s.try_read(1, 1), "the consumer skips no record");
    await_read(s, 1);
    s.require(s.state().leader == 2, "the intact replica leads");
    s.await("the former leader", [&] { return has(s.state().isr, 1) && s.controller.is_online(s.state(), 1); });
    s.move_leader(1);
  }
}

// Each replica has damage that the other cannot repair.
void blocked_leader_needs_an_intact_successor(Script& s) {
  block_the_repair(s);
  s.flip_bit(2, 0, BatchField::kRecords);
  s.flip_bit(1, 0, BatchField::kRecords);
  s.replica(2, s.route)->report_damage({0, 1});
  const int32_t epoch = s.state().partition_epoch;
  for (int i = 0; i < 30; ++i) {
    s.require(!s.try_read(1, 1), "the consumer skips no record");
    s.run_for(kSecond);
  }
  s.require(s.state().partition_epoch == epoch, "neither the leader nor the ISR has changed");
}

// The reassignment keeps both members, or removes the damaged leader.
void handover_keeps_a_reassignment(Script& s) {
  for (const BrokerIds& target : std::vector<BrokerIds>{{1, 2, 3}, {3, 2}}) {
    s.route = {fmt::format("topic{}", fmt::join(target, ""))};
    block_the_repair(s, {1, 2});
    s.controller.reassign(s.route, target);
    hand_over_to_broker_2(s);
    s.start(3);
    s.await("the end of the reassignment", [&] { return !s.state().reassigning(); });
    s.require(s.state().replicas == target, "the partition has the operator's replicas");
    s.await("the refill", [&] { return !has(target, 1) || s.is_intact(1); });
    s.require_log("acdebfghi");
  }
}

// The only follower lacks "x" when the operator's request arrives.
void handover_keeps_acknowledged_records(Script& s) {
  s.create();
  s.commit("a");
  s.shut_down(3);
  s.await_isr({1, 2});
  s.cut(1, {2});
  s.append(1, "x");
  s.require(s.hand_over(1, s.route) == proto::ErrorCode::kNone, "the leader accepts the request");
  s.run_for(500 * kMilli);
  s.require(s.state().leader == 1, "the leader waits for its follower");
  s.mend(1, {2});
  s.await_leader(2);
  s.start(3);
  s.require_log("ax");
}

void handover_needs_a_successor(Script& s) {
  s.create();
  s.commit("a");
  s.require(s.hand_over(2, s.route) == proto::ErrorCode::kNotLeaderOrFollower, "a follower refuses the request");
  for (const int32_t id : {3, 2}) s.shut_down(id);
  s.await("the leader to be alone", [&] { return s.replica(1, s.route)->replica()->isr_state()->isr().size() == 1; });
  s.require(s.hand_over(1, s.route) == proto::ErrorCode::kEligibleLeadersNotAvailable, "the last member refuses it");
  s.run_for(5 * kSecond);
  s.require(s.state().leader == 1, "the partition keeps its leader");
}

// Both members are released by the third replica, and neither may count on the other.
void two_damaged_members_keep_the_isr(Script& s) {
  s.create({{"internal.segment.bytes", "300"}, {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "1"}});
  for (const char letter : std::string("abcdebfghi")) s.commit({&letter, 1});
  for (const int32_t id : {2, 1}) {
    s.shut_down(id);
    s.flip_bit(id, 1, BatchField::kRecords);
  }
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.cleanable.dirty.ratio", "0"}});
  s.await("compaction", [&] { return s.stored(3).starts_with("ac"); });
  for (const int32_t id : {1, 2}) s.start(id);
  s.await_isr({1, 2, 3});
  s.move_leader(1);
  const uint64_t end_ns = s.world.now_ns() + (10 * kSecond);
  await_at_min_isr(s, "the operator", [&] { return s.world.now_ns() >= end_ns; });
  s.move_leader(3);
  await_at_min_isr(s, "both refills", [&] { return s.is_intact(1) && s.is_intact(2) && s.state().isr.size() == 3; });
  s.require_log("acdebfghi");
}

// The followers lack "x" when the leader's read fails.
void read_error_loses_no_acknowledged_record(Script& s) {
  s.create({{"internal.segment.bytes", "100"}});
  for (const char* letter : {"a", "b"}) s.commit(letter);
  s.cut(1, {2, 3});
  s.append(1, "x");
  s.replica(1, s.route)->log().report_read_error(0, {EIO});
  s.replica(1, s.route)->on_read_failed({EIO});
  s.run_for(500 * kMilli);
  s.mend(1, {2, 3});
  s.await_healthy();
  s.require_log("abx");
}

// Broker 1 leads the ISR of 1 and 2. Its load has skipped an abort marker, so the repair ends with another load.
void skip_a_marker(Script& s) {
  ScriptedTransactions producer(s);
  for (const bool commit : {false, true}) {
    s.caller.call_leader(s.route, producer.write(commit ? "b" : "a"));
    producer.finish(producer.end(commit));
  }
  s.await("both markers", [&] { return s.stored(1) == "a-b+"; });
  s.run_for(kSecond);  // The coordinator would repeat a marker that is not acknowledged.
  s.shut_down(1);
  s.start(1);
  s.await_healthy();
  s.commit("c");
  // Broker 2 must not stay an eligible leader replica.
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.insync.replicas", "1"}});
  for (const int32_t id : {3, 2}) s.shut_down(id);
  s.crash(1, CrashKind::kProcessKill);
  s.flip_bit(1, 1, BatchField::kRecords);
  // With a resume point after the marker, the load would not read it. Only some seeds have written one.
  const std::string directory = s.log_directory(1, s.route);
  std::ignore = s.machine(1).disk.unlink(directory + "/" + storage::kResumePoint);
  s.network.reject(1, 2);
  for (const int32_t id : {1, 2}) s.start(id);
  s.await_isr({1, 2});
  s.await_leader(1);
  s.require(s.machine(1).disk.exists(fmt::format("{}/{:020}{}", directory, 0, storage::kReplaySuffix)),
            "the load has skipped the marker");
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.insync.replicas", "2"}});
  s.run_for(100 * kMilli);
  s.network.stop_rejecting(1, 2);
}

void reload_waits_for_a_spare_replica(Script& s) {
  skip_a_marker(s);
  const auto generation = s.replica(1, s.route)->log_generation();
  s.run_for(20 * kSecond);
  s.require(s.replica(1, s.route)->log_generation() == generation, "no write has waited for a load");
  s.start(3);
  await_at_min_isr(s, "the repair", [&] { return s.is_intact(1); });
  s.require_log("a-b+c");
}

void waiting_reader_causes_a_reload(Script& s) {
  skip_a_marker(s);
  const int32_t epoch = s.state().partition_epoch;
  await_read(s, 0);
  s.require(s.is_intact(1) && s.state().partition_epoch == epoch, "the leader is repaired in its place");
}

}  // namespace

std::vector<DirectedCase> min_isr_cases() {
  return {
      {"blocked_leader_waits_for_the_operator", blocked_leader_waits_for_the_operator},
      {"blocked_leader_frees_its_reader", blocked_leader_frees_its_reader},
      {"blocked_leader_needs_an_intact_successor", blocked_leader_needs_an_intact_successor},
      {"handover_keeps_a_reassignment", handover_keeps_a_reassignment},
      {"handover_keeps_acknowledged_records", handover_keeps_acknowledged_records},
      {"handover_needs_a_successor", handover_needs_a_successor},
      {"two_damaged_members_keep_the_isr", two_damaged_members_keep_the_isr},
      {"read_error_loses_no_acknowledged_record", read_error_loses_no_acknowledged_record},
      {"reload_waits_for_a_spare_replica", reload_waits_for_a_spare_replica},
      {"waiting_reader_causes_a_reload", waiting_reader_causes_a_reload},
  };
}

}  // namespace pelton::sim
