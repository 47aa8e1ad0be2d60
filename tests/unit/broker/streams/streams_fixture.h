// Streams groups in a group coordinator, with a catalog that tests change.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/arena_copy.h"
#include "tests/unit/broker/coordinator/catalog_editor.h"
#include "tests/unit/broker/group/group_fixture.h"

namespace pelton::broker::streams_group {

using proto::ErrorCode;
using Names = std::vector<std::string_view>;
using Numbers = std::vector<int32_t>;

struct SubtopologySpec {
  std::string_view id;
  Names sources;
  Names changelogs;
  Names sinks;
  std::vector<std::pair<std::string_view, int32_t>> repartitioned;  // These are names and fixed partition counts.
  std::vector<int16_t> copartitioned_sources;
  std::vector<int16_t> copartitioned_repartitioned;
};
using TopologySpec = std::vector<SubtopologySpec>;

inline HeartbeatRequest::Topology to_request(const TopologySpec& spec, proto::Arena& arena, int32_t epoch = 0) {
  using TopicInfo = HeartbeatRequest::TopicInfo;
  auto convert = [&](const SubtopologySpec& from) {
    auto groups = arena.array<HeartbeatRequest::CopartitionGroup>(1);
    groups[0] = {.source_topics = copy_numbers(arena, from.copartitioned_sources),
                 .repartition_source_topics = copy_numbers(arena, from.copartitioned_repartitioned)};
    return HeartbeatRequest::Subtopology{
        .subtopology_id = from.id,
        .source_topics = copy_names(arena, from.sources),
        .state_changelog_topics =
            copy_array<TopicInfo>(arena, from.changelogs, [](auto name) { return TopicInfo{name}; }),
        .repartition_sink_topics = copy_names(arena, from.sinks),
        .repartition_source_topics = copy_array<TopicInfo>(
            arena, from.repartitioned, [](const auto& topic) { return TopicInfo{topic.first, topic.second}; }),
        .copartition_groups = groups};
  };
  return {epoch, copy_array<HeartbeatRequest::Subtopology>(arena, spec, convert)};
}

// Returns the partitions of subtopology "0".
inline Numbers partitions_in(const TaskSet& tasks) {
  const auto& entries = tasks.entries();
  return entries.empty() || entries.front().subtopology != "0" ? Numbers{} : entries.front().partitions;
}

struct Beat {
  std::string member;
  int32_t epoch = 0;
  std::optional<Tasks> owned;
  std::optional<std::string_view> process;  // A member that joins without one is a process of its own.
  std::optional<std::string_view> instance;
  std::optional<HeartbeatRequest::Endpoint> endpoint;
  int32_t endpoint_epoch = 0;
  int32_t topology_epoch = 0;
  bool shutdown = false;
  int16_t version = 1;
};

class StreamsTest : public group::GroupTest, public coordinator::CatalogEditor {
 protected:
  static constexpr int32_t kRebalanceTimeoutMs = 10'000;
  static constexpr int32_t kSessionTimeoutMs = 45'000;

  StreamsTest() {
    broker.streams_groups.assignment_interval_ms = 0;
    broker.streams_groups.initial_rebalance_delay_ms = 0;
  }
  void SetUp() override { reset(); }

  // Starts again with an empty log and no topics, and applies `broker`.
  void reset() {
    runtime.reset();
    disk = {};
    snapshot = reset_catalog(broker);
    start();
  }
  void catalog_changed(std::shared_ptr<const CatalogSnapshot> catalog, const TopicChanges& changes) override {
    snapshot = std::move(catalog);
    for (const TopicInfo* topic : changes.changed) topics[topic->name] = topic->id;
    coordinator->topics_changed(changes);
  }
  void jump_ms(int64_t ms) {
    environment.advance_to(environment.now_ns() + static_cast<uint64_t>(ms) * 1'000'000);
    commit();
  }

  HeartbeatResult send(Beat beat) {
    proto::Arena arena(SIZE_MAX);
    HeartbeatRequest::Topology sent = to_request(topology, arena, beat.topology_epoch);
    HeartbeatRequest request{.group_id = "g",
                             .member_id = beat.member,
                             .member_epoch = beat.epoch,
                             .endpoint_information_epoch = beat.endpoint_epoch,
                             .instance_id = beat.instance,
                             .user_endpoint = beat.endpoint ? &*beat.endpoint : nullptr,
                             .shutdown_application = beat.shutdown};
    if (beat.epoch == kJoinEpoch) {
      request.rebalance_timeout_ms = kRebalanceTimeoutMs;
      request.topology = &sent;
      request.process_id = beat.process.value_or(beat.member);
      beat.owned.emplace();
    }
    if (beat.owned) {
      request.active_tasks = copy_task_ids<HeartbeatRequest::TaskIds>(arena, (*beat.owned)[kActive]);
      request.standby_tasks = copy_task_ids<HeartbeatRequest::TaskIds>(arena, (*beat.owned)[kStandby]);
      request.warmup_tasks = copy_task_ids<HeartbeatRequest::TaskIds>(arena, (*beat.owned)[kWarmup]);
    }
    EXPECT_EQ(validate_heartbeat(request).message, "");
    HeartbeatResult result = streams().heartbeat(request, {"client", "/127.0.0.1", beat.version});
    if (commits) commit();
    return result;
  }
  HeartbeatResult enter(std::string id) { return send({.member = std::move(id)}); }
  // Sends a heartbeat at the member's epoch that confirms its assignment.
  HeartbeatResult acknowledge(const std::string& id) {
    return send({.member = id, .epoch = member(id).current.epoch, .owned = member(id).current.assigned});
  }
  void settle() {
    for (int round = 0; round < 4; ++round) {
      for (const auto& [id, each] : group().members()) acknowledge(each->id);
    }
    EXPECT_EQ(group().state(), GroupState::kStable);
  }

  ErrorCode commit_offset(std::string_view member_id, int32_t epoch, int32_t partition, bool transactional = false,
                          int16_t version = 9) {
    int16_t partition_error = 0;
    const group::OffsetCommitPartition offset{"t", snapshot->find("t")->id, partition, 7, -1, {}, &partition_error};
    group::OffsetCommit request{version, "g", epoch, member_id, {}, -1, {&offset, 1}};
    if (transactional) request.producer = coordinator::Producer{5, 0};
    coordinator::Done done;
    const ErrorCode error = coordinator->commit_offsets(request, done);
    commit();
    return error != ErrorCode::kNone ? error : done.result.value();
  }

  StreamsGroups& streams() { return coordinator->streams_groups(); }
  Group& group() { return *streams().find("g"); }
  Member& member(std::string_view id) { return *group().find(id); }
  Numbers active(std::string_view id) { return partitions_in(member(id).current.assigned[kActive]); }
  Numbers standby(std::string_view id) { return partitions_in(member(id).current.assigned[kStandby]); }

  BrokerConfig broker;
  TopologySpec topology{{.id = "0", .sources = {"t"}}};
  bool commits = true;  // Without it, a restart loses the records of a heartbeat.
};

inline std::vector<StatusCode> codes_of(const HeartbeatResult& result) {
  std::vector<StatusCode> codes;
  codes.reserve(result.statuses.size());
  for (const MemberStatus& status : result.statuses) codes.push_back(status.code);
  return codes;
}

}  // namespace pelton::broker::streams_group
