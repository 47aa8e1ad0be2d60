// LargeAnswers: the line for making answers that are many times their requests. One is made at a time on a shard, and
// the next begins only when the budget of requests has room for 144 MiB, or when no other is left:
// a client that asks for many, or many that ask for one, wait instead of taking memory that nobody has counted yet.
// Who has gone when its turn comes gets none, and who does not read one while others wait for its memory is closed.
//
// Owner shard: one. Lifetime: outlives the requests.
// Invariant: who waits, waits for a large answer that is being made or sent; its end looks at the line again.
//
// The queue takes most listings and descriptions above 1 MiB (64 KiB while the request budget is exhausted),
// DescribeConfigs above 2,000 keys and CreateTopics above 500 topics.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/core/request/request.h"
#include "broker/core/request/request_memory.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/loop.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

struct LargeAnswerTag;

// Returns the factor by which a large response may exceed the sizes in answer_limit.h, so that it can use the
// request memory that was free when it began. The factor is 1 until then. A small memory limit makes it less than 1.
double response_scale(const Request& request);

// One of them, or what may become one: state of its request (make_state). To be made by the handler before it returns:
// until the request is answered no other of its connection is begun.
class LargeAnswer : public ListHook<LargeAnswerTag> {
 public:
  explicit LargeAnswer(Request& request);
  ~LargeAnswer();
  LargeAnswer(const LargeAnswer&) = delete;
  LargeAnswer& operator=(const LargeAnswer&) = delete;

  // Runs `next` on the home shard in a later turn, when the answer may be made. Once, by whoever holds the request.
  void begin(Request::Continue next);

  // What it may take beside others without begin(); less when there is no memory.
  size_t small_bytes() const { return small_bytes_; }
  double scale() const { return scale_; }  // See response_scale().

  // --- for one that grows as it is made, on whatever shard that is ---
  // Whether with so many bytes more it is a large one and has to begin() first.
  bool must_begin(size_t bytes) const { return !begun_ && bytes_ + bytes > small_bytes_; }
  // Whether so many more may be copied and encoded.
  bool has_room(size_t bytes) const;
  void grow(size_t bytes) { bytes_ += bytes; }

 private:
  friend class LargeAnswers;
  // Nothing is made for a connection that is closed: the broker may be about to stop.
  static void on_end_wait(void* self);
  static void stand_in_line(BrokerShard& home, Request& request);

  Request& request_;
  Request::Continue next_ = nullptr;
  void* handlers_state_ = nullptr;  // on the way to the line, which has the request's own place for it
  size_t small_bytes_;
  double scale_ = 1;
  size_t bytes_ = 0;
  bool begun_ = false;
  // Home alone: what its connection had sent when the line last looked; nullopt: the answer was not there yet.
  std::optional<uint64_t> sent_bytes_;
};

class LargeAnswers {
 public:
  LargeAnswers(Loop& loop, const RequestMemory& memory)
      : loop_(loop),
        memory_(memory),
        account_(SIZE_MAX),
        look_(TurnEnd::bind<&LargeAnswers::look>(this, kPhaseSpare)),
        patience_(Timer::bind<&LargeAnswers::on_patience_end>(this)) {}
  void draw_from(SharedBudget& budget) { account_.draw_from(budget); }

  // For Connection: one that holds up its other requests is answered, and charged.
  void on_answered(const Request& request);

 private:
  friend class LargeAnswer;
  friend double response_scale(const Request& request);
  using Line = IntrusiveList<LargeAnswer, LargeAnswerTag>;

  void wait(LargeAnswer& answer);
  void on_gone();
  bool has_memory(size_t freed = 0) const;  // `freed` bytes are about to be released.
  bool has_room() const;
  void look();  // whether the first in line may begin
  void on_patience_end();
  LargeAnswer* find_unread();

  Loop& loop_;
  const RequestMemory& memory_;
  BudgetAccount account_;  // It reserves the largest possible size of a response while that is being built.
  Line waiting_;
  Line begun_;                       // and not gone: being made or sent
  const Request* making_ = nullptr;  // the last of those, until it is answered
  TurnEnd look_;
  Timer patience_;  // runs while somebody waits
};

}  // namespace pelton::broker
