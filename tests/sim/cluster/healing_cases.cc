// The directed cases in which replicas repair damaged batches (docs/design/healing.md).
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/data/share/batch_scan.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/replica.h"
#include "storage/format/checkpoint.h"
#include "storage/format/leader_epochs.h"
#include "storage/format/transaction_index.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_findings.h"
#include "storage/producer/producer_map.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/cluster/scripted_transactions.h"

namespace pelton::sim {
namespace {

constexpr std::string_view kOldRecords = "abcdefghijkl";
constexpr uint64_t kHealWithinNs = 10 * kSecond;

// Writes three segments of four batches. The second leader epoch begins in the middle of the second one.
void write_old_records(Script& s, const char* policy = "delete") {
  s.create({{"internal.segment.bytes", "300"}, {"cleanup.policy", policy}, {"min.cleanable.dirty.ratio", "1"}});
  for (size_t i = 0; i < kOldRecords.size(); ++i) {
    if (i == 6) {
      s.move_leader(2);
      s.move_leader(1);
    }
    s.commit(kOldRecords.substr(i, 1));
  }
  // A restart empties the journals and the read windows, which hold intact copies.
  for (const int32_t id : {3, 2, 1}) s.shut_down(id);
  for (const int32_t id : kBrokerIds) s.start(id);
  s.await_healthy();
  if (s.state().leader != 1) s.move_leader(1);
}

void damage_batch(Script& s, int32_t broker, int64_t offset, bool may_be_unreadable = true) {
  using enum BatchField;
  constexpr std::array kFields = {kBaseOffset, kLength, kLeaderEpoch, kMagic, kRecords};
  const uint64_t kind = s.world.below(kFields.size() + (may_be_unreadable ? 1 : 0));
  if (kind == kFields.size()) return s.make_unreadable(broker, offset);
  s.flip_bit(broker, offset, kFields[kind], kFields[kind] == kLeaderEpoch ? s.world.between(5, 7) : s.world.below(8));
}

// This takes the place of a pass of the verifier.
void report_offset(Script& s, int32_t broker, int64_t offset) {
  s.await("an open log", [&] { return s.replica(broker, s.route) != nullptr; });
  s.replica(broker, s.route)->report_damage({offset, offset + 1});
}

void require_no_log_emptied(Script& s) {
  for (const int32_t id : kBrokerIds) {
    for (const char* parent : {"/data", "/more"}) {
      for (const std::string& name : s.machine(id).disk.names_in(parent)) {
        s.require(!name.ends_with("-stray"), fmt::format("broker {} keeps its log", id));
      }
    }
  }
}

void require_served_in_time(Script& s, int64_t offset, char letter) {
  const uint64_t deadline_ns = s.world.now_ns() + kHealWithinNs;
  while (!s.try_read(s.state().leader, offset).value_or("").starts_with(letter)) {
    s.require(s.world.now_ns() < deadline_ns, "the consumer continues in time");
    s.run_for(100 * kMilli);
  }
}

// The only two running replicas are damaged in different places, and writes need both.
void replicas_heal_each_other(Script& s) {
  write_old_records(s, s.world.chance(0.3) ? "compact" : "delete");
  s.shut_down(3);
  s.await_isr({1, 2});
  const int32_t epoch = s.state().partition_epoch;
  const auto first = static_cast<int64_t>(s.world.below(12));
  const auto second = (first + static_cast<int64_t>(s.world.between(1, 11))) % 12;
  // A bad sector takes the whole of such a small segment.
  damage_batch(s, 1, first, first / 4 != second / 4);
  damage_batch(s, 2, second, first / 4 != second / 4);
  report_offset(s, 1, first);
  report_offset(s, 2, second);
  s.commit("m");
  for (const int32_t id : {1, 2}) s.await_intact(id);
  require_served_in_time(s, first, kOldRecords[first]);
  s.require(s.state().partition_epoch == epoch, "neither the leader nor the ISR has changed");
  s.start(3);
  s.require_log("abcdefghijklm");
  require_no_log_emptied(s);
}

void refill_meets_damaged_leader(Script& s) {
  write_old_records(s);
  s.shut_down(3);
  s.machine(3).disk.wipe();
  const int32_t epoch = s.state().leader_epoch;
  s.flip_bit(1, 5, BatchField::kLength, s.world.below(32));
  s.start(3);
  s.await("the refill", [&] {
    s.require(has(s.state().isr, 1) && has(s.state().isr, 2), "the ISR keeps its minimum");
    return s.state().isr.size() == 3 && s.is_intact(1);
  });
  s.require_log(kOldRecords);
  s.require(s.state().leader_epoch == epoch, "the leader has stayed");
  require_no_log_emptied(s);
}

void stuck_consumer_continues(Script& s) {
  write_old_records(s);
  if (s.world.chance(0.5)) s.shut_down(3);
  const auto offset = static_cast<int64_t>(s.world.below(12));
  s.world.chance(0.5) ? s.make_unreadable(1, offset) : s.flip_bit(1, offset, BatchField::kRecords);
  require_served_in_time(s, offset, kOldRecords[offset]);
  require_no_log_emptied(s);
}

void damaged_log_loads(Script& s) {
  write_old_records(s);
  const bool crashes = s.world.chance(0.5);
  if (crashes) {
    s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"internal.segment.bytes", "30000"}});
    s.run_for(kSecond);
  }
  s.commit("m");
  crashes ? s.crash(2, CrashKind::kProcessKill) : s.shut_down(2);
  const auto offset = static_cast<int64_t>(s.world.between(6, 11));
  // After a crash, an unreadable last page hides where the log ends.
  damage_batch(s, 2, offset, !crashes || offset < 8);
  s.start(2);
  s.await_healthy();
  if (!s.is_intact(2)) report_offset(s, 2, offset);
  s.await_intact(2);
  s.require_log("abcdefghijklm");
  require_no_log_emptied(s);
}

void unreadable_end_is_refilled(Script& s) {
  s.create();
  s.commit("a");
  s.run_for(kSecond);
  s.commit("b");
  s.await_in_file(2, 1);
  s.crash(2, CrashKind::kProcessKill);
  // The journal may still hold the second batch.
  for (const int64_t offset : {0, 1}) s.make_unreadable(2, offset);
  s.start(2);
  s.await_intact(2);
  s.require_log("ab");
}

