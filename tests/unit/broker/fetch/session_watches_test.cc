// A fetch in a large session visits only the partitions that have changed, and responds as if it had visited them all.
#include "broker/data/fetch/session_watches.h"

#include <algorithm>
#include <deque>
#include <random>
#include <string>
#include <vector>

#include "broker/core/acl/acl.h"
#include "proto/messages/alter_client_quotas.h"
#include "proto/messages/create_acls.h"
#include "proto/messages/delete_acls.h"
#include "proto/messages/delete_topics.h"
#include "tests/unit/broker/auth/single_acl.h"
#include "tests/unit/broker/clocked_broker.h"
#include "tests/unit/broker/fetch/session_client.h"

namespace pelton::broker::session_watches_test {
namespace {

using proto::ErrorCode;
using test::FetchedPartition;
using test::SessionClient;
using Texts = std::vector<std::string>;

constexpr int32_t kPartitions = 40;
constexpr int32_t kForever = 3'600'000;
constexpr int64_t kNowMs = 1'700'000'000'000;
constexpr int32_t kFollower = 2;

Texts texts(const std::vector<FetchedPartition>& response) {
  Texts all;
  for (const FetchedPartition& partition : response) all.push_back(partition.text);
  return all;
}

std::vector<int32_t> with_records(const std::vector<FetchedPartition>& response) {
  std::vector<int32_t> indexes;
  for (const FetchedPartition& partition : response)
    if (partition.bytes > 0) indexes.push_back(partition.index);
  return indexes;
}

// The parameter is the number of shards.
class SessionWatchesTest : public ::testing::TestWithParam<int> {
 protected:
  void SetUp() override {
    test::enable_authorizer(broker_);
    broker_.start();
  }

  void create(const std::string& topic, int32_t partitions) {
    broker_.create_topic(topic, partitions, {{"flush.messages", "1000000"}, {"retention.ms", "-1"}});
    // A data directory of Apache Kafka may list other replicas. The shards share the snapshot.
    for (const PartitionInfo& partition : broker_.server->shard(0).catalog->find(topic)->partitions)
      const_cast<PartitionInfo&>(partition).replicas.push_back(kFollower);
  }
  void remove(std::string_view topic) {
    proto::DeleteTopicsRequest request;
    request.topic_names = {&topic, 1};
    request.timeout_ms = 10'000;
    ASSERT_EQ(broker_.call<proto::DeleteTopicsResponse>(request, 5).responses[0].error_code, 0);
  }
  // An ACL that allows only Delete takes away the permissions that a topic without ACLs has.
  void forbid(std::string_view topic) {
    proto::CreateAclsRequest::AclCreation acl{.resource_type = std::to_underlying(ResourceType::kTopic),
                                              .resource_name = topic,
                                              .principal = kEveryPrincipal,
                                              .host = "*",
                                              .operation = std::to_underlying(Operation::kDelete),
                                              .permission_type = std::to_underlying(Permission::kAllow)};
    proto::CreateAclsRequest request{.creations = {&acl, 1}};
    ASSERT_EQ(broker_.call<proto::CreateAclsResponse>(request, 2).results[0].error_code, 0);
  }
  void permit(std::string_view topic) {
    proto::DeleteAclsRequest::DeleteAclsFilter filter{.resource_type_filter = std::to_underlying(ResourceType::kTopic),
                                                      .resource_name_filter = topic,
                                                      .principal_filter = kEveryPrincipal,
                                                      .host_filter = "*",
                                                      .operation = std::to_underlying(Operation::kDelete),
                                                      .permission_type = std::to_underlying(Permission::kAllow)};
    proto::DeleteAclsRequest request{.filters = {&filter, 1}};
    ASSERT_EQ(broker_.call<proto::DeleteAclsResponse>(request, 2).filter_results[0].error_code, 0);
  }
  void set_fetch_quota(bool limited) {
    proto::AlterClientQuotasRequest::EntityData entity{.entity_type = "client-id", .entity_name = "c"};
    proto::AlterClientQuotasRequest::OpData op{.key = "consumer_byte_rate", .value = 1, .remove = !limited};
    proto::AlterClientQuotasRequest::EntryData entry{.entity = {&entity, 1}, .ops = {&op, 1}};
    proto::AlterClientQuotasRequest request{.entries = {&entry, 1}};
    ASSERT_EQ(broker_.call<proto::AlterClientQuotasResponse>(request, 1).entries[0].error_code, 0);
  }

