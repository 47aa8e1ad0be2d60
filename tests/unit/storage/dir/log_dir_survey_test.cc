#include "storage/dir/log_dir_survey.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/storage/harness.h"

namespace pelton::storage::log_dir_survey_test {
namespace {

class LogDirSurveyTest : public testing::Test {
 public:
  void SetUp() override { ASSERT_TRUE(LogDir::open(io, options)); }
  std::string withheld() { return survey_log_dir(io.fs, options).value().withheld; }

  pelton::test::TempDir temp;
  test::TestIo io;
  LogDirOptions options{temp / "data", 1, ""};
};

TEST_F(LogDirSurveyTest, AFailedListingWithholdsTheDirectory) {
  EXPECT_EQ(withheld(), "");
  io.fs.no_descriptors = true;
  EXPECT_TRUE(withheld().starts_with("cannot list its files"));
}

TEST_F(LogDirSurveyTest, UnreadablePropertiesWithholdTheDirectory) {
  io.fs.unreadable = "meta.properties";
  EXPECT_TRUE(withheld().starts_with("cannot read meta.properties"));
}

TEST_F(LogDirSurveyTest, APartitionThatCannotBeListedMayHoldRecords) {
  const std::string partition = temp / "data/t-0";
  EXPECT_FALSE(holds_records(io.fs, partition));
  ASSERT_TRUE(io.fs.make_directory(partition));
  EXPECT_FALSE(holds_records(io.fs, partition));
  io.fs.no_descriptors = true;
  EXPECT_TRUE(holds_records(io.fs, partition));
}

}  // namespace
}  // namespace pelton::storage::log_dir_survey_test
