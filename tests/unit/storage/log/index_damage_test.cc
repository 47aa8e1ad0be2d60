// Damaged and removed index files change no result and delete no record, and they are rebuilt.
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <map>
#include <string>

#include "storage/compaction/compaction_plan.h"
#include "storage/log/core/log_compaction.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::index_damage_test {
namespace {

namespace fs = std::filesystem;
using test::fetched_offset;
using test::file_of;
using test::Harness;
using test::kFirstTimestamp;
using test::kLogEnd;
using test::logged_by;
using test::read_all;
using test::run_retention;
using test::write_all;

void expect_right_results(Harness& h) {
  ASSERT_EQ(h.load_error, "");
  EXPECT_EQ(h.log->next_offset(), kLogEnd);
  EXPECT_EQ(h.log->log_start_offset(), 0);
  for (int64_t offset = 0; offset < kLogEnd; ++offset) {
    EXPECT_EQ(fetched_offset(h, offset), offset);
    auto by_time = test::offset_for_timestamp(*h.log, kFirstTimestamp + offset, h.log->written_end());
    EXPECT_EQ(by_time.value_or(TimestampOffset{}).offset, offset);
    auto newest = test::max_timestamp(*h.log, h.log->position_of(offset + 1).value_or(LogPosition{}));
    EXPECT_EQ(newest.value_or(TimestampOffset{}).offset, offset);
  }
  EXPECT_EQ(h.observer.unread, 0);
}

std::string flipped(std::string bytes, size_t position, char bits) {
  bytes[position] = static_cast<char>(bytes[position] ^ bits);
  return bytes;
}

std::map<std::string, std::string> damaged_versions(const std::string& good, size_t entry) {
  return {
      {"zero entry", good + std::string(entry, '\0')},
      {"zero padding", good + std::string(entry * 1000, '\0')},
      {"partial entry", good.substr(0, good.size() - 3)},
      {"garbage", std::string(good.size(), '\x5a')},
      {"negative garbage", std::string(good.size(), '\xa5')},
      {"not ascending", good.substr(entry) + good.substr(0, entry)},
      {"last entry slightly wrong", flipped(good, good.size() - entry + 7, 2)},
      {"last entry far beyond the end", flipped(good, good.size() - 3, 0x10)},
      {"first entry slightly wrong", flipped(good, 7, 1)},
  };
}

void expect_repair(Harness& h, const std::string& path, const std::string& damaged, bool retention_first) {
  std::string good = read_all(path);
  write_all(path, damaged);
  std::string log = logged_by([&] {
    h.start();
    ASSERT_EQ(h.load_error, "");
    if (retention_first) run_retention(h, kFirstTimestamp);
    expect_right_results(h);
    run_retention(h, kFirstTimestamp);
  });
  EXPECT_TRUE(log.contains("the indexes of " + path.substr(0, path.rfind('.')))) << log;
  h.stop();
  EXPECT_EQ(read_all(path), good);
  write_all(path, good);
}

TEST(IndexDamage, ChangesNoResultAndIsRepaired) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.stop();
  for (int64_t base : {0, 10, 30}) {
    for (auto [suffix, entry] : {std::pair{".index", size_t{8}}, std::pair{".timeindex", size_t{12}}}) {
      std::string path = file_of(h, base, suffix);
      auto versions = damaged_versions(read_all(path), entry);
      if (entry == 12) {
        versions["empty"] = "";
        versions["first entry only"] = read_all(path).substr(0, entry);
        versions["from another segment"] = read_all(file_of(h, 20, suffix));
      }
      for (const auto& [name, bytes] : versions) {
        SCOPED_TRACE(testing::Message() << path << ": " << name);
        expect_repair(h, path, bytes, true);
        expect_repair(h, path, bytes, false);
      }
    }
  }
}

