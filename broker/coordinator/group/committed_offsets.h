// CommittedOffsets shows an OffsetStore without the changes whose records are not committed yet.
//
// The group coordinator owns it, on its shard. The store outlives it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "broker/coordinator/group/offset_store.h"
#include "broker/coordinator/runtime/undo_log.h"

namespace pelton::broker::group {

class CommittedOffsets {
 public:
  // Commits are rejected while this many changes are uncommitted.
  static constexpr size_t kMaxChanges = 100'000;

  explicit CommittedOffsets(const OffsetStore& store) : store_(store) {}

  // Call it before the store applies the record at `position`.
  void before_change(std::string_view group, std::string_view topic, int32_t partition, int64_t position);
  void commit(int64_t end) { undo_.commit(end); }
  [[nodiscard]] bool full() const { return undo_.size() >= kMaxChanges; }

  [[nodiscard]] const CommittedOffset* find(std::string_view group, std::string_view topic, int32_t partition) const;
  // Returns null, or the group's offsets. They are in `copy` if the group has uncommitted changes.
  const TopicOffsets* find(std::string_view group, TopicOffsets& copy) const;
  // Returns whether a transaction has an offset for the partition, or its end is not committed here yet.
  [[nodiscard]] bool is_unstable(std::string_view group, std::string_view topic, int32_t partition) const;
  // Returns the position of the group's last uncommitted change, or -1.
  [[nodiscard]] int64_t last_position(std::string_view group) const;

 private:
  using Key = std::tuple<std::string, std::string, int32_t>;
  using KeyView = std::tuple<std::string_view, std::string_view, int32_t>;
  struct Before {
    std::optional<CommittedOffset> offset;
    bool had_pending = false;
  };

  // Returns the entries of undo_ that belong to the group.
  [[nodiscard]] auto changes_of(std::string_view group) const;

  const OffsetStore& store_;
  coordinator::UndoLog<Key, Before> undo_;
};

}  // namespace pelton::broker::group
