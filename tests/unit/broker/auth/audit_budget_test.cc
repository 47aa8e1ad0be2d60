#include <gtest/gtest.h>

#include <string>

#include "broker/security/auth/audit_log.h"
#include "tests/support/test_io.h"

namespace pelton::broker::audit_budget_test {
namespace {

class JumpingIo final : public pelton::test::TestIo {
 public:
  uint64_t now_ns() override { return TestIo::now_ns() + skipped_ns; }
  uint64_t skipped_ns = 0;
};

size_t admitted(AuditBudget& budget, const std::string& principal, size_t attempts) {
  ConnectionInfo connection{.principal = principal};
  size_t count = 0;
  for (size_t i = 0; i < attempts; ++i) count += budget.admit(connection) ? 1 : 0;
  return count;
}

TEST(AuditBudget, AFloodLeavesLinesForOtherClientsAndIsCounted) {
  JumpingIo io;
  Loop loop(io);
  AuditBudget budget(loop, "denials");
  EXPECT_EQ(admitted(budget, "User:flood", 1000), AuditBudget::kLinesPerClient);
  size_t others = 0;
  for (int i = 0; i < 500; ++i) others += admitted(budget, "User:" + std::to_string(i), 1);
  EXPECT_EQ(others, AuditBudget::kLines - AuditBudget::kLinesPerClient);

  ::testing::internal::CaptureStderr();
  io.skipped_ns = 2 * AuditBudget::kPeriodNs;
  for (int i = 0; i < 3; ++i) loop.run_turn(false);
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "kafka.authorizer.logger: suppressed denials=1400\n");
  EXPECT_EQ(admitted(budget, "User:flood", 1), 1U);
}

}  // namespace
}  // namespace pelton::broker::audit_budget_test
