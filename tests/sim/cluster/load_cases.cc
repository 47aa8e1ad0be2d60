// The directed cases in which a load or a truncation rebuilds the state of a log from incomplete or damaged files.
#include <fmt/format.h>

#include <string>
#include <string_view>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/cluster/scripted_transactions.h"
#include "tests/sim/tiered/tier_checks.h"

namespace pelton::sim {
namespace {

// A segment holds two letters. A tiered topic uploads nothing before require_uploads().
void create_with_small_segments(Script& s, Configs configs = {}) {
  configs.insert({{"internal.segment.bytes", "150"}, {"retention.ms", "-1"}});
  if (s.tiered) configs.insert({{"remote.storage.enable", "true"}, {"local.retention.ms", "500"}});
  s.bucket.down = s.tiered;
  s.create(configs);
}

void commit_each_letter(Script& s, std::string_view letters) {
  for (size_t i = 0; i < letters.size(); ++i) s.commit(letters.substr(i, 1));
}

void require_uploads(Script& s) {
  s.bucket.down = false;
  TierChecks checks(s.bucket, s.processes(), {});
  s.await_none([&] { return checks.unfinished_work(); });
}

void remove_durable_marks(Script& s, int32_t broker) {
  SimDisk& disk = s.machine(broker).disk;
  const std::string directory = s.log_directory(broker, s.route);
  const std::string root = directory.substr(0, directory.rfind('/'));
  const auto remove = [&](const std::string& path) { s.require(disk.unlink(path).has_value(), path + " is removed"); };
  for (const std::string& name : disk.names_in(directory)) {
    if (name.ends_with("-point.deleted")) remove(fmt::format("{}/{}", directory, name));
  }
  for (const std::string& name : disk.names_in(root)) {
    const bool claims_offsets = name.starts_with(".durable-offsets") || name.ends_with("-offset-checkpoint");
    if (claims_offsets) remove(fmt::format("{}/{}", root, name));
  }
}

std::string epoch_file_of(Script& s, int32_t broker) {
  return s.log_directory(broker, s.route) + "/" + storage::kLeaderEpochCheckpoint;
}

// A power loss has kept the epoch file from after a rise of the log start to 3, and has undone the rise itself.
void log_start_returns_with_its_epochs(Script& s) {
  create_with_small_segments(s);
  s.shut_down(3);
  s.move_leader(2);
  commit_each_letter(s, "ab");
  s.move_leader(1);
  commit_each_letter(s, "cdefg");
  const std::vector<storage::LeaderEpochEntry> epochs = s.replica(1, s.route)->log().leader_epochs();
  const std::string path = epoch_file_of(s, 1);
  s.shut_down(1);
  const std::string shortened = storage::format_leader_epochs({{epochs.back().epoch, 3}});
  s.require(write_file_atomically(s.machine(1).disk, path, shortened).has_value(), "the file is written");
  s.start(1);
  s.await_isr({1, 2});
  s.move_leader(1);
  s.start(3);
  s.await_healthy();
  s.require(stored_records(s, 3, s.route) == stored_records(s, 2, s.route), "the new copy has the original epochs");
  if (s.tiered) return require_uploads(s);
  s.require_log("abcdefg");
}

// The last remote segment lists no epoch for "ab", as after a rise of the log start that the next leader has missed.
void rebuilt_follower_gets_earlier_epochs(Script& s) {
  create_with_small_segments(s, {{"min.insync.replicas", "1"}});
  s.bucket.down = false;
  const auto await_remote = [&](int32_t id, int64_t end) {
    s.await("the local deletion", [&] {
      return s.replica(id, s.route) != nullptr && s.replica(id, s.route)->log().local_log_start_offset() >= end;
    });
  };
  s.shut_down(3);
  commit_each_letter(s, "ab");
  await_remote(1, 2);
  const std::string directory = s.log_directory(1, s.route);
  s.shut_down(1);
  for (const char* name : {storage::kTierMarker, storage::kLeaderEpochCheckpoint}) {
    s.require(write_file_atomically(s.machine(1).disk, directory + "/" + name, "").has_value(), "the file is emptied");
  }
  s.start(1);
  s.await_isr({1, 2});
  s.move_leader(1);
  commit_each_letter(s, "cd");
  for (const int32_t id : {1, 2}) await_remote(id, 4);
  s.move_leader(2);
  s.start(3);
  s.await_isr({1, 2, 3});
  s.move_leader(3);
  s.await("broker 3 to serve the first records", [&] { return s.try_read(3, 0).value_or("").starts_with("a"); });
}

std::string segment_file_of(Script& s, int32_t broker, int64_t base_offset, const char* suffix) {
  return s.log_directory(broker, s.route) + "/" + storage::segment_file_name(base_offset, suffix);
}

// Nothing of the log was synced, so a power loss may keep any subset of its files.
void lose_first_segment_and_marks(Script& s, bool moves_leader = true) {
  create_with_small_segments(s, {{"flush.messages", std::to_string(INT64_MAX)}});
  if (moves_leader) s.move_leader(2);
  s.commit("a");
  if (moves_leader) s.move_leader(1);
  commit_each_letter(s, "bcde");
  s.await("the last record on broker 3", [&] { return s.stored(3) == "abcde"; });
  s.crash(3, CrashKind::kProcessKill);
  s.remove_segment(3, s.route, 0);
  s.require(s.machine(3).disk.unlink(epoch_file_of(s, 3)).has_value(), "the epoch file is removed");
  remove_durable_marks(s, 3);
}

void new_replica_loses_its_first_segment(Script& s) {
  lose_first_segment_and_marks(s);
  s.start(3);
  s.await("all records on broker 3", [&] { return s.replica(3, s.route) != nullptr && s.stored(3) == "abcde"; });
  s.await_healthy();
  s.move_leader(3);
  if (s.tiered) return require_uploads(s);
  s.require(s.read(3).starts_with("ab"), "broker 3 serves the first records");
  s.require_log("abcde");
}

// Epoch 0 is also what a batch gets if no epoch is listed for it, so its repair must still extend the list.
void repair_restores_the_start_of_epoch_0(Script& s) {
  lose_first_segment_and_marks(s, /*moves_leader=*/false);
  s.start(3);
  s.await("all records on broker 3", [&] { return s.replica(3, s.route) != nullptr && s.stored(3) == "abcde"; });
  s.await_healthy();
  require_uploads(s);
}

// The first load puts an empty segment before the gap. The second must not take what follows for a torn tail, although
// no mark says that it is durable.
void second_load_keeps_the_records_after_a_gap(Script& s) {
  lose_first_segment_and_marks(s);
  s.cut(3, {1, 2});
  s.start(3);
  s.require(s.stored(3) == "cde", "the first load keeps the later segments");
  s.crash(3, CrashKind::kProcessKill);
  remove_durable_marks(s, 3);
  s.start(3);
  s.require(s.stored(3) == "cde", "the second load keeps them too");
  const std::string marker = segment_file_of(s, 3, 2, storage::kKnownGapSuffix);
  s.require(s.machine(3).disk.exists(marker), "a file has recorded the gap");
  s.mend(3, {1, 2});
  s.await_intact(3);
  s.require_log("abcde");
  s.shut_down(3);
  s.start(3);
  s.require(s.stored(3) == "abcde" && !s.machine(3).disk.exists(marker), "a load without the gap removes that file");
}

// A directory in the place of the temporary file keeps the load from recording the gap.
void failed_load_does_not_hide_a_gap(Script& s) {
  lose_first_segment_and_marks(s);
  SimDisk& disk = s.machine(3).disk;
  const std::string obstacle = segment_file_of(s, 3, 2, storage::kKnownGapSuffix) + ".tmp";
  s.require(disk.make_directory(obstacle).has_value(), obstacle + " is created");
  s.cut(3, {1, 2});
  s.start(3);
  s.run_for(5 * kSecond);
  s.require(s.replica(3, s.route) == nullptr, "the log stays closed");
  s.require(!disk.exists(segment_file_of(s, 3, 0, ".log")), "the failed load creates no first segment");
  s.require(disk.remove_directory(obstacle).has_value(), obstacle + " is removed");
  s.require(s.stored(3) == "cde" && s.log_start(3) == 0, "the repeated load finds the gap");
  s.mend(3, {1, 2});
  s.await("all records on broker 3", [&] { return s.replica(3, s.route) != nullptr && s.stored(3) == "abcde"; });
  s.require_log("abcde");
}

void truncation_keeps_a_known_gap(Script& s) {
  lose_first_segment_and_marks(s);
  s.cut(3, {1, 2});
  s.start(3);
  s.await("an open log", [&] { return s.replica(3, s.route) != nullptr; });
  storage::Log& log = s.replica(3, s.route)->log();
  log.truncate(4);
  s.await("the end of the truncation", [&] { return !log.truncating(); });
  s.crash(3, CrashKind::kProcessKill);
  remove_durable_marks(s, 3);
  s.start(3);
  s.require(s.stored(3) == "cd", "the load keeps the records after the gap");
  s.mend(3, {1, 2});
  s.require_log("abcde");
}

// The files are those that a repair leaves if it has copied only "cd" into a gap that ended before "e".
void partly_repaired_gap_stays_known(Script& s) {
  lose_first_segment_and_marks(s);
  for (const auto& [base, suffix] : {std::pair(0, ".log"), {4, storage::kKnownGapSuffix}}) {
    const std::string path = segment_file_of(s, 3, base, suffix);
    s.require(write_file_atomically(s.machine(3).disk, path, "").has_value(), path + " is written");
  }
  s.cut(3, {1, 2});
  s.start(3);
  s.require(s.stored(3) == "cde", "the load keeps the records after the gap");
  s.mend(3, {1, 2});
  s.require_log("abcde");
}

// With a flipped producer id, the batch would begin a transaction that no marker ends.
void truncation_replays_no_damaged_producer(Script& s) {
  constexpr size_t kLastProducerIdByte = 50;
  ScriptedTransactions producer(s);
  s.caller.call_leader(s.route, producer.write("a"));
  producer.finish(producer.end(/*commit=*/true));
  s.require_log("a+");
  s.cut(1, {2, 3});
  s.append(1, "x");
  s.move_leader(2);
  const StoredBatch batch = s.batch_at(1, 0);
  s.flip_bit(1, 0, BatchField::kRecords, (8 * (batch.size - 1 - kLastProducerIdByte)) + 6);
  s.mend(1, {2, 3});
  s.commit("b");
  s.await_intact(1);
  s.require_log("a+b");
}

}  // namespace

std::vector<DirectedCase> load_cases() {
  return {
      {"log_start_returns_with_its_epochs", log_start_returns_with_its_epochs},
      {.name = "tiered_log_start_returns_with_its_epochs", .run = log_start_returns_with_its_epochs, .tiered = true},
      {.name = "rebuilt_follower_gets_earlier_epochs", .run = rebuilt_follower_gets_earlier_epochs, .tiered = true},
      {"new_replica_loses_its_first_segment", new_replica_loses_its_first_segment},
      {.name = "new_tiered_replica_loses_its_first_segment",
       .run = new_replica_loses_its_first_segment,
       .tiered = true},
      {"second_load_keeps_the_records_after_a_gap", second_load_keeps_the_records_after_a_gap},
      {.name = "repair_restores_the_start_of_epoch_0", .run = repair_restores_the_start_of_epoch_0, .tiered = true},
      {"failed_load_does_not_hide_a_gap", failed_load_does_not_hide_a_gap},
      {"truncation_keeps_a_known_gap", truncation_keeps_a_known_gap},
      {"partly_repaired_gap_stays_known", partly_repaired_gap_stays_known},
      {"truncation_replays_no_damaged_producer", truncation_replays_no_damaged_producer},
  };
}

}  // namespace pelton::sim
