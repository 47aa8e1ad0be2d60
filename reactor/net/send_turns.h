// SendTurns: how much of files the sockets of a shard are handed in one turn of its loop, all together, and whose turn
// it is when they want more.
//
// The more stand in line, the less each gets, so that who comes last waits for a few turns only. Little is sent at
// once, whatever others want: consumers at the end of a log do not wait for those that catch up. A byte that has to be
// encrypted counts as several.
//
// Owner shard: one for each shard, on its thread. Lifetime: outlives the queues that use it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/core/turn_line.h"
#include "reactor/net/unsent_limit.h"

namespace pelton {

// How many times as long a byte takes as one that is handed over as it is. Less than bench/guest says, which counts
// instructions: a byte that is copied has fewer of them than its share of the time.
enum class SendCost : uint8_t { kPlain = 1, kKernelEncrypts = 2, kWeEncrypt = 4 };

class SendTurns {
 public:
  // Some milliseconds of sendfile to clients of this machine, which are the fastest.
  static constexpr size_t kTurnBytes = size_t{8} << 20;
  // Smaller shares would cost more calls than they spread.
  static constexpr size_t kLeastShare = size_t{128} << 10;
  static constexpr size_t kLittle = size_t{32} << 10;

  // While the shard also sends small responses, an iteration sends only this much. If its other work takes long twice
  // in a row, the budget grows with that time, or else consumers would fall behind the producers of a saturated shard.
  // One long iteration mostly means that the shard has lost its core, and a larger budget would prolong the next one.
  static constexpr size_t kSharedTurnBytes = size_t{256} << 10;
  static constexpr uint64_t kBytesPerOtherNs = 8;
  static constexpr uint64_t kSharedForNs = 100'000'000;

  // Small sends of a turn that are a system call each: the answers to a producer and to the consumer that waited.
  static constexpr size_t kSendsAtOnce = 2;

  explicit SendTurns(Loop& loop, size_t turn_bytes = kTurnBytes)
      : loop_(loop), line_(loop, turn_bytes), at_once_(loop, kSendsAtOnce) {}

  // What a socket that has `queued` bytes to send may be handed of files now, `most` at most; 0: it has to wait for its
  // turn. `most` is for plain bytes.
  size_t share(size_t most, uint64_t queued, SendCost cost);
  void take(size_t bytes, SendCost cost) { line_.take(bytes * static_cast<size_t>(cost)); }
  void note_small_response() { shared_until_ns_ = loop_.now_ns() + kSharedForNs; }
  // Reports the time that a socket has spent on a share of a large response.
  void note_bulk_time(uint64_t took_ns) { bulk_ns_ += took_ns; }
  void wait(TurnPlace& place) { line_.wait(place); }
  void leave(TurnPlace& place) { line_.leave(place); }
  // Counts a small send. False: it is one of a crowd, which the next poll hands to the kernel with one call.
  bool sends_at_once();
  // The other thing that its sockets share.
  UnlimitedPlaces& unlimited_places() { return unlimited_places_; }

 private:
  void set_budget();

  Loop& loop_;
  uint64_t shared_until_ns_ = 0;
  uint64_t budget_turn_ = UINT64_MAX;  // The last iteration that sent a part of a large response.
  uint64_t bulk_ns_ = 0;               // The time that it spent on that.
  uint64_t other_ns_ = 0;              // The iteration before it spent this time on other work.
  TurnLine line_;     // of plain bytes
  TurnLine at_once_;  // of sends; nobody stands in it
  UnlimitedPlaces unlimited_places_;
};

}  // namespace pelton
