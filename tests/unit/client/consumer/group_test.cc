// A subscribed consumer against a scripted coordinator, for the orders of events that a broker produces only by chance.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/group/member_metadata.h"
#include "pelton/consumer.h"
#include "proto/messages/consumer_group_heartbeat.h"
#include "proto/messages/error_code.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/heartbeat.h"
#include "proto/messages/join_group.h"
#include "proto/messages/leave_group.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_fetch.h"
#include "proto/messages/sync_group.h"
#include "tests/unit/client/consumer/batches.h"
#include "tests/unit/client/fake_broker.h"

namespace pelton::client::test::group_test {
namespace {

using namespace std::chrono_literals;
using Indexes = std::vector<int32_t>;
using Events = std::vector<std::string>;
using WireError = proto::ErrorCode;
using Heartbeat = proto::ConsumerGroupHeartbeatRequest;
using HeartbeatReply = proto::ConsumerGroupHeartbeatResponse;

constexpr Uuid kTopicId{{1}};

// The script of the coordinator, and what it has received. The group reads topic "t".
struct Coordinator {
  int32_t epoch = 1;
  Indexes assigned{0, 1};
  bool knows_topic = true;
  std::deque<WireError> heartbeat_errors;
  std::deque<WireError> commit_errors;
  std::deque<WireError> fetch_errors;
  WireError partition_0_error = WireError::kNone;  // It applies to OffsetCommit and OffsetFetch.

  int heartbeats = 0;
  int short_heartbeats = 0;  // These omit the fields that have not changed.
  int name_lookups = 0;
  std::string member_id;
  std::string join;  // It lists the fields of the latest join.
  Indexes owned;
  Events events;  // It lists the joins, leaves, commits and callbacks in their order.
};

std::string text_of(const Consumer::Partitions& partitions) {
  std::string text;
  for (const TopicPartition& partition : partitions) text += " " + std::to_string(partition.partition);
  return text;
}

class ScriptedGroup : public testing::Test {
 protected:
  // Broker 0 has three records in both partitions. Broker 1 is the coordinator.
  ScriptedGroup() {
    add_batch(log_, {}, 3);
    FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
    metadata.topics["t"].partitions = {{0, 0, 1}, {1, 0, 1}};
    for (FakeBroker* broker : {&first_, &second_}) {
      broker->set_metadata(metadata);
      auto locked = [this, broker](proto::ApiKey key, void (ScriptedGroup::*script)(FakeBroker&, FakeExchange&)) {
        broker->on(key, [this, broker, script](FakeExchange& exchange) {
          std::lock_guard lock(mutex_);
          (this->*script)(*broker, exchange);
        });
      };
      locked(proto::ApiKey::kMetadata, &ScriptedGroup::on_metadata);
      locked(proto::ApiKey::kFindCoordinator, &ScriptedGroup::on_find);
      locked(proto::ApiKey::kConsumerGroupHeartbeat, &ScriptedGroup::on_heartbeat);
      locked(proto::ApiKey::kOffsetCommit, &ScriptedGroup::on_commit);
      locked(proto::ApiKey::kOffsetFetch, &ScriptedGroup::on_offset_fetch);
      locked(proto::ApiKey::kFetch, &ScriptedGroup::on_fetch);
    }
    listener_ = {recorder("assigned"), recorder("revoked"), recorder("lost")};
  }
  ~ScriptedGroup() override {
    // The last callback may use the consumer, which std::optional does not allow during its destruction.
    if (consumer_) (void)consumer_->close();
  }

  static int16_t next_error(std::deque<WireError>& errors) {
    if (errors.empty()) return 0;
    int16_t code = proto::wire(errors.front());
    errors.pop_front();
    return code;
  }

  void on_metadata(FakeBroker& broker, FakeExchange& exchange) {
    auto request = exchange.decode<proto::MetadataRequest>();
    if (request.topics->empty() || request.topics->front().name) return broker.respond_with_metadata(exchange);
    ++group_.name_lookups;
    proto::MetadataResponse::MetadataResponseTopic topic{.name = "t", .topic_id = request.topics->front().topic_id};
    if (!group_.knows_topic) topic.error_code = proto::wire(WireError::kUnknownTopicId);
    exchange.respond(proto::MetadataResponse{.topics = {&topic, 1}});
  }

