// The directed cases of tiered storage.
#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "broker/api/services/services.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_tiering.h"
#include "storage/segment/loss_marker.h"
#include "storage/segment/segment.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/tiered/tier_checks.h"

namespace pelton::sim {
namespace {

// A segment holds two letters.
void create_tiered(Script& s, const char* min_isr = "1") {
  s.create({{"remote.storage.enable", "true"},
            {"retention.ms", "-1"},
            {"local.retention.ms", "500"},
            {"internal.segment.bytes", "150"},
            {"min.insync.replicas", min_isr}});
}

void commit_singly(Script& s, std::string_view letters) {
  for (size_t i = 0; i < letters.size(); ++i) s.commit(letters.substr(i, 1));
}

void await_local_start(Script& s, const BrokerIds& brokers, int64_t offset) {
  for (int32_t id : brokers) {
    s.await(fmt::format("the local log of broker {} to start at {}", id, offset), [&] {
      return s.replica(id, s.route) != nullptr && s.replica(id, s.route)->log().local_log_start_offset() >= offset;
    });
  }
}

// A copy counts only once __remote_log_metadata lists it as finished, which is later than the upload of its objects.
void await_finished_copies(Script& s, size_t count) {
  s.await("the uploads", [&] {
    const broker::RemoteMetadata& metadata = s.shard_of(1, s.route).services->remote->metadata;
    const storage::RemoteSegments* segments = metadata.segments({s.replica(1, s.route)->topic_id(), s.route.partition});
    return segments != nullptr && segments->finished().size() == count;
  });
}

// Failing uploads keep writing to the metadata topic, so Script::require_log() would not find the cluster idle.
void await_stored(Script& s, std::string_view letters) {
  for (int32_t id : kBrokerIds) {
    s.await(fmt::format("broker {} to store '{}'", id, letters), [&] { return s.stored(id) == letters; });
  }
  s.await_healthy();
}

void require_served(Script& s, int32_t broker, std::string_view letters) {
  std::string found;
  s.await(fmt::format("broker {} to serve '{}'", broker, letters), [&] {
    found += s.try_read(broker, std::ssize(found)).value_or("");
    return found.size() >= letters.size();
  });
  s.require(found == letters, fmt::format("broker {} serves '{}', but it serves '{}'", broker, letters, found));
}

// Every broker has to serve the letters from the store.
void require_remote_log(Script& s, std::string_view letters) {
  compare_replicas(s);
  await_local_start(s, {1, 2, 3}, std::ssize(letters));
  const std::string violation = TierChecks(s.bucket, s.processes(), [](const auto&) { return 0; }).violation();
  if (!violation.empty()) s.report.fail(violation, kPromiseBroken);
  for (int32_t id : kBrokerIds) {
    s.move_leader(id);
    require_served(s, id, letters);
  }
}

void store_outage(Script& s) {
  create_tiered(s);
  commit_singly(s, "abc");
  await_local_start(s, {1, 2, 3}, 3);
  s.bucket.down = true;
  commit_singly(s, "def");
  s.require(s.try_read(1, 0).value_or("").empty(), "no remote record is served");
  s.move_leader(2);
  commit_singly(s, "ghi");
  s.run_for(5 * kSecond);
  await_stored(s, "defghi");
  s.bucket.down = false;
  require_remote_log(s, "abcdefghi");
  TierChecks checks(s.bucket, s.processes(), {});
  s.await_none([&] { return checks.unfinished_work(); });
}

// Each round lets a few more changes reach the disk, until a rebuild completes.
void power_loss_in_rebuild(Script& s) {
  create_tiered(s);
  SimDisk& disk = s.machine(3).disk;
  std::string letters;
  bool completed = false;
  for (uint64_t changes = s.world.below(5); !completed; changes += 5) {
    s.shut_down(3);
    s.move_leader(s.state().leader == 1 ? 2 : 1);
    letters += static_cast<char>('A' + letters.size());
    s.commit(letters.substr(letters.size() - 1));
    await_local_start(s, {1, 2}, std::ssize(letters));
    bool scheduled = false;
    s.bucket.on_step = [&](Fault step, MachineId, const storage::RemotePartition&) {
      if (step != Fault::kAtRebuildEnd || disk.lost_power()) return;
      disk.lose_power_after(changes);
      scheduled = true;
    };
    s.start(3);
    // The broker exits if it meets the dead disk in all its directories, and the disk has power again after an exit.
    const auto interrupted = [&] { return disk.lost_power() || (scheduled && s.machine(3).process.gave_up()); };
    s.await("the rebuild", [&] { return interrupted() || has(s.state().isr, 3); });
    s.bucket.on_step = nullptr;
    completed = !interrupted();
    s.crash(3, CrashKind::kPowerLoss);
    s.start(3);
    compare_replicas(s);
    require_served(s, 3, letters);
  }
  s.require(letters.size() > 2, "the power has failed during several rebuilds");
  require_remote_log(s, letters);
}

// The replica fetches nothing after its rebuild, and may have to lead from what that has stored.
void rebuild_stores_the_log_start(Script& s) {
  create_tiered(s);
  commit_singly(s, "abcd");
  compare_replicas(s);
  s.shut_down(3);
  s.caller.call_leader(s.route, delete_records_request(s.route, 3));
  commit_singly(s, "efgh");
  await_local_start(s, {1, 2}, 8);
  s.bucket.on_step = [&](Fault step, MachineId, const storage::RemotePartition&) {
    if (step == Fault::kAtRebuildEnd) s.cut(3, {1, 2});
  };
  s.start(3);
  await_local_start(s, {3}, 8);
  s.bucket.on_step = nullptr;
  s.crash(3, CrashKind::kPowerLoss);
  s.start(3);
  s.await("an open log", [&] { return s.replica(3, s.route) != nullptr; });
  s.require(s.log_start(3) == 3, "the replica has the leader's log start");
}

// The segment was never uploaded, so only the other replicas have its records.
void oldest_local_segment_missing(Script& s) {
  create_tiered(s);
  const std::string uploaded = s.world.chance(0.5) ? "ab" : "";
  commit_singly(s, uploaded);
  await_local_start(s, {1, 2, 3}, std::ssize(uploaded));
  s.bucket.down = true;
  commit_singly(s, "cdefg");
  s.shut_down(3);
  s.remove_segment(3, s.route, std::ssize(uploaded));
  s.start(3);
  await_stored(s, "cdefg");
  s.move_leader(3);
  s.bucket.down = false;
  require_remote_log(s, uploaded + "cdefg");
}

void produce_as(Script& s, std::string_view letter, int64_t producer_id) {
  const proto::BatchOptions options{.producer_id = producer_id, .producer_epoch = 0, .base_sequence = 0};
  s.caller.call_leader(s.route, append_request(s.route, s.batch(letter, options), -1));
}

// Only the lost snapshot has producer 7, whose batch is in the store. Returns the damaged broker.
int32_t lose_start_snapshot_with_its_segment(Script& s) {
  produce_as(s, "a", 7);
  s.commit("b");
  await_local_start(s, {1, 2, 3}, 2);
  s.bucket.down = true;
  produce_as(s, "c", 8);
  commit_singly(s, "defg");
  const int32_t damaged = s.world.chance(0.5) ? 1 : 3;
  const std::string directory = s.replica(damaged, s.route)->log().directory();
  s.shut_down(damaged);
  s.remove_segment(damaged, s.route, 2);
  // Without the later snapshots, the repair restores the newest batch of producer 8, and needs a replay.
  for (const int64_t offset : {2, 4, 6, 7}) {
    std::ignore = s.machine(damaged).disk.unlink(directory + "/" + storage::segment_file_name(offset, ".snapshot"));
  }
  s.start(damaged);
  s.run_for(4 * kSecond);
  return damaged;
}

// A replay of the repaired segment would forget producer 7.
void require_retry_is_stored_once(Script& s, int32_t damaged) {
  s.await("the end of the repair, or the start of a refill", [&] {
    broker::Partition* replica = s.replica(damaged, s.route);
    return replica != nullptr && !replica->log().failed() && !replica->log().findings().needs_repair();
  });
  s.bucket.down = false;
  s.await_healthy();
  s.move_leader(damaged);
  produce_as(s, "a", 7);
  require_remote_log(s, "abcdefg");
}

void start_snapshot_is_lost_with_its_segment(Script& s) {
  create_tiered(s);
  require_retry_is_stored_once(s, lose_start_snapshot_with_its_segment(s));
}

// No refill can start until the operator does what the message says.
void start_snapshot_is_lost_at_minimum_isr(Script& s) {
  create_tiered(s, "3");
  const int32_t damaged = lose_start_snapshot_with_its_segment(s);
  s.require(s.replica(damaged, s.route)->log().findings().needs_repair(), "the repair waits");
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.insync.replicas", "2"}});
  require_retry_is_stored_once(s, damaged);
}

void ignore_remote_segments(Script& s, int32_t broker) {
  const std::string marker = s.replica(broker, s.route)->log().directory() + "/" + storage::kIgnoreRemoteMarker;
  s.require(write_file_atomically(s.machine(broker).disk, marker, "").has_value(), "the marker is written");
}

// The leader continues at its own end, as one of Apache Kafka does.
void elect_without_the_store(Script& s) {
  ignore_remote_segments(s, 3);
  s.bucket.down = true;
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(3);
  s.bucket.down = false;
}

// Only broker 3 runs, and it has the first three of the remote letters "abcdefg".
void leave_stale_replica(Script& s) {
  create_tiered(s);
  commit_singly(s, "abc");
  s.shut_down(3);
  commit_singly(s, "defg");
  await_local_start(s, {1, 2}, 7);
  for (int32_t id : {1, 2}) s.crash(id, CrashKind::kPowerLoss);
  s.start(3);
  s.run_for(2 * kSessionNs);
}

void stale_leader_continues_after_remote(Script& s) {
  s.controller.create_topic("__remote_log_metadata", {{3}, {3}}, {{"min.insync.replicas", "1"}});
  s.controller.create_topic(s.route.topic, {{1, 2}},
                            {{"remote.storage.enable", "true"},
                             {"retention.ms", "-1"},
                             {"local.retention.ms", "500"},
                             {"internal.segment.bytes", "150"},
                             {"min.insync.replicas", "1"}});
  s.await_leader(1);
  commit_singly(s, "abc");
  s.shut_down(2);
  commit_singly(s, "defg");
  await_local_start(s, {1}, 7);
  s.crash(1, CrashKind::kPowerLoss);
  s.start(2);
  s.run_for(2 * kSessionNs);
  s.bucket.down = true;
  s.controller.elect(s.route, {.any_replica = true});
  s.run_for(70 * kSecond);
  s.bucket.down = false;
  s.await_leader(2);
  s.commit("h");
  require_served(s, 2, "abcdefgh");
  s.start(1);
  s.await_isr({1, 2});
}

// The store keeps both histories, and the followers truncate to an offset below their local logs.
void tiered_unclean_election(Script& s) {
  leave_stale_replica(s);
  elect_without_the_store(s);
  const std::string later = std::string("uvwxyz").substr(s.world.below(6));
  commit_singly(s, later);
  for (int32_t id : {1, 2}) s.start(id);
  require_remote_log(s, "abc" + later);
}

// Broker 3 is an electable replica of the topic that has never got a record. The store is down.
void elect_empty_replica(Script& s) {
  s.controller.create_topic(s.route.topic, {{1, 3}},
                            {{"remote.storage.enable", "true"},
                             {"retention.ms", "-1"},
                             {"local.retention.ms", "500"},
                             {"internal.segment.bytes", "150"},
                             {"min.insync.replicas", "1"}});
  s.await_leader(1);
  s.run_for(5 * kSecond);
  s.shut_down(3);
  commit_singly(s, "abc");
  await_local_start(s, {1}, 3);
  s.crash(1, CrashKind::kPowerLoss);
  s.start(3);
  s.run_for(2 * kSessionNs);
  s.bucket.down = true;
  s.controller.elect(s.route, {.any_replica = true});
}

void empty_leader_continues_after_remote(Script& s) {
  elect_empty_replica(s);
  s.run_for(15 * kSecond);
  s.bucket.down = false;
  s.await_leader(3);
  s.commit("d");
  require_served(s, 3, "abcd");
  s.start(1);
  s.await_isr({1, 3});
  s.move_leader(1);
  require_served(s, 1, "abcd");
}

void empty_leader_outlasts_the_store(Script& s) {
  elect_empty_replica(s);
  s.run_for(70 * kSecond);
  // The store returns without the indexes of the last segment, so only the metadata has its leader epochs.
  const auto objects = s.bucket.objects();
  const auto& [key, bytes] = *std::prev(objects.end(), 3);
  s.bucket.remove(key);
  s.bucket.down = false;
  s.await_leader(3);
  s.commit("d");
  s.bucket.put(key, bytes);
  require_served(s, 3, "abcd");
}

// The bit flips after the leader has verified the segment, and before the store reads it.
void segment_is_damaged_during_upload(Script& s) {
  create_tiered(s);
  bool damaged = false;
  s.bucket.on_step = [&](Fault step, MachineId, const storage::RemotePartition&) {
    if (step == Fault::kAtLogUpload && !std::exchange(damaged, true)) s.flip_bit(1, 0, BatchField::kRecords);
  };
  commit_singly(s, "abc");
  await_local_start(s, {1, 2, 3}, 3);
  s.bucket.on_step = nullptr;
  s.require(damaged, "the segment was damaged");
  require_served(s, s.state().leader, "abc");
}

// The second upload has the id of a finished copy, so the replicas would trust any object that it leaves.
void segment_is_damaged_during_second_upload(Script& s) {
  s.controller.create_topic(
      s.route.topic, {{1, 2, 3}},
      {{"remote.storage.enable", "true"}, {"retention.ms", "-1"}, {"internal.segment.bytes", "150"}});
  s.await_leader(1);
  commit_singly(s, "abcde");
  await_finished_copies(s, 2);
  const auto lost = std::ranges::find_if(s.bucket.objects(), [](auto& each) { return each.first.ends_with(".log"); });
  s.bucket.remove(std::string(lost->first));
  bool damaged = false;
  s.bucket.on_step = [&](Fault step, MachineId, const storage::RemotePartition&) {
    if (step == Fault::kAtLogUpload && !std::exchange(damaged, true)) s.flip_bit(1, 0, BatchField::kRecords);
  };
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"local.retention.bytes", "1"}});
  await_local_start(s, {1, 2, 3}, 4);
  s.bucket.on_step = nullptr;
  s.require(damaged, "the segment was damaged");
  require_served(s, s.state().leader, "abcde");
}

