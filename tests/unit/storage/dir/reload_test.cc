// Loading a log in place of one that is offline or has failed.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "storage/dir/partition_repair.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::reload_test {
namespace {

using test::Harness;

Result<std::unique_ptr<Log>, LoadError> reload(Harness& h) {
  return h.log_dir->load_log(*h.storage, h.observer, h.id, h.config, h.log.get());
}

void append_batches(Harness& h, int count, size_t value_bytes = 10) {
  for (int i = 0; i < count; ++i) {
    h.append({.value_bytes = value_bytes});
    h.settle();
  }
}

LogConfig rarely_synced() {
  LogConfig config;
  config.flush_messages = 1000;
  return config;
}

TEST(Reload, AnOlderCopyDoesNotReuseOffsetsThatWereOnlyWritten) {
  Harness h(rarely_synced());
  const std::string segment = h.partition(segment_file_name(0, kLogSuffix));
  append_batches(h, 2);
  const std::string copy = test::read_all(segment);
  append_batches(h, 3);
  ASSERT_LE(h.log->synced_end().offset, 2);
  h.log->fail({ENOENT});
  test::write_all(segment, copy);
  auto refused = reload(h);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().cause.code, EBADMSG);
  test::write_all(h.partition(kAcceptLossMarker), "");
  EXPECT_EQ(reload(h).value()->next_offset(), 5);
}

TEST(Reload, KeepsALogStartAboveTheDurableOffset) {
  Harness h(rarely_synced());
  append_batches(h, 5);
  h.log->set_log_start_offset(3);
  ASSERT_LT(h.log->synced_end().offset, 3);
  h.save_checkpoints();
  h.crash();
  h.start();
  h.log = h.log_dir->offline_log(*h.storage, h.observer, h.id, h.topic_id, h.config);
  EXPECT_EQ(reload(h).value()->log_start_offset(), 3);
}

TEST(Reload, TellsAFailedSyncFromOtherErrors) {
  for (const int code : {EMFILE, ENOSPC, EIO}) {
    Harness h;
    append_batches(h, 1);
    h.log->fail({ENOENT});
    test::write_all(h.partition(kAcceptLossMarker), "");
    h.io.fs.directory_sync_error = code;
    auto loaded = reload(h);
    ASSERT_FALSE(loaded);
    EXPECT_EQ(loaded.error().cause.code, code);
    EXPECT_EQ(loaded.error().sync_failed, code != EMFILE);
  }
}

}  // namespace
}  // namespace pelton::storage::reload_test
