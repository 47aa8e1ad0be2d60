// The share consumer against scripted brokers, for responses that a real broker produces only by chance.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pelton/share_consumer.h"
#include "proto/messages/error_code.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/share_acknowledge.h"
#include "proto/messages/share_fetch.h"
#include "proto/messages/share_group_heartbeat.h"
#include "tests/unit/client/consumer/batches.h"
#include "tests/unit/client/fake_broker.h"

namespace pelton::client::test::share_test {
namespace {

using namespace std::chrono_literals;
using Events = std::vector<std::string>;
using WireError = proto::ErrorCode;
using FetchReply = proto::ShareFetchResponse;
using Ranges = std::vector<FetchReply::AcquiredRecords>;

constexpr Uuid kTopicId{{1}};

// The next result of a fetch for partition 0.
struct Delivery {
  Log log;
  Ranges acquired;
  WireError error = WireError::kNone;
};

Log batches_of(const std::vector<std::pair<int64_t, int32_t>>& batches) {
  Log log;
  for (auto [base, count] : batches) add_batch(log, {.base_offset = base}, count);
  return log;
}

// Broker 0 leads partition 0 of topic "t" and is the coordinator. Broker 1 leads partition 1.
class ScriptedShareGroup : public testing::Test {
 protected:
  ScriptedShareGroup() {
    FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
    metadata.topics["t"].partitions = {{0, 0, 1}, {1, 1, 1}};
    for (FakeBroker* broker : {&first_, &second_}) {
      broker->set_metadata(metadata);
      auto locked = [this, broker](proto::ApiKey key, void (ScriptedShareGroup::*script)(int32_t, FakeExchange&)) {
        broker->on(key, [this, broker, script](FakeExchange& exchange) {
          std::lock_guard lock(mutex_);
          (this->*script)(broker->entry().id, exchange);
        });
      };
      locked(proto::ApiKey::kFindCoordinator, &ScriptedShareGroup::on_find);
      locked(proto::ApiKey::kShareGroupHeartbeat, &ScriptedShareGroup::on_heartbeat);
      locked(proto::ApiKey::kShareFetch, &ScriptedShareGroup::on_fetch);
      locked(proto::ApiKey::kShareAcknowledge, &ScriptedShareGroup::on_acknowledge);
    }
  }

  static int16_t next_error(std::deque<WireError>& errors) {
    if (errors.empty()) return 0;
    int16_t code = proto::wire(errors.front());
    errors.pop_front();
    return code;
  }

  void on_find(int32_t /*broker*/, FakeExchange& exchange) {
    proto::FindCoordinatorResponse::Coordinator found{"g", proto::BrokerId(0), "127.0.0.1", first_.port()};
    exchange.respond(proto::FindCoordinatorResponse{.coordinators = {&found, 1}});
  }

  void on_heartbeat(int32_t /*broker*/, FakeExchange& exchange) {
    using Reply = proto::ShareGroupHeartbeatResponse;
    int32_t epoch = exchange.decode<proto::ShareGroupHeartbeatRequest>().member_epoch;
    if (epoch <= 0) membership_.emplace_back(epoch == 0 ? "join" : "leave");
    if (epoch < 0 && left_) std::exchange(left_, std::nullopt)->set_value();
    Reply::TopicPartitions topic{kTopicId, assigned_};
    Reply::Assignment assignment{{&topic, 1}};
    exchange.respond(Reply{.error_code = next_error(heartbeat_errors_),
                           .member_epoch = 1,
                           .heartbeat_interval_ms = 10,
                           .assignment = &assignment});
  }

  template <class Request>
  void note_acknowledgements(const Request& request) {
    const std::vector<std::string> names = {"gap", "accept", "release", "reject", "renew"};
    for (const auto& topic : request.topics) {
      for (const auto& batch : topic.partitions[0].acknowledgement_batches) {
        EXPECT_NE(request.share_session_epoch, 0);
        EXPECT_EQ(request.is_renew_ack, batch.acknowledge_types[0] == 4);
        events_.push_back(names.at(static_cast<size_t>(batch.acknowledge_types[0])) + " " +
                          std::to_string(batch.first_offset) + "-" + std::to_string(batch.last_offset));
      }
    }
  }

  void on_fetch(int32_t broker, FakeExchange& exchange) {
    auto request = exchange.decode<proto::ShareFetchRequest>();
    note_acknowledgements(request);
    max_records_[broker] = request.max_records;
    Delivery delivery;
    if (auto& queue = deliveries_[broker]; !queue.empty()) {
      delivery = std::move(queue.front());
      queue.pop_front();
    }
    FetchReply::PartitionData data{.error_code = proto::wire(delivery.error), .current_leader = {1, 2}};
    data.records = proto::Records::of(delivery.log);
    data.acquired_records = delivery.acquired;
    FetchReply::ShareFetchableTopicResponse topic{kTopicId, {&data, 1}};
    exchange.respond(FetchReply{.acquisition_lock_timeout_ms = lock_ms_, .responses = {&topic, 1}});
  }