  void on_find(FakeBroker&, FakeExchange& exchange) {
    auto [id, port] = coordinator_.load()->entry();
    proto::FindCoordinatorResponse::Coordinator found{"g", proto::BrokerId(id), "127.0.0.1", port};
    exchange.respond(proto::FindCoordinatorResponse{.coordinators = {&found, 1}});
  }

  void on_heartbeat(FakeBroker& broker, FakeExchange& exchange) {
    if (&broker != coordinator_) {
      return exchange.respond(HeartbeatReply{.error_code = proto::wire(WireError::kNotCoordinator)});
    }
    auto request = exchange.decode<Heartbeat>();
    ++group_.heartbeats;
    group_.member_id = request.member_id;
    if (request.member_epoch < 0) {
      group_.events.push_back("leave " + std::to_string(request.member_epoch));
      return exchange.respond(HeartbeatReply{.member_epoch = request.member_epoch});
    }
    if (request.member_epoch == 0) note_join(request);
    if (int16_t code = next_error(group_.heartbeat_errors)) return exchange.respond(HeartbeatReply{.error_code = code});
    if (request.topic_partitions) {
      group_.owned.clear();
      for (const auto& topic : *request.topic_partitions)
        group_.owned = {topic.partitions.begin(), topic.partitions.end()};
    } else {
      ++group_.short_heartbeats;
    }
    HeartbeatReply::TopicPartitions topic{kTopicId, group_.assigned};
    HeartbeatReply::Assignment assignment{{&topic, 1}};
    exchange.respond(
        HeartbeatReply{.member_epoch = group_.epoch, .heartbeat_interval_ms = 10, .assignment = &assignment});
  }

  void note_join(const Heartbeat& request) {
    EXPECT_TRUE(request.topic_partitions && request.topic_partitions->empty());
    group_.events.emplace_back("join");
    group_.join = std::to_string(request.rebalance_timeout_ms);
    for (auto field : {request.instance_id, request.rack_id, request.server_assignor, request.subscribed_topic_regex}) {
      group_.join.append(",").append(field.value_or("null"));
    }
    for (std::string_view name : *request.subscribed_topic_names) group_.join.append(",").append(name);
  }

  void on_commit(FakeBroker&, FakeExchange& exchange) {
    auto request = exchange.decode<proto::OffsetCommitRequest>();
    EXPECT_EQ(request.member_id, request.generation_id_or_member_epoch < 0 ? "" : group_.member_id);
    int16_t code = next_error(group_.commit_errors);
    if (request.generation_id_or_member_epoch > 0 && request.generation_id_or_member_epoch < group_.epoch) {
      code = proto::wire(WireError::kStaleMemberEpoch);
    }
    std::string event = "commit in " + std::to_string(request.generation_id_or_member_epoch) + ":";
    std::vector<proto::OffsetCommitResponse::OffsetCommitResponsePartition> partitions;
    for (const auto& partition : request.topics.front().partitions) {
      partitions.push_back({partition.partition_index, code});
      event += " " + std::to_string(partition.committed_offset);
    }
    if (group_.partition_0_error != WireError::kNone) partitions[0].error_code = proto::wire(group_.partition_0_error);
    if (code == 0) group_.events.push_back(event);
    proto::OffsetCommitResponse::OffsetCommitResponseTopic topic{.name = "t", .partitions = partitions};
    exchange.respond(proto::OffsetCommitResponse{.topics = {&topic, 1}});
  }

