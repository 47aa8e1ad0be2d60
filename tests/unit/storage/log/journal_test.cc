#include "storage/log/write/journal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "proto/records/crc32c.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/write/append_queue.h"
#include "storage/segment/descriptor_cache.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test {
namespace {

using ::testing::HasSubstr;

// The log "t-0" has had its first sync, and the journal is ready.
class JournalTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kSecond = 1'000'000'000;

  void SetUp() override {
    h.storage->syncs->use_journals({.max_bytes = 256 << 10});
    commit();
    const auto probe = h.io.fs.open(h.dir / "data/meta.properties", OpenMode::kDurableWrite);
    if (!probe) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
    h.io.fs.close(*probe);
    ASSERT_NE(journal(), "");
    synced_size = std::filesystem::file_size(segment());
  }
  void TearDown() override {
    h.io.auto_complete = true;
    h.io.holds_writes = false;
    others.clear();
  }

  void commit(const BatchSpec& spec = {}) {
    ASSERT_EQ(h.append(spec).error, proto::ErrorCode::kNone);
    run();
  }
  void run() {
    h.settle();
    h.settle();
  }
  void idle() {
    for (int i = 0; i < 3; ++i) {
      h.io.time_ns += 2 * kSecond;
      run();
    }
  }
  Log& add_log(int32_t partition) {
    others.push_back(*h.log_dir->create_log(*h.storage, h.observer, {"t", partition}, h.topic_id, h.config));
    append_to(*others.back());
    run();
    return *others.back();
  }
  void append_to(Log& log) { log.append(h.batches.emplace_back(make_batch({})), 0, AppendOrigin::kClient, 0); }
  std::string segment() const { return h.partition("00000000000000000000.log"); }
  std::string journal() const {
    for (const auto& entry : std::filesystem::directory_iterator(h.dir / "data")) {
      if (is_journal_file(entry.path().filename().string())) return entry.path();
    }
    return "";
  }
  size_t live_entries() const { return parse_journal(as_bytes(read_all(journal())))->entries.size(); }
  // Cuts the segment of "t-0" back to its first sync.
  void lose_power() {
    h.storage->syncs->abandon_journals();
    others.clear();
    h.lose_power();
    std::filesystem::resize_file(segment(), synced_size);
  }
  Result<void, std::string> replay(int64_t kafka_epoch = -1, bool topic_exists = true) {
    replayed = std::make_shared<JournalReplay>();
    return replayed->replay(h.io.fs, h.dir / "data", {{}, kafka_epoch, [=](Uuid) { return topic_exists; }});
  }
  // Starts like Harness::start(), but with the entries that replay() has postponed.
  Result<std::unique_ptr<Log>, LoadError> load() {
    if (!h.log_dir) {
      h.storage = std::make_unique<ShardStorage>(*h.loop, 100);
      h.log_dir = *LogDir::open(h.io, {.path = h.dir / "data"});
      h.log_dir->unfinished_replay = replayed;
    }
    return h.log_dir->load_log(*h.storage, h.observer, h.id, h.config);
  }

  Harness h;
  std::vector<std::unique_ptr<Log>> others;
  std::shared_ptr<JournalReplay> replayed;
  uint64_t synced_size = 0;
};

TEST_F(JournalTest, OneWriteCommitsManyLogsAndAnIdleJournalIsEmptied) {
  for (int32_t i = 1; i <= 20; ++i) add_log(i);
  const StorageCounters before = h.storage->counters;
  h.io.holds_writes = true;
  for (auto& log : others) append_to(*log);
  h.turn();
  ASSERT_EQ(h.io.writes.size(), 1U);
  EXPECT_EQ(others[0]->durable_end().offset, 1);
  h.io.holds_writes = false;
  run();
  EXPECT_EQ(h.storage->counters.journal_writes, before.journal_writes + 1);
  EXPECT_EQ(h.storage->counters.syncs, before.syncs);
  for (auto& log : others) {
    EXPECT_EQ(log->durable_end().offset, 2);
    EXPECT_EQ(log->recovery_point(), 1);
  }
  EXPECT_EQ(live_entries(), 20U);
  idle();
  EXPECT_EQ(live_entries(), 0U);
  for (auto& log : others) EXPECT_EQ(log->recovery_point(), 2);
}

