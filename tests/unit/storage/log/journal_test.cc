#include "storage/log/write/journal.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/records/crc32c.h"
#include "storage/format/checkpoint.h"
#include "storage/format/journal_reader.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/write/append_queue.h"
#include "storage/segment/descriptor_cache.h"
#include "storage/segment/loss_marker.h"
#include "tests/unit/storage/log/journal_fixture.h"

namespace pelton::storage::test {
namespace {

using ::testing::HasSubstr;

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
    positions.insert(parse(read_all(journal())).control->kept_list.position);
  }
  EXPECT_EQ(positions.size(), 2U) << "the lists alternate between two places";

  std::string torn = read_all(journal());
  const JournalControl newest = *parse(torn).control;
  torn[newest.kept_list.position] ^= 1;
  EXPECT_EQ(parse(torn).control->generation, newest.generation - 1);
  EXPECT_EQ(parse(torn).control->kept.size(), kFailed);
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
  EXPECT_EQ(parse(bytes).entries.size(), 3U);
  EXPECT_FALSE(parse(bytes).damaged);
  bytes[kJournalRingStart + kJournalBlock + 60] ^= 1;
  EXPECT_TRUE(parse(bytes).damaged);
}

TEST_F(JournalTest, AShortenedFileIsDamagedAndOneControlBlockIsEnough) {
  for (int i = 0; i < 2; ++i) commit();
  std::string bytes = read_all(journal());
  const Contents shortened = parse(bytes.substr(0, kJournalRingStart + 808));
  EXPECT_TRUE(shortened.damaged);
  EXPECT_EQ(shortened.entries.size(), 1U);
  bytes[0] ^= 1;
  EXPECT_EQ(parse(bytes).entries.size(), 2U);
  EXPECT_FALSE(parse(bytes).damaged);
}

