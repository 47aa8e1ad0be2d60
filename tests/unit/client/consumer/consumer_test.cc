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
#include <thread>
#include <utility>
#include <vector>

#include "client/consumer/commit_queue.h"
#include "client/consumer/consumer_config.h"
#include "client/consumer/consumer_core.h"
#include "pelton/admin.h"
#include "proto/messages/error_code.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/list_groups.h"
#include "proto/messages/list_offsets.h"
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
  // Broker 0 redirects the rack "second" to broker 1.
  void serve(FakeBroker& broker, const std::function<void(const Asked&, Data&)>& fill) {
    broker.on(proto::ApiKey::kFetch, [this, &broker, fill](FakeExchange& exchange) {
      auto request = exchange.decode<proto::FetchRequest>();
      std::vector<Data> partitions;
      for (const auto& topic : request.topics) {
        for (const Asked& asked : topic.partitions) fill(asked, partitions.emplace_back(asked.partition));
      }
      if (&broker == &first_ && request.rack_id == "second") {
        partitions = {{.preferred_read_replica = proto::BrokerId(1)}};
      }
      proto::FetchResponse::FetchableTopicResponse topic{"t", Uuid{{1}}, partitions};
      exchange.respond(proto::FetchResponse{.error_code = next_error_.exchange(0), .responses = {&topic, 1}});
    });
  }

  void serve_committed(int64_t offset, int32_t epoch) {
    for (FakeBroker* broker : {&first_, &second_}) {
      broker->on(proto::ApiKey::kFindCoordinator, [this](FakeExchange& exchange) {
        proto::FindCoordinatorResponse::Coordinator found{"g", proto::BrokerId(0), "127.0.0.1", first_.port()};
        exchange.respond(proto::FindCoordinatorResponse{.coordinators = {&found, 1}});
      });
    }
    committed_ = offset;
    first_.on(proto::ApiKey::kOffsetFetch, [this, epoch](FakeExchange& exchange) {
      using Reply = proto::OffsetFetchResponse;
      Reply::OffsetFetchResponsePartitions partition{.committed_offset = committed_, .committed_leader_epoch = epoch};
      Reply::OffsetFetchResponseTopics topic{.name = "t", .partitions = {&partition, 1}};
      Reply::OffsetFetchResponseGroup group{.group_id = "g", .topics = {&topic, 1}};
      exchange.respond(Reply{.groups = {&group, 1}});
    });
  }

  // Both brokers report this leader for partition 0.
  void publish(int32_t leader, int32_t epoch, Uuid topic_id = Uuid{{1}}) {
    FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
    metadata.topics["t"] = {.partitions = {{0, leader, epoch}}, .id = topic_id};
    first_.set_metadata(metadata);
    second_.set_metadata(metadata);
  }

  // As a broker does, it checks the epoch of a ListOffsets request if there is one.
  static void serve_end_offset(FakeBroker& broker, int32_t epoch, int64_t end) {
    broker.on(proto::ApiKey::kListOffsets, [=](FakeExchange& exchange) {
      using Reply = proto::ListOffsetsResponse;
      int32_t asked = exchange.decode<proto::ListOffsetsRequest>().topics[0].partitions[0].current_leader_epoch;
      Reply::ListOffsetsPartitionResponse partition{.offset = end};
      if (asked >= 0 && asked != epoch) {
        partition.error_code =
            proto::wire(asked < epoch ? WireError::kFencedLeaderEpoch : WireError::kUnknownLeaderEpoch);
      }
      Reply::ListOffsetsTopicResponse topic{"t", {&partition, 1}};
      exchange.respond(Reply{.topics = {&topic, 1}});
    });
  }

  static void await(const std::function<bool()>& done) {
    for (auto deadline = std::chrono::steady_clock::now() + 30s; !done(); std::this_thread::sleep_for(1ms)) {
      ASSERT_TRUE(std::chrono::steady_clock::now() < deadline) << "the event did not happen";
    }
  }
  // The consumer has applied at least one new Metadata response afterwards.
  void await_refreshes() {
    auto count = [&] { return first_.requests(proto::ApiKey::kMetadata) + second_.requests(proto::ApiKey::kMetadata); };
    await([&, wanted = count() + 3] { return count() >= wanted; });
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
  std::atomic<int64_t> committed_{-1};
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
  serve_committed(3, 0);
  serve(first_, [this](const Asked& asked, Data& data) {
    if (asked.fetch_offset == 1) data.records = proto::Records::of(log_);
    if (asked.fetch_offset == 3 && asked.last_fetched_epoch == 0) data.diverging_epoch = {0, 1};
  });
  open({{"group.id", "g"}, {"enable.auto.commit", "false"}}, 0);
  ASSERT_FALSE(consumer_->assign({{"t", 0}}));
  poll_until([&] { return offsets_[0].size() >= 2; });
  EXPECT_EQ(offsets_[0], offset_range(1, 3));
}

