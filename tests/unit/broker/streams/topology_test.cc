#include <string>
#include <vector>

#include "tests/unit/broker/streams/streams_fixture.h"

namespace pelton::broker::streams_group::topology_test {
namespace {

class TopologyTest : public StreamsTest {
 protected:
  static std::shared_ptr<const Topology> make_topology(const TopologySpec& spec) {
    proto::Arena arena(SIZE_MAX);
    return std::make_shared<const Topology>(to_request(spec, arena));
  }
  std::shared_ptr<const ConfiguredTopology> configured(const TopologySpec& spec) {
    return configure(make_topology(spec), *snapshot, 0);
  }
  StatusCode problem_of(const TopologySpec& spec) { return configured(spec)->problem.value().code; }
};

TEST_F(TopologyTest, InternalTopicsFollowTheLargestInput) {
  const TopologySpec spec{{.id = "0", .changelogs = {"log"}, .repartitioned = {{"second", 0}}},
                          {.id = "1", .sinks = {"second"}, .repartitioned = {{"first", 0}}},
                          {.id = "2", .sources = {"a", "b"}, .sinks = {"first", "fixed"}},
                          {.id = "3", .repartitioned = {{"fixed", 7}}}};
  grow_topic("a", 2);
  EXPECT_EQ(configured(spec)->problem.value().detail, "Source topics b are missing.");
  grow_topic("b", 5);
  const auto incomplete = configured(spec);
  EXPECT_EQ(incomplete->problem.value().code, StatusCode::kMissingInternalTopics);
  EXPECT_EQ(incomplete->internal_partitions, (PartitionCounts{{"first", 5}, {"second", 5}, {"log", 5}, {"fixed", 7}}));
  ASSERT_EQ(incomplete->missing_topics.size(), 4U);
  for (const InternalTopic& topic : incomplete->missing_topics) grow_topic(topic.name, topic.partitions);
  EXPECT_TRUE(configured(spec)->is_ready());
  EXPECT_EQ(configured(spec)->task_counts, (PartitionCounts{{"0", 5}, {"1", 5}, {"2", 5}, {"3", 7}}));
  grow_topic("b", 6);
  EXPECT_EQ(problem_of(spec), StatusCode::kIncorrectlyPartitionedTopics);
}

// Apache Kafka's hash table has "10" after "2", and the first writer decides.
TEST_F(TopologyTest, FirstWriterInKafkasOrderDecides) {
  grow_topic("a", 2);
  grow_topic("b", 5);
  const auto result = configured({{.id = "10", .sources = {"a"}, .sinks = {"r"}},
                                  {.id = "2", .sources = {"b"}, .sinks = {"r"}},
                                  {.id = "3", .repartitioned = {{"r", 0}}}});
  EXPECT_EQ(result->internal_partitions.at("r"), 5);
}

TEST_F(TopologyTest, CopartitionedTopicsGetOneCount) {
  grow_topic("a", 2);
  grow_topic("b", 5);
  TopologySpec spec{{.id = "0", .sources = {"b"}, .sinks = {"r"}}, {"1", {"a"}, {"log"}, {}, {{"r", 0}}, {0}, {0}}};
  EXPECT_EQ(configured(spec)->internal_partitions, (PartitionCounts{{"r", 2}, {"log", 2}}));
  spec[1].repartitioned = {{"r", 3}};
  EXPECT_EQ(problem_of(spec), StatusCode::kIncorrectlyPartitionedTopics);
  EXPECT_EQ(configured({{.id = "0", .sources = {"a", "b"}, .copartitioned_sources = {0, 1}}})->problem.value().detail,
            "Following topics do not have the same number of partitions: [{a=2, b=5}]");
  const auto repartitioned = configured({{.id = "0", .sources = {"a"}, .sinks = {"r"}},
                                         {.id = "1", .sources = {"b"}, .sinks = {"s"}},
                                         {"2", {}, {}, {}, {{"r", 0}, {"s", 0}}, {}, {0, 1}}});
  EXPECT_EQ(repartitioned->internal_partitions, (PartitionCounts{{"r", 5}, {"s", 5}}));
}

TEST_F(TopologyTest, DefectsAreRejectedAndCreateNoGroup) {
  grow_topic("t", 1);
  const std::vector<TopologySpec> defective{
      {{.id = "0", .sinks = {"b"}, .repartitioned = {{"a", 0}}},
       {.id = "1", .sinks = {"a"}, .repartitioned = {{"b", 0}}}},
      {{.id = "0", .repartitioned = {{"unwritten", 0}}}},
      {{.id = "0", .changelogs = {"log"}}},
      {{.id = "0", .sources = {"t"}}, {.id = "0", .sources = {"t"}}},
      {{.id = "0", .repartitioned = {{"r", -1}}}},
      {{.id = "0", .sources = {"t"}, .copartitioned_sources = {1}}},
      {{.id = "0", .sources = {"t"}, .copartitioned_repartitioned = {-1}}},
  };
  for (const TopologySpec& spec : defective) {
    topology = spec;
    EXPECT_EQ(enter("a").status.error, ErrorCode::kStreamsInvalidTopology);
    // Apache Kafka stores such a topology while its source topics are missing.
    EXPECT_EQ(problem_of(spec), StatusCode::kIncorrectlyPartitionedTopics);
  }
  EXPECT_EQ(coordinator->find_group("g"), nullptr);
}

TEST_F(TopologyTest, TooManyTasksAreNeitherAssignedNorCreated) {
  topology = {{.id = "0", .repartitioned = {{"r", INT32_MAX}}}};
  const HeartbeatResult result = enter("a");
  EXPECT_EQ(codes_of(result), std::vector{StatusCode::kIncorrectlyPartitionedTopics});
  EXPECT_EQ(result.incomplete_topology, nullptr);
  EXPECT_EQ(result.assignment, Tasks{});
}

TEST_F(TopologyTest, OversizedRequestsAreRejected) {
  proto::Arena arena(SIZE_MAX);
  const std::string long_text(249, 'x');
  const std::span<HeartbeatRequest::TaskIds> none;
  HeartbeatRequest::Topology sent = to_request({{.id = "0", .sources = Names(5000, long_text)}}, arena);
  HeartbeatRequest request{"g", "a", 0, 0, {}, {}, 1000, &sent, none, none, none};
  EXPECT_EQ(validate_heartbeat(request).error, ErrorCode::kStreamsInvalidTopology);
  Numbers partitions(kMaxTasks + 1);
  HeartbeatRequest::TaskIds ids{"0", partitions};
  request = {"g", "a", 1, 0, {}, {}, -1, nullptr, std::span(&ids, 1), none, none};
  EXPECT_EQ(validate_heartbeat(request).error, ErrorCode::kInvalidRequest);
  ids.partitions = ids.partitions.first(kMaxTasks);
  EXPECT_EQ(validate_heartbeat(request).error, ErrorCode::kNone);
}

TEST_F(TopologyTest, OnlyAnOlderTopologyMayDiffer) {
  grow_topic("t", 1);
  topology.push_back({.id = "1", .sources = {"t"}});
  send({.member = "a", .topology_epoch = 3});
  std::swap(topology[0], topology[1]);
  EXPECT_TRUE(send({.member = "b", .topology_epoch = 3}).status.ok());
  EXPECT_EQ(send({.member = "c", .topology_epoch = 4}).status.error, ErrorCode::kInvalidRequest);
  topology[0].changelogs = {"log"};
  EXPECT_EQ(send({.member = "c", .topology_epoch = 3}).status.error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(codes_of(send({.member = "c", .topology_epoch = 2})), std::vector{StatusCode::kStaleTopology});
}

}  // namespace
}  // namespace pelton::broker::streams_group::topology_test