TEST_F(JournalTest, EntriesWithAValidChecksumAndArbitraryFieldsAreChecked) {
  commit();
  const std::string intact = read_all(journal()).substr(0, kJournalRingStart + kJournalBlock);
  std::mt19937 random(1);
  for (int i = 0; i < 2000; ++i) {
    std::vector<uint8_t> bytes(intact.begin(), intact.end());
    uint8_t* round = bytes.data() + kJournalRingStart;
    const size_t length = load_be<uint32_t>(round + 32);
    round[kJournalRoundHeader + random() % (length - kJournalRoundHeader)] = static_cast<uint8_t>(random());
    store_be(round, proto::crc32c(Bytes(round + 4, length - 4)));
    const Contents contents = parse(as_text(bytes));
    ASSERT_TRUE(contents.damaged || contents.entries.size() == 1);
    for (const auto& [name, entry] : contents.entries) {
      ASSERT_FALSE(name.contains('/'));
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
  write_all(h.partition(kLossReport), "0\n0 2\n");
  write_all(h.partition(kAcceptLossMarker), "");
  ASSERT_TRUE(replay());
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_TRUE(std::filesystem::exists(h.partition("00000000000000000001.journal.cut")));
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, ALossThatExceedsItsReportGivesUpNoJournaledRecords) {
  commit();
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  write_all(h.partition(kLossReport), "0\n1 2\n");
  write_all(h.partition(kAcceptLossMarker), "");
  ASSERT_TRUE(replay());
  const auto entries = live_entries();
  EXPECT_THAT(load().error().text, HasSubstr("larger than the reported one"));
  EXPECT_THAT(load().error().text, HasSubstr("from offset 0 to the end of the log at offset 2"));
  EXPECT_EQ(live_entries(), entries);
  EXPECT_FALSE(std::filesystem::exists(h.partition("00000000000000000001.journal.cut")));
  write_all(h.partition(kAcceptLossMarker), "");
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_TRUE(std::filesystem::exists(h.partition("00000000000000000001.journal.cut")));
}

TEST_F(JournalTest, ARefusalReportsTheRecordsBeforeTheJournalToo) {
  commit();
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  ASSERT_TRUE(replay());
  EXPECT_THAT(load().error().text, HasSubstr("from offset 0 to the end of the log at offset 2"));
  write_all(h.partition(kAcceptLossMarker), "");
  EXPECT_EQ((*load())->next_offset(), 2);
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
  ASSERT_TRUE(accept_any_loss(h.io.fs, h.partition("")));
  ASSERT_TRUE(replay());
  testing::internal::CaptureStderr();
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_THAT(testing::internal::GetCapturedStderr(), HasSubstr("after checking every batch"));
}

TEST_F(JournalTest, AnAcceptanceWithoutAReportGivesUpNoJournaledRecords) {
  commit();
  lose_power();
  std::filesystem::resize_file(segment(), 20);
  write_all(h.partition(kAcceptLossMarker), "");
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

TEST_F(JournalTest, ARollStaysInTheJournalAndItsSegmentIsCreatedAgain) {
  commit({.producer_id = 7, .producer_epoch = 0, .sequence = 0});
  const uint64_t syncs = h.storage->counters.syncs;
  const std::string second = roll();
  const std::string third = roll();
  EXPECT_EQ(h.log->durable_end().offset, 4);
  EXPECT_EQ(h.storage->counters.syncs, syncs);
  const std::string written = read_all(second);
  lose_power();
  std::filesystem::remove(second);
  std::filesystem::resize_file(third, 0);
  for (const auto& entry : std::filesystem::directory_iterator(h.partition(""))) {
    if (entry.path().extension() == kSnapshotSuffix) std::filesystem::resize_file(entry.path(), 3);
  }
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(second), written);
  EXPECT_TRUE(h.io.fs.bulk_synced.contains(h.dir / "data/t-0"));
  h.start();
  EXPECT_EQ(h.log->next_offset(), 4);
  EXPECT_TRUE(h.append({.producer_id = 7, .producer_epoch = 0, .sequence = 0}).duplicate);
}

TEST_F(JournalTest, TheLostFilesOfARollAtTheRecoveryPointAreNoDamage) {
  h.log_dir->note_checkpoints(std::vector<PartitionCheckpoint>{{h.id, 1, 0, 1, h.topic_id}});
  ASSERT_TRUE(h.log_dir->sync_checkpoints());
  roll();
  lose_power();
  for (const auto& entry : std::filesystem::directory_iterator(h.partition(""))) {
    const std::string suffix = entry.path().extension();
    if (suffix == kSnapshotSuffix || suffix == kTimeIndexSuffix) std::filesystem::resize_file(entry.path(), 0);
  }
  ASSERT_TRUE(replay());
  testing::internal::CaptureStderr();
  EXPECT_EQ((*load())->next_offset(), 2);
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
  EXPECT_GT(std::filesystem::file_size(h.partition("00000000000000000000.timeindex")), 0U);
}

TEST_F(JournalTest, ASegmentThatNoLiveEntryBeginsIsNotCreated) {
  const std::string second = roll();
  idle();
  commit();
  lose_power();
  std::filesystem::remove(second);
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(second));
  EXPECT_THAT(load().error().text, HasSubstr("holds offsets 2 to 2"));
}

TEST_F(JournalTest, ABegunSegmentDoesNotHideTheLossOfTheOneBefore) {
  const std::string second = roll();
  lose_power();
  std::filesystem::remove(second);
  std::filesystem::remove(segment());
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(second));
  EXPECT_THAT(load().error().text, HasSubstr("holds offsets 1 to 1"));
}

TEST_F(JournalTest, ABegunSegmentIsNotCreatedInsideRecordsOfAReleaseWithoutJournals) {
  const std::string second = roll();
  lose_power();
  std::filesystem::remove(second);
  h.start();
  commit({.value_bytes = 30, .fill = 'o'});
  h.crash();
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(second));
  EXPECT_TRUE(std::filesystem::exists(h.partition("00000000000000000001.journal.cut")));
}

