#include "client/consumer/record_reader.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/client/consumer/batches.h"

namespace pelton::client::detail::record_reader_test {
namespace {

using proto::Codec;
using test::add_batch;
using test::Log;
using test::offset_range;
using test::Offsets;

struct Outcome {
  Offsets offsets;
  int64_t position = -1;
  ErrorCode error = ErrorCode::kNone;
};

// Reads the log in polls of config.max_poll_records.
Outcome read_all(const Log& log, int64_t start, const ConsumerConfig& config = {},
                 std::vector<AbortedTransaction> aborted = {}) {
  RangeSummary range = summarize_range(log, {start});
  RecordReader reader(range.batches, {start}, std::move(aborted));
  Decompressor decompressor;
  TopicPartition partition{"t", 0};
  Outcome outcome;
  while (!reader.finished() && outcome.error == ErrorCode::kNone) {
    PolledRecords out;
    outcome.error = reader.read(config, partition, decompressor, out).code();
    EXPECT_LE(out.records.size(), config.max_poll_records);
    for (const ConsumerRecord& record : out.records) {
      outcome.offsets.push_back(record.offset);
      EXPECT_LE(record.headers().size(), record.encoded_headers.size());
      if (config.check_crcs) {
        EXPECT_EQ(record.value, std::to_string(record.offset));
      }
    }
  }
  outcome.position = reader.position().offset;
  if (outcome.error != ErrorCode::kNone) return outcome;
  EXPECT_EQ(outcome.position, range.end.offset);
  outcome.error = range.error.code();
  return outcome;
}

TEST(RecordReader, StartsAtAnyOffsetInEveryCodec) {
  for (uint8_t codec = 0; codec < proto::kCodecCount; ++codec) {
    Log log;
    add_batch(log, {.base_offset = 10, .codec = static_cast<Codec>(codec)}, 7);
    add_batch(log, {.base_offset = 17, .codec = static_cast<Codec>(codec)}, 5);
    for (int64_t start = 10; start <= 22; ++start) {
      Outcome outcome = read_all(log, start, {.max_poll_records = 3});
      EXPECT_EQ(outcome.offsets, offset_range(start, 22));
      EXPECT_EQ(outcome.error, ErrorCode::kNone);
    }
  }
}

TEST(RecordReader, UncompressedRecordsAreNotCopied) {
  Log log;
  add_batch(log, {}, 1);
  Decompressor decompressor;
  PolledRecords out;
  TopicPartition partition{"t", 0};
  ASSERT_FALSE(RecordReader(log, {0}, {}).read({}, partition, decompressor, out));
  EXPECT_EQ(out.records.at(0).value->data(), as_text(log).data() + log.size() - 2);
}

TEST(RecordReader, IgnoresAPartialBatchAtTheEnd) {
  Log log;
  add_batch(log, {}, 2);
  size_t whole = log.size();
  add_batch(log, {.base_offset = 2}, 2);
  for (log.pop_back(); log.size() >= whole; log.pop_back()) {
    Outcome outcome = read_all(log, 0);
    EXPECT_EQ(outcome.offsets, offset_range(0, 2));
    EXPECT_EQ(outcome.error, ErrorCode::kNone);
  }
}

TEST(RecordReader, MovesPastRecordsThatCompactionRemoved) {
  Log log;
  add_batch(log, {}, 2);
  store_be<int32_t>(&log[23], 9);
  Outcome outcome = read_all(log, 0, {.check_crcs = false});
  EXPECT_EQ(outcome.offsets, offset_range(0, 2));
  EXPECT_EQ(outcome.position, 10);
  EXPECT_EQ(read_all(log, 5, {.check_crcs = false}).position, 10);
}

TEST(RecordReader, WrongCrcFollowsTheGoodRecordsAndKeepsThePosition) {
  Log log;
  add_batch(log, {}, 3);
  add_batch(log, {.base_offset = 3}, 3);
  log[log.size() - 2] ^= 1;
  Outcome outcome = read_all(log, 0);
  EXPECT_EQ(outcome.offsets, offset_range(0, 3));
  EXPECT_EQ(outcome.position, 3);
  EXPECT_EQ(outcome.error, ErrorCode::kCorruptMessage);
  EXPECT_EQ(read_all(log, 0, {.check_crcs = false}).offsets, offset_range(0, 6));
}

TEST(RecordReader, RejectsInconsistentHeaders) {
  auto error_with = [](size_t at, auto value) {
    Log log;
    add_batch(log, {}, 3);
    store_be(&log[at], value);
    return read_all(log, 0, {.check_crcs = false}).error;
  };
  for (ErrorCode error :
       {error_with(0, int64_t{-1}), error_with(0, INT64_MAX - 2), error_with(8, int32_t{5}), error_with(16, int8_t{1}),
        error_with(21, int16_t{7}), error_with(21, int16_t{4}), error_with(23, int32_t{-1}), error_with(23, int32_t{1}),
        error_with(57, int32_t{-1}), error_with(57, int32_t{2}), error_with(57, INT32_MAX)}) {
    EXPECT_EQ(error, ErrorCode::kCorruptMessage);
  }
}

TEST(RecordReader, DamagedBytesNeverMoveOffsetsBackwards) {
  Log intact;
  for (uint8_t codec = 0; codec < proto::kCodecCount; ++codec) {
    add_batch(intact, {.base_offset = codec * 20, .codec = static_cast<Codec>(codec)}, 20);
  }
  std::mt19937 random(1);
  for (int round = 0; round < 3000; ++round) {
    Log log = intact;
    for (int i = 0; i < 2; ++i) log[random() % log.size()] = static_cast<uint8_t>(random());
    Outcome outcome = read_all(log, 5, {.read_committed = true, .check_crcs = false}, {{-1, 0}});
    int64_t next = 5;
    for (int64_t offset : outcome.offsets) ASSERT_GE(offset, std::exchange(next, offset + 1));
    ASSERT_GE(outcome.position, next);
  }
}

// The reader has a fast path for records with short numbers, so the sizes here lie on both sides of its limits.
TEST(RecordReader, AgreesWithTheBrokersParser) {
  std::mt19937 random(2);
  const std::vector<uint8_t> bytes(9000, 0);
  auto number = [&] { return std::vector<size_t>{0, 1, 63, 64, 100, 8180, 8191, 8192}[random() % 8]; };
  auto field = [&] { return random() % 4 == 0 ? std::nullopt : std::optional(Bytes(bytes).first(number())); };
  auto same = [](NullableBytes ours, std::optional<Bytes> theirs) {
    if (!ours || !theirs) return !ours && !theirs;
    return ours->data() == as_text(*theirs).data() && ours->size() == theirs->size();
  };
  Decompressor decompressor;
  TopicPartition partition{"t", 0};
  for (int round = 0; round < 4000; ++round) {
    proto::BatchBuilder builder;
    for (int32_t i = 0, delta = 0; i < 3; ++i, delta += 1 + static_cast<int32_t>(number())) {
      std::vector<proto::RecordHeader> headers(random() % 4 / 3);
      builder.append_at(delta, static_cast<int64_t>(number()), field(), field(), headers);
    }
    Log log;
    ASSERT_TRUE(builder.build(log));
    if (round % 2 == 1) log[proto::kBatchHeaderSize + random() % 10] = static_cast<uint8_t>(random());
    PolledRecords out;
    Error error = RecordReader(log, {0}, {}).read({.check_crcs = false}, partition, decompressor, out);
    ASSERT_TRUE(round % 2 == 1 || (!error && out.records.size() == 3));
    proto::BatchView batch(log);
    proto::RecordIterator reference = batch.records();
    for (const ConsumerRecord& record : out.records) {
      proto::RecordView view;
      ASSERT_TRUE(reference.next(view));
      ASSERT_EQ(record.offset, batch.offset_of(view));
      ASSERT_EQ(record.timestamp, batch.timestamp_of(view));
      ASSERT_TRUE(same(record.key, view.key) && same(record.value, view.value));
      ASSERT_EQ(std::ssize(record.headers()), view.header_count);
    }
  }
}

TEST(RecordReader, DecompressesExactlyUpToTheLimit) {
  Log plain, log;
  add_batch(plain, {}, 2000);
  add_batch(log, {.codec = Codec::kZstd}, 2000);
  size_t size = plain.size() - proto::kBatchHeaderSize;
  EXPECT_EQ(read_all(log, 0, {.max_decompressed_bytes = size}).position, 2000);
  EXPECT_EQ(read_all(log, 0, {.max_decompressed_bytes = size - 1}).error, ErrorCode::kRecordTooLarge);
}

TEST(RecordReader, OnePollHoldsABoundedAmountOfDecompressedData) {
  Log log;
  std::vector<uint8_t> value(RecordReader::kMaxOpenedBytes / 2);
  for (int64_t offset = 0; offset < 3; ++offset) {
    proto::BatchBuilder builder({.base_offset = offset, .codec = Codec::kLz4});
    builder.append(0, std::nullopt, value);
    ASSERT_TRUE(builder.build(log));
  }
  Decompressor decompressor;
  PolledRecords out;
  TopicPartition partition{"t", 0};
  ASSERT_FALSE(RecordReader(log, {0}, {}).read({}, partition, decompressor, out));
  EXPECT_EQ(out.records.size(), 2U);
}

TEST(RecordReader, OmitsAbortedTransactionsAndMarkers) {
  Log log;
  auto data = [&](int64_t offset, int64_t producer, bool transactional = true) {
    add_batch(log, {.base_offset = offset, .producer_id = producer, .transactional = transactional}, 1);
  };
  auto marker = [&](int64_t offset, int64_t producer, proto::ControlType type) {
    proto::build_end_transaction_marker({.base_offset = offset, .producer_id = producer, .producer_epoch = 0}, 0, type,
                                        0, log);
  };
  data(10, 1);
  data(11, 2);
  marker(12, 2, proto::ControlType::kCommit);
  marker(13, 1, proto::ControlType::kAbort);
  data(14, 1);
  data(15, 2);
  data(16, -1, false);
  marker(17, 1, proto::ControlType::kCommit);
  data(18, 1);
  marker(19, 2, proto::ControlType::kAbort);
  marker(20, 1, proto::ControlType::kAbort);
  // The first transaction began before the fetched range, and the list is not sorted.
  std::vector<AbortedTransaction> aborted{{1, 18}, {1, 3}, {2, 15}};
  Outcome committed = read_all(log, 10, {.max_poll_records = 1, .read_committed = true}, aborted);
  EXPECT_EQ(committed.offsets, (Offsets{11, 14, 16}));
  EXPECT_EQ(committed.position, 21);
  EXPECT_EQ(read_all(log, 10, {}, aborted).offsets, (Offsets{10, 11, 14, 15, 16, 18}));
}

}  // namespace
}  // namespace pelton::client::detail::record_reader_test
