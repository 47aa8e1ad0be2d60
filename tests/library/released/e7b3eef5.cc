// A program that was written against the headers of release e7b3eef5. It must keep compiling without a warning, and
// keep passing its checks. Never adapt it to a later interface.
//
// It uses every public function, enumerator and property name. Structures are initialized by position, because a later
// release may add members only at their end. Its arguments are the address of a broker that has an authorizer and no
// topics, and the path of a properties file with that address.
#include <pelton/acl.h>
#include <pelton/admin.h>
#include <pelton/consumer.h>
#include <pelton/delivery.h>
#include <pelton/error.h>
#include <pelton/oauth.h>
#include <pelton/producer.h>
#include <pelton/properties.h>
#include <pelton/serializer.h>
#include <pelton/types.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace {

using namespace pelton::client;
using namespace std::chrono_literals;

template <class Enum>
constexpr bool numbered(int number, int step, std::initializer_list<Enum> values) {
  for (Enum value : values) {
    if (static_cast<int>(value) != number) return false;
    number += step;
  }
  return true;
}

static_assert(numbered(0, 1, {ErrorCode::kNone}));
static_assert(numbered(-1, 1, {ErrorCode::kUnknownServerError}));
static_assert(
    numbered(1, 1, {ErrorCode::kOffsetOutOfRange, ErrorCode::kCorruptMessage, ErrorCode::kUnknownTopicOrPartition}));
static_assert(numbered(5, 1,
                       {ErrorCode::kLeaderNotAvailable, ErrorCode::kNotLeaderOrFollower, ErrorCode::kRequestTimedOut}));
static_assert(numbered(10, 1, {ErrorCode::kMessageTooLarge}));
static_assert(numbered(17, 1, {ErrorCode::kInvalidTopic}));
static_assert(numbered(19, 1, {ErrorCode::kNotEnoughReplicas}));
static_assert(numbered(22, 1, {ErrorCode::kIllegalGeneration}));
static_assert(numbered(25, 1, {ErrorCode::kUnknownMemberId}));
static_assert(numbered(29, 1,
                       {ErrorCode::kTopicAuthorizationFailed, ErrorCode::kGroupAuthorizationFailed,
                        ErrorCode::kClusterAuthorizationFailed}));
static_assert(numbered(35, 1, {ErrorCode::kUnsupportedVersion, ErrorCode::kTopicAlreadyExists}));
static_assert(numbered(40, 1, {ErrorCode::kInvalidConfig}));
static_assert(numbered(45, 1, {ErrorCode::kOutOfOrderSequenceNumber}));
static_assert(numbered(47, 1,
                       {ErrorCode::kInvalidProducerEpoch, ErrorCode::kInvalidTxnState,
                        ErrorCode::kInvalidProducerIdMapping, ErrorCode::kInvalidTransactionTimeout}));
static_assert(numbered(53, 1, {ErrorCode::kTransactionalIdAuthorizationFailed, ErrorCode::kSecurityDisabled}));
static_assert(numbered(56, 1, {ErrorCode::kKafkaStorageError}));
static_assert(numbered(68, 1, {ErrorCode::kNonEmptyGroup, ErrorCode::kGroupIdNotFound}));
static_assert(numbered(81, 1, {ErrorCode::kGroupMaxSizeReached, ErrorCode::kFencedInstanceId}));
static_assert(numbered(87, 1, {ErrorCode::kInvalidRecord}));
static_assert(numbered(90, 1, {ErrorCode::kProducerFenced, ErrorCode::kResourceNotFound}));
static_assert(numbered(110, 1,
                       {ErrorCode::kFencedMemberEpoch, ErrorCode::kUnreleasedInstanceId,
                        ErrorCode::kUnsupportedAssignor, ErrorCode::kStaleMemberEpoch}));
