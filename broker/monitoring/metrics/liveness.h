// Liveness: whether every shard still turns. A round sends one message to each shard from outside; a shard
// that delivers it is alive. What answers is the loop itself, so a shard that hangs in a call is seen.
//
// Owner: main's thread, which begins rounds and asks; the shards answer. Lifetime: ends after the shards'
// threads have (their last message may still be under way).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "reactor/core/shard.h"

namespace pelton::broker {

class Liveness {
 public:
  explicit Liveness(const std::vector<Shard*>& shards);

  // Asks every shard that is not still being asked.
  void begin_round();
  // The first shard that has not answered since the round began; none: all have.
  std::optional<ShardId> silent() const;
  // Counts a completed round for every shard that has not responded. Returns the one that has missed the most rounds in
  // a row, and their number, which is 0 if all have responded.
  std::pair<ShardId, int64_t> end_round();

 private:
  struct Probe {
    explicit Probe(Shard& its_shard)
        : shard(its_shard), message(Message::bind<&Probe::arrived>(this)) {}
    void arrived(Shard&) { away.store(false, std::memory_order_release); }
    Shard& shard;
    std::atomic<bool> away{false};
    int64_t missed_rounds = 0;
    Message message;
  };
  std::vector<std::unique_ptr<Probe>> probes_;
};

}  // namespace pelton::broker
