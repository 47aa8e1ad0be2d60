// A whole broker on a disk that gets full and has room again: everything that writes is refused meanwhile, and
// goes on by itself; catalog, groups and logs are then what they were told they are.
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/registration.h"
#include "broker/control/controller/writer.h"
#include "proto/messages/delete_records.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/describe_log_dirs.h"
#include "proto/messages/fetch.h"
#include "proto/messages/find_coordinator.h"
#include "proto/messages/incremental_alter_configs.h"
#include "proto/messages/init_producer_id.h"
#include "proto/messages/metadata_records.h"
#include "proto/messages/offset_commit.h"
#include "proto/messages/offset_fetch.h"
#include "tests/unit/broker/faulty_disk_broker.h"

namespace pelton::broker::full_disk_test {
namespace {

using proto::ErrorCode;

class FullDiskTest : public ::testing::Test {
 protected:
  void SetUp() override {
    broker_.config.offsets_topic_num_partitions = 1;
    broker_.start();
    broker_.create_topic("t", 2);
    // Makes the coordinator's topic.
    std::string_view groups[] = {"g"};
    proto::FindCoordinatorRequest find;
    find.coordinator_keys = groups;
    (void)broker_.call<proto::FindCoordinatorResponse>(find, 4);
    eventually([&] { return commit(1) == 0; });
    ASSERT_EQ(committed(), 1);
  }

  // Starts again with a second log directory, and gives its path. The next topics lie in it.
  std::string add_directory() {
    EXPECT_TRUE(broker_.stop());
    std::string second = broker_.data() + "-2";
    broker_.config.log_dirs.push_back(second);
    broker_.start();
    return second;
  }

  // An empty cluster with two log directories, and a metadata.version that does not say in which a partition lies. As
  // Apache Kafka formats the third, which has the metadata log.
  void start_with_old_metadata() {
    EXPECT_TRUE(broker_.stop());
    std::string properties = storage::test::read_all(broker_.data() + "/meta.properties");
    std::string metadata = broker_.data() + "/__cluster_metadata-0";
    std::filesystem::remove_all(broker_.data());
    std::filesystem::create_directories(metadata);
    storage::test::write_all(broker_.data() + "/meta.properties", properties);
    MetadataRecords records;
    records.add(proto::FeatureLevelRecord{.name = kMetadataVersionFeature, .feature_level = 16});
    std::vector<uint8_t> batch = records.batch(0, 0);
    storage::test::write_all(metadata + "/00000000000000000000-0000000000.checkpoint", std::string(as_text(batch)));
    broker_.config.metadata_log_dir = broker_.data();
    broker_.config.log_dirs = {broker_.data() + "-1", broker_.data() + "-2"};
    broker_.start();
  }

  ErrorCode create(std::string_view name, int32_t partitions = 1) {
    ask_to_create(name, partitions);
    return created();
  }
  void ask_to_create(std::string_view name, int32_t partitions = 1) {
    proto::CreateTopicsRequest::CreatableTopic topic{
        .name = name, .num_partitions = partitions, .replication_factor = 1};
    proto::CreateTopicsRequest request;
    request.topics = {&topic, 1};
    request.timeout_ms = 10'000;
    broker_.send(request, 7);
  }
  ErrorCode created() {
    proto::CreateTopicsResponse answer;
    broker_.receive(answer, 7);
    return static_cast<ErrorCode>(answer.topics[0].error_code);
  }

  ErrorCode delete_topic(std::string_view name) {
    proto::DeleteTopicsRequest request;
    request.topic_names = {&name, 1};
    request.timeout_ms = 10'000;
    auto answer = broker_.call<proto::DeleteTopicsResponse>(request, 5);
    return static_cast<ErrorCode>(answer.responses[0].error_code);
  }

  ErrorCode ask_for_producer_id() {
    proto::InitProducerIdRequest request;
    request.transactional_id = std::nullopt;
    auto answer = broker_.call<proto::InitProducerIdResponse>(request, 4);
    return static_cast<ErrorCode>(answer.error_code);
  }

  // The setting of all brokers; without a value it is deleted.
  ErrorCode alter(std::string_view name, std::optional<std::string_view> value) {
    AlterOperation operation = value ? AlterOperation::kSet : AlterOperation::kDelete;
    proto::IncrementalAlterConfigsRequest::AlterableConfig config{
        .name = name, .config_operation = static_cast<int8_t>(operation), .value = value};
    proto::IncrementalAlterConfigsRequest::AlterConfigsResource resource{
        .resource_type = static_cast<int8_t>(ConfigResourceType::kBroker),
        .resource_name = "",
        .configs = {&config, 1}};
    proto::IncrementalAlterConfigsRequest request;
    request.resources = {&resource, 1};
    auto answer = broker_.call<proto::IncrementalAlterConfigsResponse>(request, 1);
    return static_cast<ErrorCode>(answer.responses[0].error_code);
  }