TEST_F(JournalTest, ReplayRestoresRecordsAndProducerState) {
  for (int32_t i = 0; i < 3; ++i) commit({.producer_id = 7, .producer_epoch = 0, .sequence = i, .transactional = true});
  const std::string written = read_all(segment());
  lose_power();
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), written);
  EXPECT_TRUE(h.io.fs.bulk_synced.contains(segment()));
  EXPECT_EQ(journal(), "");
  h.start();
  EXPECT_EQ(h.log_dir->durable_offset(h.topic_id, 0), 4);
  EXPECT_EQ(h.log->producers().find(7)->transaction_first_offset, 1);
  EXPECT_TRUE(h.append({.producer_id = 7, .producer_epoch = 0, .sequence = 2, .transactional = true}).duplicate);
}

TEST_F(JournalTest, TheRingWrapsAndReplaysOnlyItsLiveEntries) {
  for (int i = 0; i < 300; ++i) commit({.value_bytes = static_cast<size_t>(i % 7) * 2000});
  EXPECT_EQ(h.storage->counters.journal_writes, 300U);
  EXPECT_EQ(std::filesystem::file_size(journal()), 256U << 10);
  commit();
  synced_size = h.log->synced_end().position;
  EXPECT_EQ(live_entries(), h.log->next_offset() - h.log->synced_end().offset);
  EXPECT_GT(live_entries(), 0U);
  const std::string written = read_all(segment());
  lose_power();
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), written);
}

TEST_F(JournalTest, BulkDataIsSyncedDirectlyAndLaterBatchesWaitForThatSync) {
  h.io.auto_complete = false;
  commit({.value_bytes = Journal::kBulkBytes});
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 1);
  h.io.auto_complete = true;
  run();
  EXPECT_EQ(h.log->synced_end().offset, 3);
  EXPECT_EQ(h.storage->counters.journal_writes, 0U);
  commit();
  EXPECT_EQ(h.storage->counters.journal_writes, 1U);
}

TEST_F(JournalTest, UnsyncedBatchesOfAnEarlierFlushModeAreCoveredFirst) {
  LogConfig relaxed = h.config;
  relaxed.flush_messages = kFlushNever;
  h.log->set_config(relaxed);
  commit();
  h.log->set_config(h.config);
  h.io.read_ahead(h.log->read(0, 1000, h.log->written_end(), true)->file, 0, 4096);
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 3);
  EXPECT_EQ(h.log->synced_end().offset, 1);
  const std::string written = read_all(segment());
  lose_power();
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), written);
}

TEST_F(JournalTest, AFailedWriteFallsBackToSyncsAndRemovesTheFile) {
  h.io.holds_writes = true;
  h.append({});
  h.turn();
  h.append({});
  h.turn();
  h.io.end_write(EIO);
  h.io.holds_writes = false;
  run();
  EXPECT_EQ(h.log->synced_end().offset, 3);
  EXPECT_EQ(h.observer.failures, 0);
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, ASlowCheckpointBlocksRetentionButNoAppend) {
  commit();
  h.io.auto_complete = false;
  h.log->set_log_start_offset(2);
  idle();
  ASSERT_EQ(h.io.started.size(), 1U);
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 3);
  LogConfig rolling = h.config;
  rolling.segment_bytes = 100;
  h.log->set_config(rolling);
  commit();
  h.log->set_log_start_offset(3);
  const auto retain = [&] {
    for (int i = 0; i < 5; ++i) {
      h.log->apply_retention(h.io.wall_ms(), 3);
      run();
    }
  };
  retain();
  EXPECT_TRUE(std::filesystem::exists(segment()));
  h.io.auto_complete = true;
  retain();
  EXPECT_FALSE(std::filesystem::exists(segment()));
}

