// Counts the messages between shards that waiting fetches cause. The count follows the partitions that change, and not
// the number of shards or of readers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/core/config/load_config.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/data/share/share_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/share_fetch.h"
#include "proto/messages/share_group_heartbeat.h"
#include "proto/records/batch_builder.h"
#include "tests/sim/machine.h"

namespace pelton::sim::fetch_messages_test {
namespace {

constexpr int32_t kPartitions = 64;
constexpr int32_t kFollower = 2;
constexpr int32_t kLongWaitMs = 5'000;

class Rig {
 public:
  explicit Rig(int shards, bool parks = false)
      : machine(Machine::create([=](World&) {
          broker::ConfigSources sources;
          sources.overrides = {"node.id=1",
                               "listeners=PLAINTEXT://127.0.0.1:9092",
                               "log.dirs=/data",
                               "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                               "super.users=User:ANONYMOUS",
                               fmt::format("pelton.shards={}", shards),
                               "offsets.topic.num.partitions=1",
                               "share.coordinator.state.topic.num.partitions=1"};
          std::vector<std::string> notices;
          broker::BrokerConfig config = broker::load_config(sources, notices).value();
          if (parks) config.shelve_fetches_above = 0;
          return config;
        })) {
    EXPECT_TRUE(machine.broker().start());
    proto::CreateTopicsRequest::CreatableTopicConfig page_cache{.name = "flush.messages", .value = "1000000"};
    proto::CreateTopicsRequest::CreatableTopic create{
        .name = "t", .num_partitions = kPartitions, .replication_factor = 1, .configs = {&page_cache, 1}};
    machine.ask(machine.connect(), proto::CreateTopicsRequest{.topics = {&create, 1}, .timeout_ms = 10'000}, 7);
    // A data directory of Apache Kafka may list other replicas. The shards share the snapshot.
    for (const broker::PartitionInfo& info : topic().partitions)
      const_cast<broker::PartitionInfo&>(info).replicas.push_back(kFollower);
  }
  ~Rig() {
    machine.abort_links();
    machine.broker().request_stop(BrokerProcess::Exit::kDestroy);
    machine.until([&] { return !machine.broker().running(); }, 1);
  }
  Rig(const Rig&) = delete;
  Rig& operator=(const Rig&) = delete;

  const broker::TopicInfo& topic() { return *machine.broker().shard(0).catalog->find("t"); }
  broker::BrokerShard& owner_of(int32_t index) { return machine.broker().shard(topic().partition(index)->shard); }
  template <class Get>
  uint64_t sum(Get get) {
    uint64_t total = 0;
    for (ShardId id = 0; id < machine.broker().shard_count(); ++id) total += get(machine.broker().shard(id));
    return total;
  }

  // Appends on the owner, so that no request adds messages. It returns the size once a producer would be acknowledged.
  size_t append(int32_t index) {
    broker::Partition& partition = *owner_of(index).partitions->find(topic().id, index);
    proto::BatchBuilder builder;
    builder.append(machine.world().wall_ms(), std::nullopt, as_bytes("value"));
    EXPECT_TRUE(builder.build(batches_.emplace_back()));
    const auto appended = partition.append(batches_.back(), storage::AppendOrigin::kClient, machine.world().wall_ms());
    machine.broker().wake_all();
    machine.until([&] { return partition.high_watermark().offset > appended.last_offset; }, 1);
    return batches_.back().size();
  }

  // Returns the messages since the previous call, after the broker has come to rest.
  uint64_t messages() {
    machine.run_for(20 * kMilli);
    const uint64_t total = sum([](broker::BrokerShard& each) { return each.shard.messages_sent(); });
    return total - std::exchange(messages_, total);
  }

  Machine& machine;

 private:
  std::deque<std::vector<uint8_t>> batches_;
  uint64_t messages_ = 0;
};

struct Kind {
  bool session = false;
  int32_t replica = -1;
};

// It continues at the high watermark of each partition that has brought records.
class Reader {
 public:
  Reader(Rig& rig, Kind kind, int32_t partitions) : rig_(rig), link_(rig.machine.connect()), kind_(kind) {
    for (int32_t index = 0; index < partitions; ++index) offsets_[index] = 0;
    changed_ = offsets_;
  }

  void send(int32_t max_wait_ms, int32_t min_bytes = 1) {
    std::vector<proto::FetchRequest::FetchPartition> named;
    for (const auto& [index, offset] : kind_.session ? changed_ : offsets_)
      named.push_back({.partition = index,
                       .current_leader_epoch = leader_epoch,
                       .fetch_offset = offset,
                       .partition_max_bytes = 1 << 20});
    changed_.clear();
    proto::FetchRequest::FetchTopic topic{.topic = "t", .partitions = named};
    const proto::FetchRequest request{.replica_id = proto::BrokerId(kind_.replica),
                                      .max_wait_ms = max_wait_ms,
                                      .min_bytes = min_bytes,
                                      .session_id = session_id_,
                                      .session_epoch = kind_.session ? epoch_++ : -1,
                                      .topics = {&topic, named.empty() ? 0U : 1U}};
    bytes_.reset();
    link_.call(request, kVersion, [this](proto::WireReader& in) { on_response(in); });
  }
  [[nodiscard]] bool has_response() const { return bytes_.has_value(); }
  // Returns the bytes of records in the response.
  size_t receive() {
    rig_.machine.until([&] { return has_response(); }, 1);
    return *bytes_;
  }
  size_t fetch(int32_t max_wait_ms) {
    send(max_wait_ms);
    return receive();
  }

  int32_t leader_epoch = -1;

 private:
  static constexpr int16_t kVersion = 12;

  void on_response(proto::WireReader& in) {
    proto::FetchResponse response;
    ASSERT_TRUE(link_.decode(in, kVersion, response));
    session_id_ = response.session_id;
    bytes_ = 0;
    for (const auto& topic : response.responses) {
      for (const auto& row : topic.partitions) {
        EXPECT_EQ(row.error_code, 0);
        *bytes_ += row.records.bytes.size();
        if (row.records.bytes.empty()) continue;
        changed_[row.partition_index] = offsets_[row.partition_index] = row.high_watermark;
      }
    }
  }

  Rig& rig_;
  Link& link_;
  Kind kind_;
  std::map<int32_t, int64_t> offsets_;
  std::map<int32_t, int64_t> changed_;
  int32_t session_id_ = 0;
  int32_t epoch_ = 0;
  std::optional<size_t> bytes_;
};

class FetchMessages : public testing::TestWithParam<std::tuple<int, Kind>> {
 protected:
  void SetUp() override {
    for (int i = 0; i < 2; ++i) {
      reader_.fetch(0);
      rig_.messages();
    }
  }

  Rig rig_{std::get<0>(GetParam())};
  Reader reader_{rig_, std::get<1>(GetParam()), kPartitions};
};

INSTANTIATE_TEST_SUITE_P(With, FetchMessages,
                         testing::Combine(testing::Values(2, 16),
                                          testing::Values(Kind{}, Kind{.session = true}, Kind{.replica = kFollower},
                                                          Kind{.session = true, .replica = kFollower})));

TEST_P(FetchMessages, ARecordCostsAtMostOneMessage) {
  for (int32_t index = 0; index < 20; ++index) {
    reader_.send(kLongWaitMs);
    EXPECT_EQ(rig_.messages(), 0U) << "to read and to wait";
    const size_t bytes = rig_.append(index / 2);
    EXPECT_EQ(reader_.receive(), bytes);
    EXPECT_LE(rig_.messages(), 1U);
  }
}

TEST_P(FetchMessages, APollThatFindsNothingCostsNone) {
  for (const int32_t max_wait_ms : {0, 10, 10}) EXPECT_EQ(reader_.fetch(max_wait_ms), 0U);
  EXPECT_EQ(rig_.messages(), 0U);
}

TEST_P(FetchMessages, AFetchSeesEveryAcknowledgedRecord) {
  for (int round = 0; round < 100; ++round) {
    // A shard that stands still finds the request and the deliveries at once.
    for (ShardId id = 0; id < rig_.machine.broker().shard_count() && round % 2 == 0; ++id) {
      if (rig_.machine.broker().shard(id).services->sessions.size() > 0) rig_.machine.broker().pause(5 * kMilli, id);
    }
    const auto index = static_cast<int32_t>(rig_.machine.world().below(kPartitions));
    size_t bytes = 0;
    for (int left = 1 + (round % 3); left > 0; --left) bytes += rig_.append(index);
    ASSERT_EQ(reader_.fetch(0), bytes) << "round " << round;
    ASSERT_EQ(reader_.fetch(0), 0U);
  }
}

TEST_P(FetchMessages, MinBytesAddsUpOverShards) {
  const size_t bytes = rig_.append(0);
  reader_.send(kLongWaitMs, static_cast<int32_t>(5 * bytes));
  for (const int32_t index : {0, 1, 1, 2}) {
    rig_.messages();
    EXPECT_FALSE(reader_.has_response());
    rig_.append(index);
  }
  rig_.messages();
  ASSERT_TRUE(reader_.has_response());
  EXPECT_EQ(reader_.receive(), 5 * bytes);
}

TEST_P(FetchMessages, AnIdleSubscriptionCostsAndPinsNothing) {
  reader_.fetch(10);
  const int32_t replica = std::get<1>(GetParam()).replica;
  const auto holds_lookup = [&](broker::BrokerShard& at) {
    broker::PartitionReader key{.topic_id = rig_.topic().id, .follower = replica, .leader_only = replica >= 0};
    if (replica >= 0) key.reads_to = broker::ReadsTo::kLogEnd;
    key.index = &at == &rig_.owner_of(0) ? 1 : 0;
    const auto found = at.services->fetch_shards[at.shard.id()].subscriptions.find(key);
    return found && found->use_lookup(0, INT32_MAX) != nullptr;
  };
  for (const int32_t index : {0, 1}) rig_.append(index);
  EXPECT_LE(rig_.messages(), 2U);
  EXPECT_EQ(rig_.sum(holds_lookup), 1U);
  rig_.machine.run_for(110 * kMilli);
  EXPECT_EQ(rig_.sum(holds_lookup), 0U);
  rig_.messages();
  for (int32_t i = 0; i < 20; ++i) rig_.append(i % 2);
  EXPECT_EQ(rig_.messages(), 0U);
}

TEST(Subscriptions, ExpireWhenUnusedAndAreCreatedAgain) {
  Rig rig(4);
  const auto count = [&] {
    return rig.sum(
        [](broker::BrokerShard& at) { return at.services->fetch_shards[at.shard.id()].subscriptions.size(); });
  };
  Reader reader(rig, {.session = true}, kPartitions);
  for (int i = 0; i < 3; ++i) reader.fetch(10);
  EXPECT_EQ(count(), size_t{kPartitions});
  rig.machine.run_for(121 * kSecond);
  EXPECT_EQ(count(), 0U);
  reader.send(kLongWaitMs);
  rig.messages();
  for (const int32_t index : {0, 1, 2, 3}) rig.append(index);
  EXPECT_GT(reader.receive(), 0U);
}

TEST(Subscriptions, AllNegativeEpochsShareOne) {
  Rig rig(2);
  Reader reader(rig, {}, kPartitions);
  for (; reader.leader_epoch > -5; --reader.leader_epoch) {
    rig.messages();
    reader.fetch(0);
  }
  EXPECT_EQ(rig.messages(), 0U);
}

TEST(Subscriptions, ReadersOfOneShardShareAMessageAndALookup) {
  constexpr int kShards = 4;
  for (const bool parks : {false, true}) {
    Rig rig(kShards, parks);
    std::deque<Reader> readers;
    for (int i = 0; i < 10 * kShards; ++i) readers.emplace_back(rig, Kind{.session = i % 2 == 0}, 1).fetch(0);
    for (int round = 0; round < 3; ++round) {
      rig.messages();
      for (Reader& reader : readers) reader.send(kLongWaitMs, /*min_bytes=*/1 + (10 * round));
      EXPECT_EQ(rig.messages(), 0U);
      ASSERT_LT(rig.owner_of(0).delayed_fetches, readers.size() / 2);
      const size_t bytes = rig.append(0);
      for (Reader& reader : readers) EXPECT_EQ(reader.receive(), bytes);
      EXPECT_EQ(rig.messages(), kShards - 1U);
    }
  }
}

TEST(IdleShards, AreWokenForTheBudgetsOnlyAfterAShortage) {
  constexpr int kShards = 8;
  Rig rig(kShards);
  const auto messages_of_a_poll = [&] {
    rig.machine.run_for(2 * kSecond);
    return rig.messages();
  };
  messages_of_a_poll();
  EXPECT_EQ(messages_of_a_poll(), 0U);
  {
    std::deque<BudgetAccount> borrowers;
    for (int i = 0; i < 4; ++i) borrowers.emplace_back(rig.owner_of(0).budgets->session_slots).set_used(1000);
  }
  EXPECT_EQ(messages_of_a_poll(), 2U * (kShards - 1)) << "the shortage has ended before the poll";
  EXPECT_EQ(messages_of_a_poll(), 0U);
}

// It fetches from all partitions, whatever its assignment.
class ShareReader {
 public:
  ShareReader(Rig& rig, const std::string& id) : rig_(rig), link_(rig.machine.connect()), id_(id) {}

  void join() {
    std::string_view topic = "t";
    proto::ShareGroupHeartbeatRequest request{.group_id = "g", .member_id = id_, .member_epoch = 0};
    request.subscribed_topic_names = {&topic, 1};
    rig_.machine.ask(link_, proto::FindCoordinatorRequest{.key = "g"}, 3);
    for (int attempt = 0; attempt < 3; ++attempt) {
      rig_.machine.run_for(kSecond);
      rig_.machine.ask(link_, request, 1);
    }
  }

  // `released` is an offset of partition 0.
  void send(int32_t max_wait_ms, std::optional<int64_t> released = std::nullopt) {
    using Request = proto::ShareFetchRequest;
    int8_t release = 2;
    Request::AcknowledgementBatch batch{released.value_or(0), released.value_or(0), {&release, 1}};
    std::vector<Request::FetchPartition> named;
    for (int32_t index = 0; index < kPartitions && epoch_ == 0; ++index) named.push_back({.partition_index = index});
    if (released) named.push_back({.partition_index = 0, .acknowledgement_batches = {&batch, 1}});
    Request::FetchTopic topic{.topic_id = rig_.topic().id, .partitions = named};
    const Request request{.group_id = "g",
                          .member_id = id_,
                          .share_session_epoch = epoch_++,
                          .max_wait_ms = max_wait_ms,
                          .min_bytes = min_bytes,
                          .max_records = released ? 0 : 1,
                          .batch_size = 1,
                          .topics = {&topic, named.empty() ? 0U : 1U}};
    records.reset();
    link_.call(request, 1, [this](proto::WireReader& in) {
      proto::ShareFetchResponse response;
      ASSERT_TRUE(link_.decode(in, 1, response));
      EXPECT_EQ(response.error_code, 0);
      records = 0;
      for (const auto& each : response.responses)
        for (const auto& row : each.partitions) *records += row.acquired_records.size();
    });
  }
  size_t receive() {
    rig_.machine.until([&] { return records.has_value(); }, 1);
    return *records;
  }
  size_t fetch(int32_t max_wait_ms) {
    send(max_wait_ms);
    return receive();
  }

  int32_t min_bytes = 1;
  std::optional<size_t> records;

 private:
  Rig& rig_;
  Link& link_;
  std::string id_;
  int32_t epoch_ = 0;
};

class ShareMessages : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 6; ++i) members_.emplace_back(rig_, fmt::format("m{}", i));
    members_.front().join();
    for (int round = 0; round < 3; ++round) {
      for (ShareReader& member : members_) member.fetch(300);
    }
    rig_.messages();
  }
  size_t served() { return static_cast<size_t>(std::ranges::count(members_, 1U, &ShareReader::records)); }

