// ConsumerGroups on the coordinator runtime, with a log in memory, a manual clock and a catalog that tests change.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/runtime/coordinator_partition.h"
#include "tests/unit/broker/coordinator/catalog_editor.h"
#include "tests/unit/broker/coordinator/fakes.h"
#include "tests/unit/broker/group/fake_group.h"

namespace pelton::broker::consumer_group {

using proto::ErrorCode;
using Names = std::vector<std::string_view>;
using Partitions = std::set<std::pair<Uuid, int32_t>>;

inline Partitions partitions_in(const OwnedTopics& topics) {
  Partitions all;
  for (const OwnedTopic& topic : topics) {
    for (int32_t partition : topic.partitions) all.emplace(topic.topic_id, partition);
  }
  return all;
}

struct Heartbeat {
  std::string member;
  int32_t epoch = 0;
  std::optional<Names> topics;
  std::optional<std::string_view> regex;
  std::optional<Partitions> owned;
  std::optional<std::string_view> instance;
  std::optional<std::string_view> assignor;
  std::string_view group = "g";
};

class ConsumerGroupTest : public testing::Test,
                          public coordinator::CoordinatorHost,
                          public coordinator::StateMachineFactory,
                          public coordinator::CatalogEditor,
                          public Host {
 protected:
  static constexpr int32_t kRebalanceTimeoutMs = 10'000;

  struct Machine final : coordinator::StateMachine {
    Machine(ConsumerGroupTest& test, coordinator::RecordWriter& writer)
        : groups(test, test.environment, writer, *test.memory, map) {
      EXPECT_TRUE(map.add(std::make_unique<group::FakeGroup>(group::GroupType::kClassic, "classic")));
      EXPECT_TRUE(map.add(std::make_unique<group::FakeGroup>(group::FakeGroup::kThirdType, "third")));
    }
    bool replay(const coordinator::ReplayedRecord& record) override {
      return groups.replay(record, load_be<int16_t>(record.key.data()));
    }
    void replay_transaction_end(int64_t, bool) override {}
    void loaded() override { groups.loaded(); }
    void unloaded(ErrorCode error) override {
      groups.unloaded(error);
      map.clear();
    }

    group::GroupMap map;
    ConsumerGroups groups;
  };

  ConsumerGroupTest() { config.consumer_groups.assignment_interval_ms = 0; }
  void SetUp() override { reset(); }

  // Starts again with an empty log and no topics, and applies `config` and `memory_limit`.
  void reset() {
    runtime.reset();
    disk = {};
    memory.emplace(memory_limit);
    snapshot = reset_catalog(config);
    restart();
  }

  void restart() {
    runtime.reset();
    auto owner = std::make_unique<coordinator::FakeLog>(disk);
    log = owner.get();
    runtime = std::make_unique<coordinator::CoordinatorPartition>(*this, environment, *this, std::move(owner),
                                                                  coordinator::WriteOptions{});
    ASSERT_TRUE(runtime->start_loading());
    size_t budget = SIZE_MAX;
    while (!runtime->load_slice(budget)) {
    }
    EXPECT_EQ(runtime->passed_over(), 0U);
  }

  void commit() {
    runtime->flush();
    log->commit();
  }
  void pass_ms(uint64_t ms) {
    environment.advance_to(environment.now_ns() + ms * 1'000'000);
    commit();
  }
  void run_jobs() {
    environment.run_jobs();
    commit();
  }

  void catalog_changed(std::shared_ptr<const CatalogSnapshot> catalog, const TopicChanges& changes) override {
    snapshot = std::move(catalog);
    groups().topics_changed(changes);
  }

  HeartbeatResult send(Heartbeat beat) {
    proto::ConsumerGroupHeartbeatRequest request{.group_id = beat.group,
                                                 .member_id = beat.member,
                                                 .member_epoch = beat.epoch,
                                                 .instance_id = beat.instance,
                                                 .subscribed_topic_regex = beat.regex,
                                                 .server_assignor = beat.assignor};
    if (beat.topics) request.subscribed_topic_names = *beat.topics;
    if (beat.topics || beat.regex) request.rebalance_timeout_ms = kRebalanceTimeoutMs;
    if (beat.epoch == kJoinEpoch) beat.owned.emplace();
    std::map<Uuid, std::vector<int32_t>> by_topic;
    std::vector<proto::ConsumerGroupHeartbeatRequest::TopicPartitions> owned;
    if (beat.owned) {
      for (const auto& [topic, partition] : *beat.owned) by_topic[topic].push_back(partition);
      owned.reserve(by_topic.size());
      for (auto& [topic, partitions] : by_topic) owned.push_back({topic, partitions});
      request.topic_partitions = owned;
    }
    EXPECT_EQ(validate_heartbeat(request, 0, config.consumer_groups).message, "");
    HeartbeatResult result = groups().heartbeat(request, client);
    commit();
    return result;
  }
  HeartbeatResult join(std::string member, Names topics = {"t"}) {
    return send({.member = std::move(member), .topics = std::move(topics)});
  }
  // Sends a heartbeat at the member's epoch that confirms its assignment.
  HeartbeatResult acknowledge(const std::string& id) {
    return send({.member = id, .epoch = member(id).current.epoch, .owned = assigned(id)});
  }

  ConsumerGroups& groups() { return static_cast<Machine&>(runtime->machine()).groups; }
  Group& group() { return *groups().find("g"); }
  Member& member(std::string_view id) { return *group().find(id); }
  Partitions assigned(std::string_view id) { return partitions_in(member(id).current.assigned); }

  void wants_flush(coordinator::CoordinatorPartition&) override {}
  void wants_reload(coordinator::CoordinatorPartition&) override { ADD_FAILURE() << "a write failed"; }
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override {
    return std::make_unique<Machine>(*this, writer);
  }
  const std::shared_ptr<const CatalogSnapshot>& catalog() const override { return snapshot; }
  Status upgrade(std::string_view) override { return {ErrorCode::kGroupIdNotFound, "upgrades are disabled"}; }
  bool downgrade(Group&, std::span<Member* const>) override { return false; }

  BrokerConfig config;
  size_t memory_limit = size_t{1} << 30;
  Client client{.id = "client", .host = "/127.0.0.1"};
  std::optional<MemoryGauge> memory;
  std::shared_ptr<const CatalogSnapshot> snapshot;
  coordinator::ManualEnvironment environment;
  coordinator::Disk disk;
  coordinator::FakeLog* log = nullptr;
  std::unique_ptr<coordinator::CoordinatorPartition> runtime;
};

}  // namespace pelton::broker::consumer_group