void crash_during_repair(Script& s) {
  write_old_records(s);
  const auto offset = static_cast<int64_t>(s.world.below(12));
  s.flip_bit(2, offset, BatchField::kRecords);
  report_offset(s, 2, offset);
  s.run_for(s.world.below(kMilli << s.world.between(3, 10)));
  s.crash(2, CrashKind::kPowerLoss);
  s.start(2);
  s.await_healthy();
  if (!s.is_intact(2)) report_offset(s, 2, offset);
  s.await_intact(2);
  s.require_log(kOldRecords);
  require_no_log_emptied(s);
}

void truncation_keeps_damaged_batches(Script& s) {
  write_old_records(s);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"internal.segment.bytes", "30000"}});
  s.run_for(kSecond);
  s.cut(1, {2, 3});
  s.append(1, "x");
  s.move_leader(2);
  const auto offset = static_cast<int64_t>(s.world.between(8, 11));
  damage_batch(s, 1, offset, /*may_be_unreadable=*/false);
  s.mend(1, {2, 3});
  s.commit("m");
  s.await_healthy();
  if (!s.is_intact(1)) report_offset(s, 1, offset);
  s.await_intact(1);
  s.require_log("abcdefghijklm");
  require_no_log_emptied(s);
}

void truncation_meets_a_bad_sector(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.append(1, "x");
  s.move_leader(2);
  s.make_unreadable(1, 0);
  s.mend(1, {2, 3});
  s.commit("b");
  s.await_intact(1);
  s.require_log("ab");
}

void only_batch_of_an_epoch_is_corrected(Script& s) {
  s.create();
  s.commit("a");
  s.move_leader(2);
  s.commit("b");
  s.move_leader(1);
  s.commit("c");
  s.require_log("abc");
  // These two batches get the epoch of their neighbor.
  for (const int64_t offset : {0, 1}) {
    s.flip_bit(2, offset, BatchField::kLeaderEpoch);
    s.await_intact(2);
  }
  // After a clean restart, only the checkpoint and the order of the epochs reveal the damage.
  s.shut_down(3);
  s.start(3);
  s.await_healthy();
  for (const int64_t offset : {0, 1, 2}) {
    s.flip_bit(3, offset, BatchField::kLeaderEpoch, s.world.between(4, 31));
    s.await_intact(3);
  }
  s.require_log("abc");
  require_no_log_emptied(s);
}

// The flipped epoch fits between its neighbors, but the checkpoint lists a later one and is therefore not behind.
void crash_hides_no_flipped_epoch(Script& s) {
  // The batch has the epoch 2 or 3, and is inside a segment or at its end.
  for (const auto& [epoch, segment_bytes] : {std::pair(2, "30000"), {3, "30000"}, {2, "150"}}) {
    s.route = {fmt::format("epoch{}bytes{}", epoch, segment_bytes)};
    s.create({{"flush.messages", std::to_string(INT64_MAX)}, {"internal.segment.bytes", segment_bytes}});
    const auto commit_in_epoch = [&](int32_t wanted, const char* letter) {
      while (s.state().leader_epoch < wanted) s.move_leader(s.state().leader == 1 ? 3 : 1);
      s.commit(letter);
    };
    commit_in_epoch(0, "a");
    commit_in_epoch(epoch, "b");
    commit_in_epoch(5, "c");
    s.run_for(kSecond);
    s.crash(2, CrashKind::kProcessKill);
    s.flip_bit(2, 1, BatchField::kLeaderEpoch);
    s.start(2);
    s.await_intact(2);
    s.require_log("abc");
  }
}

// The flip makes the epochs alternate, so an intact batch differs from both of its neighbors too.
void flipped_epoch_spares_its_neighbor(Script& s) {
  for (const auto& [offset, letters] :
       {std::pair<int64_t, std::string_view>(1, "abcde"), {4, "abcde"}, {4, "abcdef"}}) {
    s.route = {fmt::format("{}{}", letters, offset)};
    s.create();
    for (const char letter : letters) {
      if (letter == 'd') {
        s.move_leader(2);
        s.move_leader(1);
      }
      s.commit({&letter, 1});
    }
    s.shut_down(3);
    s.start(3);
    s.await_healthy();
    s.flip_bit(3, offset, BatchField::kLeaderEpoch, 1);
    s.await_intact(3);
    s.require_log(letters);
  }
}

// The epochs stay in order, so a follower would copy either flip.
void follower_copies_no_shifted_epoch(Script& s) {
  for (const int64_t offset : {1, 2}) {
    s.route = {fmt::format("offset{}", offset)};
    s.create();
    for (const char* letter : {"a", "b"}) s.commit(letter);
    s.move_leader(2);
    s.move_leader(1);
    for (const char* letter : {"c", "d"}) s.commit(letter);
    s.flip_bit(1, offset, BatchField::kLeaderEpoch, 1);
    const auto slice = s.replica(1, s.route)->log().read_for_follower(offset, 1000, true, true);
    s.require(slice && slice->copy, "the leader sends a corrected copy");
    const proto::BatchView first(Bytes(slice->copy.get(), slice->first_batch_bytes));
    s.require(first.partition_leader_epoch() == (offset == 1 ? 0 : 2), "the batch has its own epoch");
    s.await_intact(1);
    s.require_log("abcd");
  }
}

// After a crash, neither a later batch nor the checkpoint contradicts the epoch.
void last_batch_gets_an_impossible_epoch(Script& s) {
  for (const std::string_view letters : {"a", "ab"}) {
    s.route = {std::string(letters)};
    s.create({{"flush.messages", std::to_string(INT64_MAX)}});
    for (const char letter : letters) s.commit({&letter, 1});
    s.crash(2, CrashKind::kProcessKill);
    s.flip_bit(2, std::ssize(letters) - 1, BatchField::kLeaderEpoch, s.world.between(4, 30));
    s.start(2);
    s.await("an open log", [&] { return s.replica(2, s.route) != nullptr; });
    s.require(s.replica(2, s.route)->log().latest_epoch() == 0, "the log reports the right epoch");
    s.await_healthy();
    s.await_intact(2);
    s.require_log(letters);
  }
  require_no_log_emptied(s);
}

