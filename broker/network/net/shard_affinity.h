// ShardAffinity: decides when a connection should migrate to the shard that all its requests go to.
//
// A request that is forwarded to another shard costs two more wake-ups. It belongs to its connection.
#pragma once

#include <cstdint>

#include "broker/core/request/request.h"

namespace pelton::broker {

class ConnectionSet;

// A busy client sends at least 32 requests in a second.
enum class Pace : uint8_t { kBusy, kSeldom };

class ShardAffinity {
 public:
  ShardAffinity(BrokerShard& here, const ConnectionSet& set) : here_(here), set_(set) {}
  ~ShardAffinity() { set_work(RequestWork::kPartitions); }
  ShardAffinity(const ShardAffinity&) = delete;
  ShardAffinity& operator=(const ShardAffinity&) = delete;

  // Records the shard that a request works on. Returns whether the connection should migrate at the busy pace.
  [[nodiscard]] bool note_target(ShardId shard, RequestWork work);
  // Returns whether the connection should migrate with the next request that finds it idle.
  [[nodiscard]] bool migrates_with_next() const { return migrates_with_next_; }
  // Starts counting again, and returns whether the target shard has room for the connection.
  [[nodiscard]] bool try_migration(Pace pace);
  [[nodiscard]] ShardId target() const { return target_; }

 private:
  void set_work(RequestWork work);
  void begin_streak(ShardId shard);

  BrokerShard& here_;
  const ConnectionSet& set_;
  uint64_t streak_began_ns_ = 0;
  int streak_ = 0;  // The consecutive requests for target_, not counting the first.
  ShardId target_ = kNoShard;
  RequestWork work_ = RequestWork::kPartitions;
  bool migrates_with_next_ = false;
};

}  // namespace pelton::broker
