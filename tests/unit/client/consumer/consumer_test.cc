// The consumer against scripted brokers, for the responses that a healthy broker does not produce on demand.
#include "pelton/consumer.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/consumer/consumer_config.h"
#include "pelton/admin.h"
#include "proto/messages/error_code.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/list_groups.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_fetch.h"
#include "tests/unit/client/consumer/batches.h"
#include "tests/unit/client/fake_broker.h"

namespace pelton::client::test::consumer_test {
namespace {

using namespace std::chrono_literals;
using Asked = proto::FetchRequest::FetchPartition;
using Data = proto::FetchResponse::PartitionData;
using WireError = proto::ErrorCode;

class ScriptedConsumer : public testing::Test {
 protected:
  // Broker 0 leads both partitions of topic "t".
  ScriptedConsumer() {
    FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
    metadata.topics["t"].partitions = {{0, 0, 1}, {1, 0, 1}};
    first_.set_metadata(metadata);
    second_.set_metadata(metadata);
    add_batch(log_, {.partition_leader_epoch = 1}, 3);
  }

  // The broker declines sessions, and `fill` completes the response for each partition.
  void serve(FakeBroker& broker, const std::function<void(const Asked&, Data&)>& fill) {
    broker.on(proto::ApiKey::kFetch, [this, fill](FakeExchange& exchange) {
      auto request = exchange.decode<proto::FetchRequest>();
      std::vector<Data> partitions;
      for (const auto& topic : request.topics) {
        for (const Asked& asked : topic.partitions) fill(asked, partitions.emplace_back(asked.partition));
      }
      proto::FetchResponse::FetchableTopicResponse topic{"t", Uuid{{1}}, partitions};
      exchange.respond(proto::FetchResponse{.error_code = next_error_.exchange(0), .responses = {&topic, 1}});
    });
  }

  void open(Properties properties, int32_t partitions = 1) {
    properties.set("bootstrap.servers", first_.address()).set("retry.backoff.ms", "2");
    auto created = Consumer::create(properties);
    ASSERT_TRUE(created) << created.error().message();
    consumer_ = std::move(*created);
    Consumer::Partitions all;
    for (int32_t i = 0; i < partitions; ++i) all.push_back({"t", i});
    ASSERT_FALSE(consumer_->assign(all));
    for (const TopicPartition& partition : all) ASSERT_FALSE(consumer_->seek(partition, 0));
  }

  // Polls, and collects offsets and errors, until the condition holds.
  void poll_until(const std::function<bool()>& done) {
    while (!done()) {
      auto records = consumer_->poll(30s, failed_);
      if (!records) {
        errors_.push_back(records.error().code());
        ASSERT_LT(errors_.size(), 5000U) << records.error().message();
        continue;
      }
      ASSERT_FALSE(records->empty());
      for (const ConsumerRecord& record : *records) offsets_[record.partition].push_back(record.offset);
    }
  }