// Without the checkpoint, the load cannot tell which of the two epochs is wrong. The truncation then leaves only one.
void truncation_exposes_an_impossible_epoch(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}, {"internal.segment.bytes", "100"}});
  s.commit("a");
  s.move_leader(2);
  s.cut(2, {1, 3});
  s.append(2, "x");
  s.move_leader(1);
  const std::string checkpoint = s.log_directory(2, s.route) + "/leader-epoch-checkpoint";
  s.crash(2, CrashKind::kProcessKill);
  s.flip_bit(2, 0, BatchField::kLeaderEpoch, s.world.between(4, 30));
  s.require(s.machine(2).disk.unlink(checkpoint).has_value(), "the checkpoint is removed");
  s.mend(2, {1, 3});
  s.start(2);
  s.commit("b");
  s.await_healthy();
  s.await_intact(2);
  s.require_log("ab");
}

// The repair is slow because no follower can be reached, and the handover begins while they lack "x".
void slow_repair_loses_no_acknowledged_record(Script& s) {
  write_old_records(s);
  s.cut(1, {2, 3});
  s.flip_bit(1, 5, BatchField::kRecords);
  report_offset(s, 1, 5);
  s.run_for(1500 * kMilli);
  s.append(1, "x");
  s.await("the handover", [&] { return s.replica(1, s.route)->replica()->isr_state()->handing_over(); });
  s.run_for(300 * kMilli);
  s.require(s.state().leader == 1, "the leader waits for its followers");
  s.mend(1, {2, 3});
  s.await_intact(1);
  s.require_log("abcdefghijklx");
}

void raised_base_offset_spares_later_readers(Script& s) {
  write_old_records(s);
  s.flip_bit(1, static_cast<int64_t>(s.world.between(4, 5)), BatchField::kBaseOffset, s.world.between(3, 40));
  const auto slice = s.replica(1, s.route)->log().read(6, 1000, s.replica(1, s.route)->log().written_end(), true, true);
  s.require(slice && slice->first_batch_offset == 6, "a read after the damage starts at its own batch");
  s.await_intact(1);
  s.require_log(kOldRecords);
}

// The batches of the first segment begin at the offsets 0, 2, 6, 10 and 14. Broker 1 leads and has no intact copy of
// them in memory.
void write_wide_batches(Script& s, const char* policy = "delete") {
  s.create({{"internal.segment.bytes", "500"}, {"cleanup.policy", policy}, {"min.cleanable.dirty.ratio", "1"}});
  for (const char* letters : {"ab", "cdef", "ghij", "klmn", "opqr", "stuv"}) s.commit(letters);
  s.shut_down(1);
  s.start(1);
  s.await_healthy();
  s.move_leader(1);
  s.await("the high watermark", [&] { return s.replica(1, s.route)->high_watermark().offset == 22; });
}

// No batch begins at the follower's offset, as after compaction. It must reach the damage to cause a handover.
void follower_reaches_located_damage(Script& s) {
  write_wide_batches(s);
  for (const int32_t id : {2, 3}) s.shut_down(id);
  s.flip_bit(1, 10, BatchField::kRecords, 0);  // The leader could correct a base offset alone.
  s.flip_bit(1, 10, BatchField::kBaseOffset, 20);
  report_offset(s, 1, 10);
  s.run_for(2 * kSecond);
  storage::Log& log = s.replica(1, s.route)->log();
  s.require(log.findings().damage_from(0) == storage::OffsetRange{10, 14}, "the survey has located the damage");
  const auto slice = log.read_for_follower(8, 1000, true, true);
  s.require(slice && slice->first_batch_offset == 6, "the batch before the damage is served");
  for (const int32_t id : {2, 3}) s.start(id);
  s.await_intact(1);
}

void flip_last_offset_delta(Script& s, int64_t offset, uint64_t bit) {
  constexpr size_t kDeltaEnd = 27;
  s.flip_bit(1, offset, BatchField::kRecords, (s.batch_at(1, offset).size - kDeltaEnd) * 8 + bit);
}

void damaged_offsets_skip_no_record(Script& s) {
  struct Flip {
    int64_t batch;
    bool in_delta;
    uint64_t bit;
    int64_t reader;
    char first_letter;
  };
  constexpr std::array<Flip, 9> kFlips = {{
      {6, false, 2, 6, 'g'},    // The batch falls below the reader.
      {6, false, 1, 6, 'g'},    // It falls by half of its offsets.
      {6, false, 0, 6, 'g'},    // It rises by one offset.
      {6, false, 20, 8, 'g'},   // It leaves its segment.
      {14, false, 3, 14, 'o'},  // The lookup continues in the next segment.
      {18, false, 4, 18, 's'},  // The lookup finds nothing.
      {6, true, 1, 8, 'g'},     // The batch ends before the reader.
      {6, true, 31, 6, 'g'},    // It ends before it begins.
      {6, true, 2, 10, 'k'},    // It covers its successor.
  }};
  int topics = 0;
  for (const char* policy : {"delete", "compact"}) {
    for (const Flip& flip : kFlips) {
      s.route = {fmt::format("topic{}", topics++)};
      write_wide_batches(s, policy);
      flip.in_delta ? flip_last_offset_delta(s, flip.batch, flip.bit)
                    : s.flip_bit(1, flip.batch, BatchField::kBaseOffset, flip.bit);
      const proto::ErrorCode error = s.caller.call(1, read_request(s.route, flip.reader, [](Bytes) {})).error;
      if (flip.reader >= flip.batch + 4) {
        s.require(error == proto::ErrorCode::kNone, "the batches after the damaged one stay readable");
      } else {
        s.require(error == proto::ErrorCode::kKafkaStorageError || error == proto::ErrorCode::kNotLeaderOrFollower,
                  "the fetch gets a retriable error");
      }
      require_served_in_time(s, flip.reader, flip.first_letter);
      s.await_intact(1);
    }
  }
}