// Broker 0 is the stale leader of epoch 4, whose log ends at 150. Broker 1 leads in epoch 5.
class StaleLeader : public ScriptedConsumer {
 protected:
  StaleLeader() {
    publish(0, 4);
    add_batch(other_log_, {.base_offset = 200, .partition_leader_epoch = 5}, 2);
    serve_end_offset(first_, 4, 150);
    serve_end_offset(second_, 5, 202);
    serve(first_, [](const Asked& asked, Data& data) {
      if (asked.fetch_offset > 150) data.error_code = proto::wire(WireError::kOffsetOutOfRange);
    });
    serve(second_, [this](const Asked& asked, Data& data) {
      if (asked.fetch_offset == 200) data.records = proto::Records::of(other_log_);
    });
  }

  void expect_records_from_the_new_leader() {
    poll_until([&] { return offsets_[0].size() >= 2; });
    EXPECT_EQ(offsets_[0], offset_range(200, 202));
    EXPECT_TRUE(errors_.empty());
  }
};

TEST_F(StaleLeader, ACommittedOffsetWaitsForNewerMetadata) {
  serve_committed(200, 5);
  open({{"group.id", "g"}, {"enable.auto.commit", "false"}}, 0);
  ASSERT_FALSE(consumer_->assign({{"t", 0}}));
  await_refreshes();
  publish(1, 5);
  expect_records_from_the_new_leader();
  EXPECT_EQ(first_.requests(proto::ApiKey::kFetch), 0);
}

TEST_F(StaleLeader, ASeekWithAnEpochWaitsForNewerMetadata) {
  open({});
  ASSERT_FALSE(consumer_->seek_with_epoch({"t", 0}, 200, 5));
  await_refreshes();
  publish(1, 5);
  expect_records_from_the_new_leader();
}

TEST_F(StaleLeader, AnOffsetFromAnotherClusterIsUsedAfterTheWait) {
  publish(1, 5);
  serve_committed(200, 77);
  open({{"group.id", "g"}, {"enable.auto.commit", "false"}, {"request.timeout.ms", "500"}}, 0);
  ASSERT_FALSE(consumer_->assign({{"t", 0}}));
  expect_records_from_the_new_leader();
}

TEST_F(StaleLeader, ALateErrorFromTheFormerLeaderIsIgnored) {
  // Broker 0 responds only after the consumer has learnt of the new leader.
  std::promise<void> release;
  serve(first_, [this, released = release.get_future().share()](const Asked&, Data& data) {
    ++count_;
    released.wait();
    data.error_code = proto::wire(WireError::kOffsetOutOfRange);
  });
  serve(second_, [](const Asked&, Data&) {});
  auto consumer = Consumer::create({{"bootstrap.servers", second_.address()},
                                    {"metadata.max.age.ms", "20"},
                                    {"retry.backoff.max.ms", "1"},
                                    {"auto.offset.reset", "none"}});
  ASSERT_FALSE(consumer->assign({{"t", 0}}));
  ASSERT_FALSE(consumer->seek({"t", 0}, 200));
  await([&] { return count_ > 0; });
  FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
  metadata.topics["t"].partitions = {{0, 1, 5}};
  second_.set_metadata(metadata);
  // This request stays in flight, so the next Fetch response is that of broker 0.
  second_.on(proto::ApiKey::kFetch, {});
  await([&] { return second_.requests(proto::ApiKey::kFetch) > 0; });
  release.set_value();
  await([&] { return consumer->metrics().at("fetch-total") > 0; });
  EXPECT_EQ(consumer->poll(0ms).error().message(), "");
}

