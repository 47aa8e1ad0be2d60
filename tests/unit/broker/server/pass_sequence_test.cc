// The check that the steps of a handler declare the same passes.
#include "broker/core/request/pass_sequence.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <string_view>

namespace pelton::broker {
namespace {

struct LocatePass;
struct AppendPass;

template <class... Code>
PassSequence sequence_of(size_t count) {
  PassSequence sequence;
  (sequence.add<Code>(count), ...);
  return sequence;
}

std::string violation_after(const PassSequence& first, const PassSequence& second) {
  static std::string violated;
  violated.clear();
  invariant_observer = [](std::string_view rule) { violated = rule; };
  second.check_resumption(first.mark());
  invariant_observer = nullptr;
  return violated;
}

TEST(PassSequence, ComparesAStepWithTheInterruptedOne) {
  const PassSequence first = sequence_of<LocatePass, AppendPass>(3);
  EXPECT_EQ(violation_after(first, sequence_of<LocatePass, AppendPass>(3)), "");
  EXPECT_EQ(violation_after({}, first), "");
  EXPECT_EQ(violation_after(first, sequence_of<LocatePass, AppendPass>(4)), "a range keeps its size during its pass");
  for (const PassSequence& other : {sequence_of<AppendPass, LocatePass>(3), sequence_of<AppendPass, AppendPass>(3)}) {
    EXPECT_EQ(violation_after(first, other), "the steps of a handler declare the same passes");
  }
}

}  // namespace
}  // namespace pelton::broker