  void on_acknowledge(int32_t /*broker*/, FakeExchange& exchange) {
    using Reply = proto::ShareAcknowledgeResponse;
    auto request = exchange.decode<proto::ShareAcknowledgeRequest>();
    if (int16_t code = next_error(session_errors_)) return exchange.respond(Reply{.error_code = code});
    note_acknowledgements(request);
    if (request.share_session_epoch < 0) events_.emplace_back("close");
    Reply::PartitionData data{.error_code = next_error(acknowledge_errors_)};
    Reply::ShareAcknowledgeTopicResponse topic{kTopicId, {&data, 1}};
    exchange.respond(Reply{.responses = {&topic, 1}});
  }

  void open(const std::map<std::string, std::string>& more = {}) {
    Properties properties{{"bootstrap.servers", first_.address()}, {"group.id", "g"}, {"retry.backoff.ms", "1"}};
    for (const auto& [name, value] : more) properties.set(name, value);
    auto created = ShareConsumer::create(properties);
    ASSERT_TRUE(created) << created.error().message();
    consumer_ = std::move(*created);
    ASSERT_FALSE(consumer_->subscribe({"t"}));
  }

  Offsets poll() {
    auto records = consumer_->poll(30s);
    EXPECT_TRUE(records) << records.error().message();
    held_ = records ? *records : ShareRecords();
    Offsets offsets;
    for (const ShareRecord& record : held_) {
      EXPECT_EQ(record.value, std::to_string(record.offset));
      offsets.push_back(record.offset);
    }
    return offsets;
  }

  ErrorCode commit() {
    auto results = consumer_->commit();
    return results ? results->at({"t", 0}).code() : results.error().code();
  }

  Events take(Events& events) {
    std::lock_guard lock(mutex_);
    return std::exchange(events, {});
  }

  // The acknowledgements may be divided among the requests in several ways.
  Events sorted_events() {
    Events events = take(events_);
    std::ranges::sort(events);
    return events;
  }

  std::mutex mutex_;  // It guards the script while a consumer exists.
  std::vector<int32_t> assigned_{0};
  std::map<int32_t, std::deque<Delivery>> deliveries_;
  std::deque<WireError> heartbeat_errors_, session_errors_, acknowledge_errors_;
  std::map<int32_t, int32_t> max_records_;
  int32_t lock_ms_ = 600'000;
  Events events_, membership_;
  std::optional<std::promise<void>> left_;
  FakeBroker first_{0}, second_{1};
  std::optional<ShareConsumer> consumer_;
  ShareRecords held_;
};

TEST_F(ScriptedShareGroup, ReturnsOnlyAcquiredRecordsAndAcknowledgesGaps) {
  deliveries_[0] = {{batches_of({{0, 4}, {6, 3}}), {{8, 11, 3}, {1, 1, 1}, {3, 6, 2}}}};
  open();
  ASSERT_EQ(poll(), (Offsets{1, 3, 6, 8}));
  EXPECT_EQ(held_[0].delivery_count, 1);
  EXPECT_EQ(held_[3].delivery_count, 3);
  EXPECT_EQ(commit(), ErrorCode::kNone);
  EXPECT_EQ(sorted_events(),
            (Events{"accept 1-1", "accept 3-3", "accept 6-6", "accept 8-8", "gap 4-5", "release 9-11"}));
}

TEST_F(ScriptedShareGroup, AcceptsOnlyWhatPollHasReturned) {
  deliveries_[0] = {{batches_of({{0, 10}}), {{0, 9, 1}}}};
  open({{"max.poll.records", "3"}});
  EXPECT_EQ(poll(), offset_range(0, 3));
  EXPECT_EQ(poll(), offset_range(3, 6));
  EXPECT_FALSE(consumer_->close());
  EXPECT_EQ(take(events_), (Events{"accept 0-2", "close"}));
  EXPECT_EQ(take(membership_), (Events{"join", "leave"}));
  EXPECT_EQ(consumer_->poll(0s).error().code(), ErrorCode::kClosed);
}

TEST_F(ScriptedShareGroup, ReleasesACorruptBatchAndContinuesAfterIt) {
  Log log = batches_of({{0, 2}, {2, 2}});
  log.back() ^= 1;
  add_batch(log, {.base_offset = 4}, 2);
  deliveries_[0] = {{log, {{0, 5, 1}}}};
  open();
  EXPECT_EQ(poll(), offset_range(0, 2));
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kCorruptMessage);
  EXPECT_EQ(poll(), offset_range(4, 6));
  EXPECT_EQ(commit(), ErrorCode::kNone);
  EXPECT_EQ(sorted_events(), (Events{"accept 0-1", "accept 4-5", "release 2-3"}));
}

TEST_F(ScriptedShareGroup, RefusesOverlappingRanges) {
  deliveries_[0] = {{batches_of({{0, 4}}), {{0, 2, 1}, {2, 3, 1}}}};
  open();
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kMalformedResponse);
}

