// Hundreds of fetches wait for one partition: whatever ends the waits, they are answered some in a turn of the shard,
// in order, each once. Both as requests and shelved.
#include <algorithm>
#include <vector>

#include <poll.h>

#include "proto/messages/delete_topics.h"
#include "proto/messages/fetch.h"
#include "proto/messages/produce.h"
#include "proto/records/batch_builder.h"
#include "reactor/core/work_budget.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::waiting_fetches_test {
namespace {

constexpr int32_t kFetches = 1'000;
constexpr int16_t kVersion = 12;
constexpr uint64_t kMaxInATurn = WorkBudget::kMaxUnits / WorkBudget::kExpensive;

class FetchClient {
 public:
  FetchClient(test::ServedBroker& broker, int32_t max_wait_ms, int32_t fetches = kFetches)
      : broker_(broker), fetches_(fetches) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(broker.port());
    EXPECT_EQ(::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    for (int32_t id = 1; id <= fetches_; ++id) send(id, max_wait_ms);
  }
  ~FetchClient() { ::close(socket_); }

  // True: an answer arrives without another turn of the broker.
  bool is_answered() const {
    pollfd readable{.fd = socket_, .events = POLLIN, .revents = 0};
    return ::poll(&readable, 1, 10'000) == 1;
  }

  // True: every answer is there, in order; `visit` has seen each.
  template <class Visit>
  bool receive_all(Visit&& visit) {
    std::vector<uint8_t> received;
    int32_t answers = 0;
    broker_.turn_until([&] {
      std::array<uint8_t, 65536> piece;
      ssize_t got = ::recv(socket_, piece.data(), piece.size(), MSG_DONTWAIT);
      if (got > 0) received.insert(received.end(), piece.begin(), piece.begin() + got);
      size_t at = 0;
      while (received.size() >= at + 8 && received.size() >= at + 4 + load_be<uint32_t>(received.data() + at)) {
        EXPECT_EQ(load_be<int32_t>(received.data() + at + 4), ++answers);
        size_t length = load_be<uint32_t>(received.data() + at);
        visit(Bytes(received).subspan(at + 4, length));
        at += 4 + length;
      }
      received.erase(received.begin(), received.begin() + static_cast<ptrdiff_t>(at));
      return answers == fetches_ || got == 0;
    });
    return answers == fetches_ && received.empty();
  }

 private:
  void send(int32_t id, int32_t max_wait_ms) {
    proto::FetchRequest::FetchPartition partition{.partition = 0, .fetch_offset = 0, .partition_max_bytes = 1 << 20};
    proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = {&partition, 1}};
    proto::FetchRequest request;
    request.max_wait_ms = max_wait_ms;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.session_epoch = -1;
    request.topics = {&topic, 1};
    auto key = static_cast<int16_t>(proto::FetchRequest::kApiKey);
    size_t head = proto::request_header_size(key, kVersion, "c");
    std::vector<uint8_t> frame(proto::kFrameSizeBytes + head + request.size(kVersion));
    proto::WireWriter out(frame);
    out.write_i32(static_cast<int32_t>(frame.size() - proto::kFrameSizeBytes));
    proto::write_request_header(out, key, kVersion, id, "c");
    request.encode(out, kVersion);
    EXPECT_EQ(::send(socket_, frame.data(), frame.size(), 0), static_cast<ssize_t>(frame.size()));
  }

