// Runs an append once the end of its log is in memory, so that the shard never waits for the disk. Appends that reach
// the partition meanwhile wait behind it, in order.
//
// Owner shard: the partition's. A Slot has the members here, topic_id, index, partition, cold and waiter.
#pragma once

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

// Append returns whether the slot has its result. Finish reports a result that start() could not return.
template <class Slot, bool (*Append)(Slot&, Partition&), void (*Finish)(Slot&)>
class WarmAppend {
 public:
  // Returns whether the slot has its result. Otherwise Finish is called later, or Append has arranged what follows.
  static bool start(Slot& slot, Partition& partition) {
    slot.waiter.owner = &slot;
    if (partition.log().failed()) return Append(slot, partition);  // The append reports the failure.
    if (partition.warming()) {
      slot.partition = &partition;
      slot.waiter.done = &on_warm;
      partition.wait_warm(slot.waiter);
      return false;
    }
    if (!partition.log().ready_for_append() && !read_end(slot, partition)) {
      partition.begin_warming();
      return false;
    }
    return Append(slot, partition);
  }

 private:
  // An earlier slot has brought the end of the log into memory.
  static void on_warm(void* owner, proto::ErrorCode error) {
    auto& slot = *static_cast<Slot*>(owner);
    slot.error = error;
    if (error != proto::ErrorCode::kNone || Append(slot, *slot.partition)) Finish(slot);
  }

  // Returns false if on_read() is called later.
  static bool read_end(Slot& slot, Partition& partition) {
    if (run_lookup(slot.here->storage, slot.cold, &slot, &on_read, [&] { partition.log().look_at_end(); })) return true;
    partition.log().track(storage::DiskQueue::kWrites, slot.cold->operation);
    return false;
  }

  static void on_read(void* owner) {
    auto& slot = *static_cast<Slot*>(owner);
    // The partition may have been deleted meanwhile.
    Partition* partition = slot.here->partitions->find(slot.topic_id, slot.index);
    bool gone = partition == nullptr || partition->retired();
    if (!gone && !read_end(slot, *partition)) return;
    slot.cold.reset();
    if (gone) {
      slot.error = proto::ErrorCode::kNotLeaderOrFollower;
      return Finish(slot);
    }
    bool has_result = Append(slot, *partition);
    partition->warmed();
    if (has_result) Finish(slot);
  }
};

}  // namespace pelton::broker
