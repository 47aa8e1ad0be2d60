// TurnLine: something of which a turn of the loop has only so much, and the line of those that want more.
//
// Who gets nothing any more stands in line and goes before the others in the next turn. The loop does not sleep while
// anybody stands there.
//
// Owner shard: one. Lifetime: outlives the places that stand in it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"

namespace pelton {

// A place in the line. `go` runs when it is this one's turn; it has left the line then.
struct TurnPlaceTag;
struct TurnPlace : ListHook<TurnPlaceTag> {
  using Go = void (*)(void* owner);
  TurnPlace(void* its_owner, Go how) : owner(its_owner), go(how) {}
  void* owner;
  Go go;
};

class TurnLine {
 public:
  TurnLine(Loop& loop, size_t each_turn);
  ~TurnLine() { loop_.take_back(next_turn_); }
  TurnLine(const TurnLine&) = delete;
  TurnLine& operator=(const TurnLine&) = delete;

  // Of this turn, for who asks now: nothing before those in line have had theirs.
  size_t left();
  // May be more than is left; the next turn has all again.
  void take(size_t amount);
  void wait(TurnPlace& place);
  // Whether it stands there or not.
  void leave(TurnPlace& place);

  Loop& loop() const { return loop_; }
  size_t each_turn() const { return each_turn_; }
  size_t waiting() const { return waiting_; }

 private:
  void note_turn();
  void serve_line(int32_t);

  Loop& loop_;
  size_t each_turn_;
  size_t left_;
  uint64_t turn_ = 0;        // of the loop
  bool line_served_ = true;  // in this turn: what is left is for whoever comes
  IntrusiveList<TurnPlace, TurnPlaceTag> line_;
  size_t waiting_ = 0;
  Completion next_turn_;
};

}  // namespace pelton
