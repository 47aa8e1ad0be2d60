#include "reactor/core/time_slice.h"

#include <gtest/gtest.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <thread>

namespace pelton::time_slice_test {
namespace {

// Returns `sched_runtime` of `struct sched_attr`, or 0 if the kernel does not report it.
uint64_t own_slice_ns() {
  std::array<uint64_t, 6> attributes{};
  return ::syscall(SYS_sched_getattr, 0, attributes.data(), sizeof attributes, 0) == 0 ? attributes[3] : 0;
}

TEST(TimeSlice, ChangesOnlyTheSlice) {
  const uint64_t usual_ns = own_slice_ns();
  if (usual_ns == 0) GTEST_SKIP() << "impossible here: time slices need Linux 6.12";
  std::jthread([usual_ns] {
    const auto self = static_cast<id_t>(::gettid());
    ASSERT_EQ(::setpriority(PRIO_PROCESS, self, 19), 0);
    request_time_slice(TimeSlice::kShort);
    EXPECT_LT(own_slice_ns(), usual_ns);
    request_time_slice(TimeSlice::kDefault);
    EXPECT_EQ(own_slice_ns(), usual_ns);
    EXPECT_EQ(::getpriority(PRIO_PROCESS, self), 19);
  }).join();
}

TEST(TimeSlice, LeavesAnotherPolicyAlone) {
  std::jthread([] {
    const sched_param none{};
    ASSERT_EQ(::sched_setscheduler(0, SCHED_BATCH, &none), 0);
    const uint64_t before_ns = own_slice_ns();
    request_time_slice(TimeSlice::kShort);
    EXPECT_EQ(own_slice_ns(), before_ns);
    EXPECT_EQ(::sched_getscheduler(0), SCHED_BATCH);
  }).join();
}

}  // namespace
}  // namespace pelton::time_slice_test
