// A program that was written against the headers of release ccad1a40. It must keep compiling without a warning, and
// keep passing its checks. Never adapt it to a later interface.
//
// It uses the functions, enumerators and properties that e7b3eef5.cc lacks, and takes the same arguments. The variable
// SASL_BOOTSTRAP names a listener of that broker on which alice can log in with PLAIN and create delegation tokens.
#include <pelton/admin.h>
#include <pelton/admin_transactions.h>
#include <pelton/cluster.h>
#include <pelton/consumer.h>
#include <pelton/producer.h>
#include <pelton/serializer.h>
#include <pelton/share_consumer.h>
#include <pelton/statistics.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace {

using namespace pelton::client;
using namespace std::chrono_literals;

static_assert(static_cast<int>(ErrorCode::kRebalanceInProgress) == 27);
static_assert(static_cast<int>(ErrorCode::kInvalidPartitions) == 37);
static_assert(static_cast<int>(ErrorCode::kInvalidRequest) == 42);
static_assert(static_cast<int>(ErrorCode::kPolicyViolation) == 44);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenAuthDisabled) == 61);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenNotFound) == 62);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenOwnerMismatch) == 63);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenRequestNotAllowed) == 64);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenAuthorizationFailed) == 65);
static_assert(static_cast<int>(ErrorCode::kDelegationTokenExpired) == 66);
static_assert(static_cast<int>(ErrorCode::kInvalidPrincipalType) == 67);
static_assert(static_cast<int>(ErrorCode::kGroupSubscribedToTopic) == 86);
static_assert(static_cast<int>(ErrorCode::kTransactionalIdNotFound) == 105);
static_assert(static_cast<int>(ErrorCode::kInvalidRecordState) == 121);
static_assert(static_cast<int>(ErrorCode::kShareSessionNotFound) == 122);
static_assert(static_cast<int>(ErrorCode::kShareSessionLimitReached) == 133);
static_assert(static_cast<int>(ErrorCode::kPartitionEof) == -120);
static_assert(static_cast<int>(FeatureUpdate::kUpgrade) == 1);
static_assert(static_cast<int>(FeatureUpdate::kDowngrade) == 2);
static_assert(static_cast<int>(FeatureUpdate::kUnsafeDowngrade) == 3);
static_assert(static_cast<int>(ElectionType::kPreferred) == 0);
static_assert(static_cast<int>(ElectionType::kUnclean) == 1);
static_assert(static_cast<int>(AcknowledgeType::kAccept) == 1);
static_assert(static_cast<int>(AcknowledgeType::kRelease) == 2);
static_assert(static_cast<int>(AcknowledgeType::kReject) == 3);
static_assert(static_cast<int>(AcknowledgeType::kRenew) == 4);

void expect(bool holds, const std::string& what) {
  if (holds) return;
  std::cerr << "failed: " << what << '\n';
  std::_Exit(1);
}

void ok(const Error& error) { expect(!error, std::string(to_string(error.code())) + ": " + error.message()); }

template <class T>
T value_of(Expected<T> result) {
  ok(result.error());
  return *std::move(result);
}

// Adds the words of `text`, which have the form NAME=VALUE.
Properties with(Properties properties, const std::string& text) {
  std::istringstream words(text);
  for (std::string word; words >> word;)
    properties.set(word.substr(0, word.find('=')), word.substr(word.find('=') + 1));
  return properties;
}

template <class Condition>
void await(const std::string& what, Condition holds) {
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (!holds()) {
    expect(std::chrono::steady_clock::now() < deadline, what);
    std::this_thread::sleep_for(5ms);
  }
}

TopicPartition jobs() { return {"jobs", 0}; }

