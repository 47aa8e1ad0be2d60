#include "client/producer/batch.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

#include "proto/records/batch_builder.h"

namespace pelton::client::detail::produce::batch_test {
namespace {

TEST(Batch, EncodesLikeTheBatchBuilderAtEveryVarintBoundary) {
  constexpr std::array<int64_t, 9> kDeltas{0, 63, 64, 8191, 8192, -1, -64, -65, int64_t{1} << 40};
  Batch batch(4 << 20);
  proto::BatchBuilder builder;
  for (size_t i = 0; i < 8300; ++i) {
    const std::string value(i < 100 ? 8100 + i : i % 71, 'v');
    const int64_t timestamp = 1000 + kDeltas[i % kDeltas.size()];
    const size_t headers = i / 100 == 1 ? i - 100 : 0;
    const ProducerRecord record{.value = value, .headers = std::vector<Header>(headers)};
    const size_t expected_size = batch.size() + batch.record_bytes(SizedRecord(record), timestamp);
    batch.append(SizedRecord(record), timestamp, {});
    ASSERT_EQ(batch.size(), expected_size);
    builder.append(timestamp, std::nullopt, as_bytes(value), std::vector<proto::RecordHeader>(headers));
  }
  std::vector<uint8_t> expected;
  ASSERT_TRUE(builder.build(expected));
  EXPECT_TRUE(std::ranges::equal(batch.seal({}), expected));
}

TEST(Receipts, KeepCallbacksOfEverySizeInOrder) {
  Receipts receipts;
  std::vector<int64_t> seen;
  auto owned = std::make_shared<int64_t>(7);
  for (size_t at = 0; at < 5; ++at) {
    std::array<int64_t, 5> words{};
    words[at] = 1;
    // The callback changes its captures, which must not affect the next one.
    auto callback = [&seen, words](const RecordMetadata&, const Error&) mutable {
      seen.insert(seen.end(), words.begin(), words.end());
      words.fill(9);
    };
    receipts.add(callback, 10);
    receipts.add(callback, 11);
    receipts.add({}, 12);
    receipts.add([&seen, owned](const RecordMetadata&, const Error&) { seen.push_back(*owned); }, 13);
    receipts.drain([&](DeliveryCallback& each, int64_t timestamp) {
      if (each) each({}, {});
      seen.push_back(timestamp);
    });
    const auto [a, b, c, d, e] = words;
    EXPECT_EQ(seen, (std::vector<int64_t>{a, b, c, d, e, 10, a, b, c, d, e, 11, 12, 7, 13}));
    EXPECT_EQ(owned.use_count(), 1);
    seen.clear();
  }
}

}  // namespace
}  // namespace pelton::client::detail::produce::batch_test
