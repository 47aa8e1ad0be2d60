// NameKey identifies a name of arbitrary bytes in a URL. It serves as a cursor and as the handle of a group.
//
// Group and member ids can have 32 KiB, which no request head holds. The key of a long name is therefore its prefix and
// a hash, and a search among the names with that prefix restores the name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace pelton::broker::status {

class NameKey {
 public:
  static constexpr size_t kMaxPrefixBytes = 256;

  explicit NameKey(std::string name) : name_(std::move(name)) {}
  static std::string encode(std::string_view name);
  static std::optional<NameKey> decode(std::string_view text);

  // Returns whether name() is only a prefix so far. A listing that continues after the prefix of a name that has been
  // deleted may repeat items, but it omits none.
  bool abbreviated() const { return hash_.has_value(); }
  const std::string& name() const { return name_; }

  // Advances the search through one sorted set of names. next(after) returns the first name above `after`, or no value.
  // Returns true when the search in this set has ended.
  template <class Next>
  bool search_step(const Next& next) {
    if (!abbreviated()) return true;
    const std::optional<std::string_view> candidate = next(searched_to_.empty() ? name_ : searched_to_);
    const bool ended = !candidate || !candidate->starts_with(name_) || adopt(*candidate);
    searched_to_ = ended ? std::string_view() : *candidate;
    return ended;
  }

 private:
  bool adopt(std::string_view candidate);

  std::string name_;
  std::optional<uint64_t> hash_;
  std::string searched_to_;
};

}  // namespace pelton::broker::status