TEST_F(ScriptedShareGroup, SendsRenewalsApartAndReportsFailuresPerPartition) {
  deliveries_[0] = {{batches_of({{0, 3}}), {{0, 2, 1}}}};
  acknowledge_errors_ = {WireError::kInvalidRecordState};
  open({{"share.acknowledgement.mode", "explicit"}});
  ASSERT_EQ(poll(), offset_range(0, 3));
  EXPECT_EQ(consumer_->acquisition_lock_timeout(), 600s);
  EXPECT_FALSE(consumer_->acknowledge(held_[1], AcknowledgeType::kRenew));
  EXPECT_FALSE(consumer_->acknowledge(held_[2], AcknowledgeType::kReject));
  EXPECT_FALSE(consumer_->acknowledge(held_[0], AcknowledgeType::kRelease));
  EXPECT_EQ(consumer_->acknowledge(held_[0]).code(), ErrorCode::kInvalidArgument);
  EXPECT_EQ(consumer_->poll(0s).error().code(), ErrorCode::kInvalidArgument);
  EXPECT_FALSE(consumer_->acknowledge(held_[1]));
  EXPECT_EQ(commit(), ErrorCode::kInvalidRecordState);
  EXPECT_EQ(take(events_), (Events{"renew 1-1", "release 0-0", "accept 1-1", "reject 2-2"}));
  EXPECT_TRUE(consumer_->commit()->empty());
}

TEST_F(ScriptedShareGroup, DropsTheRecordsOfALostSession) {
  deliveries_[0] = {{batches_of({{0, 4}}), {{0, 3, 1}}}, {batches_of({{0, 4}}), {{0, 1, 2}}}};
  session_errors_ = {WireError::kShareSessionNotFound};
  open({{"max.poll.records", "2"}});
  EXPECT_EQ(poll(), offset_range(0, 2));
  EXPECT_EQ(commit(), ErrorCode::kShareSessionNotFound);
  EXPECT_EQ(poll(), offset_range(0, 2));
  EXPECT_EQ(commit(), ErrorCode::kNone);
  EXPECT_EQ(take(events_), Events{"accept 0-1"});
}

TEST_F(ScriptedShareGroup, ReturnsRecordsOfALostSessionThatMayHaveNoAttemptLeft) {
  deliveries_[0] = {{batches_of({{0, 4}}), {{0, 3, 2}}}};
  session_errors_ = {WireError::kShareSessionNotFound};
  open({{"max.poll.records", "2"}});
  EXPECT_EQ(poll(), offset_range(0, 2));
  EXPECT_EQ(commit(), ErrorCode::kShareSessionNotFound);
  EXPECT_EQ(poll(), offset_range(2, 4));
}

TEST_F(ScriptedShareGroup, DrainsTheBufferWithoutFetching) {
  deliveries_[0] = {{batches_of({{0, 5}}), {{0, 4, 1}}}, {batches_of({{5, 1}}), {{5, 5, 1}}}};
  open({{"max.poll.records", "3"}});
  EXPECT_EQ(poll(), offset_range(0, 3));
  EXPECT_EQ(consumer_->drain(30s)->size(), 2U);
  EXPECT_TRUE(consumer_->drain(30s)->empty());
  EXPECT_FALSE(consumer_->close());
  EXPECT_EQ(first_.requests(proto::ApiKey::kShareFetch), 1);
}

TEST_F(ScriptedShareGroup, RenewsOnlyBufferedRecordsAndKeepsARefusalOutOfTheCommit) {
  deliveries_[0] = {{batches_of({{0, 5}}), {{0, 4, 1}}}};
  acknowledge_errors_ = {WireError::kInvalidRecordState};
  lock_ms_ = 2000;
  open({{"max.poll.records", "3"}});
  EXPECT_EQ(poll(), offset_range(0, 3));
  for (int waits = 0; std::ranges::count(take(events_), "renew 3-4") == 0; ++waits) {
    ASSERT_LT(waits, 3000);
    std::this_thread::sleep_for(10ms);
  }
  EXPECT_EQ(commit(), ErrorCode::kNone);
  EXPECT_EQ(poll(), offset_range(3, 5));
}