// The crash keeps a deletion by ordinary retention, but neither of the two files that record the new log start.
void tiering_begins_after_a_lost_log_start(Script& s) {
  s.controller.create_topic(s.route.topic, {{1}}, {{"internal.segment.bytes", "150"}, {"file.delete.delay.ms", "0"}});
  s.await_leader(1);
  commit_singly(s, "abcde");
  SimDisk& disk = s.machine(1).disk;
  const std::string directory = s.log_directory(1, s.route);
  const std::string epochs = disk.contents_of(directory + "/" + storage::kLeaderEpochCheckpoint);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"retention.bytes", "1"}});
  s.await("the deletion", [&] { return s.log_start(1) == 4; });
  s.crash(1, CrashKind::kProcessKill);
  s.require(write_file_atomically(disk, directory + "/" + storage::kLeaderEpochCheckpoint, epochs).has_value(),
            "the epochs are those from before the deletion");
  std::ignore = disk.unlink(storage::directory_part(directory) + "/" + storage::kLogStartOffsetCheckpoint);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic,
                         {{"remote.storage.enable", "true"}, {"retention.bytes", "-1"}});
  s.start(1);
  s.await_leader(1);
  s.commit("f");
  s.require(s.log_start(1) == 4, "the deleted records do not count as remote ones");
}

