// The directed cases for the rule and the budget of refills, and for the files of removed replicas.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/pipeline_cases.h"
#include "tests/sim/cluster/replica_checks.h"

namespace pelton::sim {
namespace {

constexpr int kBulkRecords = 60;
constexpr size_t kBulkValueBytes = 10'000;

size_t old_copies(Script& s, int32_t id) {
  const auto is_stray = [](const std::string& name) { return name.ends_with("-stray"); };
  return std::ranges::count_if(s.machine(id).disk.names_in("/data"), is_stray) +
         std::ranges::count_if(s.machine(id).disk.names_in("/more"), is_stray);
}

void start_and_await(Script& s, int32_t id) {
  s.start(id);
  s.await("a restart", [&] { return s.machine(id).process.ready() && s.controller.is_active(id); });
}

void replace_disk(Script& s, int32_t id) {
  s.shut_down(id);
  s.machine(id).disk.wipe();
}

const broker::ReplicaCondition& condition_of(Script& s, int32_t id) {
  s.await("an open log", [&] { return s.replica(id, s.route) != nullptr; });
  return s.replica(id, s.route)->replica()->condition();
}

// Both followers need a refill, while the controller receives requests late and in any order.
void emptied_replica_is_never_a_candidate(Script& s) {
  s.create_differing_copies({2, 3});
  s.run_for(kSecond);
  s.quorum.interfere = [&](proto::ApiKey api) -> ControllerQuorum::Interference {
    const bool late = api == proto::ApiKey::kAlterPartition || api == proto::ApiKey::kAssignReplicasToDirs;
    return {.request_delay_ns = late ? s.world.below(200) * kMilli : 0};
  };
  s.cause_refills({2, 3});
  s.await("both refills", [&] {
    s.require(s.state().isr.size() >= 2, "the partition keeps its minimum ISR");
    for (int32_t id : s.state().isr) {
      broker::Partition* replica = s.replica(id, s.route);
      s.require(replica != nullptr && replica->log().next_offset() == 4, "each member of the ISR has every record");
    }
    return old_copies(s, 2) == 1 && old_copies(s, 3) == 1 && s.degradation().empty();
  });
  s.require_log("abc");
}

void refill_waits_for_the_minimum_isr(Script& s) {
  s.create_differing_copies({2});
  s.shut_down(3);
  s.cause_refills({2});
  s.run_for(10 * kSecond);
  s.require(has(s.state().isr, 2) && old_copies(s, 2) == 0, "a replica that writes depend on keeps its log");
  s.commit("d");
  s.start(3);
  s.await("the refill", [&] { return old_copies(s, 2) == 1; });
  s.require_log("abcd");
}

// Broker 3 has the damaged batches in their old form. It returns without joining the ISR, so the refill still waits.
void repair_cancels_a_refill(Script& s) {
  s.create_differing_copies({2, 3});
  s.shut_down(3);
  s.cause_refills({2});
  s.flip_bit(2, 2, BatchField::kRecords);
  s.replica(2, s.route)->report_damage({2, 3});
  s.require(condition_of(s, 2).gaps().state() == broker::GapSearch::State::kSearching, "a finding restarts the search");
  s.cut(3, {1});
  s.start(3);
  s.await("the repair", [&] { return s.is_intact(2) && !condition_of(s, 2).refill().exists(); });
  s.mend(3, {1});
  s.await_healthy();
  s.require(old_copies(s, 2) == 0 && s.stored(2) == "aabc", "the replica keeps its log");
}

// Broker 2 has left the ISR, and cannot confirm its last fetch with broker 1.
void new_leader_cancels_a_refill(Script& s) {
  s.create_differing_copies({2});
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? 200 * kMilli : 0};
  };
  s.cause_refills({2});
  s.cut(2, {1});
  s.await("the stop", [&] { return condition_of(s, 2).fence().stops_fetching(); });
  s.move_leader(3);
  s.await("the cancellation", [&] { return !condition_of(s, 2).fence().stops_fetching(); });
  s.require(old_copies(s, 2) == 0, "the replica keeps its log until the new leader has shown the need");
  s.mend(2, {1});
  s.await_intact(2);
  s.require_log("abc");
}

