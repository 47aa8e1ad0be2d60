// Only intact batches overrule a transaction index, and the shard reads few of them to find that out.
#include "storage/log/replay/transaction_check.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/compaction/compaction_plan.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/read/cold_read.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::transaction_check_test {
namespace {

namespace fs = std::filesystem;
using proto::ControlType;
using test::file_of;
using test::read_all;
using test::write_all;
using Aborts = std::vector<AbortedTransaction>;

// These are positions in a batch. Each names the last byte of its field.
constexpr size_t kAttributes = 22;
constexpr size_t kProducerId = 50;
constexpr size_t kMarkerType = 69;
constexpr char kTransactionalBit = 0x10;
constexpr size_t kFillerBytes = 100'000;
constexpr uint64_t kPointDistance = 1'000'000;

class TransactionCheckTest : public testing::Test {
 protected:
  void begin(int64_t producer) {
    h_.append({.producer_id = producer, .producer_epoch = 0, .sequence = 0, .transactional = true});
  }
  void end(int64_t producer, ControlType type) {
    h_.append_bytes(test::make_marker(producer, 0, type, 1), 0, AppendOrigin::kCoordinator);
  }
  void fill(uint64_t bytes) {
    for (uint64_t added = 0; added <= bytes; added += kFillerBytes) h_.append({.value_bytes = kFillerBytes});
    h_.settle();
  }
  // The next segment begins with a batch that has no producer.
  void roll() {
    h_.settle();
    LogConfig small = h_.config;
    small.segment_bytes = 100;
    h_.log->set_config(small);
    h_.append({});
    h_.settle();
    h_.log->set_config(h_.config);
  }
  // The first transaction has the offsets 0 and 1, and is aborted. The second has 2 and 3, and is committed.
  void write_two_transactions() {
    begin(4);
    end(4, ControlType::kAbort);
    begin(6);
    end(6, ControlType::kCommit);
    h_.settle();
  }
  void write_large_segment() {
    write_two_transactions();
    fill(kTransactionCheckBudget);
  }

  // The log saves resume points. The first segment has more entries than a point's sample of the index covers.
  Aborts write_segments_with_points() {
    h_.config.resume_point_bytes = kPointDistance;
    h_.log->set_config(h_.config);
    for (int64_t producer = 100; producer < 300; ++producer) {
      begin(producer);
      end(producer, ControlType::kAbort);
    }
    fill(2 * kTransactionCheckBudget);
    roll();
    write_two_transactions();
    begin(8);
    for (int i = 0; i < 8; ++i) fill(kPointDistance);
    end(8, ControlType::kAbort);
    for (int i = 0; i < 5; ++i) h_.settle();
    return aborts().value_or(Aborts());
  }

  void stop() {
    cold_.reset();
    h_.stop();
  }
  void start() {
    h_.start();
    ASSERT_EQ(h_.load_error, "");
  }
  [[nodiscard]] std::string index_path(int64_t base = 0) const { return file_of(h_, base, kTransactionIndexSuffix); }
  static void flip(const std::string& path, size_t position, char bits = 1) {
    std::string bytes = read_all(path);
    bytes[position] = static_cast<char>(bytes[position] ^ bits);
    write_all(path, bytes);
  }
  void flip_in_batch(int batch, size_t field, char bits = 1) {
    const std::string path = file_of(h_, 0, kLogSuffix);
    const std::string bytes = read_all(path);
    size_t position = 0;
    for (int i = 0; i < batch; ++i) position += proto::BatchView(as_bytes(bytes).subspan(position)).size();
    flip(path, position + field, bits);
  }
  void falsify_index(int64_t base = 0) { flip(index_path(base), 9); }
  void remove_snapshots() {
    for (const auto& [name, bytes] : test::partition_contents(h_)) {
      if (name.ends_with(kSnapshotSuffix)) fs::remove(h_.partition(name));
    }
  }

