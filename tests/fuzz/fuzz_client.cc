// Runs the real clients against a broker whose responses the input damages. The first byte selects the client.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/consumer/consumer_core.h"
#include "client/net/cluster.h"
#include "client/producer/producer_core.h"
#include "client/runtime/runtime.h"
#include "tests/fuzz/damaging_broker.h"

namespace pelton::client::detail {
namespace {

using namespace std::chrono_literals;

constexpr int kIterations = 100;

class CheckingListener final : public ClusterListener {
 public:
  void on_topic(const TopicMetadata& topic) override {
    CHECK(topic.error || !topic.partitions.empty());
    std::vector<int32_t> brokers = cluster->brokers();
    int32_t index = 0;
    for (const PartitionInfo& partition : topic.partitions) {
      CHECK(partition.partition == index++);
      CHECK(partition.leader == -1 || std::ranges::count(brokers, partition.leader) == 1);
      if (partition.leader >= 0) cluster->data_connection(partition.leader);
    }
  }
  void on_can_send(int32_t broker) override { CHECK(cluster->data_connection(broker) != nullptr); }
  void on_fatal_error(const Error& error) override { CHECK(static_cast<bool>(error)); }

  Cluster* cluster = nullptr;
};

void run_cluster(Io& io) {
  ClientConfig config;
  config.bootstrap_servers = {{"bootstrap", 9092}};
  Loop loop(io, /*shuffle=*/true);
  CheckingListener listener;
  int waiting = 0;
  Cluster cluster(loop, config, listener);
  listener.cluster = &cluster;
  cluster.watch("t");
  for (int i = 0; i < kIterations; ++i) {
    if (i % 10 == 9) {
      cluster.request_refresh();
      ++waiting;
      cluster.with_connection(i % 4 - 1, loop.now_ns() + 1'000'000'000, [&](Expected<Connection*> connection) {
        CHECK(!connection || (*connection)->can_send());
        --waiting;
      });
    }
    loop.run_turn(true);
  }
  cluster.close();
  CHECK(waiting == 0 && cluster.counters().requests_in_flight == 0, "every handler runs exactly once");
}

void run_producer(Io& io) {
  ProducerOptions options;
  options.sender_thread = false;
  int outstanding = 0;
  auto producer = *ProducerCore::create({{"bootstrap.servers", "bootstrap:9092"}, {"batch.size", "128"}}, options, &io);
  for (int i = 0; i < kIterations; ++i) {
    if (i % 4 == 0) {
      ++outstanding;
      producer->send({.topic = "t", .value = "value", .partition = i / 4 % 2},
                     [&](const RecordMetadata&, const Error&) { --outstanding; });
    }
    producer->poll(50ms);
  }
  producer->begin_close(0ms);
  while (!producer->closed()) producer->poll(50ms);
  CHECK(outstanding == 0, "every callback runs exactly once");
}

void run_consumer(Io& io, bool read_committed) {
  Properties properties{{"bootstrap.servers", "bootstrap:9092"},
                        {"auto.offset.reset", "earliest"},
                        {"check.crcs", "false"},  // Otherwise almost no damaged batch would be decoded.
                        {"isolation.level", read_committed ? "read_committed" : "read_uncommitted"}};
  auto owned_runtime = std::make_unique<Runtime>(io);
  Runtime& runtime = *owned_runtime;
  ConsumerCore consumer(*read_consumer_config(properties, {}), std::move(owned_runtime));
  CHECK(!consumer.assign({{"t", 0}, {"t", 1}}));
  for (int i = 0; i < kIterations; ++i) {
    runtime.poll(50ms);
    std::optional<TopicPartition> failed;
    Expected<ConsumerRecords> records = consumer.poll(0ms, failed);
    if (!records) continue;
    for (const ConsumerRecord& record : *records) {
      CHECK(record.topic == "t" && (record.partition == 0 || record.partition == 1) && record.offset >= 0);
      CHECK(record.headers().size() <= record.encoded_headers.size());
    }
  }
  // close() waits for the loop, so another thread has to call it.
  std::atomic<bool> closed{false};
  std::jthread closer([&] {
    consumer.close();
    closed = true;
  });
  while (!closed) {
    if (!runtime.poll(0ms)) std::this_thread::yield();
  }
}

}  // namespace
}  // namespace pelton::client::detail

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace pelton::client::detail;
  pelton::test::DamagingBroker broker({data, size});
  pelton::test::ScriptedIo io([&](pelton::test::ScriptedSocket& socket) { broker.serve(socket); });
  switch (int client = broker.take_byte() % 4) {
    case 0:
      run_cluster(io);
      break;
    case 1:
      run_producer(io);
      break;
    default:
      run_consumer(io, client == 3);
  }
  return 0;
}
