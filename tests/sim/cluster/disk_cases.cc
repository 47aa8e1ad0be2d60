// The directed cases in which a disk fails, or holds other files than the broker left on it.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/replica/partition/replica.h"
#include "storage/file/tail_reserve.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/log_findings.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/replica_checks.h"

namespace pelton::sim {
namespace {

constexpr uint64_t kHandoverNs = 10 * kSecond;

void restart(Script& s, const BrokerIds& ids) {
  for (int32_t id : ids) s.start(id);
  for (int32_t id : ids) {
    s.await("a restart", [&] { return s.machine(id).process.ready() && s.controller.is_active(id); });
  }
}

// Broker 1 stops last, so it is the only replica that the controller would elect.
void shut_down_all(Script& s) {
  s.await_healthy();
  s.move_leader(1);
  for (int32_t id : {3, 2, 1}) s.shut_down(id);
}

size_t strays(Script& s, int32_t id) {
  size_t count = 0;
  for (const char* parent : {"/data", "/more"}) {
    count += std::ranges::count_if(s.machine(id).disk.names_in(parent),
                                   [](const std::string& name) { return name.ends_with("-stray"); });
  }
  return count;
}

// Ends with all brokers running, broker 1 on a disk that has only "a" of "ab", and no leader.
void return_to_old_disk(Script& s, bool unmounted) {
  s.create({{"min.insync.replicas", "1"}});
  s.commit("a");
  s.shut_down(1);
  const SimDisk::FilePtr old = s.machine(1).disk.back_up();
  if (unmounted) s.machine(1).disk.wipe();
  restart(s, {1});
  s.await_healthy();
  s.commit("b");
  shut_down_all(s);
  s.machine(1).disk.restore(old);
  restart(s, {1, 2, 3});
  s.run_for(2 * kSecond);
  s.require(s.state().leader == -1, "the old copy does not lead");
}

void old_copy_does_not_lead(Script& s, bool unmounted) {
  return_to_old_disk(s, unmounted);
  s.shut_down(1);
  restart(s, {1});
  s.controller.elect(s.route, {.any_replica = true});
  s.require(s.state().leader > 1, "an unclean election prefers another replica, also after a restart");
  s.require_log("ab");
  s.move_leader(1);
}

void old_copy_is_adopted(Script& s) {
  return_to_old_disk(s, s.world.chance(0.5));
  const bool stopped = s.world.chance(0.5);
  if (stopped) s.shut_down(1);
  s.adopt(1, s.route);
  if (stopped) s.start(1);
  s.await_leader(1);
  s.require_log("ab");  // The unclean leader has copied what it lacked.
}

// No other replica leads while the disk is away, so its copy stays the current one.
void remounted_copy_leads(Script& s) {
  s.create({{"min.insync.replicas", "1"}});
  s.commit("a");
  shut_down_all(s);
  const SimDisk::FilePtr mounted = s.machine(1).disk.back_up();
  s.machine(1).disk.wipe();
  restart(s, {1, 2, 3});
  s.require(s.state().leader == -1, "the empty directory does not lead");
  s.shut_down(1);
  s.machine(1).disk.restore(mounted);
  s.start(1);
  s.await_leader(1);
  s.require_log("a");
}

// Does what `rm -rf dir/*` does, which leaves the hidden files. The operator may then format the directory again.
void empty_directories(Script& s, int32_t id) {
  SimDisk& disk = s.machine(id).disk;
  const SimDisk::FilePtr root = disk.back_up();
  for (const auto& [name, directory] : root->entries) {
    std::erase_if(directory->entries, [](const auto& entry) { return !entry.first.starts_with('.'); });
  }
  disk.restore(root);
  if (s.world.chance(0.5)) return;
  const broker::BrokerConfig& config = s.machine(id).process.config();
  const std::string owner = fmt::format("version=1\nnode.id={}\ncluster.id={}\n", id, config.cluster_id);
  for (const std::string& path : config.log_dirs) {
    s.require(write_file_atomically(disk, path + "/meta.properties", owner).has_value(), "the directory is formatted");
  }
}

void emptied_directory_is_refilled(Script& s) {
  s.create();
  s.shut_down(2);
  s.machine(2).process.config().journal_bytes = int64_t{1} << 17;
  restart(s, {2});
  s.await_healthy();
  s.commit("a");
  s.run_for(kSecond);
  // The journal begins this log.
  s.route = {"new"};
  s.create();
  s.commit("b");
  s.crash(2, CrashKind::kProcessKill);
  empty_directories(s, 2);
  s.start(2);
  s.require(s.log_directory(2, s.route).empty(), "the journal rebuilds no log");
  s.await_healthy();
  s.require_log("b");
  s.crash(2, CrashKind::kPowerLoss);
  s.start(2);
  s.await_healthy();
  s.move_leader(2);
  s.require_log("b");
  s.route = {"topic"};
  s.require_log("a");
}

void emptied_directory_is_not_eligible(Script& s) {
  s.create({{"min.insync.replicas", "2"}});
  s.commit("a");
  shut_down_all(s);
  empty_directories(s, 1);
  const int32_t leader_epoch = s.state().leader_epoch;
  restart(s, {1});
  s.require(s.state().leader_epoch == leader_epoch && !has(s.state().elr, 1), "the marker of the shutdown is void");
  restart(s, {2, 3});
  s.await_healthy();
  s.require_log("a");
}

// The broker reports the copy on its second disk as failed. That must not vouch for the copy on its first disk.
void failed_copy_vouches_for_no_other(Script& s) {
  s.create({{"min.insync.replicas", "1"}});
  s.commit("a");
  s.shut_down(1);
  const SimDisk::FilePtr old = s.machine(1).disk.back_up();
  s.machine(1).disk.wipe();
  restart(s, {1});
  s.await_healthy();
  s.commit("b");
  s.move_leader(1);
  for (int32_t id : {3, 2}) s.shut_down(id);
  s.machine(1).disk.faults.sync_error = s.machine(1).disk.faults.write_error = 1;
  s.caller.call(1, append_request(s.route, s.batch("x"), -1));
  s.await("the failure to be reported", [&] { return s.state().leader == -1; });
  s.crash(1, CrashKind::kPowerLoss);
  s.machine(1).disk.faults = {};
  s.machine(1).disk.restore(old);
  restart(s, {1});
  s.run_for(2 * kSecond);
  s.require(s.state().leader == -1, "the old copy does not lead");
}

void killed_while_waiting_for_controller(Script& s) {
  s.create();
  s.commit("a");
  for (int32_t id : {3, 2, 1}) s.shut_down(id);
  s.cut(2, {kControllerMachine});
  s.start(2);
  s.run_for(kSecond);
  s.crash(2, CrashKind::kProcessKill);
  s.mend(2, {kControllerMachine});
  s.start(2);
  s.await_leader(2);
}

// The batch is larger than any free block that a file may have left.
proto::ErrorCode try_write(Script& s, int16_t acks) {
  return s.caller.call(s.state().leader, append_request(s.route, s.batch(std::string(100, 'x')), acks)).error;
}

void require_handover(Script& s, int32_t from) {
  const uint64_t deadline_ns = s.world.now_ns() + kHandoverNs;
  s.caller.send(s.state().leader, append_request(s.route, s.batch(std::string(100, 'x')), -1));
  s.await("a handover", [&] { return !s.controller.is_online(s.state(), from) && !has(s.state().isr, from); });
  s.require(s.world.now_ns() < deadline_ns && s.state().leader > 0, "another replica takes over in time");
  s.await_leader(s.state().leader);
}

// Returns when the next batch would join a tail on every broker.
void create_with_journals(Script& s) {
  for (const int32_t id : kBrokerIds) {
    s.shut_down(id);
    s.machine(id).process.config().journal_bytes = 1 << 20;
    s.start(id);
    s.await_healthy();
  }
  s.create();
  s.commit("a");
  s.run_for(5 * kSecond);
}

void unwritable_tail_hands_over(Script& s) {
  create_with_journals(s);
  s.commit("b");
  s.require(s.replica(1, s.route)->log().file_end().offset == 1, "the batch is in the tail");
  s.replica(1, s.route)->log().home()->tail_reserve->remove(s.machine(1).disk);
  s.machine(1).disk.set_space(0);
  s.await("a handover", [&] { return !has(s.state().isr, 1); });
  s.commit("c");
  s.machine(1).disk.set_space(std::nullopt);
  s.require_log("abc");
  s.move_leader(1);
}

void no_replica_can_write_its_tail(Script& s) {
  create_with_journals(s);
  s.commit("b");
  for (const int32_t id : kBrokerIds) s.machine(id).disk.set_space(0);
  s.run_for(4 * kHandoverNs);
  s.require(s.state().leader > 0 && s.read(s.state().leader) == "ab", "a replica keeps serving reads");
  s.require(try_write(s, -1) != proto::ErrorCode::kNone, "appends are refused");
  for (const int32_t id : kBrokerIds) s.machine(id).disk.set_space(std::nullopt);
  s.await_healthy();
  s.commit("c");
  s.require_log("abc");
}

void full_disk_hands_over(Script& s) {
  turn_tails_off(s);
  s.create();
  s.commit("a");
  s.machine(1).disk.set_space(0);
  require_handover(s, 1);
  s.commit("b");
  s.run_for(kHandoverNs);
  s.require(!has(s.state().isr, 1), "the full replica stays away");
  s.machine(1).disk.set_space(std::nullopt);
  s.require_log("ab");
  s.move_leader(1);
}

void all_disks_are_full(Script& s) {
  turn_tails_off(s);
  s.create();
  s.commit("a");
  s.commit("b");
  s.run_for(kSecond);
  for (int32_t id : kBrokerIds) s.machine(id).disk.set_space(0);
  require_handover(s, 1);
  require_handover(s, 2);
  s.require(try_write(s, 1) == proto::ErrorCode::kKafkaStorageError, "the last replica is full too");
  s.run_for(kHandoverNs);
  s.require(s.state().leader == 3 && s.read(3) == "ab", "the last replica keeps serving reads");
  s.machine(3).disk.set_space(std::nullopt);
  s.require(s.caller.call(3, delete_records_request(s.route, 1)).error == proto::ErrorCode::kNone,
            "a deletion does not wait for withdrawn replicas");
  s.await("the deletion on all replicas", [&] { return s.log_start(1) == 1 && s.log_start(2) == 1; });
  for (int32_t id : kBrokerIds) s.machine(id).disk.set_space(std::nullopt);
  s.await_healthy();
  s.commit("c");
  s.require_log("bc");
}

void hung_disk_hands_over(Script& s) {
  s.create();
  s.commit("a");
  s.machine(1).disk.faults.syncs_hang_until_ns = s.world.now_ns() + (2 * kHandoverNs);
  require_handover(s, 1);
  s.commit("b");
  compare_replicas(s);
  s.move_leader(1);
}

// Without a journal, each new log needs several syncs of its own.
void backlog_moves_no_leader(Script& s) {
  constexpr int32_t kPartitions = 300;
  for (const int32_t id : {1, 2, 3}) s.machine(id).disk.faults.no_direct_io = true;
  s.controller.create_topic(s.route.topic, std::vector<BrokerIds>(kPartitions, {1, 2, 3}));
  s.await_healthy();
  for (const int32_t id : {1, 2, 3}) {
    s.machine(id).disk.sharing.declines = 1;
    s.machine(id).disk.faults.queued_sync_ns = 50 * kMilli;
  }
  const std::vector<Route> routes = s.partitions();
  for (const Route& route : routes) s.caller.send(1, append_request(route, s.batch("a"), 1));
  const auto is_durable = [&](const Route& route) { return s.replica(1, route)->log().durable_end().offset > 0; };
  s.run_for(4 * kHandoverNs);
  s.require(!std::ranges::all_of(routes, is_durable), "the backlog outlasts the patience for a single operation");
  for (const int32_t id : {1, 2, 3}) s.machine(id).disk.faults.queued_sync_ns = 0;
  s.await("the end of the backlog", [&] { return std::ranges::all_of(routes, is_durable); });
  for (const Route& route : routes) {
    s.route = route;
    s.require(s.state().leader == 1 && s.state().leader_epoch == 0, "no leader has moved");
  }
  s.await_healthy();
}

// A broker with several directories takes the whole directory offline instead, until it restarts.
void failed_disk_returns(Script& s, bool sync_fails) {
  s.create();
  s.commit("a");
  s.run_for(3 * kSecond);
  SimDisk::Faults& faults = s.machine(1).disk.faults;
  (sync_fails ? faults.sync_error : faults.write_error) = 1;
  if (sync_fails) {
    for (int i = 0; i < 3 && s.state().leader == 1; ++i) s.caller.call(1, append_request(s.route, s.batch("x"), -1));
    s.await("a handover", [&] { return s.state().leader > 1; });
  } else {
    require_handover(s, 1);
  }
  s.commit("b");
  faults = {};
  if (sync_fails || s.machine(1).has_two_directories) {
    s.run_for(3 * kHandoverNs);
    s.require(!has(s.state().isr, 1), "the replica does not return without recovery");
    s.crash(1, CrashKind::kProcessKill);
    s.start(1);
  }
  compare_replicas(s);
  s.move_leader(1);
}

// The topic is at its minimum ISR and gets no writes. The repair is the only work that uses the follower's disk.
void dead_disk_leaves_the_isr(Script& s) {
  s.controller.create_topic(s.route.topic, {{1, 2}}, {});
  s.await_healthy();
  s.commit("a");
  s.run_for(kHandoverNs);
  SimDisk& disk = s.machine(2).disk;
  disk.faults.read_error = 1;
  disk.set_space(0);
  s.replica(2, s.route)->log().report_read_error(0, {EIO});
  s.run_for(3 * kSecond);
  s.require(has(s.state().isr, 2) && s.replica(2, s.route) != nullptr, "a full disk with bad sectors has not failed");
  disk.set_space(std::nullopt);
  disk.faults.write_error = 1;
  s.await_isr({1});
  s.require(s.replica(2, s.route) == nullptr, "the log is offline, so its repair has ended");
  if (s.machine(2).process.running()) s.crash(2, CrashKind::kProcessKill);
  disk.faults = {};
  s.start(2);
  s.require_log("a");
}

// Only a failed write shows the broker that something is wrong.
void member_exits_on_a_dead_disk(Script& s) {
  s.create();
  s.commit("a");
  s.run_for(3 * kSecond);
  SimDisk::Faults& faults = s.machine(1).disk.faults;
  faults.write_error = faults.read_error = 1;
  s.caller.send(1, append_request(s.route, s.batch("x"), -1));
  s.await("the exit", [&] { return !s.machine(1).process.running(); });
  s.require(s.machine(1).process.gave_up(), "the broker has reported its failure");
  s.require(!s.try_start(1), "a start on that disk fails");
  faults = {};
  s.start(1);
  s.await_healthy();
  compare_replicas(s);
}

// The second directory is on the same disk and has no log, so no failed read or write of a log reveals its state.
void dead_disk_fails_an_unused_directory(Script& s) {
  s.shut_down(1);
  s.machine(1).process.config().log_dirs = {"/data", "/more"};
  restart(s, {1});
  member_exits_on_a_dead_disk(s);
}

constexpr std::string_view kLetters = "abcdefgh";

// Every segment gets two records.
void fill_segments(Script& s, Configs configs = {}) {
  configs["internal.segment.bytes"] = "150";
  s.create(std::move(configs));
  for (size_t i = 0; i < kLetters.size(); ++i) s.commit(kLetters.substr(i, 1));
  s.run_for(kSecond);
  s.require(s.segments(1, s.route) == std::vector<int64_t>{0, 2, 4, 6}, "the log has four segments");
}

void missing_segment(Script& s) {
  fill_segments(s, {{"min.insync.replicas", "1"}, {"cleanup.policy", s.world.chance(0.3) ? "compact" : "delete"}});
  shut_down_all(s);
  const std::vector<int64_t> segments = s.segments(1, s.route);
  s.remove_segment(1, s.route, segments[s.world.below(segments.size() - 1)], s.world.chance(0.5));
  restart(s, {1, 2, 3});
  s.require_log(kLetters);
  s.move_leader(1);
  s.require_log(kLetters);
}

void empty_replica_does_not_copy_a_gap(Script& s) {
  fill_segments(s, {{"min.insync.replicas", "1"}});
  shut_down_all(s);
  s.remove_segment(1, s.route, 2);
  s.machine(2).disk.wipe();
  s.cut(3, {1});
  restart(s, {2, 3, 1});
  s.run_for(2 * kSecond);
  s.mend(3, {1});
  s.await("every replica to have every segment",
          [&] { return s.state().isr.size() == 3 && s.stored(1) == kLetters && s.stored(2) == kLetters; });
  s.require_log(kLetters);
}

// Ends with broker 2 as a new copy of broker 1, which lacks a segment, while the complete broker 3 is down.
int64_t copy_a_gap(Script& s, const char* policy) {
  fill_segments(s, {{"min.insync.replicas", "1"}, {"cleanup.policy", policy}});
  shut_down_all(s);
  const auto base = static_cast<int64_t>(2 * s.world.below(3));
  s.remove_segment(1, s.route, base);
  s.machine(2).disk.wipe();
  restart(s, {2, 1});
  s.run_for(4 * kHandoverNs);
  s.await_isr({1, 2});
  s.require(s.stored(2).size() == kLetters.size() - 2, "the new replica has copied what the leader has");
  return base;
}

void copied_gap_is_repaired(Script& s) {
  const int64_t base = copy_a_gap(s, s.world.chance(0.3) ? "compact" : "delete");
  s.commit("i");
  if (s.world.chance(0.5)) {
    s.crash(2, CrashKind::kPowerLoss);
    restart(s, {2});
  }
  s.require(s.replica(2, s.route)->log().findings().gap_from(0) == storage::OffsetRange{base, base + 2},
            "the gap is known");
  restart(s, {3});
  s.await("every replica to have every segment",
          [&] { return std::ranges::all_of(kBrokerIds, [&](int32_t id) { return s.stored(id) == "abcdefghi"; }); });
  s.require_log("abcdefghi");
}

void accepted_gap_is_not_copied(Script& s) {
  const int64_t base = copy_a_gap(s, "delete");
  const std::string directory = s.replica(2, s.route)->log().directory();
  for (int32_t id : {1, 2}) s.shut_down(id);
  CHECK(s.machine(2)
            .disk.open(fmt::format("{}/{:020}.accepted-gap", directory, base + 2), OpenMode::kCreate)
            .has_value());
  s.machine(1).disk.wipe();
  restart(s, {2, 1});
  s.await_isr({1, 2});
  for (int32_t id : {1, 2})
    s.require(!s.replica(id, s.route)->log().findings().gap_from(0), "an accepted gap is no damage");
}

// Ends with an emptied replica on broker 2, which cannot reach the other brokers.
void begin_stalled_refill(Script& s, const char* min_isr) {
  fill_segments(s, {{"min.insync.replicas", min_isr}});
  s.shut_down(2);
  s.remove_segment(2, s.route, 6);
  s.cut(2, {1, 3});
  restart(s, {2});
  s.await("the refill to begin", [&] { return strays(s, 2) == 1; });
  s.run_for(kSecond);
}

void refill_misses_its_time_in_the_isr(Script& s) {
  // With a minimum of 3, the broker is eligible both before and after that time.
  begin_stalled_refill(s, s.world.chance(0.5) ? "2" : "3");
  s.shut_down(3);
  bool proposed = false;
  s.quorum.interfere = [&](proto::ApiKey api) -> ControllerQuorum::Interference {
    if (api != proto::ApiKey::kAlterPartition) return {};
    proposed = true;
    return {.request_delay_ns = 200 * kMilli};
  };
  s.mend(2, {1, 3});
  s.await("the proposal", [&] { return proposed; });
  s.quorum.interfere = nullptr;
  s.cut(2, {kControllerMachine});
  s.await_isr({1, 2});
  s.await_isr({1});
  s.crash(1, CrashKind::kProcessKill);
  restart(s, {1});
  s.require(s.state().leader == -1 && has(s.state().elr, 2), "the partition waits for an eligible replica");
  s.mend(2, {kControllerMachine});
  s.await_leader(2);
  restart(s, {3});
  s.require_log(kLetters);
}

// Broker 1 proposes this after a late fetch of the copy that broker 2 has discarded.
void admit_broker_2(Script& s) {
  using Proposal = proto::AlterPartitionRequest;
  const ClusterImage& image = s.controller.image();
  std::vector<Proposal::BrokerState> isr{{proto::BrokerId(1)}, {proto::BrokerId(2)}};
  Proposal::PartitionData row{
      .leader_epoch = s.state().leader_epoch, .new_isr_with_epochs = isr, .partition_epoch = s.state().partition_epoch};
  Proposal::TopicData topic{image.topics.at(s.route.topic).id, {&row, 1}};
  s.controller.handle(Proposal{proto::BrokerId(1), image.brokers.at(1).record.broker_epoch, {&topic, 1}});
  s.require(has(s.state().isr, 2), "the controller admits the broker");
}

void late_fetch_admits_no_empty_replica(Script& s) {
  begin_stalled_refill(s, "3");
  admit_broker_2(s);
  s.run_for(kReplicaLagNs / 2);
  s.require(!has(s.state().isr, 2) && !s.controller.is_online(s.state(), 2), "the empty replica leaves the ISR");
  s.mend(2, {1, 3});
  s.require_log(kLetters);
}

void refill_distrusts_a_stale_high_watermark(Script& s) {
  begin_stalled_refill(s, "3");
  for (int32_t id : {3, 1}) s.shut_down(id);
  for (const char* parent : {"/data", "/more"}) {
    std::ignore = s.machine(1).disk.unlink(fmt::format("{}/{}", parent, storage::kHighWatermarkCheckpoint));
  }
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"leader.replication.throttled.replicas", "*"}});
  s.controller.configure(ConfigOwner::kBroker, "1", {{"leader.replication.throttled.rate", "1"}});
  restart(s, {1});
  s.await_leader(1);
  s.require(s.replica(1, s.route)->high_watermark().offset == 0, "the leader has forgotten its high watermark");
  s.mend(2, {1, 3});
  s.await("the first batch", [&] { return s.replica(2, s.route)->log().next_offset() > 0; });
  s.cut(2, {1});
  if (s.world.chance(0.5)) admit_broker_2(s);
  s.run_for(2 * kSecond);
  s.require(s.stored(2) != kLetters, "the copy is partial");
  s.shut_down(1);
  s.run_for(kHandoverNs);
  s.require(s.state().leader == -1, "the partial copy does not lead");
  s.require(has(s.state().elr, 2), "the partial copy has left the ISR");
  s.controller.configure(ConfigOwner::kBroker, "1", {{"leader.replication.throttled.rate", "1000000"}});
  s.mend(2, {1});
  restart(s, {1, 3});
  s.require_log(kLetters);
}