static_assert(numbered(120, 1, {ErrorCode::kTransactionAbortable}));
static_assert(numbered(128, 1, {ErrorCode::kInvalidRegularExpression}));
static_assert(numbered(-100, -1,
                       {ErrorCode::kInvalidProperty, ErrorCode::kInvalidArgument, ErrorCode::kTimedOut,
                        ErrorCode::kBufferExhausted, ErrorCode::kRecordTooLarge, ErrorCode::kSerialization,
                        ErrorCode::kClosed, ErrorCode::kNetwork, ErrorCode::kAuthentication,
                        ErrorCode::kMalformedResponse, ErrorCode::kWouldBlock, ErrorCode::kNoOffset, ErrorCode::kSystem,
                        ErrorCode::kTransactionState, ErrorCode::kAborted}));
static_assert(numbered(1, 1,
                       {AclResourceType::kAny, AclResourceType::kTopic, AclResourceType::kGroup,
                        AclResourceType::kCluster, AclResourceType::kTransactionalId, AclResourceType::kDelegationToken,
                        AclResourceType::kUser}));
static_assert(numbered(1, 1,
                       {AclPatternType::kAny, AclPatternType::kMatch, AclPatternType::kLiteral,
                        AclPatternType::kPrefixed}));
static_assert(numbered(1, 1,
                       {AclOperation::kAny, AclOperation::kAll, AclOperation::kRead, AclOperation::kWrite,
                        AclOperation::kCreate, AclOperation::kDelete, AclOperation::kAlter, AclOperation::kDescribe,
                        AclOperation::kClusterAction, AclOperation::kDescribeConfigs, AclOperation::kAlterConfigs,
                        AclOperation::kIdempotentWrite, AclOperation::kCreateTokens, AclOperation::kDescribeTokens,
                        AclOperation::kTwoPhaseCommit}));
static_assert(numbered(1, 1, {AclPermission::kAny, AclPermission::kDeny, AclPermission::kAllow}));
static_assert(numbered(2, 1, {ConfigResourceType::kTopic}));
static_assert(numbered(4, 1, {ConfigResourceType::kBroker}));
static_assert(numbered(8, 1, {ConfigResourceType::kBrokerLogger}));
static_assert(numbered(32, 1, {ConfigResourceType::kGroup}));
static_assert(numbered(0, 1,
                       {ConfigSource::kUnknown, ConfigSource::kTopic, ConfigSource::kBroker,
                        ConfigSource::kBrokerDefaults, ConfigSource::kStatic, ConfigSource::kDefault,
                        ConfigSource::kBrokerLogger}));
static_assert(numbered(8, 1, {ConfigSource::kGroup}));
static_assert(numbered(1, 1, {ScramMechanism::kSha256, ScramMechanism::kSha512}));
static_assert(numbered(0, 1, {LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarn, LogLevel::kError}));

constexpr int64_t kTimestamp = 1'700'000'000'000;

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

void expect_metrics(const Metrics& metrics, const std::string& names) {
  std::istringstream words(
      names +
      " connection-creation-total connection-close-total request-total response-total outgoing-byte-total"
      " incoming-byte-total");
  for (std::string name; words >> name;) expect(metrics.count(name) == 1, "the metric " + name);
}

Properties shared_properties(const Properties& address) {
  return with(
      address,
      "client.id=released client.rack=a client.dns.lookup=use_all_dns_ips security.protocol=PLAINTEXT "
      "send.buffer.bytes=-1 receive.buffer.bytes=-1 request.timeout.ms=30000 connections.max.idle.ms=540000 "
      "socket.connection.setup.timeout.ms=10000 socket.connection.setup.timeout.max.ms=30000 reconnect.backoff.ms=50 "
      "reconnect.backoff.max.ms=1000 retry.backoff.ms=10 retry.backoff.max.ms=100 metadata.max.age.ms=300000 "
      "metadata.recovery.strategy=rebootstrap metadata.recovery.rebootstrap.trigger.ms=300000 "
      "metadata.cluster.check.enable=true enable.metrics.push=false metric.reporters= metrics.num.samples=2 "
      "metrics.recording.level=INFO metrics.sample.window.ms=30000 auto.include.jmx.reporter=false "
      "security.providers= pelton.io.backend=auto pelton.max.response.bytes=100000000 "
      // A client without TLS and SASL accepts these names and ignores their values.
      "ssl.endpoint.identification.algorithm=https ssl.protocol=TLSv1.3 ssl.enabled.protocols=TLSv1.3 "
      "ssl.cipher.suites= ssl.keystore.type=PEM ssl.keystore.location= ssl.keystore.password= ssl.key.password= "
      "ssl.keystore.key= ssl.keystore.certificate.chain= ssl.truststore.type=PEM ssl.truststore.location= "
      "ssl.truststore.password= ssl.truststore.certificates= ssl.provider= ssl.keymanager.algorithm=SunX509 "
      "ssl.trustmanager.algorithm=PKIX ssl.secure.random.implementation= sasl.mechanism=PLAIN sasl.mechanisms=PLAIN "
      "sasl.jaas.config= sasl.login.class= sasl.login.callback.handler.class= "
      "sasl.client.callback.handler.class= sasl.oauthbearer.jwt.retriever.class= "
      "sasl.oauthbearer.token.endpoint.url= sasl.kerberos.service.name=kafka");
}

