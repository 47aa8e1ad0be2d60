// ShardAffinity: decides when a connection should migrate, and to which shard.
//
// A request that is forwarded to another shard costs two more wake-ups, so a connection joins the shard that all its
// requests go to. It stays away from a shard, or leaves it, if its work is better done on a less loaded one
// (connection_load.h). It belongs to its connection.
//
// A connection stays if the target shard has twice as many connections as the origin plus 8, or plus 1,024 for a
// low-rate connection. Group members follow their coordinator with a margin of 512, and are counted separately because
// their connections carry no records. A shard that is shutting down returns the connection.
//
// On the shard of its partitions, a connection ignores the load of those that forward their requests, and they leave
// instead. To prevent oscillation, a connection counts on its destination from the decision on. After leaving, it stays
// for 0.2 s, and that time doubles with each further departure, up to 6.4 s.
#pragma once

#include <cstdint>

#include "broker/core/request/request.h"
#include "broker/network/net/connection_load.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class ConnectionSet;
struct LoadExpiryTag;

// A busy client sends at least 32 requests in a second.
enum class Pace : uint8_t { kBusy, kSeldom };

class ShardAffinity : public ListHook<LoadExpiryTag> {
 public:
  static constexpr uint64_t kIntervalNs = 100'000'000;

  // The state that migrates with a connection.
  struct Transfer {
    LoadEntry entry;
    ConnectionLoad load;
    ShardId target;  // It is kNoShard if the connection leaves for a less loaded shard.
    uint8_t departures;
  };

  ShardAffinity(BrokerShard& here, ConnectionSet& set, bool encrypted);
  ~ShardAffinity() { set_work(RequestWork::kPartitions); }
  ShardAffinity(const ShardAffinity&) = delete;
  ShardAffinity& operator=(const ShardAffinity&) = delete;

  TrafficMeter& meter() { return meter_; }
  // Adds the measured traffic to the load of the connection and its shard, and returns it.
  Traffic end_interval();
  // Removes the load of a connection that has become idle.
  void forget_load();

  // Records the shard that a request works on. Returns whether the connection should migrate at the busy pace.
  [[nodiscard]] bool note_target(ShardId shard, RequestWork work);
  // Returns whether the connection should migrate with the next request that finds it idle.
  [[nodiscard]] bool migrates_with_next() const { return migrates_with_next_; }
  // Starts counting again, and returns whether the connection should migrate to the shard of its requests.
  [[nodiscard]] bool try_join(Pace pace);
  // Returns whether the connection should migrate to a less loaded shard. Call it after end_interval().
  [[nodiscard]] bool try_leave();
  // Returns the shard that try_join() or try_leave() has chosen.
  [[nodiscard]] ShardId destination() const { return destination_; }

  Transfer depart();
  void arrive(Transfer transfer);

 private:
  void set_work(RequestWork work);
  void begin_streak(ShardId shard);
  void count_on(ShardId shard, bool local);
  [[nodiscard]] bool has_room_on_target() const;
  [[nodiscard]] Neighbours neighbours_on(ShardId shard, bool local) const;
  [[nodiscard]] uint64_t load_on(ShardId shard) const;
  [[nodiscard]] ShardId least_loaded_except(ShardId excluded) const;

  BrokerShard& here_;
  ConnectionSet& set_;
  TrafficMeter meter_;
  LoadEntry entry_;
  uint64_t streak_began_ns_ = 0;
  ConnectionLoad load_;
  ShardId target_ = kNoShard;
  ShardId destination_ = kNoShard;
  uint16_t streak_ = 0;         // The consecutive requests for target_, not counting the first.
  uint8_t departures_ = 0;      // The number of migrations to a less loaded shard, up to a bound.
  uint8_t stay_intervals_ = 0;  // The connection does not migrate until this many intervals have ended.
  RequestWork work_ = RequestWork::kPartitions;
  bool encrypted_ : 1;
  bool migrates_with_next_ : 1 = false;
  bool target_changed_ : 1 = false;  // The requests of this interval went to several shards.
  bool local_ : 1 = false;           // The load counts as part of ShardLoad::local.
};

// Removes the load of a shard's connections when they stop sending requests. Its timer runs only while there is load.
class LoadExpiry {
 public:
  explicit LoadExpiry(Loop& loop) : loop_(loop) {}

  void renew(ShardAffinity& affinity);

 private:
  void on_timer();

  Loop& loop_;
  IntrusiveList<ShardAffinity, LoadExpiryTag> renewed_;
  IntrusiveList<ShardAffinity, LoadExpiryTag> expiring_;  // They have not been renewed since the timer last fired.
  Timer timer_ = Timer::bind<&LoadExpiry::on_timer>(this);
};

}  // namespace pelton::broker
