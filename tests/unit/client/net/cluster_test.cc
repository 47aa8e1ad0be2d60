#include "client/net/cluster.h"

#include <gmock/gmock.h>

#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/client/fake_broker.h"
#include "tests/unit/client/net/loop_fixture.h"

namespace pelton::client::detail::cluster_test {
namespace {

using proto::ApiKey;
using test::FakeBroker;
using test::FakeExchange;
using test::FakeMetadata;
using testing::ElementsAre;
using testing::HasSubstr;

class ClusterTest : public test::LoopFixture, public ClusterListener {
 protected:
  ClusterTest() {
    config_.bootstrap_servers = {{"127.0.0.1", one_.port()}};
    publish();
  }
  void on_topic(const TopicMetadata& /*topic*/) override { ++reports_; }
  void on_can_send(int32_t broker) override { sendable_.push_back(broker); }
  void on_fatal_error(const Error& error) override { fatal_ = error; }

  void publish() {
    for (FakeBroker* broker : {&one_, &two_, &three_}) broker->set_metadata(metadata_);
  }
  // Waits for two refreshes, because the first may have started before the change.
  const TopicMetadata& refreshed() {
    publish();
    cluster_.watch("t");
    for (int i = 0; i < 2; ++i) {
      cluster_.request_refresh();
      CHECK(run_until([&, before = reports_] { return reports_ > before; }), "the metadata is refreshed");
    }
    return *cluster_.topic("t");
  }
  // Returns the port of the broker's data connection.
  int data_port(int32_t broker) {
    if (cluster_.data_connection(broker) == nullptr) {
      sendable_.clear();
      if (!run_until([&] { return !sendable_.empty(); })) return -1;
    }
    return cluster_.data_connection(broker)->endpoint().port;
  }
  Expected<Connection*> borrow(int32_t broker, uint64_t wait_ns = 20'000'000'000) {
    std::optional<Expected<Connection*>> result;
    cluster_.with_connection(broker, loop().io().now_ns() + wait_ns, [&](auto given) { result = std::move(given); });
    EXPECT_FALSE(result);
    CHECK(run_until([&] { return result.has_value(); }), "the handler runs");
    return *result;
  }
  std::vector<FakeMetadata::Partition>& partitions() { return metadata_.topics["t"].partitions; }