// The controller is slow to admit a follower's new copy, whose log has to be loaded again meanwhile.
void reloaded_copy_catches_up_again(Script& s) {
  // A failed write takes one of several directories offline until a restart.
  int32_t id = 3;
  while (id > 1 && s.machine(id).has_two_directories) --id;
  const int32_t leader = id == 1 ? 2 : 1;
  s.create();
  s.commit("a");
  if (leader != 1) s.move_leader(leader);
  replace_disk(s, id);
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAlterPartition ? 2 * kSecond : 0};
  };
  s.start(id);
  s.await("the copy to catch up", [&] { return condition_of(s, id).verified() && s.stored(id) == "a"; });
  SimDisk::Faults& faults = s.machine(id).disk.faults;
  faults.write_error = 1;
  s.append(leader, "b");
  s.await("the failed write", [&] { return s.replica(id, s.route) == nullptr; });
  faults = {};
  s.cut(id, {leader});
  if (s.machine(id).has_two_directories) {
    s.crash(id, CrashKind::kProcessKill);
    s.start(id);
  }
  s.require(condition_of(s, id).verified() && s.stored(id).starts_with("a"), "the load keeps what was acknowledged");
  s.quorum.interfere = nullptr;
  s.mend(id, {leader});
  s.require_log("ab");
}

void delay_assignments(Script& s) {
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? 500 * kMilli : 0};
  };
}

// Waits until the broker is in the ISR, and requires that the controller can elect it from that moment on.
void await_electable_member(Script& s, int32_t id) {
  s.await("the admission", [&] { return has(s.state().isr, id); });
  s.require(s.controller.is_online(s.state(), id), "the controller can elect each member of the ISR");
}

// Broker 1 crashes as soon as a write depends on the new copy, whose broker then restarts.
void refilled_member_can_lead(Script& s) {
  s.create();
  s.commit("a");
  replace_disk(s, 3);
  s.shut_down(2);
  delay_assignments(s);
  s.start(3);
  await_electable_member(s, 3);
  s.commit("b");
  s.crash(1, CrashKind::kPowerLoss);
  s.shut_down(3);
  s.start(3);
  s.await_leader(3);
  s.require(s.state().recovering == 0 && s.stored(3) == "ab", "the election is clean");
  s.quorum.interfere = nullptr;
  for (const int32_t id : {1, 2}) s.start(id);
  s.require_log("ab");
}

// The old copy has fetched in this process, so the new one catches up under the incomplete id.
void replaced_copy_joins_as_electable(Script& s) {
  s.create_differing_copies({2});
  delay_assignments(s);
  s.cause_refills({2});
  s.await("the refill", [&] { return old_copies(s, 2) == 1; });
  await_electable_member(s, 2);
  s.require_log("abc");
}

// Broker 3 has its real directory id but none of the records, and both other brokers fail.
void joining_copy_does_not_lead(Script& s) {
  s.create();
  s.commit("a");
  replace_disk(s, 3);
  s.cut(3, {1, 2});
  start_and_await(s, 3);
  s.await("the verification", [&] { return s.controller.is_online(s.state(), 3); });
  if (s.world.chance(0.5)) {
    s.shut_down(3);
  } else {
    s.run_for(70 * kSecond);  // An idle shard writes its checkpoints once a minute.
    s.crash(3, CrashKind::kProcessKill);
  }
  start_and_await(s, 3);
  s.require(condition_of(s, 3).trust().state() == broker::Trust::State::kJoining, "a restart keeps the copy partial");
  s.require(!s.try_read(3, 0), "a partial copy serves no consumer");
  for (const int32_t id : {1, 2}) s.crash(id, CrashKind::kPowerLoss);
  s.run_for(3 * kSessionNs);
  s.require(s.state().leader < 0, "a partial copy is not elected cleanly");
  s.mend(3, {1, 2});
  for (const int32_t id : {1, 2}) s.start(id);
  s.require_log("a");
}

void overwrite_key_for(Script& s, uint64_t duration_ns) {
  for (const uint64_t end_ns = s.world.now_ns() + duration_ns; s.world.now_ns() < end_ns; s.run_for(100 * kMilli)) {
    s.commit("b");
  }
}

void write_bulk_records(Script& s) {
  for (int i = 0; i < kBulkRecords; ++i) {
    proto::BatchBuilder builder;
    builder.append(s.world.wall_ms(), as_bytes(fmt::to_string(i)), as_bytes(std::string(kBulkValueBytes, 'v')));
    std::vector<uint8_t> batch;
    CHECK(builder.build(batch).has_value());
    s.caller.call_leader(s.route, append_request(s.route, batch, -1));
  }
}