TEST_F(ScriptedShareGroup, UsesABrokerWithoutRecordLimitByDefault) {
  first_.on(proto::ApiKey::kApiVersions, [](FakeExchange& exchange) {
    std::vector<proto::ApiVersionsResponse::ApiVersion> apis;
    for (const proto::ApiInfo& api : proto::all_apis()) {
      const bool old = api.key == proto::ApiKey::kShareFetch || api.key == proto::ApiKey::kShareAcknowledge;
      apis.push_back({static_cast<int16_t>(api.key), api.min_version, old ? int16_t{1} : api.max_version});
    }
    exchange.respond(proto::ApiVersionsResponse{.api_keys = apis});
  });
  deliveries_[0] = {{batches_of({{0, 4}}), {{0, 3, 2}}}};
  lock_ms_ = 100;
  open({{"max.poll.records", "2"}});
  EXPECT_EQ(poll(), offset_range(0, 2));
  std::this_thread::sleep_for(150ms);  // The buffered records outlast their lock.
  EXPECT_EQ(poll(), offset_range(2, 4));
  EXPECT_EQ(commit(), ErrorCode::kNone);
}

TEST_F(ScriptedShareGroup, FollowsALeaderHintAndJoinsAgainWhenFenced) {
  deliveries_[0] = {{.error = WireError::kNotLeaderOrFollower}};
  deliveries_[1] = {{batches_of({{0, 2}}), {{0, 1, 1}}}};
  heartbeat_errors_ = {WireError::kNotCoordinator, WireError::kNone, WireError::kUnknownMemberId};
  open();
  EXPECT_EQ(poll(), offset_range(0, 2));
  for (size_t joins = 0, polls = 0; joins < 3; joins += take(membership_).size()) {
    ASSERT_LT(++polls, 3000U);
    ASSERT_TRUE(consumer_->poll(10ms));
  }
}

TEST_F(ScriptedShareGroup, DividesTheRecordLimitAmongTheLeaders) {
  assigned_ = {0, 1};
  open({{"share.acquire.mode", "record_limit"}});
  for (auto [limit, share] : {std::pair{10, 5}, std::pair{1, 1}}) {
    for (int polls = 0;; ++polls) {
      ASSERT_LT(polls, 3000);
      ASSERT_TRUE(consumer_->poll(10ms, static_cast<size_t>(limit)));
      std::lock_guard lock(mutex_);
      if (max_records_[0] == share && max_records_[1] == share) break;
    }
  }
}

TEST_F(ScriptedShareGroup, LeavesWhenTheApplicationStallsButStillAcknowledges) {
  deliveries_[0] = {{batches_of({{0, 2}}), {{0, 1, 1}}}};
  std::future<void> left = left_.emplace().get_future();
  open({{"max.poll.interval.ms", "50"}});
  EXPECT_EQ(poll(), offset_range(0, 2));
  ASSERT_EQ(left.wait_for(30s), std::future_status::ready);
  EXPECT_EQ(commit(), ErrorCode::kNone);
  EXPECT_EQ(take(events_), Events{"accept 0-1"});
}

TEST_F(ScriptedShareGroup, NoticesAStallWhileAHeartbeatIsInFlight) {
  std::promise<void> warning;
  std::shared_future<void> warned = warning.get_future().share();
  first_.on(proto::ApiKey::kShareGroupHeartbeat, [this, warned](FakeExchange& exchange) {
    warned.wait_for(60s);
    on_heartbeat(0, exchange);
  });
  ConsumerOptions options;
  options.log = [&warning](LogLevel, std::string_view message) {
    if (message.contains("leaves share group g because poll() was not called")) warning.set_value();
  };
  Properties properties{{"bootstrap.servers", first_.address()}, {"group.id", "g"}};
  properties.set("max.poll.interval.ms", "200").set("request.timeout.ms", "600000");
  auto consumer = ShareConsumer::create(properties, options);
  ASSERT_TRUE(consumer) << consumer.error().message();
  ASSERT_FALSE(consumer->subscribe({"t"}));
  ASSERT_TRUE(consumer->poll(10ms));
  EXPECT_EQ(warned.wait_for(30s), std::future_status::ready);
}

TEST_F(ScriptedShareGroup, ExplainsThatTheFeatureIsOff) {
  heartbeat_errors_ = {WireError::kUnsupportedVersion};
  open();
  Error error = consumer_->poll(30s).error();
  EXPECT_EQ(error.code(), ErrorCode::kUnsupportedVersion);
  EXPECT_TRUE(error.message().contains("share.version")) << error.message();
}

TEST(ShareConfig, NamesTheGroupSettingThatReplacesAProperty) {
  Properties properties{{"bootstrap.servers", "127.0.0.1:1"}};
  EXPECT_TRUE(ShareConsumer::create(properties).error().message().contains("group.id"));
  properties.set("group.id", "g");
  properties.set("auto.offset.reset", "earliest");
  EXPECT_TRUE(ShareConsumer::create(properties).error().message().contains("share.auto.offset.reset"));
}

}  // namespace
}  // namespace pelton::client::test::share_test
