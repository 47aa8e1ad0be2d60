// Replays journals that the test has written itself, so that it decides their size and layout.
#include "storage/journal/journal_replay.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "storage/format/checkpoint.h"
#include "storage/format/journal_reader.h"
#include "storage/format/own_files.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::journal_replay_test {
namespace {

using test::read_all;
using test::write_all;

constexpr Uuid kTopic{{1}};
constexpr Uuid kJournalId{{2}};

// A log directory with one journal, whose entries continue the first segments of the topic "t".
struct Directory {
  struct End {
    int64_t offset = 0;
    uint32_t position = 0;
  };

  Directory() {
    std::array<uint8_t, kJournalBlock> block{};
    encode_journal_control({.id = kJournalId}, block);
    file << as_text(block) << as_text(block) << std::flush;
  }

  [[nodiscard]] std::string partition(int index) const { return root / fmt::format("t-{}", index); }
  [[nodiscard]] std::string segment(int index) const { return partition(index) + "/00000000000000000000.log"; }
  void create(int index, const std::string& records = "") const {
    std::filesystem::create_directory(partition(index));
    write_all(partition(index) + "/" + kPartitionMetadata, format_partition_metadata(kTopic));
    write_all(segment(index), records);
  }
  // Returns the partition's next batch, without an entry.
  std::string next_batch(int index, size_t value_bytes) {
    std::vector<uint8_t> batch = test::make_batch({.value_bytes = value_bytes});
    store_be(batch.data(), ends[index].offset++);
    ends[index].position += static_cast<uint32_t>(batch.size());
    return std::string(as_text(batch));
  }
  std::string add_entry(int index, size_t value_bytes = 10, JournalBegins begins = JournalBegins::kNothing) {
    const std::string name = fmt::format("t-{}", index);
    const JournalTarget target{
        .topic_id = kTopic, .directory_name = name, .position = ends[index].position, .begins = begins};
    const std::string batch = next_batch(index, value_bytes);
    if (round.size() + batch.size() > kMaxJournalRoundBytes / 2) end_round();
    const size_t at = round.size();
    round.resize(at + journal_entry_header_size(name) + batch.size());
    std::ranges::copy(batch, encode_journal_entry_header(target, static_cast<uint32_t>(batch.size()), &round[at]));
    return batch;
  }
  void end_round() {
    const size_t length = round.size();
    round.resize(padded_round_size(length));
    seal_journal_round({kJournalId, sequence, static_cast<uint32_t>(length), sequence}, round.data());
    ++sequence;
    file << as_text(round) << std::flush;
    round.resize(kJournalRoundHeader);
  }
  Result<void, std::string> replay() {
    if (round.size() > kJournalRoundHeader) end_round();
    return replayed.replay(files, root.path(), {.topic_exists = [](Uuid) { return true; }});
  }
  Result<int64_t, JournalReplay::Fault> finish(int index) {
    return replayed.finish(files, partition(index), kTopic, /*accept_loss=*/false);
  }
  size_t live_entries() {
    size_t count = 0;
    EXPECT_TRUE(JournalReader::open(files, journal)->for_each_entry([&](const JournalEntry&) { ++count; }));
    return count;
  }