Properties shared_properties(const std::string& address) {
  return with(
      {{"metadata.broker.list", address}},
      "receive.message.max.bytes=100000000 socket.receive.buffer.bytes=0 socket.send.buffer.bytes=0 "
      "socket.timeout.ms=60000 topic.metadata.refresh.interval.ms=300000 "
      // A client without TLS and SASL accepts these names and ignores their values.
      "ssl.ca.location= ssl.ca.pem= ssl.certificate.location= ssl.certificate.pem= ssl.key.location= ssl.key.pem= "
      "https.ca.location= https.ca.pem= sasl.kerberos.keytab= sasl.kerberos.principal= sasl.oauthbearer.client.id= "
      "sasl.oauthbearer.client.secret= sasl.oauthbearer.client.credentials.client.id= "
      "sasl.oauthbearer.client.credentials.client.secret= sasl.oauthbearer.scope= sasl.oauthbearer.extensions= "
      "sasl.oauthbearer.method=oidc sasl.oauthbearer.header.urlencode=false sasl.login.connect.timeout.ms=5000 "
      "sasl.login.read.timeout.ms=5000 "
      // These properties of librdkafka have only one valid value.
      "delivery.report.only.error=false enable.gapless.guarantee=false enable.sasl.oauthbearer.unsecure.jwt=false "
      "enable.ssl.certificate.verification=true group.protocol.type=consumer offset.store.method=broker "
      "plugin.library.paths= queuing.strategy=fifo sasl.oauthbearer.grant.type=client_credentials "
      "sasl.oauthbearer.metadata.authentication.type=none ssl.crl.location= ssl.curves.list= ssl.engine.location= "
      "ssl.providers= ssl.sigalgs.list= topic.blacklist= auto.commit.enable=true "
      // The library ignores these properties of librdkafka.
      "api.version.fallback.ms=1000 api.version.request=true api.version.request.timeout.ms=1000 "
      "batch.num.messages=1000 broker.address.family=any broker.address.ttl=1 broker.version.fallback=2.8.0 "
      "builtin.features=gzip client.software.name=released client.software.version=1 "
      "consume.callback.max.messages=1000 coordinator.query.interval.ms=1000 debug=all enable.random.seed=true "
      "enabled_events=1 fetch.error.backoff.ms=1000 fetch.queue.backoff.ms=1000 internal.termination.signal=1 "
      "log.connection.close=true log.queue=true log.thread.name=true log_level=1 message.copy.max.bytes=1000 "
      "metadata.request.timeout.ms=1000 offset.store.path=. offset.store.sync.interval.ms=1000 "
      "produce.offset.report=true queue.buffering.backpressure.threshold=1 queue.buffering.max.messages=1000 "
      "queued.min.messages=1000 reconnect.backoff.jitter.ms=1000 sasl.oauthbearer.config= "
      "socket.blocking.max.ms=1000 socket.keepalive.enable=true socket.max.fails=1 socket.nagle.disable=true "
      "ssl.ca.certificate.stores=Root ssl.engine.id=dynamic statistics.interval.ms=1000 "
      "sticky.partitioning.linger.ms=1000 topic.metadata.propagation.max.ms=1000 topic.metadata.refresh.fast.cnt=1 "
      "topic.metadata.refresh.fast.interval.ms=1000 topic.metadata.refresh.sparse=true ");
}

// Writes offsets 0 to 3.
void produce(const Properties& shared) {
  const Properties properties =
      with(shared,
           "compression.codec=lz4 compression.level=1 max.in.flight=5 message.max.bytes=1000000 message.timeout.ms=0 "
           "message.send.max.retries=100 queue.buffering.max.kbytes=4096 queue.buffering.max.ms=0.5 "
           "topic.request.required.acks=-1");
  for (const char* name :
       {"murmur2_random", "consistent_random", "fnv1a_random", "murmur2", "consistent", "fnv1a", "random"}) {
    ok(Producer::create(with(properties, std::string("partitioner=") + name)).error());
  }
  auto typed = value_of(TypedProducer<int32_t, double>::create(properties, IntegerSerializer(), DoubleSerializer()));
  Producer& producer = typed.producer();
  const auto delivered = [](const RecordMetadata& /*stored*/, const Error& error) { ok(error); };
  ok(typed.try_send({"jobs", 7, 1.0}, delivered));
  for (const char* value : {"accept", "reject", "release"}) ok(producer.try_send({"jobs", {}, value}, delivered));
  ok(producer.flush());
  await("the producer's statistics", [&] { return producer.statistics().partitions[jobs()].records == 4; });
  const PartitionStatistics sent = producer.statistics().partitions.at(jobs());
  expect(sent.leader == 1 && sent.bytes > 0 && sent.pending_records == 0 && sent.failed_records == 0, "the partition");
}