void damaged_epoch_is_not_uploaded(Script& s) {
  create_tiered(s);
  s.commit("a");
  s.flip_bit(1, 0, BatchField::kLeaderEpoch, 20);
  commit_singly(s, "bc");
  await_local_start(s, {1, 2, 3}, 3);
  for (const auto& [key, bytes] : s.bucket.objects()) {
    s.require(!key.ends_with(".log") || s.damage.intact_prefix(bytes).size() == bytes.size(), key + " is intact");
  }
  require_served(s, s.state().leader, "abc");
}

// The sole replica's local log ends at "b", and the store has "abcd".
void accepted_loss_keeps_remote_records(Script& s) {
  s.controller.create_topic(s.route.topic, {{1}},
                            {{"remote.storage.enable", "true"},
                             {"retention.ms", "-1"},
                             {"internal.segment.bytes", "150"},
                             {"unclean.leader.election.enable", "true"}});
  s.await_leader(1);
  commit_singly(s, "abcde");
  await_finished_copies(s, 2);
  s.shut_down(1);
  for (const int64_t base : {2, 4}) s.remove_segment(1, s.route, base);
  s.require(storage::accept_any_loss(s.machine(1).disk, s.log_directory(1, s.route)).has_value(),
            "the loss is accepted");
  s.start(1);
  s.await_leader(1);
  s.commit("f");
  require_served(s, 1, "abcdf");
}