void restart_ends_eligibility_of_a_refill(Script& s) {
  begin_stalled_refill(s, "3");
  s.require(has(s.state().elr, 2), "the controller still lists the replica as eligible");
  s.shut_down(2);
  restart(s, {2});
  s.require(!has(s.state().elr, 2), "the emptied replica is not eligible");
  s.mend(2, {1, 3});
  s.require_log(kLetters);
}

void different_segments_missing(Script& s) {
  fill_segments(s);
  shut_down_all(s);
  s.remove_segment(1, s.route, 0);
  s.remove_segment(2, s.route, 0);
  s.remove_segment(2, s.route, 4);
  s.remove_segment(3, s.route, 2);
  restart(s, {1, 2, 3});
  s.await("every replica to have every segment",
          [&] { return std::ranges::all_of(kBrokerIds, [&](int32_t id) { return s.stored(id) == kLetters; }); });
  s.require_log(kLetters);
}

void segment_missing_everywhere(Script& s) {
  fill_segments(s);
  shut_down_all(s);
  for (int32_t id : kBrokerIds) s.remove_segment(id, s.route, 2);
  restart(s, {1, 2, 3});
  s.run_for(3 * kHandoverNs);
  s.require_log("abefgh");
  const int32_t epoch = s.state().leader_epoch;
  s.commit("i");
  s.run_for(kHandoverNs);
  s.require(s.state().leader_epoch == epoch && strays(s, 1) == 0, "the replicas have stopped searching");
  const TransactionResponse read = s.caller.call(s.state().leader, read_request(s.route, 2, [](Bytes) {}));
  s.require(read.error == proto::ErrorCode::kNone, "consumers skip the lost offsets");
}

