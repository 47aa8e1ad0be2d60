// Fetch as another broker sends it, which reads to the log's end and needs ClusterAction.
#include <functional>
#include <tuple>
#include <utility>

#include "proto/messages/fetch.h"
#include "proto/records/batch_builder.h"
#include "tests/unit/broker/auth/single_acl.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker {
namespace {

constexpr int32_t kFollower = 2;

using proto::ErrorCode;

// Its syncs do not end while they are held.
class HeldSyncs final : public pelton::test::TestIo {
 public:
  explicit HeldSyncs(const bool& held) : held_(held) {}
  void sync(FileFd file, Op& op) override { hold([this, file, &op] { TestIo::sync(file, op); }); }
  void sync_directory(FileFd file, Op& op) override {
    hold([this, file, &op] { TestIo::sync_directory(file, op); });
  }
  void poll(ReadyList& ready, std::optional<uint64_t> deadline_ns) override {
    if (!held_)
      for (auto& start : std::exchange(waiting_, {})) start();
    TestIo::poll(ready, deadline_ns);
  }

 private:
  void hold(std::function<void()> start) { held_ ? waiting_.push_back(std::move(start)) : start(); }
  const bool& held_;
  std::vector<std::function<void()>> waiting_;
};

class SlowDiskBroker final : public test::ServedBroker {
 public:
  ~SlowDiskBroker() override {
    held = false;
    if (server != nullptr) stop();
  }
  bool held = false;

 private:
  std::unique_ptr<pelton::test::TestIo> make_io() override { return std::make_unique<HeldSyncs>(held); }
};

class ReplicaFetchTest : public ::testing::Test {
 protected:
  void SetUp() override {
    test::enable_authorizer(broker_);
    broker_.start();
    broker_.create_topic("t");
    // No topic is made so here, but a data directory of Apache Kafka may know such partitions.
    for (ShardId shard = 0; shard < 2; ++shard) {
      const PartitionInfo* partition = broker_.server->shard(shard).catalog->find_partition("t", 0);
      const_cast<PartitionInfo*>(partition)->replicas.push_back(kFollower);
    }
    broker_.held = true;
    append(batch_);
    broker_.turn_until([&] { return broker_.partition("t").log().written_end().offset == 1; });
  }

  // `batch` stays until the end.
  void append(std::vector<uint8_t>& batch) {
    proto::BatchBuilder builder;
    builder.append(1'700'000'000'000, std::nullopt, as_bytes("v"));
    ASSERT_TRUE(builder.build(batch).has_value());
    auto appended = broker_.partition("t").append(batch, storage::AppendOrigin::kClient, 1'700'000'000'000);
    ASSERT_EQ(appended.error, ErrorCode::kNone);
  }

  void ask(int32_t replica, int64_t offset, int32_t max_wait_ms) {
    proto::FetchRequest::FetchPartition partition{
        .partition = 0, .fetch_offset = offset, .partition_max_bytes = 1 << 20};
    proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = {&partition, 1}};
    proto::FetchRequest request;
    request.replica_id = proto::BrokerId(replica);
    request.max_wait_ms = max_wait_ms;
    request.min_bytes = 1;
    request.max_bytes = 1 << 20;
    request.topics = {&topic, 1};
    broker_.send(request, 11);
  }
  // {error, high watermark, bytes}
  std::tuple<ErrorCode, int64_t, size_t> received() {
    proto::FetchResponse answer;
    broker_.receive(answer, 11);
    const auto& row = answer.responses[0].partitions[0];
    return {static_cast<ErrorCode>(row.error_code), row.high_watermark, row.records.bytes.size()};
  }

  std::tuple<ErrorCode, int64_t, size_t> fetch(int32_t replica) {
    ask(replica, 0, 0);
    return received();
  }
  uint64_t waiting() { return broker_.server->shard(0).fetch_watches + broker_.server->shard(1).fetch_watches; }

  std::vector<uint8_t> batch_;
  std::vector<uint8_t> second_;
  SlowDiskBroker broker_;
};

TEST_F(ReplicaFetchTest, AFollowerReadsWhatIsNotCommittedYet) {
  EXPECT_EQ(fetch(-1), std::tuple(ErrorCode::kNone, 0, 0u)) << "a consumer";
  EXPECT_EQ(fetch(kFollower), std::tuple(ErrorCode::kNone, 0, batch_.size()));
}

TEST_F(ReplicaFetchTest, AFollowerThatWaitsIsToldOfAWrite) {
  ask(kFollower, 1, 3'600'000);
  broker_.turn_until([&] { return waiting() == 1; });
  append(second_);
  EXPECT_EQ(received(), std::tuple(ErrorCode::kNone, 0, second_.size()));
}

TEST_F(ReplicaFetchTest, OfPartitionsThatItFollows) {
  for (int32_t other : {1, 3}) EXPECT_EQ(fetch(other), std::tuple(ErrorCode::kNotLeaderOrFollower, -1, 0u));
}

TEST_F(ReplicaFetchTest, NobodyElseDoes) {
  test::allow_on_cluster_only(broker_, Operation::kAlter);
  EXPECT_EQ(fetch(kFollower), std::tuple(ErrorCode::kTopicAuthorizationFailed, -1, 0u));
}

}  // namespace
}  // namespace pelton::broker
