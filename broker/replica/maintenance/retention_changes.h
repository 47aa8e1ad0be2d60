// RetentionChanges has a partition checked soon after the last change of its retention or log start.
//
// The delay leaves time to correct a mistyped value, and merges a series of changes into one check.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "reactor/base/uuid.h"
#include "reactor/core/loop.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class RetentionChanges {
 public:
  using Key = std::pair<Uuid, int32_t>;
  static constexpr uint64_t kDelayNs = 30'000'000'000;

  RetentionChanges(Loop& loop, std::function<void(Key)> check) : loop_(loop), check_(std::move(check)) {}

  void note(Key key) {
    uint64_t& due_ns = due_ns_[key];
    order_.erase({due_ns, key});
    due_ns = loop_.now_ns() + kDelayNs;
    order_.emplace(due_ns, key);
    if (!timer_.active()) loop_.timers().start(timer_, order_.begin()->first);
  }

 private:
  void on_due() {
    constexpr int kChecksPerStep = 256;
    for (int count = 0; count < kChecksPerStep && !order_.empty() && order_.begin()->first <= loop_.now_ns(); ++count) {
      const Key key = order_.extract(order_.begin()).value().second;
      due_ns_.erase(key);
      check_(key);
    }
    if (!order_.empty()) loop_.timers().start(timer_, order_.begin()->first);
  }

  Loop& loop_;
  std::function<void(Key)> check_;
  std::map<Key, uint64_t> due_ns_;
  std::set<std::pair<uint64_t, Key>> order_;
  Timer timer_ = Timer::bind<&RetentionChanges::on_due>(this);
};

}  // namespace pelton::broker