TEST_F(JournalTest, ANewLogIsRebuiltFromWhateverAPowerLossLeaves) {
  const uint64_t syncs = h.storage->counters.syncs;
  for (int32_t i = 1; i <= 6; ++i) ASSERT_EQ(add_log(i, /*synced=*/false).durable_end().offset, 1);
  EXPECT_EQ(h.storage->counters.syncs, syncs);
  const auto path = [&](int i, const std::string& name) { return h.dir / fmt::format("data/t-{}/{}", i, name); };
  const std::string first = segment_file_name(0, kLogSuffix);
  const std::string written = read_all(path(1, first));
  lose_power();
  std::filesystem::remove_all(path(1, ""));
  std::filesystem::remove(path(2, first));
  std::filesystem::remove(path(3, kPartitionMetadata));
  write_all(path(4, kPartitionMetadata), "");
  write_all(path(4, first), "");
  write_all(path(5, kPartitionMetadata), format_partition_metadata(Uuid{{9}}));
  write_all(path(5, segment_file_name(40, kLogSuffix)), "records of an earlier topic");
  ASSERT_TRUE(replay());
  EXPECT_EQ(journal(), "");
  for (int i = 1; i <= 6; ++i) {
    EXPECT_EQ(read_all(path(i, first)), written) << i;
    EXPECT_EQ(parse_partition_metadata(read_all(path(i, kPartitionMetadata))), h.topic_id) << i;
    EXPECT_TRUE(h.io.fs.bulk_synced.contains(path(i, kPartitionMetadata))) << i;
  }
  EXPECT_TRUE(h.io.fs.bulk_synced.contains(h.dir / "data"));
  EXPECT_FALSE(std::filesystem::exists(path(5, segment_file_name(40, kLogSuffix))));
  const auto is_stray = [](const auto& entry) { return entry.path().string().ends_with("-stray"); };
  EXPECT_EQ(std::ranges::count_if(std::filesystem::directory_iterator(h.dir / "data"), is_stray), 2);
}

TEST_F(JournalTest, ANewLogThatAFullDiskRefusesIsPostponedAndKnownToHaveRecords) {
  add_log(1, /*synced=*/false);
  lose_power();
  std::filesystem::remove_all(h.dir / "data/t-1");
  h.io.fs.full = h.dir / "data/t-1";
  ASSERT_TRUE(replay());
  EXPECT_EQ(live_entries(), 1U);
  // The disk may have refused the replay's marks too.
  std::filesystem::remove(h.dir / "data/.durable-offsets-1");
  ASSERT_TRUE(load());
  EXPECT_EQ(h.log_dir->durable_offset(h.topic_id, 1), 1);
  h.io.fs.full.clear();
  ASSERT_TRUE(replay());
  EXPECT_GT(std::filesystem::file_size(h.dir / "data/t-1/00000000000000000000.log"), 0U);
}

TEST_F(JournalTest, ANewLogWithAnUnreadableFileIsPostponedAlone) {
  add_log(1, /*synced=*/false);
  commit();
  lose_power();
  h.io.fs.unreadable = "t-1/partition.metadata";
  ASSERT_TRUE(replay());
  EXPECT_EQ(live_entries(), 1U);
  h.io.fs.unreadable.clear();
  EXPECT_EQ(replayed->finish(h.io.fs, h.dir / "data/t-1", h.topic_id, /*accept_loss=*/false).value(), 1);
  EXPECT_TRUE(h.io.fs.bulk_synced.contains(h.dir / "data/t-1/partition.metadata"));
}

TEST_F(JournalTest, ATruncationWaitsForTheEntryOfAFailedRoundAfterARelease) {
  commit();
  roll();
  h.log->set_log_start_offset(2);
  for (int i = 0; i < 10 && live_entries() > 0; ++i) {
    h.log->apply_retention(h.io.wall_ms(), 3);
    run();
  }
  ASSERT_EQ(live_entries(), 0U);
  h.io.holds_writes = true;
  h.append({});
  h.turn();
  // The round is on the disk although it fails, and the broken file cannot be removed.
  const TestIo::StartedWrite round = h.io.writes.front();
  ASSERT_TRUE(h.io.fs.pwritev(round.file, round.op->pieces, round.op->count, round.position));
  h.io.end_write(EIO);
  h.io.holds_writes = false;
  const std::string path = journal();
  std::filesystem::rename(path, h.dir / "stuck");
  std::filesystem::create_directory(path);
  h.log->truncate(3);
  h.run_truncation(100);
  EXPECT_TRUE(h.log->truncating());
  std::filesystem::remove(path);
  h.run_truncation();
  EXPECT_EQ(h.log->next_offset(), 3);
}