TEST_F(JournalTest, AFailedSegmentSyncKeepsOnlyItsOwnEntries) {
  Log& other = add_log(1);
  commit();
  append_to(other);
  h.io.auto_complete = false;
  idle();
  ASSERT_EQ(h.io.started.size(), 2U);
  h.io.end(-EIO);
  h.io.auto_complete = true;
  // These appends are more than the ring holds.
  for (int i = 0; i < 100; ++i) {
    append_to(other);
    run();
    ASSERT_EQ(other.durable_end().offset, i + 3);
  }
  h.storage->syncs->close_journals();
  run();
  EXPECT_TRUE(h.log->failed());
  EXPECT_TRUE(h.storage->syncs->idle());
  EXPECT_EQ(live_entries(), 1U);
  const std::string written = read_all(segment());
  lose_power();
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), written);
}

TEST_F(JournalTest, AnyNumberOfFailedLogsKeepsOnlyItsOwnEntries) {
  constexpr int32_t kFailed = 300;
  h.storage->descriptors->set_limit(2 * size_t{kFailed});
  for (int32_t i = 1; i <= kFailed; ++i) add_log(i);
  for (auto& log : others) append_to(*log);
  run();
  for (auto& log : others) log->fail({EIO});
  std::set<uint64_t> positions;
  for (int checkpoint = 0; checkpoint < 4; ++checkpoint) {
    commit();
    ASSERT_EQ(live_entries(), kFailed + 1);
    idle();
    ASSERT_EQ(live_entries(), kFailed);
    positions.insert(parse_journal(as_bytes(read_all(journal())))->control->kept_list.position);
  }
  EXPECT_EQ(positions.size(), 2U) << "the lists alternate between two places";

  std::string torn = read_all(journal());
  const JournalControl newest = *parse_journal(as_bytes(torn))->control;
  torn[newest.kept_list.position] ^= 1;
  EXPECT_EQ(parse_journal(as_bytes(torn))->control->generation, newest.generation - 1);
  EXPECT_EQ(parse_journal(as_bytes(torn))->control->kept.size(), kFailed);
}

TEST_F(JournalTest, AnyNumberOfPartitionsCanBePostponed) {
  constexpr int32_t kPostponed = 252;
  h.storage->descriptors->set_limit(2 * size_t{kPostponed});
  for (int32_t i = 1; i <= kPostponed; ++i) add_log(i);
  for (auto& log : others) append_to(*log);
  commit();
  lose_power();
  const auto directory = [&](int32_t i) { return h.dir / ("data/t-" + std::to_string(i)); };
  for (int32_t i = 1; i <= kPostponed; ++i) std::filesystem::rename(directory(i), directory(i) + ".away");
  const uint64_t size = std::filesystem::file_size(journal());
  for (int start = 0; start < 3; ++start) {
    ASSERT_TRUE(replay());
    EXPECT_EQ(live_entries(), kPostponed);
  }
  EXPECT_EQ(std::filesystem::file_size(journal()), size) << "the list needs no free space";
  EXPECT_EQ((*load())->next_offset(), 2);
  for (int32_t i = 1; i <= 3; ++i) {
    std::filesystem::rename(directory(i) + ".away", directory(i));
    EXPECT_EQ(replayed->finish(h.io.fs, directory(i), h.topic_id, /*accept_loss=*/false).value(), 2);
    EXPECT_EQ(live_entries(), kPostponed - i);
  }
}

TEST_F(JournalTest, CheckpointsAndCongestedSyncsWriteTheirMarksInTheBackground) {
  const auto mark = [&] { return DurableMarks::read(h.io.fs, h.dir / "data/.durable-offsets-0")->front().offset; };
  commit();
  h.io.holds_writes = true;
  idle();
  EXPECT_EQ(h.log->synced_end().offset, 2);
  EXPECT_EQ(mark(), 1);
  // This direct sync overtakes the background write.
  commit({.value_bytes = Journal::kBulkBytes});
  EXPECT_EQ(mark(), 3);
  h.storage->appends->workers().expect_congestion();
  commit({.value_bytes = Journal::kBulkBytes});
  EXPECT_EQ(h.log->synced_end().offset, 4);
  EXPECT_EQ(mark(), 3);
  h.io.holds_writes = false;
  run();
  EXPECT_EQ(mark(), 4);
}