  // Every partition has the committed offset 0.
  void on_offset_fetch(FakeBroker&, FakeExchange& exchange) {
    using Reply = proto::OffsetFetchResponse;
    auto asked = exchange.decode<proto::OffsetFetchRequest>().groups.front();
    if (asked.member_epoch > 0 && asked.member_id == group_.member_id) ++identified_fetches_;
    std::vector<Reply::OffsetFetchResponsePartitions> partitions;
    for (int32_t index : asked.topics->front().partition_indexes) partitions.push_back({.partition_index = index});
    if (partitions[0].partition_index == 0) partitions[0].error_code = proto::wire(group_.partition_0_error);
    Reply::OffsetFetchResponseTopics topic{.name = "t", .partitions = partitions};
    Reply::OffsetFetchResponseGroup group{"g", {&topic, 1}, next_error(group_.fetch_errors)};
    exchange.respond(Reply{.groups = {&group, 1}});
  }

  void on_fetch(FakeBroker&, FakeExchange& exchange) {
    std::vector<proto::FetchResponse::PartitionData> partitions;
    for (const auto& topic : exchange.decode<proto::FetchRequest>().topics) {
      for (const auto& asked : topic.partitions) {
        auto& data = partitions.emplace_back(asked.partition);
        if (asked.fetch_offset < 3) data.records = proto::Records::of(log_);
      }
    }
    proto::FetchResponse::FetchableTopicResponse topic{"t", kTopicId, partitions};
    exchange.respond(proto::FetchResponse{.responses = {&topic, 1}});
  }

  // Makes both brokers offer ConsumerGroupHeartbeat only up to this version.
  void limit_heartbeat_version(int16_t max) {
    for (FakeBroker* broker : {&first_, &second_}) {
      broker->on(proto::ApiKey::kApiVersions, [max](FakeExchange& exchange) {
        std::vector<proto::ApiVersionsResponse::ApiVersion> apis;
        for (const proto::ApiInfo& api : proto::all_apis()) {
          int16_t highest = api.key == Heartbeat::kApiKey ? max : api.max_version;
          if (highest >= 0) apis.push_back({static_cast<int16_t>(api.key), api.min_version, highest});
        }
        exchange.respond(proto::ApiVersionsResponse{.api_keys = apis});
      });
    }
  }

  // Locks the coordinator until the end of the full expression.
  struct Locked {
    std::unique_lock<std::mutex> lock;
    Coordinator* state;
    Coordinator* operator->() const { return state; }
  };
  Locked group() { return {std::unique_lock(mutex_), &group_}; }
  Events take_events() { return std::exchange(group()->events, {}); }
  Indexes owned() { return group()->owned; }

  RebalanceListener::Callback recorder(const std::string& name) {
    return
        [this, name](const Consumer::Partitions& partitions) { group()->events.push_back(name + text_of(partitions)); };
  }

  void open(Properties properties = {}) {
    properties.set("bootstrap.servers", first_.address()).set("group.id", "g").set("retry.backoff.ms", "2");
    if (!properties.entries().contains("auto.commit.interval.ms")) properties.set("auto.commit.interval.ms", "3600000");
    auto created = Consumer::create(properties);
    ASSERT_TRUE(created) << created.error().message();
    consumer_ = std::move(*created);
  }

  // Subscribes and reads all six records.
  void join(Properties properties = {}) {
    open(std::move(properties));
    ASSERT_FALSE(consumer_->subscribe({"t"}, listener_));
    poll_until([this] { return records_ == 6; });
    ASSERT_EQ(take_events(), (Events{"join", "assigned 0 1"}));
  }

  static void await(const std::function<bool()>& done) {
    for (auto deadline = std::chrono::steady_clock::now() + 30s; !done(); std::this_thread::sleep_for(1ms)) {
      ASSERT_TRUE(std::chrono::steady_clock::now() < deadline) << "the event did not happen";
    }
  }
  void await_heartbeats(int count) {
    int wanted = group()->heartbeats + count;
    await([&] { return group()->heartbeats >= wanted; });
  }
  void poll_until(const std::function<bool()>& done) {
    await([&] {
      auto records = consumer_->poll(1ms);
      EXPECT_TRUE(records) << records.error().message();
      if (records) records_ += records->size();
      return !records || done();
    });
  }