void accepted_damage_is_read_from_the_store(Script& s) {
  s.controller.create_topic(
      s.route.topic, {{1}},
      {{"remote.storage.enable", "true"}, {"retention.ms", "-1"}, {"internal.segment.bytes", "150"}});
  s.await_leader(1);
  commit_singly(s, "abcde");
  s.run_for(5 * kSecond);
  s.flip_bit(1, 2, BatchField::kRecords);
  s.replica(1, s.route)->report_damage({2, 3});
  s.await("the confirmation of the copies", [&] { return s.replica(1, s.route)->log().tiering().remote_end() == 4; });
  s.accept_loss(1);
  require_served(s, 1, "abcde");
}

// The leader keeps uploading, so the last segment lacks the epochs of "abcd" too.
void lose_remote_epochs(Script& s, const BrokerIds& replicas) {
  s.controller.create_topic(s.route.topic, {replicas},
                            {{"remote.storage.enable", "true"},
                             {"retention.ms", "-1"},
                             {"local.retention.ms", "500"},
                             {"internal.segment.bytes", "150"},
                             {"min.insync.replicas", "1"},
                             {"unclean.leader.election.enable", "true"}});
  s.await_leader(1);
  const auto restart_with = [&](std::initializer_list<const char*> empty_files) {
    s.shut_down(1);
    for (const char* name : empty_files) {
      const std::string path = s.log_directory(1, s.route) + "/" + name;
      s.require(write_file_atomically(s.machine(1).disk, path, "").has_value(), "the file is written");
    }
    s.start(1);
    s.await_isr(replicas);
    if (replicas.size() > 1) s.move_leader(1);
    s.await_leader(1);
  };
  commit_singly(s, "ab");
  restart_with({});
  commit_singly(s, "cd");
  await_local_start(s, replicas, 4);
  restart_with({storage::kTierMarker, storage::kLeaderEpochCheckpoint});
  commit_singly(s, "ef");
  await_local_start(s, replicas, 6);
  restart_with({storage::kAcceptLossMarker});
  s.commit("g");
  await_local_start(s, replicas, 7);
  require_served(s, 1, "abcdefg");
}