void retention_is_no_damage(Script& s) {
  fill_segments(s, {{"file.delete.delay.ms", "0"}});
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"retention.bytes", "200"}});
  s.await("retention", [&] { return s.log_start(2) > 0; });
  s.crash(2, CrashKind::kProcessKill);
  restart(s, {2});
  s.require(s.replica(2, s.route)->log().findings().gaps().empty(), "no segment counts as missing");
}

void delete_key(Script& s, std::string_view key) {
  proto::BatchBuilder builder;
  builder.append(s.world.wall_ms(), as_bytes(key), std::nullopt);
  std::vector<uint8_t> batch;
  CHECK(builder.build(batch).has_value());
  s.caller.call_leader(s.route, append_request(s.route, batch, -1));
}

void create_compacted(Script& s, const char* delete_retention_ms) {
  s.create(
      {{"cleanup.policy", "compact"}, {"internal.segment.bytes", "300"}, {"delete.retention.ms", delete_retention_ms}});
  s.commit("ab");
}

void write_until_compacted(Script& s, uint64_t duration_ns) {
  for (const uint64_t end_ns = s.world.now_ns() + duration_ns; s.world.now_ns() < end_ns; s.run_for(100 * kMilli)) {
    s.commit("b");
  }
}

void missed_tombstone(Script& s) {
  create_compacted(s, "1000");
  // After an early power loss, the replica has no caught-up time, and the journal replay writes to its segment.
  const bool crashed = s.world.chance(0.4);
  const bool paused = !crashed && s.world.chance(0.5);
  if (!crashed) s.run_for(kSecond);
  if (crashed) {
    s.crash(3, CrashKind::kPowerLoss);
    s.await_isr({1, 2});
  } else if (paused) {
    s.machine(3).process.pause(2 * kHandoverNs);
    s.await_isr({1, 2});
  } else {
    s.shut_down(3);
  }
  s.commit("b");
  delete_key(s, "a");
  write_until_compacted(s, kHandoverNs);
  const auto has_key = [](const auto& entry) { return entry.second.key == "a"; };
  s.require(std::ranges::none_of(stored_records(s, 1, s.route), has_key), "the leader has removed the tombstone");
  if (!paused) s.start(3);
  compare_replicas(s);
  s.require(!s.stored(3).contains('a'), "the deleted record does not return");
  s.await("the old files to be deleted", [&] { return strays(s, 3) == 0; });
}

