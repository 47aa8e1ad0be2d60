// Random stream threads, topic changes, lost responses, crashes and compactions. No task may ever be active on two
// threads or be held twice in one process, and the group must converge when the disturbances end.
#include <map>
#include <random>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/unit/broker/coordinator/compaction.h"
#include "tests/unit/broker/streams/streams_fixture.h"

namespace pelton::broker::streams_group::convergence_test {
namespace {

struct StreamThread {
  std::string id;
  std::string process;
  std::optional<std::string_view> instance;
  int32_t epoch = 0;
  Tasks owned;
  Tasks assignment;  // The thread adopts it some time after it has received it.
};

class ConvergenceTest : public StreamsTest {
 protected:
  size_t below(size_t bound) { return random() % bound; }

  void forget(StreamThread& thread) {
    thread = {"member-" + std::to_string(++generated_ids), thread.process, thread.instance};
  }

  void heartbeat_of(StreamThread& thread, bool receives) {
    const HeartbeatResult result = send({thread.id, thread.epoch, thread.owned, thread.process, thread.instance});
    // Like the Java client, a fenced thread drops its tasks and joins again with the same id.
    if (!result.status.ok()) thread = {thread.id, thread.process, thread.instance};
    if (!result.status.ok() || !receives) return;
    thread.epoch = result.member_epoch;
    if (result.assignment) thread.assignment = *result.assignment;
    // A thread may take its time to release tasks.
    if (below(2) == 0 || !contains_all(thread.owned, thread.assignment)) thread.owned = thread.assignment;
  }

  auto stored_state() {
    std::map<std::string, std::tuple<MemberMetadata, CurrentAssignment, Tasks>> members;
    for (const auto& [id, each] : group().members())
      members[each->id] = {each->metadata, each->current, *group().target_of(id)};
    return std::tuple(members, group().metadata(), group().target_epoch(), group().state());
  }

  void restart(bool compacts) {
    const auto before = stored_state();
    const std::shared_ptr<const Topology> stored = group().topology();
    if (compacts) coordinator::compact(*log, disk, below(2) == 0);
    start();
    ASSERT_TRUE(stored_state() == before);
    ASSERT_TRUE(group().topology()->same_as(*stored));
  }

  // A thread gives up its tasks by itself before the broker's timeouts remove it.
  void pass_time(int64_t ms) {
    jump_ms(ms);
    for (StreamThread& thread : threads) {
      if (group().find(thread.id) == nullptr) thread.owned = thread.assignment = {};
    }
  }

  void disturb() {
    StreamThread& thread = threads[below(threads.size())];
    const size_t action = below(100);
    if (action < 70) {
      heartbeat_of(thread, below(8) > 0);
    } else if (action < 76) {
      send({.member = thread.id,
            .epoch = thread.instance ? kStaticLeaveEpoch : kLeaveEpoch,
            .instance = thread.instance});
      forget(thread);
    } else if (action < 78) {
      forget(thread);
    } else if (action < 81) {
      commits = false;
      heartbeat_of(thread, false);
      commits = true;
      start();
    } else if (action < 87) {
      restart(below(2) == 0);
    } else if (action < 90) {
      grow_topic("u", ++partitions_of_u);
    } else if (action < 94) {
      standby_replicas = below(3);
      set_group_config("streams.num.standby.replicas", std::to_string(standby_replicas));
    } else {
      pass_time(static_cast<int64_t>(below(15'000)));
    }
  }

  // Returns the numbers of active and standby tasks.
  std::pair<size_t, size_t> check_owners() {
    std::set<std::pair<std::string_view, int32_t>> active_tasks;
    std::set<std::tuple<std::string_view, int32_t, std::string_view>> held;
    for (const StreamThread& thread : threads) {
      for (Role role : kRoles) {
        for (const Task& task : thread.owned[role].list()) {
          EXPECT_TRUE(role != kActive || active_tasks.emplace(task.subtopology, task.partition).second);
          EXPECT_TRUE(held.emplace(task.subtopology, task.partition, thread.process).second);
        }
      }
    }
    return {active_tasks.size(), held.size() - active_tasks.size()};
  }

  void converge() {
    for (int round = 0; round < 20; ++round) {
      for (StreamThread& thread : threads) {
        heartbeat_of(thread, true);
        thread.owned = thread.assignment;
      }
      check_owners();
      pass_time(4'000);
    }
    EXPECT_EQ(group().state(), GroupState::kStable);
    EXPECT_EQ(group().members().size(), threads.size());
    EXPECT_EQ(check_owners(), std::pair(4 + static_cast<size_t>(partitions_of_u), 4 * standby_replicas));
  }

  void run(uint32_t seed) {
    random.seed(seed);
    broker.streams_groups.initial_rebalance_delay_ms = seed % 2 == 0 ? 3'000 : 0;
    broker.streams_groups.assignment_interval_ms = seed % 3 == 0 ? 1'000 : 0;
    reset();
    topology = {{.id = "0", .sources = {"t"}, .changelogs = {"log"}}, {.id = "1", .sources = {"u"}}};
    grow_topic("t", 4);
    grow_topic("log", 4);
    grow_topic("u", partitions_of_u = 1);
    standby_replicas = 0;
    threads = {{"", "p"}, {"", "p"}, {"", "q"}, {"", "q", "q-2"}, {"", "r", "r-1"}};
    for (StreamThread& thread : threads) forget(thread);
    heartbeat_of(threads[0], true);
    for (int step = 0; step < 250 && !HasFailure(); ++step) {
      disturb();
      check_owners();
    }
    converge();
  }

  std::mt19937 random;
  std::vector<StreamThread> threads;
  int generated_ids = 0;
  int32_t partitions_of_u = 0;
  size_t standby_replicas = 0;
};

TEST_F(ConvergenceTest, TasksHaveOneOwnerAndTheGroupConverges) {
  for (uint32_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    run(seed);
  }
}

}  // namespace
}  // namespace pelton::broker::streams_group::convergence_test