void sole_replica_loses_remote_epochs(Script& s) { lose_remote_epochs(s, {1}); }

void leader_loses_remote_epochs(Script& s) { lose_remote_epochs(s, {1, 2, 3}); }

// Recovery rewrites the segment's transaction index, and no later write causes the sync that the upload waits for.
void idle_log_uploads_after_crash(Script& s) {
  create_tiered(s);
  s.caller.create_internal_topics();
  s.bucket.down = true;
  const Route coordinator = transaction_route("idle");
  const TransactionResponse producer = s.caller.call_leader(coordinator, init_producer_request("idle", 60'000));
  const TransactionIdentity identity{"idle", producer.producer_id, producer.epoch, true};
  const proto::BatchOptions options{
      .producer_id = producer.producer_id, .producer_epoch = producer.epoch, .base_sequence = 0, .transactional = true};
  s.caller.call_leader(s.route, produce_request(identity, s.route.topic, 0, s.batch("a", options)));
  s.caller.call_leader(coordinator, end_transaction_request(identity, false));
  s.await("a roll", [&] { return s.segments(1, s.route).back() == 2; });
  for (int32_t id : kBrokerIds) s.crash(id, CrashKind::kProcessKill);
  s.bucket.down = false;
  for (int32_t id : kBrokerIds) s.start(id);
  await_local_start(s, {1, 2, 3}, 2);
}

// Only a broker that hears from the controller can tell a lost object from one that another leader has deleted.
void deposed_leader_raises_no_alert(Script& s) {
  create_tiered(s);
  commit_singly(s, "abcd");
  await_local_start(s, {1, 2, 3}, 4);
  s.cut(1, {2, 3, kControllerMachine});
  s.await_isr({2, 3});
  s.run_for(kSessionNs);
  const auto is_log = [](const auto& object) { return object.first.ends_with(".log"); };
  const std::string first = std::ranges::find_if(s.bucket.objects(), is_log)->first;
  s.caller.call_leader(s.route, delete_records_request(s.route, 2));
  s.await("the deletion", [&] { return s.bucket.find(first) == nullptr; });
  s.await("the deposed leader to fail a fetch", [&] { return !s.try_read(1, 0); });
  TierChecks checks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; });
  s.require(checks.violation().empty(), "there is no alert, but " + checks.violation());
  while (!s.bucket.objects().empty()) s.bucket.remove(std::string(s.bucket.objects().begin()->first));
  s.await("the leader to fail a fetch", [&] { return !s.try_read(s.state().leader, 2); });
  s.await("the alert of a real loss", [&] { return checks.violation().contains("alert"); });
}

