#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "proto/messages/add_offsets_to_txn.h"
#include "proto/messages/add_partitions_to_txn.h"
#include "proto/messages/end_txn.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/txn_offset_commit.h"
#include "tests/unit/client/producer/log_broker.h"

namespace pelton::client::test::transaction_test {
namespace {

using Code = proto::ErrorCode;
using Key = proto::ApiKey;
using Strings = std::vector<std::string>;

// A LogBroker that is also the coordinator. It records the coordinator's requests as text.
class Coordinator {
 public:
  explicit Coordinator(int16_t transaction_version) {
    FakeBroker& fake = broker.fake;
    fake.on(Key::kApiVersions, [transaction_version](FakeExchange& exchange) {
      std::vector<proto::ApiVersionsResponse::ApiVersion> apis;
      for (const proto::ApiInfo& api : proto::all_apis()) {
        apis.push_back({static_cast<int16_t>(api.key), api.min_version, api.max_version});
      }
      proto::ApiVersionsResponse::FinalizedFeatureKey level{"transaction.version", transaction_version, 0};
      exchange.respond(proto::ApiVersionsResponse{.api_keys = apis, .finalized_features = {&level, 1}});
    });
    fake.on(Key::kFindCoordinator, [&fake](FakeExchange& exchange) {
      exchange.respond(proto::FindCoordinatorResponse{.host = "127.0.0.1", .port = fake.port()});
    });
    fake.on(Key::kInitProducerId, [this](FakeExchange& exchange) {
      int16_t code = note("init " + std::to_string(exchange.decode<proto::InitProducerIdRequest>().producer_epoch));
      exchange.respond(proto::InitProducerIdResponse{0, code, proto::ProducerId(7), code == 0 ? ++epoch_ : epoch_});
    });
    fake.on(Key::kAddPartitionsToTxn, [this](FakeExchange& exchange) {
      proto::AddPartitionsToTxnResponse::AddPartitionsToTxnPartitionResult result{0, note("add")};
      proto::AddPartitionsToTxnResponse::AddPartitionsToTxnTopicResult topic{"t", {&result, 1}};
      exchange.respond(proto::AddPartitionsToTxnResponse{.results_by_topic_v3_and_below = {&topic, 1}});
    });
    fake.on(Key::kAddOffsetsToTxn,
            [this](FakeExchange& exchange) { exchange.respond(proto::AddOffsetsToTxnResponse{0, note("group")}); });
    fake.on(Key::kTxnOffsetCommit, [this](FakeExchange& exchange) {
      int16_t code = note("offsets " + std::string(exchange.decode<proto::TxnOffsetCommitRequest>().member_id));
      proto::TxnOffsetCommitResponse::TxnOffsetCommitResponsePartition result{0, code};
      proto::TxnOffsetCommitResponse::TxnOffsetCommitResponseTopic topic{.name = "in", .partitions = {&result, 1}};
      exchange.respond(proto::TxnOffsetCommitResponse{.topics = {&topic, 1}});
    });
    fake.on(Key::kEndTxn, [this](FakeExchange& exchange) {
      if (holding) return exchange.respond(proto::EndTxnResponse{0, proto::wire(Code::kConcurrentTransactions)});
      auto request = exchange.decode<proto::EndTxnRequest>();
      int16_t code = note((request.committed ? "commit " : "abort ") + std::to_string(request.producer_epoch));
      if (code == 0 && exchange.version() >= 5) ++epoch_;
      exchange.respond(proto::EndTxnResponse{0, code, proto::ProducerId(7), epoch_});
    });
  }

  Producer open(Properties properties = {}) {
    properties.set("transactional.id", "a");
    Producer producer = broker.producer(std::move(properties));
    EXPECT_FALSE(producer.init_transactions());
    EXPECT_FALSE(producer.begin_transaction());
    return producer;
  }
  // Each error applies to one request, in this order.
  void reject(std::deque<Code> errors) {
    std::lock_guard lock(mutex_);
    errors_ = std::move(errors);
  }
  Strings requests() {
    std::lock_guard lock(mutex_);
    return requests_;
  }