  // Appends the last of `batches_` and returns its size once consumers can see it.
  size_t commit(Partition& partition, storage::AppendOrigin origin) {
    storage::AppendResult appended = partition.append(batches_.back(), origin, kNowMs);
    EXPECT_EQ(appended.error, ErrorCode::kNone);
    broker_.turn_until([&] { return partition.high_watermark().offset > appended.last_offset; });
    return batches_.back().size();
  }
  size_t append(const std::string& topic, int32_t index, proto::BatchOptions options = {}) {
    proto::BatchBuilder builder(options);
    builder.append(kNowMs, std::nullopt, as_bytes("value"));
    EXPECT_TRUE(builder.build(batches_.emplace_back()).has_value());
    return commit(broker_.partition(topic, index), storage::AppendOrigin::kClient);
  }

  template <class Get>
  uint64_t sum(Get get) {
    uint64_t total = 0;
    for (int shard = 0; shard < GetParam(); ++shard) total += get(broker_.server->shard(static_cast<ShardId>(shard)));
    return total;
  }
  uint64_t waiting() {
    return sum([](BrokerShard& shard) { return shard.delayed_fetches; });
  }
  uint64_t watched() {
    return sum([](BrokerShard& shard) { return shard.fetch_watches; });
  }
  uint64_t session_bytes() {
    return sum([](BrokerShard& shard) { return shard.services->sessions.bytes(); });
  }
  // Returns how many partitions fetches have visited since the previous call.
  uint64_t visits() {
    uint64_t total = sum([](BrokerShard& shard) { return shard.services->sessions.visits(); });
    return total - std::exchange(visits_, total);
  }
  // Nothing that these tests wait for involves the disk or a timer, so a few iterations finish it.
  // Runs until nothing is deferred. A worker's job, such as the encoding of a response, starts within 5 ms.
  void settle() {
    int calm_turns = 0;
    broker_.turn_until([&] {
      const auto is_busy = [](Shard* shard) { return shard->loop().budget().has_deferred(); };
      calm_turns = std::ranges::any_of(broker_.server->shards(), is_busy) ? 0 : calm_turns + 1;
      if (calm_turns == 8) broker_.skip(6'000'000);
      return calm_turns > 16;
    });
  }

  // Leaves a session in which every partition of topic "t" is idle.
  void open_session(SessionClient& client, int32_t partitions = kPartitions) {
    create("t", partitions);
    for (int32_t index = 0; index < partitions; ++index) client.seek("t", index, 0);
    ASSERT_EQ(client.fetch().size(), static_cast<size_t>(partitions));
    settle();
    ASSERT_EQ(texts(client.fetch()), Texts());
    visits();
  }
  void start_waiting(SessionClient& client) {
    client.request.max_wait_ms = kForever;
    client.send();
    broker_.turn_until([&] { return waiting() == 1; });
    settle();
  }

