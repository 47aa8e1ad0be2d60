// Share groups in a group coordinator, with a catalog that tests change and a share coordinator that they drive.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "proto/messages/metadata_records.h"
#include "proto/messages/share_group_heartbeat.h"
#include "tests/unit/broker/group/coordinator_fixture.h"

namespace pelton::broker::share_group {

using proto::ErrorCode;
using Names = std::vector<std::string_view>;
using Partitions = std::set<std::pair<Uuid, int32_t>>;

inline Partitions partitions_in(const assignor::Assignment& assignment) {
  Partitions all;
  for (const auto& [topic_id, partitions] : assignment) {
    for (int32_t partition : partitions) all.emplace(topic_id, partition);
  }
  return all;
}

class ShareGroupTest : public group::CoordinatorTest {
 protected:
  // The outcome of an alteration or a deletion.
  struct Outcome {
    ShareGroups::ChangeCallback callback() {
      return [this](const Status& status, std::span<const PartitionCall> ended) {
        EXPECT_FALSE(error.has_value()) << "called twice";
        error = status.error;
        for (const PartitionCall& call : ended) results.push_back(call.result.error);
      };
    }

    std::optional<ErrorCode> error;
    std::vector<ErrorCode> results;
  };

  void SetUp() override {
    metadata = std::make_unique<CatalogReplay>(1, broker_config);
    snapshot = metadata->snapshot();
    start();
  }

  // Creates the topic, or adds partitions to it.
  Uuid grow_topic(std::string_view name, int32_t partitions) {
    MetadataRecords records;
    const TopicInfo* topic = snapshot->find(name);
    const Uuid id = topic != nullptr ? topic->id : Uuid{{++topic_count}};
    if (topic == nullptr) records.add(proto::TopicRecord{name, id});
    proto::BrokerId node{1};
    for (auto i = static_cast<int32_t>(topic != nullptr ? topic->partitions.size() : 0); i < partitions; ++i)
      records.add(proto::PartitionRecord{.partition_id = i, .topic_id = id, .replicas = {&node, 1}, .leader = node}, 0);
    publish(records);
    return id;
  }
  void delete_topic(std::string_view name) {
    MetadataRecords records;
    records.add(proto::RemoveTopicRecord{snapshot->find(name)->id});
    publish(records);
  }
  void set_group_config(std::string_view name, std::string_view value) {
    MetadataRecords records;
    records.add(proto::ConfigRecord{static_cast<int8_t>(ConfigResourceType::kGroup), "g", name, value});
    publish(records);
  }
  void publish(const MetadataRecords& records) {
    for (size_t i = 0; i < records.count(); ++i) ASSERT_TRUE(metadata->apply(records.value(i), 0));
    auto before = std::exchange(snapshot, metadata->snapshot());
    coordinator->topics_changed(snapshot->changes_since(before.get()));
  }

  // The records stay uncommitted.
  HeartbeatResult send(std::string_view member_id, int32_t epoch, std::optional<Names> names = {}) {
    proto::ShareGroupHeartbeatRequest request{.group_id = "g", .member_id = member_id, .member_epoch = epoch};
    if (names) request.subscribed_topic_names = *names;
    EXPECT_EQ(validate_heartbeat(request).message, "");
    return shares().heartbeat(request, {"client", "/127.0.0.1"});
  }
  HeartbeatResult committed(HeartbeatResult result) {
    commit();
    return result;
  }
  HeartbeatResult join(std::string_view id, Names names = {"t"}) { return committed(send(id, 0, std::move(names))); }
  HeartbeatResult beat(std::string_view id) { return committed(send(id, group().find(id)->current.epoch)); }
  HeartbeatResult leave(std::string_view id) { return committed(send(id, -1)); }
  std::vector<share::StateCall> complete(ErrorCode error = ErrorCode::kNone) {
    auto calls = share_states.complete(error);
    commit();
    return calls;
  }
  // Leaves the group with the member "a", which has all partitions of "t".
  Uuid consume(int32_t partitions) {
    const Uuid id = grow_topic("t", partitions);
    join("a");
    while (!share_states.pending.empty()) complete();
    beat("a");
    EXPECT_EQ(assigned("a").size(), static_cast<size_t>(partitions));
    return id;
  }
  void wait_ms(uint64_t ms) {
    environment.advance_to(environment.now_ns() + ms * 1'000'000);
    commit();
  }

  ShareGroups& shares() { return coordinator->share_groups(); }
  Group& group() { return *shares().find("g"); }
  const StatePartitions& stored() { return group().state_partitions(); }
  Partitions assigned(std::string_view id) { return partitions_in(group().find(id)->current.assigned); }

  BrokerConfig broker_config;
  std::unique_ptr<CatalogReplay> metadata;
  uint8_t topic_count = 0;
};

}  // namespace pelton::broker::share_group
