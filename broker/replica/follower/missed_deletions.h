// Decides whether a compacted replica may have missed tombstones or transaction markers that its leader has removed.
//
// Continuing such a log would keep deleted records, and could make aborted ones look committed. A leader removes a
// tombstone or a marker no sooner than delete.retention.ms after it was written, and the removal leaves offsets without
// records. Both must be true of the offsets that the replica lacks.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/replica/partition/partition.h"

namespace pelton::broker {

class MissedDeletions {
 public:
  struct Response {
    Bytes records;
    int64_t high_watermark = -1;
    int64_t requested_ms = 0;             // A response can be much older than its arrival, for example after a pause.
    std::optional<int64_t> acknowledged;  // It is set in a stream, whose log may not be stored beyond this offset.
    bool is_limited = false;              // A limit may have kept records back, so an empty row does not show the end.
  };

  // Call it for each response without an error, before its batches are appended. It returns true if the replica has to
  // be refilled instead, and otherwise advances ReplicaCondition::caught_up_ms().
  bool check(Partition& partition, const Response& response, int64_t now_ms);
  // Call it when those batches have been written, because an idle partition gets no further response.
  void on_stored(Partition& partition);
  // Call it if the leader has reported no change since that response, up to a fetch that was sent at this time.
  void on_idle(Partition& partition, int64_t requested_ms) const;

 private:
  // The log was empty and has not caught up since. Only the leader from which it started keeps the deletions of the
  // records that it has sent, and only while the copy goes on.
  struct CopyFromStart {
    int32_t leader_epoch = -1;
    int64_t fetched_ms = 0;
  };

  std::optional<CopyFromStart> copy_;
  int64_t last_high_watermark_ = -1;
  bool caught_up_ = false;  // The last response has shown that the log has every committed record.
};

}  // namespace pelton::broker
