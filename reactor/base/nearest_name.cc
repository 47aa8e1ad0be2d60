#include "reactor/base/nearest_name.h"

#include <algorithm>
#include <array>
#include <cstddef>

namespace pelton {
namespace {

// Returns the optimal string alignment distance, or some value above `limit` if the distance exceeds it.
int edit_distance(std::string_view a, std::string_view b, int limit) {
  constexpr size_t kLongest = 64;
  size_t difference = a.size() > b.size() ? a.size() - b.size() : b.size() - a.size();
  if (a.size() > kLongest || b.size() > kLongest || difference > static_cast<size_t>(limit)) {
    return limit + 1;
  }
  std::array<std::array<int, kLongest + 1>, 3> rows{};
  for (size_t j = 0; j <= b.size(); ++j) rows[0][j] = static_cast<int>(j);
  for (size_t i = 1; i <= a.size(); ++i) {
    auto& row = rows[i % 3];
    const auto& above = rows[(i - 1) % 3];
    const auto& two_above = rows[(i + 1) % 3];
    row[0] = static_cast<int>(i);
    for (size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({above[j] + 1, row[j - 1] + 1, above[j - 1] + (a[i - 1] != b[j - 1])});
      bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], two_above[j - 2] + 1);
    }
  }
  return rows[a.size() % 3][b.size()];
}

}  // namespace

void NearestName::consider(std::string_view name) {
  int distance = edit_distance(wanted_, name, best_ - 1);
  if (distance >= best_) return;
  best_ = distance;
  nearest_ = name;
}

}  // namespace pelton
