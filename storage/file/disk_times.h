// The times that the rules of the write path share (docs/design/disk.md#times).
#pragma once

#include <cstdint>

namespace pelton::storage {

// A shard looks this often for something that clients wait for and that no message announces.
inline constexpr uint64_t kPollNs = 1'000'000;
// Work waits this long for more that could share its operation, and background work looks this often for a change.
inline constexpr uint64_t kMomentNs = 20'000'000;
// A way that has just proved useless is avoided for this long.
inline constexpr uint64_t kPauseNs = 100'000'000;
// An observation of the disk or the load counts for this long, and work that lacked space or descriptors is then
// retried.
inline constexpr uint64_t kTickNs = 1'000'000'000;
// A decision that would otherwise flap is kept for this long.
inline constexpr uint64_t kMemoryNs = 10'000'000'000;
// An entry of a journal is checkpointed at this age, and its round is erased when it has been released for as long.
inline constexpr uint64_t kEntryAgeNs = 30'000'000'000;
// After this time a journal shrinks, or tries again what has failed: its creation, or overlapping rounds.
inline constexpr uint64_t kReviewNs = 60'000'000'000;

}  // namespace pelton::storage
