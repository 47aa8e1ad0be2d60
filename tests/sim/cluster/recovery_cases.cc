// The directed cases in which a partition has lost all its in-sync replicas.
#include <cstdint>
#include <string>
#include <vector>

#include "broker/replica/partition/replica.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

constexpr const char* kAllowUnclean = "unclean.leader.election.enable";

// Broker 1 becomes the last known leader.
void crash_with_leader_last(Script& s, const BrokerIds& followers = {2, 3}, CrashKind kind = CrashKind::kPowerLoss) {
  for (const int32_t id : followers) s.crash(id, kind);
  s.await_isr({1});
  s.crash(1, CrashKind::kPowerLoss);
  s.await("the loss of the leader", [&] { return s.state().leader == -1; });
}

void start_one_by_one(Script& s, const BrokerIds& ids = {1, 2, 3}) {
  for (const int32_t id : ids) {
    s.start(id);
    s.await("a startup", [&] { return s.machine(id).process.ready() && s.controller.is_active(id); });
  }
}

void await_withdrawal_of_first(Script& s) {
  s.await("the withdrawal", [&] {
    const broker::Partition* partition = s.replica(1, s.route);
    s.require(partition == nullptr || !partition->is_leader(), "broker 1 never leads");
    return s.state().leader == -1 && !s.controller.is_online(s.state(), 1);
  });
}

// Only broker 3 has all records, and it starts last.
void snapshot_leader_copies(Script& s) {
  s.create();
  const std::string first = s.world.chance(0.7) ? "a" : "";
  if (!first.empty()) s.commit(first);
  const SimDisk::FilePtr snapshot = s.machine(1).disk.back_up();
  s.move_leader(2);
  s.commit("b");
  s.move_leader(1);
  s.shut_down(2);
  s.commit("c");
  crash_with_leader_last(s, {3});
  s.machine(1).disk.restore(snapshot);
  start_one_by_one(s);
  s.await_leader(1);
  s.commit("d");
  s.require_log(first + "bcd");
}

// The registration of the last eligible replica elects broker 1, long before the others have opened their logs.
void snapshot_leader_waits_for_slow_startups(Script& s) {
  s.create();
  s.commit("a");
  const SimDisk::FilePtr snapshot = s.machine(1).disk.back_up();
  s.commit("b");
  crash_with_leader_last(s);
  s.machine(1).disk.restore(snapshot);
  start_one_by_one(s, {1});
  s.run_for(15 * kSecond);
  for (const int32_t id : {2, 3}) {
    const auto epoch = [&] { return s.controller.image().brokers.at(id).record.broker_epoch; };
    const int64_t before = epoch();
    s.start(id);
    for (int i = 0; i < 10'000 && epoch() == before; ++i) s.run_for(kMilli / 2);
    s.machine(id).process.pause(30 * kSecond);
  }
  s.run_for(20 * kSecond);
  s.require(s.state().leader == 1, "broker 1 is elected");
  s.await_leader(1);
  s.require_log("ab");
}

// The leader's log start was durable, but its records and their epochs were not.
void emptied_leader_has_not_diverged(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}});
  s.commit("a");
  s.shut_down(1);
  s.await_leader(2);
  s.start(1);
  s.await_healthy();
  s.move_leader(1);
  s.commit("b");
  s.caller.call_leader(s.route, delete_records_request(s.route, 2));
  s.commit("c");
  s.machine(1).disk.faults.loses_page_cache = true;
  crash_with_leader_last(s, {2, 3}, CrashKind::kProcessKill);
  start_one_by_one(s);
  s.await_leader(1);
  s.require_log("c");
}

void follower_is_ahead_after_power_loss(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}});
  s.commit("ab");
  s.machine(1).disk.faults.loses_page_cache = true;
  crash_with_leader_last(s, {2, 3}, CrashKind::kProcessKill);
  start_one_by_one(s);
  s.await_leader(1);
  s.require_log("ab");
}