// A new replica copies a key, and is then throttled while the key is deleted and its tombstone expires.
void slow_copy_misses_no_tombstone(Script& s) {
  create_compacted(s, "1000");
  for (char letter = '!'; letter < 'a'; ++letter) s.commit({&letter, 1});
  const auto set_rate = [&](const char* rate) {
    s.controller.configure(ConfigOwner::kBroker, "3", {{"follower.replication.throttled.rate", rate}});
  };
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"follower.replication.throttled.replicas", "*"}});
  set_rate("300");
  s.shut_down(3);
  s.machine(3).disk.wipe();
  restart(s, {3});
  s.await("the first segment", [&] { return s.replica(3, s.route) != nullptr && s.stored(3).contains('a'); });
  delete_key(s, "a");
  write_until_compacted(s, kHandoverNs);
  const auto forgot_key = [&](int32_t id) {
    return std::ranges::none_of(stored_records(s, id, s.route),
                                [](const auto& entry) { return entry.second.key == "a"; });
  };
  s.require(!has(s.state().isr, 3) && forgot_key(2), "the copy outlasts the tombstone");
  // Compaction hides a segment file while it replaces it. A tombstone that was removed would never return.
  s.await("the leader to show the tombstone", [&] { return !forgot_key(1); });
  s.require(strays(s, 3) == 0, "the copy goes on");
  const uint64_t interruption = s.world.below(3);
  if (interruption == 1) s.move_leader(2);
  if (interruption == 2) {
    s.shut_down(3);
    s.move_leader(2);
    restart(s, {3});
  }
  set_rate("100000000");
  compare_replicas(s);
  write_until_compacted(s, kHandoverNs);
  s.require(std::ranges::all_of(kBrokerIds, forgot_key), "every replica removes the key in the end");
}

