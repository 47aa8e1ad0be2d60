// DiskHealth knows how old the oldest operation on the disk of one log directory is, and whether its queues advance
// (docs/design/disk.md#health). Every rule that asks whether a disk has stopped asks it, with a Patience from the table
// below.
//
// Each shard tracks its own operations in a DiskWatch, so no cache line is shared while the disk works. Any thread may
// ask, which takes no lock.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::storage {

// The queues advance separately, because the page cache takes writes for long after its device has stopped.
enum class DiskQueue : uint8_t {
  kSyncs,       // Journal rounds, syncs and steps of writeback reach the device.
  kWrites,      // Appends wait for these buffered writes, new files and reads.
  kJobs,        // These are all other jobs in the log directory. Some of them take long.
  kCompaction,  // These are the steps of compaction.
};

template <DiskQueue... Queues>
inline constexpr unsigned kQueues = ((1U << std::to_underlying(Queues)) | ...);

// A disk has stopped if one of the queues has completed nothing for `silent_ms` although it had work, or if one
// operation in them has taken `oldest_ms`.
struct Patience {
  [[nodiscard]] constexpr uint64_t silent_ns() const { return ns_of_ms(silent_ms); }
  [[nodiscard]] constexpr uint64_t oldest_ns() const { return ns_of_ms(oldest_ms); }

  unsigned queues;
  int64_t silent_ms;
  int64_t oldest_ms;
};

namespace patience {

using enum DiskQueue;
// clang-format off
inline constexpr Patience kPromptly  {kQueues<kSyncs, kWrites>,           100,    100};  // File threads append.
inline constexpr Patience kJournal   {kQueues<kSyncs>,                    250,  1'000};  // No log waits for room.
inline constexpr Patience kWaiters   {kQueues<kSyncs, kWrites>,         1'000,  1'000};  // Batches are refused.
inline constexpr Patience kFollower  {kQueues<kWrites>,                 1'000,  5'000};  // Its partitions pause.
inline constexpr Patience kPlacement {kQueues<kSyncs, kWrites>,         1'000,  3'000};  // New logs go elsewhere.
inline constexpr Patience kHung      {kQueues<kSyncs, kWrites>,         3'000,  3'000};  // The status says so.
inline constexpr Patience kBound     {kQueues<kSyncs, kWrites>,         3'000, INT64_MAX};  // Writers stop waiting.
inline constexpr Patience kCleaner   {kQueues<kCompaction>,             5'000,  5'000};  // Other disks go first.
inline constexpr Patience kReplica   {kQueues<kSyncs, kWrites, kJobs>,  6'000, 30'000};  // Its replicas withdraw.
// clang-format on

}  // namespace patience

// What is known of one queue, or of several together. A time is UINT64_MAX if there is no operation.
struct DiskActivity {
  void add(const DiskActivity& other);
  [[nodiscard]] uint64_t oldest_age_ns(uint64_t now_ns) const;
  [[nodiscard]] uint64_t silence_ns(uint64_t now_ns) const;

  uint64_t oldest_ns = UINT64_MAX;  // The oldest operation in flight began at this time.
  uint64_t advanced_ns = 0;         // An operation last ended at this time.
};

// One shard's operations in one log directory. It outlives them.
class alignas(64) DiskWatch {
  struct Queue;

 public:
  class Operation : public ListHook<> {
   public:
    Operation() = default;
    ~Operation() { drop(); }
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;

    // The disk has completed it. Both calls do nothing unless it is being tracked.
    void end(uint64_t now_ns);
    void drop();
    [[nodiscard]] uint64_t started_ns() const { return started_ns_; }

   private:
    friend class DiskWatch;
    Queue* queue_ = nullptr;
    uint64_t started_ns_ = 0;
  };

  void track(DiskQueue queue, Operation& operation, uint64_t now_ns);
  // Reports the end of an operation that was not tracked.
  void note_advance(DiskQueue queue, uint64_t now_ns) {
    queues_[std::to_underlying(queue)].advanced_ns.store(now_ns, std::memory_order_relaxed);
  }
  [[nodiscard]] DiskActivity activity(DiskQueue queue) const;
  // Judges only by this shard's operations, which is cheap enough for every append.
  [[nodiscard]] bool has_stopped(const Patience& patience, uint64_t now_ns) const;

 private:
  struct Queue {
    IntrusiveList<Operation> operations;  // The oldest one comes first.
    std::atomic<uint64_t> oldest_ns{UINT64_MAX};
    std::atomic<uint64_t> advanced_ns{0};
  };

  std::array<Queue, 4> queues_;
};

class DiskHealth {
 public:
  DiskHealth() = default;
  ~DiskHealth();
  DiskHealth(const DiskHealth&) = delete;
  DiskHealth& operator=(const DiskHealth&) = delete;

  void add(std::shared_ptr<const DiskWatch> watch);
  [[nodiscard]] DiskActivity activity(DiskQueue queue) const;
  // Returns that of all queues which the patience concerns.
  [[nodiscard]] DiskActivity activity(const Patience& patience) const;
  [[nodiscard]] bool has_stopped(const Patience& patience, uint64_t now_ns) const;

 private:
  struct Member {
    std::shared_ptr<const DiskWatch> watch;
    Member* next = nullptr;
  };

  std::atomic<Member*> members_{nullptr};
};

}  // namespace pelton::storage
