// TimestampLookup: one lookup by time in one partition's log. What is small is searched at once, what would
// hold the shard too long on a helper thread; segment after segment until the record is found. What is not in the page
// cache is read first, off the shard's path.
//
// A long search reads the file on a file thread, and gives a helper only a batch that is in the page cache.
//
// A lookup waits like a consumer if a missing or damaged range lies in or before the segment that it searches. Damage
// in an earlier segment delays it only for the first attempt of the repair, because that segment's time index has ruled
// it out.
//
// Owner shard: the partition's. Lifetime: state of a request. While a job is under way its search belongs to
// the thread of that job.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/remote_cache/remote_wait.h"
#include "reactor/workers/helper_threads.h"
#include "storage/log/read/cold_read.h"
#include "storage/segment/timestamp_search.h"

namespace pelton::broker {

class ProduceShard;
class RemoteReader;
class RemoteWaiter;

class TimestampLookup {
 public:
  using Found = Result<storage::TimestampOffset, proto::ErrorCode>;
  using Done = void (*)(void* owner);

  // done: called on this shard when start() has returned false.
  // turn: of the connection that asks.
  TimestampLookup(BrokerShard& here, ProduceShard& produce, Partition& partition, const HelperTurn& turn, void* owner,
                  Done done);
  ~TimestampLookup();

  // Makes the lookup cover remote segments, unless `remote` is null. A timeout of 0 selects the broker's setting.
  void include_remote(RemoteReader* remote, int64_t timeout_ms = 0);
  // The first record at or after `timestamp` that lies before `upper`; with kLargest the one with the largest
  // timestamp. True: found() is there.
  static constexpr int64_t kLargest = -1;
  bool start(int64_t timestamp, const storage::LogPosition& upper);
  // Offset -1: there is none.
  const Found& found() const { return found_; }
  bool has_waited_for_store() const { return has_waited_for_store_; }

 private:
  using Step = Result<std::optional<storage::TimestampOffset>>;

  // The state of a lookup of the largest timestamp, once the local segments have been searched.
  struct Largest {
    storage::TimestampOffset best;
    int64_t floor = 0;  // A better record has a timestamp from `floor` to `ceiling`.
    int64_t ceiling = -1;
  };

  // True: found_ is final.
  bool go_on();
  // Returns whether the search for timestamp_ has ended.
  bool run_search();
  // Takes the result of a search. Returns whether the largest timestamp needs a further one, which is then set up.
  bool begin_next_search();
  enum class Next : uint8_t { kSegment, kEnd, kLater };
  Next find_segment();
  // Returns nothing if the search continues in the local segments.
  std::optional<Next> find_remote(Partition& partition);
  Next find_ceiling(Partition& partition);
  Next wait_for_store(Partition& partition, RemoteWait wait);
  void end_search();
  // False: the disk is asked, and read_ goes on.
  bool search_inline();
  static void on_cold_read(void* self);
  void resume();
  bool take_step();
  proto::ErrorCode refused(SysError error);
  void prefetch();
  void on_prefetched(Status outcome);
  void hand_over();
  void continue_off_shard();
  void work(HelperContext& context);
  void worked(Shard&);
  void on_later_turn(Shard&);

  BrokerShard& here_;
  ProduceShard& produce_;
  Uuid topic_id_;
  int32_t index_;
  HelperTurn turn_;
  void* owner_;
  Done done_;
  int64_t timestamp_ = 0;
  storage::LogPosition upper_;
  std::optional<storage::TimestampSearch> search_;
  int64_t searched_to_ = -1;
  std::optional<Largest> largest_;
  RemoteReader* remote_ = nullptr;
  uint64_t remote_deadline_ns_ = 0;
  bool has_waited_for_store_ = false;
  std::unique_ptr<RemoteWaiter> remote_waiter_;
  std::shared_ptr<const void> cache_pin_;  // It is set while search_ reads a cache file.
  Step step_;
  std::unique_ptr<storage::ColdRead> cold_;
  bool searching_ = false;  // what waits for the disk is the search in search_, not that for a segment
  std::string queue_;       // The prefetches of this partition run in this queue of DirectoryWork.
  bool prefetching_ = false;
  Found found_;
  HelperJob job_;
  Message later_turn_;
};

}  // namespace pelton::broker
