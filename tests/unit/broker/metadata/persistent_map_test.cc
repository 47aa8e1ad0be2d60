#include "broker/core/metadata/persistent_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pelton::broker::persistent_map_test {
namespace {

using Map = PersistentMap<std::string, int>;
using Model = std::map<std::string, int>;

bool has_same_entries(const Map& map, const Model& model) {
  auto same = [](const auto& left, const auto& right) {
    return left.first == right.first && left.second == right.second;
  };
  return map.size() == model.size() && std::ranges::equal(map, model, same);
}

void expect_same_lookup(const Map& map, const Model& model, const std::string& key) {
  const int* found = map.find(std::string_view(key));
  ASSERT_EQ(found != nullptr, model.contains(key)) << key;
  auto expected = model.lower_bound(key);
  auto actual = map.lower_bound(key);
  ASSERT_EQ(actual == map.end(), expected == model.end()) << key;
  if (actual == map.end()) return;
  EXPECT_EQ(actual->first, expected->first);
  EXPECT_TRUE(found == nullptr || *found == expected->second) << key;
}

TEST(PersistentMapTest, MatchesStdMapAndLeavesCopiesUnchanged) {
  std::mt19937 random(1);
  Map map;
  Model model;
  std::vector<std::pair<Map, Model>> copies;
  for (int step = 0; step < 40'000; ++step) {
    std::string key = std::to_string(random() % 4'000);
    bool grows = step / 10'000 % 2 == 0;
    if (random() % 10 < (grows ? 8U : 1U)) {
      map.set(key, step);
      model[key] = step;
    } else {
      map.erase(key);
      model.erase(key);
    }
    expect_same_lookup(map, model, std::to_string(random() % 4'000));
    if (step % 997 == 0) copies.emplace_back(map, model);
  }
  for (const auto& [key, value] : model) map.erase(key);
  EXPECT_TRUE(has_same_entries(map, {}));
  for (const auto& [copy, expected] : copies) EXPECT_TRUE(has_same_entries(copy, expected));
}

// Every value is a reference to one object, so the reference count gives the number of copied values.
TEST(PersistentMapTest, ChangeCopiesOneLeafAtAnySize) {
  for (int size : {2'000, 20'000}) {
    auto value = std::make_shared<int>();
    PersistentMap<int, std::shared_ptr<int>> map;
    for (int key = 0; key < size; ++key) map.set(2 * key, value);
    auto inserted = map;
    inserted.set(size + 1, value);
    auto erased = map;
    erased.erase(size);
    EXPECT_LE(value.use_count() - 1 - size, 2 * 33);
  }
}

}  // namespace
}  // namespace pelton::broker::persistent_map_test
