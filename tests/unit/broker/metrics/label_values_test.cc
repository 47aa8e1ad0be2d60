#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/monitoring/metrics/metric_text.h"

namespace pelton::broker::label_values_test {
namespace {

std::string line_for(std::string_view value) {
  MetricText out;
  out.sample({{.name = "group", .value = value}}, uint64_t{1});
  return out.take();
}

TEST(LabelValues, KeepValidUtf8) {
  EXPECT_EQ(line_for("\u8ba2\u5355-\u00e9\U0001F600"), "{group=\"\u8ba2\u5355-\u00e9\U0001F600\"} 1\n");
}

TEST(LabelValues, DifferentNamesNeverShareASeries) {
  const std::vector<std::string> pieces{"\xef", "\xbf", "\xbd", "\xff", "ff", "ef", "\\", "n", "\n", "?", "\x01"};
  std::vector<std::string> names{""};
  const size_t longest = 4;
  for (size_t length = 0, first = 0; length < longest; ++length) {
    for (const size_t end = names.size(); first < end; ++first) {
      for (const std::string& piece : pieces) names.push_back(names[first] + piece);
    }
  }
  std::set<std::string> lines;
  for (const std::string& name : names) lines.insert(line_for(name));
  EXPECT_EQ(lines.size(), names.size());
}

}  // namespace
}  // namespace pelton::broker::label_values_test