void ignore_log(LogLevel /*level*/, std::string_view /*message*/) {}
Expected<OAuthToken> token() { return OAuthToken{"token", 0, {{"extension", "value"}}}; }

void manage_topics(Admin& admin) {
  expect(value_of(admin.list_brokers()) == std::vector<int32_t>{1}, "list_brokers");
  ok(admin.create_topic(NewTopic{"orders", 2, 1, {{"retention.ms", "-1"}}}));
  const Error exists = admin.create_topic({"orders"});
  expect(exists.code() == ErrorCode::kTopicAlreadyExists && !exists.retriable(), "creating a topic twice");
  ok(admin.create_topic({"drafts"}));
  ok(admin.delete_topic("drafts"));
  expect(value_of(admin.list_topics()).size() == 1, "list_topics");
  const TopicDescription topic = value_of(admin.describe_topic("orders"));
  expect(topic.name == "orders" && !topic.id.empty() && !topic.internal, "describe_topic");
  const PartitionInfo& info = topic.partitions.at(1);
  expect(info.partition == 1 && info.leader == 1 && info.leader_epoch == 0 && info.replicas == info.in_sync_replicas,
         "the partition");

  const ConfigResource resource{ConfigResourceType::kTopic, "orders"};
  ok(admin.alter_configs(resource, ConfigChanges{{"retention.bytes", "-1"}, {"segment.ms", std::nullopt}}));
  expect(value_of(admin.topic_configs("orders")).at("retention.bytes") == "-1", "topic_configs");
  int own_entries = 0;
  for (const ConfigEntry& entry : value_of(admin.describe_configs(resource))) {
    if (entry.source != ConfigSource::kTopic) continue;
    expect(entry.value == "-1" && !entry.sensitive && !entry.read_only, entry.name);
    ++own_entries;
  }
  expect(own_entries == 2, "describe_configs");
}

void manage_security(Admin& admin) {
  ok(admin.set_scram_credential(ScramCredentialInfo{"alice", ScramMechanism::kSha256, 8192}, "password"));
  const ScramCredentialInfo user = value_of(admin.list_scram_credentials("alice")).at(0);
  expect(user.user == "alice" && user.mechanism == ScramMechanism::kSha256 && user.iterations == 8192, "the user");
  ok(admin.delete_scram_credential("alice", ScramMechanism::kSha256));
  expect(value_of(admin.list_scram_credentials()).empty(), "delete_scram_credential");

  const Acl acl{AclResourceType::kTopic, "ord", AclPatternType::kPrefixed, "User:alice", "*", AclOperation::kRead,
                AclPermission::kAllow};
  ok(admin.create_acls({acl}));
  const AclFilter filter{acl.resource_type, "orders",      AclPatternType::kMatch, acl.principal,
                         acl.host,          acl.operation, acl.permission};
  const Acl found = value_of(admin.list_acls(filter)).at(0);
  expect(!(found < acl) && found.resource_name == "ord" && found.pattern_type == acl.pattern_type, "list_acls");
  ok(admin.delete_acls({acl}));
  expect(value_of(admin.list_acls()).empty(), "delete_acls");
}

struct CountingInterceptor : ProducerInterceptor {
  void on_send(ProducerRecord& /*record*/) override { ++sent; }
  void on_acknowledgement(const RecordMetadata& /*metadata*/, const Error& /*error*/) override { ++acknowledged; }
  int sent = 0;
  int acknowledged = 0;
};

