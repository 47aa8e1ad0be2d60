// Small types and functions that consumer, share and streams groups use.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::modern {

// Texts from a request are shortened in the message, so that it fits into a protocol string.
struct Status {
  bool ok() const { return error == proto::ErrorCode::kNone; }

  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string message;
};

inline Status records_too_large() {
  return {proto::ErrorCode::kUnknownServerError,
          "The member's records exceed max.message.bytes of __consumer_offsets."};
}

inline Status out_of_group_memory() {
  return {proto::ErrorCode::kCoordinatorLoadInProgress, "The broker has reached pelton.groups.max.bytes."};
}

struct TextHash {
  using is_transparent = void;
  size_t operator()(std::string_view text) const { return std::hash<std::string_view>{}(text); }
};
template <class Value>
using TextMap = std::unordered_map<std::string, Value, TextHash, std::equal_to<>>;

// Returns true if the key has appeared or disappeared.
template <class Counts, class Key>
bool adjust_count(Counts& counts, const Key& key, bool add) {
  if (add) return ++counts[key] == 1;
  auto found = counts.find(key);
  if (--found->second > 0) return false;
  counts.erase(found);
  return true;
}

// Java's String.trim() removes all characters up to the space.
inline bool is_blank(std::optional<std::string_view> text) {
  return text && std::ranges::all_of(*text, [](char byte) { return static_cast<unsigned char>(byte) <= ' '; });
}

// A timestamp in the future, after the clock was set back, does not delay the assignment.
inline bool is_within_interval(int64_t timestamp_ms, int32_t interval_ms, int64_t now_ms) {
  return timestamp_ms > 0 && timestamp_ms <= now_ms && now_ms - timestamp_ms < interval_ms;
}

inline int32_t next_epoch(int32_t epoch) { return std::clamp(epoch, 0, std::numeric_limits<int32_t>::max() - 1) + 1; }

// The messages have mutable spans, but encoding only reads them.
inline std::span<int32_t> encodable(const std::vector<int32_t>& numbers) {
  return {const_cast<int32_t*>(numbers.data()), numbers.size()};
}

// The groups that use each topic, so that a change of a topic costs nothing for the other groups.
template <class Group>
class TopicIndex {
 public:
  void set(std::string_view topic, Group& group, bool uses_topic) {
    auto entry = groups_.try_emplace(std::string(topic)).first;
    if (uses_topic) {
      entry->second.insert(&group);
      return;
    }
    entry->second.erase(&group);
    if (entry->second.empty()) groups_.erase(entry);
  }
  void clear() { groups_.clear(); }

  // Calls visit(Group&) for each changed or removed topic of each group.
  template <class Visit>
  void for_each_affected(const TopicChanges& changes, Visit visit) const {
    for (const auto* topics : {&changes.changed, &changes.removed}) {
      for (const TopicInfo* topic : *topics) {
        auto found = groups_.find(topic->name);
        if (found == groups_.end()) continue;
        for (Group* group : found->second) visit(*group);
      }
    }
  }

 private:
  TextMap<std::unordered_set<Group*>> groups_;
};

}  // namespace pelton::broker::modern