TEST_F(JournalTest, ANewLogOfADeletedTopicIsNotBroughtBack) {
  add_log(1, /*synced=*/false);
  lose_power();
  std::filesystem::remove_all(h.dir / "data/t-1");
  ASSERT_TRUE(replay(-1, /*topic_exists=*/false));
  EXPECT_FALSE(std::filesystem::exists(h.dir / "data/t-1"));
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, ARemovedReplicaReleasesOnlyItsOwnEntriesAndIsNotBroughtBack) {
  commit();
  add_log(1, /*synced=*/false);
  others.clear();
  EXPECT_FALSE(shards_journal().release_forgotten());
  EXPECT_TRUE(shards_journal().may_rebuild_forgotten());
  run();
  EXPECT_FALSE(shards_journal().may_rebuild_forgotten());
  EXPECT_TRUE(shards_journal().release_forgotten());
  EXPECT_EQ(h.log->synced_end().offset, 1) << "no checkpoint has run";
  EXPECT_EQ(live_entries(), 1U);
  lose_power();
  std::filesystem::remove_all(h.dir / "data/t-1");
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(h.dir / "data/t-1"));
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, RetentionSyncsOnlyItsOwnLogAndItsSegmentsStayDeleted) {
  Log& other = add_log(1);
  append_to(other);
  const std::string second = roll();
  roll();
  h.log->set_log_start_offset(2);
  for (int i = 0; i < 10 && h.log->apply_retention(h.io.wall_ms(), 3) > 0; ++i) run();
  EXPECT_FALSE(std::filesystem::exists(second));
  EXPECT_EQ(other.synced_end().offset, 1);
  EXPECT_EQ(h.log->recovery_point(), 3);
  commit();
  EXPECT_EQ(live_entries(), 2U);
  h.storage->syncs->abandon_journals();
  ASSERT_TRUE(replay());
  EXPECT_FALSE(std::filesystem::exists(second));
  EXPECT_EQ(journal(), "");
}

