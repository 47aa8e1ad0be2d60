#include "broker/core/shard/connection_order.h"

#include <utility>

namespace pelton::broker {

// The smallest table serves about 25 connections, so that the first deferral allocates nothing.
ConnectionOrder::ConnectionOrder(WorkBudget& budget) : budget_(budget) { last_.reserve(1); }

bool ConnectionOrder::enqueue(Place& place) {
  if (std::exchange(place.queued, true)) return true;
  auto [last, is_first] = last_.try_emplace(place.connection, &place);
  if (!is_first) std::exchange(last->second, &place)->behind = &place;
  return is_first;
}

void ConnectionOrder::defer(Place& place) {
  if (enqueue(place)) budget_.defer(place.work);
}

void ConnectionOrder::hold(Place& place) {
  place.held = true;
  enqueue(place);
}

void ConnectionOrder::start_next(Place& place) {
  place.queued = false;
  if (place.behind == nullptr) {
    last_.erase(place.connection);
  } else {
    place.behind->held = place.held;
    budget_.defer(std::exchange(place.behind, nullptr)->work);
  }
}

}  // namespace pelton::broker