// Writes the offsets 0 and 1 of partition 0.
void produce(const Properties& shared) {
  const Properties properties =
      with(shared,
           "acks=all retries=100 enable.idempotence=true max.in.flight.requests.per.connection=5 linger.ms=0 "
           "max.block.ms=60000 metadata.max.idle.ms=300000 buffer.memory=33554432 max.request.size=1048576 "
           "batch.size=16384 delivery.timeout.ms=120000 compression.type=zstd compression.gzip.level=6 "
           "compression.lz4.level=9 compression.zstd.level=3 partitioner.ignore.keys=false partitioner.class= "
           "partitioner.adaptive.partitioning.enable=true partitioner.availability.timeout.ms=0 interceptor.classes= "
           "partitioner.rack.aware=false transaction.two.phase.commit.enable=false "
           "key.serializer=org.apache.kafka.common.serialization.StringSerializer "
           "value.serializer=org.apache.kafka.common.serialization.ByteArraySerializer");
  auto interceptor = std::make_shared<CountingInterceptor>();
  const Partitioner first = [](const ProducerRecord&, const std::vector<PartitionInfo>&) { return 0; };
  Producer producer = value_of(Producer::create(shared));
  producer = value_of(Producer::create(properties, ProducerOptions{true, first, {interceptor}, ignore_log, token}));
  expect(value_of(producer.partitions_for("orders")).size() == 2, "partitions_for");
  expect(partition_for_key("21", 1000) == 340, "partition_for_key");

  const DeliveryFuture future =
      producer.send(ProducerRecord{"orders", "key", "one", {Header{"trace", std::nullopt}}, 0, kTimestamp});
  expect(future.wait_for(60s) && future.ready() && future.possibly_written(), "the future");
  const RecordMetadata stored = value_of(future.get());
  expect(stored.topic == "orders" && stored.partition == 0 && stored.offset == 0 && stored.timestamp == kTimestamp,
         "the metadata");
  int64_t offset = -1;
  DeliveryCallback callback = [&](const RecordMetadata& metadata, const Error&) { offset = metadata.offset; };
  expect(callback && DeliveryCallback::kInlineBytes >= 48, "the callback");
  ok(producer.send({"orders", std::nullopt, "two"}, std::move(callback)));
  ok(producer.flush());
  ok(producer.flush(60s));
  expect(offset == 1 && interceptor->sent == 2 && interceptor->acknowledged == 2, "the callbacks");
  expect_metrics(
      producer.metrics(),
      "record-send-total record-send-rate record-retry-total record-retry-rate record-error-total record-error-rate "
      "batch-split-total batch-split-rate buffer-exhausted-total buffer-exhausted-rate batch-size-avg batch-size-max "
      "record-size-avg record-size-max compression-rate-avg record-queue-time-avg record-queue-time-max "
      "request-latency-avg request-latency-max produce-throttle-time-avg produce-throttle-time-max "
      "records-per-request-avg flush-time-ns-total metadata-wait-time-ns-total connection-count requests-in-flight "
      "metadata-age");
  ok(producer.close());
  expect(producer.send({"orders"}).get().error().code() == ErrorCode::kClosed, "sending after close");
}

// Writes offset 0 of partition 1.
void produce_typed_without_a_thread(const Properties& properties) {
  using Typed = TypedProducer<int32_t, double>;
  const Serializer<double> positive = [](std::string_view topic, const double& value, std::string& out) {
    return value < 0 ? Error(ErrorCode::kInvalidArgument, "negative") : DoubleSerializer()(topic, value, out);
  };
  Typed typed = value_of(Typed::create(properties, IntegerSerializer(), positive, {false}));
  expect(typed.producer().descriptor() >= 0, "descriptor");
  const DeliveryFuture future = typed.send(TypedRecord<int32_t, double>{"orders", 7, 1.5, {}, 1, kTimestamp});
  while (!future.ready()) ok(typed.producer().poll(100ms));
  ok(future.get().error());
  expect(typed.send({"orders", 7, -1.0}).get().error().code() == ErrorCode::kSerialization, "a rejected value");
  expect(typed.send({"orders", 7, -1.0}, {}).code() == ErrorCode::kSerialization, "a rejected value with a callback");
  ok(typed.producer().close(60s));
  std::string bytes;
  ok(StringSerializer()("orders", "text", bytes));
  expect(bytes == "text", "StringSerializer");
}