// An election needs no expired session, so a successor can delete objects just after the leader's last contact.
void newly_isolated_leader_raises_no_alert(Script& s) {
  create_tiered(s);
  commit_singly(s, "abcd");
  await_local_start(s, {1, 2, 3}, 4);
  s.cut(1, {kControllerMachine});
  s.run_for(100 * kMilli);
  const auto is_log = [](const auto& object) { return object.first.ends_with(".log"); };
  s.bucket.remove(std::string(std::ranges::find_if(s.bucket.objects(), is_log)->first));
  s.require(!s.try_read(1, 0), "the leader fails to read the segment");
  s.run_for(2 * kSessionNs);
  const std::string violation = TierChecks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; }).violation();
  s.require(violation.empty(), "there is no alert, but " + violation);
}

// A deposed leader can record a deletion in its successor's epoch, and remove the objects before the next poll.
void late_deletion_raises_no_alert(Script& s) {
  create_tiered(s);
  commit_singly(s, "abcd");
  await_local_start(s, {1, 2, 3}, 4);
  broker::RemoteMetadata& metadata = s.shard_of(2, s.route).services->remote->metadata;
  const Uuid topic_id = s.replica(2, s.route)->topic_id();
  storage::RemoteSegment first = **metadata.segments({topic_id, s.route.partition})->finished().begin();
  first.state = storage::RemoteState::kDeleteStarted;
  bool recorded = false;
  metadata.publish({s.route.topic, topic_id, s.route.partition}, first,
                   [&](proto::ErrorCode error) { recorded = error == proto::ErrorCode::kNone; });
  s.await("the record of the deletion", [&] { return recorded; });
  const auto is_log = [](const auto& object) { return object.first.ends_with(".log"); };
  s.bucket.remove(std::string(std::ranges::find_if(s.bucket.objects(), is_log)->first));
  s.require(!s.try_read(1, 0), "the leader fails to read the deleted segment");
  s.await("the leader to raise its log start", [&] { return s.log_start(1) > first.end_offset; });
  const std::string violation = TierChecks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; }).violation();
  s.require(violation.empty(), "there is no alert, but " + violation);
}

// Only compaction makes a cluster delete the copies of local records.
// The follower must stop offering the records that it had only in the store, although the leader's log start stays.
void disabled_with_shorter_follower(Script& s) {
  create_tiered(s);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"local.retention.ms", "100000"}});
  s.machine(3).process.set_clock_offset(200'000);
  commit_singly(s, "abcde");
  await_local_start(s, {3}, 2);
  s.controller.configure(
      ConfigOwner::kTopic, s.route.topic,
      {{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}, {"cleanup.policy", "compact"}});
  s.await("the follower's log start to rise", [&] {
    return s.bucket.objects().empty() && s.log_start(3) == s.replica(3, s.route)->log().local_log_start_offset();
  });
  require_served(s, 1, "abcde");
}

// To a follower, a deletion that it has not replayed looks like an object that is missing for one attempt.
void rebuild_misses_an_object(Script& s) {
  create_tiered(s);
  s.shut_down(3);
  s.commit("a");
  await_local_start(s, {1, 2}, 1);
  const auto objects = s.bucket.objects();
  int steps = 0;
  s.bucket.on_step = [&](Fault, MachineId, const storage::RemotePartition&) {
    ++steps;
    for (const auto& [key, bytes] : objects) steps == 1 ? s.bucket.remove(key) : s.bucket.put(key, bytes);
  };
  s.start(3);
  require_remote_log(s, "a");
  s.require(s.bucket.recently_failed(), "a download has failed");
  s.bucket.on_step = nullptr;
  s.shut_down(3);
  s.machine(3).disk.wipe();
  for (const auto& [key, bytes] : objects) s.bucket.remove(key);
  s.start(3);
  TierChecks checks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; });
  s.await("the alert for a real loss", [&] { return checks.violation().contains("alert"); });
}