void crash_before_a_checkpoint_keeps_a_copy_partial(Script& s) {
  s.create();
  write_bulk_records(s);
  replace_disk(s, 3);
  s.network.set_bandwidth(1, 3, 200'000, /*shared=*/true);
  start_and_await(s, 3);
  s.await("the first records", [&] {
    broker::Partition* replica = s.replica(3, s.route);
    return replica != nullptr && replica->log().written_end().offset > 0;
  });
  s.crash(3, CrashKind::kProcessKill);
  s.cut(3, {1, 2});
  start_and_await(s, 3);
  const bool is_partial = s.replica(3, s.route)->log().next_offset() < kBulkRecords;
  s.require(!is_partial || !condition_of(s, 3).complete(), "a partial copy does not count");
  s.mend(3, {1, 2});
  s.await_isr({1, 2, 3});
}

// Broker 3 returns after delete.retention.ms with room for 2/3 of its log, while broker 2 is down.
void old_copy_goes_only_when_others_suffice(Script& s) {
  s.create({{"cleanup.policy", "compact"},
            {"segment.ms", "500"},
            {"delete.retention.ms", "1000"},
            {"min.cleanable.dirty.ratio", "0"}});
  write_bulk_records(s);
  s.shut_down(3);
  overwrite_key_for(s, 5 * kSecond);
  s.shut_down(2);
  s.cut(3, {1});
  start_and_await(s, 3);
  s.run_for(2 * kSecond);
  SimDisk& disk = s.machine(3).disk;
  disk.set_space(kBulkRecords * kBulkValueBytes * 2 / 3);
  s.mend(3, {1});
  s.run_for(15 * kSecond);
  s.require(
      !has(s.state().isr, 3) && s.replica(3, s.route)->log().next_offset() >= kBulkRecords && old_copies(s, 3) == 0,
      "the old copy stays while the other replicas are too few");
  s.start(2);
  s.await("the refill", [&] { return has(s.state().isr, 3); });
  s.require(disk.refusals() == 0, "the refill does not fill the disk");
  disk.set_space(std::nullopt);
  compare_replicas(s);
  s.require(old_copies(s, 3) == 0, "the old copy is gone");
}

// The last write is older than delete.retention.ms, but the absence is short.
void idle_replica_is_not_overdue(Script& s) {
  s.create({{"cleanup.policy", "compact"}, {"internal.segment.bytes", "300"}, {"delete.retention.ms", "20000"}});
  s.commit("ab");
  s.run_for(30 * kSecond);
  s.shut_down(3);
  overwrite_key_for(s, 5 * kSecond);
  s.start(3);
  s.await("the return", [&] {
    s.require(old_copies(s, 3) == 0, "the replica keeps its log");
    return s.degradation().empty();
  });
}

// The leader has lost its high watermarks, and its first response has room for the records of only one partition.
void empty_row_proves_no_catch_up(Script& s) {
  constexpr int32_t kPartitions = 4;
  s.controller.create_topic(s.route.topic, std::vector<BrokerIds>(kPartitions, {1, 2, 3}),
                            {{"cleanup.policy", "compact"},
                             {"internal.segment.bytes", "300"},
                             {"delete.retention.ms", "1000"},
                             {"min.cleanable.dirty.ratio", "0"},
                             {"min.insync.replicas", "2"}});
  s.await_healthy();
  const auto in_each_partition = [&](const auto& act) {
    for (s.route.partition = kPartitions; s.route.partition-- > 0;) act();
    s.route.partition = 0;
  };
  in_each_partition([&] { s.commit("a"); });
  s.shut_down(3);
  for (int round = 0; round < 12; ++round) in_each_partition([&] { s.commit(std::string(20, 'b')); });
  s.run_for(6 * kSecond);
  for (const int32_t id : {2, 1}) s.shut_down(id);
  for (const char* path : {"/data", "/more"})
    std::ignore = s.machine(1).disk.unlink(path + std::string("/replication-offset-checkpoint"));
  start_and_await(s, 1);
  start_and_await(s, 3);
  in_each_partition([&] {
    s.await("the need for a refill", [&] {
      return condition_of(s, 3).refill().state() == broker::RefillNeed::State::kMissedDeletions || old_copies(s, 3) > 0;
    });
  });
}

// The new disk of broker 3 has less room than its headroom when the leader becomes reachable.
void refill_without_an_old_copy_leaves_space(Script& s) {
  s.create();
  write_bulk_records(s);
  s.shut_down(3);
  SimDisk& disk = s.machine(3).disk;
  disk.wipe();
  s.cut(3, {1});
  start_and_await(s, 3);
  s.run_for(2 * kSecond);
  disk.set_space(kBulkRecords * kBulkValueBytes * 2 / 3);
  s.run_for(kSecond);
  s.mend(3, {1});
  s.run_for(10 * kSecond);
  s.require(!has(s.state().isr, 3) && disk.refusals() == 0, "the refill pauses before the disk is full");
  disk.set_space(std::nullopt);
  s.await_healthy();
  compare_replicas(s);
}

// Returns the disk of broker 3, which has no replica of the new topic.
SimDisk& create_without_broker_3(Script& s) {
  s.controller.create_topic(s.route.topic, {{1, 2}},
                            {{"internal.segment.bytes", "50000"}, {"file.delete.delay.ms", "0"}});
  s.await_healthy();
  write_bulk_records(s);
  return s.machine(3).disk;
}

// Broker 3 has room for 1/3 of the log, until DeleteRecords leaves only 1/12 of it.
void added_copy_pauses_until_it_fits(Script& s) {
  constexpr uint64_t kHeadroomBytes = uint64_t{1} << 30;
  SimDisk& disk = create_without_broker_3(s);
  disk.set_space(kHeadroomBytes + (kBulkRecords * kBulkValueBytes / 3));
  s.controller.reassign(s.route, {1, 2, 3});
  s.await("the pause", [&] { return condition_of(s, 3).space().paused; });
  if (s.world.chance(0.5)) s.move_leader(2);
  if (s.world.chance(0.5)) {
    s.shut_down(3);
    start_and_await(s, 3);
  }
  s.commit("a");
  s.run_for(5 * kSecond);
  s.require(!has(s.state().isr, 3) && s.replica(3, s.route)->log().next_offset() < kBulkRecords * 2 / 3,
            "the copy stays paused");
  s.caller.call_leader(s.route, delete_records_request(s.route, 1));
  s.require(s.log_start(3) == 1, "the paused copy has the leader's log start");
  s.caller.call_leader(s.route, delete_records_request(s.route, kBulkRecords * 11 / 12));
  s.await_isr({1, 2, 3});
  disk.set_space(std::nullopt);
  compare_replicas(s);
}

// The room ends when the leader begins to hold its high watermark for the copy, which may still be below it.
void joining_copy_does_not_pause_for_space(Script& s) {
  SimDisk& disk = create_without_broker_3(s);
  set_round_trip(s, 3, 100 * kMilli);
  s.controller.reassign(s.route, {1, 2, 3});
  const auto is_awaited = [](const broker::FollowerState& each) { return each.id == 3 && each.caught_up_ns; };
  for (int writes = 0; !has(s.state().isr, 3); ++writes) {
    s.require(writes < 3'000, "the copy joins the ISR");
    s.caller.send(1, append_request(s.route, s.batch("x"), 1));
    s.run_for(20 * kMilli);
    if (std::ranges::none_of(s.replica(1, s.route)->replica()->isr_state()->followers(), is_awaited)) continue;
    disk.set_space(100 * kBulkRecords * kBulkValueBytes);
    broker::CopySpace& space = s.replica(3, s.route)->replica()->condition().space();
    s.require(!space.paused, "a copy that commits wait for does not pause");
    if (space.budgeted) space.max_bytes = 0;  // The next measurement would come too late.
  }
  s.commit("a");
  disk.set_space(std::nullopt);
  compare_replicas(s);
}

// Otherwise /caught-up would take the replica for one on a failed disk, and let a rolling restart continue.
void new_disk_is_reported_before_unfencing(Script& s) {
  s.create();
  s.commit("a");
  s.shut_down(3);
  SimDisk& disk = s.machine(3).disk;
  disk.wipe();
  s.cut(3, {1});
  disk.faults.slow_work = 1;
  s.start(3);
  s.await("the unfencing", [&] { return s.controller.is_active(3); });
  const bool is_refilled = s.state().directories.at(3) == broker::kIncompleteDirectoryId;
  s.require(is_refilled || s.controller.is_online(s.state(), 3), "the metadata no longer names the old disk");
  disk.faults = {};
  s.mend(3, {1});
  s.require_log("a");
}

// The first refill copies a gap, so it keeps the old copy. The second one must not wait for the deletion of that copy.
void refill_follows_one_that_kept_its_old_copy(Script& s) {
  s.create({{"cleanup.policy", "compact"},
            {"internal.segment.bytes", "150"},
            {"delete.retention.ms", "1000"},
            {"min.cleanable.dirty.ratio", "0"}});
  for (const char letter : std::string("abcdefgh")) s.commit({&letter, 1});
  s.shut_down(3);
  overwrite_key_for(s, 5 * kSecond);
  for (const int32_t id : {2, 1}) s.shut_down(id);
  s.remove_segment(1, s.route, s.segments(1, s.route).at(1));
  s.cut(2, {1, 3});
  start_and_await(s, 1);
  start_and_await(s, 3);
  s.await("the first refill", [&] { return old_copies(s, 3) == 1 && has(s.state().isr, 3); });
  s.run_for(2 * kSecond);
  s.require(s.replica(3, s.route)->replica()->awaits_repair(), "the new copy has the gap");
  const uint64_t deadline_ns = s.world.now_ns() + (10 * kSecond);
  broker::Replica& replica = *s.replica(3, s.route)->replica();
  replica.condition().refill().on_missed_deletions(replica);
  s.await("the second refill", [&] { return old_copies(s, 3) == 2; });
  s.require(s.world.now_ns() < deadline_ns, "the refill begins at once");
}

// Broker 3 is cut off from the other brokers, so neither side can repair from the other.
void remove_broker_3(Script& s) {
  s.controller.reassign(s.route, {1, 2});
  s.await("the removal", [&] { return old_copies(s, 3) == 1; });
}

void removed_replica_waits_for_a_copy(Script& s) {
  s.create();
  s.commit("a");
  s.cut(3, {1, 2});
  remove_broker_3(s);
  s.run_for(10 * kSecond);
  if (s.world.chance(0.5)) {
    s.shut_down(3);
    start_and_await(s, 3);
  }
  s.require(old_copies(s, 3) == 1, "the files stay while no replica has reported");
  s.mend(3, {1, 2});
  s.await("the deletion", [&] { return old_copies(s, 3) == 0; });
}

void removed_replica_is_kept(Script& s, const BrokerIds& lacking) {
  s.create({{"internal.segment.bytes", "150"}});
  for (const char letter : std::string("abcdefgh")) s.commit({&letter, 1});
  s.run_for(kSecond);
  for (const int32_t id : {3, 2, 1}) s.shut_down(id);
  for (const int32_t id : lacking) s.remove_segment(id, s.route, 2);
  s.cut(3, {1, 2});
  for (const int32_t id : kBrokerIds) start_and_await(s, id);
  s.await_isr({1, 2});
  remove_broker_3(s);
  s.mend(3, {1, 2});
  s.run_for(20 * kSecond);
  s.shut_down(3);
  start_and_await(s, 3);
  s.run_for(10 * kSecond);
  s.require(old_copies(s, 3) == 1, "the files are kept, also after a restart");
}

}  // namespace

std::vector<DirectedCase> refill_cases() {
  return {
      {"emptied_replica_is_never_a_candidate", emptied_replica_is_never_a_candidate},
      {"refill_waits_for_the_minimum_isr", refill_waits_for_the_minimum_isr},
      {"repair_cancels_a_refill", repair_cancels_a_refill},
      {"new_leader_cancels_a_refill", new_leader_cancels_a_refill},
      {"reloaded_copy_catches_up_again", reloaded_copy_catches_up_again},
      {"refilled_member_can_lead", refilled_member_can_lead},
      {"replaced_copy_joins_as_electable", replaced_copy_joins_as_electable},
      {"joining_copy_does_not_lead", joining_copy_does_not_lead},
      {"empty_row_proves_no_catch_up", empty_row_proves_no_catch_up},
      {"crash_before_a_checkpoint_keeps_a_copy_partial", crash_before_a_checkpoint_keeps_a_copy_partial},
      {"old_copy_goes_only_when_others_suffice", old_copy_goes_only_when_others_suffice},
      {"idle_replica_is_not_overdue", idle_replica_is_not_overdue},
      {"refill_without_an_old_copy_leaves_space", refill_without_an_old_copy_leaves_space},
      {"added_copy_pauses_until_it_fits", added_copy_pauses_until_it_fits},
      {"joining_copy_does_not_pause_for_space", joining_copy_does_not_pause_for_space},
      {"new_disk_is_reported_before_unfencing", new_disk_is_reported_before_unfencing},
      {"refill_follows_one_that_kept_its_old_copy", refill_follows_one_that_kept_its_old_copy},
      {"removed_replica_waits_for_a_copy", removed_replica_waits_for_a_copy},
      {"removed_replica_keeps_its_gap", [](Script& s) { removed_replica_is_kept(s, {3}); }},
      {"removed_replica_keeps_what_others_lack", [](Script& s) { removed_replica_is_kept(s, {1, 2}); }},
  };
}

}  // namespace pelton::sim
