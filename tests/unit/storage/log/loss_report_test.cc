// An accepted loss removes no more than a refusal has reported.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "storage/format/own_files.h"
#include "storage/log/core/log_findings.h"
#include "storage/segment/loss_marker.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::loss_report_test {
namespace {

namespace fs = std::filesystem;
using test::file_of;
using test::partition_contents;
using test::read_all;
using test::write_all;
using testing::HasSubstr;

constexpr const char* kLarger = "larger than the reported one";

std::string offer(int64_t first, int64_t end) {
  return "from offset " + std::to_string(first) + " to the end of the log at offset " + std::to_string(end);
}

// A log of 200 records, with 10 in each segment.
struct DamagedLog : test::Harness {
  DamagedLog() : Harness(test::ten_batches_per_segment()) { write(200); }

  void write(int records) {
    for (int i = 0; i < records; ++i) append({.value_bytes = 100});
    settle();
  }
  [[nodiscard]] std::string segment_of(int64_t offset) const { return file_of(*this, offset / 10 * 10, ".log"); }
  [[nodiscard]] size_t position_of(int64_t offset) const {
    return static_cast<size_t>(offset % 10 * config.segment_bytes / 10);
  }
  // A load after a clean shutdown does not notice this. A second call undoes it.
  void flip_record(int64_t offset) const {
    std::string bytes = read_all(segment_of(offset));
    bytes[position_of(offset) + 70] ^= 1;
    write_all(segment_of(offset), bytes);
  }
  void tear_record(int64_t offset) const { fs::resize_file(segment_of(offset), position_of(offset) + 70); }
  void accept() const { write_all(marker(), ""); }
  [[nodiscard]] std::string marker() const { return partition(kAcceptLossMarker); }
  // Starts after a kill, and returns the refusal.
  std::string start_again() {
    crash();
    start();
    return load_error;
  }
  std::string load_again() {
    const auto loaded = log_dir->load_log(*storage, observer, id, config);
    return loaded ? "" : loaded.error().text;
  }
  // Returns how many records the log has from offset 0 on, before the first one that is missing.
  int64_t kept_records() {
    int64_t offset = 0;
    // A fetch would refuse a damaged batch that the log has kept.
    const auto is_stored = [&] {
      const auto found = log->reader().find_batch(offset);
      return found && found->segment != nullptr && found->place.base_offset == offset;
    };
    while (offset < log->next_offset() && is_stored()) ++offset;
    return offset;
  }
  void refuse_198(bool with_unnoticed_damage) {
    stop();
    if (with_unnoticed_damage) flip_record(5);
    tear_record(198);
    EXPECT_THAT(start_again(), HasSubstr(offer(198, 200)));
  }
};

TEST(LossReport, TheReportedLossIsAccepted) {
  DamagedLog h;
  h.refuse_198(false);
  h.accept();
  ASSERT_EQ(h.start_again(), "");
  EXPECT_EQ(h.kept_records(), 198);
  EXPECT_EQ(h.log->next_offset(), 200);
  EXPECT_FALSE(fs::exists(h.marker()));
  EXPECT_FALSE(fs::exists(h.partition(kLossReport)));
}

TEST(LossReport, EarlierDamageNeedsASecondAcceptance) {
  for (const bool replicated : {false, true}) {
    DamagedLog h;
    h.config.replicated = replicated;
    h.refuse_198(true);
    const auto before = partition_contents(h);
    h.accept();
    h.io.fs.synced_directories.clear();
    const std::string refusal = h.start_again();
    EXPECT_THAT(refusal, testing::AllOf(HasSubstr(kLarger), HasSubstr(offer(5, 200)), HasSubstr("log repair")));
    EXPECT_THAT(h.io.fs.synced_directories, testing::Contains(fs::path(h.marker()).parent_path().string()));
    // A restart accepts nothing, and does not return to the smaller offer.
    const std::string repeated = h.start_again();
    EXPECT_THAT(repeated, HasSubstr(offer(5, 200)));
    EXPECT_LT(repeated.find("from offset 5"), repeated.find("from offset 198"));
    EXPECT_TRUE(partition_contents(h) == before);
    h.accept();
    ASSERT_EQ(h.start_again(), "");
    EXPECT_EQ(h.kept_records(), 5);
  }
}

TEST(LossReport, NamesTheRecordsAboveTheDurableOffsetToo) {
  DamagedLog h;
  h.save_checkpoints();
  h.write(5);
  h.lose_power();
  fs::remove(file_of(h, 0, ".index"));
  h.flip_record(5);
  EXPECT_THAT(h.start_again(), HasSubstr(offer(5, 205)));
  h.accept();
  ASSERT_EQ(h.start_again(), "");
  EXPECT_EQ(h.kept_records(), 5);
}

TEST(LossReport, AMarkerWithoutAReportCutsNothing) {
  DamagedLog h;
  h.stop();
  h.flip_record(5);
  const auto before = partition_contents(h);
  h.accept();
  EXPECT_THAT(test::logged_by([&] { h.start(); }), HasSubstr("without accepting a loss"));
  EXPECT_EQ(h.kept_records(), 200);
  h.stop();
  h.tear_record(198);
  h.accept();
  EXPECT_THAT(h.start_again(), HasSubstr(offer(198, 200)));
  EXPECT_FALSE(fs::exists(h.marker()));
  EXPECT_EQ(partition_contents(h).size(), before.size());
}

TEST(LossReport, AnUncleanElectionAcceptsMoreThanTheReport) {
  DamagedLog h;
  h.config.replicated = true;
  h.refuse_198(true);
  ASSERT_TRUE(accept_any_loss(h.io.fs, fs::path(h.marker()).parent_path()));
  ASSERT_EQ(h.start_again(), "");
  EXPECT_EQ(h.kept_records(), 5);
  EXPECT_TRUE(h.log->findings().adopted());
}

TEST(LossReport, AMarkerWithoutAReportAdoptsNoCopy) {
  DamagedLog h;
  h.config.replicated = true;
  h.accept();
  ASSERT_EQ(h.start_again(), "");
  EXPECT_FALSE(h.log->findings().adopted());
}

TEST(LossReport, AReportDoesNotCoverLaterRecords) {
  DamagedLog h;
  h.refuse_198(false);
  const std::string report = read_all(h.partition(kLossReport));
  DamagedLog longer;
  longer.write(50);
  longer.stop();
  longer.flip_record(198);
  write_all(longer.partition(kLossReport), report);
  const auto before = partition_contents(longer);
  longer.accept();
  EXPECT_THAT(longer.start_again(), testing::AllOf(HasSubstr(kLarger), HasSubstr(offer(198, 250))));
  EXPECT_TRUE(partition_contents(longer) == before);
}

TEST(LossReport, GoesWhenTheFilesAreBack) {
  DamagedLog h;
  const std::string intact = read_all(h.segment_of(198));
  h.refuse_198(false);
  write_all(h.segment_of(198), intact);
  ASSERT_EQ(h.start_again(), "");
  EXPECT_FALSE(fs::exists(h.partition(kLossReport)));
}

TEST(LossReport, ADamagedReportAcceptsNothing) {
  for (const std::string& text : {std::string(), std::string("0\n0 20"), std::string("1\n0 200\n"),
                                  std::string("0\n 200\n"), std::string(100, '0')}) {
    DamagedLog h;
    h.refuse_198(false);
    write_all(h.partition(kLossReport), text);
    h.accept();
    EXPECT_THAT(h.start_again(), testing::AllOf(HasSubstr(offer(198, 200)), HasSubstr("is unusable"))) << text;
    h.accept();
    ASSERT_EQ(h.start_again(), "") << text;
    EXPECT_EQ(h.kept_records(), 198);
  }
}

TEST(LossReport, AnAcceptanceOutlastsACrashAtEveryWrite) {
  for (int writes = 0, interrupted = 1; interrupted > 0; ++writes) {
    DamagedLog h;
    h.stop();
    fs::remove(file_of(h, 100, ".index"));
    h.flip_record(105);
    EXPECT_THAT(h.start_again(), HasSubstr(offer(105, 200)));
    h.accept();
    h.io.fs.room = writes;
    h.load_again();
    interrupted = h.io.fs.refused;
    h.io.fs.room.reset();
    ASSERT_EQ(h.start_again(), "") << writes;
    EXPECT_EQ(h.kept_records(), 105) << writes;
    EXPECT_EQ(h.log->next_offset(), 200) << writes;
  }
}

TEST(LossReport, ACrashDuringTheSecondRefusalAcceptsNothing) {
  for (int writes = 0, interrupted = 1; interrupted > 0; ++writes) {
    DamagedLog h;
    h.refuse_198(true);
    const auto before = partition_contents(h);
    h.accept();
    h.io.fs.room = writes;
    EXPECT_THAT(h.load_again(), HasSubstr(offer(5, 200))) << writes;
    interrupted = h.io.fs.refused;
    h.io.fs.room.reset();
    EXPECT_NE(h.start_again(), "") << writes;
    EXPECT_TRUE(partition_contents(h) == before) << writes;
  }
}

TEST(LossReport, AFullDiskLeavesAWayOut) {
  DamagedLog h;
  // Only empty files can be created.
  h.io.fs.full = h.partition(kLossReport) + ".tmp";
  h.refuse_198(true);
  h.accept();
  EXPECT_THAT(h.start_again(), testing::AllOf(HasSubstr(kLarger), HasSubstr(offer(5, 200))));
  h.accept();
  ASSERT_EQ(h.start_again(), "");
  EXPECT_EQ(h.kept_records(), 5);
  for (const auto& [name, bytes] : partition_contents(h)) EXPECT_FALSE(name.starts_with(kLossReport)) << name;
}

TEST(LossReport, AReportThatCannotBeStoredAcceptsNothing) {
  DamagedLog h;
  h.io.fs.full = h.partition(kLossReport);
  h.refuse_198(true);
  const auto before = partition_contents(h);
  h.accept();
  EXPECT_THAT(h.start_again(), testing::AllOf(HasSubstr(offer(198, 200)), HasSubstr("cannot be stored")));
  EXPECT_TRUE(partition_contents(h) == before);
}

}  // namespace
}  // namespace pelton::storage::loss_report_test