void consume(const Properties& shared, Admin& admin) {
  Consumer consumer = value_of(Consumer::create(with(
      shared,
      "group.id=billing group.protocol=classic partition.assignment.strategy=range,roundrobin,cooperative-sticky "
      "session.timeout.ms=45000 heartbeat.interval.ms=3000 exclude.internal.topics=true auto.offset.reset=smallest "
      "enable.auto.commit=false enable.auto.offset.store=false enable.partition.eof=true fetch.wait.max.ms=50 "
      "fetch.message.max.bytes=1000000 queued.max.messages.kbytes=4096")));
  expect(consumer.descriptor() >= 0, "descriptor");
  ok(consumer.subscribe({"^jo"}));
  await("kPartitionEof", [&] {
    auto polled = consumer.poll(50ms);
    if (polled.error().code() == ErrorCode::kPartitionEof) return true;
    for (const ConsumerRecord& record : value_of(std::move(polled))) ok(consumer.store_offset(record));
    return false;
  });
  const PartitionStatistics read = consumer.statistics().partitions.at(jobs());
  expect(read.fetch_broker == 1 && read.position == 4 && read.end_offset == 4 && read.lag == 0, "the position");
  expect(value_of(admin.describe_group("billing")).type == "classic", "the type of the group");

  std::vector<int64_t> committed;
  const Consumer::CommitCallback on_commit = [&](const Error& error, const Consumer::Commits& offsets) {
    ok(error);
    committed.push_back(offsets.at(jobs()).offset);
  };
  ok(consumer.commit_async(on_commit));
  ok(consumer.store_offsets({{jobs(), {3, ""}}}));
  ok(consumer.commit_async(on_commit));
  ok(consumer.commit_async({{jobs(), {2, ""}}}, on_commit));
  ok(consumer.seek_with_epoch(jobs(), 1, 0));
  expect(value_of(consumer.position(jobs())) == 1, "seek_with_epoch");
  ok(consumer.close_within(60s));
  expect(committed == std::vector<int64_t>{4, 3, 2}, "commit_async");
  ok(admin.delete_group_offsets("billing", {jobs()}));
  expect(value_of(admin.group_offsets("billing")).empty(), "delete_group_offsets");
}

void acknowledge_all(ShareConsumer& consumer) {
  ShareRecords records;
  for (AcknowledgeType type :
       {AcknowledgeType::kAccept, AcknowledgeType::kReject, AcknowledgeType::kRelease, AcknowledgeType::kAccept}) {
    const int64_t previous = records.empty() ? -1 : records[0].offset;
    await("a delivery", [&] { return !(records = value_of(consumer.poll(50ms, 1))).empty(); });
    expect(records.size() == 1, "the limit of a poll");
    for (const ShareRecord& record : records) {
      expect(record.delivery_count == (record.offset == previous ? 2 : 1), "delivery_count");
      ok(consumer.acknowledge(record, AcknowledgeType::kRenew));
      ok(consumer.acknowledge(record, type));
    }
    const ShareConsumer::CommitResults results = value_of(consumer.commit());
    ok(results.at(jobs()));
  }
}

void consume_shared(const Properties& shared, Admin& admin) {
  ok(admin.alter_share_group_offsets("workers", {{jobs(), 1}}));
  const ShareOffset progress = value_of(admin.share_group_offsets("workers")).at(jobs());
  expect(progress.start_offset == 1 && progress.lag == 3, "share_group_offsets");
  const Properties group = with(shared, "group.id=workers max.poll.interval.ms=300000 max.poll.records=10");
  ShareConsumer consumer = value_of(
      ShareConsumer::create(with(group, "share.acknowledgement.mode=implicit share.acquire.mode=batch_optimized")));
  ok(consumer.close());
  consumer = value_of(ShareConsumer::create(
      with(group, "share.acknowledgement.mode=explicit share.acquire.mode=record_limit"), ConsumerOptions{}));
  ok(consumer.subscribe({"jobs"}));
  expect(consumer.subscription() == std::vector<std::string>{"jobs"}, "subscription");
  acknowledge_all(consumer);
  expect(value_of(admin.share_group_offsets("workers")).at(jobs()).lag == 0, "the lag after the acknowledgements");
  expect(consumer.acquisition_lock_timeout() > 0ms && !consumer.statistics().brokers.empty(), "the consumer's state");
  for (const char* name : {"acknowledgements-error-total", "assigned-partitions", "connection-close-total",
                           "connection-creation-total", "fetch-total", "incoming-byte-total", "outgoing-byte-total",
                           "records-consumed-total", "request-total", "response-total"}) {
    expect(consumer.metrics().count(name) == 1, name);
  }
  consumer.wakeup();
  expect(value_of(consumer.poll(1h)).empty(), "wakeup");
  ok(consumer.unsubscribe());
  ok(consumer.close_within(60s));
  ok(admin.delete_share_group_offsets("workers", "jobs"));
  expect(value_of(admin.share_group_offsets("workers")).empty(), "delete_share_group_offsets");
  ok(admin.delete_group("workers"));
}