  // Scripts and callbacks use these members, so the consumer and the brokers are destroyed first.
  Log log_;
  std::mutex mutex_;
  Coordinator group_;
  std::atomic<int> identified_fetches_{0};
  std::atomic<FakeBroker*> coordinator_{&second_};
  FakeBroker first_{0}, second_{1};
  RebalanceListener listener_;
  size_t records_ = 0;
  std::optional<Consumer> consumer_;
};

TEST_F(ScriptedGroup, JoinsAndCommitsBeforeItLeaves) {
  join();
  EXPECT_EQ(group()->join, "300000,null,null,null,,t");
  EXPECT_GT(identified_fetches_, 0);
  GroupMetadata member = consumer_->group_metadata();
  EXPECT_EQ(member.group_id + member.member_id, "g" + group()->member_id);
  EXPECT_EQ(member.member_epoch, 1);
  await([this] { return group()->short_heartbeats > 2; });
  EXPECT_FALSE(consumer_->close());
  EXPECT_EQ(take_events(), (Events{"commit in 1: 3 3", "revoked 0 1", "leave -1"}));
  EXPECT_EQ(consumer_->poll(0ms).error().code(), ErrorCode::kClosed);
}

// Without the timeout of close(), each commit would wait for an hour.
TEST_F(ScriptedGroup, CloseLimitsEveryWaitForAFrozenCoordinator) {
  Error in_callback;
  listener_.on_revoked = [&](const Consumer::Partitions&) { in_callback = consumer_->commit(); };
  join({{"request.timeout.ms", "3600000"}, {"default.api.timeout.ms", "3600000"}});
  for (auto key : {proto::ApiKey::kOffsetCommit, proto::ApiKey::kConsumerGroupHeartbeat})
    second_.on(key, [](FakeExchange&) {});
  Error on_other_thread;
  std::thread other([&] { on_other_thread = consumer_->commit(); });
  await([this] { return second_.requests(proto::ApiKey::kOffsetCommit) > 0; });
  Error error = consumer_->close_within(50ms);
  other.join();
  for (const Error& each : {error, in_callback, on_other_thread}) {
    EXPECT_EQ(each.code(), ErrorCode::kTimedOut);
    EXPECT_TRUE(each.message().contains("the timeout of close()")) << each.message();
  }
  EXPECT_EQ(consumer_->poll(0ms).error().code(), ErrorCode::kClosed);
}

TEST_F(ScriptedGroup, StaticMemberSendsItsPropertiesAndKeepsItsPlace) {
  open({{"group.instance.id", "i"},
        {"client.rack", "r"},
        {"group.remote.assignor", "range"},
        {"max.poll.interval.ms", "70000"},
        {"enable.auto.commit", "false"}});
  ASSERT_FALSE(consumer_->subscribe_pattern("t.*", listener_));
  poll_until([this] { return records_ == 6; });
  EXPECT_EQ(group()->join, "70000,i,r,range,t.*");
  EXPECT_EQ(consumer_->group_metadata().instance_id, "i");
  EXPECT_FALSE(consumer_->close());
  EXPECT_EQ(take_events(), (Events{"join", "assigned 0 1", "revoked 0 1", "leave -2"}));
}

TEST_F(ScriptedGroup, OwnsARevokedPartitionUntilTheCallbackHasReturned) {
  listener_.on_revoked = [this](const Consumer::Partitions& partitions) {
    if (consumer_->assignment().size() < 2) return;
    await_heartbeats(3);
    EXPECT_EQ(owned(), (Indexes{0, 1}));
    EXPECT_EQ(*consumer_->position(partitions.at(0)), 3);
    EXPECT_FALSE(consumer_->commit({{partitions.at(0), {2}}}));
    std::thread([this] {
      EXPECT_FALSE(consumer_->seek({"t", 0}, 0));
      EXPECT_TRUE(consumer_->poll(30ms)->empty());
    }).join();
  };
  join();
  group()->assigned = {0};
  await_heartbeats(3);
  EXPECT_EQ(owned(), (Indexes{0, 1}));
  poll_until([this] { return owned() == Indexes{0} && records_ == 9; });
  EXPECT_EQ(take_events(), (Events{"commit in 1: 3 3", "commit in 1: 2"}));
  EXPECT_EQ(text_of(consumer_->assignment()), " 0");
}

TEST_F(ScriptedGroup, OwnsAPartitionThatPollMayStillTake) {
  group()->assigned = {0};
  open();
  ASSERT_FALSE(consumer_->subscribe({"t"}, listener_));
  poll_until([this] { return records_ == 3; });
  group()->assigned = {0, 1};
  await([this] { return owned() == Indexes{0, 1}; });
  // The application never had the partition, so its release needs no poll() and no callback.
  group()->assigned = {0};
  await([this] { return owned() == Indexes{0}; });
  EXPECT_TRUE(consumer_->poll(0ms));
  EXPECT_EQ(take_events(), (Events{"join", "assigned 0"}));
}

TEST_F(ScriptedGroup, RunsEachCallbackOnceWhileSeveralThreadsPoll) {
  join({{"enable.auto.commit", "false"}});
  std::vector<std::jthread> threads(3);
  for (std::jthread& thread : threads) {
    thread = std::jthread([this] {
      Error error;
      while (!error) error = consumer_->poll(30s).error();
      EXPECT_EQ(error.code(), ErrorCode::kClosed);
    });
  }
  for (int32_t round = 0; round < 6; ++round) {
    group()->assigned = {round % 2};
    Events wanted{"revoked " + std::to_string(1 - round % 2)};
    if (round > 0) wanted.push_back("assigned " + std::to_string(round % 2));
    await([&] { return group()->events.size() >= wanted.size(); });
    EXPECT_EQ(take_events(), wanted);
  }
  EXPECT_FALSE(consumer_->close());
  EXPECT_EQ(take_events(), (Events{"revoked 1", "leave -1"}));
}

TEST_F(ScriptedGroup, CallbackMaySeekButNotPoll) {
  listener_.on_assigned = [this](const Consumer::Partitions& partitions) {
    EXPECT_EQ(*consumer_->position(partitions.at(0)), 0);
    for (const TopicPartition& partition : partitions) EXPECT_FALSE(consumer_->seek(partition, 2));
    for (const Error& error : {consumer_->poll(0ms).error(), consumer_->close(), consumer_->unsubscribe(),
                               consumer_->subscribe({"u"}), consumer_->assign({})}) {
      EXPECT_EQ(error.code(), ErrorCode::kInvalidArgument);
    }
  };
  group()->fetch_errors = {WireError::kStaleMemberEpoch, WireError::kUnstableOffsetCommit};
  open();
  ASSERT_FALSE(consumer_->subscribe({"t"}, listener_));
  poll_until([this] { return records_ >= 2; });
  EXPECT_EQ(records_, 2U);
}

TEST_F(ScriptedGroup, RetriesAStaleCommitOnlyForItsOwnPartitions) {
  join({{"enable.auto.commit", "false"}});
  group()->commit_errors = {WireError::kStaleMemberEpoch};
  group()->epoch = 2;
  EXPECT_FALSE(consumer_->commit());
  EXPECT_EQ(take_events(), Events{"commit in 2: 3 3"});
  group()->commit_errors = {WireError::kStaleMemberEpoch};
  EXPECT_EQ(consumer_->commit({{{"t", 7}, {1}}}).code(), ErrorCode::kStaleMemberEpoch);
}

TEST_F(ScriptedGroup, CommitsPeriodically) {
  open({{"auto.commit.interval.ms", "5"}});
  ASSERT_FALSE(consumer_->subscribe({"t"}));
  poll_until([this] {
    Events events = take_events();
    return !events.empty() && events.back() == "commit in 1: 3 3";
  });
}

TEST_F(ScriptedGroup, FencedMemberLosesItsPartitionsBeforeItJoinsAgain) {
  listener_.on_lost = [this](const Consumer::Partitions& partitions) {
    recorder("lost")(partitions);
    EXPECT_EQ(consumer_->commit().code(), ErrorCode::kUnknownMemberId);
    EXPECT_EQ(consumer_->group_metadata().member_epoch, 1);
  };
  join();
  for (WireError error : {WireError::kFencedMemberEpoch, WireError::kUnknownMemberId, WireError::kGroupIdNotFound}) {
    records_ = 0;
    group()->heartbeat_errors = {error};
    poll_until([this] { return records_ == 6; });
    EXPECT_EQ(take_events(), (Events{"lost 0 1", "join", "assigned 0 1"}));
  }
}

TEST_F(ScriptedGroup, LeavesWhenTheApplicationStopsPolling) {
  listener_.on_lost = {};
  open({{"max.poll.interval.ms", "1000"}});
  ASSERT_FALSE(consumer_->subscribe({"t"}, listener_));
  poll_until([this] { return records_ >= 6; });
  take_events();
  // Waiting inside poll() does not count.
  EXPECT_TRUE(consumer_->poll(1200ms)->empty());
  EXPECT_EQ(take_events(), Events{});
  await([this] { return !group()->events.empty(); });
  EXPECT_EQ(take_events(), Events{"leave -1"});
  poll_until([this] { return records_ >= 12; });
  EXPECT_EQ(take_events(), (Events{"revoked 0 1", "join", "assigned 0 1"}));
}

TEST_F(ScriptedGroup, KeepsItsPartitionsWhenTheCoordinatorMovesOrFails) {
  join();
  group()->heartbeat_errors = {WireError::kCoordinatorLoadInProgress, WireError::kCoordinatorNotAvailable};
  coordinator_ = &first_;
  await_heartbeats(5);
  coordinator_ = &second_;
  first_.go_down();
  await_heartbeats(3);
  EXPECT_TRUE(consumer_->poll(0ms));
  EXPECT_FALSE(consumer_->commit());
  EXPECT_EQ(take_events(), Events{"commit in 1: 3 3"});
}

TEST_F(ScriptedGroup, WaitsForTheNameOfANewTopic) {
  group()->knows_topic = false;
  open();
  ASSERT_FALSE(consumer_->subscribe({"t"}));
  poll_until([this] { return group()->name_lookups > 2; });
  EXPECT_TRUE(consumer_->assignment().empty());
  group()->knows_topic = true;
  poll_until([this] { return records_ == 6; });
}

TEST_F(ScriptedGroup, ReportsAPermanentErrorAndStaysUsable) {
  join();
  group()->heartbeat_errors = {WireError::kFencedInstanceId, WireError::kUnreleasedInstanceId};
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kFencedInstanceId);
  EXPECT_TRUE(consumer_->assignment().empty());
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kUnreleasedInstanceId);
  poll_until([this] { return records_ == 12; });
  group()->assigned = {-1};
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kMalformedResponse);
}

