// Compaction of one log: what stays, what goes, and what a crash in the middle leaves.
#include <map>
#include <random>

#include <gtest/gtest.h>

#include "storage/compaction/key_offsets.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "tests/unit/storage/compaction/compaction_round.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::compaction_test {
namespace {

using test::Harness;

constexpr int64_t kNow = 1'700'000'000'000;

struct Entry {
  std::string key;
  std::optional<std::string> value;
};

LogConfig compacted(int32_t segment_bytes = 600) {
  LogConfig config;
  config.compact_policy = true;
  config.delete_policy = false;
  config.min_cleanable_dirty_ratio = 0;
  config.segment_bytes = segment_bytes;
  config.index_interval_bytes = 100;
  return config;
}

std::vector<uint8_t> batch_of(const std::vector<Entry>& entries, proto::BatchOptions options = {}) {
  proto::BatchBuilder builder(options);
  std::vector<proto::RecordHeader> headers = {{as_bytes("h"), as_bytes("header")}};
  int64_t timestamp = kNow;
  for (const Entry& entry : entries) {
    std::optional<Bytes> value;
    if (entry.value) value = as_bytes(*entry.value);
    builder.append(timestamp++, as_bytes(entry.key), value, headers);
  }
  std::vector<uint8_t> bytes;
  EXPECT_TRUE(builder.build(bytes).has_value());
  return bytes;
}

class CompactionTest : public ::testing::Test {
 protected:
  void append(const std::vector<Entry>& entries, proto::BatchOptions options = {}) {
    ASSERT_EQ(h.append_bytes(batch_of(entries, options)).error, proto::ErrorCode::kNone);
    h.settle();
  }

  int64_t compact(int64_t now_ms = kNow, size_t room = test::kRoomForKeys, int steps = 1 << 20) {
    return test::compact(h, now_ms, room, steps);
  }
  // For a round in steps of the test's own.
  CompactionPlan plan() {
    CompactionPlan due = h.log->compaction().plan(kNow, h.log->written_end()).value();
    due.max_key_bytes = test::kRoomForKeys;
    return due;
  }
  // Up to the next step that has more to say than to go on.
  Compaction::Step run(Compaction& round) {
    Compaction::Step step = Compaction::Step::kMore;
    while (step == Compaction::Step::kMore) step = test::run_beside_lookup(h, round);
    return step;
  }

  struct Seen {
    int64_t offset;
    std::string key;
    std::optional<std::string> value;
  };
  // Every record, in order; checks each batch on the way.
  std::vector<Seen> records() {
    std::vector<Seen> all;
    int64_t next = 0;
    EXPECT_TRUE(h.log->for_each_batch(0, [&](Bytes bytes) {
      auto batch = proto::validate(bytes, {proto::BatchOrigin::kLog, true});
      EXPECT_TRUE(batch.has_value());
      EXPECT_GE(batch->base_offset(), next);
      next = batch->next_offset();
      std::vector<uint8_t> plain;
      if (batch->control()) return true;
      EXPECT_TRUE(batch->count() == 0 || proto::decompress(batch->codec(), batch->records_bytes(), 1 << 20, plain));
      proto::RecordIterator walk(plain, batch->count());
      for (proto::RecordView record; walk.next(record);) {
        Seen seen{batch->offset_of(record), text(*record.key), std::nullopt};
        if (record.value) seen.value = text(*record.value);
        EXPECT_GE(batch->timestamp_of(record), kNow);
        all.push_back(std::move(seen));
      }
      return true;
    }));
    EXPECT_EQ(next, h.log->next_offset());
    return all;
  }
  static std::string text(Bytes bytes) { return {bytes.begin(), bytes.end()}; }
  std::map<std::string, std::string> latest() {
    std::map<std::string, std::string> state;
    for (const Seen& seen : records()) {
      state.erase(seen.key);
      if (seen.value) state[seen.key] = *seen.value;
    }
    return state;
  }
  int markers() {
    int found = 0;
    EXPECT_TRUE(h.log->for_each_batch(0, [&](Bytes bytes) {
      found += proto::BatchView(bytes).control();
      return true;
    }));
    return found;
  }
  int count(const std::string& key) {
    int found = 0;
    for (const Seen& seen : records()) found += seen.key == key;
    return found;
  }

