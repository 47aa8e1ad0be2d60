#include "reactor/workers/helper_turns.h"

namespace pelton {

void HelperTurns::add(HelperPlace& place, const HelperTurn& turn) {
  auto [there, is_new] = lanes_.try_emplace(turn.client);
  Lane& lane = there->second;
  if (is_new) {
    lane.client = turn.client;
    lane.address = turn.address;
    ++lanes_of_address_[lane.address];
  }
  place.cost_ns = turn.cost_ns;
  place.due = lane.last_due = std::max(now_, lane.last_due) + turn.cost_ns * lanes_of_address_[lane.address];
  place.number = ++number_;
  lane.places.push_back(place);
  if (is_new) order_of(lane).insert(&lane);
}

HelperPlace& HelperTurns::take_from(Lane& lane) {
  order_of(lane).erase(&lane);
  HelperPlace& place = lane.places.front();
  lane.places.pop_front();
  if (!lane.places.empty()) {
    order_of(lane).insert(&lane);
    return place;
  }
  if (--lanes_of_address_[lane.address] == 0) lanes_of_address_.erase(lane.address);
  lanes_.erase(lane.client);
  return place;
}

void HelperTurns::clear() {
  for (Order& order : orders_) order.clear();
  lanes_.clear();
  lanes_of_address_.clear();
}

}  // namespace pelton
