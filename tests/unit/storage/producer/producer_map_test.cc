#include "storage/producer/producer_map.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <utility>
#include <vector>

namespace pelton::storage::producer_map_test {
namespace {

// The map and a simple model of it.
struct Modeled {
  void write(int64_t id, int64_t timestamp) {
    const ProducerMap::Position position = timestamps.contains(id) ? map.position_of(id) : map.add(id);
    map.edit(position).entry.last_timestamp = timestamps[id] = timestamp;
    map.make_newest(position);
    std::erase(by_age, id);
    by_age.push_back(id);
  }
  void unlist(ProducerMap::Position position) {
    std::erase(by_age, map[position].id);
    map.unlist(position);
  }
  void erase(ProducerMap::Position position) {
    const int64_t id = map[position].id;
    std::erase(by_age, id);
    timestamps.erase(id);
    map.erase(position);
    EXPECT_FALSE(map.find(id));
  }
  void check() const {
    ASSERT_EQ(map.size(), timestamps.size());
    for (const auto& [id, timestamp] : timestamps) {
      ASSERT_TRUE(map.find(id)) << id;
      ASSERT_EQ(map.find(id)->last_timestamp, timestamp) << id;
    }
    std::vector<int64_t> listed;
    for (auto at = map.oldest(); at != ProducerMap::kNone; at = map.newer_than(at)) listed.push_back(map[at].id);
    ASSERT_EQ(listed, by_age);
  }

  ProducerMap map;
  std::map<int64_t, int64_t> timestamps;
  std::vector<int64_t> by_age;
};

TEST(ProducerMap, ItAndItsCopiesFollowAModel) {
  std::mt19937_64 random(std::mt19937_64::default_seed);
  Modeled current;
  Modeled copy;
  for (int64_t step = 0; step < 12'000; ++step) {
    // The map grows to several chunks and becomes empty again, three times.
    const uint64_t erasures = (step / 2'000) % 2 == 0 ? 2 : 7;
    const uint64_t choice = random() % 10;
    if (current.map.size() == 0 || choice > erasures) {
      current.write(static_cast<int64_t>((random() % 500) << (random() % 2 * 55)), step);
    } else if (const auto at = static_cast<ProducerMap::Position>(random() % current.map.size()); choice == 0) {
      current.unlist(at);
    } else {
      current.erase(at);
    }
    if (step % 50 != 0) continue;
    ASSERT_NO_FATAL_FAILURE(current.check());
    ASSERT_NO_FATAL_FAILURE(copy.check());
    copy = current;
  }
}

TEST(ProducerMap, AMoveLeavesAnEmptyMapThatCanBeUsed) {
  Modeled source;
  Modeled target;
  const auto construct = [](ProducerMap& from, ProducerMap& to) { to = ProducerMap(std::move(from)); };
  const auto assign = [](ProducerMap& from, ProducerMap& to) { to = std::move(from); };
  for (const auto transfer : {+construct, +assign}) {
    for (int64_t id = 0; id < 100; ++id) source.write(id, id);
    transfer(source.map, target.map);
    target.timestamps = std::exchange(source.timestamps, {});
    target.by_age = std::exchange(source.by_age, {});
    ASSERT_NO_FATAL_FAILURE(target.check());
    ASSERT_NO_FATAL_FAILURE(source.check());
  }
}

TEST(ProducerMap, NeitherACopyNorGrowthMovesAllProducers) {
  constexpr int64_t kProducers = 4096;
  ProducerMap map;
  for (int64_t id = 0; id < kProducers; ++id) map.make_newest(map.add(id));
  const ProducerMap copy = map;
  const auto moved = [&] {
    size_t count = 0;
    for (size_t position = 0; position < copy.size(); ++position) count += &map[position] != &copy[position] ? 1U : 0U;
    return count;
  };
  EXPECT_EQ(moved(), 0U);
  map.make_newest(map.add(kProducers));
  EXPECT_LE(moved(), 8 * SharedArray<int>::kChunkSize);
}

}  // namespace
}  // namespace pelton::storage::producer_map_test
