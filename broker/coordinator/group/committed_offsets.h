// CommittedOffsets shows an OffsetStore without the changes whose records are not committed yet.
//
// The group coordinator owns it, on its shard. The store outlives it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "broker/coordinator/group/offset_store.h"
#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/runtime/undo_log.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::group {

class CommittedOffsets {
 public:
  // Commits are rejected while this many changes are kept.
  static constexpr size_t kMaxChanges = 100'000;

  // An open snapshot shows the offsets that were committed when it was opened, so that a read can take several steps.
  // It must be closed before its owner leaves the shard. Unloading the coordinator closes it too.
  class Snapshot : public ListHook<Snapshot> {
   public:
    [[nodiscard]] bool is_open() const { return is_linked(); }
    void close();

   private:
    friend class CommittedOffsets;
    CommittedOffsets* offsets_ = nullptr;
    int64_t end_ = 0;
  };

  CommittedOffsets(const OffsetStore& store, coordinator::Environment& environment)
      : store_(store), environment_(environment) {}

  // Call it before the store applies the record at `position`.
  void before_change(std::string_view group, std::string_view topic, int32_t partition, int64_t position);
  void commit(int64_t end);
  [[nodiscard]] bool full() const { return undo_.size() >= kMaxChanges; }
  void open(Snapshot& snapshot);

  // Without a snapshot, these functions show what is committed now.
  [[nodiscard]] const CommittedOffset* find(std::string_view group, std::string_view topic, int32_t partition,
                                            const Snapshot* snapshot = nullptr) const;
  // Returns whether a transaction has an offset for the partition, or its end is not committed here yet.
  [[nodiscard]] bool is_unstable(std::string_view group, std::string_view topic, int32_t partition,
                                 const Snapshot* snapshot = nullptr) const;
  // Calls visit(topic, partition, offset) for the group's offsets in order, from `cursor` on, until `step` must yield.
  // Returns true at the end, and otherwise advances the cursor.
  template <class Visit>
  bool visit(std::string_view group, const Snapshot* snapshot, OffsetCursor& cursor, WorkStep& step, Visit visit) const;

  // Returns null, or the group's offsets. They are in `copy` if the group has uncommitted changes.
  const TopicOffsets* find(std::string_view group, TopicOffsets& copy) const;
  // Returns the position of the group's last uncommitted change, or -1.
  [[nodiscard]] int64_t last_position(std::string_view group) const;

 private:
  using Key = std::tuple<std::string, std::string, int32_t>;
  using KeyView = std::tuple<std::string_view, std::string_view, int32_t>;
  struct Before {
    std::optional<CommittedOffset> offset;
    bool had_pending = false;
  };
  using Undo = coordinator::UndoLog<Key, Before>;

  // Returns the entries of undo_ that belong to the group.
  [[nodiscard]] auto changes_of(std::string_view group) const;
  [[nodiscard]] int64_t end_of(const Snapshot* snapshot) const { return snapshot != nullptr ? snapshot->end_ : end_; }
  // Returns the value of a key without its changes from `end` on. The store's value is `current`.
  static const CommittedOffset* value_at(int64_t end, const std::list<Undo::Change>& changes,
                                         const CommittedOffset* current);
  // Forgets the committed changes that no snapshot needs.
  void trim();
  void trim_later();

  const OffsetStore& store_;
  coordinator::Environment& environment_;
  Undo undo_;
  int64_t end_ = 0;                              // The records before this position are committed.
  IntrusiveList<Snapshot, Snapshot> snapshots_;  // The oldest is first.
  DeferredWork trimming_ = DeferredWork::bind<&CommittedOffsets::trim>(this);
};

// It merges the store with the undo log, which also has the keys that were removed.
template <class Visit>
bool CommittedOffsets::visit(std::string_view group, const Snapshot* snapshot, OffsetCursor& cursor, WorkStep& step,
                             Visit visit) const {
  const int64_t end = end_of(snapshot);
  auto change = undo_.changes().lower_bound(KeyView(group, cursor.topic, cursor.partition));
  const auto has_change = [&] { return change != undo_.changes().end() && std::get<0>(change->first) == group; };
  const auto offer = [&](std::string_view topic, int32_t partition, const CommittedOffset* offset) {
    if (step.must_yield()) {
      cursor = {std::string(topic), partition};
      return false;
    }
    if (offset != nullptr) visit(topic, partition, *offset);
    return true;
  };
  const auto offer_removed = [&] {
    const auto& [key, changes] = *change++;
    return offer(std::get<1>(key), std::get<2>(key), value_at(end, changes, nullptr));
  };
  const auto offer_stored = [&](std::string_view topic, int32_t partition, const CommittedOffset& stored) {
    const KeyView key(group, topic, partition);
    while (has_change() && change->first < key) {
      if (!offer_removed()) return false;
    }
    if (!has_change() || change->first != key) return offer(topic, partition, &stored);
    return offer(topic, partition, value_at(end, (change++)->second, &stored));
  };
  if (!store_.visit_from(group, cursor, offer_stored)) return false;
  while (has_change()) {
    if (!offer_removed()) return false;
  }
  return true;
}

}  // namespace pelton::broker::group