// Until broker 3 reaches the leader of the remote metadata again, a deletion may explain the missing objects.
void rebuild_replays_before_an_alert(Script& s) {
  create_tiered(s);
  s.shut_down(3);
  s.commit("a");
  await_local_start(s, {1, 2}, 1);
  for (const Route& route : s.partitions()) {
    if (route != s.route) s.controller.elect(route, {.preferred = 2});
  }
  const auto objects = s.bucket.objects();
  bool is_cut = false;
  s.bucket.on_step = [&](Fault, MachineId, const storage::RemotePartition&) {
    if (std::exchange(is_cut, true)) return;
    for (const auto& [key, bytes] : objects) s.bucket.remove(key);
    s.cut(3, {2});
  };
  s.start(3);
  s.await("the first download", [&] { return is_cut; });
  s.bucket.on_step = nullptr;
  s.run_for(2 * kSecond);
  TierChecks checks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; });
  s.require(!checks.violation().contains("alert"), "outdated metadata raises no alert");
  s.mend(3, {2});
  s.await("the alert for a real loss", [&] { return checks.violation().contains("alert"); });
}

// Broker 3 has rolled after "a", and the only copy holds "ab". No follower could continue in the middle of that copy.
void unclean_leader_ends_inside_copy(Script& s) {
  create_tiered(s);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic,
                         {{"local.retention.ms", "100000"}, {"leader.replication.throttled.replicas", "*"}});
  s.machine(3).process.set_clock_offset(200'000);
  s.controller.configure(ConfigOwner::kBroker, "1", {{"leader.replication.throttled.rate", "1"}});
  s.shut_down(3);
  commit_singly(s, "abc");
  await_finished_copies(s, 1);
  s.start(3);
  s.await("a roll", [&] { return std::ranges::count(s.segments(3, s.route), 1) > 0; });
  s.run_for(3 * kSecond);
  s.require(s.replica(3, s.route)->log().next_offset() == 1, "the throttle has held broker 3 back");
  for (int32_t id : {1, 2}) s.crash(id, CrashKind::kPowerLoss);
  s.run_for(2 * kSessionNs);
  elect_without_the_store(s);
  s.machine(2).disk.wipe();
  for (int32_t id : {1, 2}) s.start(id);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"local.retention.ms", "500"}});
  require_remote_log(s, "a");
}

// A copy of another history shares "a" and has lost its objects. The leader has counted its own copy of "ab".
void counted_copy_is_confirmed(Script& s) {
  s.create({{"remote.storage.enable", "true"}, {"retention.ms", "-1"}, {"internal.segment.bytes", "150"}});
  commit_singly(s, "abc");
  await_finished_copies(s, 1);
  broker::RemoteMetadata& metadata = s.shard_of(1, s.route).services->remote->metadata;
  const Uuid topic_id = s.replica(1, s.route)->topic_id();
  storage::RemoteSegment other = **metadata.segments({topic_id, s.route.partition})->finished().begin();
  other.id = Uuid::from_random(1, 1);
  other.epochs.push_back({other.epochs.back().epoch + 100, 1});
  for (const auto state : {storage::RemoteState::kCopyStarted, storage::RemoteState::kCopyFinished}) {
    other.state = state;
    bool recorded = false;
    metadata.publish({s.route.topic, topic_id, s.route.partition}, other,
                     [&](proto::ErrorCode error) { recorded = error == proto::ErrorCode::kNone; });
    s.await("the record of the other copy", [&] { return recorded; });
  }
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"local.retention.ms", "500"}});
  require_remote_log(s, "abc");
}