void share_scan_takes_no_damage_for_a_gap(Script& s) {
  for (const bool in_delta : {false, true}) {
    s.route = {in_delta ? "delta" : "base"};
    write_wide_batches(s);
    in_delta ? flip_last_offset_delta(s, 6, 1) : s.flip_bit(1, 6, BatchField::kBaseOffset, 3);
    storage::Log& log = s.replica(1, s.route)->log();
    broker::share::BatchScan scan;
    int64_t next = 0;
    while (scan.run(s.machine(1).disk, log, {next, 21, log.written_end(), 1000, true, true}) ==
           proto::ErrorCode::kNone) {
      s.require(!scan.batches().empty(), "a scan fails");
      for (const auto& batch : scan.batches()) {
        s.require(std::exchange(next, batch.last_offset + 1) == batch.first_offset, "the scans show no gap");
      }
    }
    scan.clear();
    s.require(!log.findings().damage().empty(), "the scan reports the damage");
    s.await_intact(1);
  }
}

// A coordinator's load begins inside a segment if the log does.
void replay_reports_a_skipped_batch(Script& s) {
  write_wide_batches(s);
  s.flip_bit(1, 6, BatchField::kBaseOffset, 2);
  storage::Log& log = s.replica(1, s.route)->log();
  s.require(log.for_each_batch(6, [](Bytes) { return true; }).has_value(), "the batches are readable");
  s.require(s.replica(1, s.route)->replica()->awaits_repair(), "a coordinator would wait");
  s.await_intact(1);
}

// Writes three segments of four batches, stops all brokers, and returns the timestamp of each offset.
std::vector<int64_t> write_timed_records(Script& s, const char* min_isr = "2") {
  s.create({{"internal.segment.bytes", "300"}, {"min.insync.replicas", min_isr}});
  std::vector<int64_t> times;
  for (size_t i = 0; i < kOldRecords.size(); ++i) {
    times.push_back(s.world.wall_ms());
    s.commit(kOldRecords.substr(i, 1));
    s.run_for(10 * kMilli);
  }
  for (const int32_t id : {3, 2, 1}) s.shut_down(id);
  return times;
}

void time_lookup_skips_no_open_range(Script& s) {
  constexpr size_t kMaxTimestampEnd = 43;
  for (const bool missing : {true, false}) {
    s.route = {missing ? "missing" : "damaged"};
    const std::vector<int64_t> times = write_timed_records(s);
    const auto look_up = [&](int64_t offset) {
      const TransactionResponse response = s.caller.call(s.state().leader, offset_request(s.route, times[offset]));
      if (response.error != proto::ErrorCode::kNone) return false;
      s.require(response.offset == offset, fmt::format("the lookup finds offset {}, not {}", offset, response.offset));
      return true;
    };
    if (missing) s.remove_segment(1, s.route, 4, false);
    s.start(1);
    s.await_leader(1);
    if (!missing) {
      s.flip_bit(1, 5, BatchField::kRecords, (s.batch_at(1, 5).size - kMaxTimestampEnd) * 8 + 63);
      report_offset(s, 1, 5);
    }
    s.run_for(2 * kSecond);
    s.require(!look_up(5), "a lookup in the range waits for the other replicas");
    s.require(look_up(1), "a lookup before the range succeeds");
    if (missing) s.run_for(20 * kSecond);
    s.require(look_up(9) != missing, "a lookup after the range waits only if the range's timestamps are unknown");
    for (const int32_t id : {2, 3}) s.start(id);
    s.await_intact(1);
    s.require_log(kOldRecords);
    s.require(look_up(5), "the repair ends the wait");
  }
}

// The marker makes the load rebuild the leader epochs, and one of them begins in the missing segment.
void replay_keeps_the_epochs_of_a_gap(Script& s) {
  write_old_records(s);
  const std::string marker = fmt::format("{}/{:020}.replay", s.log_directory(2, s.route), 0);
  s.shut_down(2);
  s.remove_segment(2, s.route, 4, true);
  s.require(s.machine(2).disk.open(marker, OpenMode::kCreate).has_value(), "the marker is created");
  s.start(2);
  s.require_log(kOldRecords);
  require_no_log_emptied(s);
}

void damage_without_a_copy(Script& s) {
  write_old_records(s);
  for (const int32_t id : kBrokerIds) s.flip_bit(id, 5, BatchField::kRecords);
  s.flip_bit(1, 7, BatchField::kRecords);
  for (const int32_t id : kBrokerIds) report_offset(s, id, 5);
  s.run_for(kHealWithinNs);
  s.await_healthy();
  const int32_t epoch = s.state().partition_epoch;
  s.require(s.replica(1, s.route)->log().findings().damage() == std::vector<storage::OffsetRange>{{5, 6}},
            "one range remains");
  s.require(s.try_read(1, 4) == "e" && s.try_read(1, 6) == "gh", "its neighbors are served");
  s.commit("m");
  s.run_for(3 * kHealWithinNs);
  s.require(s.state().partition_epoch == epoch, "the replicas keep their roles");
  require_no_log_emptied(s);
}

void compacted_copies_differ(Script& s) {
  write_old_records(s, "compact");
  for (const char* letter : {"b", "m", "n", "o", "p"}) s.commit(letter);
  s.shut_down(1);
  s.flip_bit(1, 1, BatchField::kRecords);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"min.cleanable.dirty.ratio", "0"}});
  s.await("compaction", [&] { return s.stored(2).starts_with("ac") && s.stored(3).starts_with("ac"); });
  s.start(1);
  report_offset(s, 1, 1);
  s.await("the refill", [&] {
    s.require(s.state().isr.size() >= 2, "the ISR keeps its minimum");
    return s.is_intact(1);
  });
  s.require_log("acdefghijklbmnop");
}

