// UndoLog keeps the values that uncommitted records have replaced, so that a reader can see the committed state.
//
// A state machine owns it, on its shard. A position is the ReplayedRecord::offset of a written record, and the
// positions of each key are added in ascending order. The runtime's limits on uncommitted batches bound the size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <utility>

namespace pelton::broker::coordinator {

template <class Key, class Value>
class UndoLog {
 public:
  struct Change {
    int64_t position = 0;
    Value before;
  };
  // Each key has at least one change. The first change holds the committed value.
  using Changes = std::map<Key, std::list<Change>, std::less<>>;

  void add(Key key, int64_t position, Value before) {
    auto entry = changes_.try_emplace(std::move(key)).first;
    entry->second.push_back({position, std::move(before)});
    order_.push_back(entry);
  }
  // Forgets the changes before this position.
  void commit(int64_t end) {
    while (has_change_before(end)) forget_oldest();
  }
  // These two do the same for one change at a time.
  [[nodiscard]] bool has_change_before(int64_t end) const {
    return !order_.empty() && order_.front()->second.front().position < end;
  }
  void forget_oldest() {
    order_.front()->second.pop_front();
    if (order_.front()->second.empty()) changes_.erase(order_.front());
    order_.pop_front();
  }

  // Returns null if the key has no uncommitted change, which means that its current value is committed.
  [[nodiscard]] const Value* committed_value(const auto& key) const {
    auto found = changes_.find(key);
    return found == changes_.end() ? nullptr : &found->second.front().before;
  }
  // Returns -1 if the key has no uncommitted change.
  [[nodiscard]] int64_t last_position(const auto& key) const {
    auto found = changes_.find(key);
    return found == changes_.end() ? -1 : found->second.back().position;
  }
  [[nodiscard]] const Changes& changes() const { return changes_; }
  [[nodiscard]] size_t size() const { return order_.size(); }

 private:
  Changes changes_;
  std::deque<typename Changes::iterator> order_;  // It has one element for each change.
};

}  // namespace pelton::broker::coordinator
