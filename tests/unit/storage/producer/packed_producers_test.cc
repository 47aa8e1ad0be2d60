#include "storage/producer/packed_producers.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <vector>

#include "storage/producer/producer_budget.h"

namespace pelton::storage::packed_producers_test {
namespace {

constexpr int64_t kWindowMs = ProducerBudget::kRetryWindowMs;

using Numbers = std::vector<int64_t>;

// A missing entry has no numbers.
Numbers numbers_of(const std::optional<ProducerEntry>& entry) {
  if (!entry) return {};
  Numbers numbers{entry->epoch, entry->coordinator_epoch, entry->last_timestamp, entry->transaction_first_offset};
  const auto add = [&](const ProducerBatch& batch) {
    numbers.insert(numbers.end(), {batch.last_sequence, batch.offset_delta, batch.last_offset, batch.timestamp});
  };
  for (const ProducerBatch& batch : entry->earlier()) add(batch);
  if (!entry->empty()) add(entry->last());
  return numbers;
}

std::map<int64_t, Numbers> contents_of(const PackedProducers& packed) {
  std::map<int64_t, Numbers> contents;
  packed.for_each([&](int64_t id, const ProducerEntry& entry) { contents[id] = numbers_of(entry); });
  EXPECT_EQ(contents.size(), packed.size());
  return contents;
}

struct PackedProducersTest : testing::TestWithParam<uint64_t> {
  int64_t any_number() {
    const std::array<int64_t, 5> choices{INT64_MIN, INT64_MAX, -1, 0, static_cast<int64_t>(random())};
    return choices[random() % choices.size()];
  }
  ProducerEntry any_entry() {
    ProducerEntry entry;
    entry.epoch = static_cast<int16_t>(random());
    entry.coordinator_epoch = static_cast<int32_t>(random());
    for (size_t left = random() % (ProducerEntry::kBatches + 2); left > 0; --left) {
      entry.add({static_cast<int32_t>(random()), static_cast<int32_t>(random()), any_number(), any_number()});
    }
    entry.last_timestamp = any_number();
    return entry;
  }

  std::mt19937_64 random{GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Seeds, PackedProducersTest, testing::Values(1, 2));

TEST_P(PackedProducersTest, KeepsEveryEntryExactlyAndLeavesItsCopiesAlone) {
  PackedProducers packed;
  std::map<int64_t, Numbers> model;
  PackedProducers copy;
  std::map<int64_t, Numbers> model_of_copy;
  for (int64_t step = 0; step < 3'000; ++step) {
    const int64_t id = step % 4 == 0 ? any_number() : static_cast<int64_t>(random() % 600);
    ASSERT_EQ(numbers_of(packed.find(id)), model[id]);
    ASSERT_EQ(numbers_of(packed.take(id)), model[id]);
    model.erase(id);
    if (step % 3 == 0) continue;
    const ProducerEntry entry = any_entry();
    packed.add({.id = id, .written_ms = step * kWindowMs / 1'000, .entry = entry});
    model[id] = numbers_of(entry);
    if (step != 2'000) continue;
    copy = packed;
    model_of_copy = model;
  }
  EXPECT_EQ(contents_of(packed), model);
  std::map<int64_t, Numbers> taken;
  while (!packed.empty()) {
    const StoredProducer producer = packed.take_any();
    taken[producer.id] = numbers_of(producer.entry);
  }
  EXPECT_EQ(taken, model);
  EXPECT_GT(copy.size(), 100U);
  EXPECT_EQ(contents_of(copy), model_of_copy);
}

TEST(PackedProducers, AShortLivedProducerTakesAtMost16Bytes) {
  constexpr int64_t kCount = 10'000;
  PackedProducers packed;
  for (int64_t offset = 0; offset < kCount; ++offset) {
    StoredProducer producer{.id = (int64_t{1} << 32) + (8 * offset)};
    producer.entry.set_epoch(0);
    producer.entry.add({.last_sequence = 0, .last_offset = offset, .timestamp = 1'800'000'000'000 + (2'000 * offset)});
    packed.add(producer);
  }
  EXPECT_LE(packed.bytes(), size_t{16} * kCount);
  EXPECT_FALSE(packed.has_markers());
}

TEST(PackedProducers, LaterProducersDoNotKeepTheOldestOnes) {
  PackedProducers packed;
  for (int64_t second = 0; second < 600; ++second) packed.add({.id = second * 7 % 600, .written_ms = second * 1'000});
  EXPECT_EQ(packed.oldest_written_ms(), kWindowMs - 1'000);
  while (packed.oldest_written_ms() < kWindowMs) packed.drop_oldest();
  for (int64_t second = 0; second < 600; ++second) {
    EXPECT_EQ(packed.find(second * 7 % 600).has_value(), second * 1'000 >= kWindowMs) << second;
  }
}

}  // namespace
}  // namespace pelton::storage::packed_producers_test