  // Repeats a lookup as the broker does, and returns the number of worker jobs that it has waited for.
  int run(const std::function<void()>& lookup, const std::function<void()>& during_job = {}) {
    const auto resume = [](void* flag) { *static_cast<bool*>(flag) = true; };
    int jobs = 0;
    while (!run_lookup(*h_.storage, cold_, &resumed_, resume, lookup)) {
      resumed_ = false;
      if (cold_->known().back().is_work && ++jobs == 1 && during_job) during_job();
      for (int turns = 0; turns < 100 && !resumed_; ++turns) h_.turn();
      EXPECT_TRUE(resumed_);
      if (!resumed_) break;
    }
    return jobs;
  }
  std::optional<Aborts> aborts() {
    const auto found = h_.log->aborted_transactions(0, h_.log->next_offset());
    return found ? std::optional(*found) : std::nullopt;
  }
  // Returns the number of worker jobs.
  int expect_aborts(const Aborts& expected, const std::function<void()>& during_job = {}) {
    std::optional<Aborts> found;
    const int jobs = run([&] { found = aborts(); }, during_job);
    EXPECT_EQ(found, expected);
    return jobs;
  }

  const Aborts first_abort_ = {{4, 0, 1, 2}};
  test::Harness h_;
  std::unique_ptr<ColdRead> cold_;
  bool resumed_ = false;
};

TEST_F(TransactionCheckTest, ASmallSegmentNeedsNoWorker) {
  write_two_transactions();
  stop();
  falsify_index();
  start();
  EXPECT_EQ(expect_aborts(first_abort_), 0);
}

TEST_F(TransactionCheckTest, AWorkerReadsTheHeadersOfALargeSegmentOnce) {
  write_large_segment();
  h_.restart();
  EXPECT_EQ(expect_aborts(first_abort_), 1);
  EXPECT_EQ(expect_aborts(first_abort_), 0);
}

TEST_F(TransactionCheckTest, AfterACrashTheChecksumsOfThePointReplaceThePass) {
  const Aborts expected = write_segments_with_points();
  ASSERT_EQ(expected.size(), 202U);
  for (int i = 0; i < 2; ++i) {
    h_.crash();
    start();
    fill(kPointDistance);  // The next point has checksums that no reader has needed yet.
  }
  EXPECT_EQ(expect_aborts(expected), 0);
}

TEST_F(TransactionCheckTest, AFirstTransactionAfterThePointNeedsNoPass) {
  h_.config.resume_point_bytes = kPointDistance;
  h_.log->set_config(h_.config);
  fill(2 * kTransactionCheckBudget);
  roll();
  for (int i = 0; i < 4; ++i) fill(kPointDistance);
  for (int i = 0; i < 5; ++i) h_.settle();
  const int64_t first = h_.log->next_offset();
  write_two_transactions();
  h_.crash();
  start();
  h_.io.fs.bytes_read = 0;
  EXPECT_EQ(expect_aborts({{4, first, first + 1, first + 2}}), 0);
  EXPECT_LT(h_.io.fs.bytes_read, 1000U);
}

TEST_F(TransactionCheckTest, AfterAShutdownThePassStartsAtThePoint) {
  const Aborts expected = write_segments_with_points();
  stop();
  start();
  h_.io.fs.reads = 0;
  EXPECT_EQ(expect_aborts(expected), 1);
  EXPECT_LT(h_.io.fs.reads, 30);
}

TEST_F(TransactionCheckTest, APointHidesNoDamageOfAnIndex) {
  const Aborts expected = write_segments_with_points();
  const int64_t last = h_.log->written_end().segment_base;
  const std::vector<std::function<void()>> damages = {
      [&] { falsify_index(); },
      [&] { fs::remove(index_path()); },
      [&] { fs::resize_file(index_path(last), TransactionIndex::kEntrySize); },
      [&] { falsify_index(last); },
      [&] { fs::remove(index_path(last)); },
  };
  for (const bool crashes : {false, true}) {
    for (const auto& damage : damages) {
      cold_.reset();
      crashes ? h_.crash() : stop();
      damage();
      start();
      expect_aborts(expected);
    }
  }
}

TEST_F(TransactionCheckTest, TheSegmentsOfALookupShareItsBudget) {
  Aborts expected;
  for (const int64_t producer : {1, 2}) {
    const int64_t first = h_.log->next_offset();
    expected.push_back({producer, first, first + 1, first + 2});
    begin(producer);
    end(producer, ControlType::kAbort);
    fill(kTransactionCheckBudget / 2);
    roll();
  }
  h_.restart();
  EXPECT_EQ(aborts(), std::nullopt);
  expect_aborts(expected);
}

TEST_F(TransactionCheckTest, NoReaderGetsAWrongIndexWhileAWorkerIsBusy) {
  write_large_segment();
  stop();
  const std::string good = read_all(index_path());
  falsify_index();
  start();
  // The first job reads the headers, and the second verifies the CRCs.
  for (int job = 0; job < 2; ++job) {
    EXPECT_EQ(aborts(), std::nullopt);
    const int reads = h_.io.fs.reads;
    EXPECT_EQ(aborts(), std::nullopt);
    EXPECT_EQ(h_.io.fs.reads, reads);
    h_.settle();
  }
  h_.append({});
  EXPECT_EQ(aborts(), std::nullopt) << "the index cannot be replaced while a batch is queued";
  h_.settle();
  EXPECT_EQ(aborts(), first_abort_);
  EXPECT_EQ(read_all(index_path()), good);
  EXPECT_EQ(h_.observer.unread, 0);
}

TEST_F(TransactionCheckTest, ADamagedSegmentIsVerifiedOnceAndKeepsItsIndex) {
  write_large_segment();
  stop();
  flip_in_batch(1, kMarkerType);
  start();
  EXPECT_EQ(expect_aborts(first_abort_), 2);
  EXPECT_EQ(expect_aborts(first_abort_), 0);
}

TEST_F(TransactionCheckTest, AFullDiskRepeatsNoPass) {
  write_large_segment();
  stop();
  falsify_index();
  start();
  h_.io.fs.full = index_path();
  EXPECT_EQ(run([&] { aborts(); }), 2);
  EXPECT_EQ(aborts(), std::nullopt);
  h_.io.fs.full.clear();
  EXPECT_EQ(expect_aborts(first_abort_), 0);
}

TEST_F(TransactionCheckTest, AReadErrorOfTheWorkerReachesTheReader) {
  write_large_segment();
  h_.restart();
  h_.io.fs.unreadable = kLogSuffix;
  EXPECT_EQ(run([&] { aborts(); }), 1);
  EXPECT_EQ(h_.observer.last_error.code, EIO);
  h_.io.fs.unreadable.clear();
  EXPECT_EQ(expect_aborts(first_abort_), 1);
}

TEST_F(TransactionCheckTest, ARebuildIncludesWhatWasAbortedDuringTheCheck) {
  write_large_segment();
  stop();
  fs::resize_file(index_path(), 20);
  start();
  const int64_t first = h_.log->next_offset();
  expect_aborts({first_abort_[0], {8, first, first + 1, first + 2}}, [&] {
    begin(8);
    end(8, ControlType::kAbort);
    h_.settle();
  });
}

TEST_F(TransactionCheckTest, AWorkerReplaysEarlierSegmentsIfASnapshotIsLost) {
  begin(4);
  fill(kTransactionCheckBudget);
  const int64_t base = h_.log->next_offset();
  roll();
  end(4, ControlType::kAbort);
  stop();
  falsify_index(base);
  fs::remove(file_of(h_, base, kSnapshotSuffix));
  start();
  // One job checks the first segment, and one replays it for the second.
  EXPECT_EQ(expect_aborts({{4, 0, base + 1, base + 2}}), 2);
}

TEST_F(TransactionCheckTest, ACompactionPlanWaitsForTheWorker) {
  h_.config.compact_policy = true;
  write_large_segment();
  roll();
  stop();
  const std::string good = read_all(index_path());
  falsify_index();
  start();
  std::optional<CompactionPlan> plan;
  EXPECT_EQ(run([&] { plan = h_.log->compaction().plan(h_.io.wall_ms(), h_.log->written_end()); }), 2);
  EXPECT_TRUE(plan.has_value());
  EXPECT_EQ(read_all(index_path()), good);
}

TEST_F(TransactionCheckTest, ATruncationDropsTheResult) {
  write_large_segment();
  stop();
  falsify_index();
  start();
  expect_aborts({}, [&] {
    h_.log->truncate(1);
    h_.run_truncation();
  });
  EXPECT_EQ(h_.log->next_offset(), 1);
}

TEST_F(TransactionCheckTest, TheLogAndTheReaderMayEndBeforeTheWorker) {
  write_large_segment();
  h_.restart();
  const auto resume = [](void* flag) { *static_cast<bool*>(flag) = true; };
  while (!run_lookup(*h_.storage, cold_, &resumed_, resume, [&] { aborts(); }) && !cold_->known().back().is_work) {
    h_.settle();
  }
  ASSERT_FALSE(h_.storage->files->work().idle());
  resumed_ = false;
  cold_.reset();
  h_.log.reset();
  h_.settle();
  EXPECT_TRUE(h_.storage->files->work().idle());
  EXPECT_FALSE(resumed_);
}

TEST_F(TransactionCheckTest, AShutdownRunsNoQueuedPass) {
  write_large_segment();
  h_.restart();
  EXPECT_EQ(aborts(), std::nullopt);
  ASSERT_FALSE(h_.storage->files->work().idle());
  const int reads = h_.io.fs.reads;
  h_.storage->closing = true;
  h_.storage->files->work().finish_all();
  EXPECT_EQ(h_.io.fs.reads, reads);
  EXPECT_EQ(aborts(), std::nullopt);
}

TEST_F(TransactionCheckTest, ALoadRebuildsALostIndexDespiteDamageInAnEarlierSegment) {
  h_.config.replicated = true;
  begin(4);
  roll();
  end(4, ControlType::kAbort);
  stop();
  const std::string good = read_all(index_path(1));
  remove_snapshots();
  fs::remove(index_path(1));
  flip_in_batch(0, proto::kBatchHeaderSize + 8);
  start();
  EXPECT_EQ(read_all(index_path(1)), good);
}

TEST_F(TransactionCheckTest, ALoadWithoutASnapshotLetsNoDamagedBatchOverruleTheIndex) {
  struct Flip {
    int batch;
    size_t field;
    char bits;
  };
  write_two_transactions();
  roll();
  stop();
  const std::string good = read_all(index_path());
  for (const bool replicated : {false, true}) {
    h_.config.replicated = replicated;
    for (const auto& [batch, field, bits] :
         {Flip{0, kProducerId, 1}, Flip{0, kAttributes, kTransactionalBit}, Flip{1, kProducerId, 1},
          Flip{1, kMarkerType, 1}, Flip{3, kMarkerType, 1}}) {
      SCOPED_TRACE(testing::Message() << "batch " << batch << ", byte " << field << ", replicated " << replicated);
      remove_snapshots();
      write_all(index_path(), good);
      flip_in_batch(batch, field, bits);
      start();
      EXPECT_EQ(aborts(), first_abort_);
      stop();
      EXPECT_EQ(read_all(index_path()), good);
      flip_in_batch(batch, field, bits);
    }
  }
}

TEST_F(TransactionCheckTest, ALoadLetsNoDamageInAnEarlierSegmentOverruleTheIndex) {
  begin(4);
  roll();
  end(4, ControlType::kAbort);
  stop();
  remove_snapshots();
  flip_in_batch(0, kProducerId);
  start();
  EXPECT_EQ(aborts(), (Aborts{{4, 0, 2, 3}}));
}

TEST_F(TransactionCheckTest, ALoadRebuildsAWrongIndexFromIntactBatches) {
  write_two_transactions();
  stop();
  const std::string good = read_all(index_path());
  remove_snapshots();
  falsify_index();
  start();
  EXPECT_EQ(read_all(index_path()), good);
}

TEST_F(TransactionCheckTest, ASingleNodeRebuildsALostIndexDespiteDamage) {
  write_two_transactions();
  roll();
  stop();
  const std::string good = read_all(index_path());
  remove_snapshots();
  fs::remove(index_path());
  flip_in_batch(2, proto::kBatchHeaderSize + 8);
  start();
  EXPECT_EQ(read_all(index_path()), good);
}

}  // namespace
}  // namespace pelton::storage::transaction_check_test
