// RemoteHealth holds one shard's counters and failures of tiered storage, for the metrics and the list of problems.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/core/metadata/replica_key.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class RemoteMetadata;

enum class RemoteActivity : uint8_t { kCopy, kDelete, kFetch, kRebuild, kMetadata, kBackup, kOwnership, kConfirm };
inline constexpr std::array<std::string_view, 8> kRemoteActivityNames{"copy",     "delete", "fetch",     "rebuild",
                                                                      "metadata", "backup", "ownership", "confirm"};

struct RemoteCounters {
  uint64_t copied_segments = 0;
  uint64_t copied_bytes = 0;
  uint64_t deleted_segments = 0;
  uint64_t deleted_orphans = 0;  // These objects belonged to no segment.
  uint64_t downloads = 0;
  uint64_t downloaded_bytes = 0;
  uint64_t throttled_fetches = 0;
  uint64_t cache_hits = 0;
  uint64_t cache_misses = 0;
  uint64_t cache_bytes = 0;  // It is the present size.
  uint64_t rebuilt_replicas = 0;
  uint64_t mismatches = 0;    // The store lacked recorded objects, which has held back an upload or a deletion.
  uint64_t lost_objects = 0;  // Only report_lost() raises it.
};

struct RemoteOutcomes {
  uint64_t errors = 0;
  int64_t last_error_ms = 0;
  int64_t last_success_ms = 0;
  std::string last_error;
  bool failing = false;  // No success has followed the last error.
};

struct RemoteReport {
  RemoteCounters counters;
  std::array<RemoteOutcomes, kRemoteActivityNames.size()> activities;
  std::string last_loss;
};

class RemoteHealth {
 public:
  // After `in_contact_until_ns`, the broker has not heard from a controller for a whole session.
  RemoteHealth(Loop& loop, const std::atomic<uint64_t>& in_contact_until_ns, uint64_t session_ns)
      : loop_(loop), in_contact_until_ns_(in_contact_until_ns), session_ns_(session_ns) {}

  RemoteCounters& counters() { return report_.counters; }
  [[nodiscard]] const RemoteReport& report() const { return report_; }

  void report_success(RemoteActivity activity);
  // Also logs the message, at a limited rate. It says what failed and for which partition, and has no final period.
  void report_error(RemoteActivity activity, std::string message);
  // Works like report_error() for an object that is missing or damaged, which a retry does not repair.
  void report_lost(RemoteActivity activity, std::string message);
  // A leader records a deletion before it removes the objects. An absent object is therefore lost only if a replay
  // that begins after the next contact with a controller shows no deletion. `done` gets false if that replay fails.
  void explain_absence(RemoteMetadata& metadata, ReplicaKey key, std::function<void(bool replayed)> done);

  // Returns whether an error is younger than a minute. Nothing shows the end of an error that no retry follows.
  [[nodiscard]] bool is_recent(int64_t time_ms) const;

  // A partition's failure lasts until it is ended, because the activity has succeeded or is no longer needed.
  using Failures = std::map<ReplicaKey, std::string>;
  void begin_failure(RemoteActivity activity, ReplicaKey key, std::string message);
  void end_failure(RemoteActivity activity, ReplicaKey key);
  void end_failures(ReplicaKey key);
  [[nodiscard]] const Failures& failures(RemoteActivity activity) const;

  struct ReadError {
    Uuid segment;
    bool lost = false;  // An object is missing or damaged.
    std::string message;
    int64_t time_ms = 0;
    bool resolved = false;  // A later read has succeeded, which for a lost object has to be in the same segment.
  };
  void note_read_error(ReplicaKey key, ReadError error);
  void note_read(ReplicaKey key, Uuid segment);
  // Returns null unless a read of the partition has failed recently.
  [[nodiscard]] const ReadError* read_error(ReplicaKey key) const;
  // Returns the last error of each partition, for a bounded number of partitions.
  [[nodiscard]] const std::map<ReplicaKey, ReadError>& read_errors() const { return read_errors_; }

 private:
  void replay_absences();
  void record(RemoteActivity activity, std::string message);
  bool may_log(uint64_t& quiet_until_ns);

  Loop& loop_;
  const std::atomic<uint64_t>& in_contact_until_ns_;
  uint64_t session_ns_;
  std::deque<std::pair<uint64_t, std::function<void()>>> absences_;  // Each has its time, and starts its replay.
  Timer absence_timer_ = Timer::bind<&RemoteHealth::replay_absences>(this);
  RemoteReport report_;
  std::array<uint64_t, kRemoteActivityNames.size()> quiet_until_ns_{};
  std::array<Failures, kRemoteActivityNames.size()> failures_;
  std::map<ReplicaKey, ReadError> read_errors_;
  uint64_t loss_quiet_until_ns_ = 0;
};

}  // namespace pelton::broker