// The load builds the producer state without the abort marker, so the next commit marker would cover both transactions.
void restored_marker_is_replayed(Script& s) {
  ScriptedTransactions producer(s);
  for (const bool commit : {false, true}) {
    s.caller.call_leader(s.route, producer.write(commit ? "b" : "a"));
    producer.finish(producer.end(commit));
  }
  s.await("both markers", [&] { return s.stored(3) == "a-b+"; });
  s.shut_down(3);
  s.start(3);
  s.await_healthy();
  s.commit("c");
  s.crash(3, CrashKind::kProcessKill);
  s.flip_bit(3, 1, BatchField::kRecords);
  s.start(3);
  s.await_intact(3);
  s.require_log("a-b+c");
  const auto aborted = s.replica(3, s.route)->log().aborted_transactions(0, 5);
  s.require(aborted && aborted->size() == 1 && aborted->front().last_offset == 1, "the transaction stays aborted");
  require_no_log_emptied(s);
}

// Without the abort marker, the second "a" would be served as committed, and would replace the first in a compaction.
void missing_marker_commits_nothing(Script& s) {
  ScriptedTransactions producer(s);
  s.controller.configure(ConfigOwner::kTopic, s.route.topic,
                         {{"internal.segment.bytes", "100"}, {"min.insync.replicas", "1"}});
  s.run_for(kSecond);
  s.commit("a");
  s.caller.call_leader(s.route, producer.write("a"));
  producer.finish(producer.end(false));
  s.await("the marker", [&] { return s.stored(1) == "aa-"; });
  for (const char* letter : {"b", "c"}) s.commit(letter);
  for (const int32_t id : {3, 2, 1}) s.shut_down(id);
  s.remove_segment(1, s.route, 2);
  s.start(1);
  s.await_leader(1);
  const auto serves_committed = [&](int64_t offset) {
    bool has_records = false;
    const auto collect = [&](Bytes records) { has_records = !records.empty(); };
    s.caller.call(s.state().leader, read_request(s.route, offset, collect, 0, /*read_committed=*/true));
    return has_records;
  };
  s.await("the records after the gap", [&] { return serves_committed(3); });
  s.require(s.try_read(1, 1) == "a" && !serves_committed(1), "only a read_committed consumer waits before the gap");
  s.controller.configure(ConfigOwner::kBroker, "", {{"producer.id.expiration.ms", "1000"}});
  s.run_for(11 * 60 * kSecond);
  s.require(!s.replica(1, s.route)->log().producers().map().has_transactional_producer(), "the producer has expired");
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"cleanup.policy", "compact"}});
  s.run_for(10 * kSecond);
  s.require(s.stored(1) == "aabc", "the committed record stays");
  for (const int32_t id : {2, 3}) s.start(id);
  s.await_healthy();
  s.await("the end of the wait", [&] { return serves_committed(0); });
}

// After a clean restart, the first reader compares the transaction index with the batches.
void damage_rewrites_no_transaction_index(Script& s) {
  constexpr size_t kProducerIdEnd = 51;
  constexpr size_t kMarkerTypeEnd = 70;
  ScriptedTransactions producer(s);
  for (const bool commit : {false, true}) {
    s.caller.call_leader(s.route, producer.write(commit ? "b" : "a"));
    producer.finish(producer.end(commit));
  }
  s.await("both markers", [&] { return s.stored(3) == "a-b+"; });
  const auto require_one_abort = [&] {
    const auto aborted = s.replica(3, s.route)->log().aborted_transactions(0, 4);
    s.require(
        aborted && aborted->size() == 1 && aborted->front().first_offset == 0 && aborted->front().last_offset == 1,
        "exactly the first transaction is aborted");
  };
  // Each flip has the offset of a batch and the end of a field, or 0 for the base offset.
  constexpr std::array<std::pair<int64_t, size_t>, 4> kFlips = {
      {{1, 0}, {0, kProducerIdEnd}, {1, kMarkerTypeEnd}, {3, kMarkerTypeEnd}}};
  for (const auto& [offset, field_end] : kFlips) {
    s.shut_down(3);
    s.start(3);
    s.await_healthy();
    field_end == 0 ? s.flip_bit(3, offset, BatchField::kBaseOffset, 6)
                   : s.flip_bit(3, offset, BatchField::kRecords, (s.batch_at(3, offset).size - field_end) * 8);
    require_one_abort();
    s.await_intact(3);
    s.require_log("a-b+");
    require_one_abort();
  }
}

// The replica can neither trust nor rebuild its index before the repair, which has to wait for the other brokers.
void lost_index_meets_damage(Script& s) {
  ScriptedTransactions producer(s);
  for (const bool commit : {false, true}) {
    s.caller.call_leader(s.route, producer.write(commit ? "b" : "a"));
    producer.finish(producer.end(commit));
  }
  s.await("both markers", [&] { return s.stored(1) == "a-b+"; });
  s.run_for(kSecond);  // A coordinator that stops before it has recorded the end writes the marker again.
  const std::string index = fmt::format("{}/{:020}.txnindex", s.log_directory(1, s.route), 0);
  for (const int32_t id : {3, 2, 1}) s.shut_down(id);
  s.require(s.machine(1).disk.unlink(index).has_value(), "the index is removed");
  s.start(1);
  s.await_leader(1);
  s.flip_bit(1, 2, BatchField::kRecords);
  s.require(!s.replica(1, s.route)->log().aborted_transactions(0, 4), "the reader gets no empty index");
  s.run_for(2 * kSecond);
  s.require(!s.try_read(1, 0), "later readers wait for the repair");
  for (const int32_t id : {2, 3}) s.start(id);
  s.await_intact(1);
  s.require_log("a-b+");
  const auto aborted = s.replica(1, s.route)->log().aborted_transactions(0, 4);
  s.require(aborted && aborted->size() == 1 && aborted->front().last_offset == 1, "the transaction stays aborted");
}