  // Scripts use these members, so the brokers are destroyed first.
  Log log_, other_log_;
  std::atomic<int16_t> next_error_{0};
  std::atomic<int> count_{0};
  FakeBroker first_{0}, second_{1};
  std::optional<Consumer> consumer_;
  std::map<int32_t, Offsets> offsets_;
  std::vector<ErrorCode> errors_;
  std::optional<TopicPartition> failed_;
};

TEST_F(ScriptedConsumer, CorruptPartitionKeepsItsPositionAndStarvesNoOther) {
  add_batch(other_log_, {}, 2);
  add_batch(other_log_, {.base_offset = 2}, 2);
  other_log_.back() ^= 1;
  add_batch(other_log_, {.base_offset = 4}, 1);
  serve(first_, [this](const Asked& asked, Data& data) {
    if (asked.partition == 0 && asked.fetch_offset < 5) data.records = proto::Records::of(other_log_);
    if (asked.partition == 1 && asked.fetch_offset < 3 && count_ > 0) data.records = proto::Records::of(log_);
  });
  open({{"max.poll.records", "1"}}, 2);
  poll_until([&] { return !errors_.empty(); });
  EXPECT_EQ(offsets_[0], offset_range(0, 2));
  EXPECT_EQ(failed_, (TopicPartition{"t", 0}));
  ++count_;
  poll_until([&] { return offsets_[1].size() == 3 && errors_.size() >= 3; });
  EXPECT_EQ(errors_, std::vector(errors_.size(), ErrorCode::kCorruptMessage));
  EXPECT_EQ(*consumer_->position({"t", 0}), 2);
}

TEST_F(ScriptedConsumer, FollowsALeaderHintDespiteStaleMetadata) {
  serve(first_, [](const Asked&, Data& data) {
    data.error_code = proto::wire(WireError::kNotLeaderOrFollower);
    data.current_leader = {proto::BrokerId(1), 2};
  });
  serve(second_, [this](const Asked& asked, Data& data) {
    EXPECT_EQ(asked.current_leader_epoch, 2);
    if (asked.fetch_offset == 0) data.records = proto::Records::of(log_);
  });
  open({});
  poll_until([&] { return offsets_[0].size() >= 3; });
  EXPECT_EQ(offsets_[0], offset_range(0, 3));
  EXPECT_EQ(first_.requests(proto::ApiKey::kFetch), 1);
}

TEST_F(ScriptedConsumer, SessionErrorsDoNotReachTheApplication) {
  serve(first_, [this](const Asked& asked, Data& data) {
    if (asked.fetch_offset == 0) data.records = proto::Records::of(log_);
    int round = count_++;
    if (round == 0) next_error_ = proto::wire(WireError::kFetchSessionIdNotFound);
    if (round == 1) next_error_ = proto::wire(WireError::kInvalidFetchSessionEpoch);
    if (round == 2) next_error_ = proto::wire(WireError::kFetchSessionTopicIdError);
  });
  open({});
  poll_until([&] { return offsets_[0].size() >= 3; });
  EXPECT_EQ(offsets_[0], offset_range(0, 3));
  EXPECT_GE(count_, 4);
  EXPECT_TRUE(errors_.empty());
}

TEST_F(ScriptedConsumer, DetectsTruncation) {
  add_batch(other_log_, {.base_offset = 2, .partition_leader_epoch = 2}, 2);
  serve(first_, [this](const Asked& asked, Data& data) {
    if (asked.fetch_offset == 0) data.records = proto::Records::of(log_);
    if (asked.fetch_offset == 2) data.records = proto::Records::of(other_log_);
    if (asked.fetch_offset == 3 && asked.last_fetched_epoch == 1) data.diverging_epoch = {1, 2};
  });
  open({});
  poll_until([&] { return offsets_[0].size() >= 5; });
  EXPECT_EQ(offsets_[0], (Offsets{0, 1, 2, 2, 3}));

  offsets_.clear();
  open({{"auto.offset.reset", "none"}});
  poll_until([&] { return errors_.size() >= 2; });
  EXPECT_EQ(offsets_[0], offset_range(0, 3));
  EXPECT_EQ(errors_, std::vector(2, ErrorCode::kOffsetOutOfRange));
}

TEST_F(ScriptedConsumer, DetectsTruncationBelowACommittedOffset) {
  for (FakeBroker* broker : {&first_, &second_}) {
    broker->on(proto::ApiKey::kFindCoordinator, [this](FakeExchange& exchange) {
      proto::FindCoordinatorResponse::Coordinator found{"g", proto::BrokerId(0), "127.0.0.1", first_.port()};
      exchange.respond(proto::FindCoordinatorResponse{.coordinators = {&found, 1}});
    });
  }
  first_.on(proto::ApiKey::kOffsetFetch, [](FakeExchange& exchange) {
    using Reply = proto::OffsetFetchResponse;
    Reply::OffsetFetchResponsePartitions partition{.committed_offset = 3, .committed_leader_epoch = 0};
    Reply::OffsetFetchResponseTopics topic{.name = "t", .partitions = {&partition, 1}};
    Reply::OffsetFetchResponseGroup group{.group_id = "g", .topics = {&topic, 1}};
    exchange.respond(Reply{.groups = {&group, 1}});
  });
  serve(first_, [this](const Asked& asked, Data& data) {
    if (asked.fetch_offset == 1) data.records = proto::Records::of(log_);
    if (asked.fetch_offset == 3 && asked.last_fetched_epoch == 0) data.diverging_epoch = {0, 1};
  });
  open({{"group.id", "g"}, {"enable.auto.commit", "false"}}, 0);
  ASSERT_FALSE(consumer_->assign({{"t", 0}}));
  poll_until([&] { return offsets_[0].size() >= 2; });
  EXPECT_EQ(offsets_[0], offset_range(1, 3));
}

TEST(ConsumerRecords, AreEmptyAfterAMove) {
  ConsumerRecords first(std::make_shared<ConsumerRecord>(), 1);
  ConsumerRecords second(std::move(first));
  EXPECT_TRUE(first.empty());  // NOLINT(bugprone-use-after-move)
  first = std::move(second);
  EXPECT_TRUE(second.empty());  // NOLINT(bugprone-use-after-move)
  EXPECT_EQ(first.size(), 1U);
}

TEST_F(ScriptedConsumer, ReportsAResponseWithoutAWholeBatch) {
  log_.pop_back();
  serve(first_, [this](const Asked&, Data& data) { data.records = proto::Records::of(log_); });
  open({});
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kCorruptMessage);
}

TEST_F(ScriptedConsumer, WarnsOfAMissingTopic) {
  std::promise<std::string> warning;
  auto log = [&](LogLevel level, std::string_view message) {
    if (level == LogLevel::kWarn && message.contains("absent") && count_++ == 0) {
      warning.set_value(std::string(message));
    }
  };
  auto consumer = Consumer::create({{"bootstrap.servers", first_.address()}}, {log});
  ASSERT_FALSE(consumer->assign({{"absent", 0}}));
  std::future<std::string> text = warning.get_future();
  ASSERT_EQ(text.wait_for(30s), std::future_status::ready);
  EXPECT_TRUE(text.get().contains("UNKNOWN_TOPIC_OR_PARTITION"));
}

TEST_F(ScriptedConsumer, ReportsAnAuthorizationFailure) {
  serve(first_, [](const Asked&, Data& data) { data.error_code = proto::wire(WireError::kTopicAuthorizationFailed); });
  open({});
  EXPECT_EQ(consumer_->poll(30s).error().code(), ErrorCode::kTopicAuthorizationFailed);
}

TEST_F(ScriptedConsumer, CommitFollowsTheCoordinator) {
  auto find = [this](FakeExchange& exchange) {
    auto [id, port] = count_ == 0 ? first_.entry() : second_.entry();
    proto::FindCoordinatorResponse::Coordinator found{"g", proto::BrokerId(id), "127.0.0.1", port};
    exchange.respond(proto::FindCoordinatorResponse{.coordinators = {&found, 1}});
  };
  for (FakeBroker* broker : {&first_, &second_}) {
    broker->on(proto::ApiKey::kFindCoordinator, find);
    broker->on(proto::ApiKey::kOffsetCommit, [this, broker](FakeExchange& exchange) {
      ++count_;
      proto::OffsetCommitResponse::OffsetCommitResponsePartition partition;
      if (broker == &first_) partition.error_code = proto::wire(WireError::kNotCoordinator);
      proto::OffsetCommitResponse::OffsetCommitResponseTopic topic{.name = "t", .partitions = {&partition, 1}};
      exchange.respond(proto::OffsetCommitResponse{.topics = {&topic, 1}});
    });
  }
  open({{"group.id", "g"}}, 0);
  EXPECT_FALSE(consumer_->commit({{{"t", 0}, {5}}}));
  EXPECT_EQ(second_.requests(proto::ApiKey::kOffsetCommit), 1);
  EXPECT_EQ(consumer_->commit({{{"t", 1}, {5}}}).code(), ErrorCode::kMalformedResponse);
}

TEST_F(ScriptedConsumer, CallWithoutAResponseTimesOut) {
  open({{"default.api.timeout.ms", "50"}}, 0);
  EXPECT_EQ(consumer_->end_offsets({{"t", 0}}).error().code(), ErrorCode::kTimedOut);
}

TEST_F(ScriptedConsumer, AdminListsTheGroupsOfAllBrokers) {
  for (FakeBroker* broker : {&first_, &second_}) {
    broker->on(proto::ApiKey::kListGroups, [this, broker](FakeExchange& exchange) {
      proto::ListGroupsResponse::ListedGroup group{.group_id = broker == &first_ ? "b" : "a"};
      proto::ListGroupsResponse response{.groups = {&group, 1}};
      if (count_++ == 0) response.error_code = proto::wire(WireError::kCoordinatorLoadInProgress);
      exchange.respond(response);
    });
  }
  auto admin = Admin::create({{"bootstrap.servers", first_.address()}, {"retry.backoff.ms", "2"}});
  ASSERT_TRUE(admin);
  auto groups = admin->list_groups();
  ASSERT_TRUE(groups) << groups.error().message();
  ASSERT_EQ(groups->size(), 2U);
  EXPECT_EQ(groups->front().id + groups->back().id, "ab");
}

TEST(ConsumerConfig, ChecksProperties) {
  auto read = [](const std::string& name, const std::string& value) {
    return detail::read_consumer_config({{"bootstrap.servers", "127.0.0.1:1"}, {name, value}}, {});
  };
  EXPECT_TRUE(read("group.id", "g")->auto_commit);
  EXPECT_FALSE(read("check.crcs", "true")->auto_commit);
  EXPECT_FALSE(read("enable.auto.commit", "true"));
  EXPECT_FALSE(read("max.poll.records", "0"));
  EXPECT_TRUE(read("max.pol.records", "1").error().message().contains("max.poll.records"));
  EXPECT_EQ(read("auto.offset.reset", "by_duration:P1DT2H3M4S")->reset_duration_ms, 93'784'000);
  for (const char* duration : {"", "P", "PT", "P1H", "PT1S1M", "PT-1S", "P1DT", "PT1", "PnDTnHnMnS"}) {
    EXPECT_FALSE(read("auto.offset.reset", std::string("by_duration:") + duration)) << duration;
  }
}

}  // namespace
}  // namespace pelton::client::test::consumer_test
