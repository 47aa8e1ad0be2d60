#include <fcntl.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "proto/records/crc32c.h"
#include "reactor/core/mailbox.h"
#include "reactor/core/shard.h"
#include "storage/object/directory_driver.h"
#include "storage/object/s3_signer.h"
#include "storage/object/store_threads.h"
#include "tests/support/test_io.h"
#include "tests/unit/reactor/temp_dir.h"

namespace pelton::storage::directory_store_test {
namespace {

namespace fs = std::filesystem;
using enum StoreError::Kind;
using Content = std::vector<uint8_t>;
using Failure = std::optional<StoreError::Kind>;

Failure failure(const auto& result) { return result ? Failure() : result.error().kind; }

int create(const std::string& path) { return ::open(path.c_str(), O_RDWR | O_CREAT, 0600); }

struct Store {
  explicit Store(int64_t timeout_ms = 60'000)
      : backend(open_store({.root = root, .stall_timeout_ms = timeout_ms}).value()) {
    fs::create_directory(root);
  }

  auto expecting(Failure wanted = {}) {
    ++pending;
    return [this, wanted](const auto& result) {
      EXPECT_EQ(failure(result), wanted);
      --pending;
    };
  }
  void drain() {
    while (pending > 0) shard.loop().run_turn(true);
  }

  pelton::test::TempDir dir;
  std::string root = dir / "root";
  std::string uploads = root + "/" + kUploadDirectory + "/";
  test::TestIo io;
  Mailboxes mailboxes{1};
  Shard shard{0, io, mailboxes};
  std::unique_ptr<StoreBackend> backend;
  BlockingStore blocking{*backend};
  std::unique_ptr<ObjectStore> async = backend->for_shard(shard);
  int pending = 0;
};

TEST(DirectoryStore, DeliversExactlyTheRange) {
  Store store;
  Content content(3 * kStoreBufferBytes);
  for (size_t i = 0; i < content.size(); ++i) content[i] = i % 251;
  ASSERT_TRUE(store.blocking.put("t/0/a", content));
  StoreFd file(create(store.dir / "local"));
  store.async->get_to_file("t/0/a", {3, content.size() - 3}, file.get(), store.expecting());
  store.async->get_range("t/0/a", {1, content.size()}, store.expecting(kDamaged));
  store.async->get("t/0/a", content.size() - 1, store.expecting(kDamaged));
  store.async->get("t/1/a", 1, store.expecting(kNotFound));
  store.async->remove("../local", store.expecting(kRefused));
  store.async->remove(store.dir / "local", store.expecting(kRefused));
  store.drain();
  store.async->put_file("t/0/a", {file.get(), 4, content.size() - 8}, store.expecting());
  store.drain();
  store.async->put_file("t/0/a", {file.get(), 0, content.size()}, store.expecting(kLocalFile));
  store.drain();
  EXPECT_EQ(store.blocking.get("t/0/a", content.size()).value(), Content(content.begin() + 7, content.end() - 1));
  EXPECT_TRUE(fs::is_empty(store.uploads));
}

TEST(DirectoryStore, AFileWithAnotherCrcReplacesNoObject) {
  Store store;
  Content content((2 * kStoreBufferBytes) + 5, 7);
  const uint32_t crc = proto::crc32c_extend(0, content);
  StoreFd file(create(store.dir / "local"));
  ASSERT_TRUE(pwrite_all(file.get(), content, 0));
  store.async->put_file("t/0/a", {file.get(), 0, content.size(), nullptr, crc}, store.expecting());
  store.drain();
  ASSERT_TRUE(pwrite_all(file.get(), Content{8}, 1));
  store.async->put_file("t/0/a", {file.get(), 0, content.size(), nullptr, crc}, store.expecting(kDamaged));
  store.drain();
  EXPECT_EQ(store.blocking.get("t/0/a", content.size()).value(), content);
  EXPECT_TRUE(fs::is_empty(store.uploads));
}

// The S3 driver reads each part once for its digest and once to send it, and may begin again with smaller parts.
TEST(StoreOperation, ChecksTheCrcOfPartsThatAreReadTwice) {
  StoreOperation upload;
  upload.source = {1, 2, 3, 4};
  upload.range.length = 4;
  upload.source_crc = proto::crc32c_extend(0, upload.source);
  Content part(2);
  for (const uint64_t position : {0, 0, 2, 2}) EXPECT_TRUE(upload.read_source(position, part));
  upload.source[0] = 0;
  EXPECT_TRUE(upload.read_source(0, part));
  EXPECT_FALSE(upload.read_source(2, part));
}

TEST(DirectoryStore, ListsInTheOrderOfKeysAcrossPages) {
  Store store;
  std::vector<std::string> keys{"t-0/a", "t/0/a", "t/1/a", "t0"};
  for (const std::string& key : keys) ASSERT_TRUE(store.blocking.put(key, {}));
  ASSERT_TRUE(store.blocking.put("u/a", {}));
  for (size_t i = 0; i < kDirectoryPageKeys; ++i)
    fs::create_hard_link(store.root + "/t0", store.root + "/" + keys.emplace_back("t/0/" + std::to_string(i)));
  std::ranges::sort(keys);
  ObjectPage first = store.blocking.list("t", "").value();
  ObjectPage second = store.blocking.list("t", first.next_token).value();
  std::vector<std::string> listed;
  for (const ObjectPage* page : {&first, &second})
    for (const ObjectInfo& object : page->objects) listed.push_back(object.key);
  EXPECT_EQ(listed, keys);
  EXPECT_EQ(second.next_token, "");
  EXPECT_TRUE(store.blocking.list("v/w", "").value().objects.empty());
}

TEST(DirectoryStore, RemovesInterruptedUploadsAndEmptyDirectories) {
  Store store;
  ASSERT_TRUE(store.blocking.put("t/0/a", {1}));
  for (const char* key : {"t/0/a", "old", "running"}) ::close(create(store.uploads + sha256_hex(key) + ".1"));
  fs::last_write_time(store.uploads + sha256_hex("old") + ".1", fs::last_write_time(store.root) - std::chrono::days(2));
  EXPECT_EQ(store.blocking.list("", "").value().objects.size(), 1U);
  for (int time = 0; time < 2; ++time) EXPECT_TRUE(store.blocking.remove("t/0/a"));
  EXPECT_TRUE(fs::remove(store.uploads + sha256_hex("running") + ".1"));
  EXPECT_TRUE(fs::is_empty(store.uploads));
  EXPECT_FALSE(fs::exists(store.root + "/t"));
}

TEST(DirectoryStore, AMissingRootIsUnavailableAndIsNotCreated) {
  Store store;
  fs::remove(store.root);
  store.async->put("a", {1}, store.expecting(kUnavailable));
  store.async->get("a", 1, store.expecting(kUnavailable));
  store.async->remove("a", store.expecting(kUnavailable));
  store.async->list("", "", store.expecting(kUnavailable));
  store.drain();
  EXPECT_TRUE(fs::create_directory(store.root));
  EXPECT_TRUE(store.blocking.put("a", {1}));
}

// Opening a FIFO blocks as a call on a hung mount does, until it has a writer.
TEST(DirectoryStore, AHungMountIsUnavailableUntilItRecovers) {
  Store store(500);
  ASSERT_EQ(::mkfifo((store.root + "/hung").c_str(), 0600), 0);
  for (size_t i = 0; i < kMaxStoreWorkers + 2; ++i) store.async->get("hung", 1, store.expecting(kUnavailable));
  store.drain();
  StoreFd writer(create(store.root + "/hung"));
  Failure result = kUnavailable;
  for (int attempt = 0; attempt < 60 && result == kUnavailable; ++attempt) result = failure(store.blocking.get("a", 1));
  EXPECT_EQ(result, kNotFound);
}

TEST(DirectoryStore, IdleWorkersEndAndNewOnesStart) {
  struct RecordingDriver final : StoreDriver {
    StoreResult<void> run(StoreOperation& operation) override {
      const std::string thread = "/proc" / fs::read_symlink("/proc/thread-self");
      operation.output.bytes.assign(thread.begin(), thread.end());
      return {};
    }
  };
  const auto backend = start_store_threads(std::make_unique<RecordingDriver>(), std::chrono::minutes(1), {});
  BlockingStore store(*backend);
  const Content path = store.get("a", 100).value();
  const std::string worker(path.begin(), path.end());
  for (int i = 0; i < 3'000 && fs::exists(worker); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_FALSE(fs::exists(worker));
  EXPECT_TRUE(store.get("a", 100));
}

// A stack that cannot be mapped makes pthread_create fail with EAGAIN, as a thread limit does.
TEST(DirectoryStore, AnOperationWaitsWhileNoThreadCanStart) {
  Store store;
  pthread_attr_t attributes;
  size_t stack_bytes = 0;
  ASSERT_EQ(::pthread_getattr_default_np(&attributes), 0);
  ::pthread_attr_getstacksize(&attributes, &stack_bytes);
  ::pthread_attr_setstacksize(&attributes, size_t{1} << 60);
  ASSERT_EQ(::pthread_setattr_default_np(&attributes), 0);
  store.async->get("a", 1, store.expecting(kNotFound));
  std::this_thread::sleep_for(std::chrono::milliseconds(100));
  store.shard.loop().run_turn(false);
  EXPECT_EQ(store.pending, 1);
  ::pthread_attr_setstacksize(&attributes, stack_bytes);
  ASSERT_EQ(::pthread_setattr_default_np(&attributes), 0);
  ::pthread_attr_destroy(&attributes);
  store.drain();
}

TEST(DirectoryStore, ClosingDropsCallbacksAndDoesNotWaitForAHungMount) {
  Store store;
  ASSERT_EQ(::mkfifo((store.root + "/hung").c_str(), 0600), 0);
  store.async->get("hung", 1, store.expecting());
  ASSERT_TRUE(store.blocking.put("a", {1}));
  store.async.reset();
  store.backend.reset();
  store.shard.loop().run_turn(false);
  EXPECT_EQ(store.pending, 1);
}

}  // namespace
}  // namespace pelton::storage::directory_store_test