void manage_transactions(const Properties& shared, Admin& admin) {
  const TopicPartition partition{"jobs", 1};
  Producer producer = value_of(Producer::create(with(shared, "transactional.id=open transaction.timeout.ms=600000")));
  ok(producer.init_transactions());
  ok(producer.begin_transaction());
  ok(producer.send({"jobs", {}, "pending", {}, 1}).get().error());
  const ActiveProducer active = value_of(admin.describe_producers({partition})).at(0);
  expect(active.last_sequence == 0 && active.transaction_start_offset == 0, "describe_producers");
  const TransactionListing listed =
      value_of(admin.list_transactions(TransactionFilter{{"Ongoing"}, {active.producer_id}})).at(0);
  expect(listed.id == "open" && listed.state == "Ongoing" && listed.coordinator == 1, "list_transactions");
  const TransactionDescription open = value_of(admin.describe_transaction("open"));
  expect(open.id == "open" && open.state == "Ongoing" && open.coordinator == 1 &&
             open.producer_id == listed.producer_id && open.producer_epoch == active.producer_epoch &&
             open.timeout_ms == 600'000 && open.start_time_ms > 0 && open.partitions.at(0) == partition,
         "describe_transaction");
  ok(admin.abort_hanging_transaction(ActiveProducer{active.partition, active.producer_id, active.producer_epoch, 0,
                                                    active.last_timestamp_ms, active.coordinator_epoch, 0}));
  expect(value_of(admin.describe_producers({partition})).at(0).transaction_start_offset == -1, "the abort marker");
  ok(admin.fence_producer("open"));
  expect(value_of(admin.describe_transaction("open")).producer_epoch > open.producer_epoch, "fence_producer");
}

void manage_settings(Admin& admin) {
  const QuotaEntity entity{{"user", "bob"}, {"client-id", std::nullopt}};
  ok(admin.alter_quotas(entity, QuotaChanges{{"producer_byte_rate", 1000.0}, {"consumer_byte_rate", std::nullopt}}));
  expect(value_of(admin.list_quotas()) == Quotas{{entity, {{"producer_byte_rate", 1000.0}}}}, "list_quotas");
  ok(admin.update_features({{"transaction.version", 1}}, FeatureUpdate::kDowngrade));
  ok(admin.update_features({{"transaction.version", 2}}, FeatureUpdate::kUpgrade, true));
  const FeatureLevels levels = value_of(admin.list_features()).at("transaction.version");
  expect(levels.level == 1 && levels.min_supported == 0 && levels.max_supported >= 2, "list_features");
  const SettingsByTopic settings = value_of(admin.topic_settings({"jobs"}, {"retention.ms"}));
  expect(settings.at("jobs").at("retention.ms") == "-1", "topic_settings");
}

void manage_cluster(Admin& admin, const std::string& address) {
  const ClusterDescription cluster = value_of(admin.describe_cluster());
  const BrokerDescription& broker = cluster.brokers.at(0);
  expect(!cluster.id.empty() && broker.id == 1 && broker.host + ":" + std::to_string(broker.port) == address &&
             broker.rack.empty() && !broker.fenced,
         "describe_cluster");
  const QuorumDescription quorum = value_of(admin.describe_quorum());
  const QuorumVoter& voter = quorum.voters.at(0);
  expect(quorum.leader == 1 && voter.id == 1 && voter.log_end_offset >= quorum.high_watermark &&
             voter.last_fetch_ms > 0 && voter.host.empty() == (voter.port <= 0),
         "describe_quorum");
  expect(admin.unregister_broker(2).code() != ErrorCode::kNone, "unregistering an unknown broker");
  const Reassignment move{{1, 2}, {2}, {1}};
  expect(move.replicas.size() == 2 && move.adding.at(0) == 2 && move.removing.at(0) == 1, "Reassignment");
  expect(value_of(admin.alter_reassignments(ReassignmentChanges{{jobs(), std::vector<int32_t>{1}}})).empty(),
         "alter_reassignments");
  expect(value_of(admin.list_reassignments()).empty(), "list_reassignments");
  const PartitionErrors errors = value_of(admin.elect_leaders(ElectionType::kPreferred, {jobs()}));
  expect(static_cast<int>(errors.at(jobs()).code()) == 84, "ELECTION_NOT_NEEDED");
}

