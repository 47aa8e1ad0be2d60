// HelperTurns: whose job the helper threads do next.
//
// What a job is expected to cost decides, and for whom it is. Each client has a clock that goes on by the cost of its
// jobs, so a cheap one goes before dear ones that were there first, and nobody waits for ever. The clients of one
// address share what one client gets: its clocks run faster by their number.
//
// Owner: the helpers, under their lock. Jobs of one client begin in the order in which they were added. They may be
// destroyed only after clear() or when they were taken.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <unordered_map>

#include "reactor/base/intrusive_list.h"

namespace pelton {

struct HelperTurn {
  // Jobs up to this cost do not wait for longer ones that are under way (HelperThreads).
  static constexpr uint64_t kShortNs = 20'000'000;
  static constexpr uint64_t kUnknownNs = 50'000'000;
  // The broker's own work, and what of it is short: that does not stand behind the other.
  static constexpr uint64_t kBroker = UINT64_MAX;
  static constexpr uint64_t kBrokerShort = UINT64_MAX - 1;

  uint64_t client = kBroker;  // a connection's id
  uint64_t address = 0;       // a number for where the client comes from
  uint64_t cost_ns = kUnknownNs;
  // If it is set, the worker adds the job's CPU time to it. It belongs to the job until the job has returned.
  uint64_t* cpu_ns = nullptr;
};

// A job's place. Embedded in the job.
struct HelperTag;
struct HelperPlace : ListHook<HelperTag> {
  bool is_short() const { return cost_ns <= HelperTurn::kShortNs; }
  uint64_t cost_ns = 0;
  uint64_t due = 0;     // on the clock of all
  uint64_t number = 0;  // of those that are due at the same time the first goes first
};

class HelperTurns {
 public:
  void add(HelperPlace& place, const HelperTurn& turn);
  // Takes the first in turn that may begin; nullptr: there is none.
  template <class MayBegin>
  HelperPlace* take(MayBegin&& may_begin) {
    Lane* of_short = first(kShort, may_begin);
    Lane* of_long = first(kLong, may_begin);
    Lane* next = of_short == nullptr || (of_long != nullptr && Earlier()(of_long, of_short)) ? of_long : of_short;
    if (next == nullptr) return nullptr;
    now_ = std::max(now_, next->places.front().due);
    return &take_from(*next);
  }
  // The same of short ones alone. It takes no time from the others, so the clock of all stands still.
  template <class MayBegin>
  HelperPlace* take_short(MayBegin&& may_begin) {
    Lane* next = first(kShort, may_begin);
    return next == nullptr ? nullptr : &take_from(*next);
  }
  void clear();

 private:
  // The jobs of one client that wait; there while there are any.
  struct Lane {
    uint64_t client = 0;
    uint64_t address = 0;
    IntrusiveList<HelperPlace, HelperTag> places;
    uint64_t last_due = 0;
  };
  struct Earlier {
    bool operator()(const Lane* a, const Lane* b) const {
      const HelperPlace &first = a->places.front(), &other = b->places.front();
      return first.due != other.due ? first.due < other.due : first.number < other.number;
    }
  };
  // Lanes by what their first job is, the next in turn first.
  enum Length : uint8_t { kShort, kLong };
  using Order = std::set<Lane*, Earlier>;

  template <class MayBegin>
  Lane* first(Length length, MayBegin& may_begin) const {
    for (Lane* lane : orders_[length])
      if (may_begin(lane->places.front())) return lane;
    return nullptr;
  }
  Order& order_of(const Lane& lane) { return orders_[lane.places.front().is_short() ? kShort : kLong]; }
  HelperPlace& take_from(Lane& lane);

  std::unordered_map<uint64_t, Lane> lanes_;
  std::unordered_map<uint64_t, size_t> lanes_of_address_;
  std::array<Order, 2> orders_;
  uint64_t number_ = 0;
  uint64_t now_ = 0;  // when the job that was taken last was due
};

}  // namespace pelton