  pelton::test::TempDir root;
  test::FaultyFiles files;
  std::string journal = root / journal_file_name(1);
  std::ofstream file{journal, std::ios::binary};
  std::vector<uint8_t> round = std::vector<uint8_t>(kJournalRoundHeader);
  uint64_t sequence = 0;
  std::map<int, End> ends;
  JournalReplay replayed;
};

int calls_of_replay(int partitions) {
  constexpr int kEntries = 14;
  Directory directory;
  for (int index = 0; index < partitions; ++index) directory.create(index);
  for (int entry = 0; entry < kEntries * partitions; ++entry) directory.add_entry(entry % partitions, 7000);
  EXPECT_TRUE(directory.replay());
  EXPECT_EQ(std::filesystem::file_size(directory.segment(partitions - 1)), directory.ends[0].position);
  EXPECT_EQ(directory.files.log_writes.size(), partitions);
  return directory.files.calls;
}

TEST(JournalReplay, TheCallsFollowThePartitionsPlusTheBytes) {
  EXPECT_LE(calls_of_replay(500), 10 * calls_of_replay(50));
}

// The partitions 1 to 300 have no directory, so they are postponed. The newest round is the last block of the file.
constexpr int kPostponed = 300;
std::string fill_disk(Directory& directory, size_t free_blocks) {
  for (int index = 1; index <= kPostponed; ++index) directory.add_entry(index);
  directory.end_round();
  directory.file << std::string(free_blocks * kJournalBlock, '\0');
  const std::string records = directory.add_entry(0);
  directory.create(0, records);
  directory.files.no_growth = true;
  return records;
}

TEST(JournalReplay, TheKeptListOfAWrappedRingNeedsNoSpace) {
  Directory directory;
  fill_disk(directory, 4);
  ASSERT_TRUE(directory.replay());
  EXPECT_EQ(directory.live_entries(), kPostponed);
  for (int index = 1; index <= 3; ++index) {
    directory.create(index, std::string(directory.ends[index].position, '\0'));
    EXPECT_EQ(directory.finish(index).value_or(-1), 1);
    EXPECT_EQ(directory.live_entries(), kPostponed - index);
  }
}

TEST(JournalReplay, WithoutRoomForTheKeptListNoPartitionLoadsBeforeItsEntriesAreReleased) {
  Directory directory;
  const std::string records = fill_disk(directory, 0);
  ASSERT_TRUE(directory.replay());
  EXPECT_EQ(directory.live_entries(), kPostponed + 1);
  EXPECT_EQ(directory.finish(0).error().cause.code, ENOSPC);
  EXPECT_TRUE(directory.replayed.discard(directory.files, [](Uuid, const std::string&) { return false; }));
  directory.files.no_growth = false;
  EXPECT_EQ(directory.finish(0).value_or(-1), 1);
  EXPECT_EQ(read_all(directory.segment(0)), records);
  EXPECT_EQ(directory.live_entries(), kPostponed);
}

TEST(JournalReplay, APostponedEntryThatIsDamagedLaterIsNotWritten) {
  Directory directory;
  directory.add_entry(0);
  ASSERT_TRUE(directory.replay());
  std::string bytes = read_all(directory.journal);
  bytes[bytes.find("vvvv")] ^= 1;
  write_all(directory.journal, bytes);
  directory.create(0);
  EXPECT_FALSE(directory.finish(0));
  EXPECT_EQ(read_all(directory.segment(0)), "");
}

TEST(JournalReplay, AFileOfTheWrongTypeInThePlaceOfABegunLogIsSetAside) {
  Directory directory;
  const std::string records = directory.add_entry(0, 10, JournalBegins::kLog);
  directory.add_entry(1, 10, JournalBegins::kLog);
  write_all(directory.partition(0), "from e2fsck");
  std::filesystem::create_directories(directory.partition(1) + "/" + kPartitionMetadata);
  ASSERT_TRUE(directory.replay());
  ASSERT_FALSE(directory.replayed.unfinished());
  for (const int index : {0, 1}) EXPECT_EQ(read_all(directory.segment(index)), records);
  const auto is_kept = [](const auto& entry) {
    return entry.is_regular_file() && read_all(entry.path()) == "from e2fsck";
  };
  EXPECT_EQ(std::ranges::count_if(std::filesystem::directory_iterator(directory.root.path()), is_kept), 1);
}

TEST(JournalReplay, AnEmptiedDirectoryGetsNoLogButItsEntriesReachAMovedOne) {
  Directory directory;
  const Directory other;
  const std::string records = directory.add_entry(0, 10, JournalBegins::kLog);
  directory.add_entry(1, 10, JournalBegins::kLog);
  directory.end_round();
  other.create(0);
  const JournalReplay::Context context{
      .log_directories = {other.root.path()}, .topic_exists = [](Uuid) { return true; }, .emptied = true};
  ASSERT_TRUE(directory.replayed.replay(directory.files, directory.root.path(), context));
  EXPECT_EQ(read_all(other.segment(0)), records);
  EXPECT_FALSE(std::filesystem::exists(directory.partition(1)));
  EXPECT_EQ(directory.live_entries(), 1U);
  const auto marks = directory.replayed.marks(directory.root.path());
  EXPECT_EQ(std::ranges::count(marks, 1, &DurableMark::offset), 2) << "neither partition passes for an empty one";
}

// Returns 3 MiB of batches. The journal has all but the first, which ends at a block boundary.
std::string journal_many_batches(Directory& directory) {
  const size_t overhead = test::make_batch({.value_bytes = 4000}).size() - 4000;
  std::string records = directory.next_batch(0, kJournalBlock - overhead);
  for (int i = 0; i < 300; ++i) records += directory.add_entry(0, 10'000);
  return records;
}

TEST(JournalReplay, UnreadableBytesAreWrittenOver) {
  Directory directory;
  const std::string records = journal_many_batches(directory);
  directory.create(0, records.substr(0, kJournalBlock) + std::string(records.size() - kJournalBlock, '?'));
  for (size_t at = kJournalBlock; at < records.size(); at += kJournalBlock) directory.files.bad_blocks.insert(at);
  ASSERT_TRUE(directory.replay());
  EXPECT_FALSE(directory.replayed.unfinished());
  EXPECT_TRUE(directory.files.bad_blocks.empty());
  EXPECT_TRUE(read_all(directory.segment(0)) == records);
  EXPECT_LE(directory.files.unread, 12) << "a failing read can take seconds";
}

TEST(JournalReplay, UnreadableBytesBeforeTheEntriesAreLeftToRecovery) {
  Directory directory;
  const std::string records = journal_many_batches(directory);
  directory.create(0, records.substr(0, kJournalBlock));
  directory.files.bad_blocks = {0};
  ASSERT_TRUE(directory.replay());
  EXPECT_FALSE(directory.replayed.unfinished());
  EXPECT_TRUE(read_all(directory.segment(0)) == records);
}

TEST(JournalReplay, UnreadableBytesThatNoEntryCoversStay) {
  Directory directory;
  std::string records = directory.add_entry(0, 10'000);
  records += directory.next_batch(0, 10);
  directory.create(0, records);
  directory.files.bad_blocks = {2 * kJournalBlock};
  ASSERT_TRUE(directory.replay());
  EXPECT_EQ(directory.finish(0).error().cause.code, ENODATA) << "a replica is refilled";
  directory.files.bad_blocks.clear();
  EXPECT_EQ(directory.finish(0).value_or(-1), 1);
  EXPECT_TRUE(read_all(directory.segment(0)) == records);
}

TEST(JournalReplay, OnlyTheEntriesFromAnotherBatchOnAreGivenUp) {
  Directory directory;
  std::string records = directory.add_entry(0);
  records += as_text(test::make_batch({.fill = 'o'}));
  std::string replaced;
  for (int i = 0; i < 300; ++i) replaced += directory.add_entry(0, 10'000);
  directory.create(0, records);
  ASSERT_TRUE(directory.replay());
  EXPECT_EQ(read_all(directory.segment(0)), records);
  EXPECT_TRUE(read_all(directory.partition(0) + "/00000000000000000001.journal.cut") == replaced);
}

}  // namespace
}  // namespace pelton::storage::journal_replay_test