  Harness h{compacted()};
};

TEST_F(CompactionTest, TheNewestRecordOfEachKeyStaysAtItsOffset) {
  for (int i = 0; i < 60; ++i) {
    proto::BatchOptions options{.codec = static_cast<proto::Codec>(i % proto::kCodecCount)};
    append({{"a", "a" + std::to_string(i)}, {"once " + std::to_string(i), "x"}, {"b", "b" + std::to_string(i)}},
           options);
  }
  auto before = latest();
  uint64_t size = h.log->size_bytes();
  int64_t end = compact();
  ASSERT_GT(end, 100);
  EXPECT_LT(h.log->size_bytes(), size);
  EXPECT_EQ(latest(), before);
  std::map<std::string, int> outdated;
  for (const Seen& seen : records()) {
    if (seen.offset < end) ++outdated[seen.key];
    EXPECT_TRUE(seen.key != "a" || seen.value == "a" + std::to_string(seen.offset / 3)) << seen.offset;
  }
  for (const auto& [key, times] : outdated) EXPECT_EQ(times, 1) << key;
  // Every offset still finds its batch, or the next one.
  for (int64_t offset = 0; offset < h.log->next_offset(); ++offset) {
    std::string bytes = h.read_bytes(offset, 1);
    ASSERT_GE(bytes.size(), proto::kBatchHeaderSize) << offset;
    EXPECT_GE(proto::BatchView(as_bytes(bytes)).last_offset(), offset);
  }
  EXPECT_EQ(compact(), -1) << "nothing new";
  h.restart();
  EXPECT_EQ(latest(), before);
  EXPECT_EQ(h.log->compaction().clean_end(), end);
  h.crash();
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_EQ(latest(), before);
  EXPECT_EQ(h.log->compaction().clean_end(), 0) << "the machine may have gone down too";
}

TEST_F(CompactionTest, RunsWhenEnoughIsDirtyOrOldEnough) {
  LogConfig config = compacted();
  config.min_cleanable_dirty_ratio = 0.5;
  h.log->set_config(config);
  for (int i = 0; i < 20; ++i) append({{std::to_string(i), std::string(100, 'x')}});
  EXPECT_GT(compact(), 0) << "everything is dirty";
  for (int i = 0; i < 8; ++i) append({{std::to_string(i), std::string(100, 'y')}});
  EXPECT_EQ(compact(), -1);
  config.max_compaction_lag_ms = 1000;
  h.log->set_config(config);
  EXPECT_EQ(compact(kNow + 900), -1);
  EXPECT_GT(compact(kNow + 1100), 0);
  config.min_cleanable_dirty_ratio = 0;
  config.min_compaction_lag_ms = 5000;
  for (int i = 0; i < 20; ++i) append({{"z", std::string(100, 'z')}});
  h.log->set_config(config);
  EXPECT_EQ(compact(kNow + 4000), -1);
  EXPECT_GT(compact(kNow + 6000), 0);
  config.compact_policy = false;
  h.log->set_config(config);
  for (int i = 0; i < 20; ++i) append({{"z", std::string(100, 'z')}});
  EXPECT_EQ(compact(kNow + 600'000), -1);
}

TEST_F(CompactionTest, ASegmentIsDueWhenItIsClosedWhateverIsSynced) {
  LogConfig config = compacted();
  config.flush_messages = kFlushNever;
  h.log->set_config(config);
  for (int i = 0; i < 7; ++i) append({{"k", std::string(100, 'k')}});  // three a segment
  CompactionPlan due = plan();
  EXPECT_EQ(due.segments.size(), 2u);
  EXPECT_EQ(due.end, 6);
}

TEST_F(CompactionTest, ATombstoneStaysForItsTime) {
  LogConfig config = compacted();
  config.delete_retention_ms = 1000;
  h.log->set_config(config);
  auto fill = [&] {
    for (int i = 0; i < 10; ++i) append({{"f", std::string(100, 'f')}});
  };
  append({{"k", "value"}, {"other", "value"}});
  append({{"k", std::nullopt}});
  fill();
  compact(kNow);
  EXPECT_EQ(count("k"), 1) << "the tombstone, not the value";
  fill();
  compact(kNow + 900);
  EXPECT_EQ(count("k"), 1);
  fill();
  compact(kNow + 1100);
  EXPECT_EQ(count("k"), 0);
  EXPECT_EQ(count("other"), 1);
}

TEST_F(CompactionTest, AbortedRecordsGoAndMarkersFollow) {
  LogConfig config = compacted();
  config.delete_retention_ms = 1000;
  h.log->set_config(config);
  auto transaction = [&](int64_t producer, int32_t sequence, const std::vector<Entry>& entries,
                         proto::ControlType end) {
    append(entries, {.producer_id = producer, .producer_epoch = 0, .base_sequence = sequence, .transactional = true});
    h.append_bytes(test::make_marker(producer, 0, end, 0), 0, AppendOrigin::kCoordinator);
    h.settle();
  };
  auto fill = [&] {
    for (int i = 0; i < 10; ++i) append({{"f", std::string(100, 'f')}});
  };
  append({{"k", "plain"}, {"t", "old"}});
  transaction(7, 0, {{"k", "aborted"}, {"gone", "aborted"}}, proto::ControlType::kAbort);
  transaction(8, 0, {{"t", "committed"}}, proto::ControlType::kCommit);
  transaction(7, 2, {{"t", "newer"}}, proto::ControlType::kCommit);
  transaction(8, 1, {{"late", "x"}}, proto::ControlType::kCommit);
  fill();
  compact(kNow);
  EXPECT_EQ(latest()["k"], "plain") << "what was aborted outdates nothing";
  EXPECT_EQ(count("gone"), 0);
  EXPECT_EQ(count("t"), 1);
  EXPECT_EQ(latest()["t"], "newer");
  EXPECT_EQ(markers(), 4);
  EXPECT_TRUE(std::filesystem::exists(h.partition(segment_file_name(0, kTransactionIndexSuffix))));
  fill();
  compact(kNow + 1);  // finds markers with nothing to end: one of the abort, one of the outdated commit
  EXPECT_EQ(markers(), 4);
  EXPECT_FALSE(std::filesystem::exists(h.partition(segment_file_name(0, kTransactionIndexSuffix))));
  fill();
  compact(kNow + 1001);
  EXPECT_EQ(markers(), 4) << "readers may have begun before";
  fill();
  compact(kNow + 1002);
  EXPECT_EQ(markers(), 2);
  // Of a recovery that began with a snapshot of then the first transaction would be open for ever.
  h.lose_power();
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_FALSE(h.log->reader().first_unstable(h.log->next_offset()).has_value());
}

TEST_F(CompactionTest, AMarkerStaysWhileAnIndexTellsOfIt) {
  LogConfig config = compacted();
  config.delete_retention_ms = 0;
  h.config = config;
  h.log->set_config(config);
  append({{"k", "aborted"}}, {.producer_id = 7, .producer_epoch = 0, .base_sequence = 0, .transactional = true});
  h.append_bytes(test::make_marker(7, 0, proto::ControlType::kAbort, 0), 0, AppendOrigin::kCoordinator);
  append({{"k", "plain"}}, {.producer_id = 7, .producer_epoch = 0, .base_sequence = 1});
  auto round = [&](int64_t now_ms) {
    for (int i = 0; i < 10; ++i) append({{"f", std::string(100, 'f')}});
    compact(now_ms);
  };
  std::string index = h.partition(segment_file_name(0, kTransactionIndexSuffix));
  round(kNow);
  std::string before = test::read_all(index);
  ASSERT_FALSE(before.empty());
  round(kNow + 1);
  EXPECT_FALSE(std::filesystem::exists(index));
  // A power loss has brought the old one back.
  h.stop();
  test::write_all(index, before);
  h.start();
  ASSERT_EQ(h.load_error, "");
  round(kNow + 2);
  EXPECT_EQ(markers(), 1) << "without it readers would drop what its producer wrote next";
  EXPECT_FALSE(std::filesystem::exists(index));
  round(kNow + 3);
  EXPECT_EQ(markers(), 0);
}

TEST_F(CompactionTest, NoRecoveryWaitsForAMarkerThatWent) {
  LogConfig config = compacted();
  config.delete_retention_ms = 0;
  h.config = config;
  h.log->set_config(config);
  auto fill = [&] {
    for (int i = 0; i < 10; ++i) append({{"f", std::string(100, 'f')}});
  };
  append({{"k", "v"}}, {.producer_id = 7, .producer_epoch = 0, .base_sequence = 0, .transactional = true});
  fill();
  h.save_checkpoints();  // a recovery begins here, with a snapshot in which the transaction is open
  h.append_bytes(test::make_marker(7, 0, proto::ControlType::kAbort, 0), 0, AppendOrigin::kCoordinator);
  append({{"k", "plain"}}, {.producer_id = 7, .producer_epoch = 0, .base_sequence = 1});
  for (int round = 0; round < 3; ++round) {
    fill();
    compact(kNow + round);
  }
  ASSERT_EQ(markers(), 0);
  h.lose_power();
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_FALSE(h.log->reader().first_unstable(h.log->next_offset()).has_value());
}

TEST_F(CompactionTest, WhatCannotBeReadKeepsTombstones) {
  LogConfig config = compacted();
  config.delete_retention_ms = 0;
  h.log->set_config(config);
  append({{"t", "value"}}, {.codec = proto::Codec::kGzip});
  // A sound batch of records that are no gzip.
  std::vector<uint8_t> odd = batch_of({{"t", "hidden"}});
  odd[22] |= 1;
  store_be<uint32_t>(odd.data() + 17, proto::BatchView(odd).computed_crc());
  ASSERT_EQ(h.append_bytes(odd).error, proto::ErrorCode::kNone);
  append({{"t", std::nullopt}});
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 10; ++i) append({{"f", std::string(100, 'f')}});
    compact(kNow + 10 * round);
  }
  int tombstones = 0;
  EXPECT_TRUE(h.log->for_each_batch(2, [&](Bytes bytes) {
    tombstones += proto::BatchView(bytes).base_offset() == 2 && proto::BatchView(bytes).count() == 1;
    return false;
  }));
  EXPECT_EQ(tombstones, 1);
}

TEST_F(CompactionTest, ProducersAreKnownByWhatIsLeft) {
  proto::BatchOptions producer{.producer_id = 9, .producer_epoch = 0, .base_sequence = 0};
  append({{"k", "first"}, {"k", "second"}}, producer);
  append({{"x", std::string(300, 'x')}});
  for (int i = 0; i < 10; ++i) append({{"k", std::string(100, 'k')}});
  ASSERT_GT(compact(), 0);
  h.crash();
  for (const auto& file : std::filesystem::directory_iterator(h.partition(""))) {
    if (file.path().extension() == ".snapshot") std::filesystem::remove(file.path());
  }
  h.start();
  ASSERT_EQ(h.load_error, "");
  AppendResult again = h.append_bytes(batch_of({{"k", "first"}, {"k", "second"}}, producer));
  EXPECT_TRUE(again.duplicate);
  EXPECT_EQ(again.base_offset, 0);
}

// A fault of the disk would take its directory offline.
TEST_F(CompactionTest, AFileThatIsTooShortIsDamaged) {
  for (int i = 0; i < 20; ++i) append({{"k", std::string(100, 'k')}});
  std::filesystem::resize_file(h.partition(segment_file_name(0, kLogSuffix)), 100);
  Compaction round(plan());
  EXPECT_EQ(run(round), Compaction::Step::kFailed);
  EXPECT_EQ(round.error().code, EBADMSG);
  EXPECT_FALSE(says_disk_failed(round.error()));
}

// The headers that are left have the time of what went.
TEST_F(CompactionTest, TheLargestTimestampIsThatOfARecord) {
  auto write = [&](int64_t timestamp) {
    proto::BatchBuilder builder;
    builder.append(timestamp, as_bytes("k"), as_bytes(std::string(450, 'k')));  // a segment for each
    std::vector<uint8_t> bytes;
    ASSERT_TRUE(builder.build(bytes).has_value());
    ASSERT_EQ(h.append_bytes(std::move(bytes)).error, proto::ErrorCode::kNone);
    h.settle();
  };
  write(kNow + 200);
  for (int i = 0; i < 5; ++i) write(kNow + 100);
  ASSERT_EQ(compact(), 5);
  auto largest = test::max_timestamp(*h.log, h.log->written_end());
  ASSERT_TRUE(largest.has_value());
  EXPECT_EQ(largest->timestamp, kNow + 100);
  EXPECT_EQ(largest->offset, 4);
}

// With cleanup.policy=compact,delete.
TEST_F(CompactionTest, RetentionMayDeleteSegmentsMeanwhile) {
  for (int i = 0; i < 40; ++i) append({{"k", std::string(100, 'k')}});
  CompactionPlan due = plan();
  std::vector<CompactionPlan::Source> segments = due.segments;
  ASSERT_GT(segments.size(), 6u);
  int64_t end = due.end;
  auto delete_before = [&](int64_t offset) {
    h.log->set_log_start_offset(offset);
    EXPECT_EQ(test::retain(*h.storage, *h.log, kNow, h.log->next_offset()), 1);
  };
  Compaction round(std::move(due));
  delete_before(segments[1].base_offset);
  // Aborted transactions, then the keys.
  for (int i = 0; i < 2; ++i) ASSERT_EQ(test::run_beside_lookup(h, round), Compaction::Step::kMore);
  delete_before(segments[2].base_offset);
  ASSERT_EQ(run(round), Compaction::Step::kRewritten) << to_string(round.error());
  EXPECT_EQ(round.rewritten().base_offset, segments[2].base_offset);
  delete_before(segments[3].base_offset);
  Status late = test::apply_step(*h.storage, *h.log, round, Compaction::Step::kRewritten);
  ASSERT_FALSE(late.has_value());
  EXPECT_EQ(late.error().code, ENOENT);
  Compaction::Step step = run(round);
  for (; step == Compaction::Step::kRewritten; step = run(round))
    EXPECT_TRUE(test::apply_step(*h.storage, *h.log, round, Compaction::Step::kRewritten));
  for (; step == Compaction::Step::kSwap; step = run(round))
    EXPECT_TRUE(test::apply_step(*h.storage, *h.log, round, step));
  ASSERT_EQ(step, Compaction::Step::kDone) << to_string(round.error());
  EXPECT_EQ(round.clean_end(), end);
  int left = 0;
  for (const Seen& seen : records()) left += seen.offset < end;
  EXPECT_EQ(left, 1);
}

// The next start would not open it. What tombstones remember of their time makes them longer.
TEST_F(CompactionTest, ASegmentThatWouldGetTooLargeStaysAsItIs) {
  for (int i = 0; i < 20; ++i) append({{std::to_string(i), std::nullopt}});
  std::string name = h.partition(segment_file_name(0, kLogSuffix)), before = test::read_all(name);
  CompactionPlan due = plan();
  due.max_segment_bytes = due.segments.front().size;
  Compaction round(std::move(due));
  EXPECT_EQ(run(round), Compaction::Step::kFailed);
  EXPECT_EQ(round.error().code, EFBIG);
  EXPECT_EQ(test::read_all(name), before);
  EXPECT_FALSE(std::filesystem::exists(name + kCleanedSuffix));
}

TEST_F(CompactionTest, WhoReadsKeepsTheOldFile) {
  for (int i = 0; i < 20; ++i) append({{"k", std::string(100, static_cast<char>('a' + i))}});
  std::string before = h.read_bytes(0, 1 << 20);
  auto slice = h.log->read(0, 1 << 20, h.log->written_end(), true);
  ASSERT_TRUE(slice);
  ASSERT_GT(compact(), 0);
  std::string bytes(slice->length, '\0');
  ASSERT_TRUE(h.io.fs.pread(slice->file, MutableBytes(reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()),
                            slice->position));
  EXPECT_EQ(bytes, before);
  EXPECT_NE(h.read_bytes(0, 1 << 20), before);
  slice->pin.reset();
}

TEST_F(CompactionTest, WithLittleRoomForKeysSeveralRoundsDoIt) {
  LogConfig config = compacted(20'000);
  h.log->set_config(config);
  std::map<std::string, std::string> wanted;
  for (int i = 0; i < 2000; ++i) {
    std::string key = std::to_string(i % 1000), value = std::to_string(i);
    append({{key, value}});
    wanted[key] = value;
  }
  int64_t first = compact(kNow, 1);  // the smallest table: 768 keys
  EXPECT_EQ(first, 768);
  int rounds = 1;
  while (compact(kNow, 1) > 0) ++rounds;
  EXPECT_GE(rounds, 3);
  EXPECT_EQ(latest(), wanted);
  EXPECT_LT(records().size(), 1300u);
}

TEST_F(CompactionTest, ACrashAtAnyStepLosesNothing) {
  std::minstd_rand random(1);
  std::map<std::string, std::string> wanted;
  LogConfig config = compacted(2000);
  config.delete_retention_ms = 5;
  h.log->set_config(config);
  int64_t now = kNow;
  for (int round = 0; round < 50; ++round) {
    for (int i = 0; i < 12; ++i) {
      std::string key(1, static_cast<char>('a' + random() % 12));
      if (random() % 3 == 0) {
        append({{key, std::nullopt}});
        wanted.erase(key);
      } else {
        std::string value = std::to_string(random()) + std::string(random() % 90, 'v');
        append({{key, value}}, {.codec = static_cast<proto::Codec>(random() % proto::kCodecCount)});
        wanted[key] = value;
      }
    }
    compact(now += 3, test::kRoomForKeys, static_cast<int>(random() % 40));
    if (random() % 4 == 0) {
      h.crash();
      h.config = config;
      h.start();
      ASSERT_EQ(h.load_error, "");
    }
    ASSERT_EQ(latest(), wanted) << round;
  }
}

TEST(KeyOffsets, AnswersOfTheReference) {
  // From the authors' vectors: key 00 01 ... 0f, input 00 01 ... 0e.
  std::array<uint8_t, 15> input;
  for (size_t i = 0; i < input.size(); ++i) input[i] = static_cast<uint8_t>(i);
  EXPECT_EQ(sip_hash(0x0706050403020100, 0x0f0e0d0c0b0a0908, input), 0xa129ca6149be45e5);
}

}  // namespace
}  // namespace pelton::storage::compaction_test