TEST_F(ScriptedGroup, ReportsABrokerWithoutTheProtocol) {
  limit_heartbeat_version(-1);
  open({{"group.protocol", "consumer"}});
  ASSERT_FALSE(consumer_->subscribe({"t"}));
  for (int round = 0; round < 2; ++round) {
    Error error = consumer_->poll(30s).error();
    EXPECT_EQ(error.code(), ErrorCode::kUnsupportedVersion);
    EXPECT_TRUE(error.message().contains("KIP-848")) << error.message();
  }
}

TEST_F(ScriptedGroup, VersionZeroHasNoPatterns) {
  limit_heartbeat_version(0);
  join();
  ASSERT_FALSE(consumer_->subscribe_pattern("t"));
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kUnsupportedVersion);
}

TEST_F(ScriptedGroup, SwitchesBetweenSubscribeAndAssign) {
  join();
  EXPECT_EQ(consumer_->subscription().topics, Events{"t"});
  EXPECT_EQ(consumer_->assign({{"t", 0}}).code(), ErrorCode::kInvalidArgument);
  EXPECT_FALSE(consumer_->unsubscribe());
  EXPECT_EQ(take_events(), (Events{"commit in 1: 3 3", "revoked 0 1", "leave -1"}));
  EXPECT_TRUE(consumer_->subscription().topics.empty());
  EXPECT_EQ(consumer_->group_metadata().member_id, "");

  ASSERT_FALSE(consumer_->assign({{"t", 0}}));
  EXPECT_EQ(consumer_->subscribe({"t"}).code(), ErrorCode::kInvalidArgument);
  poll_until([this] { return records_ == 9; });
  EXPECT_FALSE(consumer_->commit());
  EXPECT_EQ(take_events(), Events{"commit in -1: 3"});
  EXPECT_FALSE(consumer_->unsubscribe());
  ASSERT_FALSE(consumer_->subscribe({"t"}));
  poll_until([this] { return records_ == 15; });
}

