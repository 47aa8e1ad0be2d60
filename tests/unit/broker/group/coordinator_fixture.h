// A coordinator partition without a broker: a log in memory that commits when it is told to, and a
// clock that moves by hand.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/runtime/coordinator_partition.h"
#include "broker/core/metadata/replay.h"
#include "proto/records/batch.h"
#include "tests/unit/broker/coordinator/fakes.h"
#include "tests/unit/broker/group/fake_share_states.h"

namespace pelton::broker::group {

using coordinator::CoordinatorPartition;
using coordinator::Disk;
using coordinator::Done;
using coordinator::FakeLog;
using coordinator::ManualEnvironment;
using proto::ErrorCode;

// Keeps what it was answered: the response's views are gone after the call.
struct Joined final : JoinWaiter {
  struct Member {
    std::string id;
    std::optional<std::string> instance_id;
    std::string metadata;
  };
  void answer(const proto::JoinGroupResponse& response) override {
    EXPECT_FALSE(answered) << "answered twice";
    answered = true;
    error = static_cast<ErrorCode>(response.error_code);
    generation = response.generation_id;
    protocol_type = response.protocol_type.value_or("(null)");
    protocol = response.protocol_name.value_or("(null)");
    leader = response.leader;
    member_id = response.member_id;
    skip_assignment = response.skip_assignment;
    for (const auto& one : response.members) {
      Member member{std::string(one.member_id), {}, std::string(as_text(one.metadata))};
      if (one.group_instance_id) member.instance_id = std::string(*one.group_instance_id);
      members.push_back(std::move(member));
    }
  }
  bool answered = false;
  ErrorCode error = ErrorCode::kNone;
  int32_t generation = 0;
  std::string protocol_type, protocol, leader, member_id;
  bool skip_assignment = false;
  std::vector<Member> members;
};

struct Synced final : SyncWaiter {
  void answer(const proto::SyncGroupResponse& response) override {
    EXPECT_FALSE(answered) << "answered twice";
    answered = true;
    error = static_cast<ErrorCode>(response.error_code);
    assignment = as_text(response.assignment);
    protocol = response.protocol_name.value_or("(null)");
  }
  bool answered = false;
  ErrorCode error = ErrorCode::kNone;
  std::string assignment, protocol;
};

class CoordinatorTest : public testing::Test,
                        public coordinator::CoordinatorHost,
                        public coordinator::StateMachineFactory,
                        public TopicDirectory {
 protected:
  void SetUp() override { start(); }
  void TearDown() override {
    if (runtime) runtime->unload(ErrorCode::kNotCoordinator);
  }

  // --- the broker's part ---
  void wants_flush(CoordinatorPartition&) override { flush_wanted = true; }
  void wants_reload(CoordinatorPartition&) override { reload_wanted = true; }
  std::unique_ptr<coordinator::StateMachine> make(coordinator::RecordWriter& writer) override {
    auto machine = std::make_unique<GroupCoordinator>(config, environment, writer, memory, *this, share_states);
    coordinator = machine.get();
    return machine;
  }
  bool exists(std::string_view name, Uuid id) const override {
    auto found = topics.find(name);
    return found != topics.end() && (id.is_zero() || id == found->second);
  }
  const std::shared_ptr<const CatalogSnapshot>& catalog() const override { return snapshot; }
  // A broker starts on the disk as it is; what was not committed is lost.
  void start() {
    runtime.reset();
    auto its_log = std::make_unique<FakeLog>(disk);
    log = its_log.get();
    runtime = std::make_unique<CoordinatorPartition>(*this, environment, *this, std::move(its_log),
                                                     write_options);
    load();
  }
  void load() {
    reload_wanted = false;
    ASSERT_TRUE(runtime->start_loading());
    size_t budget = SIZE_MAX;
    while (!runtime->load_slice(budget)) {
    }
  }
  void end_turn() {
    if (std::exchange(flush_wanted, false)) runtime->flush();
  }
  void commit() {
    end_turn();
    log->commit();
  }
  void pass_ms(int64_t ms) {
    uint64_t target = environment.now_ns() + static_cast<uint64_t>(ms) * 1'000'000;
    while (environment.now_ns() < target) {
      environment.advance_to(std::min(target, environment.now_ns() + 1'000'000));
      end_turn();
    }
  }

  ClassicGroups& groups() { return coordinator->groups(); }
  GroupState state(std::string_view id = "g") {
    ClassicGroup* group = groups().find(id);
    return group == nullptr ? GroupState::kDead : group->state();
  }

  GroupConfig config;
  coordinator::WriteOptions write_options;
  MemoryGauge memory{size_t{1} << 30};
  std::map<std::string, Uuid, std::less<>> topics{{"t", Uuid()}, {"u", Uuid()}};
  std::shared_ptr<const CatalogSnapshot> snapshot = CatalogReplay(1, BrokerConfig{}).snapshot();
  ManualEnvironment environment;
  FakeShareStates share_states;
  Disk disk;
  std::unique_ptr<CoordinatorPartition> runtime;
  FakeLog* log = nullptr;
  GroupCoordinator* coordinator = nullptr;
  bool flush_wanted = false;
  bool reload_wanted = false;
};

}  // namespace pelton::broker::group
