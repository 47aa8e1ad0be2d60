// Finds the logs of one shard that do not write the batches which wait for them. It is consulted only while receive
// buffers are short, so it costs nothing otherwise.
//
// A log is stalled if it has written nothing for 1 s although batches were waiting. A batch is also refused if a write
// or sync in its log directory has been in flight for more than 1 s, or if its log has to be opened, created or read
// first and another log of that directory has waited 1 s for that.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>

#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {

// A log or a transaction coordinator is stalled if batches have waited for it this long without any progress. It is
// less than kOverdueNs, so a stall is known by the time that the receive pool opens its overdraft.
inline constexpr uint64_t kStalledNs = 1'000'000'000;

class StalledLogs {
 public:
  // Notes that a batch has arrived for the partition, and returns whether its log is stalled.
  bool sample(Partition& partition, uint64_t now_ns) {
    if (samples_.size() >= kMaxSamples) samples_.clear();
    const storage::Log& log = partition.log();
    const Sample current{.written_end = log.written_end().offset, .since_ns = now_ns};
    const bool busy = log.unopened() || partition.warming() || log.next_offset() > current.written_end;
    Sample& known = samples_.try_emplace(&partition, current).first->second;
    if (!busy || known.written_end != current.written_end) known = current;
    return now_ns - known.since_ns >= kStalledNs;
  }

  // Returns whether the batch would wait for its log to be opened, created or read, on a disk that has kept another log
  // waiting like that for too long.
  bool sample_unprepared(PartitionSet& partitions, Partition& partition, uint64_t now_ns) {
    if (!is_being_prepared(partition) && partition.log().ready_for_append()) return false;
    Unprepared& oldest = unprepared_[partition.log().home()];
    Partition* other = partitions.find(oldest.key.topic_id, oldest.key.index);
    if (other == nullptr || !is_being_prepared(*other)) {
      oldest = {{partition.topic_id(), partition.id().partition}, now_ns};
      return false;
    }
    // A long recovery of one log does not show that reads hang.
    return now_ns - oldest.since_ns >= kStalledNs && (is_being_prepared(partition) || other->warming());
  }

 private:
  static constexpr size_t kMaxSamples = 16 * 1024;

  struct Sample {
    int64_t written_end;
    uint64_t since_ns;
  };

  struct Unprepared {
    ReplicaKey key;
    uint64_t since_ns = 0;
  };

  static bool is_being_prepared(Partition& partition) {
    const storage::Log& log = partition.log();
    return log.unopened() || (!log.failed() && (partition.warming() || !log.has_files()));
  }

  boost::unordered_flat_map<const storage::LogDir*, Unprepared> unprepared_;
  // The keys are only compared, so they may outlive their partitions.
  boost::unordered_flat_map<const Partition*, Sample> samples_;
};

}  // namespace pelton::broker
