// TurnTime: what requests have taken in the present turn, of a connection or of a whole shard.
//
// Owner shard: one. A turn is known by its time (Loop::now_ns).
#pragma once

#include <cstdint>

namespace pelton::broker {

class TurnTime {
 public:
  explicit TurnTime(uint64_t most_ns) : most_ns_(most_ns) {}

  void add(uint64_t turn, uint64_t took_ns) {
    if (turn != turn_) took_ns_ = 0;
    turn_ = turn;
    took_ns_ += took_ns;
  }
  // What comes now can wait for the next turn.
  bool is_spent(uint64_t turn) const { return turn == turn_ && took_ns_ >= most_ns_; }

 private:
  uint64_t most_ns_;
  uint64_t turn_ = 0;
  uint64_t took_ns_ = 0;
};

}  // namespace pelton::broker