  Rig rig_{16};
  std::deque<ShareReader> members_;
};

TEST_F(ShareMessages, APollThatFindsNothingCostsNone) {
  for (const int32_t max_wait_ms : {0, 10}) EXPECT_EQ(members_.front().fetch(max_wait_ms), 0U);
  EXPECT_EQ(rig_.messages(), 0U);
}

TEST_F(ShareMessages, ARecordWakesOneShardAndTheMembersTakeTurns) {
  for (ShareReader& member : members_) member.send(kLongWaitMs);
  EXPECT_EQ(rig_.messages(), 0U);
  for (size_t records = 1; records <= members_.size(); ++records) {
    rig_.append(0);
    EXPECT_LE(rig_.messages(), 4U) << "the offer, the visit, the view and the return";
    EXPECT_EQ(served(), records);
  }
}

TEST_F(ShareMessages, AnOfferThatNobodyTakesPassesOn) {
  // The subscriptions of the others still want a record, and come first.
  members_.back().send(kLongWaitMs);
  rig_.messages();
  for (ShardId id = 0; id < rig_.machine.broker().shard_count(); ++id) {
    const broker::BrokerShard& shard = rig_.machine.broker().shard(id);
    if (id % 2 == 0 && shard.requests_in_flight == 0 && &shard != &rig_.owner_of(0))
      rig_.machine.broker().pause(kSecond, id);
  }
  rig_.append(0);
  rig_.messages();
  EXPECT_EQ(served(), 1U);
}

TEST_F(ShareMessages, AnOfferMayCrossTheEndOfItsSubscription) {
  rig_.machine.run_for(35 * kSecond);
  for (ShardId id = 0; id < rig_.machine.broker().shard_count(); ++id) {
    if (id != rig_.owner_of(0).shard.id()) rig_.machine.broker().pause(30 * kSecond, id);
  }
  rig_.append(0);
  rig_.machine.run_for(31 * kSecond);
  EXPECT_EQ(rig_.sum([](broker::BrokerShard& at) { return at.services->shares.subscriptions().size(); }), 0U);
  EXPECT_EQ(members_[0].fetch(kLongWaitMs), 1U);
}

TEST(ShareSubscriptions, EachWaiterOfAShardKeepsItsMinBytes) {
  Rig rig(2);
  std::deque<ShareReader> members;
  for (int i = 0; i < 10; ++i) members.emplace_back(rig, fmt::format("m{}", i)).min_bytes = 0;
  members.front().join();
  const uint64_t began_ns = rig.machine.world().now_ns();
  for (ShareReader& member : members) member.send(kLongWaitMs);
  for (ShareReader& member : members) member.receive();
  EXPECT_LT(rig.machine.world().now_ns() - began_ns, kSecond) << "they wait only until a partition is ready";
  for (size_t modest = 0; modest < 4; ++modest) {
    rig.machine.run_for(kSecond);
    for (size_t i = 0; i < members.size(); ++i) members[i].min_bytes = i == modest ? 1 : 1 << 20;
    for (ShareReader& member : members) member.send(200);
    rig.messages();
    rig.append(0);
    EXPECT_LE(rig.messages(), 8U);
    EXPECT_EQ(std::ranges::count_if(members, [](const ShareReader& each) { return each.records.has_value(); }), 1);
    EXPECT_EQ(members[modest].records, 1U);
    for (ShareReader& member : members) member.receive();
  }
}

TEST_F(ShareMessages, AnAppendAndAReleaseAreVisibleAtOnce) {
  rig_.append(0);
  ASSERT_EQ(members_[0].fetch(0), 1U);
  for (size_t holder = 0; holder < 2; ++holder) {
    ASSERT_EQ(members_[holder + 1].fetch(0), 0U);
    members_[holder].send(0, /*released=*/0);
    members_[holder].receive();
    ASSERT_EQ(members_[holder + 1].fetch(0), 1U);
  }
}

TEST_F(ShareMessages, AnExpiredLockEndsAWait) {
  rig_.append(0);
  ASSERT_EQ(members_[0].fetch(0), 1U);
  rig_.machine.run_for(28 * kSecond);
  const uint64_t began_ns = rig_.machine.world().now_ns();
  EXPECT_EQ(members_[1].fetch(kLongWaitMs), 1U);
  EXPECT_LT(rig_.machine.world().now_ns() - began_ns, 3 * kSecond);
}

}  // namespace
}  // namespace pelton::sim::fetch_messages_test