ConsumerRecords next_records(Consumer& consumer) {
  while (true) {
    ConsumerRecords records = value_of(consumer.poll(100ms));
    if (!records.empty()) return records;
  }
}

void consume_assigned(const Properties& shared) {
  const Properties properties =
      with(shared,
           "group.id=manual enable.auto.commit=false auto.commit.interval.ms=5000 auto.offset.reset=earliest "
           "allow.auto.create.topics=false default.api.timeout.ms=60000 fetch.min.bytes=1 fetch.max.bytes=52428800 "
           "fetch.max.wait.ms=10 max.partition.fetch.bytes=1048576 max.poll.records=1 isolation.level=read_committed "
           "check.crcs=true pelton.prefetch.bytes=1048576 pelton.max.decompressed.batch.bytes=1048576 "
           "partition.assignment.strategy=range session.timeout.ms=45000 heartbeat.interval.ms=3000 "
           "exclude.internal.topics=true");
  Consumer consumer = value_of(Consumer::create(shared));
  consumer = value_of(Consumer::create(properties, ConsumerOptions{ignore_log, token}));
  const TopicPartition partition{"orders", 0};
  const Consumer::Partitions partitions{partition};
  ok(consumer.assign(partitions));
  expect(consumer.assignment() == partitions && partition != TopicPartition{partition.topic, partition.partition + 1},
         "assignment");

  const ConsumerRecords records = next_records(consumer);
  const ConsumerRecord& record = records[0];
  expect(records.size() == 1 && records.begin() + 1 == records.end(), "max.poll.records");
  expect(record.topic == "orders" && record.partition == 0 && record.leader_epoch == 0 && record.offset == 0,
         "the record's position");
  expect(record.timestamp == kTimestamp && !record.log_append_time && record.key == NullableBytes("key") &&
             record.value == "one",
         "the record's content");
  expect(!record.encoded_headers.empty() && record.headers().at(0).key == "trace" && !record.headers()[0].value,
         "the headers");

  ok(consumer.commit());
  expect(value_of(consumer.committed(partitions)).at(partition).offset == 1, "committing the position");
  ok(consumer.commit(Consumer::Commits{{partition, CommittedOffset{2, "note", 0}}}));
  const CommittedOffset committed = value_of(consumer.committed(partitions)).at(partition);
  expect(committed.offset == 2 && committed.metadata == "note" && committed.leader_epoch == 0, "committed");

  ok(consumer.seek_to_end(partitions));
  expect(value_of(consumer.position(partition)) == 2, "seek_to_end");
  ok(consumer.seek_to_beginning(partitions));
  expect(value_of(consumer.position(partition)) == 0, "seek_to_beginning");
  ok(consumer.pause(partitions));
  ok(consumer.seek(partition, 1));
  consumer.wakeup();
  std::optional<TopicPartition> failed;
  expect(value_of(consumer.poll(60s, failed)).empty() && !failed, "polling a paused partition");
  ok(consumer.resume(partitions));
  expect(next_records(consumer)[0].value == "two", "seek");

  expect(value_of(consumer.partitions_for("orders")).size() == 2, "partitions_for");
  expect(value_of(consumer.beginning_offsets(partitions)) == Consumer::Offsets{{partition, 0}}, "beginning_offsets");
  expect(value_of(consumer.end_offsets(partitions)).at(partition) == 2, "end_offsets");
  const Consumer::TimedOffsets times = value_of(consumer.offsets_for_times({{partition, kTimestamp}}));
  const OffsetAndTimestamp& time = times.at(partition);
  expect(time.offset == 0 && time.timestamp == kTimestamp && time.leader_epoch == 0, "offsets_for_times");
  expect_metrics(consumer.metrics(),
                 "assigned-partitions records-consumed-total records-lag-max fetch-total prefetched-bytes");
  ok(consumer.close());
}