TEST_F(JournalTest, AShutdownSyncsTheSegmentsAndRemovesTheFile) {
  commit();
  h.storage->syncs->close_journals();
  run();
  EXPECT_EQ(h.log->synced_end().offset, 2);
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, ATornRoundIsIgnoredAndAGapIsKeptAsEvidence) {
  for (int i = 0; i < 4; ++i) commit();
  std::string bytes = read_all(journal());
  bytes[kJournalRingStart + 3 * kJournalBlock + 60] ^= 1;
  EXPECT_EQ(parse_journal(as_bytes(bytes))->entries.size(), 3U);
  EXPECT_FALSE(parse_journal(as_bytes(bytes))->damaged);
  bytes[kJournalRingStart + kJournalBlock + 60] ^= 1;
  EXPECT_TRUE(parse_journal(as_bytes(bytes))->damaged);
}

TEST_F(JournalTest, AShortenedFileIsDamagedAndOneControlBlockIsEnough) {
  for (int i = 0; i < 2; ++i) commit();
  std::string bytes = read_all(journal());
  const JournalContents shortened = *parse_journal(as_bytes(bytes).first(kJournalRingStart + 808));
  EXPECT_TRUE(shortened.damaged);
  EXPECT_EQ(shortened.entries.size(), 1U);
  bytes[0] ^= 1;
  EXPECT_EQ(parse_journal(as_bytes(bytes))->entries.size(), 2U);
  EXPECT_FALSE(parse_journal(as_bytes(bytes))->damaged);
}

TEST_F(JournalTest, EntriesWithAValidChecksumAndArbitraryFieldsAreChecked) {
  commit();
  const std::string intact = read_all(journal()).substr(0, kJournalRingStart + kJournalBlock);
  std::mt19937 random(1);
  for (int i = 0; i < 2000; ++i) {
    std::vector<uint8_t> bytes(intact.begin(), intact.end());
    uint8_t* round = bytes.data() + kJournalRingStart;
    const size_t length = load_be<uint32_t>(round + kJournalRoundHeader - 4);
    round[kJournalRoundHeader + random() % (length - kJournalRoundHeader)] = static_cast<uint8_t>(random());
    store_be(round, proto::crc32c(Bytes(round + 4, length - 4)));
    const JournalContents contents = *parse_journal(bytes);
    ASSERT_TRUE(contents.damaged || contents.entries.size() == 1);
    for (const JournalEntry& entry : contents.entries) {
      ASSERT_FALSE(entry.target.directory_name.contains('/'));
      ASSERT_LT(entry.base_offset, entry.next_offset);
    }
  }
}

TEST_F(JournalTest, ARecreatedTopicGetsNoEntryOfTheDeletedOne) {
  commit();
  lose_power();
  write_all(h.partition(kPartitionMetadata), format_partition_metadata(Uuid{{9}}));
  ASSERT_TRUE(replay(-1, /*topic_exists=*/false));
  EXPECT_EQ(std::filesystem::file_size(segment()), synced_size);
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, EntriesThatCouldNotBeWrittenStayEvenIfTheTopicIsUnknown) {
  commit();
  lose_power();
  const std::string path = segment();
  std::filesystem::rename(path, path + ".away");
  std::filesystem::create_directory(path);
  ASSERT_TRUE(replay(-1, /*topic_exists=*/false));
  EXPECT_NE(journal(), "");
  std::filesystem::remove(path);
  std::filesystem::rename(path + ".away", path);
  ASSERT_TRUE(replay());
  EXPECT_GT(std::filesystem::file_size(path), synced_size);
}