// Broker 2 returns late with records that its leader has lost, and lacks the later ones of the same gap.
void overdue_replica_keeps_what_its_leader_lost(Script& s) {
  fill_segments(s, {{"min.insync.replicas", "1"}});
  for (int32_t id : {3, 2}) s.shut_down(id);
  for (const char* letter : {"i", "j", "k", "l"}) s.commit(letter);
  s.shut_down(1);
  for (const int64_t base : {6, 8}) s.remove_segment(1, s.route, base);
  s.controller.configure(
      ConfigOwner::kTopic, s.route.topic,
      {{"cleanup.policy", "compact"}, {"delete.retention.ms", "1000"}, {"internal.segment.bytes", "5000"}});
  restart(s, {1});
  s.run_for(2 * kHandoverNs);
  restart(s, {2});
  s.run_for(4 * kHandoverNs);
  for (int32_t id : {1, 2}) {
    s.require(s.stored(id) == "abcdefghkl", "the records that one replica had are on both");
    s.shut_down(id);
    restart(s, {id});
    s.require(s.replica(id, s.route)->log().findings().gap_from(0) == storage::OffsetRange{8, 10},
              "no merge has hidden the gap");
  }
}

// Neither a short absence with compaction nor a long one of the whole cluster is a reason for a refill.
void needless_refills(Script& s) {
  create_compacted(s, "30000");
  s.run_for(kSecond);
  const auto require_no_refill = [&] {
    while (!s.degradation().empty()) {
      s.run_for(kMilli);
      for (int32_t id : kBrokerIds) s.require(strays(s, id) == 0, fmt::format("broker {} keeps its log", id));
    }
  };
  s.crash(3, CrashKind::kProcessKill);
  s.await_isr({1, 2});
  write_until_compacted(s, 5 * kSecond);
  s.start(3);
  require_no_refill();
  s.shut_down(3);
  s.commit("c");
  for (int32_t id : {2, 1}) s.shut_down(id);
  s.run_for(60 * kSecond);
  for (int32_t id : kBrokerIds) s.start(id);
  require_no_refill();
}

