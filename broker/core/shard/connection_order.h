// ConnectionOrder keeps the work that one connection's requests do on a shard in order, although long work yields.
//
// A connection has a queue only while some work of it is deferred on this shard. Later work then joins that queue.
//
// A part of a FanOut waits until the connection's earlier parts have started all their slots.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>

#include "reactor/core/work_budget.h"

namespace pelton::broker {

class ConnectionOrder {
 public:
  // The owner of the work embeds its place.
  struct Place {
    DeferredWork work;
    uint64_t connection = 0;
    Place* behind = nullptr;
    bool queued = false;
    bool held = false;  // This work, or some that it has waited for, has been held.
  };

  explicit ConnectionOrder(WorkBudget& budget);

  // Returns whether new work of the connection may start at once.
  [[nodiscard]] bool is_free(uint64_t connection) const { return last_.empty() || !last_.contains(connection); }
  // Runs the work as deferred work once the connection's earlier work has left. Running work keeps its place.
  void defer(Place& place);
  // Makes the connection's later work wait for running work that pauses. Its owner continues it.
  void hold(Place& place);
  // Call this when the work is complete. It has no effect unless the work has been deferred.
  void leave(Place& place) {
    if (place.queued) start_next(place);
  }

 private:
  // Returns whether it is the first of its connection.
  bool enqueue(Place& place);
  void start_next(Place& place);

  WorkBudget& budget_;
  boost::unordered_flat_map<uint64_t, Place*> last_;
};

}  // namespace pelton::broker
