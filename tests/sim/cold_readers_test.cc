// After a restart, every byte must be checked before a reader gets it. Readers then take turns, and the broker checks
// little more than it sends.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/config/load_config.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/fetch.h"
#include "proto/records/batch_builder.h"
#include "tests/sim/machine.h"

namespace pelton::sim::cold_readers_test {
namespace {

constexpr int32_t kKiB = 1024;
constexpr int32_t kBatchBytes = 4 * kKiB;
// Checks take equally long, and much longer than the network, so that their queue decides who is served.
constexpr SimIo::Shape kShape{.cached = 1.0, .task_low_ns = 45 * kMilli, .task_high_ns = 45 * kMilli};

// A restarted broker with one topic, all of whose pages are cached. Each batch has one record.
class Backlog {
 public:
  Backlog(int shards, const std::vector<int>& batches, int32_t batch_bytes = kBatchBytes)
      : machine(Machine::create([=](World&) { return config(shards); }, kShape)) {
    EXPECT_TRUE(machine.broker().start());
    proto::CreateTopicsRequest::CreatableTopicConfig page_cache{.name = "flush.messages", .value = "1000000"};
    proto::CreateTopicsRequest::CreatableTopic create{.name = "t",
                                                      .num_partitions = static_cast<int32_t>(batches.size()),
                                                      .replication_factor = 1,
                                                      .configs = {&page_cache, 1}};
    machine.ask(machine.connect(), proto::CreateTopicsRequest{.topics = {&create, 1}, .timeout_ms = 10'000}, 7);
    for (size_t index = 0; index < batches.size(); ++index)
      fill(static_cast<int32_t>(index), batches[index], batch_bytes);
    stop();
    EXPECT_TRUE(machine.broker().start());
    for (ShardId id = 0; id < machine.broker().shard_count(); ++id) {
      machine.until([&] { return !machine.broker().shard(id).partitions->opener().active(); });
    }
    read_bytes();
  }
  ~Backlog() { stop(); }
  Backlog(const Backlog&) = delete;
  Backlog& operator=(const Backlog&) = delete;

  // Returns what file threads have read since the previous call.
  uint64_t read_bytes() { return std::exchange(machine.disk().blocking_read_bytes, 0); }

  Machine& machine;

 private:
  static broker::BrokerConfig config(int shards) {
    broker::ConfigSources sources;
    sources.overrides = {"node.id=1", "listeners=PLAINTEXT://127.0.0.1:9092", "log.dirs=/data",
                         fmt::format("pelton.shards={}", shards)};
    std::vector<std::string> notices;
    return broker::load_config(sources, notices).value();
  }

  void fill(int32_t index, int count, int32_t batch_bytes) {
    const broker::TopicInfo& topic = *machine.broker().shard(0).catalog->find("t");
    broker::Partition& partition =
        *machine.broker().shard(topic.partition(index)->shard).partitions->find(topic.id, index);
    const std::vector<uint8_t> value(static_cast<size_t>(batch_bytes) - 70);
    std::deque<std::vector<uint8_t>> batches;
    for (int left = count; left > 0; --left) {
      proto::BatchBuilder builder;
      builder.append(machine.world().wall_ms(), std::nullopt, Bytes(value));
      ASSERT_TRUE(builder.build(batches.emplace_back()));
      ASSERT_EQ(std::ssize(batches.back()), batch_bytes);
      partition.append(batches.back(), storage::AppendOrigin::kClient, machine.world().wall_ms());
    }
    machine.broker().wake_all();
    machine.until([&] { return partition.high_watermark().offset == count; }, 1);
  }

  void stop() {
    machine.abort_links();
    machine.broker().request_stop(BrokerProcess::Exit::kDestroy);
    machine.until([&] { return !machine.broker().running(); }, 1);
  }
};

struct Limits {
  int32_t response = 0;
  int32_t partition = 0;
};

// It has no session, and names its partitions in ascending order.
class Reader {
 public:
  using Sizes = std::vector<int32_t>;

  Reader(Backlog& backlog, Limits limits) : machine_(backlog.machine), link_(machine_.connect()), limits_(limits) {}

  void send(std::function<void()> then) {
    std::vector<proto::FetchRequest::FetchPartition> named;
    named.reserve(offsets.size());
    for (const auto& [index, offset] : offsets)
      named.push_back({.partition = index, .fetch_offset = offset, .partition_max_bytes = limits_.partition});
    proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = named};
    const proto::FetchRequest request{
        .max_wait_ms = 500, .min_bytes = 1, .max_bytes = limits_.response, .session_epoch = -1, .topics = {&topic, 1}};
    link_.call(request, kVersion, [this, then = std::move(then)](proto::WireReader& in) {
      take(in);
      then();
    });
  }
  // Returns the bytes that each partition has got.
  Sizes fetch() {
    bool done = false;
    send([&] { done = true; });
    machine_.until([&] { return done; }, 1);
    return sizes_;
  }
  void assign_all(size_t partitions) {
    for (size_t index = 0; index < partitions; ++index) offsets[static_cast<int32_t>(index)] = 0;
  }

  std::map<int32_t, int64_t> offsets;
  uint64_t bytes = 0;

 private:
  static constexpr int16_t kVersion = 12;

  void take(proto::WireReader& in) {
    proto::FetchResponse response;
    ASSERT_TRUE(link_.decode(in, kVersion, response));
    sizes_.clear();
    for (const auto& row : response.responses.front().partitions) {
      EXPECT_EQ(row.error_code, 0);
      EXPECT_GE(row.high_watermark, offsets[row.partition_index]);
      const Bytes records = row.records.bytes;
      sizes_.push_back(static_cast<int32_t>(records.size()));
      bytes += records.size();
      if (records.empty()) continue;
      EXPECT_EQ(proto::BatchView(records).base_offset(), offsets[row.partition_index]);
      offsets[row.partition_index] += static_cast<int64_t>(records.size() / proto::BatchView(records).size());
    }
  }

  Machine& machine_;
  Link& link_;
  Limits limits_;
  Sizes sizes_;
};

class ColdReaders : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Shards, ColdReaders, testing::Values(1, 16));

// Returns the most responses that the others have got during one fetch.
int longest_wait(Backlog& backlog, std::deque<Reader>& readers, int fetches) {
  int responses = 0;
  int longest = 0;
  std::function<void(Reader&, int)> read_on = [&](Reader& reader, int left) {
    reader.send([&, left, before = responses] {
      longest = std::max(longest, responses++ - before);
      if (left > 1) read_on(reader, left - 1);
    });
  };
  for (Reader& reader : readers) read_on(reader, fetches);
  backlog.machine.until([&] { return responses == fetches * std::ssize(readers); }, 1);
  return longest;
}

TEST(ColdReaders, ConsumersOfTheirOwnPartitionsTakeTurns) {
  constexpr int kReaders = 24;
  constexpr int kFetches = 12;
  constexpr int kBatches = 32;  // One check in advance would serve several smaller fetches, which then count as turns.
  Backlog backlog(1, std::vector(kReaders, kFetches * kBatches));
  std::deque<Reader> readers;
  for (int32_t index = 0; index < kReaders; ++index)
    readers.emplace_back(backlog, Limits{1024 * kKiB, kBatches * kBatchBytes}).offsets[index] = 0;
  EXPECT_LE(longest_wait(backlog, readers, kFetches), 3 * kReaders);
}

TEST(ColdReaders, ConsumersOfOneSegmentTakeTurns) {
  constexpr int kReaders = 100;
  constexpr int kFetches = 8;
  constexpr int kBatchesApart = 40;
  Backlog backlog(1, {kReaders * kBatchesApart});
  std::deque<Reader> readers;
  for (int index = 0; index < kReaders; ++index)
    readers.emplace_back(backlog, Limits{1024 * kKiB, 2 * kBatchBytes}).offsets[0] = int64_t{index} * kBatchesApart;
  EXPECT_LE(longest_wait(backlog, readers, kFetches), 3 * kReaders);
}

TEST_P(ColdReaders, OnlyThePartitionsOfTheResponseAreLoaded) {
  constexpr Limits kLimits{(5 * 128 * kKiB) + (2 * kBatchBytes), 128 * kKiB};
  Backlog backlog(GetParam(), std::vector(48, 64));
  Reader reader(backlog, kLimits);
  reader.assign_all(48);
  Reader::Sizes expected(48);
  std::fill_n(expected.begin(), 5, kLimits.partition);
  expected[5] = 2 * kBatchBytes;
  EXPECT_EQ(reader.fetch(), expected);
  backlog.machine.run_for(500 * kMilli);
  EXPECT_LE(backlog.read_bytes(), reader.bytes * 3 / 2);
}

TEST_P(ColdReaders, BytesThatAPartitionLeavesGoToTheNextOnes) {
  constexpr Limits kLimits{40 * kBatchBytes, 16 * kBatchBytes};
  Backlog backlog(GetParam(), std::vector(48, 32));
  Reader reader(backlog, kLimits);
  // The first 20 partitions have 1 batch left, although their segments could fill the response.
  for (int32_t index = 0; index < 48; ++index) reader.offsets[index] = index < 20 ? 31 : 0;
  Reader::Sizes expected(48);
  std::fill_n(expected.begin(), 20, kBatchBytes);
  expected[20] = kLimits.partition;
  expected[21] = 4 * kBatchBytes;
  EXPECT_EQ(reader.fetch(), expected);
}

TEST_P(ColdReaders, ACheckedPartitionDoesNotTakeTheBytesOfAnEarlierOne) {
  constexpr Limits kLimits{24 * kBatchBytes, 16 * kBatchBytes};
  Backlog backlog(GetParam(), {16, 16, 16});
  Reader earlier(backlog, {1024 * kKiB, 1024 * kKiB});
  earlier.offsets = {{1, 0}, {2, 0}};
  earlier.fetch();
  Reader reader(backlog, kLimits);
  reader.assign_all(3);
  EXPECT_EQ(reader.fetch(), (Reader::Sizes{kLimits.partition, 8 * kBatchBytes, 0}));
}

TEST_P(ColdReaders, ARestThatNoBatchFitsLoadsOneMorePartition) {
  constexpr Limits kLimits{(256 * kKiB) + 100, 128 * kKiB};
  Backlog backlog(GetParam(), std::vector(48, 32));
  Reader reader(backlog, kLimits);
  reader.assign_all(48);
  reader.fetch();
  EXPECT_EQ(reader.bytes, 256U * kKiB);
  EXPECT_LE(backlog.read_bytes(), reader.bytes * 3 / 2);
}

TEST_P(ColdReaders, PartitionsWithLittleLagAreLoadedInOneRound) {
  Backlog backlog(GetParam(), std::vector(16, 256));
  Reader reader(backlog, {512 * kKiB, 512 * kKiB});
  for (int32_t index = 0; index < 16; ++index) reader.offsets[index] = 255;
  const uint64_t began_ns = backlog.machine.world().now_ns();
  EXPECT_EQ(reader.fetch(), Reader::Sizes(16, kBatchBytes));
  // A shard runs 4 checks at a time.
  EXPECT_LT(backlog.machine.world().now_ns() - began_ns, 8 * kShape.task_high_ns);
}

TEST(ColdReaders, AFetchThatHasWaitedTooLongRespondsWithWhatItHas) {
  constexpr size_t kPartitions = 1000;  // Their checks take more than 10 s.
  Backlog backlog(1, std::vector(kPartitions, 1));
  Reader reader(backlog, {8192 * kKiB, 8 * kKiB});
  reader.assign_all(kPartitions);
  const uint64_t began_ns = backlog.machine.world().now_ns();
  reader.fetch();
  EXPECT_LT(backlog.machine.world().now_ns() - began_ns, 6 * kSecond);
  EXPECT_GT(reader.bytes, kPartitions * kBatchBytes / 3);
  reader.fetch();
  reader.fetch();
  EXPECT_EQ(reader.bytes, kPartitions * kBatchBytes);
}

TEST_P(ColdReaders, EveryResponseHasABatchWhateverTheLimits) {
  for (const Limits limits : {Limits{0, 0}, Limits{100, 1024 * kKiB}, Limits{1024 * kKiB, 100}}) {
    Backlog backlog(GetParam(), {0, 2, 0, 1});
    Reader reader(backlog, limits);
    reader.assign_all(4);
    EXPECT_EQ(reader.fetch(), (Reader::Sizes{0, kBatchBytes, 0, 0}));
    EXPECT_EQ(reader.fetch(), (Reader::Sizes{0, kBatchBytes, 0, 0}));
    EXPECT_EQ(reader.fetch(), (Reader::Sizes{0, 0, 0, kBatchBytes}));
  }
}

}  // namespace
}  // namespace pelton::sim::cold_readers_test
