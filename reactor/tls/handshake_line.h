// HandshakeLine: schedules the steps of one shard's TLS handshakes. A slow step is one that may use public-key
// cryptography. It runs on the worker pool, which takes two steps per shard at a time. It can be busy, so the shard
// computes one slow step per event loop iteration while many wait. Other steps, and those that the pool refuses, run on
// the shard at the end of an iteration, within a budget.
//
// Owner shard: one line for each shard. Lifetime: outlives its steps; use_helpers() before the loop runs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "reactor/workers/helper_threads.h"

namespace pelton {

struct HandshakeTag;
// What waits in the line. Not destroyed between wait() and then().
class HandshakeStep : public ListHook<HandshakeTag> {
 public:
  // On the shard's thread or a helper's: touches nothing but what belongs to the handshake.
  virtual void compute() = 0;
  // After it, on the shard.
  virtual void then() = 0;
  // On the shard, before it is computed. False: only then() is called, for nobody needs the handshake any more.
  virtual bool is_wanted() const { return true; }

 protected:
  ~HandshakeStep() = default;
};

class HandshakeLine {
 public:
  // One step may take longer; no other begins after that time.
  static constexpr uint64_t kShareNs = 200'000;
  // Slow steps that wait before the shard takes a part in them.
  static constexpr size_t kManySlow = 32;

  explicit HandshakeLine(Loop& loop)
      : loop_(loop),
        next_turn_(Completion::bind<&HandshakeLine::on_next_turn>(this)),
        turn_end_(TurnEnd::bind<&HandshakeLine::run>(this, kPhaseSpare)) {}

  void use_helpers(Shard& home, HelperThreads& helpers);
  void wait(HandshakeStep& step, bool slow);
  // Nothing of it is pending: it may be destroyed.
  bool idle() const;

 private:
  // A place at the helpers: one computes while the next is there already.
  struct Away {
    void work(HelperContext&) { step->compute(); }
    void done(Shard&) { line->on_return(*this); }
    HandshakeLine* line = nullptr;
    HandshakeStep* step = nullptr;
    HelperJob job = HelperJob::bind<&Away::work, &Away::done>(this);
  };

  void run();
  void on_next_turn(int32_t) { loop_.at_turn_end(turn_end_); }
  void wait_here(HandshakeStep& step);
  void carry_out(HandshakeStep& step);
  HandshakeStep& take_slow();
  void send_away();
  void on_return(Away& away);

  Loop& loop_;
  Completion next_turn_;
  TurnEnd turn_end_;
  IntrusiveList<HandshakeStep, HandshakeTag> here_;
  IntrusiveList<HandshakeStep, HandshakeTag> slow_;  // until there is a place for them
  size_t slow_count_ = 0;
  Shard* home_ = nullptr;
  HelperThreads* helpers_ = nullptr;
  std::array<Away, 2> away_;
};

}  // namespace pelton
