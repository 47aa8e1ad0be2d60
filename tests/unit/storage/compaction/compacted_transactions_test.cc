// Transactions in a log that is compacted again and again, with crashes: readers of committed records see the newest
// committed value of each key, whatever has gone meanwhile, and no transaction stays open that has ended.
#include <algorithm>
#include <map>
#include <random>
#include <set>

#include <gtest/gtest.h>

#include "storage/log/core/log_reader.h"
#include "tests/unit/storage/compaction/compaction_round.h"

namespace pelton::storage::compacted_transactions_test {
namespace {

using test::Harness;

constexpr int64_t kNow = 1'700'000'000'000;
constexpr int64_t kPlain = -1;

using State = std::map<std::string, std::string>;

LogConfig compacted() {
  LogConfig config;
  config.compact_policy = true;
  config.delete_policy = false;
  config.min_cleanable_dirty_ratio = 0;
  config.segment_bytes = 1200;
  config.index_interval_bytes = 150;
  config.delete_retention_ms = 4;
  return config;
}

class Model {
 public:
  explicit Model(uint64_t seed) : random_(seed), h_(compacted()) {}

  void run(int steps) {
    for (int i = 0; i < steps && !testing::Test::HasFatalFailure(); ++i) {
      step();
      if (i % 4 == 0) check();
    }
    check();
  }

 private:
  struct Write {
    int64_t offset;
    std::string key;
    std::optional<std::string> value;
  };
  uint64_t below(uint64_t bound) { return random_() % bound; }

  void step() {
    switch (below(24)) {
      case 0: return restart();
      case 1:
      case 2: return compact(static_cast<int>(below(60)));
      case 3: return compact(1 << 20);
      case 4:
      case 5:
      case 6:
      case 7: return end_transaction(static_cast<int64_t>(below(4)));
      case 8:
      case 9: return append(kPlain);
      default: return append(static_cast<int64_t>(below(4)));
    }
  }

  void compact(int steps) {
    now_ += 1 + static_cast<int64_t>(below(4));
    test::compact(h_, now_, test::kRoomForKeys, steps);
  }

  void append(int64_t producer) {
    proto::BatchOptions options{.codec = static_cast<proto::Codec>(below(proto::kCodecCount))};
    int count = 1 + static_cast<int>(below(3));
    if (producer != kPlain) {
      options.producer_id = producer;
      options.producer_epoch = 0;
      options.base_sequence = sequences_[producer];
      options.transactional = true;
      sequences_[producer] += count;
    }
    proto::BatchBuilder builder(options);
    std::vector<Write> writes;
    for (int i = 0; i < count; ++i) {
      Write write{h_.log->next_offset() + i, std::string(1, static_cast<char>('a' + below(8))), std::nullopt};
      if (below(4) > 0) write.value = std::to_string(random_()) + std::string(below(90), 'v');
      std::optional<Bytes> value;
      if (write.value) value = as_bytes(*write.value);
      builder.append(kNow, as_bytes(write.key), value);
      writes.push_back(std::move(write));
    }
    std::vector<uint8_t> bytes;
    ASSERT_TRUE(builder.build(bytes).has_value());
    ASSERT_EQ(h_.append_bytes(std::move(bytes)).error, proto::ErrorCode::kNone);
    h_.settle();
    auto& into = producer == kPlain ? committed_ : open_[producer];
    std::ranges::move(writes, std::back_inserter(into));
  }

  void end_transaction(int64_t producer) {
    bool abort = below(2) == 0;
    auto type = abort ? proto::ControlType::kAbort : proto::ControlType::kCommit;
    auto ended = h_.append_bytes(test::make_marker(producer, 0, type, 1), 0, AppendOrigin::kCoordinator);
    ASSERT_EQ(ended.error, proto::ErrorCode::kNone);
    h_.settle();
    if (!abort) std::ranges::move(open_[producer], std::back_inserter(committed_));
    open_.erase(producer);
  }

  void restart() {
    switch (below(4)) {
      case 0: h_.stop(); break;
      case 1: h_.crash(); break;
      case 2: h_.lose_power(); break;
      default:  // also of snapshots, which are not synced
        h_.lose_power();
        for (const auto& file : std::filesystem::directory_iterator(h_.partition(""))) {
          if (file.path().extension() == ".snapshot" && below(2) == 0) std::filesystem::remove(file.path());
        }
    }
    h_.start();
    ASSERT_EQ(h_.load_error, "");
  }

