// Several data directories: which is what, which are refused, and which are only missed.
#include "storage/dir/log_dirs.h"

#include <algorithm>

#include "storage/dir/log_starts.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::log_dirs_test {
namespace {

namespace fs = std::filesystem;
using test::read_all;
using test::write_all;

class LogDirsTest : public ::testing::Test {
 protected:
  // Of directories a, b, ...; `metadata` is a name too.
  std::string open(std::vector<std::string> names, const std::string& metadata = "", const std::string& cluster = "") {
    dirs.reset();
    LogDirsOptions options{.paths = {}, .metadata_path = metadata.empty() ? "" : path(metadata), .cluster_id = cluster};
    for (const std::string& name : names) options.paths.push_back(path(name));
    auto opened = LogDirs::open(io, options);
    if (!opened) return opened.error();
    dirs = std::move(*opened);
    return "";
  }
  std::string path(const std::string& name) const { return temp / name; }
  void make_partition(const std::string& where, Uuid topic_id = Uuid{{1}}) {
    fs::create_directories(path(where));
    write_all(path(where) + "/partition.metadata", "version: 0\ntopic_id: " + topic_id.to_string());
  }

  pelton::test::TempDir temp;
  test::TestIo io;
  std::unique_ptr<LogDirs> dirs;
};

TEST_F(LogDirsTest, EachHasAnIdOfItsOwnAndAllAreOfOneCluster) {
  ASSERT_EQ(open({"a", "b", "c"}), "");
  ASSERT_EQ(dirs->ids().size(), 3u);
  EXPECT_NE(dirs->ids()[0], dirs->ids()[1]);
  EXPECT_EQ(&dirs->metadata(), dirs->places()[0].directory.get());
  for (const LogDirs::Place& place : dirs->places()) EXPECT_EQ(place.directory->cluster_id(), dirs->cluster_id());
  EXPECT_EQ(dirs->assigned(dirs->ids()[1]), dirs->places()[1].directory.get());
  EXPECT_EQ(dirs->assigned(Uuid{{9}}), nullptr);
  EXPECT_EQ(dirs->assigned(Uuid{}), dirs->places()[0].directory.get()) << "an old metadata version names none";
  std::vector<Uuid> before = dirs->ids();
  ASSERT_EQ(open({"c", "a", "b"}, "a"), "");
  EXPECT_EQ(dirs->ids(), (std::vector<Uuid>{before[2], before[0], before[1]}));
}

TEST_F(LogDirsTest, ABrokenOneIsMissedAndTheOthersServe) {
  write_all(path("file"), "");
  ASSERT_EQ(open({"a", "file/b", "c"}), "");
  EXPECT_EQ(dirs->places()[1].directory, nullptr);
  EXPECT_FALSE(dirs->places()[1].online());
  EXPECT_EQ(dirs->ids().size(), 2u);
  EXPECT_NE(open({"file/b", "a"}), "") << "without the metadata log there is nothing";
  EXPECT_EQ(open({"file/b"}, "m"), "none of the directories in log.dirs can be used");
}

TEST_F(LogDirsTest, WhatNamesNoDirectoryIsMissedWithTheFirst) {
  write_all(path("file"), "");
  ASSERT_EQ(open({"file/a", "b"}, "m"), "");
  EXPECT_EQ(dirs->assigned(Uuid{}), nullptr) << "it would begin anew, empty, in the second";
  EXPECT_EQ(dirs->assigned(dirs->ids()[0]), dirs->places()[1].directory.get());
  ASSERT_EQ(open({"a", "b"}, "m"), "");
  EXPECT_EQ(dirs->assigned(Uuid{}), dirs->places()[0].directory.get());
  dirs->places()[0].directory->take_offline();
  EXPECT_EQ(dirs->assigned(Uuid{}), nullptr);
}

TEST_F(LogDirsTest, TheMetadataLogMayHaveADirectoryOfItsOwn) {
  ASSERT_EQ(open({"a", "b"}, "m"), "");
  EXPECT_EQ(dirs->metadata().path(), path("m"));
  EXPECT_EQ(dirs->ids().size(), 2u);
  EXPECT_EQ(dirs->assigned(dirs->metadata().directory_id()), nullptr) << "it takes no partitions";
}

TEST_F(LogDirsTest, AMetadataLogThatIsElsewhereIsNotBegunAnew) {
  ASSERT_EQ(open({"a", "b"}), "");
  EXPECT_EQ(open({"a", "b"}), "") << "a crash before the metadata log was made";
  EXPECT_NE(open({"new", "a"}).find("the metadata log is missing, although " + path("a") + " is already formatted"),
            std::string::npos);
  fs::create_directory(path("a/__cluster_metadata-0"));
  EXPECT_NE(open({"b", "a"}).find("set metadata.log.dir=" + path("a")), std::string::npos);
  EXPECT_EQ(open({"b", "a"}, "a"), "");
  EXPECT_EQ(open({"a", "new", "b"}), "") << "one may be added";
}

TEST_F(LogDirsTest, RefusesWhatIsNotItsOwn) {
  ASSERT_EQ(open({"a", "b"}), "");
  ASSERT_EQ(open({"other"}), "");
  fs::create_directory(path("a/__cluster_metadata-0"));
  EXPECT_NE(open({"a", "other"}).find("belongs to cluster"), std::string::npos);
  dirs.reset();
  fs::copy(path("b"), path("copy"), fs::copy_options::recursive);
  EXPECT_NE(open({"a", "b", "copy"}).find("have the same directory.id"), std::string::npos);
  make_partition("a/t-0");
  make_partition("b/t-0");
  EXPECT_EQ(open({"a", "b"}),
            "t-0 exists in both " + path("a") + " and " + path("b") + ": remove the outdated copy");
}

TEST_F(LogDirsTest, ATopicMayHaveBeenMadeAgainWhileADirectoryWasAway) {
  ASSERT_EQ(open({"a", "b", "c"}), "");
  make_partition("a/t-0");
  make_partition("b/t-0", Uuid{{2}});
  EXPECT_EQ(open({"a", "b", "c"}), "");
  make_partition("c/t-0", Uuid{{2}});
  EXPECT_EQ(open({"a", "b", "c"}),
            "t-0 exists in both " + path("b") + " and " + path("c") + ": remove the outdated copy");
  write_all(path("c/t-0/partition.metadata"), "");
  EXPECT_NE(open({"a", "c"}).find("t-0 exists in both"), std::string::npos) << "nobody knows whose the second is";
}

TEST_F(LogDirsTest, EachHasTheLinesOfItsPartitions) {
  ASSERT_EQ(open({"a", "b"}), "");
  LogDir* a = dirs->places()[0].directory.get();
  LogDir* b = dirs->places()[1].directory.get();
  std::vector<PartitionCheckpoint> lines{{{"t", 0}, 5, 2, 5, {}, a}, {{"t", 1}, 7, 3, 7, {}, b}, {{"t", 2}, 9, 0, 9}};
  ASSERT_TRUE(test::write_checkpoints(*dirs, lines));
  EXPECT_EQ(read_all(path("a/recovery-point-offset-checkpoint")), "0\n1\nt 0 5\n");
  EXPECT_EQ(read_all(path("b/recovery-point-offset-checkpoint")), "0\n1\nt 1 7\n");
  // What is offline is not written to, and its next start recovers.
  EXPECT_TRUE(b->take_offline());
  EXPECT_FALSE(b->take_offline()) << "told once";
  lines[1].recovery_point = 8;
  ASSERT_TRUE(test::write_checkpoints(*dirs, lines));
  EXPECT_EQ(read_all(path("b/recovery-point-offset-checkpoint")), "0\n1\nt 1 7\n");
  EXPECT_FALSE(dirs->mark_clean_shutdown());
  EXPECT_TRUE(fs::exists(path("a/.kafka_cleanshutdown")));
  EXPECT_FALSE(fs::exists(path("b/.kafka_cleanshutdown")));
}

TEST_F(LogDirsTest, ALogStartIsDurableWhenItIsInItsDirectory) {
  ASSERT_EQ(open({"a", "b"}), "");
  io.auto_complete = false;
  LogStarts starts(io, *dirs);
  dirs->places()[1].directory->note_log_start({{"t", 1}, 7, 3, 7, {}, dirs->places()[1].directory.get()});
  struct Waiter : LogStartWaiter {
    int told = 0;
  } waiter;
  waiter.owner = &waiter;
  waiter.done = [](void* self, Status outcome) {
    EXPECT_TRUE(outcome);
    ++static_cast<Waiter*>(self)->told;
  };
  starts.wait(waiter, {dirs->places()[0].directory.get(), dirs->places()[1].directory.get()});
  Loop loop(io);
  for (int i = 0; i < 20 && waiter.told == 0; ++i) {
    if (!io.started.empty()) io.end(0);
    loop.run_turn(false);
  }
  EXPECT_EQ(waiter.told, 1);
  EXPECT_EQ(read_all(path("b/log-start-offset-checkpoint")), "0\n1\nt 1 3\n");
  EXPECT_FALSE(fs::exists(path("a/log-start-offset-checkpoint")));
}

}  // namespace
}  // namespace pelton::storage::log_dirs_test