TEST_F(StaleLeader, OffsetLookupsCarryTheLatestEpoch) {
  // Broker 0 leads again in epoch 6, but has not learnt of that yet.
  publish(0, 6);
  open({});
  ASSERT_FALSE(consumer_->seek_to_end({}));
  await([&] { return first_.requests(proto::ApiKey::kListOffsets) >= 2; });
  serve_end_offset(first_, 6, 202);
  serve(first_, [](const Asked&, Data&) {});
  EXPECT_EQ(*consumer_->position({"t", 0}), 202);

  publish(1, 5);
  serve_end_offset(second_, 5, 180);
  EXPECT_EQ(consumer_->end_offsets({{"t", 0}})->at({"t", 0}), 202);
}

TEST_F(StaleLeader, AnEpochOutlastsMetadataWithoutALeader) {
  publish(1, 5);
  open({{"metadata.max.age.ms", "5"}, {"retry.backoff.max.ms", "5"}});
  await_refreshes();
  publish(-1, -1);
  await_refreshes();
  publish(0, 4);
  ASSERT_FALSE(consumer_->seek({"t", 0}, 200));
  await_refreshes();
  publish(1, 5);
  expect_records_from_the_new_leader();
  EXPECT_EQ(first_.requests(proto::ApiKey::kFetch), 0);
}

