// The batches of dead-letter topics: which offsets they cover, and what they copy.
#include "broker/data/dead_letter/dead_letter_batch.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/records/batch_builder.h"

namespace pelton::broker::share::dead_letter_test {
namespace {

using Values = std::map<int64_t, std::optional<std::string>>;

// Each value is also the key of its record.
void add_source(DeadLetterInput& input, proto::Codec codec, const Values& values) {
  const int64_t base = values.begin()->first;
  proto::BatchBuilder batch({.base_offset = base, .codec = codec});
  for (const auto& [offset, value] : values) {
    const auto bytes = value ? std::optional(as_bytes(*value)) : std::nullopt;
    batch.append_at(static_cast<int32_t>(offset - base), 0, bytes, bytes);
  }
  ASSERT_TRUE(batch.build(input.source));
}

// Maps the offset header of each record to its value.
Values values_of(const DeadLetterBatch& batch) {
  Values values;
  proto::RecordIterator records = proto::BatchView(batch.bytes).records();
  for (proto::RecordView record; records.next(record);) {
    proto::RecordHeaderIterator headers = record.headers();
    for (proto::RecordHeader header; headers.next(header);) {
      if (as_text(header.key) != "__dlq.errors.offset") continue;
      auto& value = values[std::stoll(std::string(as_text(*header.value)))];
      if (record.value) value = as_text(*record.value);
    }
  }
  return values;
}

DeadLetterInput input_for(std::vector<DeadRange> ranges, size_t largest_batch = 1 << 20) {
  return {"workers", "jobs", 0, 1'000, {.largest_batch = largest_batch}, std::move(ranges)};
}

TEST(DeadLetterBatch, CopiesWhatTheSourceHasAndEndsWithIt) {
  DeadLetterInput input = input_for({{1, 4}, {6, 9}});
  add_source(input, proto::Codec::kNone, {{2, "two"}, {4, "four"}});
  add_source(input, proto::Codec::kZstd, {{5, "five"}, {6, "six"}});
  add_source(input, proto::Codec::kNone, {{7, "cut off"}});
  input.source.pop_back();
  const DeadLetterBatch batch = build_dead_letters(input, nullptr);
  EXPECT_EQ(batch.end_offset, 7);
  EXPECT_EQ(values_of(batch), (Values{{1, {}}, {2, "two"}, {3, {}}, {4, "four"}, {6, "six"}}));
}

TEST(DeadLetterBatch, RespectsTheBatchSizeOfTheTopic) {
  DeadLetterInput input = input_for({{0, 1'000'000'000}}, 1'000);
  add_source(input, proto::Codec::kGzip, {{0, std::string(600, 'x')}, {1, "small"}, {2, std::string(300, 'y')}});
  const DeadLetterBatch batch = build_dead_letters(input, nullptr);
  EXPECT_EQ(batch.end_offset, 2);
  EXPECT_EQ(values_of(batch), (Values{{0, {}}, {1, "small"}}));
  const DeadLetterBatch rejected = build_dead_letters(input_for({{0, 5}}, 100), nullptr);
  EXPECT_EQ(rejected.error, proto::ErrorCode::kMessageTooLarge);
  EXPECT_EQ(rejected.end_offset, 1);
}

TEST(DeadLetterBatch, ACompactedTopicAcceptsRecordsWithoutAKey) {
  DeadLetterInput input = input_for({{0, 2}});
  input.rules.records.key_needed = true;
  add_source(input, proto::Codec::kNone, {{0, "zero"}, {1, {}}, {2, "two"}});
  const DeadLetterBatch batch = build_dead_letters(input, nullptr);
  ASSERT_EQ(batch.error, proto::ErrorCode::kNone);
  std::vector<std::string> keys;
  proto::RecordIterator records = proto::BatchView(batch.bytes).records();
  for (proto::RecordView record; records.next(record);) keys.emplace_back(as_text(record.key.value_or(Bytes{})));
  EXPECT_EQ(keys, (std::vector<std::string>{"zero", "workers:jobs:0:1", "two"}));
}

}  // namespace
}  // namespace pelton::broker::share::dead_letter_test
