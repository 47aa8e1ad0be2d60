// A program that was written against the headers of release 74d753e2. It must keep compiling without a warning, and
// keep passing its checks. Never adapt it to a later interface.
//
// It uses the functions, enumerators and properties that the programs of earlier releases lack, and takes the same
// arguments.
#include <pelton/admin.h>
#include <pelton/cluster.h>
#include <pelton/consumer.h>
#include <pelton/producer.h>
#include <pelton/share_consumer.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

namespace {

using namespace pelton::client;
using namespace std::chrono_literals;

static_assert(static_cast<int>(CopyState::kUnknown) == 0);
static_assert(static_cast<int>(CopyState::kElectable) == 1);
static_assert(static_cast<int>(CopyState::kWithdrawn) == 2);
static_assert(static_cast<int>(CopyState::kUnverified) == 3);
static_assert(static_cast<int>(CopyState::kMissing) == 4);
static_assert(static_cast<int>(CopyState::kDamaged) == 5);
static_assert(static_cast<int>(CopyState::kOffline) == 6);
static_assert(static_cast<int>(CopyState::kBusy) == 7);

constexpr int64_t kRecords = 3;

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

TopicPartition jobs() { return {"jobs", 0}; }

void validate_changes(Admin& admin) {
  ok(admin.validate_create_topic({"planned", 1, 1, {}}));
  expect(admin.validate_create_topic({"jobs", 1, 1, {}}).code() == ErrorCode::kTopicAlreadyExists,
         "validate_create_topic of an existing topic");
  expect(value_of(admin.list_topics()).size() == 1, "the topics after validate_create_topic");

  ok(admin.validate_create_partitions("jobs", 2));
  expect(admin.validate_create_partitions("jobs", 1).code() == ErrorCode::kInvalidPartitions,
         "validate_create_partitions without a new partition");
  expect(value_of(admin.describe_topic("jobs")).partitions.size() == 1, "the partitions after the validation");

  const ConfigResource topic{ConfigResourceType::kTopic, "jobs"};
  ok(admin.validate_alter_configs(topic, {{"retention.ms", "1000"}}));
  expect(admin.validate_alter_configs(topic, {{"retention.ms", "long"}}).code() == ErrorCode::kInvalidConfig,
         "validate_alter_configs of an invalid value");
  expect(value_of(admin.topic_configs("jobs")).at("retention.ms") == "-1", "the setting after the validation");

  const QuotaEntity entity{{"user", "bob"}};
  ok(admin.validate_alter_quotas(entity, QuotaChanges{{"producer_byte_rate", 1000.0}}));
  expect(admin.validate_alter_quotas(entity, QuotaChanges{{"no_such_rate", 1.0}}).code() == ErrorCode::kInvalidRequest,
         "validate_alter_quotas of an unknown key");
  expect(value_of(admin.list_quotas()).empty(), "the quotas after the validation");
}

// As in librdkafka, an empty value unsets a property, and two names of a property may spell one value differently.
void produce(const Properties& shared) {
  Producer producer = value_of(Producer::create(
      with(shared,
           "acks=all request.required.acks=-1 compression.type=lz4 compression.codec=inherit transactional.id= "
           "sasl.username= partitioner=consistent_random topic.queuing.strategy=fifo topic.produce.offset.report=true "
           "enable.sparse.connections=true test.mock.num.brokers=0")));
  const auto delivered = [](const RecordMetadata& /*stored*/, const Error& error) { ok(error); };
  for (int64_t i = 0; i < kRecords; ++i) {
    ProducerRecord record{"jobs", {}, "job"};
    // A single node reports no state of a copy, so describe_copies() takes the epoch from the newest record.
    record.timestamp = 1'000 + i;
    ok(producer.try_send(record, delivered));
  }
  ok(producer.flush());
}

void create_consumer(const Properties& shared) {
  ok(Consumer::create(with(shared,
                           "group.id=readers group.instance.id= group.remote.assignor= isolation.level=read_committed "
                           "allow.auto.create.topics=false auto.offset.reset=SMALLEST topic.offset.store.method=broker "
                           "topic.enable.auto.commit=true"))
         .error());
}

void describe_replicas(Admin& admin) {
  expect(value_of(admin.list_offline_replicas()).empty(), "list_offline_replicas");
  expect(value_of(admin.list_damaged_copies(1, {jobs()})).empty(), "list_damaged_copies");
  const ReplicaCopy copy = value_of(admin.describe_copies(1, {jobs()})).at(jobs());
  expect(copy.end_offset == kRecords && copy.last_epoch == 0 && !copy.has_offline_directory, "describe_copies");
  // The partition has a leader, so the broker changes nothing.
  const ReplicaCopy accepted = value_of(admin.accept_copies(1, {{jobs(), CopyState::kMissing}})).at(jobs());
  expect(accepted.state == copy.state && accepted.end_offset == kRecords, "accept_copies");
  const TieredReplica tiers = value_of(admin.describe_tiering(1, {jobs()})).at(jobs());
  expect(tiers.local_only_bytes == -1 && tiers.restore_loss_offsets == -1, "describe_tiering without a store");
}

// One fetch locks all records, so drain() returns those that poll() has left in the buffer.
void drain(const Properties& shared, Admin& admin) {
  ok(admin.alter_share_group_offsets("workers", {{jobs(), 0}}));
  ShareConsumer consumer =
      value_of(ShareConsumer::create(with(shared, "group.id=workers share.acquire.mode=batch_optimized")));
  ok(consumer.subscribe({"jobs"}));
  expect(value_of(consumer.poll(60s, 1)).size() == 1, "the first poll");
  const ShareRecords second = value_of(consumer.drain(60s, 1));
  expect(second.size() == 1 && second[0].offset == 1, "drain with a limit");
  const ShareRecords third = value_of(consumer.drain(60s));
  expect(third.size() == 1 && third[0].offset == 2 && third[0].delivery_count == 1, "drain without a limit");
  expect(value_of(consumer.drain(100ms)).empty(), "drain after the last record");
  ok(consumer.close());
}

}  // namespace

int main(int argc, char** argv) {
  expect(argc == 3, "the arguments");
  const Properties shared{{"bootstrap.servers", argv[1]}};
  Admin admin = value_of(Admin::create(shared));
  ok(admin.create_topic({"jobs", 1, 1, {{"retention.ms", "-1"}}}));
  validate_changes(admin);
  produce(shared);
  create_consumer(shared);
  describe_replicas(admin);
  drain(shared, admin);
  std::cout << "passed\n";
}