// A power loss can take the checkpoint. The damaged batch has one of its neighbors in another segment.
void damaged_epoch_spares_rebuilt_history(Script& s) {
  const auto history = [&] {
    storage::LeaderEpochs epochs;
    epochs.load(s.replica(2, s.route)->log().leader_epochs());
    return epochs;
  };
  for (const int64_t offset : {3, 4, 5, 6, 7, 8}) {
    for (const uint64_t bit : {4, 1}) {
      // In the sequence 0, 2, 0, 2, either of the middle epochs could be the damaged one. Next to the change of epoch,
      // this bit leaves the order intact.
      if (bit == 1 && offset >= 4 && offset <= 7) continue;
      s.route = {fmt::format("offset{}bit{}", offset, bit)};
      write_old_records(s);
      const storage::LeaderEpochs before = history();
      const std::string checkpoint = s.log_directory(2, s.route) + "/leader-epoch-checkpoint";
      s.crash(2, CrashKind::kProcessKill);
      s.flip_bit(2, offset, BatchField::kLeaderEpoch, bit);
      s.require(s.machine(2).disk.unlink(checkpoint).has_value(), "the checkpoint is removed");
      s.start(2);
      s.await("an open log", [&] { return s.replica(2, s.route) != nullptr; });
      for (int64_t each = 0; each < std::ssize(kOldRecords); ++each) {
        s.require(history().epoch_of(each) == before.epoch_of(each), fmt::format("offset {} keeps its epoch", each));
      }
      s.await_intact(2);
      s.require_log(kOldRecords);
    }
  }
  require_no_log_emptied(s);
}

// The last batch of a segment gets the log's later epoch, and the first batch of another one gets the earlier epoch.
// Neither is out of order within its segment, and the process has not recovered or appended them.
void epoch_at_a_segment_edge_is_corrected(Script& s) {
  write_old_records(s);
  for (const int64_t offset : {3, 8}) {
    s.flip_bit(2, offset, BatchField::kLeaderEpoch, 1);
    s.await_intact(2);
  }
  s.require_log(kOldRecords);
  require_no_log_emptied(s);
}

// Each segment has its own epoch. The flips give listed epochs, which only the adjacent segments contradict.
void next_segment_reveals_a_flipped_epoch(Script& s) {
  s.create({{"internal.segment.bytes", "150"}});
  for (const std::string_view letters : {"ab", "cd", "ef", "gh"}) {
    for (const char letter : letters) s.commit({&letter, 1});
    s.move_leader(3);
    s.move_leader(1);
  }
  s.shut_down(2);
  s.start(2);
  s.await_healthy();
  s.require(s.segments(2, s.route) == std::vector<int64_t>{0, 2, 4, 6}, "each segment has two batches");
  for (const int64_t offset : {1, 4}) {
    s.flip_bit(2, offset, BatchField::kLeaderEpoch, 2);
    s.await_intact(2);
  }
  s.require_log("abcdefgh");
  require_no_log_emptied(s);
}

// A power loss has left a checkpoint without the epoch that the damaged batch begins.
void damaged_batch_begins_an_unlisted_epoch(Script& s) {
  for (const std::string_view letters : {"ab", "abc"}) {
    s.route = {std::string(letters)};
    s.create({{"flush.messages", std::to_string(INT64_MAX)}});
    s.commit("a");
    s.move_leader(3);
    for (const char letter : letters.substr(1)) s.commit({&letter, 1});
    s.crash(2, CrashKind::kProcessKill);
    const std::string checkpoint = s.log_directory(2, s.route) + "/leader-epoch-checkpoint";
    s.require(storage::replace_file_unsynced(s.machine(2).disk, checkpoint, "0\n1\n0 0\n").has_value(),
              "the checkpoint is replaced");
    s.flip_bit(2, 1, BatchField::kLeaderEpoch, s.world.between(4, 30));
    s.start(2);
    s.await("an open log", [&] { return s.replica(2, s.route) != nullptr; });
    s.require(s.replica(2, s.route)->log().epoch_of(1) == 1, "the batch keeps its epoch");
    s.await_intact(2);
    s.require_log(letters);
  }
}

// Without the checkpoint, the load cannot know that epochs begin in the second segment. Two replicas allow no refill.
void repair_restores_unlisted_epochs(Script& s) {
  const std::array<std::string_view, 6> first_letters = {"g", "fh", "gi", "g", "gh", "hi"};
  for (size_t i = 0; i < first_letters.size(); ++i) {
    s.route = {fmt::format("topic{}", i)};
    s.controller.create_topic(s.route.topic, {{1, 2}}, {{"internal.segment.bytes", "300"}});
    s.await_healthy();
    for (const char letter : kOldRecords) {
      if (first_letters[i].contains(letter)) s.move_leader(3 - s.state().leader);
      s.commit({&letter, 1});
    }
    const auto before = s.replica(2, s.route)->log().leader_epochs();
    const std::string checkpoint = s.log_directory(2, s.route) + "/leader-epoch-checkpoint";
    s.shut_down(2);
    i == 3 ? s.remove_segment(2, s.route, 4, true) : s.make_unreadable(2, 5);
    s.require(s.machine(2).disk.unlink(checkpoint).has_value(), "the checkpoint is removed");
    s.start(2);
    s.await_intact(2);
    s.require_log(kOldRecords);
    s.require(s.replica(2, s.route)->log().leader_epochs() == before, "the epochs are restored");
  }
  require_no_log_emptied(s);
}

void coordinator_waits_for_repair(Script& s) {
  ScriptedTransactions producer(s);
  for (const int64_t offset : {10, 50}) {
    producer.commit_offset(offset);
    producer.finish(producer.end(true));
    s.require(producer.stable_offset() == offset, "the offset is committed");
  }
  s.run_for(kSecond);
  const Route topic = std::exchange(s.route, group_route("scripted"));
  const int64_t end = s.replica(3, s.route)->log().next_offset();
  damage_batch(s, 3, end - static_cast<int64_t>(s.world.between(1, 2)));
  s.controller.elect(s.route, {.preferred = 3});
  s.route = topic;
  s.require(producer.stable_offset() == 50, "the group keeps its position");
  require_no_log_emptied(s);
}

// Broker 3 is down and has the only good copy of the batch.
void damage_running_replicas(Script& s, int64_t offset) {
  s.shut_down(3);
  s.await_isr({1, 2});
  for (const int32_t id : {1, 2}) s.flip_bit(id, offset, BatchField::kRecords);
  for (const int32_t id : {1, 2}) report_offset(s, id, offset);
}

void require_wait_for_broker_3(Script& s, int64_t offset) {
  s.run_for(200 * kSecond);
  broker::Partition& leader = *s.replica(s.state().leader, s.route);
  s.require(leader.replica()->awaits_repair() && !s.try_read(s.state().leader, offset), "readers still wait");
  const std::string text = broker::describe_lack(leader);
  s.require(text.contains("broker 3 may have them") && text.contains("'pelton-cli partition accept-loss "),
            "the wait names its cause and its end, but it is: " + text);
}

