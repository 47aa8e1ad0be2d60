// The directed cases in which a leader is damaged at the minimum ISR (docs/design/healing.md#handovers).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cerrno>
#include <functional>
#include <string>
#include <vector>

#include "broker/replica/partition/replica.h"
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

// Reads from each leader until one serves the offset.
void read_through_handovers(Script& s, int64_t offset) {
  const uint64_t deadline_ns = s.world.now_ns() + (20 * kSecond);
  while (!s.try_read(s.state().leader, offset)) {
    s.require(s.world.now_ns() < deadline_ns, "the consumer continues");
    const uint64_t retry_ns = s.world.now_ns() + (100 * kMilli);
    await_at_min_isr(s, "the next read", [&] { return s.world.now_ns() >= retry_ns; });
  }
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

void require_healed(Script& s) {
  await_at_min_isr(s, "the refill and the old order", [&] {
    return s.is_intact(1) && s.state().replicas == BrokerIds{1, 2, 3} && s.state().isr.size() == 3;
  });
  s.require_log("acdebfghi");
}

void refill_passes_a_blocked_repair(Script& s) {
  block_the_repair(s);
  if (s.world.chance(0.5)) {
    read_through_handovers(s, 1);
    s.run_for(10 * kSecond);
    s.require(s.state().replicas == BrokerIds{2, 3, 1}, "the damaged replica is not the preferred leader");
  }
  s.start(3);
  require_healed(s);
}

// The reassignment keeps both members, removes the only successor, or removes the damaged leader.
void demotion_keeps_a_reassignment(Script& s) {
  for (const BrokerIds& target : std::vector<BrokerIds>{{1, 2, 3}, {3, 1}, {1, 3}, {3, 2}}) {
    s.route = {fmt::format("topic{}", fmt::join(target, ""))};
    block_the_repair(s, {1, 2});
    s.controller.reassign(s.route, target);
    s.start(3);
    await_at_min_isr(s, "the end of the reassignment", [&] { return !s.state().reassigning(); });
    read_through_handovers(s, 1);
    s.require(s.stored(3) == "acdebfghi", "the added replica has every record");
    // Two replicas allow no refill at a minimum of 2.
    s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.insync.replicas", "1"}});
    s.await("the refill and the operator's order",
            [&] { return (!has(target, 1) || s.is_intact(1)) && s.state().replicas == target; });
    s.require_log("acdebfghi");
    s.quorum.interfere = [&](proto::ApiKey key) {
      s.require(key != proto::ApiKey::kAlterPartitionReassignments, "the requests end");
      return ControllerQuorum::Interference{};
    };
    s.run_for(5 * kSecond);
    s.quorum.interfere = nullptr;
  }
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

void refused_demotion_keeps_the_isr(Script& s) {
  s.controller.denies_alter = true;
  block_the_repair(s);
  const int32_t epoch = s.state().partition_epoch;
  for (int i = 0; i < 20; ++i) {
    s.require(!s.try_read(1, 1), "the consumer skips no record");
    s.run_for(kSecond);
  }
  s.require(s.state().partition_epoch == epoch, "neither the leader nor the ISR has changed");
  s.move_leader(2);
  s.start(3);
  require_healed(s);
}

// The leader can reach the controller, but does not see that broker 3 has been removed.
void old_metadata_undoes_no_reassignment(Script& s) {
  block_the_repair(s);
  s.quorum.interfere = [](proto::ApiKey key) {
    return ControllerQuorum::Interference{.response_delay_ns = key == proto::ApiKey::kFetch ? 20 * kSecond : 0};
  };
  s.run_for(3 * kSecond);
  s.controller.reassign(s.route, {1, 2});
  s.require(!s.try_read(1, 1), "the consumer waits");
  s.run_for(5 * kSecond);
  s.require(s.replica(1, s.route)->replica()->isr_state()->handing_over(), "the leader wants to hand over");
  s.require(s.state().replicas == BrokerIds{1, 2}, "the operator's assignment stays");
  s.quorum.interfere = nullptr;
  read_through_handovers(s, 1);
  s.require(s.state().replicas == BrokerIds{2, 1}, "the new order has the operator's replicas");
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
  s.network.reject(1, 2);
  for (const int32_t id : {1, 2}) s.start(id);
  s.await_isr({1, 2});
  s.await_leader(1);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.insync.replicas", "2"}});
  s.run_for(100 * kMilli);
  s.network.stop_rejecting(1, 2);
}

void reload_waits_for_a_spare_replica(Script& s) {
  skip_a_marker(s);
  read_through_handovers(s, 0);
  s.require(s.state().leader == 2, "the intact replica leads");
  const auto generation = s.replica(1, s.route)->log_generation();
  s.run_for(20 * kSecond);
  s.require(s.replica(1, s.route)->log_generation() == generation, "no write has waited for a load");
  if (s.world.chance(0.5)) {
    s.require(!s.try_read(1, 0), "the damaged follower serves no consumer");
    await_at_min_isr(s, "the load that its consumer needs", [&] { return s.is_intact(1); });
  }
  s.start(3);
  await_at_min_isr(s, "the repair", [&] { return s.is_intact(1) && s.state().replicas == BrokerIds{1, 2, 3}; });
  s.require_log("a-b+c");
}

void refused_demotion_ends_in_a_reload(Script& s) {
  s.controller.denies_alter = true;
  skip_a_marker(s);
  const int32_t epoch = s.state().partition_epoch;
  read_through_handovers(s, 0);
  s.require(s.is_intact(1) && s.state().partition_epoch == epoch, "the leader is repaired in its place");
}

}  // namespace

std::vector<DirectedCase> demotion_cases() {
  return {
      {"refill_passes_a_blocked_repair", refill_passes_a_blocked_repair},
      {"demotion_keeps_a_reassignment", demotion_keeps_a_reassignment},
      {"two_damaged_members_keep_the_isr", two_damaged_members_keep_the_isr},
      {"read_error_loses_no_acknowledged_record", read_error_loses_no_acknowledged_record},
      {"refused_demotion_keeps_the_isr", refused_demotion_keeps_the_isr},
      {"old_metadata_undoes_no_reassignment", old_metadata_undoes_no_reassignment},
      {"reload_waits_for_a_spare_replica", reload_waits_for_a_spare_replica},
      {"refused_demotion_ends_in_a_reload", refused_demotion_ends_in_a_reload},
  };
}

}  // namespace pelton::sim
