// RefillBudget keeps a refill, or a copy for a reassignment, from filling its disk
// (docs/design/replicas.md#disk-space).
//
// A refill reserves the size of its old copy, if it has one, in LogDir::refill_bytes, which all shards share. A file
// thread measures the copies and the free space. One shard owns the object, and it has no timer while that shard has no
// such copy.
//
// An old copy that is kept only for missed deletions is deleted when the new one is verified and has no gap. It goes
// earlier if the rest of the refill does not fit, and other replicas that count as copies meet the minimum ISR.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/lifetime.h"
#include "broker/replica/directories/other_copies.h"
#include "storage/dir/log_removal.h"

namespace pelton::broker {

class RefillBudget {
 public:
  RefillBudget(BrokerShard& here, OtherCopies& others);

  // Returns what has to happen to the replica's files, or nothing while the refill must wait. The end of that wait is
  // announced as a change of the replica's condition. A `temporary` old copy is kept only for missed deletions.
  std::optional<storage::LogRemoval::Files> request(Partition& partition, bool temporary);
  // Takes back a request, if there is one.
  void cancel(Partition& partition);
  // Returns whether a request waits only for the first measurement of its disk.
  [[nodiscard]] bool is_measuring(const ReplicaKey& key) const;
  void on_discarded(const ReplicaKey& key);
  // The old copy is being deleted. The next refill waits for that space, instead of deleting its own old copy early.
  void on_old_copy_deleted(const ReplicaKey& key);
  // Call it once for each unverified or added copy. It may continue the refill of an earlier process.
  void watch(Partition& partition);

 private:
  enum class Stage : uint8_t { kWaiting, kAdmitted, kCopying, kDeleting };
  struct Entry {
    storage::TopicPartition id;
    storage::LogDir* home = nullptr;
    Stage stage = Stage::kWaiting;
    bool temporary = false;
    bool name_taken = false;  // An earlier temporary copy remains, so this one becomes an ordinary stray.
    bool reported = false;
    bool added = false;  // A reassignment has added the replica. A later reassignment can hide that in the metadata.
    int64_t log_bytes = -1;  // This is the size of the copy to be discarded, or -1 before the first measurement.
    int64_t kept_bytes = 0;  // This is the size of the copy that has been set aside.
    int64_t reserved = 0;
    int64_t min_free = -1;     // The refill leaves this much of the disk to other logs.
    uint64_t measure_ns = 0;   // The sizes are measured again at this time.
    uint64_t deadline_ns = 0;  // The wait for a deletion ends at this time.
  };
  struct Measurement;

  void poll_soon();
  void poll();
  void measure(storage::LogDir& home);
  void on_measured(storage::LogDir& home, const Measurement& result);
  // Returns false if the entry has ended. `copies` refills of the broker may be sharing the free space.
  bool update(const ReplicaKey& key, Entry& entry, const FileSystemSpace& space, int64_t copies);
  void try_admit(Partition& partition, const PartitionInfo& info, Entry& entry, const FileSystemSpace& space);
  void limit_copy(Partition& partition, const PartitionInfo& info, Entry& entry, int64_t spare, int64_t copies);
  // Returns nothing while the other replicas are being queried.
  std::optional<bool> may_delete_early(Partition& partition, const PartitionInfo& info, const Entry& entry);
  void await_deletion(Entry& entry) const;
  void report_shortage(Entry& entry, int64_t missing_bytes);
  void report_pause(Entry& entry);
  // Returns the reservations of all other refills in the directory.
  static int64_t reserve(Entry& entry, int64_t bytes);

  BrokerShard& here_;
  OtherCopies& others_;
  std::map<ReplicaKey, Entry> entries_;
  std::set<const storage::LogDir*> measuring_;
  bool poll_again_ = false;
  RepeatedNotice shortages_;
  RepeatedNotice pauses_;
  RepeatedNotice early_deletions_;
  Timer timer_ = Timer::bind<&RefillBudget::poll>(this);
  Lifetime lifetime_;
};

}  // namespace pelton::broker