void waiting_consumer_does_not_spin(Script& s) {
  write_old_records(s);
  damage_running_replicas(s, 5);
  s.run_for(kHealWithinNs);
  const uint64_t began_ns = s.world.now_ns();
  size_t bytes = 0;
  const auto fetch = read_request(s.route, 5, [&](Bytes records) { bytes += records.size(); }, 500);
  const TransactionResponse response = s.caller.call(s.state().leader, fetch);
  s.require(response.error == proto::ErrorCode::kNone && bytes == 0, "the leader sends neither an error nor records");
  s.require(s.world.now_ns() >= began_ns + (500 * kMilli), "the fetch waits for its max_wait_ms");
  s.require(s.caller.call(3 - s.state().leader, fetch).error == proto::ErrorCode::kNotLeaderOrFollower,
            "a follower sends the consumer to the leader");
}

// The loss spans a change of the leader epoch, and a range that is still awaited follows it.
void consumer_passes_only_accepted_losses(Script& s) {
  write_old_records(s);
  s.shut_down(3);
  s.await_isr({1, 2});
  for (const int32_t id : {1, 2}) {
    for (const int64_t offset : {5, 6, 7}) s.flip_bit(id, offset, BatchField::kRecords);
    report_offset(s, id, 5);
  }
  s.run_for(kHealWithinNs);
  for (const int32_t id : {1, 2}) s.accept_loss(id);
  s.await_isr({1, 2});
  s.await_leader(s.state().leader);
  s.require(s.try_read(s.state().leader, 5) == "ijkl", "the consumer gets the records after the loss");
  for (const int32_t id : {1, 2}) s.flip_bit(id, 8, BatchField::kRecords);
  for (const int32_t id : {1, 2}) report_offset(s, id, 8);
  s.run_for(kHealWithinNs);
  s.require(s.try_read(s.state().leader, 5) == "", "the consumer gets placeholders up to the awaited range");
  s.require(!s.try_read(s.state().leader, 8), "the consumer waits there");
}

void silent_replica_is_awaited(Script& s) {
  write_old_records(s);
  damage_running_replicas(s, 5);
  require_wait_for_broker_3(s, 5);
  s.start(3);
  for (const int32_t id : {1, 2}) s.await_intact(id);
  s.require_log(kOldRecords);
}

void answered_lack_outlasts_a_silence(Script& s) {
  write_old_records(s);
  for (const int32_t id : kBrokerIds) s.flip_bit(id, 5, BatchField::kRecords);
  for (const int32_t id : kBrokerIds) report_offset(s, id, 5);
  s.run_for(kHealWithinNs);
  s.await_healthy();
  s.shut_down(3);
  s.run_for(kHealWithinNs);
  broker::Partition& replica = *s.replica(1, s.route);
  s.require(!replica.replica()->awaits_repair(), "no reader waits for a replica that has lacked the range");
  s.require(broker::has_open_repair(replica), "the loss is still not accepted");
}

void gap_markers_accept_no_loss(Script& s) {
  write_timed_records(s, "1");
  const auto base = static_cast<int64_t>(4 * s.world.below(2));
  s.remove_segment(1, s.route, base);
  s.machine(2).disk.wipe();
  for (const int32_t id : {2, 1}) s.start(id);
  s.await_isr({1, 2});
  require_wait_for_broker_3(s, base);
  s.move_leader(3 - s.state().leader);
  require_wait_for_broker_3(s, base);

  for (const int32_t id : {1, 2}) s.accept_loss(id);
  for (const int32_t id : {1, 2}) {
    s.shut_down(id);
    s.start(id);
    s.await_isr({1, 2});
    s.await("an open log", [&] { return s.replica(id, s.route) != nullptr; });
    s.require(!s.replica(id, s.route)->log().findings().needs_repair(), "the acceptance outlasts a restart");
    s.require(s.stored(id) == (base == 0 ? "efghijkl" : "abcdijkl"), "the other records remain");
  }
  s.await_leader(s.state().leader);
  s.require(s.try_read(s.state().leader, base).has_value(), "consumers wait no longer");
}

void sole_replica_accepts_a_loss(Script& s) {
  s.controller.create_topic(s.route.topic, {{1}}, {{"internal.segment.bytes", "300"}, {"min.insync.replicas", "1"}});
  s.await_leader(1);
  for (size_t i = 0; i < kOldRecords.size(); ++i) s.commit(kOldRecords.substr(i, 1));
  const auto offset = static_cast<int64_t>(s.world.below(12));
  const StoredBatch batch = s.batch_at(1, offset);
  s.flip_bit(1, offset, BatchField::kRecords);
  const std::string damaged = s.machine(1).disk.contents_of(batch.path).substr(batch.position, batch.size);
  report_offset(s, 1, offset);
  s.run_for(kSecond);
  s.replica(1, s.route)->accept_loss({offset + 1, offset + 100});
  s.run_for(kSecond);
  s.require(!s.is_intact(1), "a range outside the operator's offsets stays");

  s.accept_loss(1);
  s.crash(1, CrashKind::kPowerLoss);
  s.start(1);
  s.await_leader(1);
  s.require(s.machine(1).disk.contents_of(batch.path + ".damaged.cut") == damaged, "the damaged bytes are kept");
  s.controller.reassign(s.route, {1, 2});
  s.await_healthy();
  s.require_log(std::string(kOldRecords).erase(offset, 1));
  for (const int32_t id : {1, 2})
    s.require(!s.replica(id, s.route)->log().findings().needs_repair(), "no replica reports it");
}

