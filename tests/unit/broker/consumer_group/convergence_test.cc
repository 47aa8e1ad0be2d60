// Random clients, topic changes, lost responses, crashes and compactions. No partition may ever have two owners among
// the clients, and the group must converge when the disturbances end.
#include <array>
#include <random>

#include "tests/unit/broker/consumer_group/fixture.h"
#include "tests/unit/broker/coordinator/compaction.h"

namespace pelton::broker::consumer_group::convergence_test {
namespace {

const Names kTopics{"a1", "a2", "b1"};
const Names kRegexes{"", "", "a.*", ".1", "none"};

struct Consumer {
  std::string id;
  std::optional<std::string> instance;
  bool running = false;
  int32_t epoch = 0;
  Names topics;
  std::string_view regex;
  Partitions owned;
  Partitions assignment;
};

class ConvergenceTest : public ConsumerGroupTest {
 protected:
  size_t below(size_t limit) { return random() % limit; }

  void heartbeat(Consumer& consumer, bool lose_response) {
    if (!consumer.running) return;
    HeartbeatResult result = send({.member = consumer.id,
                                   .epoch = consumer.epoch,
                                   .topics = consumer.topics,
                                   .regex = consumer.regex,
                                   .owned = consumer.owned,
                                   .instance = consumer.instance});
    if (lose_response) return;
    consumer.epoch = result.status.ok() ? result.member_epoch : kJoinEpoch;
    consumer.assignment = partitions_in(result.assignment.value_or(OwnedTopics{}));
    if (!result.status.ok()) consumer.owned.clear();
    // A consumer starts new partitions at once and releases the others later.
    consumer.owned.insert(consumer.assignment.begin(), consumer.assignment.end());
  }

  static void release(Consumer& consumer) { consumer.owned = consumer.assignment; }

  void subscribe(Consumer& consumer) {
    consumer.topics.clear();
    std::ranges::copy_if(kTopics, std::back_inserter(consumer.topics), [&](auto) { return below(3) > 0; });
    consumer.regex = kRegexes[below(kRegexes.size())];
  }

  void start_or_stop(Consumer& consumer) {
    if (consumer.running && below(4) > 0) {
      int32_t epoch = consumer.instance ? kStaticLeaveEpoch : kLeaveEpoch;
      send({.member = consumer.id, .epoch = epoch, .instance = consumer.instance});
    }
    consumer = {.id = std::to_string(++last_id), .instance = consumer.instance, .running = !consumer.running};
    subscribe(consumer);
  }

  void change_topic() {
    std::string_view name = kTopics[below(kTopics.size())];
    const TopicInfo* topic = snapshot->find(name);
    if (topic != nullptr && below(3) == 0) return delete_topic(name);
    size_t added = offloaded && topic == nullptr && name == "b1" ? 2001 : 1 + below(4);
    grow_topic(name, static_cast<int32_t>((topic != nullptr ? topic->partitions.size() : 0) + added));
  }

  std::map<std::string, std::pair<MemberMetadata, CurrentAssignment>> stored_members() {
    std::map<std::string, std::pair<MemberMetadata, CurrentAssignment>> members;
    if (groups().find("g") == nullptr) return members;
    for (const auto& [id, one] : group().members()) members[one->id] = {one->metadata, one->current};
    return members;
  }

  void compact_and_restart() {
    auto before = stored_members();
    coordinator::compact(*log, disk, below(2) == 0);
    restart();
    ASSERT_TRUE(stored_members() == before);
  }

  // A consumer gives up its partitions by itself before the broker's timeouts remove it.
  void pass_time(uint64_t ms) {
    pass_ms(ms);
    for (Consumer& consumer : consumers) {
      if (groups().find("g") == nullptr || group().find(consumer.id) != nullptr) continue;
      consumer.owned.clear();
      consumer.assignment.clear();
    }
  }

  void disturb() {
    Consumer& consumer = consumers[below(consumers.size())];
    size_t action = below(100);
    if (action < 50) return heartbeat(consumer, below(8) == 0);
    if (action < 65) return release(consumer);
    if (action < 73) return start_or_stop(consumer);
    if (action < 78) return subscribe(consumer);
    if (action < 82) return change_topic();
    if (action < 90) return run_jobs();
    if (action < 92) return compact_and_restart();
    pass_time(below(4000));
  }

  Partitions owned_by_consumers() {
    Partitions all;
    for (const Consumer& consumer : consumers) {
      for (const auto& partition : consumer.owned) EXPECT_TRUE(all.insert(partition).second) << "two owners";
    }
    return all;
  }

  Partitions subscribed_partitions() {
    Partitions all;
    for (const Consumer& consumer : consumers) {
      for (const auto& [name, topic] : snapshot->topics()) {
        bool matches = (consumer.regex == "a.*" && name[0] == 'a') || (consumer.regex == ".1" && name[1] == '1');
        if (!consumer.running || (!matches && std::ranges::count(consumer.topics, name) == 0)) continue;
        for (const PartitionInfo& partition : topic->partitions) all.emplace(topic->id, partition.index);
      }
    }
    return all;
  }

  void run(uint64_t seed, int steps) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    random.seed(seed);
    config.consumer_groups.assignment_interval_ms = seed % 2 == 0 ? 0 : 1000;
    config.consumer_groups.assignors = {seed % 3 == 0 ? "range" : "uniform"};
    config.consumer_groups.session_timeout_ms = 12'000;
    reset();
    consumers = {Consumer{.instance = "x"}, Consumer{.instance = "y"}};
    if (offloaded) grow_topic("b1", 2001);
    for (int step = 0; step < steps && !HasFailure(); ++step) {
      disturb();
      owned_by_consumers();
    }
    // The rounds outlast the sessions of the consumers that stopped without leaving.
    for (int round = 0; round < 10; ++round) {
      for (Consumer& consumer : consumers) {
        release(consumer);
        heartbeat(consumer, false);
      }
      owned_by_consumers();
      run_jobs();
      pass_time(4000);
    }
    EXPECT_TRUE(owned_by_consumers() == subscribed_partitions());
    if (std::ranges::any_of(consumers, &Consumer::running)) {
      EXPECT_EQ(group().state(), GroupState::kStable);
    }
    runtime.reset();
    EXPECT_EQ(memory->used(), 0U);
  }

  std::mt19937_64 random;
  std::array<Consumer, 5> consumers;
  int last_id = 0;
  bool offloaded = false;
};

TEST_F(ConvergenceTest, SmallGroups) {
  for (uint64_t seed = 0; seed < 100 && !HasFailure(); ++seed) run(seed, 400);
}

TEST_F(ConvergenceTest, GroupsWhoseTargetsAreComputedOnAWorker) {
  offloaded = true;
  for (uint64_t seed = 0; seed < 4 && !HasFailure(); ++seed) run(seed, 200);
}

}  // namespace
}  // namespace pelton::broker::consumer_group::convergence_test