// The broker hears from the controller, but cannot replay the deletion.
void stale_replica_raises_no_alert(Script& s) {
  create_tiered(s);
  commit_singly(s, "abcd");
  await_local_start(s, {1, 2, 3}, 4);
  s.cut(1, {2, 3, kControllerMachine});
  s.await_isr({2, 3});
  s.run_for(kSessionNs);
  const auto is_log = [](const auto& object) { return object.first.ends_with(".log"); };
  const std::string first = std::ranges::find_if(s.bucket.objects(), is_log)->first;
  s.caller.call_leader(s.route, delete_records_request(s.route, 2));
  s.await("the deletion", [&] { return s.bucket.find(first) == nullptr; });
  for (int32_t id : {2, 3}) s.crash(id, CrashKind::kProcessKill);
  s.mend(1, {kControllerMachine});
  s.run_for(3 * kSessionNs);
  ignore_remote_segments(s, 1);
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(1);
  s.await("a download to fail", [&] { return !s.try_read(1, 0) && s.bucket.recently_failed(); });
  TierChecks checks(s.bucket, s.processes(), [](const auto&) { return INT64_MAX; });
  s.require(checks.violation().empty(), "there is no alert, but " + checks.violation());
}

constexpr DirectedCase kTieredCases[] = {
    {.name = "store_outage", .run = store_outage, .tiered = true},
    {.name = "power_loss_in_rebuild", .run = power_loss_in_rebuild, .tiered = true},
    {.name = "rebuild_stores_the_log_start", .run = rebuild_stores_the_log_start, .tiered = true},
    {.name = "oldest_local_segment_missing", .run = oldest_local_segment_missing, .tiered = true},
    {.name = "start_snapshot_is_lost_with_its_segment", .run = start_snapshot_is_lost_with_its_segment, .tiered = true},
    {.name = "start_snapshot_is_lost_at_minimum_isr", .run = start_snapshot_is_lost_at_minimum_isr, .tiered = true},
    {.name = "tiered_unclean_election", .run = tiered_unclean_election, .tiered = true},
    {.name = "empty_leader_continues_after_remote", .run = empty_leader_continues_after_remote, .tiered = true},
    {.name = "empty_leader_outlasts_the_store", .run = empty_leader_outlasts_the_store, .tiered = true},
    {.name = "tiering_begins_after_a_lost_log_start", .run = tiering_begins_after_a_lost_log_start, .tiered = true},
    {.name = "segment_is_damaged_during_upload", .run = segment_is_damaged_during_upload, .tiered = true},
    {.name = "segment_is_damaged_during_second_upload", .run = segment_is_damaged_during_second_upload, .tiered = true},
    {.name = "damaged_epoch_is_not_uploaded", .run = damaged_epoch_is_not_uploaded, .tiered = true},
    {.name = "accepted_loss_keeps_remote_records", .run = accepted_loss_keeps_remote_records, .tiered = true},
    {.name = "accepted_damage_is_read_from_the_store", .run = accepted_damage_is_read_from_the_store, .tiered = true},
    {.name = "stale_leader_continues_after_remote", .run = stale_leader_continues_after_remote, .tiered = true},
    {.name = "sole_replica_loses_remote_epochs", .run = sole_replica_loses_remote_epochs, .tiered = true},
    {.name = "leader_loses_remote_epochs", .run = leader_loses_remote_epochs, .tiered = true},
    {.name = "idle_log_uploads_after_crash", .run = idle_log_uploads_after_crash, .tiered = true},
    {.name = "deposed_leader_raises_no_alert", .run = deposed_leader_raises_no_alert, .tiered = true},
    {.name = "late_deletion_raises_no_alert", .run = late_deletion_raises_no_alert, .tiered = true},
    {.name = "newly_isolated_leader_raises_no_alert", .run = newly_isolated_leader_raises_no_alert, .tiered = true},
    {.name = "disabled_with_shorter_follower", .run = disabled_with_shorter_follower, .tiered = true},
    {.name = "rebuild_misses_an_object", .run = rebuild_misses_an_object, .tiered = true},
    {.name = "rebuild_replays_before_an_alert", .run = rebuild_replays_before_an_alert, .tiered = true},
    {.name = "unclean_leader_ends_inside_copy", .run = unclean_leader_ends_inside_copy, .tiered = true},
    {.name = "counted_copy_is_confirmed", .run = counted_copy_is_confirmed, .tiered = true},
    {.name = "stale_replica_raises_no_alert", .run = stale_replica_raises_no_alert, .tiered = true},
};

}  // namespace

std::span<const DirectedCase> tiered_cases() { return kTieredCases; }

}  // namespace pelton::sim
