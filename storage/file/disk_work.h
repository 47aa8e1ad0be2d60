// The kinds of work that a DiskScheduler paces, and their operations (docs/design/disk-scheduler.md).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace pelton::storage {

enum class DiskWork : uint8_t {
  kWriteback,
  kCheckpoint,
  kDeletion,
  kCompaction,
  kMove,
  kCatchUp,
  kVerification,
  kTiering,
  kFetch,  // These are the cold reads of consumers and followers.
};
// These are label values of metrics, in the order of DiskWork.
inline constexpr std::array<std::string_view, 9> kDiskWorkNames = {
    "writeback", "checkpoint", "deletion", "compaction", "move", "catch_up", "verification", "tiering", "fetch"};

// The speed of each operation is measured separately. kSync has no size, and fills a step.
enum class DiskOperation : uint8_t { kRead, kWrite, kFree, kSync };

}  // namespace pelton::storage