  test::ServedBroker& broker_;
  int32_t fetches_;
  int socket_ = ::socket(AF_INET, SOCK_STREAM, 0);
};

class WaitingFetchesTest : public ::testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    if (GetParam()) broker_.config.shelve_fetches_above = 0;
    broker_.config.max_in_flight_per_connection = 2 * kFetches;
    broker_.start();
    broker_.create_topic("t");
  }
  uint64_t waiting() { return broker_.server->shard(0).delayed_fetches; }

  // Turns until nobody waits; the most whose wait ended in one turn.
  uint64_t most_in_a_turn() {
    uint64_t most = 0;
    while (uint64_t before = waiting()) {
      broker_.server->shard(0).shard.loop().run_turn(true);
      most = std::max(most, before - waiting());
    }
    return most;
  }
  void produce() {
    proto::BatchBuilder builder;
    builder.append(1'700'000'000'000, as_bytes("key"), as_bytes("value"));
    std::vector<uint8_t> batch;
    ASSERT_TRUE(builder.build(batch));
    proto::ProduceRequest::PartitionProduceData data{.index = 0, .records = proto::Records::of(batch)};
    proto::ProduceRequest::TopicProduceData topic{.name = "t", .partition_data = {&data, 1}};
    proto::ProduceRequest request{.acks = -1, .timeout_ms = 10'000, .topic_data = {&topic, 1}};
    broker_.send(request, 9);
  }

  test::ServedBroker broker_{1};
};

INSTANTIATE_TEST_SUITE_P(As, WaitingFetchesTest, ::testing::Bool(),
                         [](const auto& its) { return its.param ? "Shelved" : "Requests"; });

TEST_P(WaitingFetchesTest, OneIsAnsweredInTheTurnThatMakesItsRecordVisible) {
  FetchClient client(broker_, 3'600'000, 1);
  broker_.turn_until([&] { return waiting() == 1; });
  produce();
  broker_.turn_until([&] { return broker_.partition("t").high_watermark().offset == 1; });
  EXPECT_EQ(waiting(), 0u);
  EXPECT_TRUE(client.is_answered());
  EXPECT_TRUE(client.receive_all([](Bytes answer) { EXPECT_GT(answer.size(), 61u + 40); }));
}

TEST_P(WaitingFetchesTest, ARecordEndsTheWaitsOfSomeInATurn) {
  FetchClient client(broker_, 3'600'000);
  broker_.turn_until([&] { return waiting() == kFetches; });
  produce();
  broker_.turn_until([&] { return waiting() < kFetches; });
  EXPECT_GE(waiting(), kFetches - kMaxInATurn);
  produce();  // another one while they stand in line
  EXPECT_LE(most_in_a_turn(), kMaxInATurn);
  // 61 is the least that a batch takes.
  EXPECT_TRUE(client.receive_all([](Bytes answer) { EXPECT_GT(answer.size(), 61u + 40); }));
  EXPECT_EQ(broker_.server->shard(0).fetch_watches, 0u);
}

TEST_P(WaitingFetchesTest, TimeEndsTheWaitsOfSomeInATurn) {
  // The wheel ends those together that are due at about the same time.
  uint64_t before = broker_.server->shard(0).counters.requests;
  FetchClient client(broker_, 1'000);
  broker_.turn_until([&] { return broker_.server->shard(0).counters.requests == before + kFetches; });
  EXPECT_LE(most_in_a_turn(), kMaxInATurn);
  EXPECT_TRUE(client.receive_all([](Bytes answer) { EXPECT_LT(answer.size(), 100u); }));
}

TEST_P(WaitingFetchesTest, NobodyIsForgottenWhenTheTopicGoes) {
  FetchClient client(broker_, 3'600'000);
  broker_.turn_until([&] { return waiting() == kFetches; });
  proto::DeleteTopicsRequest request;
  std::string_view name = "t";
  request.topic_names = {&name, 1};
  request.timeout_ms = 10'000;
  broker_.send(request, 5);
  EXPECT_LE(most_in_a_turn(), kMaxInATurn);
  EXPECT_TRUE(client.receive_all([](Bytes) {}));
  EXPECT_EQ(broker_.server->shard(0).fetch_watches, 0u);
}

TEST_P(WaitingFetchesTest, NobodyIsForgottenWhenTheBrokerStops) {
  FetchClient client(broker_, 3'600'000);
  broker_.turn_until([&] { return waiting() == kFetches; });
  broker_.server->request_stop();
  EXPECT_LE(most_in_a_turn(), kMaxInATurn);
  EXPECT_TRUE(client.receive_all([](Bytes) {}));
}

}  // namespace
}  // namespace pelton::broker::waiting_fetches_test
