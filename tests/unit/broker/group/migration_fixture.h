// A group coordinator with a topic "t" of 4 partitions, and members of both protocols in the group "g".
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "broker/control/controller/topic_changes.h"
#include "proto/messages/consumer_protocol.h"
#include "tests/unit/broker/group/group_fixture.h"

namespace pelton::broker::group {

using Partitions = std::vector<int32_t>;

template <class Message>
std::string embed(const Message& message, int16_t version = 3) {
  std::vector<uint8_t> bytes(sizeof(int16_t) + message.size(version));
  proto::WireWriter out(bytes);
  out.write_i16(version);
  message.encode(out, version);
  return std::string(as_text(Bytes(bytes)));
}

inline std::string subscription_to_t(Partitions owned = {}, int16_t version = 3) {
  std::string_view topic = "t";
  proto::ConsumerProtocolSubscription::TopicPartition entry{topic, owned};
  return embed(proto::ConsumerProtocolSubscription{.topics = {&topic, 1}, .owned_partitions = {&entry, 1}}, version);
}

inline std::string assignment_in_t(Partitions partitions, std::optional<Bytes> user_data = {}, int16_t version = 3) {
  proto::ConsumerProtocolAssignment::TopicPartition entry{"t", partitions};
  std::span entries(&entry, partitions.empty() ? 0 : 1);
  return embed(proto::ConsumerProtocolAssignment{.assigned_partitions = entries, .user_data = user_data}, version);
}

class MigrationTest : public GroupTest {
 protected:
  MigrationTest() { set_policy(true, true); }

  void set_policy(bool upgrade, bool downgrade, int32_t partitions = 4, int32_t max_size = INT32_MAX) {
    BrokerConfig broker;
    broker.consumer_groups.upgrade = upgrade;
    broker.consumer_groups.downgrade = downgrade;
    broker.consumer_groups.assignment_interval_ms = 0;
    broker.consumer_groups.max_size = max_size;
    broker.num_partitions = partitions;
    CatalogReplay replay(1, broker);
    MetadataRecords records;
    plan_create_topic(replay, broker, {.node_id = 1, .directories = {Uuid{{9}}}}, {.name = "t"}, topic_id, records);
    for (size_t i = 0; i < records.count(); ++i) EXPECT_TRUE(replay.apply(records.value(i), 0));
    snapshot = replay.snapshot();
    topics["t"] = topic_id;
  }

  // Sends a ConsumerGroupHeartbeat.
  consumer_group::HeartbeatResult beat(std::string_view member_id, int32_t epoch, Partitions owned = {},
                                       std::optional<std::string_view> instance_id = {}) {
    std::string_view topic = "t";
    proto::ConsumerGroupHeartbeatRequest::TopicPartitions entry{topic_id, owned};
    proto::ConsumerGroupHeartbeatRequest request;
    request.group_id = "g";
    request.member_id = member_id;
    request.member_epoch = epoch;
    request.instance_id = instance_id;
    request.rebalance_timeout_ms = 60'000;
    request.subscribed_topic_names = std::span(&topic, 1);
    request.topic_partitions = std::span(&entry, owned.empty() ? 0 : 1);
    auto result = coordinator->consumer_groups().heartbeat(request, {.id = "client", .host = "/127.0.0.1"});
    commit();
    return result;
  }

  // Creates a stable classic group whose only member has this assignment, and returns the member's id.
  std::string classic_group(const std::string& assignment = assignment_in_t({0, 1, 2, 3}),
                            const JoinArgs& args = {.protocols = {{"range", subscription_to_t()}}}) {
    Joined& joined = args.instance_id ? join(args) : join_dynamic(args);
    pass_ms(config.initial_rebalance_delay_ms + 1);
    sync(joined.member_id, joined.generation, {{joined.member_id, assignment}});
    commit();
    EXPECT_EQ(state(), GroupState::kStable);
    return joined.member_id;
  }

  Joined& rejoin(const std::string& member_id, Partitions owned = {}) {
    Joined& joined = join({.member_id = member_id, .protocols = {{"range", subscription_to_t(std::move(owned))}}});
    commit();
    return joined;
  }
  Synced& synced(const Joined& joined) {
    Synced& result = sync(joined.member_id, joined.generation);
    commit();
    return result;
  }

  // Returns, for example, "consumer Stable 2" for a stable consumer group with two members.
  std::string status(std::string_view group_id = "g") {
    const Group* group = coordinator->find_group(group_id);
    if (!group) return "none";
    return std::string(to_string(group->status().type)) + " " + std::string(group->status().state) + " " +
           std::to_string(group->member_count());
  }

  const Uuid topic_id{{7}};
};

}  // namespace pelton::broker::group
