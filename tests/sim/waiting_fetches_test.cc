// A hundred thousand fetches wait on one shard of a simulated broker: what each takes beyond its connection, and what
// they cost while they wait. They come over connections that have as many requests under way as one may have.
#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include <malloc.h>

#include <gtest/gtest.h>

#include "broker/core/shard/broker_shard.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/fetch.h"
#include "tests/sim/machine.h"

namespace pelton::sim {
namespace {

constexpr int kFetches = 100'000;
constexpr int kEach = 64;  // pelton.max.in.flight.requests.per.connection
constexpr int16_t kVersion = 12;
constexpr int32_t kWaitMs = 3'600'000;
constexpr size_t kMostBytes = 512;

broker::BrokerConfig waiting_config(World& world) {
  broker::BrokerConfig config = sim_config(world, 1);
  config.shelve_fetches_above = broker::BrokerConfig().shelve_fetches_above;
  // A hundred thousand requests take a while on simulated sockets.
  config.request_receive_timeout_ms = config.connection_setup_timeout_ms = config.connections_max_idle_ms = 0;
  return config;
}

size_t bytes_in_use() {
  struct mallinfo2 heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

// Sent as it is, by a client that keeps nothing of it: what grows is the broker's.
std::string fetch_frame(int32_t max_wait_ms) {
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
  std::string frame(proto::kFrameSizeBytes + head + request.size(kVersion), '\0');
  MutableBytes bytes(reinterpret_cast<uint8_t*>(frame.data()), frame.size());
  store_be<int32_t>(bytes.data(), static_cast<int32_t>(frame.size() - proto::kFrameSizeBytes));
  proto::WireWriter out(bytes.subspan(proto::kFrameSizeBytes));
  proto::write_request_header(out, key, kVersion, 1, "c");
  request.encode(out, kVersion);
  return frame;
}

std::string fetch_frames(int32_t max_wait_ms) {
  std::string frames;
  for (int i = 0; i < kEach; ++i) frames += fetch_frame(max_wait_ms);
  return frames;
}

// The same on each; a connection takes what fits.
void send(Machine& run, const std::vector<SimNetwork::ConnectionPtr>& connections, std::string bytes) {
  std::vector<size_t> sent(connections.size());
  run.until([&] {
    for (size_t i = 0; i < sent.size(); ++i) {
      iovec piece{bytes.data() + sent[i], bytes.size() - sent[i]};
      if (piece.iov_len == 0) continue;
      sent[i] += static_cast<size_t>(std::max<int64_t>(connections[i]->send(Side::kClient, &piece, 1), 0));
    }
    return std::ranges::all_of(sent, [&](size_t count) { return count == bytes.size(); });
  });
}

TEST(WaitingFetches, TakeLittleAndCostNothing) {
  Machine& run = Machine::create(waiting_config);
  auto started = run.broker().start();
  ASSERT_TRUE(started.has_value()) << started.error();
  proto::CreateTopicsRequest::CreatableTopic topic{.name = "t", .num_partitions = 1, .replication_factor = 1};
  proto::CreateTopicsRequest create;
  create.topics = {&topic, 1};
  create.timeout_ms = 10'000;
  run.ask(run.connect(), create, 7);

  // Each has had as many answers: what a connection takes once is not the fetches'.
  std::vector<SimNetwork::ConnectionPtr> connections;
  for (int i = 0; i < kFetches / kEach; ++i) connections.push_back(run.network().connect(BrokerProcess::kPort));
  const broker::BrokerShard& shard = run.broker().shard(0);
  uint64_t others = shard.counters.requests;
  send(run, connections, fetch_frames(0));
  std::vector<uint8_t> answers(16'384);
  run.until([&] {
    bool got = false;
    for (const auto& connection : connections) got |= connection->recv(Side::kClient, answers) > 0;
    return !got && shard.counters.requests - others == connections.size() * kEach && shard.requests_in_flight == 0;
  });

  size_t before = bytes_in_use();
  send(run, connections, fetch_frames(kWaitMs));
  const uint64_t& waiting = shard.delayed_fetches;
  run.until([&] { return waiting == connections.size() * kEach; });
  size_t each = (bytes_in_use() - before) / waiting;
  std::printf("%lu fetches wait and take %zu bytes each beyond their connection\n", waiting, each);
  EXPECT_LE(each, kMostBytes);

  uint64_t turns = run.turns();
  uint64_t end = run.world().now_ns() + 60 * kSecond;
  run.until([&] { return run.world().now_ns() >= end; });
  std::printf("%lu turns of the shard in a minute of waiting\n", run.turns() - turns);
  EXPECT_LT(run.turns() - turns, connections.size()) << "who waits costs nothing";
  EXPECT_EQ(waiting, connections.size() * kEach);
}

}  // namespace
}  // namespace pelton::sim