// Broker 2 reports "a" as committed, cannot supply it, and then loses it too.
void source_loses_its_page_cache_too(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}});
  for (const int32_t id : kBrokerIds) s.machine(id).disk.faults.loses_page_cache = true;
  s.commit("a");
  s.await("the commit", [&] { return s.replica(2, s.route)->high_watermark().offset == 1; });
  s.cut(2, {1});
  s.commit("b");
  crash_with_leader_last(s, {3});
  s.mend(2, {1});
  s.flip_bit(2, 0, BatchField::kRecords);
  start_one_by_one(s, {3, 1});
  s.await("the copy",
          [&] { return s.replica(1, s.route) && s.replica(1, s.route)->replica()->recovery_source() == 2; });
  s.crash(2, CrashKind::kPowerLoss);
  s.start(2);
  s.await_leader(1);
  s.commit("c");
  s.require_log("c");
}

void diverged_snapshot_withdraws(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.append(1, "xyz");
  const SimDisk::FilePtr snapshot = s.machine(1).disk.back_up();
  s.move_leader(2);
  s.await_isr({2, 3});
  s.mend(1, {2, 3});
  s.await_healthy();
  s.move_leader(1);
  s.commit("b");
  s.require_log("ab");
  // A shutdown stores the high watermark, which shows that "b" was committed.
  s.shut_down(2);
  crash_with_leader_last(s, {3});
  s.machine(1).disk.restore(snapshot);
  start_one_by_one(s);
  await_withdrawal_of_first(s);
  s.shut_down(1);
  start_one_by_one(s, {1});
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(2);
  s.require_log("ab");
}

// Broker 1 is still in the ISR and has not truncated "xy" when the power fails.
void power_loss_just_after_an_election(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.append(1, "xy");
  s.move_leader(2);
  s.append(2, "b");
  s.await("the copy", [&] { return s.replica(3, s.route)->log().written_end().offset == 2; });
  for (const int32_t id : {2, 3}) s.crash(id, CrashKind::kProcessKill);
  s.await_isr({1});
  crash_with_leader_last(s, {});
  s.mend(1, {2, 3});
  start_one_by_one(s);
  s.await_leader(1);
  s.require_log("ab");
}

void leader_that_cannot_copy_withdraws(Script& s) {
  s.create();
  s.commit("a");
  const SimDisk::FilePtr snapshot = s.machine(1).disk.back_up();
  s.commit("b");
  s.commit("c");
  crash_with_leader_last(s);
  s.machine(1).disk.restore(snapshot);
  start_one_by_one(s, {2, 3});
  for (const int32_t id : {2, 3}) s.make_unreadable(id, 1);
  s.start(1);
  await_withdrawal_of_first(s);
}

// Broker 2 has the latest epoch, but "b" was committed after that epoch.
void commit_after_an_uncommitted_epoch(Script& s) {
  s.create();
  s.commit("a");
  s.cut(2, {1, 3});
  s.append(1, "b");
  s.move_leader(2);
  s.append(2, "xy");
  s.crash(2, CrashKind::kProcessKill);
  s.move_leader(1);
  s.await("the commit", [&] { return s.try_read(1, 0) == "ab"; });
}

void uncommitted_epoch_is_not_ahead(Script& s) {
  commit_after_an_uncommitted_epoch(s);
  crash_with_leader_last(s, {3});
  s.mend(2, {1, 3});
  start_one_by_one(s);
  s.await_leader(1);
  s.require_log("ab");
}

// The operator's command chooses broker 2 for its epoch.
void uncommitted_epoch_yields_to_a_commit(Script& s) {
  commit_after_an_uncommitted_epoch(s);
  s.run_for(12 * kSecond);  // Broker 3 stores its high watermark.
  crash_with_leader_last(s, {3}, CrashKind::kProcessKill);
  s.machine(1).disk.wipe();
  s.mend(2, {1, 3});
  start_one_by_one(s);
  s.controller.reorder(s.route, {2, 3, 1});
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(2);
  s.require_log("ab");
}

