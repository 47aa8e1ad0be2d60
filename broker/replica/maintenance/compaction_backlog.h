// CompactionBacklog reports to a disk's scheduler how many bytes one shard has to compact in one log directory. That
// includes the logs that wait for a round, and what the others have received since theirs began.
//
// A Compactor owns it. It measures the logs again only while that has work.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"
#include "storage/file/disk_scheduler.h"

namespace pelton::broker {

class CompactionBacklog {
 public:
  CompactionBacklog(BrokerShard& here, const storage::LogDir& directory);

  // Measures one log, which is kept until it is forgotten or no longer compacted.
  void measure(ReplicaKey key);
  void forget(ReplicaKey key);
  // No round is possible for the log now, so what it holds is not due.
  void excuse(ReplicaKey key);
  // The log's round cleans up to `end_offset`, and has this much left.
  void note_round(ReplicaKey key, int64_t end_offset, uint64_t bytes_left);
  void end_round(ReplicaKey key);
  [[nodiscard]] bool empty() const { return total_.bytes() == 0; }

 private:
  struct Entry {
    uint64_t round_bytes = 0;
    std::optional<int64_t> round_end;
    uint64_t waiting_bytes = 0;
    uint64_t excused_bytes = 0;
  };
  using Entries = std::map<ReplicaKey, Entry>;

  void measure(Entries::iterator log);
  void change(uint64_t& part, uint64_t bytes);
  void schedule();
  void measure_all();

  BrokerShard& here_;
  const storage::LogDir& directory_;
  storage::DiskBacklog total_;
  Entries logs_;
  std::optional<ReplicaKey> next_;  // measure_all() continues here.
  Timer due_ = Timer::bind<&CompactionBacklog::measure_all>(this);
  DeferredWork rest_ = DeferredWork::bind<&CompactionBacklog::measure_all>(this);
};

}  // namespace pelton::broker