TEST_F(ScriptedGroup, OnlySubscribeRejectsBadGroupProperties) {
  for (const Properties& properties :
       {Properties{{"group.protocol", "other"}}, Properties{{"group.instance.id", std::string(40'000, 'i')}},
        Properties{{"max.poll.interval.ms", "0"}}}) {
    open(properties);
    EXPECT_EQ(consumer_->subscribe({"t"}).code(), ErrorCode::kInvalidProperty);
    EXPECT_FALSE(consumer_->assign({{"t", 0}}));
  }
  auto without_group = Consumer::create({{"bootstrap.servers", first_.address()}});
  EXPECT_TRUE(without_group->subscribe({"t"}).message().contains("group.id"));
  open();
  for (const Error& error : {consumer_->subscribe({}), consumer_->subscribe({""}), consumer_->subscribe_pattern("")}) {
    EXPECT_EQ(error.code(), ErrorCode::kInvalidArgument);
  }
}

TEST_F(ScriptedGroup, ARevocationWaitsForTheCommitOfAnotherThread) {
  join({{"enable.auto.commit", "false"}, {"retry.backoff.max.ms", "2"}});
  group()->commit_errors.assign(100, WireError::kCoordinatorLoadInProgress);
  std::jthread other([this] { EXPECT_FALSE(consumer_->commit()); });
  await([this] { return second_.requests(proto::ApiKey::kOffsetCommit) > 0; });
  group()->assigned = {0};
  poll_until([this] { return consumer_->assignment().size() == 1; });
  EXPECT_EQ(take_events(), (Events{"commit in 1: 3 3", "revoked 1"}));
}

TEST_F(ScriptedGroup, ACommitThatOutlastsARevocationIsNotSentAgain) {
  join({{"enable.auto.commit", "false"}, {"request.timeout.ms", "500"}, {"retry.backoff.max.ms", "20"}});
  group()->commit_errors.assign(100'000, WireError::kCoordinatorLoadInProgress);
  std::jthread other([this] { EXPECT_EQ(consumer_->commit().code(), ErrorCode::kRebalanceInProgress); });
  await([this] { return second_.requests(proto::ApiKey::kOffsetCommit) > 0; });
  group()->assigned = {0};
  poll_until([this] { return owned() == Indexes{0}; });
  group()->epoch = 2;
  group()->assigned = {0, 1};
  poll_until([this] { return consumer_->assignment().size() == 2; });
  group()->commit_errors.clear();
  other.join();
  EXPECT_FALSE(consumer_->commit({{{"t", 1}, {1}}}));
  EXPECT_EQ(take_events(), (Events{"revoked 1", "assigned 1", "commit in 2: 1"}));
}

TEST_F(ScriptedGroup, AnUnavailableOffsetDelaysOnlyItsPartition) {
  group()->partition_0_error = WireError::kUnstableOffsetCommit;
  open();
  ASSERT_FALSE(consumer_->subscribe({"t"}));
  poll_until([this] { return records_ == 3; });
  group()->partition_0_error = WireError::kTopicAuthorizationFailed;
  std::optional<TopicPartition> failed;
  EXPECT_EQ(consumer_->poll(30s, failed).error().code(), ErrorCode::kTopicAuthorizationFailed);
  EXPECT_TRUE((failed == TopicPartition{"t", 0}));
  group()->partition_0_error = WireError::kNone;
  await([this] {
    auto records = consumer_->poll(1ms);
    return records && records->size() == 3;
  });
}

TEST_F(ScriptedGroup, ADeniedPartitionDoesNotEndTheRetriesOfACommit) {
  join({{"enable.auto.commit", "false"}});
  group()->partition_0_error = WireError::kTopicAuthorizationFailed;
  group()->commit_errors = {WireError::kNotCoordinator, WireError::kStaleMemberEpoch};
  EXPECT_EQ(consumer_->commit().code(), ErrorCode::kTopicAuthorizationFailed);
  EXPECT_EQ(take_events(), Events{"commit in 1: 3 3"});
}

// Another member is the leader. A new epoch starts a rebalance.
class ScriptedClassicGroup : public ScriptedGroup {
 protected:
  ScriptedClassicGroup() {
    script(proto::ApiKey::kJoinGroup, [](Coordinator& state, FakeExchange& exchange, int16_t code) {
      state.member_id = "member";
      if (code == 0) state.events.emplace_back("join");
      proto::JoinGroupResponse reply{.error_code = code, .generation_id = state.epoch, .member_id = "member"};
      reply.protocol_name = "range";
      exchange.respond(reply);
    });
    script(proto::ApiKey::kSyncGroup, [](Coordinator& state, FakeExchange& exchange, int16_t code) {
      std::vector<uint8_t> bytes = detail::encode_member_assignment({{"t", state.assigned}});
      exchange.respond(proto::SyncGroupResponse{.error_code = code, .assignment = bytes});
    });
    script(proto::ApiKey::kHeartbeat, [](Coordinator& state, FakeExchange& exchange, int16_t code) {
      if (code == 0) ++state.heartbeats;
      if (code == 0 && exchange.decode<proto::HeartbeatRequest>().generation_id != state.epoch) {
        code = proto::wire(WireError::kRebalanceInProgress);
      }
      exchange.respond(proto::HeartbeatResponse{.error_code = code});
    });
    script(proto::ApiKey::kLeaveGroup, [](Coordinator&, FakeExchange& exchange, int16_t code) {
      exchange.respond(proto::LeaveGroupResponse{.error_code = code});
    });
  }

  void script(proto::ApiKey key, void (*respond)(Coordinator&, FakeExchange&, int16_t code)) {
    for (FakeBroker* broker : {&first_, &second_}) {
      broker->on(key,
                 [broker, respond, &mutex = mutex_, &state = group_, &current = coordinator_](FakeExchange& exchange) {
                   std::lock_guard lock(mutex);
                   respond(state, exchange, broker == current ? int16_t{0} : proto::wire(WireError::kNotCoordinator));
                 });
    }
  }

  void join_classic(Properties properties) {
    join(properties.set("group.protocol", "classic").set("heartbeat.interval.ms", "10"));
  }
};

TEST_F(ScriptedClassicGroup, KeepsItsPartitionsWhenTheCoordinatorFails) {
  join_classic({});
  second_.go_down();
  coordinator_ = &first_;
  await_heartbeats(3);
  EXPECT_TRUE(consumer_->poll(0ms));
  EXPECT_FALSE(consumer_->commit());
  EXPECT_EQ(take_events(), Events{"commit in 1: 3 3"});
}

TEST_F(ScriptedClassicGroup, FinishesARebalanceWithTheNextCoordinator) {
  join_classic({{"enable.auto.commit", "false"}});
  second_.on(proto::ApiKey::kSyncGroup, [](FakeExchange&) {});
  group()->epoch = 2;
  poll_until([this] { return second_.requests(proto::ApiKey::kSyncGroup) == 2; });
  coordinator_ = &first_;
  second_.go_down();
  poll_until([this] { return records_ == 12; });
  EXPECT_EQ(take_events(), (Events{"revoked 0 1", "join", "join", "assigned 0 1"}));
}

TEST_F(ScriptedClassicGroup, DropsItsPartitionsWhenItsSessionEnds) {
  join_classic({{"session.timeout.ms", "2000"}});
  second_.go_down();
  poll_until([this] { return consumer_->assignment().empty(); });
  EXPECT_EQ(take_events(), Events{"lost 0 1"});
  coordinator_ = &first_;
  poll_until([this] { return records_ == 12; });
}

}  // namespace
}  // namespace pelton::client::test::group_test
