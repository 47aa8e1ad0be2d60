// Requests of a broker in use: they take no memory from the allocator, and an append ends the wait for it in its own
// turn. A program of its own: it counts every allocation.
#include <algorithm>
#include <cstdlib>
#include <new>
#include <optional>

#include "proto/messages/fetch.h"
#include "proto/messages/produce.h"
#include "proto/records/batch_builder.h"
#include "tests/unit/broker/auth/single_acl.h"
#include "tests/unit/broker/served_broker.h"

namespace {
size_t allocations = 0;
bool counts = false;
}  // namespace

void* operator new(size_t size) {
  if (counts) ++allocations;
  if (void* memory = std::malloc(size)) return memory;
  throw std::bad_alloc();
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace pelton::broker {
namespace {

constexpr int32_t kPartitions = 2;
constexpr int kRecords = 10;

// A producer and a consumer of all partitions of a topic, who name it, or know its id and have a fetch session.
class Clients {
 public:
  Clients(test::ServedBroker& broker, bool by_id) : broker_(broker), by_id_(by_id) {
    if (by_id) id_ = broker.partition("t").topic_id();
    proto::BatchBuilder builder;
    for (int i = 0; i < kRecords; ++i)
      builder.append(1'700'000'000'000, as_bytes("key"), as_bytes("a value of some length"));
    EXPECT_TRUE(builder.build(batch_));
  }

  void send_produce() {
    proto::ProduceRequest::PartitionProduceData data[kPartitions];
    for (int32_t i = 0; i < kPartitions; ++i) data[i] = {.index = i, .records = proto::Records::of(batch_)};
    proto::ProduceRequest::TopicProduceData topic{.name = "t", .topic_id = id_, .partition_data = data};
    proto::ProduceRequest request{.acks = -1, .timeout_ms = 10'000, .topic_data = {&topic, 1}};
    broker_.send(request, produce_version());
  }
  void send_fetch(int64_t offset, int32_t max_wait_ms) {
    proto::FetchRequest::FetchPartition partitions[kPartitions];
    for (int32_t i = 0; i < kPartitions; ++i)
      partitions[i] = {.partition = i, .fetch_offset = offset, .partition_max_bytes = 1 << 20};
    proto::FetchRequest::FetchTopic topic{.topic = "t", .topic_id = id_, .partitions = partitions};
    proto::FetchRequest request;
    request.max_wait_ms = max_wait_ms;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.session_id = session_id_;
    request.session_epoch = by_id_ ? session_epoch_++ : -1;
    request.topics = {&topic, 1};
    broker_.send(request, fetch_version());
  }
  void receive_produced() {
    proto::ProduceResponse produced;
    broker_.receive(produced, produce_version());
    for (const auto& partition : produced.responses[0].partition_responses) EXPECT_EQ(partition.error_code, 0);
  }
  // The least high watermark.
  int64_t receive_fetched() {
    proto::FetchResponse fetched;
    broker_.receive(fetched, fetch_version());
    EXPECT_EQ(fetched.error_code, 0);
    session_id_ = fetched.session_id;
    EXPECT_EQ(session_id_ != 0, by_id_);
    if (fetched.responses.size() != 1) return -1;
    int64_t least = INT64_MAX;
    for (const auto& partition : fetched.responses[0].partitions) least = std::min(least, partition.high_watermark);
    return least;
  }

 private:
  int16_t produce_version() const { return by_id_ ? 13 : 9; }
  int16_t fetch_version() const { return by_id_ ? 17 : 12; }

  test::ServedBroker& broker_;
  const bool by_id_;
  Uuid id_;
  int32_t session_id_ = 0;
  int32_t session_epoch_ = 0;
  std::vector<uint8_t> batch_;
};

struct Use {
  const char* name;
  int shards;
  const char* flush_messages;
  bool by_id;
  bool with_acls = false;
};
constexpr const char* kPageCache = "9223372036854775807";

uint64_t skipped_ns = 0;
uint64_t paused_ns = 0;
uint64_t last_real_ns = 0;

class SkippingIo final : public pelton::test::TestIo {
 public:
  // A write during which the process is preempted would count as a slow disk, and send the next ones to workers.
  uint64_t now_ns() override {
    constexpr uint64_t kMaxStepNs = 1'000'000;
    const uint64_t real_ns = TestIo::now_ns();
    if (counts && real_ns - last_real_ns > kMaxStepNs) paused_ns += real_ns - last_real_ns - kMaxStepNs;
    last_real_ns = real_ns;
    return real_ns + skipped_ns - paused_ns;
  }
  // The dirty pages of other programs would send the writes to worker threads, which allocates.
  bool writeback_pressure() override { return false; }
};

class SkippingBroker final : public test::ServedBroker {
 public:
  using ServedBroker::ServedBroker;
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<SkippingIo>(); }
};

class SteadyStateTest : public ::testing::TestWithParam<Use> {
 protected:
  void SetUp() override {
    broker_.shuffle = false;
    if (GetParam().with_acls) test::enable_authorizer(broker_);
    broker_.start();
    broker_.create_topic("t", kPartitions, {{"flush.messages", GetParam().flush_messages}});
    if (GetParam().with_acls) test::allow_loopback_only(broker_, ResourceType::kTopic, "t", Operation::kAll);
    clients_.emplace(broker_, GetParam().by_id);
  }

  uint64_t sum(uint64_t (*of)(const BrokerShard& here)) const {
    uint64_t total = 0;
    for (int i = 0; i < GetParam().shards; ++i) total += of(broker_.server->shard(i));
    return total;
  }
  uint64_t begun() const { return sum([](const BrokerShard& here) { return uint64_t{here.counters.requests}; }); }
  uint64_t in_flight() const { return sum([](const BrokerShard& here) { return uint64_t{here.requests_in_flight}; }); }
  uint64_t waiting() const { return sum([](const BrokerShard& here) { return uint64_t{here.delayed_fetches}; }); }

  // In the turns from a request that was sent to its answer.
  size_t allocations_of_turns() {
    uint64_t before = begun();
    allocations = 0;
    for (int turn = 0; turn < 100'000 && (begun() == before || in_flight() > 0); ++turn) {
      counts = true;
      for (int i = 0; i < GetParam().shards; ++i) broker_.server->shard(i).shard.loop().run_turn(false);
      counts = false;
    }
    return allocations;
  }

  // The metadata log is checked 120 times after a change, and those checks allocate. The last step makes every periodic
  // task start its interval again.
  void reach_steady_state() {
    for (int step = 0; step <= 130; ++step) {
      skipped_ns += step < 130 ? 1'000'000'000 : 61'000'000'000;
      for (int turn = 0; turn < 20; ++turn) {
        for (int i = 0; i < GetParam().shards; ++i) broker_.server->shard(i).shard.loop().run_turn(false);
      }
    }
  }

  SkippingBroker broker_{GetParam().shards};
  std::optional<Clients> clients_;
};

TEST_P(SteadyStateTest, ProduceAndFetchTakeNoMemory) {
  reach_steady_state();
  size_t taken = 0;
  for (int64_t round = 0; round < 300; ++round) {
    clients_->send_produce();
    size_t by_produce = allocations_of_turns();
    clients_->receive_produced();
    clients_->send_fetch(round * kRecords, 0);
    size_t by_fetch = allocations_of_turns();
    ASSERT_EQ(clients_->receive_fetched(), (round + 1) * kRecords);
    if (round >= 200) taken += by_produce + by_fetch;
    if (round == 100) skipped_ns += 1'000'000'000;  // A log gets a tail only a second after its journal exists.
  }
  // Index entries and tails are gathered in memory that has to grow now and then.
  EXPECT_LE(taken, 5u * kPartitions) << "by 200 requests";
}

using SyncedProduceTest = SteadyStateTest;

TEST_P(SyncedProduceTest, IsDelayedUntilThen) {
  const BrokerShard& here = broker_.server->shard(0);
  clients_->send_produce();
  broker_.turn_until([&] { return here.delayed_produces == 1 && here.produce_watches == kPartitions; });
  EXPECT_EQ(broker_.partition("t").high_watermark().offset, 0);
  clients_->receive_produced();
  EXPECT_EQ(here.delayed_produces, 0u);
  EXPECT_EQ(here.produce_watches, 0u);
}

// Its bytes may leave a turn later, where the file system has no reads that do not wait (tmpfs).
TEST_P(SteadyStateTest, AnAppendEndsTheWaitForIt) {
  clients_->send_fetch(0, 20'000);
  broker_.turn_until([&] { return waiting() == 1; });
  clients_->send_produce();
  if (GetParam().shards == 1) {  // in its turn
    broker_.turn_until([&] { return broker_.partition("t").high_watermark().offset == kRecords; });
    EXPECT_EQ(waiting(), 0u);
  }
  EXPECT_GE(clients_->receive_fetched(), 0);
}

INSTANTIATE_TEST_SUITE_P(Uses, SyncedProduceTest,
                         ::testing::Values(Use{"ByName", 1, "1", false}, Use{"ById", 1, "1", true}),
                         [](const auto& use) { return use.param.name; });

INSTANTIATE_TEST_SUITE_P(Uses, SteadyStateTest,
                         ::testing::Values(Use{"PageCacheByName", 1, kPageCache, false},
                                           Use{"SyncedByName", 1, "1", false}, Use{"SyncedById", 1, "1", true},
                                           Use{"TwoShardsPageCacheById", 2, kPageCache, true},
                                           Use{"TwoShardsSyncedById", 2, "1", true},
                                           Use{"TwoShardsWithAcls", 2, kPageCache, true, true}),
                         [](const auto& use) { return use.param.name; });

}  // namespace
}  // namespace pelton::broker
