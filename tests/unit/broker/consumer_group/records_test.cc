#include "broker/coordinator/modern/metadata_hash.h"
#include "proto/messages/consumer_group_records.h"
#include "tests/unit/broker/consumer_group/fixture.h"

namespace pelton::broker::consumer_group::records_test {
namespace {

using RecordsTest = ConsumerGroupTest;

// The expected hashes come from Utils.computeTopicHash() and Utils.computeGroupHash() of Apache Kafka 4.4.0. The sizes
// cover every algorithm of XXH3.
TEST_F(RecordsTest, MetadataHashEqualsKafkas) {
  TopicInfo topic{.name = "foo", .id = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}}};
  auto in_rack = [](std::optional<std::string_view> rack) { return [rack](int32_t) { return rack; }; };
  const std::map<size_t, int64_t> by_partitions{
      {1, -6095863947380164374}, {12, 8581793604276264298},   {20, -8921494287280413637}, {30, 8426138293151689573},
      {50, 8672268080765685321}, {100, -1902397457017028624}, {248, 8934344697510131092}, {1000, 4000029661459351432}};
  for (const auto& [partitions, hash] : by_partitions) {
    topic.partitions.resize(partitions);
    EXPECT_EQ(modern::topic_hash(topic, in_rack(std::nullopt)), hash) << partitions;
  }
  topic.partitions.assign(3, {.replicas = {1}});
  EXPECT_EQ(modern::topic_hash(topic, in_rack("rack-1")), 5725862231153826591);
  EXPECT_EQ(modern::topic_hash(topic, in_rack("\u00e9\u20ac\U0001F600")), -1715932449200976484);

  int32_t partitions = 0;
  for (int64_t hash : {3168811633319639222, 773871689206281244, -1801258986734662494}) {
    ++partitions;
    grow_topic("t" + std::to_string(partitions), partitions);
    EXPECT_EQ(modern::group_hash(*snapshot, Names{"missing", "t1", "t2", "t3"}), hash);
  }
}

TEST_F(RecordsTest, ClassicMemberSurvivesARestartWithItsOwnSessionTimeout) {
  MemberMetadata stored{"instance", "rack",     "client",
                        "/host",    {"a", "b"}, "r.*",
                        7,          "range",    ClassicMetadata{6000, {{"range", {1, 2}}, {"range", {}}}}};
  RecordBuffer records;
  add_member_metadata(records, "g", "m", stored);
  runtime->write_each(records);
  commit();
  restart();
  EXPECT_EQ(member("m").metadata, stored);
  EXPECT_EQ(group().classic_protocols(), (NameCounts{{"range", 1}}));
  pass_ms(6001);
  EXPECT_TRUE(group().empty());
  EXPECT_EQ(group().classic_member_count(), 0U);
}

TEST_F(RecordsTest, ReadsTheRecordsOfKafka40) {
  Uuid topic = grow_topic("t", 3);
  std::vector<int32_t> partitions{2, 0, 1};
  proto::ConsumerGroupCurrentMemberAssignmentValue::TopicPartitions entry{topic, partitions, std::nullopt};
  RecordBuffer records;
  records.add(proto::ConsumerGroupCurrentMemberAssignmentKey{"g", "a"},
              proto::ConsumerGroupCurrentMemberAssignmentValue{.member_epoch = 5, .assigned_partitions = {&entry, 1}},
              0);
  records.add(proto::ConsumerGroupPartitionMetadataKey{"g"}, proto::ConsumerGroupPartitionMetadataValue{}, 0);
  add_member_metadata(records, "g", "a", {.topic_names = {"t"}});
  add_group_epoch(records, "g", 5, 0);
  runtime->write_each(records);
  EXPECT_EQ(member("a").current.assigned, (OwnedTopics{{topic, {0, 1, 2}, {5, 5, 5}}}));
  EXPECT_TRUE(group().transient.has_legacy_metadata);
  EXPECT_EQ(acknowledge("a").member_epoch, 6);
  EXPECT_FALSE(group().transient.has_legacy_metadata);
}

TEST_F(RecordsTest, MemberInAnUnknownStateMustRejoin) {
  grow_topic("t", 1);
  join("a");
  RecordBuffer records;
  records.add(proto::ConsumerGroupCurrentMemberAssignmentKey{"g", "a"},
              proto::ConsumerGroupCurrentMemberAssignmentValue{.member_epoch = 2, .state = 9}, 0);
  runtime->write_each(records);
  EXPECT_EQ(send({.member = "a", .epoch = 2}).status.error, ErrorCode::kFencedMemberEpoch);
  EXPECT_EQ(join("a").assignment.value().size(), 1U);
}

TEST_F(RecordsTest, TruncatedRecordsAndLoneTombstonesChangeNothing) {
  RecordBuffer records;
  add_member_metadata(records, "g", "m", {.topic_names = {"t"}});
  Bytes key = records.key(0);
  Bytes value = records.value(0).value();
  constexpr int16_t kType = proto::ConsumerGroupMemberMetadataKey::kRecordType;
  for (size_t size = 0; size < value.size(); ++size)
    EXPECT_FALSE(groups().replay({.key = key, .value = value.first(size)}, kType));
  for (size_t size = 0; size < key.size(); ++size)
    EXPECT_FALSE(groups().replay({.key = key.first(size), .value = value}, kType));
  EXPECT_TRUE(groups().replay({.key = key}, kType));
  EXPECT_TRUE(groups().all().empty());
}

}  // namespace
}  // namespace pelton::broker::consumer_group::records_test