TEST_F(JournalTest, NothingIsReplayedAfterApacheKafkaHasRun) {
  commit();
  lose_power();
  const std::string path = journal();
  ASSERT_TRUE(replay(/*kafka_epoch=*/12));
  EXPECT_EQ(std::filesystem::file_size(segment()), synced_size);
  EXPECT_EQ(journal(), "");
  EXPECT_TRUE(std::filesystem::exists(path + kUnreplayedSuffix));
}

TEST_F(JournalTest, RecordsOfAReleaseWithoutJournalsAreNotOverwritten) {
  commit();
  commit();
  lose_power();
  h.start();
  commit({.value_bytes = 30, .fill = 'o'});
  h.crash();
  const std::string written = read_all(segment());
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), written);
  EXPECT_EQ(std::filesystem::file_size(h.partition("00000000000000000001.journal.cut")), 2 * synced_size);
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, EntriesOfAnUnloadablePartitionSurviveUntilItsFilesAreBack) {
  append_to(add_log(1));
  commit();
  const std::string written = read_all(segment());
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(replay());
    EXPECT_EQ(live_entries(), 1U);
  }
  EXPECT_THAT(load().error().text, HasSubstr("holds offsets 1 to 1"));
  write_all(segment(), written.substr(0, synced_size));
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_EQ(read_all(segment()), written);
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, AnAcceptedLossReusesNoJournaledOffset) {
  commit();
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  write_all(h.partition(kAcceptLossMarker), "");
  ASSERT_TRUE(replay());
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_TRUE(std::filesystem::exists(h.partition("00000000000000000001.journal.cut")));
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, RestoredRecordsOutdateAnAcceptedLoss) {
  commit();
  lose_power();
  const std::string marker = h.partition(kAcceptLossMarker);
  write_all(marker, "");
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(marker));
  EXPECT_EQ((*load())->next_offset(), 2);
}

TEST_F(JournalTest, RewritingEqualRecordsDoesNotOutdateAnAcceptedLoss) {
  commit();
  const std::string written = read_all(segment());
  lose_power();
  write_all(segment(), written);
  const std::string marker = h.partition(kAcceptLossMarker);
  const auto hour_ago = std::filesystem::last_write_time(segment()) - std::chrono::hours(1);
  write_all(marker, "");
  for (const std::string& path : {segment(), marker}) std::filesystem::last_write_time(path, hour_ago);
  ASSERT_TRUE(replay());
  ASSERT_GT(std::filesystem::last_write_time(segment()), hour_ago);
  testing::internal::CaptureStderr();
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("after checking every batch"));
}

TEST_F(JournalTest, AnOutdatedAcceptanceGivesUpNoJournaledRecords) {
  commit();
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  const std::string marker = h.partition(kAcceptLossMarker);
  write_all(marker, "");
  std::filesystem::last_write_time(marker, std::filesystem::last_write_time(segment()) - std::chrono::hours(1));
  ASSERT_TRUE(replay());
  EXPECT_THAT(load().error().text, HasSubstr("holds offsets 1 to 1"));
  EXPECT_EQ(live_entries(), 1U);
}

TEST_F(JournalTest, AFailedSyncOrAFullDiskDuringReplayKeepsTheJournal) {
  commit();
  lose_power();
  h.io.fs.sync_error = EIO;
  EXPECT_FALSE(replay());
  EXPECT_EQ(live_entries(), 1U);
  h.io.fs.sync_error = 0;
  h.io.fs.full = segment();
  ASSERT_TRUE(replay());
  EXPECT_EQ(load().error().cause.code, ENOSPC);
  h.io.fs.full.clear();
  EXPECT_EQ((*load())->next_offset(), 2);
}

TEST(JournalCreation, LogsAreSyncedDirectlyOnAFullDisk) {
  Harness h;
  h.storage->syncs->use_journals({.max_bytes = 256 << 10});
  h.io.fs.full = h.dir / "data/.journal";
  for (int i = 1; i <= 3; ++i) {
    h.append({});
    h.settle();
    EXPECT_EQ(h.log->synced_end().offset, i);
  }
  EXPECT_EQ(h.io.fs.refused, 1);
}

}  // namespace
}  // namespace pelton::storage::test