// Broker 2 empties a copy of "abc" that has fetched in this process, and cannot reach broker 1, the only ISR member.
void replace_fetching_copy(Script& s) {
  s.create_differing_copies({2});
  s.quorum.interfere = [](proto::ApiKey api) -> ControllerQuorum::Interference {
    return {.request_delay_ns = api == proto::ApiKey::kAssignReplicasToDirs ? 200 * kMilli : 0};
  };
  s.cause_refills({2});
  const broker::FetchFence& fence = s.replica(2, s.route)->replica()->condition().fence();
  s.await("the last fetch", [&] { return fence.state() == broker::FetchFence::State::kFenced; });
  s.cut(2, {1});
  s.await("the empty copy", [&] { return strays(s, 2) == 1 && s.replica(2, s.route) != nullptr; });
  s.quorum.interfere = nullptr;
  s.shut_down(3);
  s.await_isr({1});
}

// The leader admits the copy at the high watermark, and crashes before the copy has its uncommitted records.
void refill_leads_without_the_uncommitted_tail(Script& s) {
  constexpr size_t kUncommitted = 100;
  replace_fetching_copy(s);
  for (size_t i = 0; i < kUncommitted; ++i) s.append(1, "x");
  s.mend(2, {1});
  s.await("the admission", [&] { return has(s.state().isr, 2); });
  s.require(s.controller.is_online(s.state(), 2), "the controller can elect each member of the ISR");
  s.cut(2, {1});
  if (s.world.chance(0.5)) s.await_isr({1});
  s.crash(1, CrashKind::kProcessKill);
  restart(s, {1});
  s.await_leader(2);
  const std::string kept = s.stored(2);
  s.require(kept.starts_with("abc") && kept.size() < 3 + kUncommitted, "the copy lacks only uncommitted records");
  s.mend(2, {1});
  restart(s, {3});
  s.await_healthy();
  s.commit("d");
  s.require_log(kept + "d");
}

