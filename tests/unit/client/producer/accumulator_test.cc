#include "client/producer/accumulator.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <semaphore>
#include <string>
#include <vector>

#include "client/producer/send_window.h"
#include "client/runtime/runtime.h"

namespace pelton::client::detail::produce::accumulator_test {
namespace {

using namespace std::chrono_literals;

TEST(Partitioner, Murmur2MatchesTheVectorsOfKafkasUtilsTest) {
  EXPECT_EQ(murmur2("21"), -973932308);
  EXPECT_EQ(murmur2("foobar"), -790332482);
  EXPECT_EQ(murmur2("a-little-bit-long-string"), -985981536);
  EXPECT_EQ(murmur2("a-little-bit-longer-string"), -1486304829);
  EXPECT_EQ(murmur2("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8"), -58897971);
  EXPECT_EQ(murmur2("abc"), 479470107);
  std::vector<int> keys(3);
  for (int i = 0; i < 10; ++i) ++keys[static_cast<size_t>(partition_for_key("key-" + std::to_string(i), 3))];
  EXPECT_EQ(keys, (std::vector{3, 3, 4}));
}

// Each partition's leader is the broker with the same number.
void set_partitions(Topic& topic, int32_t count, int32_t leaderless = -1) {
  std::vector<PartitionInfo> infos;
  infos.reserve(static_cast<size_t>(count));
  for (int32_t i = 0; i < count; ++i) infos.push_back({.partition = i, .leader = i == leaderless ? -1 : i});
  topic.set_partitions(infos);
}

std::map<int32_t, int> choices(StickyPartitioner& partitioner, const Topic& topic, uint64_t now_ns = 0) {
  std::map<int32_t, int> counts;
  for (int i = 0; i < 8000; ++i) ++counts[partitioner.choose(topic, now_ns).index];
  return counts;
}

TEST(Partitioner, PrefersShortQueuesAndSkipsPartitionsWithoutALeader) {
  ProducerConfig config;
  StickyPartitioner partitioner(config, 1);
  Topic topic("t", 0);
  set_partitions(topic, 4, 3);
  topic.partition(1).queued_batches = 3;
  topic.partition(2).queued_batches = 1;
  auto counts = choices(partitioner, topic);  // The weights are 4, 1 and 3.
  EXPECT_NEAR(counts[0], 4000, 200);
  EXPECT_NEAR(counts[1], 1000, 200);
  EXPECT_NEAR(counts[2], 3000, 200);
  EXPECT_EQ(counts[3], 0);
  config.adaptive_partitioning = false;
  EXPECT_NEAR(choices(partitioner, topic)[1], 2667, 200);
}

TEST(Partitioner, ReachesEveryPartitionOfALargeTopicExceptThoseOfAStalledBroker) {
  ProducerConfig config;
  config.availability_timeout_ms = 10;
  StickyPartitioner partitioner(config, 1);
  Topic topic("t", 0);
  set_partitions(topic, 100);
  partitioner.set_stalled(5, true, 0);
  EXPECT_EQ(choices(partitioner, topic, ns_of_ms(10)).size(), 100U);
  EXPECT_FALSE(choices(partitioner, topic, ns_of_ms(11)).contains(5));
  partitioner.set_stalled(5, false, 0);
  EXPECT_TRUE(choices(partitioner, topic, ns_of_ms(11)).contains(5));
}

TEST(TopicTable, KeepsTopicsAndPartitionsInPlaceWhileItGrows) {
  TopicTable table;
  Topic& first = table.find_or_add("0");
  set_partitions(first, 1);
  Partition& partition = first.partition(0);
  set_partitions(first, 100);
  for (int i = 0; i < 100; ++i) table.find_or_add(std::to_string(i));
  EXPECT_EQ(table.find("0"), &first);
  EXPECT_EQ(&first.partition(0), &partition);
  EXPECT_EQ(table.all().size(), 100U);
  EXPECT_EQ(table.find("absent"), nullptr);
}

TEST(TopicTable, ComparesEveryByteOfAName) {
  for (std::string name = "n"; name.size() < 40; name += 'n') {
    EXPECT_TRUE(same_name(name, std::string(name)));
    EXPECT_FALSE(same_name(name, name + 'n'));
    for (size_t at = 0; at < name.size(); ++at) EXPECT_FALSE(same_name(name, std::string(name).replace(at, 1, "x")));
  }
}

struct Fixture {
  explicit Fixture(size_t batch_bytes, int32_t partitions = 1)
      : config{.batch_bytes = batch_bytes}, accumulator(config, runtime->loop().io(), [this] { ++wakes; }) {
    set_partitions(topic, partitions);
  }
  void append(int count, size_t bytes = 100) {
    std::string value(bytes, 'v');
    ProducerRecord record{.topic = "t", .value = value};
    DeliveryCallback callback;
    WaitBudget budget;
    for (int i = 0; i < count; ++i) {
      ASSERT_FALSE(accumulator.append(topic, {SizedRecord(record), kStickyPartition, 1, callback, budget}));
    }
  }
  // Returns the record count of each batch.
  std::vector<int32_t> drain(int32_t partition = 0) {
    std::vector<int32_t> counts;
    while (Batch* batch = Accumulator::take(topic.partition(partition))) {
      counts.push_back(batch->count());
      last_bytes = batch->seal({}).size();
      accumulator.retire(batch);
    }
    return counts;
  }