TEST_F(JournalTest, AReplayDoesNotReadTheSegmentBeforeItsEntries) {
  for (int i = 0; i < 100; ++i) commit({.value_bytes = 20'000});
  idle();
  synced_size = std::filesystem::file_size(segment());
  for (int i = 0; i < 10; ++i) commit();
  const std::string written = read_all(segment());
  lose_power();
  const int reads = h.io.fs.reads;
  ASSERT_TRUE(replay());
  EXPECT_LT(h.io.fs.reads - reads, 25);
  EXPECT_EQ(read_all(segment()), written);
}

TEST_F(JournalTest, TheSearchForDamageBeforeAnEntryStartsAtTheResumePoint) {
  h.config.resume_point_bytes = 100'000;
  h.log->set_config(h.config);
  for (int i = 0; i < 102; ++i) commit({.value_bytes = 20'000});
  idle();
  synced_size = std::filesystem::file_size(segment()) - 100;
  commit();
  lose_power();
  const int reads = h.io.fs.reads;
  ASSERT_TRUE(replay());
  EXPECT_LT(h.io.fs.reads - reads, 40);
  EXPECT_TRUE(replayed->unfinished());
}

TEST_F(JournalTest, APostponedJournalOfTheOldFormatKeepsItsVersion) {
  commit();
  lose_power();
  std::string bytes = read_all(journal());
  EXPECT_EQ(bytes[9], 5);
  JournalControl control = parse(bytes).control.value();
  control.version = 1;
  for (const size_t at : {0UZ, kJournalBlock}) {
    encode_journal_control(control, {reinterpret_cast<uint8_t*>(bytes.data()) + at, kJournalBlock});
  }
  // The header of a round ended with its length.
  bytes.erase(kJournalRingStart + 36, 8).append(8, '\0');
  auto* round = reinterpret_cast<uint8_t*>(bytes.data()) + kJournalRingStart;
  const uint32_t length = load_be<uint32_t>(round + 32) - 8;
  store_be(round + 32, length);
  store_be(round, proto::crc32c(Bytes(round + 4, length - 4)));
  write_all(journal(), bytes);
  std::filesystem::resize_file(segment(), 20);
  ASSERT_TRUE(replay());
  EXPECT_EQ(live_entries(), 1U);
  EXPECT_EQ(read_all(journal())[9], 1);
  EXPECT_EQ(read_all(journal())[kJournalBlock + 9], 1);
}

TEST_F(JournalTest, AnAppendWaitsForTheSpaceThatACheckpointFrees) {
  Log& other = add_log(1);
  keep_in_memory(other);
  ASSERT_NO_FATAL_FAILURE(fill_ring());
  append_to(other);
  pass_ms(100);
  EXPECT_EQ(h.io.started.size(), 1U) << "only the checkpoint syncs";
  h.io.end(0);
  run();
  pass_ms(2);
  EXPECT_EQ(other.durable_end().offset, 2);
  EXPECT_EQ(other.synced_end().offset, 1);
  EXPECT_EQ(h.log->durable_end().offset, h.log->next_offset());
}

TEST_F(JournalTest, AnAppendDoesNotWaitForAStalledCheckpoint) {
  Log& other = add_log(1);
  keep_in_memory(other);
  ASSERT_NO_FATAL_FAILURE(fill_ring());
  append_to(other);
  pass_ms(300);
  ASSERT_EQ(h.io.started.size(), 2U);
  std::swap(h.io.started[0], h.io.started[1]);
  h.io.end(0);
  run();
  EXPECT_EQ(other.synced_end().offset, 2);
}

TEST_F(JournalTest, AnAppendWaitsAtMostOneSecondForACheckpointThatAdvances) {
  for (int32_t i = 1; i <= 20; ++i) add_log(i);
  Log& late = add_log(21);
  keep_in_memory(late);
  for (size_t i = 0; i < 20; ++i) append_to(*others[i]);
  run();
  ASSERT_NO_FATAL_FAILURE(fill_ring());
  append_to(late);
  run();
  for (int ms = 100; ms <= 1000; ms += 100) {
    EXPECT_FALSE(late.syncing()) << ms;
    h.io.end(0);
    run();
    pass_ms(100);
  }
  pass_ms(2);
  EXPECT_TRUE(late.syncing());
}

TEST_F(JournalTest, AnAppendDoesNotWaitBehindKeptEntries) {
  Log& failed = add_log(1);
  append_to(failed);
  run();
  failed.fail({EIO});
  idle();
  keep_in_memory(*h.log);
  for (int i = 0; i < 100; ++i) {
    commit();
    ASSERT_EQ(h.log->durable_end().offset, h.log->next_offset());
  }
  EXPECT_LT(h.storage->counters.journal_writes, 100U);
}

TEST_F(JournalTest, AWaitingAppendIsSyncedWhenTheJournalBreaks) {
  Log& other = add_log(1);
  keep_in_memory(other);
  ASSERT_NO_FATAL_FAILURE(fill_ring());
  append_to(other);
  h.io.holds_writes = true;
  h.io.end(0);
  run();
  while (!h.io.writes.empty()) h.io.end_write(EIO);
  h.io.holds_writes = false;
  h.io.auto_complete = true;
  run();
  pass_ms(2);
  EXPECT_EQ(other.synced_end().offset, 2);
}

TEST(JournalGrowth, ARingThatAFullDiskKeepsSmallIsStillUsed) {
  Harness h;
  h.storage->syncs->use_journals({.max_bytes = 8 << 20});
  h.append({});
  h.settle();
  h.settle();
  h.io.holds_writes = true;
  int refused = 0;
  for (int i = 2; i <= 300; ++i) {
    h.append({});
    for (int turn = 0; turn < 10; ++turn) {
      h.settle();
      while (!h.io.writes.empty()) {
        const bool grows = h.io.writes.front().position >= 256 << 10;
        refused += grows ? 1 : 0;
        h.io.end_write(grows ? ENOSPC : 0);
      }
    }
    ASSERT_EQ(h.log->durable_end().offset, i);
  }
  h.io.holds_writes = false;
  if (h.storage->counters.journal_writes == 0) GTEST_SKIP() << "impossible here: the directory lacks O_DIRECT";
  EXPECT_EQ(refused, 1);
  EXPECT_EQ(h.storage->counters.journal_writes, 299U);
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
