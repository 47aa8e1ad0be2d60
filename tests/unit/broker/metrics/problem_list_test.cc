#include "broker/api/problems/problem_list.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace pelton::broker {
namespace {

TEST(ProblemListTest, ManyWarningsDisplaceNoSevereProblem) {
  ProblemList list;
  for (int i = 0; i < 1000; ++i) list.add({"common", false}, "Warning.");
  list.add({"common", true}, "Severe.");
  const std::vector<Problem> entries = list.entries();
  ASSERT_EQ(entries.size(), 1 + ProblemList::kMaxPerKind);
  EXPECT_TRUE(entries.front().kind.severe);
  EXPECT_EQ(entries.front().text, "Severe.");
  EXPECT_EQ(entries.back().text, "Warning. Further problems of this kind: 995.");
}

TEST(ProblemListTest, TextsAreBoundedAndPrintable) {
  ProblemList list;
  list.add({"long", true}, std::string(100'000, 'x'));
  list.add({"lines", true}, "a\nb");
  EXPECT_EQ(list.entries()[0].text.size(), ProblemList::kMaxTextBytes);
  EXPECT_EQ(list.entries()[1].text.find('\n'), std::string::npos);
}

}  // namespace
}  // namespace pelton::broker