TEST_F(StaleLeader, TheIdOfADeletedTopicDoesNotCostThePosition) {
  publish(1, 5);
  open({{"metadata.max.age.ms", "5"}, {"retry.backoff.max.ms", "5"}});
  ASSERT_FALSE(consumer_->seek({"t", 0}, 200));
  expect_records_from_the_new_leader();
  serve_end_offset(second_, 5, 300);
  publish(0, 4, Uuid{{9}});
  await([&] { return *consumer_->position({"t", 0}) == 150; });
  publish(1, 5);
  await([&] { return *consumer_->position({"t", 0}) == 202; });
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

TEST_F(ScriptedConsumer, TheLookupOfAReassignedPartitionFollowsItsCommit) {
  serve(first_, [](const Asked&, Data&) {});
  serve_committed(4, -1);
  first_.on(proto::ApiKey::kOffsetCommit, [this](FakeExchange& exchange) {
    committed_ = exchange.decode<proto::OffsetCommitRequest>().topics[0].partitions[0].committed_offset;
    proto::OffsetCommitResponse::OffsetCommitResponsePartition partition;
    proto::OffsetCommitResponse::OffsetCommitResponseTopic topic{.name = "t", .partitions = {&partition, 1}};
    exchange.respond(proto::OffsetCommitResponse{.topics = {&topic, 1}});
  });
  auto config = detail::read_consumer_config({{"bootstrap.servers", first_.address()}, {"group.id", "g"}}, {}, {});
  ASSERT_TRUE(config);
  auto runtime = detail::Runtime::create(config->client, true);
  ASSERT_TRUE(runtime);
  std::promise<void> reassigned;
  detail::ConsumerCore core(std::move(*config), std::move(*runtime));

  // Inside a task, the calls are certain to come after the loop has taken its tasks and before the fetcher runs.
  core.caller().runtime().post([&] {
    EXPECT_FALSE(core.assign({{"t", 0}}));
    EXPECT_FALSE(core.seek({{"t", 0}}, detail::Lookup::kNone, {8}));
    EXPECT_FALSE(core.assign({}));
    EXPECT_FALSE(core.assign({{"t", 0}}));
    reassigned.set_value();
  });
  reassigned.get_future().wait();
  auto position = core.position({"t", 0});
  ASSERT_TRUE(position) << position.error().message();
  EXPECT_EQ(*position, 8);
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

// The follower has offsets 0 to 2, and the leader serves offset 3.
class PreferredReplica : public ScriptedConsumer {
 protected:
  PreferredReplica() {
    FakeMetadata metadata{.brokers = {first_.entry(), second_.entry()}};
    metadata.topics["t"].partitions = {{0, 0, 1, 1}};
    first_.set_metadata(metadata);
    second_.set_metadata(metadata);
    add_batch(other_log_, {.base_offset = 3, .partition_leader_epoch = 1}, 1);
    serve(first_, [this](const Asked& asked, Data& data) {
      if (asked.fetch_offset == 3) data.records = proto::Records::of(other_log_);
    });
  }

  void expect_return_to_leader(const std::function<void(Data&)>& fault) {
    serve(second_, [this, fault](const Asked& asked, Data& data) {
      if (asked.fetch_offset > 0) return fault(data);
      data.records = proto::Records::of(log_);
    });
    offsets_.clear();
    open({{"client.rack", "second"}, {"auto.offset.reset", "none"}, {"metadata.max.age.ms", "20"}});
    poll_until([&] { return offsets_[0].size() >= 4; });
    EXPECT_EQ(offsets_[0], offset_range(0, 4));
    EXPECT_TRUE(errors_.empty());
    PartitionStatistics partition = consumer_->statistics().partitions[{"t", 0}];
    EXPECT_EQ(partition.records, 4U);
    EXPECT_EQ(partition.bytes, log_.size() + other_log_.size());
  }
};

TEST_F(PreferredReplica, AFailingFollowerDoesNotMoveThePosition) {
  expect_return_to_leader([](Data& data) { data.error_code = proto::wire(WireError::kOffsetOutOfRange); });
  expect_return_to_leader([](Data& data) { data.diverging_epoch = {1, 2}; });
  expect_return_to_leader([this](Data&) { second_.drop_connections(); });
}

TEST_F(PreferredReplica, IsAbandonedOutsideTheIsr) {
  expect_return_to_leader([this](Data&) { publish(0, 1); });
}

TEST_F(PreferredReplica, IsAbandonedIfUnreachable) {
  second_.go_down();
  open({{"client.rack", "second"}});
  ASSERT_FALSE(consumer_->seek({"t", 0}, 3));
  poll_until([&] { return !offsets_[0].empty(); });
  EXPECT_FALSE(consumer_->statistics().unreachable);
  first_.go_down();
  await([&] { return consumer_->statistics().unreachable.code() == ErrorCode::kNetwork; });
}

TEST_F(ScriptedConsumer, AsynchronousCommitsMergeBehindARetryAndAreBounded) {
  auto accepted = std::make_shared<Offsets>();
  serve_committed(0, 0);
  first_.on(proto::ApiKey::kOffsetCommit, [this, accepted](FakeExchange& exchange) {
    proto::OffsetCommitResponse::OffsetCommitResponsePartition partition;
    if (count_ == 0) {
      partition.error_code = proto::wire(WireError::kCoordinatorLoadInProgress);
    } else {
      accepted->push_back(exchange.decode<proto::OffsetCommitRequest>().topics[0].partitions[0].committed_offset);
      ++count_;
    }
    proto::OffsetCommitResponse::OffsetCommitResponseTopic topic{.name = "t", .partitions = {&partition, 1}};
    exchange.respond(proto::OffsetCommitResponse{.topics = {&topic, 1}});
  });
  open({{"group.id", "g"}, {"enable.auto.commit", "false"}}, 0);
  auto commit = [this](int64_t offset) {
    return consumer_->commit_async({{{"t", 0}, {offset}}}, [this](const Error& error, const Consumer::Commits& done) {
      if (!error) offsets_[0].push_back(done.begin()->second.offset);
    });
  };
  EXPECT_FALSE(commit(0));
  await([&] { return first_.requests(proto::ApiKey::kOffsetCommit) > 0; });
  int64_t next = 1;
  while (std::cmp_less(next, detail::CommitQueue::kMaxEntries) && !commit(next)) ++next;
  EXPECT_EQ(commit(next).code(), ErrorCode::kBufferExhausted);
  ++count_;
  EXPECT_FALSE(consumer_->commit({{{"t", 0}, {7}}}));
  EXPECT_TRUE(offsets_.empty());
  (void)consumer_->poll(0ms);
  EXPECT_FALSE(commit(next));
  EXPECT_FALSE(consumer_->close());
  ASSERT_EQ(count_, 5);
  EXPECT_EQ(*accepted, (Offsets{0, next - 1, 7, next}));
  EXPECT_EQ(offsets_[0], offset_range(0, next + 1));
}

TEST_F(ScriptedConsumer, CloseReportsAnUnfinishedAsynchronousCommit) {
  open({{"group.id", "g"}}, 0);
  EXPECT_FALSE(consumer_->commit_async({{{"t", 0}, {1}}}, [this](const Error& error, const Consumer::Commits&) {
    EXPECT_TRUE(error);
    errors_ = {consumer_->commit_async().code(), consumer_->close().code()};
  }));
  (void)consumer_->close_within(10ms);
  EXPECT_EQ(errors_, (std::vector{ErrorCode::kClosed, ErrorCode::kInvalidArgument}));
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