  FakeBroker one_{1};
  FakeBroker two_{2};
  FakeBroker three_{3};
  FakeMetadata metadata_{.brokers = {one_.entry(), two_.entry()}, .topics = {{"t", {{{1, 2, 5}, {0, 1, 5}}}}}};
  int reports_ = 0;
  std::vector<int32_t> sendable_;
  Error fatal_;
  Cluster cluster_{loop(), config_, *this};
};

TEST_F(ClusterTest, ConnectsToEachLeaderOnDemand) {
  const TopicMetadata& topic = refreshed();
  ASSERT_EQ(topic.partitions.size(), 2U);
  EXPECT_EQ(topic.partitions[0].leader, 1);
  EXPECT_EQ(topic.partitions[1].leader, 2);
  EXPECT_THAT(topic.partitions[1].replicas, ElementsAre(2));
  EXPECT_THAT(cluster_.brokers(), ElementsAre(1, 2));
  EXPECT_EQ(two_.accepted(), 0);
  EXPECT_EQ(data_port(2), two_.port());
  Connection* control = *borrow(2);
  EXPECT_EQ(control->endpoint().port, two_.port());
  EXPECT_NE(control, cluster_.data_connection(2));
}

TEST_F(ClusterTest, CountsTheTrafficOfEachBroker) {
  refreshed();
  data_port(2);
  ASSERT_TRUE(borrow(2));
  bool joined = false;
  cluster_.with_join_connection(2, UINT64_MAX, [&](const auto& given) { joined = static_cast<bool>(given); });
  ASSERT_TRUE(run_until([&] { return joined; }));
  const std::vector<BrokerStatistics> brokers = cluster_.statistics().brokers;
  ASSERT_EQ(brokers.size(), 2U);
  EXPECT_EQ(brokers[1].id, 2);
  EXPECT_EQ(brokers[1].address, two_.address());
  EXPECT_EQ(brokers[1].connections, 3);
  EXPECT_EQ(brokers[1].responses, 3U);
  EXPECT_EQ(brokers[1].requests_in_flight, 0U);
  EXPECT_EQ(brokers[0].outgoing_bytes + brokers[1].outgoing_bytes, cluster_.counters().outgoing_bytes);
  EXPECT_EQ(brokers[0].incoming_bytes + brokers[1].incoming_bytes, cluster_.counters().incoming_bytes);
  cluster_.close();
  EXPECT_EQ(cluster_.statistics().brokers[1].connections, 0);
}

TEST_F(ClusterTest, IsUnreachableOnlyWhileAllBrokersAreDown) {
  auto errors = std::make_shared<int>();
  config_.log_sink = [errors](LogLevel level, std::string_view) { *errors += level == LogLevel::kError ? 1 : 0; };
  refreshed();
  one_.go_down();
  refreshed();
  data_port(2);
  EXPECT_TRUE(cluster_.statistics().brokers[0].last_error);
  EXPECT_EQ(*errors, 0);

  two_.on(ApiKey::kApiVersions, [](FakeExchange& exchange) { exchange.disconnect(); });
  two_.drop_connections();
  ASSERT_TRUE(run_until([&] { return cluster_.statistics().brokers[1].connection_failures > 8; }));
  EXPECT_EQ(cluster_.statistics().unreachable.code(), ErrorCode::kNetwork);
  two_.on(ApiKey::kApiVersions, {});
  EXPECT_TRUE(run_until([&] { return !cluster_.statistics().unreachable; }));
  EXPECT_FALSE(cluster_.statistics().brokers[1].last_error);
  EXPECT_EQ(*errors, 1);
}

TEST_F(ClusterTest, AnIdleClientNoticesAnOutage) {
  refreshed();
  one_.go_down();
  two_.go_down();
  EXPECT_TRUE(run_until([&] { return static_cast<bool>(cluster_.statistics().unreachable); }));
}

TEST_F(ClusterTest, AnIdleConnectionHidesAnOutageOnlyForTheRequestTimeout) {
  refreshed();
  data_port(2);
  two_.on(ApiKey::kApiVersions, [](FakeExchange& exchange) { exchange.disconnect(); });
  one_.go_down();
  cluster_.request_refresh();
  ASSERT_TRUE(run_until([&] { return cluster_.statistics().brokers[1].connection_failures > 3; }));
  EXPECT_FALSE(cluster_.statistics().unreachable);
  config_.request_timeout_ms = 1;
  EXPECT_TRUE(run_until([&] { return static_cast<bool>(cluster_.statistics().unreachable); }));
}

TEST_F(ClusterTest, RequestsANewTopicAloneAndWithoutBackoff) {
  config_.retry_backoff_ms = config_.retry_backoff_max_ms = 3'600'000;
  auto named = std::make_shared<std::atomic<size_t>>();
  one_.on(ApiKey::kMetadata, [this, named](FakeExchange& exchange) {
    *named += exchange.decode<proto::MetadataRequest>().topics->size();
    one_.respond_with_metadata(exchange);
  });
  for (const char* name : {"missing", "t", "other"}) {
    cluster_.watch(name);
    ASSERT_TRUE(run_until([&] { return cluster_.topic(name) != nullptr; }));
  }
  EXPECT_EQ(*named, 3U);
  EXPECT_EQ(cluster_.topic("missing")->error.code(), ErrorCode::kUnknownTopicOrPartition);
}

TEST_F(ClusterTest, RefreshesByItselfUntilATopicHasLeaders) {
  partitions()[0].leader = 77;
  const TopicMetadata& topic = refreshed();
  EXPECT_EQ(topic.partitions[1].leader, -1);
  partitions()[0].leader = 1;
  publish();
  EXPECT_TRUE(run_until([&] { return topic.partitions[1].leader == 1; }));
}

TEST_F(ClusterTest, RefreshesOldMetadata) {
  config_.metadata_max_age_ms = 2;
  cluster_.watch("t");
  EXPECT_TRUE(run_until([&] { return reports_ >= 3; }));
}

TEST_F(ClusterTest, IgnoresOlderEpochsUnlessTheTopicOrClusterIsNew) {
  const TopicMetadata& topic = refreshed();
  EXPECT_FALSE(cluster_.apply_leader_hint("t", 0, 2, 5));
  EXPECT_FALSE(cluster_.apply_leader_hint("t", 2, 2, 6));
  EXPECT_FALSE(cluster_.apply_leader_hint("t", -1, 2, 6));
  EXPECT_TRUE(cluster_.apply_leader_hint("t", 0, 2, 6));
  EXPECT_EQ(refreshed().partitions[0].leader, 2);
  partitions() = {{0, 1, 3}};
  EXPECT_EQ(refreshed().partitions.size(), 2U);
  metadata_.topics["t"].id = Uuid{{2}};
  EXPECT_EQ(refreshed().partitions.size(), 1U);
  EXPECT_EQ(topic.partitions[0].leader_epoch, 3);
  partitions() = {{0, 2, 0}};
  metadata_.cluster_id = "another";
  EXPECT_EQ(refreshed().partitions[0].leader, 2);
  EXPECT_EQ(cluster_.cluster_id(), "another");
}

TEST_F(ClusterTest, KeepsPartitionsWithoutLeadersAfterInvalidPartitionNumbers) {
  refreshed();
  for (int32_t second : {0, -1, 2, INT32_MAX}) {
    partitions() = {{0, 1, 5}, {second, 1, 5}};
    const TopicMetadata& topic = refreshed();
    EXPECT_EQ(topic.error.code(), ErrorCode::kMalformedResponse) << second;
    ASSERT_EQ(topic.partitions.size(), 2U);
    EXPECT_EQ(topic.partitions[0].leader, -1);
  }
  partitions() = {{0, 1, 5}, {1, 1, 5}};
  EXPECT_FALSE(refreshed().error);
}

TEST_F(ClusterTest, BoundsThePartitionsOfAllTopicsTogether) {
  one_.on(ApiKey::kMetadata, [this](FakeExchange& exchange) {
    using Message = proto::MetadataResponse;
    std::vector<Message::MetadataResponsePartition> all(500'001, {.leader_id = proto::BrokerId(1)});
    for (int32_t index = 0; auto& partition : all) partition.partition_index = index++;
    auto name = exchange.decode<proto::MetadataRequest>().topics->front().name;
    Message::MetadataResponseTopic topic{.name = name, .partitions = all};
    Message::MetadataResponseBroker broker{proto::BrokerId(1), "127.0.0.1", one_.port(), {}};
    exchange.respond(Message{.brokers = {&broker, 1}, .topics = {&topic, 1}});
  });
  auto error_of = [&](const char* name) {
    cluster_.watch(name);
    CHECK(run_until([&] { return cluster_.topic(name) != nullptr; }), "the topic is reported");
    return cluster_.topic(name)->error.message();
  };
  EXPECT_EQ(error_of("a"), "");
  EXPECT_THAT(error_of("b"), HasSubstr("at most 1000000"));
  cluster_.unwatch("a");
  EXPECT_EQ(error_of("c"), "");
}

TEST_F(ClusterTest, IgnoresBrokersWithInvalidAddresses) {
  metadata_.brokers = {one_.entry(), {2, 0}, {3, 65'536}, {4, -1}, {-1, two_.port()}};
  refreshed();
  cluster_.add_broker(5, "", two_.port());
  EXPECT_THAT(cluster_.brokers(), ElementsAre(1));
}

TEST_F(ClusterTest, FollowsABrokerThatMovesOrVanishes) {
  refreshed();
  ASSERT_EQ(data_port(2), two_.port());
  two_.on(ApiKey::kMetadata, [](FakeExchange&) {});
  Error outcome;
  cluster_.data_connection(2)->send(proto::MetadataRequest{}, 12,
                                    [&](Response& response) { outcome = response.error(); });
  metadata_.brokers[1].port = three_.port();
  refreshed();
  EXPECT_THAT(outcome.message(), HasSubstr("Broker 2 is no longer at"));
  EXPECT_EQ(data_port(2), three_.port());

  metadata_.brokers.pop_back();
  partitions() = {{0, 1, 6}, {1, 1, 6}};
  refreshed();
  EXPECT_EQ(cluster_.data_connection(2), nullptr);
  EXPECT_THAT(borrow(2).error().message(), HasSubstr("not in the cluster's metadata"));
  sendable_.clear();
  metadata_.brokers.push_back({2, three_.port()});
  refreshed();
  EXPECT_TRUE(run_until([&] { return sendable_ == std::vector{2}; }));
}

TEST_F(ClusterTest, ALostDataConnectionTriggersARefresh) {
  refreshed();
  ASSERT_EQ(data_port(2), two_.port());
  int before = reports_;
  two_.drop_connections();
  EXPECT_TRUE(run_until([&] { return reports_ > before; }));
  EXPECT_EQ(cluster_.last_connection_error().code(), ErrorCode::kNetwork);
  EXPECT_EQ(data_port(2), two_.port());
  EXPECT_FALSE(cluster_.last_connection_error());
}

TEST_F(ClusterTest, TriesAllBootstrapServersBeforeItBacksOff) {
  config_.reconnect_backoff_ms = config_.reconnect_backoff_max_ms = 3'600'000;
  config_.bootstrap_servers.assign(20, {"127.0.0.1", three_.port()});
  config_.bootstrap_servers.push_back({"127.0.0.1", one_.port()});
  three_.go_down();
  EXPECT_TRUE(borrow(kAnyBroker));
}

TEST_F(ClusterTest, AsksAnotherBrokerWhenTheFirstIsDownOrStale) {
  partitions()[0].leader = -1;
  const TopicMetadata& topic = refreshed();
  partitions()[0].leader = 2;
  two_.set_metadata(metadata_);
  EXPECT_TRUE(run_until([&] { return topic.partitions[1].leader == 2; }));
  two_.go_down();
  partitions()[0] = {1, 1, 6};
  EXPECT_EQ(refreshed().partitions[1].leader, 1);
}

class RebootstrapTest : public ClusterTest {
 protected:
  // Afterwards the client knows broker 2 only and is connected to it, and the bootstrap server leads to broker 3.
  void SetUp() override {
    metadata_.brokers = {two_.entry()};
    partitions() = {{0, 2, 0}};
    refreshed();
    one_.drop_connections();
    while (two_.requests(ApiKey::kMetadata) == 0) refreshed();
    one_.set_metadata({.brokers = {three_.entry()}, .topics = {{"t", {{{0, 3, 1}}}}}});
  }
  bool finds_broker_three() {
    cluster_.request_refresh();
    return run_until([&] { return cluster_.brokers() == std::vector{3}; });
  }
};

TEST_F(RebootstrapTest, HappensWhenAllKnownBrokersAreDown) {
  two_.go_down();
  EXPECT_TRUE(finds_broker_three());
}

TEST_F(RebootstrapTest, HappensWhenTheBrokerRequestsIt) {
  two_.set_metadata({.error_code = 129});
  EXPECT_TRUE(finds_broker_three());
}

TEST_F(RebootstrapTest, HappensWhenNoMetadataArrives) {
  config_.request_timeout_ms = 3'600'000;
  config_.rebootstrap_trigger_ms = 5;
  two_.on(ApiKey::kMetadata, [](FakeExchange&) {});
  EXPECT_TRUE(finds_broker_three());
}

TEST_F(RebootstrapTest, CanBeTurnedOff) {
  config_.rebootstrap = false;
  int before = one_.accepted();
  two_.go_down();
  cluster_.request_refresh();
  EXPECT_TRUE(run_until([&] { return two_.accepted() >= 5; }));
  EXPECT_EQ(one_.accepted(), before);
}

TEST_F(ClusterTest, AWaitEndsWithItsCause) {
  refreshed();
  two_.go_down();
  EXPECT_EQ(borrow(2).error().code(), ErrorCode::kNetwork);
  one_.go_down();
  cluster_.request_refresh();
  ASSERT_TRUE(run_until([&] { return one_.accepted() >= 3; }));
  Error error = borrow(kAnyBroker, 5'000'000).error();
  EXPECT_EQ(error.code(), ErrorCode::kTimedOut);
  EXPECT_THAT(error.message(), HasSubstr("127.0.0.1"));
}

TEST_F(ClusterTest, AnOnlyBootstrapServerThatSpeaksTlsIsFatal) {
  one_.on(ApiKey::kApiVersions, [](FakeExchange& exchange) { exchange.write("\x15\x03\x03\x01\x02"); });
  EXPECT_THAT(borrow(kAnyBroker).error().message(), HasSubstr("security.protocol=SSL"));
  EXPECT_EQ(fatal_.code(), ErrorCode::kMalformedResponse);
}

TEST_F(ClusterTest, CloseRunsEveryHandler) {
  refreshed();
  ASSERT_EQ(data_port(2), two_.port());
  std::vector<ErrorCode> codes;
  auto record = [&](const auto& outcome) { codes.push_back(outcome.error().code()); };
  cluster_.data_connection(2)->send(proto::MetadataRequest{}, 12, record);
  cluster_.with_connection(1, UINT64_MAX, record);
  cluster_.close();
  cluster_.with_connection(1, UINT64_MAX, record);
  EXPECT_EQ(codes, std::vector(3, ErrorCode::kClosed));
  EXPECT_EQ(cluster_.data_connection(2), nullptr);
  EXPECT_TRUE(run_until([&] { return cluster_.idle(); }));
  EXPECT_EQ(cluster_.counters().connections_created, cluster_.counters().connections_closed);
}

}  // namespace
}  // namespace pelton::client::detail::cluster_test
