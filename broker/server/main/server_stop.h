// ServerStop: the orderly stop, led by the catalog's shard.
//
//   resign   catalog shard, in a cluster: keep serving until the controller has moved the leaderships away
//   collect  catalog shard, with a backup: keep serving until the last one is collected (bounded by kCollectNs)
//   drain    every shard: accept no more, stop reading, end waits, until what is in flight is answered
//            and sent (bounded by kDrainNs)
//   detach   every shard: stop the cluster services and wait until they are idle
//   sync     every shard: bring what was written to stable storage, of all logs together: one after the other,
//            thousands would take too long
//   close    every shard: close connections that are left, close every log, tell checkpoints
//   finish   catalog shard: close the metadata log, write the checkpoints and the clean-shutdown marker
//   release  catalog shard, with tiering: await that backup and release the object store (bounded by kReleaseNs)
//   end      every shard: let the connections that were closed come to their end (bounded by kEndNs); only now the
//            metrics listener closes: until then it tells probes that the broker stops
//   leave    every shard: stop the loop; none before all have ended, for a request may be on another's shard
//
// A failure on the way, or one for which the broker stops, leaves the marker unwritten: the next start recovers.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

class Membership;
class Server;
class ServerShard;

class ServerStop {
 public:
  static constexpr uint64_t kDrainNs = 2'000'000'000;
  static constexpr uint64_t kCollectNs = 2'000'000'000;
  static constexpr uint64_t kReleaseNs = 5'000'000'000;
  static constexpr uint64_t kEndNs = 500'000'000;

  explicit ServerStop(Server& server);
  ~ServerStop();
  // From any thread; further calls do nothing.
  void request();
  bool clean() const { return clean_.load(std::memory_order_acquire); }

 private:
  enum class Phase : uint8_t { kNone, kResign, kCollect, kDrain, kDetach, kSync, kClose, kRelease, kEnd, kLeave };

  struct OneShard {
    OneShard(ServerStop& stop, ServerShard& here);
    void enter(Shard&);    // on its shard: begin `phase`
    void back(Shard&);     // on the catalog's shard: `phase` is done here
    void wait(uint64_t at_most_ns);
    void poll();
    bool runs_membership() const;
    bool busy() const;
    bool metrics_busy() const;
    void close();

    ServerStop& all;
    ServerShard& here;
    Phase phase = Phase::kNone;
    uint64_t wait_until_ns = 0;
    uint64_t file_operations = 0;  // The count at the last poll. A change is progress.
    Timer poll_timer;
    bool failed = false;
    std::vector<storage::PartitionCheckpoint> checkpoints;
    Message to_shard;
    Message to_catalog;
  };

  bool in_cluster() const;
  Membership& membership() const;
  void begin(Shard&);
  void enter_all(Phase phase);
  void one_done();
  bool waits_for_store();
  void finish();
  bool close_metadata_log(std::vector<storage::PartitionCheckpoint>& checkpoints);
  Status mark_clean(const std::vector<storage::PartitionCheckpoint>& checkpoints);

  Server& server_;
  std::atomic<bool> asked_{false};
  Message requested_;
  std::vector<std::unique_ptr<OneShard>> shards_;
  Phase phase_ = Phase::kNone;
  size_t pending_ = 0;
  std::atomic<bool> clean_{false};
};

}  // namespace pelton::broker
