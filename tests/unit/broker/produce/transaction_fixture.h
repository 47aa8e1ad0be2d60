// A broker with one shard whose transaction coordinator is played by the test.
#pragma once

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/shard/transaction_channel.h"
#include "broker/data/produce/produce_shard.h"
#include "storage/format/transaction_index.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::test {

// Keeps every call until the test responds to it.
class ManualChannel final : public coordinator::TransactionChannel {
 public:
  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) override {
    adds.emplace_back(std::move(call), std::move(done));
  }
  void find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) override {
    queries.emplace_back(std::move(producer_ids), std::move(done));
  }
  void write_markers(const coordinator::Marker&, std::vector<coordinator::TransactionPartition>,
                     MarkersCallback) override {
    ADD_FAILURE() << "only coordinators write markers through the channel";
  }
  void next_producer_id(ProducerIdCallback) override { ADD_FAILURE() << "only coordinators need producer ids"; }

  std::deque<std::pair<coordinator::AddPartition, coordinator::ErrorCallback>> adds;
  std::deque<std::pair<std::vector<int64_t>, StatusCallback>> queries;
};

class TransactionFixture : public ::testing::Test {
 protected:
  struct Batch {
    int64_t producer = 7;
    int16_t epoch = 0;
    int32_t sequence = 0;
    int16_t version = 11;
    int16_t acks = -1;
  };

  void SetUp() override {
    start();
    broker_.create_topic("t", 1, {{"flush.messages", "1000000"}});
  }
  void start() { broker_.start(&channel_); }

  BrokerShard& shard() { return broker_.server->shard(0); }
  storage::Log& log() { return broker_.partition("t").log(); }

  void send(const Batch& batch, std::string_view topic_name = "t") {
    proto::BatchBuilder builder({.producer_id = batch.producer,
                                 .producer_epoch = batch.epoch,
                                 .base_sequence = batch.sequence,
                                 .transactional = true});
    builder.append(shard().shard.loop().wall_ms(), std::nullopt, as_bytes("v"));
    std::vector<uint8_t> bytes;
    ASSERT_TRUE(builder.build(bytes).has_value());
    proto::ProduceRequest::PartitionProduceData partition{.index = 0, .records = proto::Records::of(bytes)};
    proto::ProduceRequest::TopicProduceData topic{.name = topic_name, .partition_data = {&partition, 1}};
    proto::ProduceRequest request;
    request.transactional_id = "id";
    request.acks = batch.acks;
    request.timeout_ms = 60'000;
    request.topic_data = {&topic, 1};
    uint64_t handled = shard().counters.requests;
    broker_.send(request, batch.version);
    broker_.turn_until([&] { return shard().counters.requests > handled; });
  }

  // Receives the response to the only request in flight.
  proto::ErrorCode result() {
    proto::ProduceResponse response;
    broker_.receive(response, 11);  // The response is the same in versions 10 to 12.
    return static_cast<proto::ErrorCode>(response.responses[0].partition_responses[0].error_code);
  }

  // Responds to the next add_partition() call, and returns its argument.
  coordinator::AddPartition respond(proto::ErrorCode error) {
    await([&] { return !channel_.adds.empty(); });
    if (channel_.adds.empty()) return {};
    auto [call, done] = std::move(channel_.adds.front());
    channel_.adds.pop_front();
    done(error);
    return call;
  }

  proto::ErrorCode produce(const Batch& batch, proto::ErrorCode verification = proto::ErrorCode::kNone) {
    send(batch);
    respond(verification);
    return result();
  }

  proto::ErrorCode write_marker(const coordinator::Marker& marker) {
    std::optional<proto::ErrorCode> error;
    shard().services->produce.markers().write(broker_.partition("t"), marker,
                                              [&](proto::ErrorCode done) { error = done; });
    await([&] { return error.has_value(); });
    return error.value_or(proto::ErrorCode::kUnknownServerError);
  }

  // Unlike turn_until(), this also waits for timers.
  template <class Done>
  void await(Done&& done) {
    Loop& loop = shard().shard.loop();
    uint64_t deadline_ns = loop.now_ns() + 60'000'000'000;
    while (!done() && loop.now_ns() < deadline_ns) loop.run_turn(false);
    ASSERT_TRUE(done());
  }

  // Returns the first offsets of the aborted transactions.
  std::vector<int64_t> aborted() {
    auto slice = log().read(0, 1 << 20, log().written_end(), true);
    std::vector<int64_t> offsets;
    auto transactions = log().aborted_transactions(0, slice.value());
    for (const auto& each : transactions.value()) offsets.push_back(each.first_offset);
    return offsets;
  }

  ManualChannel channel_;
  ServedBroker broker_{1};
};

}  // namespace pelton::broker::test
