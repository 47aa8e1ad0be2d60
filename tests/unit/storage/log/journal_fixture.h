// A shard's storage on real files with a commit journal.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/format/journal_reader.h"
#include "storage/format/own_files.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/write/journal.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test {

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
  // The log's first batch is either synced, or left to the journal.
  Log& add_log(int32_t partition, bool synced = true) {
    LogConfig first = h.config;
    if (synced) first.flush_messages = kFlushNever;
    Log& log =
        *others.emplace_back(*h.log_dir->create_log(*h.storage, h.observer, {"t", partition}, h.topic_id, first));
    append_to(log);
    run();
    log.set_config(h.config);
    run();
    return log;
  }
  void append_to(Log& log) { log.append(h.batches.emplace_back(make_batch({})), 0, AppendOrigin::kClient, 0); }
  std::string segment() const { return h.partition("00000000000000000000.log"); }
  std::string journal() const {
    for (const auto& entry : std::filesystem::directory_iterator(h.dir / "data")) {
      if (is_journal_file(entry.path().filename().string())) return entry.path();
    }
    return "";
  }
  struct Contents : JournalSummary {
    std::vector<std::pair<std::string, JournaledBatches>> entries;  // Each has the name of its directory.
  };
  Contents parse(std::string_view bytes) const {
    PosixFiles files;
    write_all(h.dir / "parsed", std::string(bytes));
    JournalReader reader = JournalReader::open(files, h.dir / "parsed").value();
    Contents contents{reader.summary()};
    EXPECT_TRUE(reader.for_each_entry([&](const JournalEntry& entry) {
      contents.entries.emplace_back(entry.target.directory_name, JournaledBatches::of(entry));
    }));
    return contents;
  }
  size_t live_entries() const { return parse(read_all(journal())).entries.size(); }
  // Lets the journal read back what the log has written.
  void keep_in_memory(Log& log) { h.io.read_ahead(log.read(0, 1000, log.written_end(), true)->file, 0, 1 << 20); }
  // The next batch of "t-0" begins a segment, whose path is returned.
  std::string roll() {
    LogConfig rolling = h.config;
    rolling.segment_bytes = 100;
    h.log->set_config(rolling);
    const int64_t base = h.log->next_offset();
    commit();
    h.log->set_config(h.config);
    return h.partition(segment_file_name(base, kLogSuffix));
  }
  // Appends while no sync ends, until the ring has no room. Returns with one batch that is not durable.
  void fill_ring() {
    keep_in_memory(*h.log);
    h.io.auto_complete = false;
    for (int i = 0; i < 100 && h.log->durable_end().offset == h.log->next_offset(); ++i) commit();
    ASSERT_EQ(h.log->durable_end().offset + 1, h.log->next_offset());
  }
  Journal& shards_journal() { return *h.storage->syncs->directory(h.dir / "data").value()->journal; }
  void pass_ms(uint64_t ms) {
    h.io.time_ns += ms * 1'000'000;
    run();
  }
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
      h.log_dir->continue_replay(replayed);
    }
    return h.log_dir->load_log(*h.storage, h.observer, h.id, h.config);
  }

  Harness h;
  std::vector<std::unique_ptr<Log>> others;
  std::shared_ptr<JournalReplay> replayed;
  uint64_t synced_size = 0;
};

}  // namespace pelton::storage::test