// Broker 2 lacks only the first batch of the range that broker 1 lacks.
void accepted_loss_spares_what_a_replica_has(Script& s) {
  const bool missing = s.world.chance(0.5);
  write_timed_records(s);
  if (missing) s.remove_segment(1, s.route, 4);
  s.flip_bit(2, 4, BatchField::kRecords);
  for (const int32_t id : {2, 1}) s.start(id);
  s.await_isr({1, 2});
  if (!missing) s.make_unreadable(1, 4);
  report_offset(s, 2, 4);
  if (!missing) report_offset(s, 1, 4);
  s.run_for(kHealWithinNs);
  for (const int32_t id : {1, 2}) s.accept_loss(id);
  for (const int32_t id : {1, 2}) s.require(s.stored(id) == "abcdfghijkl", "only the batch without a copy is lost");
}

void accepted_loss_keeps_transaction_outcomes(Script& s) {
  const bool first_commits = s.world.chance(0.5);
  const std::string letters = first_commits ? "a+b-" : "a-b+";
  ScriptedTransactions producer(s);
  for (const bool first : {true, false}) {
    s.caller.call_leader(s.route, producer.write(first ? "a" : "b"));
    producer.finish(producer.end(first == first_commits));
  }
  s.await("both markers", [&] { return s.stored(1) == letters && s.stored(2) == letters; });
  s.run_for(kSecond);  // The coordinator would repeat a marker that is not acknowledged.
  damage_running_replicas(s, 1);
  s.run_for(kSecond);
  for (const int32_t id : {1, 2}) {
    s.accept_loss(id);
    s.require(s.stored(id) == letters, "a new marker has taken the place of the lost one");
  }
}

void accepted_loss_lets_a_coordinator_load(Script& s) {
  ScriptedTransactions producer(s);
  for (const int64_t offset : {10, 50}) {
    producer.commit_offset(offset);
    producer.finish(producer.end(true));
    s.require(producer.stable_offset() == offset, "the offset is committed");
  }
  s.run_for(kSecond);
  const Route topic = std::exchange(s.route, group_route("scripted"));
  const int64_t last_commit = s.replica(1, s.route)->log().next_offset() - 2;
  damage_running_replicas(s, last_commit);
  s.move_leader(3 - s.state().leader);
  require_wait_for_broker_3(s, last_commit);
  const TransactionResponse waiting = s.caller.call(s.state().leader, stable_offset_request("scripted", topic.topic));
  s.require(waiting.error != proto::ErrorCode::kNone, "the coordinator serves no older offset");
  for (const int32_t id : {1, 2}) s.accept_loss(id);
  s.route = topic;
  s.require(producer.stable_offset() == 10, "the group continues at its previous commit");
}

}  // namespace

std::vector<DirectedCase> healing_cases() {
  return {
      {"replicas_heal_each_other", replicas_heal_each_other},
      {"refill_meets_damaged_leader", refill_meets_damaged_leader},
      {"stuck_consumer_continues", stuck_consumer_continues},
      {"damaged_log_loads", damaged_log_loads},
      {"unreadable_end_is_refilled", unreadable_end_is_refilled},
      {"crash_during_repair", crash_during_repair},
      {"truncation_keeps_damaged_batches", truncation_keeps_damaged_batches},
      {"truncation_meets_a_bad_sector", truncation_meets_a_bad_sector},
      {"only_batch_of_an_epoch_is_corrected", only_batch_of_an_epoch_is_corrected},
      {"next_segment_reveals_a_flipped_epoch", next_segment_reveals_a_flipped_epoch},
      {"crash_hides_no_flipped_epoch", crash_hides_no_flipped_epoch},
      {"flipped_epoch_spares_its_neighbor", flipped_epoch_spares_its_neighbor},
      {"follower_copies_no_shifted_epoch", follower_copies_no_shifted_epoch},
      {"last_batch_gets_an_impossible_epoch", last_batch_gets_an_impossible_epoch},
      {"truncation_exposes_an_impossible_epoch", truncation_exposes_an_impossible_epoch},
      {"slow_repair_loses_no_acknowledged_record", slow_repair_loses_no_acknowledged_record},
      {"follower_reaches_located_damage", follower_reaches_located_damage},
      {"raised_base_offset_spares_later_readers", raised_base_offset_spares_later_readers},
      {"damaged_offsets_skip_no_record", damaged_offsets_skip_no_record},
      {"share_scan_takes_no_damage_for_a_gap", share_scan_takes_no_damage_for_a_gap},
      {"replay_reports_a_skipped_batch", replay_reports_a_skipped_batch},
      {"time_lookup_skips_no_open_range", time_lookup_skips_no_open_range},
      {"replay_keeps_the_epochs_of_a_gap", replay_keeps_the_epochs_of_a_gap},
      {"damage_without_a_copy", damage_without_a_copy},
      {"waiting_consumer_does_not_spin", waiting_consumer_does_not_spin},
      {"consumer_passes_only_accepted_losses", consumer_passes_only_accepted_losses},
      {"silent_replica_is_awaited", silent_replica_is_awaited},
      {"answered_lack_outlasts_a_silence", answered_lack_outlasts_a_silence},
      {"gap_markers_accept_no_loss", gap_markers_accept_no_loss},
      {"sole_replica_accepts_a_loss", sole_replica_accepts_a_loss},
      {"accepted_loss_spares_what_a_replica_has", accepted_loss_spares_what_a_replica_has},
      {"accepted_loss_keeps_transaction_outcomes", accepted_loss_keeps_transaction_outcomes},
      {"accepted_loss_lets_a_coordinator_load", accepted_loss_lets_a_coordinator_load},
      {"compacted_copies_differ", compacted_copies_differ},
      {"restored_marker_is_replayed", restored_marker_is_replayed},
      {"missing_marker_commits_nothing", missing_marker_commits_nothing},
      {"damage_rewrites_no_transaction_index", damage_rewrites_no_transaction_index},
      {"lost_index_meets_damage", lost_index_meets_damage},
      {"damaged_epoch_spares_rebuilt_history", damaged_epoch_spares_rebuilt_history},
      {"epoch_at_a_segment_edge_is_corrected", epoch_at_a_segment_edge_is_corrected},
      {"damaged_batch_begins_an_unlisted_epoch", damaged_batch_begins_an_unlisted_epoch},
      {"repair_restores_unlisted_epochs", repair_restores_unlisted_epochs},
      {"coordinator_waits_for_repair", coordinator_waits_for_repair},
  };
}

}  // namespace pelton::sim