// The newest record is far from both ends of the segment, and the time index has lost its entry.
void hide_a_new_record(Harness& h) {
  for (int i = 0; i < 3000; ++i) {
    h.append({.value_bytes = 4000, .timestamp = kFirstTimestamp + (i == 1500 ? 100'000 : 0)});
  }
  h.settle();
  h.log->set_config({.segment_bytes = 1000});
  h.append({});
  h.settle();
  h.stop();
  ASSERT_EQ(fs::file_size(file_of(h, 0, ".timeindex")), 24U);
  fs::resize_file(file_of(h, 0, ".timeindex"), 12);
  h.start();
}

TEST(IndexDamage, RetentionConfirmsAPlausibleIndexInBoundedSteps) {
  Harness h({.retention_ms = 60'000});
  hide_a_new_record(h);
  EXPECT_GE(run_retention(h, kFirstTimestamp + 100'000), 3);
  EXPECT_EQ(h.log->log_start_offset(), 0);
  EXPECT_EQ(fs::file_size(file_of(h, 0, ".timeindex")), 24U);
  run_retention(h, kFirstTimestamp + 160'001);
  EXPECT_EQ(h.log->log_start_offset(), 3001);
}

TEST(IndexDamage, AWorkerSavesTheRebuiltIndexesOfTheActiveSegment) {
  Harness h({.index_interval_bytes = 1});
  for (int i = 0; i < 5; ++i) h.append({.timestamp = kFirstTimestamp + i});
  h.settle();
  h.stop();
  const std::string path = file_of(h, 0, ".timeindex");
  const std::string good = read_all(path);
  write_all(path, good.substr(0, 12));
  h.start();
  h.io.holds_tasks = true;
  h.log->look_at_retention(kFirstTimestamp, 5);
  h.turn();
  EXPECT_EQ(fs::file_size(path), 12U);
  h.io.holds_tasks = false;
  h.settle();
  EXPECT_EQ(read_all(path), good);
}

TEST(IndexDamage, CompactionLagIsConfirmedToo) {
  Harness h({.delete_policy = false, .compact_policy = true, .min_compaction_lag_ms = 60'000});
  hide_a_new_record(h);
  EXPECT_FALSE(h.log->compaction().plan(kFirstTimestamp + 100'000, h.log->written_end()).has_value());
  EXPECT_TRUE(h.log->compaction().plan(kFirstTimestamp + 160'001, h.log->written_end()).has_value());
}

TEST(IndexDamage, SegmentsOfThisProcessExpireWithoutBeingRead) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.io.fs.reads = 0;
  run_retention(h, kFirstTimestamp + 100'000);
  EXPECT_EQ(h.log->log_start_offset(), kLogEnd);
  EXPECT_EQ(h.io.fs.reads, 0);
}

TEST(IndexDamage, AReadErrorDoesNotMakeRetentionUseTheFileTime) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.restart();
  fs::last_write_time(file_of(h, 0, ".log"), fs::file_time_type::clock::now() - std::chrono::years(30));
  h.io.fs.unreadable = ".timeindex";
  run_retention(h, kFirstTimestamp);
  EXPECT_EQ(h.log->log_start_offset(), 0);
}

TEST(IndexDamage, AnAppendDoesNotExtendAPaddedIndex) {
  Harness h;
  h.append({.timestamp = kFirstTimestamp + 5});
  h.stop();
  std::string path = file_of(h, 0, ".timeindex");
  std::string good = read_all(path);
  write_all(path, good + std::string(12, '\0'));
  h.start();
  h.append({.timestamp = kFirstTimestamp});
  h.stop();
  EXPECT_EQ(read_all(path), good);
}

TEST(IndexDamage, ATransactionIndexIsComparedWithTheBatches) {
  Harness h;
  for (int64_t producer : {5, 6}) {
    h.append({.producer_id = producer, .producer_epoch = 0, .sequence = 0, .transactional = true});
    h.append_bytes(test::make_marker(producer, 0, proto::ControlType::kAbort, 1), 0, AppendOrigin::kCoordinator);
  }
  h.stop();
  std::string path = file_of(h, 0, ".txnindex");
  std::string good = read_all(path);
  auto expected = *read_transaction_index(h.io.fs, path);
  ASSERT_EQ(expected.size(), 2U);
  for (const std::string& bad : {std::string(), good.substr(0, 34), good.substr(0, 50), good + std::string(34, '\0'),
                                 flipped(good, 9, 1), flipped(good, 34 + 17, 2), flipped(good, 1, 1)}) {
    write_all(path, bad);
    if (bad.empty()) fs::remove(path);
    h.start();
    {
      auto slice = h.log->read(0, 10'000, h.log->written_end(), true);
      EXPECT_EQ(h.log->aborted_transactions(0, *slice), expected);
    }
    h.stop();
    EXPECT_EQ(read_all(path), good);
  }
  EXPECT_EQ(read_all(path + ".unknown-version"), flipped(good, 1, 1));
}

TEST(RemovedFiles, IndexesAreRebuilt) {
  for (bool restart : {false, true}) {
    Harness h(test::ten_batches_per_segment());
    test::fill_four_segments(h);
    if (restart) h.restart();
    auto before = test::partition_contents(h);
    fs::remove(file_of(h, 10, ".index"));
    fs::remove(file_of(h, 20, ".timeindex"));
    expect_right_results(h);
    run_retention(h, kFirstTimestamp);
    EXPECT_EQ(test::partition_contents(h), before);
  }
}

TEST(RemovedFiles, ConsumersAndRetentionPassAMissingSegment) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.restart();
  fs::remove(file_of(h, 0, ".log"));
  fs::remove(file_of(h, 20, ".log"));
  EXPECT_EQ(fetched_offset(h, 3), 10);
  EXPECT_EQ(fetched_offset(h, 25), 30);
  EXPECT_EQ(test::offset_for_timestamp(*h.log, 0, h.log->written_end()).value_or(TimestampOffset{}).offset, 10);
  run_retention(h, kFirstTimestamp);
  EXPECT_EQ(h.log->log_start_offset(), 0) << "the file may still be put back";
  run_retention(h, kFirstTimestamp + 100'000);
  EXPECT_EQ(h.log->log_start_offset(), kLogEnd);
  EXPECT_FALSE(h.log->failed());
  EXPECT_EQ(h.observer.unread, 0);
}

TEST(FutureTimestamp, IsLoggedOncePerSegment) {
  Harness h(test::ten_batches_per_segment());
  h.append({.timestamp = kFirstTimestamp + 3'000'000});
  h.settle();
  // The rate limit is shared with the tests that ran before, which use earlier times.
  h.io.time_ns += 1'000'000'000'000'000'000;
  h.turn();
  EXPECT_TRUE(logged_by([&] { run_retention(h, kFirstTimestamp); }).contains("0.log contains a future timestamp"));
  h.io.time_ns += 10'000'000'000;
  h.turn();
  EXPECT_EQ(logged_by([&] { run_retention(h, kFirstTimestamp); }), "");
}

}  // namespace
}  // namespace pelton::storage::index_damage_test