void manage_storage(Admin& admin) {
  const LogDirsByBroker brokers = value_of(admin.describe_log_dirs({1}, std::vector<TopicPartition>{jobs()}));
  const LogDirDescription directory = value_of(brokers.at(1)).at(0);
  expect(directory.online && !directory.cordoned && directory.total_bytes >= directory.usable_bytes, "the directory");
  const StoredReplica& replica = directory.replicas.at(0);
  expect(replica.partition == jobs() && replica.bytes > 0 && replica.offset_lag == 0 && !replica.future, "the replica");
  const TieredReplica tiers = value_of(admin.describe_tiering(1, {jobs()})).at(jobs());
  expect(tiers.local_bytes == replica.bytes && tiers.remote_bytes <= 0 && tiers.copy_lag_bytes == 0 &&
             tiers.last_error.empty(),
         "describe_tiering");
  expect(value_of(admin.alter_replica_log_dirs(1, {{jobs(), directory.path}})).empty(), "alter_replica_log_dirs");
  expect(value_of(admin.delete_records({{jobs(), 2}})).at(jobs()) == 2, "delete_records");
}

void manage_tokens(const std::string& address) {
  constexpr int64_t kHourMs = 3'600'000;
  Admin admin = value_of(Admin::create(
      with({{"bootstrap.servers", address}},
           "security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=alice sasl.password=alice-secret")));
  const DelegationToken created =
      value_of(admin.create_delegation_token(NewDelegationToken{"User:alice", {"User:bob"}, 3 * kHourMs}));
  const int64_t renewed = value_of(admin.renew_delegation_token(created.hmac, kHourMs));
  const DelegationToken token = value_of(admin.list_delegation_tokens({"User:alice"})).at(0);
  expect(token.id == created.id && token.owner == "User:alice" && token.requester == token.owner &&
             token.renewers.at(0) == "User:bob" && token.expiry_timestamp_ms == renewed &&
             token.max_timestamp_ms == token.issue_timestamp_ms + 3 * kHourMs,
         "the token");
  expect(value_of(admin.expire_delegation_token(token.hmac)) == -1, "expire_delegation_token");
  expect(value_of(admin.list_delegation_tokens()).empty(), "the tokens after the expiry");
}

void expect_traffic(const Statistics& statistics, const std::string& address) {
  ok(statistics.unreachable);
  const BrokerStatistics& broker = statistics.brokers.at(0);
  ok(broker.last_error);
  expect(broker.id == 1 && broker.address == address && broker.connections > 0 && broker.connection_failures == 0,
         "the connections");
  expect(broker.responses > 0 && broker.requests >= broker.responses + broker.requests_in_flight &&
             broker.outgoing_bytes > 0 && broker.incoming_bytes > 0 && broker.total_latency > 0ns,
         "the traffic");
}

}  // namespace

int main(int argc, char** argv) {
  const char* sasl_address = std::getenv("SASL_BOOTSTRAP");
  expect(argc == 3 && sasl_address != nullptr, "the arguments and SASL_BOOTSTRAP");
  const Properties shared = shared_properties(argv[1]);
  Admin admin = value_of(Admin::create(shared));
  ok(admin.create_topic({"jobs", 1, 1, {{"retention.ms", "-1"}}}));
  produce(shared);
  consume(shared, admin);
  consume_shared(shared, admin);
  ok(admin.create_partitions("jobs", 2));
  manage_transactions(shared, admin);
  manage_settings(admin);
  manage_cluster(admin, argv[1]);
  manage_storage(admin);
  manage_tokens(sasl_address);
  expect_traffic(admin.statistics(), argv[1]);
  admin.close();
  expect(admin.list_topics().error().code() == ErrorCode::kClosed, "a call after close");
  std::cout << "passed\n";
}