  ErrorCode produce(std::string_view name) { return broker_.produce(name); }

  int64_t high_watermark(std::string_view name) {
    proto::FetchRequest::FetchPartition partition{.partition = 0, .fetch_offset = 0, .partition_max_bytes = 1 << 20};
    proto::FetchRequest::FetchTopic topic{.topic = name, .partitions = {&partition, 1}};
    proto::FetchRequest request;
    request.max_bytes = 1 << 20;
    request.topics = {&topic, 1};
    auto answer = broker_.call<proto::FetchResponse>(request, 11);
    EXPECT_EQ(answer.responses[0].partitions[0].error_code, 0);
    return answer.responses[0].partitions[0].high_watermark;
  }

  // 0 when it was taken. Asked again while the coordinator is not there.
  int16_t commit(int64_t offset) {
    proto::OffsetCommitRequest::OffsetCommitRequestPartition partition{.partition_index = 0,
                                                                       .committed_offset = offset};
    proto::OffsetCommitRequest::OffsetCommitRequestTopic topic{.name = "t", .partitions = {&partition, 1}};
    proto::OffsetCommitRequest request;
    request.group_id = "g";
    request.generation_id_or_member_epoch = -1;
    request.topics = {&topic, 1};
    auto answer = broker_.call<proto::OffsetCommitResponse>(request, 7);
    return answer.topics[0].partitions[0].error_code;
  }

  int64_t committed() {
    int32_t indexes[] = {0};
    proto::OffsetFetchRequest::OffsetFetchRequestTopic topic{.name = "t", .partition_indexes = indexes};
    proto::OffsetFetchRequest request;
    request.group_id = "g";
    request.topics = std::span(&topic, 1);
    auto answer = broker_.call<proto::OffsetFetchResponse>(request, 7);
    return answer.error_code != 0 ? -answer.error_code : answer.topics[0].partitions[0].committed_offset;
  }

  template <class Done>
  void eventually(Done&& done) {
    auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!done()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end) << "it does not come back";
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
  }

  // Returns the kinds of the severe problems, each followed by a space.
  std::string severe_problems() {
    proto::DescribeLogDirsRequest request;
    request.describe_problems = true;
    const auto response = broker_.call<proto::DescribeLogDirsResponse>(request, 4);
    EXPECT_TRUE(response.lists_problems);
    std::string kinds;
    for (const auto& problem : response.problems) {
      if (problem.severe) kinds.append(problem.kind).push_back(' ');
    }
    return kinds;
  }

