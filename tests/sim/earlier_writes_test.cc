// Requests that depend on the end of a log wait for the writes that came before them. The clock is simulated.
#include "broker/replica/partition/earlier_writes.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/core/config/load_config.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/list_offsets.h"
#include "proto/messages/produce.h"
#include "proto/messages/share_fetch.h"
#include "proto/messages/share_group_heartbeat.h"
#include "proto/records/batch_builder.h"
#include "tests/sim/machine.h"

namespace pelton::sim::earlier_writes_test {
namespace {

using proto::ErrorCode;

constexpr int64_t kLatest = -1;
constexpr int64_t kEarliest = -2;
constexpr int64_t kMaxTimestamp = -3;
constexpr uint64_t kMaxWaitNs = broker::EarlierWrites::kMaxWaitNs;
constexpr uint64_t kSlowSyncNs = kMaxWaitNs / 2;
// A request that does not wait has its response within this time.
constexpr uint64_t kRoundTripNs = kMaxWaitNs / 10;

using Outcome = std::variant<int64_t, ErrorCode>;
using Pending = std::optional<Outcome>;

Outcome outcome_of(int16_t error, int64_t offset) {
  return error == 0 ? Outcome(offset) : Outcome(static_cast<ErrorCode>(error));
}

broker::BrokerConfig two_shards(World& /*world*/) {
  broker::ConfigSources sources;
  sources.overrides = {
      "node.id=1",       "listeners=PLAINTEXT://127.0.0.1:9092", "log.dirs=/data",
      "pelton.shards=2", "offsets.topic.num.partitions=1",       "share.coordinator.state.topic.num.partitions=1"};
  std::vector<std::string> notices;
  return broker::load_config(sources, notices).value();
}

// The topic starts with one committed record.
class EarlierWritesTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(machine_.broker().start());
    link_ = &machine_.connect();
    other_ = &machine_.connect();
    proto::CreateTopicsRequest::CreatableTopic topic{.name = "t", .num_partitions = 1, .replication_factor = 1};
    machine_.ask(*link_, proto::CreateTopicsRequest{.topics = {&topic, 1}, .timeout_ms = 10'000}, 7);
    produce(*link_, -1);
    machine_.run_for(kSecond);
  }
  void TearDown() override {
    machine_.abort_links();
    machine_.broker().request_stop(BrokerProcess::Exit::kDestroy);
    machine_.until([&] { return !machine_.broker().running(); }, 1);
  }

  const broker::TopicInfo& topic() { return *machine_.broker().shard(0).catalog->find("t"); }
  broker::Partition& partition() {
    return *machine_.broker().shard(topic().partition(0)->shard).partitions->find(topic().id, 0);
  }
  void hold_syncs(uint64_t duration_ns) {
    machine_.disk().faults.syncs_hang_until_ns = machine_.world().now_ns() + duration_ns;
  }
  // Leaves offset 1 acknowledged, but not committed for this long.
  void write_unsynced(uint64_t duration_ns) {
    hold_syncs(duration_ns);
    produce(*link_, 1);
    machine_.until([&] { return link_->unanswered() == 0; }, 1);
    ASSERT_EQ(partition().high_watermark().offset, 1);
  }
  void end_warming() {
    partition().warmed();
    machine_.broker().wake_all();
  }

  void produce(Link& link, int16_t acks, proto::Codec codec = proto::Codec::kNone, size_t bytes = 10) {
    proto::BatchBuilder builder({.codec = codec});
    const std::vector<uint8_t> value(bytes);
    last_timestamp_ = machine_.world().wall_ms();
    builder.append(last_timestamp_, std::nullopt, Bytes(value));
    std::vector<uint8_t> batch;
    ASSERT_TRUE(builder.build(batch));
    proto::ProduceRequest::PartitionProduceData data{.index = 0, .records = proto::Records::of(batch)};
    proto::ProduceRequest::TopicProduceData row{.name = "t", .partition_data = {&data, 1}};
    const proto::ProduceRequest request{.acks = acks, .timeout_ms = 10'000, .topic_data = {&row, 1}};
    link.call(request, 9, acks == 0 ? Link::Handler() : [](proto::WireReader&) {});
  }

  const Pending& list_offset(Link& link, int64_t timestamp, int8_t isolation_level = 0) {
    proto::ListOffsetsRequest::ListOffsetsPartition query{.timestamp = timestamp};
    proto::ListOffsetsRequest::ListOffsetsTopic row{.name = "t", .partitions = {&query, 1}};
    const proto::ListOffsetsRequest request{
        .replica_id = proto::BrokerId(-1), .isolation_level = isolation_level, .topics = {&row, 1}};
    Pending& pending = pending_.emplace_back();
    link.call(request, 7, [&link, &pending](proto::WireReader& in) {
      proto::ListOffsetsResponse response;
      ASSERT_TRUE(link.decode(in, 7, response));
      pending = outcome_of(response.topics[0].partitions[0].error_code, response.topics[0].partitions[0].offset);
    });
    return pending;
  }

  const Pending& delete_records(Link& link, int64_t offset) {
    proto::DeleteRecordsRequest::DeleteRecordsPartition query{.offset = offset};
    proto::DeleteRecordsRequest::DeleteRecordsTopic row{.name = "t", .partitions = {&query, 1}};
    Pending& pending = pending_.emplace_back();
    const proto::DeleteRecordsRequest request{.topics = {&row, 1}, .timeout_ms = 10'000};
    link.call(request, 2, [&link, &pending](proto::WireReader& in) {
      proto::DeleteRecordsResponse response;
      ASSERT_TRUE(link.decode(in, 2, response));
      pending = outcome_of(response.topics[0].partitions[0].error_code, response.topics[0].partitions[0].low_watermark);
    });
    return pending;
  }

  // Joins a group that starts at the end. The outcome is the first offset that the member gets.
  const Pending& share_fetch(Link& link) {
    std::string_view name = "t";
    proto::ShareGroupHeartbeatRequest join{.group_id = "g", .member_id = "m", .member_epoch = 0};
    join.subscribed_topic_names = {&name, 1};
    machine_.ask(link, proto::FindCoordinatorRequest{.key = "g"}, 3);
    for (int attempt = 0; attempt < 3; ++attempt) {
      machine_.run_for(kSecond);
      machine_.ask(link, join, 1);
    }
    proto::ShareFetchRequest::FetchPartition query{.partition_index = 0};
    proto::ShareFetchRequest::FetchTopic row{.topic_id = topic().id, .partitions = {&query, 1}};
    const proto::ShareFetchRequest request{.group_id = "g",
                                           .member_id = "m",
                                           .max_wait_ms = 5'000,
                                           .min_bytes = 1,
                                           .max_records = 10,
                                           .batch_size = 10,
                                           .topics = {&row, 1}};
    Pending& pending = pending_.emplace_back();
    link.call(request, 1, [&link, &pending](proto::WireReader& in) {
      proto::ShareFetchResponse response;
      ASSERT_TRUE(link.decode(in, 1, response));
      pending = -1;
      for (const auto& each : response.responses) {
        if (const auto acquired = each.partitions[0].acquired_records; !acquired.empty())
          pending = acquired[0].first_offset;
      }
    });
    return pending;
  }

  Pending await(const Pending& pending) {
    machine_.until([&] { return pending.has_value(); }, 1);
    return pending;
  }
  Pending after(uint64_t duration_ns, const Pending& pending) {
    machine_.run_for(duration_ns);
    return pending;
  }

  Machine& machine_ = Machine::create(two_shards);
  Link* link_ = nullptr;
  Link* other_ = nullptr;
  int64_t last_timestamp_ = 0;
  std::deque<Pending> pending_;
};

TEST_F(EarlierWritesTest, EveryQueryForTheEndSeesAnAcknowledgedRecord) {
  write_unsynced(kSlowSyncNs);
  const Pending& latest = list_offset(*other_, kLatest);
  const Pending& stable = list_offset(*other_, kLatest, 1);
  const Pending& largest = list_offset(*other_, kMaxTimestamp);
  const Pending& by_time = list_offset(*other_, last_timestamp_);
  EXPECT_EQ(await(latest), Outcome(2));
  EXPECT_EQ(partition().high_watermark().offset, 2);
  EXPECT_EQ(await(stable), Outcome(2));
  EXPECT_EQ(await(largest), Outcome(1));
  EXPECT_EQ(await(by_time), Outcome(1));
}

TEST_F(EarlierWritesTest, OtherQueriesDoNotWait) {
  write_unsynced(kSlowSyncNs);
  EXPECT_EQ(after(kRoundTripNs, list_offset(*other_, kEarliest)), Outcome(0));
  delete_records(*other_, 1);
  machine_.run_for(kRoundTripNs);
  EXPECT_EQ(partition().log().log_start_offset(), 1);
}

TEST_F(EarlierWritesTest, DeleteRecordsTakesEffectBeforeTheNextRequest) {
  write_unsynced(kSlowSyncNs);
  const Pending& deletion = delete_records(*link_, 2);
  EXPECT_EQ(await(list_offset(*link_, kEarliest)), Outcome(2));
  EXPECT_EQ(deletion, Outcome(2));
}

// All three batches share one sync.
TEST_F(EarlierWritesTest, LaterWritesAreNeitherCountedNorDeleted) {
  partition().begin_warming();
  produce(*link_, 0);
  const Pending& latest = list_offset(*link_, kLatest);
  produce(*link_, 0);
  const Pending& deletion = delete_records(*link_, kLatest);
  machine_.run_for(kRoundTripNs);
  produce(*other_, 1);
  machine_.run_for(kRoundTripNs);
  end_warming();
  EXPECT_EQ(await(latest), Outcome(2));
  EXPECT_EQ(await(deletion), Outcome(3));
  EXPECT_EQ(partition().high_watermark().offset, 4);
}

TEST_F(EarlierWritesTest, LaterWritesAreNotAwaited) {
  write_unsynced(kSlowSyncNs);
  const Pending& latest = list_offset(*other_, kLatest);
  machine_.run_for(kRoundTripNs);
  write_unsynced(3 * kMaxWaitNs);
  EXPECT_EQ(after(kSlowSyncNs, latest), Outcome(2));
  EXPECT_EQ(partition().high_watermark().offset, 2);
}

TEST_F(EarlierWritesTest, ABatchInTheWorkerPoolCounts) {
  produce(*link_, 0, proto::Codec::kGzip, 1 << 20);
  EXPECT_EQ(await(list_offset(*link_, kLatest)), Outcome(2));
  produce(*link_, 0, proto::Codec::kGzip, 1 << 20);
  EXPECT_EQ(await(delete_records(*link_, kLatest)), Outcome(3));
}

TEST_F(EarlierWritesTest, AHungDiskEndsTheWaitAtTheHighWatermark) {
  write_unsynced(3 * kMaxWaitNs);
  const Pending& latest = list_offset(*link_, kLatest);
  const Pending& deletion = delete_records(*other_, 2);
  EXPECT_EQ(after(kMaxWaitNs - kRoundTripNs, latest), std::nullopt);
  EXPECT_EQ(after(2 * kRoundTripNs, latest), Outcome(1));
  EXPECT_EQ(deletion, Outcome(ErrorCode::kOffsetOutOfRange));
}

TEST_F(EarlierWritesTest, AFailedLogEndsTheWait) {
  write_unsynced(3 * kMaxWaitNs);
  const Pending& latest = list_offset(*link_, kLatest);
  const Pending& deletion = delete_records(*other_, kLatest);
  machine_.run_for(kRoundTripNs);
  partition().log().fail({EIO});
  machine_.broker().wake_all();
  EXPECT_EQ(after(kRoundTripNs, latest), Outcome(ErrorCode::kKafkaStorageError));
  EXPECT_EQ(deletion, latest);
}

TEST_F(EarlierWritesTest, TheDeletionOfTheTopicEndsTheWait) {
  partition().begin_warming();
  produce(*link_, 1);
  const Pending& latest = list_offset(*link_, kLatest);
  const Pending& deletion = delete_records(*link_, kLatest);
  machine_.run_for(kRoundTripNs);
  std::string_view name = "t";
  machine_.ask(*other_, proto::DeleteTopicsRequest{.topic_names = {&name, 1}, .timeout_ms = 10'000}, 5);
  EXPECT_EQ(after(kRoundTripNs, latest), Outcome(ErrorCode::kNotLeaderOrFollower));
  EXPECT_EQ(deletion, latest);
}

TEST_F(EarlierWritesTest, AClosedConnectionLeavesNoRequestBehind) {
  write_unsynced(kSlowSyncNs);
  list_offset(*other_, kLatest);
  delete_records(*other_, kLatest);
  machine_.run_for(kRoundTripNs);
  other_->abort();
  machine_.run_for(kMaxWaitNs);
  EXPECT_EQ(machine_.broker().shard(0).requests_in_flight + machine_.broker().shard(1).requests_in_flight, 0U);
  EXPECT_EQ(partition().log().log_start_offset(), 2);
}

TEST_F(EarlierWritesTest, AShareGroupStartsBetweenTheEarlierAndTheLaterWrites) {
  partition().begin_warming();
  produce(*link_, 1);
  const Pending& first = share_fetch(*other_);
  machine_.run_for(kSlowSyncNs);
  produce(*link_, 1);
  machine_.run_for(kRoundTripNs);
  end_warming();
  EXPECT_EQ(await(first), Outcome(2));
}

}  // namespace
}  // namespace pelton::sim::earlier_writes_test
