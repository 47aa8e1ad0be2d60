// Brings a disk into the state in which its busy logs use group commits.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>

#include "storage/file/commit_choice.h"
#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"

namespace pelton::storage::test {

// The state lasts for a second. A log is busy from its first batch of this size on.
inline constexpr size_t kBusyBatchBytes = 30'000;

// `pass` lets that much time pass, and returns the time.
inline void choose_group_commits(DiskScheduler& disk, const std::function<uint64_t(uint64_t)>& pass) {
  constexpr uint64_t kBytes = 400'000;
  disk.write_budget().set_min_bound(16 << 10);
  CommitChoice& choice = disk.commit_choice();
  // The disk first has to learn its capacity, and then the trial has to end.
  for (int window = 0, in_groups = 0; window < 100 && in_groups < 9; ++window) {
    in_groups = choice.uses_groups(LoadShare::kLarge) ? in_groups + 1 : 0;
    const uint64_t wait_us = in_groups > 0 ? 10'000 : 100'000;
    choice.report({.bytes = kBytes, .large_bytes = kBytes, .waiting_byte_us = kBytes * wait_us}, pass(100'000'000));
  }
  ASSERT_TRUE(choice.uses_groups(LoadShare::kLarge));
}

}  // namespace pelton::storage::test
