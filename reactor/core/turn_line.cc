#include "reactor/core/turn_line.h"

#include <algorithm>

namespace pelton {

TurnLine::TurnLine(Loop& loop, size_t each_turn)
    : loop_(loop), each_turn_(each_turn), left_(each_turn), next_turn_(Completion::bind<&TurnLine::serve_line>(this)) {}

void TurnLine::note_turn() {
  uint64_t turn = loop_.counters().turns;
  if (turn == turn_) return;
  turn_ = turn;
  left_ = each_turn_;
  line_served_ = line_.empty();
}

size_t TurnLine::left() {
  note_turn();
  return line_served_ ? left_ : 0;
}

void TurnLine::take(size_t amount) {
  note_turn();
  left_ -= std::min(left_, amount);
}

void TurnLine::wait(TurnPlace& place) {
  line_.push_back(place);
  ++waiting_;
  if (!next_turn_.pending()) loop_.post(next_turn_);
}

void TurnLine::leave(TurnPlace& place) {
  if (!place.is_linked()) return;
  place.unlink();
  --waiting_;
}

void TurnLine::serve_line(int32_t) {
  note_turn();
  line_served_ = true;
  // Who wants more after its share stands behind those that are here now, and is not served twice.
  for (size_t here = waiting_; here > 0 && left_ > 0 && !line_.empty(); --here) {
    TurnPlace& next = line_.front();
    leave(next);
    next.go(next.owner);
  }
  if (!line_.empty() && !next_turn_.pending()) loop_.post(next_turn_);
}

}  // namespace pelton
