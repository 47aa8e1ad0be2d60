// The files of old copies: their deletion after a failure, and the space that the kept ones take.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "storage/dir/kept_file_scan.h"
#include "storage/dir/old_copies.h"
#include "storage/file/lookup_files.h"
#include "storage/format/log_dir_names.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::kept_files_test {
namespace {

namespace fs = std::filesystem;

class KeptFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    fs::create_directory(copy_);
    test::write_all(copy_ + "/00000000000000000000.log", "records");
    test::write_all(copy_ + "/00000000000000000000.log.damaged.cut", "only copy");
    h_.storage->deletions->on_blocked = [this](const std::string& directory, SysError error) {
      EXPECT_EQ(directory, h_.log_dir->path());
      errors_.push_back(error.code);
    };
  }

  void run_for(uint64_t seconds) {
    for (uint64_t second = 0; second <= seconds; ++second) {
      h_.storage->files->work().finish_all();
      h_.settle();
      h_.io.time_ns += 1'000'000'000;
    }
  }
  void delete_copy(int64_t delay_ms = 0) {
    delete_old_copy(*h_.storage, *h_.log_dir, id_,
                    {.path = copy_, .to = deleted_, .delay_ms = delay_ms, .keeps_delay = true});
    run_for(0);
  }
  KeptBytes scan() {
    KeptFileScan files(h_.log_dir->path());
    for (steps_ = 0; !files.finished() && steps_ < 100; ++steps_) EXPECT_TRUE(files.step(h_.io.fs));
    return files.bytes();
  }

  test::Harness h_;
  const TopicPartition id_{"old", 0};
  const std::string copy_ = h_.log_dir->path() + "/" + reassigned_directory_name(id_, h_.topic_id);
  const std::string deleted_ = h_.log_dir->path() + "/" + deleted_directory_name(id_, h_.topic_id);
  std::vector<int> errors_;
  int steps_ = 0;
};

TEST_F(KeptFilesTest, ADeletionThatFailsOnceIsRepeated) {
  h_.io.fs.full = h_.log_dir->path();
  delete_copy();
  EXPECT_EQ(errors_, std::vector<int>{ENOSPC});
  EXPECT_EQ(scan().stray, 16U);
  h_.io.fs.full.clear();
  run_for(120);
  EXPECT_FALSE(fs::exists(copy_) || fs::exists(deleted_));
  EXPECT_EQ(scan().stray, 9U);
}

TEST_F(KeptFilesTest, ACopyStaysAfterAFailedSync) {
  h_.io.fs.directory_sync_error = ENOSPC;
  delete_copy();
  h_.io.fs.directory_sync_error = 0;
  run_for(120);
  EXPECT_TRUE(fs::exists(copy_ + "/00000000000000000000.log"));
  EXPECT_EQ(scan().stray, 16U);
}

TEST_F(KeptFilesTest, AFullDiskDoesNotShortenADelayThatIsKept) {
  h_.io.fs.full = h_.log_dir->path();
  delete_copy(60'000);
  h_.io.fs.full.clear();
  for (int round = 0; round < 2; ++round) {
    h_.storage->deletions->expedite(h_.log_dir->path());
    run_for(5);
  }
  EXPECT_TRUE(fs::exists(deleted_ + "/00000000000000000000.log"));
  run_for(60);
  EXPECT_FALSE(fs::exists(deleted_));
}

TEST_F(KeptFilesTest, AScanCountsOnlyStraysAndCutFilesInBoundedSteps) {
  for (int index = 0; index < 300; ++index) {
    const std::string directory = h_.log_dir->path() + "/many-" + std::to_string(index);
    fs::create_directory(directory);
    test::write_all(directory + "/00000000000000000000.log", "records");
    test::write_all(directory + "/00000000000000000000.journal.cut", "cut");
  }
  fs::create_directory(deleted_);
  test::write_all(deleted_ + "/doomed.cut", "cut");
  test::write_all(h_.log_dir->path() + "/file-0", "no directory");
  fs::create_symlink("nowhere", h_.partition("gone.cut"));
  const KeptBytes bytes = scan();
  EXPECT_EQ(bytes.stray, 16U);
  EXPECT_EQ(bytes.cut, 900U);
  EXPECT_EQ(steps_, 2);
}

TEST_F(KeptFilesTest, AScanThatCannotReadFails) {
  h_.io.fs.no_descriptors = true;
  EXPECT_FALSE(KeptFileScan(h_.log_dir->path()).step(h_.io.fs));
}

}  // namespace
}  // namespace pelton::storage::kept_files_test