  std::deque<std::vector<uint8_t>> batches_;
  test::ClockedBroker broker_{GetParam()};
  uint64_t visits_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Shards, SessionWatchesTest, ::testing::Values(1, 3));

TEST_P(SessionWatchesTest, AFetchVisitsOnlyChangedAndNamedPartitions) {
  SessionClient client(broker_, 13);
  open_session(client);
  append("t", 7);
  EXPECT_EQ(with_records(client.fetch()), std::vector{7});
  EXPECT_EQ(visits(), 1u);
  EXPECT_EQ(with_records(client.fetch()), std::vector{7}) << "the client has not advanced its offset";
  EXPECT_EQ(visits(), 1u);
  client.seek("t", 7, 1);
  EXPECT_EQ(texts(client.fetch()), Texts());
  EXPECT_EQ(visits(), 1u);
  client.forget("t", 8);
  EXPECT_EQ(texts(client.fetch()), Texts());
  EXPECT_EQ(visits(), 0u);
  client.seek("t", 8, 0);
  EXPECT_EQ(client.fetch().size(), 1u);
  EXPECT_EQ(visits(), 1u);
}

TEST_P(SessionWatchesTest, AnotherTopicOrConnectionCausesNoVisits) {
  SessionClient client(broker_, 13);
  open_session(client);
  create("other", 1);
  const auto home = [&] { return sum([](BrokerShard& at) { return at.shard.id() * at.services->sessions.size(); }); };
  for (int i = 0; i < 4; ++i) {
    const uint64_t before = home();
    EXPECT_EQ(texts(client.fetch()), Texts());
    settle();
    // A session that has moved to another shard subscribes there, and then builds its watches again.
    if (home() != before) {
      EXPECT_EQ(visits(), uint64_t{kPartitions});
      client.fetch();
      EXPECT_LE(visits(), uint64_t{kPartitions});
      client.fetch();
    }
    EXPECT_EQ(visits(), 0u);
    client.reconnect();
  }
  append("t", 1);
  EXPECT_EQ(with_records(client.fetch()), std::vector{1});
}

TEST_P(SessionWatchesTest, ALongPollThatTimesOutVisitsNothing) {
  SessionClient client(broker_, 12);
  open_session(client);
  client.request.max_wait_ms = 2;
  EXPECT_EQ(texts(client.fetch()), Texts());
  EXPECT_EQ(visits(), 0u);
  EXPECT_EQ(watched(), 0u);
}

TEST_P(SessionWatchesTest, MinBytesAddsUpOverIdlePartitions) {
  SessionClient client(broker_, 13);
  open_session(client);
  create("other", 1);
  client.request.min_bytes = static_cast<int32_t>(3 * append("other", 0));
  start_waiting(client);
  for (int32_t index : {5, 4, 3}) {
    EXPECT_FALSE(client.has_response());
    EXPECT_EQ(watched(), uint64_t{kPartitions}) << "kafka_purgatory_size counts idle partitions too";
    append("t", index);
    settle();
  }
  EXPECT_EQ(with_records(client.receive()), std::vector({3, 4, 5}));
  EXPECT_LE(visits(), 1u + 2u + 3u);
  EXPECT_EQ(watched(), 0u);
}

TEST_P(SessionWatchesTest, PartitionsRotateUnderMaxBytes) {
  SessionClient client(broker_, 13);
  open_session(client);
  for (int32_t index : {9, 2, 4}) append("t", index);
  client.request.max_bytes = 1;
  for (int32_t expected : {2, 4, 9, 2}) EXPECT_EQ(with_records(client.fetch()), std::vector{expected});
  EXPECT_EQ(visits(), 4u * 3u);
}

TEST_P(SessionWatchesTest, ChangesBeyondTheBudgetOfAnIterationAreVisibleAtOnce) {
  WatchTurns& turns = broker_.server->shard(0).partitions->watch_turns();
  size_t changed = 0;
  std::deque<PartitionWatch> watches(2 * WorkBudget::kMaxUnits);
  PartitionWatches list;
  for (PartitionWatch& watch : watches) {
    watch.owner = &changed;
    watch.immediate = true;
    watch.moved = [](PartitionWatch& told) { ++*static_cast<size_t*>(told.owner); };
    list.push_front(watch);
  }
  turns.tell(list);
  EXPECT_EQ(changed, watches.size());
  EXPECT_TRUE(list.empty()) << "the next append finds no watch";
}

TEST_P(SessionWatchesTest, AThrottledResponseLosesNoChange) {
  SessionClient client(broker_, 13);
  open_session(client);
  set_fetch_quota(true);
  append("t", 1);
  ASSERT_EQ(with_records(client.fetch()), std::vector{1});
  settle();
  client.reconnect();  // The previous connection is muted.
  append("t", 2);
  broker_.partition("t", 1).raise_log_start(1);
  client.seek("t", 1, 1);
  ASSERT_EQ(texts(client.fetch()), Texts());
  set_fetch_quota(false);
  client.reconnect();
  auto response = client.fetch();
  EXPECT_EQ(with_records(response), std::vector{2});
  EXPECT_EQ(response.size(), 2u) << "partition 1 has a new log start offset";
}

TEST_P(SessionWatchesTest, AFailedLogEndsTheWaitAndIsReportedEveryTime) {
  SessionClient client(broker_, 13);
  open_session(client);
  start_waiting(client);
  // A lack of space concerns only this log, so its directory stays online.
  broker_.partition("t", 6).log().fail({ENOSPC});
  for (const auto& response : {client.receive(), client.fetch()}) {
    ASSERT_EQ(response.size(), 1u);
    EXPECT_EQ(response[0].error, ErrorCode::kKafkaStorageError);
  }
}

TEST_P(SessionWatchesTest, DeletingTheTopicEndsTheWait) {
  SessionClient client(broker_, 13);
  open_session(client);
  start_waiting(client);
  remove("t");
  auto response = client.receive();
  ASSERT_FALSE(response.empty());
  for (const FetchedPartition& partition : response) EXPECT_NE(partition.error, ErrorCode::kNone);
  client.request.max_wait_ms = 0;
  response = client.fetch();
  EXPECT_EQ(response.size(), size_t{kPartitions});
  for (const FetchedPartition& partition : response) EXPECT_EQ(partition.error, ErrorCode::kUnknownTopicId);
  EXPECT_EQ(watched(), 0u);
}

TEST_P(SessionWatchesTest, ShutdownEndsTheWait) {
  SessionClient client(broker_, 13);
  open_session(client);
  start_waiting(client);
  broker_.server->request_stop();
  EXPECT_EQ(texts(client.receive()), Texts());
}

TEST_P(SessionWatchesTest, ClosingTheSessionDuringAWaitReleasesItsMemory) {
  SessionClient client(broker_, 13);
  open_session(client);
  start_waiting(client);
  client.end_waits(client.session_id());
  EXPECT_EQ(texts(client.receive()), Texts());
  client.receive();
  settle();
  EXPECT_EQ(session_bytes(), 0u);
  for (int interval = 0; interval < 2; ++interval) {
    broker_.skip(31'000'000'000);
    settle();
  }
  EXPECT_EQ(sum([](BrokerShard& at) { return at.services->fetch_shards[at.shard.id()].subscriptions.bytes(); }), 0u);
  append("t", 0);
}

TEST_P(SessionWatchesTest, ASmallSessionHasNoWatches) {
  SessionClient client(broker_, 13);
  open_session(client, 8);
  client.fetch();
  EXPECT_EQ(visits(), 8u);
}

std::shared_ptr<FetchSession> add_session(FetchSessions& sessions, int32_t id) {
  auto session = sessions.create(static_cast<uint64_t>(id), 0, 100, 100 * session_partition_bytes("t"));
  if (session == nullptr) return nullptr;
  for (int32_t index = 0; index < 100; ++index) session->add({{.index = index}, "t"});
  return sessions.resized(*session) ? session : nullptr;
}

TEST_P(SessionWatchesTest, WatchesCountButNeverCostASession) {
  constexpr FetchSessions::Bounds kBounds{100, 200'000};
  constexpr size_t kBudget = 50'000;
  BrokerShard& here = broker_.server->shard(0);
  SharedBudget budget({.guaranteed = kBudget});
  FetchSubscriptions subscriptions(here, budget, here.services->fetch_shards);
  FetchSessions plain(kBounds, kBounds);
  FetchSessions watched(kBounds, kBounds);
  size_t with_watches = 0;
  for (int32_t id = 1; add_session(plain, id) != nullptr; ++id) {
    auto session = add_session(watched, id);
    ASSERT_NE(session, nullptr);
    if (watched.watches_of(session, subscriptions) != nullptr) ++with_watches;
    EXPECT_EQ(subscriptions.bytes(), with_watches * SessionWatches::bytes_for(100, here.shard.count()));
    EXPECT_LE(subscriptions.bytes(), kBudget);
    EXPECT_LE(watched.bytes(), kBounds.bytes);
  }
  EXPECT_GT(with_watches, 0u);
  EXPECT_LT(with_watches, watched.size());
  EXPECT_EQ(watched.evictions(), 0u);
}

TEST_P(SessionWatchesTest, WatchesDoNotGrowBeyondTheirBudget) {
  constexpr FetchSessions::Bounds kBounds{100, 2'000'000};
  constexpr size_t kBudget = 50'000;
  BrokerShard& here = broker_.server->shard(0);
  SharedBudget budget({.guaranteed = kBudget});
  FetchSubscriptions subscriptions(here, budget, here.services->fetch_shards);
  FetchSessions sessions(kBounds, kBounds);
  auto session = add_session(sessions, 1);
  ASSERT_NE(sessions.watches_of(session, subscriptions), nullptr);
  for (int32_t index = 100; index < 1000; ++index) {
    session->add({{.index = index}, "t"});
    ASSERT_LE(subscriptions.bytes(), kBudget);
  }
  EXPECT_EQ(sessions.watches_of(session, subscriptions), nullptr);
  EXPECT_EQ(session->size(), 1000u);
}

// Two clients send the same random requests. The model's session never gets watches, so it visits every partition.
class SessionModelTest : public SessionWatchesTest {
 protected:
  static constexpr int32_t kModelPartitions = 6;
  static constexpr int kSteps = 400;

  void run(int16_t version) {
    random_.seed(static_cast<uint32_t>(version * 10 + GetParam()));
    SessionClient model(broker_, version);
    SessionClient subject(broker_, version);
    clients_ = {&model, &subject};
    for (const std::string& topic : topics_) {
      create(topic, kModelPartitions);
      for (int32_t index = 0; index < kModelPartitions; ++index) name(topic, {.partition = index});
    }
    for (int step = 0; step < kSteps && !HasFailure(); ++step) {
      SCOPED_TRACE(step);
      if (step > 0) change_between_fetches();
      exchange(/*may_pipeline=*/step > 0);
    }
    EXPECT_EQ(watched(), 0u);
    EXPECT_LT(2 * visits_of_[1], visits_of_[0]) << "the subject must have used its watches";
  }

 private:
  int32_t below(int64_t bound) { return static_cast<int32_t>(random_() % static_cast<uint32_t>(bound)); }
  const std::string& any_topic() { return topics_[static_cast<size_t>(below(std::ssize(topics_)))]; }
  bool exists(const std::string& topic) { return broker_.server->shard(0).catalog->find(topic) != nullptr; }

  void name(const std::string& topic, proto::FetchRequest::FetchPartition partition) {
    partition.partition_max_bytes = below(4) == 0 ? below(200) : 1 << 20;
    for (SessionClient* client : clients_) client->name(topic, partition);
  }

  // Begins a transaction on the partition, or ends the open one.
  void change_transaction(const std::string& topic, int32_t index) {
    Partition& partition = broker_.partition(topic, index);
    auto [open, added] = transactions_.try_emplace({partition.topic_id(), index}, ++producers_);
    proto::BatchOptions options{.producer_id = open->second, .producer_epoch = 0, .transactional = true};
    if (added) {
      options.base_sequence = 0;
      append(topic, index, options);
      return;
    }
    auto type = below(2) == 0 ? proto::ControlType::kAbort : proto::ControlType::kCommit;
    proto::build_end_transaction_marker(options, kNowMs, type, 0, batches_.emplace_back());
    commit(partition, storage::AppendOrigin::kCoordinator);
    transactions_.erase(open);
  }

  void change_partition() {
    const std::string& topic = any_topic();
    int32_t index = below(kModelPartitions);
    if (!exists(topic)) return;
    Partition& partition = broker_.partition(topic, index);
    int32_t choice = below(40);
    if (choice == 0) return forbid(topic);
    if (choice < 8) return permit(topic);
    if (choice < 11) return partition.raise_log_start(partition.last_stable().offset);
    if (choice < 19) return change_transaction(topic, index);
    append(topic, index);
  }

  void change_request() {
    const std::string& topic = any_topic();
    int32_t index = below(kModelPartitions);
    int64_t end = exists(topic) ? broker_.partition(topic, index).high_watermark().offset : 0;
    int32_t choice = below(10);
    if (choice == 0) return name(topic, {.partition = index, .fetch_offset = below(end + 3)});
    if (choice == 1) return name(topic, {.partition = index, .current_leader_epoch = below(2), .fetch_offset = end});
    if (choice == 2) return name(topic, {.partition = index, .fetch_offset = end + below(2), .last_fetched_epoch = 0});
    if (choice > 4) return name(topic, {.partition = index, .fetch_offset = end});
    for (SessionClient* client : clients_) client->forget(topic, index);
  }

  void recreate_or_delete() {
    const std::string& topic = topics_.back();
    if (exists(topic)) remove(topic);
    permit(topic);
    if (below(3) > 0) create(topic, kModelPartitions);
    if (below(2) == 0) return;
    for (int32_t index = 0; index < kModelPartitions; ++index)
      for (SessionClient* client : clients_) client->forget(topic, index);
  }

  void change_between_fetches() {
    for (int32_t left = below(3); left > 0; --left) change_partition();
    if (below(2) == 0) change_request();
    if (below(100) == 0) recreate_or_delete();
    proto::FetchRequest request = clients_[0]->request;
    request.max_wait_ms = below(4) == 0 ? 0 : kForever;
    request.min_bytes = below(2) == 0 ? 1 : below(500);
    request.max_bytes = below(3) == 0 ? below(300) : 1 << 20;
    if (below(30) == 0) {
      request.isolation_level = static_cast<int8_t>(below(2));
      request.replica_id = proto::BrokerId(below(4) == 0 ? kFollower : -1);
    }
    bool reconnect = below(20) == 0;
    for (SessionClient* client : clients_) {
      client->request = request;
      if (reconnect) client->reconnect();
    }
  }

  void send_both() {
    for (size_t i = 0; i < clients_.size(); ++i) {
      for (int shard = 0; shard < GetParam(); ++shard)
        broker_.server->shard(static_cast<ShardId>(shard)).services->sessions.set_min_watched(i == 0 ? SIZE_MAX : 2);
      visits();
      clients_[i]->send();
      settle();
      visits_of_[i] += visits();
    }
  }

  // Returns whether both clients have a response. They must agree.
  bool responded() {
    settle();
    EXPECT_EQ(clients_[1]->has_response(), clients_[0]->has_response());
    return clients_[0]->has_response();
  }

  void receive_both() {
    auto expected = clients_[0]->receive();
    EXPECT_EQ(texts(clients_[1]->receive()), texts(expected));
    // A consumer usually continues at the end of the partitions that it has heard of.
    for (const FetchedPartition& partition : expected) {
      if (below(5) == 0 || !exists(partition.topic)) continue;
      int64_t end = broker_.partition(partition.topic, partition.index).high_watermark().offset;
      name(partition.topic, {.partition = partition.index, .fetch_offset = end});
    }
  }

  void exchange(bool may_pipeline) {
    int responses = 1;
    send_both();
    for (int32_t left = below(5); left > 0 && !responded(); --left) change_partition();
    if (!responded()) {
      if (may_pipeline && below(8) == 0) {
        change_request();
        for (SessionClient* client : clients_) client->request.max_wait_ms = 0;
        send_both();
        ++responses;
      }
      for (SessionClient* client : clients_) client->end_waits();
      ++responses;
    }
    for (; responses > 0; --responses) receive_both();
    settle();
  }

  const std::vector<std::string> topics_{"a", "b", "a-topic-whose-name-is-on-the-heap"};
  std::mt19937 random_;  // NOLINT(bugprone-random-generator-seed): run() sets the seed.
  std::array<SessionClient*, 2> clients_{};
  std::array<uint64_t, 2> visits_of_{};
  std::map<std::pair<Uuid, int32_t>, int64_t> transactions_;
  int64_t producers_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Shards, SessionModelTest, ::testing::Values(1, 3));

TEST_P(SessionModelTest, ResponsesByTopicNameMatchTheModel) { run(12); }
TEST_P(SessionModelTest, ResponsesByTopicIdMatchTheModel) { run(13); }

}  // namespace
}  // namespace pelton::broker::session_watches_test