// The flip gives the shorter log an epoch that has existed, so the operator's command chooses it.
void damaged_epoch_yields_to_a_commit(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}});
  s.commit("a");
  s.run_for(12 * kSecond);
  s.crash(2, CrashKind::kProcessKill);
  s.commit("b");
  s.move_leader(3);
  s.run_for(12 * kSecond);  // Broker 1 stores its high watermark.
  s.crash(1, CrashKind::kProcessKill);
  s.await_isr({3});
  s.crash(3, CrashKind::kPowerLoss);
  s.await("the loss of the leader", [&] { return s.state().leader == -1; });
  s.machine(3).disk.wipe();
  s.flip_bit(2, 0, BatchField::kLeaderEpoch);
  start_one_by_one(s);
  s.controller.reorder(s.route, {2, 1, 3});
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(2);
  s.require_log("ab");
}

void empty_replica_leads_when_all_are_lost(Script& s) {
  s.create();
  s.commit("a");
  crash_with_leader_last(s);
  for (const int32_t id : kBrokerIds) s.machine(id).disk.wipe();
  start_one_by_one(s);
  s.run_for(10 * kSecond);
  s.require(s.state().leader == -1, "no empty replica leads by default");
  s.shut_down(3);
  s.controller.unclean_in_file = s.world.chance(0.5);
  if (!s.controller.unclean_in_file)
    s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{kAllowUnclean, "true"}});
  s.run_for(15 * kSecond);
  s.require(s.state().leader == -1, "no empty replica leads while a broker cannot report");
  s.start(3);
  s.await_healthy();
  s.commit("b");
  s.require_log("b");
}

void lost_replica_continues_after_remote(Script& s) {
  s.controller.create_topic(s.route.topic, {{1}},
                            {{"remote.storage.enable", "true"},
                             {"retention.ms", "-1"},
                             {"local.retention.ms", "500"},
                             {"internal.segment.bytes", "150"},
                             {kAllowUnclean, "true"}});
  s.await_leader(1);
  for (const char* letter : {"a", "b", "c"}) s.commit(letter);
  s.await("the uploads", [&] { return s.replica(1, s.route)->log().local_log_start_offset() == 3; });
  s.shut_down(1);
  s.machine(1).disk.wipe();
  s.start(1);
  s.await_leader(1);
  s.commit("d");
  s.crash(1, CrashKind::kPowerLoss);
  s.start(1);
  s.await_leader(1);
  std::string found;
  s.await("all records", [&] { return (found += s.try_read(1, std::ssize(found)).value_or("")).size() >= 4; });
  s.require(found == "abcd", "the log continues after its remote segments, but it has " + found);
}

}  // namespace

std::vector<DirectedCase> recovery_cases() {
  return {
      {"snapshot_leader_copies", snapshot_leader_copies},
      {"snapshot_leader_waits_for_slow_startups", snapshot_leader_waits_for_slow_startups},
      {"emptied_leader_has_not_diverged", emptied_leader_has_not_diverged},
      {"follower_is_ahead_after_power_loss", follower_is_ahead_after_power_loss},
      {"source_loses_its_page_cache_too", source_loses_its_page_cache_too},
      {"diverged_snapshot_withdraws", diverged_snapshot_withdraws},
      {"power_loss_just_after_an_election", power_loss_just_after_an_election},
      {"leader_that_cannot_copy_withdraws", leader_that_cannot_copy_withdraws},
      {"uncommitted_epoch_is_not_ahead", uncommitted_epoch_is_not_ahead},
      {"uncommitted_epoch_yields_to_a_commit", uncommitted_epoch_yields_to_a_commit},
      {"damaged_epoch_yields_to_a_commit", damaged_epoch_yields_to_a_commit},
      {"empty_replica_leads_when_all_are_lost", empty_replica_leads_when_all_are_lost},
      {.name = "lost_replica_continues_after_remote", .run = lost_replica_continues_after_remote, .tiered = true},
  };
}

}  // namespace pelton::sim