  ProducerConfig config;
  std::unique_ptr<Runtime> runtime = *Runtime::create({}, false);
  Topic topic{"t", 0};
  Accumulator accumulator;
  int wakes = 0;
  size_t last_bytes = 0;
};

TEST(Accumulator, FillsBatchesLikeTheJavaProducer) {
  Fixture small(1024);
  small.append(200);
  EXPECT_EQ(small.drain(), std::vector<int32_t>(25, 8));
  EXPECT_EQ(small.last_bytes, 933U);
  Fixture large(16384);
  large.append(200);
  EXPECT_EQ(large.drain(), (std::vector{148, 52}));
  Fixture none(0);
  none.append(3);
  EXPECT_EQ(none.drain(), (std::vector{1, 1, 1}));
}

TEST(Accumulator, AnOversizedRecordIsAloneInItsBatch) {
  Fixture f(1024);
  f.append(2, 1);
  f.append(1, 2000);
  f.append(3, 1);
  EXPECT_EQ(f.drain(), (std::vector{2, 1, 3}));
  EXPECT_EQ(f.accumulator.pool().usage().available_bytes, 33554432);
}

TEST(Accumulator, TheStickyPartitionChangesOnlyBetweenBatches) {
  Fixture f(1024, 3);
  f.append(2400);
  for (int32_t partition = 0; partition < 3; ++partition) {
    std::vector<int32_t> counts = f.drain(partition);
    EXPECT_GT(counts.size(), 50U);
    EXPECT_EQ(counts, std::vector<int32_t>(counts.size(), 8));
  }
}

TEST(Accumulator, WakesTheSenderOnlyWhenTheFirstBatchAppearsOrFills) {
  Fixture f(1024);
  std::vector<Partition*> changed;
  for (auto [records, wakes] : {std::pair{1, 1}, {7, 1}, {1, 2}, {50, 2}}) {
    f.append(records);
    EXPECT_EQ(f.wakes, wakes);
    f.accumulator.collect_changes(changed);
  }
  f.drain();
}

TEST(BatchPool, ServesWaitersInOrderAndReportsEachShortage) {
  std::counting_semaphore<> shortage(0);
  BatchPool pool(300, 100, [&] { shortage.release(); });
  WaitBudget none;
  std::vector<Batch*> held{*pool.acquire(100, none), *pool.acquire(100, none), *pool.acquire(100, none)};
  auto wait_for = [&](size_t bytes) {
    auto result = std::async(std::launch::async, [&pool, bytes] {
      WaitBudget budget(60s);
      return pool.acquire(bytes, budget);
    });
    shortage.acquire();
    return result;
  };
  auto large = wait_for(300);
  pool.release(held[0]);
  auto small = wait_for(100);  // It would fit, but must not pass.
  EXPECT_EQ(pool.usage().waiting_threads, 2);
  pool.release(held[1]);
  pool.release(held[2]);
  Batch* whole = *large.get();
  EXPECT_EQ(pool.usage().waiting_threads, 1);
  pool.release(whole);
  Batch* last = *small.get();

  auto refused = wait_for(300);
  pool.close();
  EXPECT_EQ(refused.get().error().code(), ErrorCode::kClosed);
  pool.release(last);
  EXPECT_EQ(pool.usage().available_bytes, 300);
}

TEST(BatchPool, RefusesAfterTheBudgetAndAllowsOneOverdraft) {
  BatchPool pool(100, 100, [] {});
  WaitBudget none;
  WaitBudget brief(1ms);
  Batch* batch = *pool.acquire(100, none);
  EXPECT_EQ(pool.acquire(100, none).error().code(), ErrorCode::kBufferExhausted);
  EXPECT_EQ(pool.acquire(100, brief).error().code(), ErrorCode::kBufferExhausted);
  Batch* overdrawn = pool.overdraw(100);
  ASSERT_NE(overdrawn, nullptr);
  EXPECT_EQ(pool.overdraw(100), nullptr);
  pool.release(overdrawn);
  pool.release(batch);
  EXPECT_EQ(*pool.acquire(100, none), batch);
  pool.release(batch);
}

TEST(BatchPool, DoesNotReuseBytesThatAreStillBeingWritten) {
  BatchPool pool(100, 100, [] {});
  WaitBudget none;
  Batch* batch = *pool.acquire(100, none);
  const std::shared_ptr<const void> in_write = batch->share_bytes();
  pool.release(batch);
  batch = *pool.acquire(100, none);
  EXPECT_NE(batch->share_bytes(), in_write);
  pool.release(batch);
}

TEST(SendWindow, PipelinesAfterTheFirstAcknowledgementAndNeverBeyondFiveBatches) {
  ProducerConfig config;
  SendWindow window(config);
  window.restart({1, 0});
  std::vector<std::unique_ptr<Batch>> batches;
  auto send = [&] {
    window.add(*batches.emplace_back(std::make_unique<Batch>(100)));
    return window.begin_attempt(*batches.back());
  };
  uint64_t first = send();
  EXPECT_FALSE(window.may_send(0));
  window.succeed(*window.end_attempt(first), 0);
  ASSERT_NE(window.pop_done(), nullptr);
  std::vector<uint64_t> attempts;
  while (attempts.size() < 10 && window.may_send(0)) attempts.push_back(send());
  ASSERT_EQ(attempts.size(), 5U);
  window.succeed(*window.end_attempt(attempts[4]), 0);
  EXPECT_EQ(window.pop_done(), nullptr);
  EXPECT_FALSE(window.may_send(0));

  for (size_t i = 0; i < 4; ++i) window.end_attempt(attempts[3 - i]);
  ASSERT_EQ(window.next_unsent(), batches[1].get());
  window.begin_attempt(*batches[1]);
  EXPECT_FALSE(window.may_send(0)) << "retries go one at a time";
}

TEST(SendWindow, MutesThePartitionWithOneRequestInFlight) {
  ProducerConfig config{.idempotent = false};
  SendWindow window(config);
  Batch batch(100);
  window.add(batch);
  window.begin_attempt(batch);
  EXPECT_TRUE(window.may_send(0));
  config.client.max_in_flight = 1;
  EXPECT_FALSE(window.may_send(0));
}

TEST(SendWindow, SequencesWrapToZero) {
  EXPECT_EQ(advance_sequence(INT32_MAX - 1, 1), INT32_MAX);
  EXPECT_EQ(advance_sequence(INT32_MAX, 1), 0);
  EXPECT_EQ(advance_sequence(INT32_MAX - 2, 8), 5);
}

}  // namespace
}  // namespace pelton::client::detail::produce::accumulator_test