void use_transactions(const Properties& shared, const GroupMetadata& group) {
  Producer producer =
      value_of(Producer::create(with(shared, "transactional.id=billing transaction.timeout.ms=600000")));
  ok(producer.init_transactions());
  for (const int64_t offset : {1, 2}) {
    ok(producer.begin_transaction());
    ok(producer.send({"orders", {}, "in a transaction", {}, 1}).get().error());
    ok(producer.send_offsets({{{"orders", 0}, {offset, ""}}}, group));
    ok(offset == 1 ? producer.commit_transaction() : producer.abort_transaction());
  }
}

void consume_in_a_group(const Properties& shared, Admin& admin) {
  Consumer consumer = value_of(Consumer::create(
      with(shared,
           "group.id=billing group.protocol=consumer group.instance.id=first group.remote.assignor=range "
           "max.poll.interval.ms=300000 auto.offset.reset=earliest enable.auto.commit=false fetch.max.wait.ms=10")));
  size_t assigned = 0;
  size_t revoked = 0;
  const RebalanceListener::Callback on_assigned = [&](const std::vector<TopicPartition>& added) {
    assigned += added.size();
  };
  ok(consumer.subscribe_pattern("ord.*"));
  expect(consumer.subscription().pattern == "ord.*", "subscribe_pattern");
  ok(consumer.unsubscribe());
  ok(consumer.subscribe({"orders"},
                        RebalanceListener{on_assigned, [&](const auto& gone) { revoked += gone.size(); }, {}}));
  const Subscription subscription = consumer.subscription();
  expect(subscription.topics == std::vector<std::string>{"orders"}, "subscribe");
  expect(!next_records(consumer).empty() && assigned == 2, "on_assigned");

  const GroupMetadata own = consumer.group_metadata();
  const GroupDescription group = value_of(admin.describe_group("billing"));
  const GroupMember& member = group.members.at(0);
  expect(group.id == own.group_id && !group.state.empty() && group.coordinator == 1, "describe_group");
  expect(member.id == own.member_id && member.client_id == "released" && !member.host.empty() &&
             member.assignment.size() == 2,
         "the member");
  use_transactions(shared, GroupMetadata{own.group_id, own.member_id, own.member_epoch, own.instance_id});
  expect(value_of(consumer.committed({{"orders", 0}})).at({"orders", 0}).offset == 1,
         "the offset of the committed transaction");
  ok(consumer.unsubscribe());
  expect(revoked == 2, "on_revoked");
}

void manage_offsets(Admin& admin) {
  const TopicPartition partition{"orders", 0};
  expect(value_of(admin.beginning_offsets({partition})).at(partition) == 0, "beginning_offsets");
  expect(value_of(admin.end_offsets({partition})).at(partition) == 2, "end_offsets");
  expect(value_of(admin.offsets_for_time({partition}, kTimestamp + 1)).at(partition) == 1, "offsets_for_time");
  ok(admin.alter_group_offsets("manual", {{partition, {1, ""}}}));
  expect(value_of(admin.group_offsets("manual")).at(partition).offset == 1, "group_offsets");
  const GroupListing group = value_of(admin.list_groups()).at(1);
  expect(group.id == "manual" && group.state == "Empty" && group.type == "classic", "list_groups");
}

}  // namespace

int main(int argc, char** argv) {
  expect(argc == 3, "the number of arguments");
  const Properties address{{"bootstrap.servers", argv[1]}};
  const Properties::Map loaded = value_of(Properties::load(argv[2])).entries();
  expect(loaded == address.entries(), "Properties::load");
  const Properties shared = shared_properties(address);

  const std::string login = "security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=a sasl.password=b";
  Admin admin = value_of(Admin::create(with(address, login)));
  admin =
      value_of(Admin::create(with(shared, "default.api.timeout.ms=60000 retries=5"), AdminOptions{ignore_log, token}));
  manage_topics(admin);
  manage_security(admin);
  produce(shared);
  produce_typed_without_a_thread(shared);
  consume_assigned(shared);
  consume_in_a_group(shared, admin);
  manage_offsets(admin);
  std::cout << "passed\n";
}