  test::FaultyDiskBroker broker_;
};

TEST_F(FullDiskTest, TheListOfProblemsFollowsTheDisk) {
  EXPECT_EQ(severe_problems(), "");
  broker_.disk.room = 0;
  EXPECT_EQ(severe_problems(), "disk_full ") << "before any write";
  EXPECT_EQ(produce("t"), ErrorCode::kKafkaStorageError);
  EXPECT_EQ(severe_problems(), "disk_full ");
  broker_.disk.room.reset();
  // A refill of the reserve may have failed meanwhile. The directory is then full until a timer starts the next one.
  eventually([&] {
    broker_.turn_until([turns = 0]() mutable { return ++turns > 100; });
    return !broker_.server->log_dirs().metadata().short_of_space();
  });
  EXPECT_EQ(severe_problems(), "") << "without a further write";
  broker_.disk.reported_space = FileSystemSpace{.total_bytes = 1 << 30, .usable_bytes = 500'000};
  EXPECT_EQ(severe_problems(), "disk_full ") << "a small write would still fit";
}

TEST_F(FullDiskTest, EverythingThatWritesComesBack) {
  ASSERT_EQ(produce("t"), ErrorCode::kNone);
  for (int round = 0; round < 2; ++round) {
    broker_.disk.room = 0;
    EXPECT_EQ(produce("t"), ErrorCode::kKafkaStorageError);
    EXPECT_NE(create("full"), ErrorCode::kNone);
    int64_t before = committed();
    EXPECT_NE(commit(50), 0);
    EXPECT_EQ(committed(), before) << "the coordinator stays loaded";
    EXPECT_EQ(high_watermark("t"), 1 + round) << "reading goes on";
    EXPECT_EQ(create("full"), ErrorCode::kKafkaStorageError) << "and again, not as a topic that is there";
    broker_.disk.room.reset();
    eventually([&] { return produce("t") == ErrorCode::kNone; });
    std::string name = "new-" + std::to_string(round);
    eventually([&] { return create(name) == ErrorCode::kNone; });
    eventually([&] { return commit(10 + round) == 0; });
    EXPECT_EQ(committed(), 10 + round);
    EXPECT_EQ(produce(name), ErrorCode::kNone);
  }
  auto look = [&] {
    EXPECT_EQ(high_watermark("t"), 3);
    EXPECT_EQ(high_watermark("new-0"), 1);
    EXPECT_EQ(high_watermark("new-1"), 1);
    eventually([&] { return committed() == 11; });
    EXPECT_EQ(broker_.server->shard(0).catalog->find("full"), nullptr);
  };
  look();
  EXPECT_TRUE(broker_.stop());
  broker_.start();
  look();
  broker_.crash();
  broker_.start();
  look();
}

// The catalog has the topic, and there was no room for its log: nothing else has to be changed for it to come.
TEST_F(FullDiskTest, APartitionThatCouldNotBeCreatedComesByItself) {
  int missed = 0;
  for (int room = 1; room < 8; ++room) {
    std::string name = "late-" + std::to_string(room);
    broker_.disk.room = room;
    ErrorCode created = create(name);
    bool in_catalog = broker_.server->shard(0).catalog->find(name) != nullptr;
    broker_.disk.room.reset();
    if (!in_catalog) continue;
    if (created == ErrorCode::kKafkaStorageError) ++missed;
    eventually([&] { return produce(name) == ErrorCode::kNone; });
    EXPECT_EQ(high_watermark(name), 1);
  }
  EXPECT_GT(missed, 0);
}

// What the log did not take has to leave the catalog's state, which is read again for that.
TEST_F(FullDiskTest, TheMetadataIsReadAgainWhenAFileCanBeOpened) {
  broker_.disk.room = 0;
  broker_.disk.no_descriptors = true;
  ask_to_create("full");
  broker_.turn_until([&] { return broker_.disk.unopened > 0; });
  broker_.disk.room.reset();
  broker_.disk.no_descriptors = false;
  const CatalogWriter& writer = broker_.server->planner().writer();
  eventually([&] {
    broker_.turn_until([turns = 0]() mutable { return ++turns > 100; });
    return writer.state().find("full") == nullptr;
  });
  EXPECT_EQ(created(), ErrorCode::kKafkaStorageError);
  eventually([&] { return create("new") == ErrorCode::kNone; });
  EXPECT_EQ(broker_.server->shard(0).catalog->find("full"), nullptr);
  EXPECT_TRUE(broker_.stop());
}

// What is read again comes on top of what the files say, not of what was in force.
TEST_F(FullDiskTest, ADynamicSettingCanBeDeletedAfterwards) {
  auto retention_ms = [this] { return broker_.server->shard(0).config.log_defaults.retention_ms; };
  int64_t by_default = retention_ms();
  ASSERT_EQ(alter("log.retention.ms", "12345"), ErrorCode::kNone);
  ASSERT_EQ(retention_ms(), 12345);
  broker_.disk.room = 0;
  EXPECT_NE(create("full"), ErrorCode::kNone);
  broker_.disk.room.reset();
  EXPECT_EQ(retention_ms(), 12345);
  eventually([&] { return alter("log.retention.ms", std::nullopt) == ErrorCode::kNone; });
  EXPECT_EQ(retention_ms(), by_default);
}

TEST_F(FullDiskTest, AStopThatNobodyAskedForIsNotClean) {
  broker_.disk.room = 0;
  broker_.disk.unreadable = ".log";
  EXPECT_EQ(create("full"), ErrorCode::kKafkaStorageError);
  broker_.disk.room.reset();
  broker_.disk.unreadable.clear();
  EXPECT_NE(create("new"), ErrorCode::kNone) << "the metadata cannot be changed any more";
  EXPECT_FALSE(broker_.stop()) << "whoever starts the process has to start it again";
}

// What lies where a log is to be made says nothing of the disk.
TEST_F(FullDiskTest, ATakenPlaceTakesNoLogDirectoryOffline) {
  std::string second = add_directory();
  std::filesystem::create_directories(second + "/new-0/something");
  EXPECT_EQ(create("new"), ErrorCode::kKafkaStorageError);
  EXPECT_TRUE(broker_.server->log_dirs().places()[1].online());
  EXPECT_EQ(create("other"), ErrorCode::kNone) << "the missing partition is not its own";
  EXPECT_EQ(ask_for_producer_id(), ErrorCode::kNone);
  std::filesystem::remove_all(second + "/new-0");
  eventually([&] { return produce("new") == ErrorCode::kNone; });
}

// The directory of the partition is there, and the first file in it finds no room.
TEST_F(FullDiskTest, AFirstSegmentWithoutRoomTakesNoLogDirectoryOffline) {
  std::string second = add_directory();
  broker_.disk.full = second + "/new-0/00000000000000000000.log";
  EXPECT_EQ(create("new"), ErrorCode::kKafkaStorageError);
  EXPECT_TRUE(broker_.server->log_dirs().places()[1].online());
  broker_.disk.full.clear();
  eventually([&] { return produce("new") == ErrorCode::kNone; });
}

// With more that stay missing on each shard than are tried in a turn.
TEST_F(FullDiskTest, AMissingPartitionKeepsNoOtherBack) {
  std::string second = add_directory();
  for (int index = 0; index < 20; ++index) {
    for (const std::string& directory : {broker_.data(), second})
      std::filesystem::create_directories(directory + "/a-" + std::to_string(index) + "/something");
  }
  EXPECT_EQ(create("a", 20), ErrorCode::kKafkaStorageError);
  broker_.disk.full = second;
  EXPECT_EQ(create("new"), ErrorCode::kKafkaStorageError);
  broker_.disk.full.clear();
  eventually([&] { return produce("new") == ErrorCode::kNone; });
}

// A directory without room for a new partition has all that it had, and the others have room.
TEST_F(FullDiskTest, ABrokerStartsWithoutAPartitionThatFindsNoRoom) {
  broker_.disk.full = add_directory();
  EXPECT_EQ(create("new"), ErrorCode::kKafkaStorageError);
  broker_.stop();
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_EQ(produce("t"), ErrorCode::kNone);
  EXPECT_NE(produce("new"), ErrorCode::kNone);
  broker_.disk.full.clear();
  eventually([&] { return produce("new") == ErrorCode::kNone; });
}

// It would serve with a catalog that nobody can change.
TEST_F(FullDiskTest, ABrokerDoesNotStartWithoutRoomForItsOwnMetadata) {
  EXPECT_TRUE(broker_.stop());
  broker_.config.rack = "another";  // the start has something to add
  broker_.config.metadata_segment_ms = 1;
  broker_.disk.full = broker_.data() + "/__cluster_metadata-0/";
  {
    test::FaultyDiskIo io(broker_.disk);
    auto opened = Server::open(broker_.config, {&io}, {.has_threads = false, .shuffle = true});
    ASSERT_FALSE(opened.has_value());
    EXPECT_NE(opened.error().find("No space left on device"), std::string::npos) << opened.error();
  }
  broker_.disk.full.clear();
  broker_.start();
  EXPECT_EQ(create("new"), ErrorCode::kNone);
}

// Lines of topics that were deleted stay in the checkpoints for longer.
TEST_F(FullDiskTest, ABrokerStartsThoughACheckpointCannotBeWritten) {
  std::string second = add_directory();
  ASSERT_EQ(create("gone"), ErrorCode::kNone);
  EXPECT_TRUE(broker_.stop());
  broker_.start();
  broker_.disk.full = second + "/recovery-point";
  EXPECT_EQ(delete_topic("gone"), ErrorCode::kKafkaStorageError);
  broker_.stop();
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_EQ(produce("t"), ErrorCode::kNone);
}

// Its directory keeps the name, and is not taken for that of a new topic.
TEST_F(FullDiskTest, ABrokerStartsThoughAStrayCannotBeSetAside) {
  std::string second = add_directory();
  ASSERT_EQ(create("gone"), ErrorCode::kNone);
  ASSERT_EQ(produce("gone"), ErrorCode::kNone);
  EXPECT_TRUE(broker_.stop());  // the checkpoints have a line of it
  broker_.start();
  broker_.disk.full = second;
  EXPECT_EQ(delete_topic("gone"), ErrorCode::kKafkaStorageError);
  broker_.stop();
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_EQ(produce("t"), ErrorCode::kNone);
  EXPECT_EQ(create("gone"), ErrorCode::kKafkaStorageError);
  broker_.stop();
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_NE(produce("gone"), ErrorCode::kNone);
  broker_.disk.full.clear();
  eventually([&] { return produce("gone") == ErrorCode::kNone; });
  EXPECT_EQ(high_watermark("gone"), 1);
}

// The checkpoints keep a line of the topic. Who deletes it is told, and nobody else.
TEST_F(FullDiskTest, ADeletionThatDoesNotEndFailsNoOtherChange) {
  std::string second = add_directory();
  ASSERT_EQ(create("gone"), ErrorCode::kNone);
  EXPECT_TRUE(broker_.stop());
  broker_.start();
  broker_.disk.full = second;
  EXPECT_EQ(delete_topic("gone"), ErrorCode::kKafkaStorageError);
  EXPECT_EQ(alter("log.retention.ms", "12345"), ErrorCode::kNone);
  broker_.disk.full.clear();
  EXPECT_EQ(create("gone"), ErrorCode::kNone);
}

// After a crash the new partition would be held against where the old one ended.
TEST_F(FullDiskTest, ANameComesAgainWhenTheCheckpointsHaveForgottenIt) {
  ASSERT_EQ(create("gone"), ErrorCode::kNone);
  for (int i = 0; i < 2; ++i) ASSERT_EQ(produce("gone"), ErrorCode::kNone);
  EXPECT_TRUE(broker_.stop());
  broker_.start();
  broker_.disk.full = broker_.data() + "/recovery-point";
  EXPECT_EQ(delete_topic("gone"), ErrorCode::kKafkaStorageError);
  EXPECT_EQ(create("gone"), ErrorCode::kKafkaStorageError);
  broker_.disk.full.clear();
  eventually([&] { return produce("gone") == ErrorCode::kNone; });
  broker_.crash();
  broker_.start();
  EXPECT_EQ(produce("gone"), ErrorCode::kNone);
}

TEST_F(FullDiskTest, RecordsCanBeDeleted) {
  ASSERT_EQ(produce("t"), ErrorCode::kNone);
  auto remove = [&] {
    proto::DeleteRecordsRequest::DeleteRecordsPartition partition{.partition_index = 0, .offset = 1};
    proto::DeleteRecordsRequest::DeleteRecordsTopic topic{.name = "t", .partitions = {&partition, 1}};
    proto::DeleteRecordsRequest request;
    request.topics = {&topic, 1};
    request.timeout_ms = 10'000;
    auto answer = broker_.call<proto::DeleteRecordsResponse>(request, 2);
    return static_cast<ErrorCode>(answer.topics[0].partitions[0].error_code);
  };
  broker_.disk.room = 0;
  EXPECT_EQ(remove(), ErrorCode::kKafkaStorageError) << "it could not be written down";
  EXPECT_EQ(broker_.partition("t").log().log_start_offset(), 1) << "but readers see it, and segments go";
  broker_.disk.room.reset();
  EXPECT_EQ(remove(), ErrorCode::kNone) << "asked again: not before it is written down";
  broker_.crash();
  broker_.start();
  EXPECT_EQ(broker_.partition("t").log().log_start_offset(), 1);
}

// Without a word about its directory a partition lies in the first.
TEST_F(FullDiskTest, ANewPartitionFindsADirectoryWithoutTheFirst) {
  start_with_old_metadata();
  ASSERT_TRUE(broker_.server);
  broker_.server->log_dirs().places()[0].directory->take_offline();
  EXPECT_EQ(create("new"), ErrorCode::kNone);
  EXPECT_EQ(produce("new"), ErrorCode::kNone);
}

TEST_F(FullDiskTest, APartitionThatMayLieInAMissingDirectoryIsNotBegunAnew) {
  start_with_old_metadata();
  ASSERT_TRUE(broker_.server);
  broker_.server->log_dirs().places()[0].directory->take_offline();
  ASSERT_EQ(create("new"), ErrorCode::kNone);
  ASSERT_EQ(produce("new"), ErrorCode::kNone);
  broker_.stop();
  std::string second = broker_.config.log_dirs[1];
  std::filesystem::rename(second, second + "-away");
  storage::test::write_all(second, "");
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_NE(produce("new"), ErrorCode::kNone);
  broker_.stop();
  std::filesystem::remove(second);
  std::filesystem::rename(second + "-away", second);
  broker_.start();
  ASSERT_TRUE(broker_.server);
  EXPECT_EQ(produce("new"), ErrorCode::kNone);
  EXPECT_EQ(high_watermark("new"), 2);
}

}  // namespace
}  // namespace pelton::broker::full_disk_test