 private:
  int16_t note(std::string request) {
    std::lock_guard lock(mutex_);
    requests_.push_back(std::move(request));
    if (errors_.empty()) return 0;
    Code code = errors_.front();
    errors_.pop_front();
    return proto::wire(code);
  }

  std::mutex mutex_;
  Strings requests_;
  std::deque<Code> errors_;
  int16_t epoch_ = -1;

 public:
  std::atomic<bool> holding{false};  // EndTxn is told to try again.
  LogBroker broker;                  // It is destroyed first, because its threads use the other members.
};

Error send(Producer& producer, std::string_view value) { return producer.send({.topic = "t", .value = value}, {}); }

Error send_offsets(Producer& producer) { return producer.send_offsets({{{"in", 0}, {5}}}, {"g", "m", 3}); }

TEST(Transactions, Version2TakesANewEpochFromEachCommit) {
  Coordinator coordinator(2);
  Producer producer = coordinator.open({{"linger.ms", "60000"}});
  EXPECT_FALSE(send(producer, "one"));
  EXPECT_FALSE(send_offsets(producer));
  EXPECT_FALSE(producer.commit_transaction());
  EXPECT_FALSE(producer.begin_transaction());
  EXPECT_FALSE(send(producer, "two"));
  EXPECT_FALSE(producer.commit_transaction());
  EXPECT_EQ(coordinator.requests(), (Strings{"init -1", "offsets m", "commit 0", "commit 1"}));
  StoredLog log = coordinator.broker.log();
  ASSERT_EQ(log.values, (Strings{"one", "two"}));
  EXPECT_EQ(log.batches[1].epoch, 1);
  EXPECT_EQ(log.batches[1].sequence, 0);
}

TEST(Transactions, ARecordThatTrySendRefusesIsNotPartOfTheTransaction) {
  Coordinator coordinator(2);
  Producer producer = coordinator.open();
  EXPECT_EQ(producer.try_send({.topic = "a b"}, {}).code(), ErrorCode::kInvalidTopic);
  EXPECT_FALSE(producer.try_send({.topic = "t", .value = "one"}, {}));
  EXPECT_FALSE(producer.commit_transaction());
  EXPECT_EQ(producer.try_send({.topic = "t"}, {}).code(), ErrorCode::kTransactionState);
  EXPECT_EQ(coordinator.broker.log().values, Strings{"one"});
}

TEST(Transactions, Version1AddsPartitionsAndRaisesTheEpochAfterAnAbort) {
  Coordinator coordinator(1);
  Producer producer = coordinator.open();
  coordinator.reject({Code::kConcurrentTransactions, Code::kNotCoordinator});
  EXPECT_FALSE(send(producer, "one"));
  EXPECT_FALSE(producer.flush());
  EXPECT_FALSE(send_offsets(producer));
  EXPECT_FALSE(producer.abort_transaction());
  EXPECT_FALSE(producer.begin_transaction());
  EXPECT_FALSE(send(producer, "two"));
  EXPECT_FALSE(producer.commit_transaction());
  EXPECT_EQ(coordinator.requests(),
            (Strings{"init -1", "add", "add", "add", "group", "offsets m", "abort 0", "init 0", "add", "commit 1"}));
}

TEST(Transactions, EveryKindOfFailurePreventsTheCommit) {
  const std::vector<void (*)(Coordinator&, Producer&)> failures = {
      [](Coordinator& coordinator, Producer& producer) {
        coordinator.broker.inject({{Fault::kReject, Code::kInvalidRecord}});
        send(producer, "refused by the broker");
      },
      [](Coordinator&, Producer& producer) { send(producer, std::string(2'000'000, 'x')); },
      [](Coordinator& coordinator, Producer& producer) {
        coordinator.reject({Code::kTopicAuthorizationFailed});
        send(producer, "never added");
      },
      [](Coordinator& coordinator, Producer& producer) {
        coordinator.reject({Code::kNone, Code::kUnknownMemberId});
        EXPECT_EQ(send_offsets(producer).code(), ErrorCode::kTransactionAbortable);
      }};
  for (auto failure : failures) {
    Coordinator coordinator(1);
    Producer producer = coordinator.open();
    failure(coordinator, producer);
    EXPECT_EQ(producer.commit_transaction().code(), ErrorCode::kTransactionAbortable);
    EXPECT_EQ(send(producer, "late").code(), ErrorCode::kTransactionAbortable);
    EXPECT_FALSE(producer.abort_transaction());
    EXPECT_FALSE(producer.begin_transaction());
    EXPECT_FALSE(send(producer, "good"));
    EXPECT_FALSE(producer.commit_transaction());
    EXPECT_EQ(coordinator.broker.log().values, Strings{"good"});
  }
}

TEST(Transactions, AFencedProducerFailsEveryCall) {
  Coordinator coordinator(2);
  Producer producer = coordinator.open();
  send(producer, "one");
  coordinator.reject({Code::kProducerFenced});
  for (const Error& error : {producer.commit_transaction(), producer.abort_transaction(), producer.begin_transaction(),
                             send(producer, "two")}) {
    EXPECT_EQ(error.code(), ErrorCode::kProducerFenced);
  }
}

TEST(Transactions, ACommitThatHasNotEndedCanOnlyBeRepeated) {
  Coordinator coordinator(2);
  Producer producer = coordinator.broker.producer({{"transactional.id", "a"}}, {.sender_thread = false});
  EXPECT_EQ(producer.begin_transaction().code(), ErrorCode::kTransactionState);
  poll_until(producer, [&] { return !producer.init_transactions(); });
  EXPECT_EQ(send(producer, "outside").code(), ErrorCode::kTransactionState);
  EXPECT_FALSE(producer.begin_transaction());
  EXPECT_FALSE(send(producer, "one"));
  coordinator.holding = true;
  EXPECT_EQ(producer.commit_transaction().code(), ErrorCode::kWouldBlock);
  EXPECT_EQ(send(producer, "late").code(), ErrorCode::kTransactionState);
  poll_until(producer, [&] { return coordinator.broker.fake.requests(Key::kEndTxn) > 1; });
  EXPECT_EQ(producer.abort_transaction().code(), ErrorCode::kTransactionState);
  coordinator.holding = false;
  poll_until(producer, [&] { return !producer.commit_transaction(); });
  EXPECT_EQ(coordinator.broker.log().values, Strings{"one"});
}

TEST(Transactions, CloseAbortsAndFailsTheQueuedRecords) {
  Coordinator coordinator(2);
  Outcomes outcomes;
  Producer producer = coordinator.open({{"linger.ms", "60000"}});
  outcomes.send(producer, {"sent"});
  EXPECT_FALSE(producer.flush());
  outcomes.send(producer, {"queued"});
  EXPECT_FALSE(producer.close());
  EXPECT_EQ(outcomes.codes, (std::vector{ErrorCode::kNone, ErrorCode::kAborted}));
  EXPECT_EQ(coordinator.requests(), (Strings{"init -1", "abort 0"}));
}

TEST(Transactions, ARecordFromAnotherThreadIsInTheCommitOrRefused) {
  Coordinator coordinator(2);
  Producer producer = coordinator.open();
  std::atomic<size_t> accepted{0};
  std::thread sender([&] {
    while (!send(producer, "x")) ++accepted;
  });
  while (accepted == 0) std::this_thread::yield();
  EXPECT_FALSE(producer.commit_transaction());
  size_t committed = coordinator.broker.log().values.size();
  sender.join();
  EXPECT_EQ(committed, accepted);
}

}  // namespace
}  // namespace pelton::client::test::transaction_test