void late_fetch_verifies_no_shorter_copy(Script& s) {
  replace_fetching_copy(s);
  admit_broker_2(s);
  s.run_for(kReplicaLagNs / 2);
  s.require(!has(s.state().isr, 2) && !s.controller.is_online(s.state(), 2), "the empty replica leaves the ISR");
  s.mend(2, {1});
  restart(s, {3});
  s.require_log("abc");
}

// The leader's unreadable page holds offsets 0 to 3, and the only other replica lacks one of them.
void bad_page_covers_the_other_damage(Script& s) {
  s.create({{"internal.segment.bytes", "300"}});
  for (size_t i = 0; i < kLetters.size(); ++i) s.commit(kLetters.substr(i, 1));
  s.controller.reassign(s.route, {1, 2});
  // A restart empties the journals and the read windows, which hold intact copies.
  shut_down_all(s);
  restart(s, {1, 2, 3});
  s.await_healthy();
  s.move_leader(1);
  const auto lost = static_cast<int64_t>(s.world.between(1, 3));
  for (const int64_t offset : {0, 1, 2, 3}) s.make_unreadable(1, offset);
  s.flip_bit(2, lost, BatchField::kRecords);
  for (const int32_t id : {1, 2}) s.replica(id, s.route)->report_damage({lost, lost + 1});
  int32_t epoch = s.state().partition_epoch;
  s.run_for(kHandoverNs);
  s.commit("m");
  s.require(s.state().partition_epoch == epoch, "the ISR keeps its minimum");
  s.require(s.hand_over(1, s.route) == proto::ErrorCode::kNone, "the leader accepts the operator's request");
  s.await_leader(2);

  const uint64_t deadline_ns = s.world.now_ns() + kHandoverNs;
  for (int64_t offset = 0; offset < std::ssize(kLetters); ++offset) {
    while (offset != lost && !s.try_read(s.state().leader, offset).value_or("").starts_with(kLetters[offset])) {
      s.require(s.world.now_ns() < deadline_ns, "every batch that has a copy is served");
      s.run_for(100 * kMilli);
    }
  }
  s.await("the former leader", [&] { return has(s.state().isr, 1) && s.controller.is_online(s.state(), 1); });
  epoch = s.state().partition_epoch;
  for (int i = 0; i < 30; ++i) {
    s.require(!s.try_read(2, lost), "the lost batch is not skipped");
    s.commit("n");
    s.run_for(kSecond);
  }
  s.require(s.state().partition_epoch == epoch, "the better copy keeps leading");
  s.require(!s.replica(2, s.route)->replica()->awaits_repair(), "the leader knows that no copy exists");
  s.require(strays(s, 1) + strays(s, 2) == 0, "both replicas keep their logs");
}

