// What a consumer gets of the placeholders of a loss.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/format/placeholders.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::consumer_read_test {
namespace {

// Each letter of a layout is one offset: "r" is a record and "p" a placeholder. A capital begins a leader epoch.
struct LossyLog {
  explicit LossyLog(std::string_view layout, int32_t segment_bytes = 1 << 30)
      : h({.segment_bytes = segment_bytes, .index_interval_bytes = 100, .replicated = true}) {
    int32_t epoch = 0;
    for (const char letter : layout) {
      if (letter == 'R' || letter == 'P') ++epoch;
      const int64_t offset = h.log->next_offset();
      std::vector<uint8_t>& batch = h.batches.emplace_back();
      if (letter == 'p' || letter == 'P') append_placeholders(offset, offset + 1, {}, batch);
      if (batch.empty()) batch = test::make_batch({});
      proto::set_base_offset(batch, offset);
      proto::set_partition_leader_epoch(batch, epoch);
      EXPECT_EQ(h.log->append_replicated(batch, epoch, h.io.wall_ms()).error, proto::ErrorCode::kNone);
      h.settle();
    }
  }

  // Returns the offset of the first batch, and a letter for each whole one.
  std::string read(int64_t offset, int64_t skip_end = INT64_MAX, int64_t upper = -1, uint32_t max_bytes = 1 << 20) {
    const LogPosition limit = upper < 0 ? h.log->written_end() : h.log->position_of(upper).value_or(LogPosition());
    const auto slice = h.log->read_for_consumer(offset, max_bytes, limit, true, true, skip_end);
    if (!slice || slice->length == 0) return "nothing";
    std::vector<uint8_t> bytes(slice->length);
    EXPECT_TRUE(h.io.fs.pread(slice->file, bytes, slice->position));
    std::string found = std::to_string(slice->first_batch_offset);
    proto::BatchIterator batches(bytes);
    while (const auto batch = batches.next()) found += is_placeholder(*batch) ? 'p' : 'r';
    return found;
  }

  test::Harness h;
};

TEST(ConsumerRead, PassesPlaceholdersIfARecordFollows) {
  LossyLog log("rpPPrr");
  for (const int64_t offset : {1, 2, 3}) EXPECT_EQ(log.read(offset), "4rr");
  EXPECT_EQ(log.read(1, INT64_MAX, -1, 1), "4r");
}

TEST(ConsumerRead, PassesSegmentsThatHoldOnlyPlaceholders) {
  LossyLog log("rppPpr", 100);
  EXPECT_EQ(log.read(1), "5r");
}

TEST(ConsumerRead, NoResponseHasTwoPlaceholdersAfterARecord) {
  LossyLog log("rrrrRrrpPrRpPPr");
  EXPECT_EQ(log.read(0), "0rrrrrrrp");
  EXPECT_EQ(log.read(8), "9rrp");
  EXPECT_EQ(log.read(12), "14r");
}

TEST(ConsumerRead, SendsThePlaceholdersThatNoReadableRecordFollows) {
  LossyLog log("rprp");
  EXPECT_EQ(log.read(3), "3p") << "the log ends there";
  EXPECT_EQ(log.read(1, INT64_MAX, 2), "1p") << "the next record is not committed";
  EXPECT_EQ(log.read(1, 2).substr(0, 2), "1p") << "the consumer has to wait at the next offset";
}

TEST(ConsumerRead, OtherReadersGetEveryPlaceholder) {
  LossyLog log("rpPr");
  const size_t all = log.h.log->size_bytes() - test::make_batch({}).size();
  EXPECT_EQ(log.h.read_bytes(1, 1 << 20).size(), all);
  EXPECT_EQ(log.h.log->read_for_follower(1, 1 << 20, true, true)->length, all);
}

}  // namespace
}  // namespace pelton::storage::consumer_read_test
