// CommitChoice decides whether the busy logs of one disk become durable through the journal or through group commits
// (docs/design/group-commit.md#the-choice).
//
// The journal is quicker while the disk can write everything twice. When commits stay slow near that limit, group
// commits get a trial, and they stay if they measure better. They end when the disk has room for the second write.
//
// All shards share the object, and no call blocks.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

namespace pelton::storage {

class WriteBudget;

// How much of its disk's load a log has.
enum class LoadShare : uint8_t { kSmall, kMedium, kLarge };

// What the synced logs of a disk have done during some time.
struct CommitTraffic {
  CommitTraffic& operator+=(const CommitTraffic& other);

  uint64_t bytes = 0;
  uint64_t journaled_bytes = 0;
  uint64_t medium_bytes = 0;  // These two have been appended to logs with that LoadShare.
  uint64_t large_bytes = 0;
  uint64_t waiting_byte_us = 0;  // This is the integral over time of the bytes that were not durable.
};

class CommitChoice {
 public:
  // It returns all bytes that the device has read and written, for any process, if the kernel counts them.
  using DeviceCounter = std::function<std::optional<uint64_t>()>;

  // Rates are relative to the budget's smallest bound, so that they shrink with it in a simulation.
  explicit CommitChoice(const WriteBudget& budget) : budget_(budget) {}
  // Without it, a journaled byte counts twice and any other once. Call it before the first report.
  void set_device_counter(DeviceCounter counter) { read_device_ = std::move(counter); }

  // Adds a shard's traffic since its last report.
  void report(const CommitTraffic& traffic, uint64_t now_ns);

  [[nodiscard]] bool uses_groups(LoadShare share) const {
    return share >= smallest_in_groups_.load(std::memory_order_relaxed) &&
           way_.load(std::memory_order_relaxed) != Way::kJournal;
  }
  // Returns the bytes per second that a LoadShare refers to.
  [[nodiscard]] uint64_t load() const;

 private:
  enum class Way : uint8_t { kJournal, kTrial, kGroups };
  struct Window : CommitTraffic {
    [[nodiscard]] double per_second(uint64_t amount) const;
    [[nodiscard]] double wait_ns() const;
    [[nodiscard]] double backlog() const;
    [[nodiscard]] double score() const;

    uint64_t ns = 0;
    uint64_t device_bytes = 0;
  };

  [[nodiscard]] double assumed_capacity() const;
  [[nodiscard]] double capacity_left(const Window& window) const;
  [[nodiscard]] bool is_heavy(const Window& window) const;
  [[nodiscard]] Window sum_of_recent() const;
  void end_window(uint64_t now_ns);
  void judge_journal(const Window& last, const Window& recent, uint64_t now_ns);
  void judge_trial(const Window& recent, uint64_t now_ns);
  void judge_groups(const Window& last, const Window& recent, uint64_t now_ns);
  void change_to(Way way, uint64_t now_ns);

  // Every append reads these.
  const WriteBudget& budget_;
  std::atomic<Way> way_{Way::kJournal};
  std::atomic<LoadShare> smallest_in_groups_{LoadShare::kLarge};
  std::atomic<uint64_t> load_{0};

  // These are the sums for the window in progress.
  alignas(64) std::atomic<uint64_t> began_ns_{0};
  std::atomic<uint64_t> bytes_{0};
  std::atomic<uint64_t> journaled_bytes_{0};
  std::atomic<uint64_t> medium_bytes_{0};
  std::atomic<uint64_t> large_bytes_{0};
  std::atomic<uint64_t> waiting_byte_us_{0};

  // The thread that has set `judging_` uses the rest.
  std::atomic<bool> judging_{false};
  DeviceCounter read_device_;
  std::optional<uint64_t> device_count_;
  std::array<Window, 4> recent_;
  size_t windows_ = 0;       // This many have ended since the way last changed.
  uint64_t changed_ns_ = 0;  // It changed at this time.
  double capacity_ = 0;      // The device is believed to move this many bytes per second.
  size_t slow_windows_ = 0;
  uint64_t roomy_ns_ = 0;  // The disk has had room for the journal for this long.
  uint64_t needed_roomy_ns_ = 0;
  bool has_returned_ = false;  // The last change was from group commits to the journal, and not the end of a trial.
  Window before_trial_;
  uint64_t trial_pause_ns_ = 0;  // After a trial that group commits have lost, the same load gets none for this long.
};

}  // namespace pelton::storage