  void check() {
    if (testing::Test::HasFatalFailure()) return;
    int64_t stable = h_.log->next_offset();
    for (const auto& [producer, writes] : open_) stable = std::min(stable, writes.front().offset);
    LogPosition end = h_.log->reader().first_unstable(h_.log->next_offset()).value_or(h_.log->written_end());
    ASSERT_EQ(end.offset, stable);
    ASSERT_EQ(read(end), expected(stable));
  }

  State expected(int64_t end) {
    std::ranges::sort(committed_, {}, &Write::offset);
    State state;
    for (const Write& write : committed_) {
      if (write.offset >= end) break;
      state.erase(write.key);
      if (write.value) state[write.key] = *write.value;
    }
    return state;
  }

  // As a consumer does, by what it is told of aborted transactions.
  State read(const LogPosition& end) {
    State state;
    for (int64_t offset = 0; offset < end.offset;) {
      auto slice = h_.log->read(offset, static_cast<uint32_t>(200 + below(3000)), end, true);
      EXPECT_TRUE(slice && slice->length > 0) << offset;
      if (!slice || slice->length == 0) return {};
      auto aborted = h_.log->aborted_transactions(offset, *slice);
      EXPECT_TRUE(aborted.has_value());
      std::vector<uint8_t> bytes(slice->length);
      EXPECT_TRUE(h_.io.fs.pread(slice->file, bytes, slice->position));
      offset = take_committed(bytes, std::move(*aborted), state);
    }
    return state;
  }

  // Returns the offset behind them.
  static int64_t take_committed(Bytes bytes, std::vector<AbortedTransaction> aborted, State& state) {
    std::ranges::sort(aborted, {}, &AbortedTransaction::first_offset);
    std::set<int64_t> dropped;
    size_t told = 0;
    int64_t next = 0;
    proto::BatchIterator batches(bytes);
    while (auto batch = batches.next()) {
      for (; told < aborted.size() && aborted[told].first_offset <= batch->last_offset(); ++told)
        dropped.insert(aborted[told].producer_id);
      if (batch->control()) {
        dropped.erase(batch->producer_id());
      } else if (!batch->transactional() || !dropped.contains(batch->producer_id())) {
        take(*batch, state);
      }
      next = batch->next_offset();
    }
    return next;
  }

  static void take(const proto::BatchView& batch, State& state) {
    std::vector<uint8_t> plain;
    EXPECT_TRUE(batch.count() == 0 || proto::decompress(batch.codec(), batch.records_bytes(), 1 << 20, plain));
    proto::RecordIterator walk(plain, batch.count());
    for (proto::RecordView record; walk.next(record);) {
      std::string key(record.key->begin(), record.key->end());
      state.erase(key);
      if (record.value) state[key] = std::string(record.value->begin(), record.value->end());
    }
  }

  std::mt19937_64 random_;
  Harness h_;
  int64_t now_ = kNow;
  std::map<int64_t, int32_t> sequences_;
  std::vector<Write> committed_;
  std::map<int64_t, std::vector<Write>> open_;
};

TEST(CompactedTransactionIndex, AHeaderWithoutAProducerNeedsNoEntry) {
  LogConfig config = compacted();
  config.segment_bytes = 100;  // Each batch gets its own segment.
  config.delete_retention_ms = 1000;
  Harness h(config);
  h.append({.producer_id = 7, .producer_epoch = 0, .sequence = 0, .transactional = true});
  h.append_bytes(test::make_marker(7, 1, proto::ControlType::kAbort, 1), 0, AppendOrigin::kCoordinator);
  // The first round removes the aborted records, and the second removes the index entry.
  for (int round = 0; round < 2; ++round) {
    h.append({});
    h.settle();
    ASSERT_GT(test::compact(h, kNow), 1);
  }
  h.restart();
  ASSERT_EQ(h.load_error, "");
  const std::string first = h.read_bytes(0, 1);
  ASSERT_EQ(first.size(), proto::kBatchHeaderSize);
  ASSERT_EQ(proto::BatchView(as_bytes(first)).base_offset(), 0);
  auto slice = h.log->read(1, 1000, h.log->written_end(), true);
  ASSERT_TRUE(slice.has_value());
  EXPECT_EQ(h.log->aborted_transactions(1, *slice).value().size(), 0U);
}

class CompactedTransactions : public testing::TestWithParam<int> {};
TEST_P(CompactedTransactions, ReadersGetTheNewestCommittedValues) {
  Model(static_cast<uint64_t>(GetParam())).run(300);
}
INSTANTIATE_TEST_SUITE_P(Seeds, CompactedTransactions, testing::Range(0, 8));

}  // namespace
}  // namespace pelton::storage::compacted_transactions_test