constexpr DirectedCase kDiskCases[] = {
    {"unmounted_disk", [](Script& s) { old_copy_does_not_lead(s, /*unmounted=*/true); }},
    {"restored_backup", [](Script& s) { old_copy_does_not_lead(s, /*unmounted=*/false); }},
    {"old_copy_is_adopted", old_copy_is_adopted},
    {"remounted_copy_leads", remounted_copy_leads},
    {"emptied_directory_is_refilled", emptied_directory_is_refilled},
    {"emptied_directory_is_not_eligible", emptied_directory_is_not_eligible},
    {"failed_copy_vouches_for_no_other", failed_copy_vouches_for_no_other},
    {"killed_while_waiting_for_controller", killed_while_waiting_for_controller},
    {"full_disk_hands_over", full_disk_hands_over},
    {"unwritable_tail_hands_over", unwritable_tail_hands_over},
    {"no_replica_can_write_its_tail", no_replica_can_write_its_tail},
    {"all_disks_are_full", all_disks_are_full},
    {"hung_disk_hands_over", hung_disk_hands_over},
    {"backlog_moves_no_leader", backlog_moves_no_leader},
    {"failed_write", [](Script& s) { failed_disk_returns(s, /*sync_fails=*/false); }},
    {"failed_sync", [](Script& s) { failed_disk_returns(s, /*sync_fails=*/true); }},
    {"member_exits_on_a_dead_disk", member_exits_on_a_dead_disk},
    {"dead_disk_fails_an_unused_directory", dead_disk_fails_an_unused_directory},
    {"dead_disk_leaves_the_isr", dead_disk_leaves_the_isr},
    {"missing_segment", missing_segment},
    {"empty_replica_does_not_copy_a_gap", empty_replica_does_not_copy_a_gap},
    {"copied_gap_is_repaired", copied_gap_is_repaired},
    {"accepted_gap_is_not_copied", accepted_gap_is_not_copied},
    {"refill_misses_its_time_in_the_isr", refill_misses_its_time_in_the_isr},
    {"refill_leads_without_the_uncommitted_tail", refill_leads_without_the_uncommitted_tail},
    {"late_fetch_verifies_no_shorter_copy", late_fetch_verifies_no_shorter_copy},
    {"bad_page_covers_the_other_damage", bad_page_covers_the_other_damage},
    {"late_fetch_admits_no_empty_replica", late_fetch_admits_no_empty_replica},
    {"refill_distrusts_a_stale_high_watermark", refill_distrusts_a_stale_high_watermark},
    {"restart_ends_eligibility_of_a_refill", restart_ends_eligibility_of_a_refill},
    {"different_segments_missing", different_segments_missing},
    {"segment_missing_everywhere", segment_missing_everywhere},
    {"retention_is_no_damage", retention_is_no_damage},
    {"missed_tombstone", missed_tombstone},
    {"slow_copy_misses_no_tombstone", slow_copy_misses_no_tombstone},
    {"overdue_replica_keeps_what_its_leader_lost", overdue_replica_keeps_what_its_leader_lost},
    {"needless_refills", needless_refills},
};

}  // namespace

std::span<const DirectedCase> disk_cases() { return kDiskCases; }

}  // namespace pelton::sim
