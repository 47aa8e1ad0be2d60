// Receipts: the callback and the timestamp of each record of a batch.
//
// Two threads touch each receipt, so its size matters as much as the record's. Most callbacks capture at most two
// pointers or numbers. Their receipts omit the rest of DeliveryCallback's storage, which holds only zeros.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <utility>
#include <vector>

#include "client/producer/prefetch.h"
#include "pelton/delivery.h"

namespace pelton::client::detail::produce {

class Receipts {
 public:
  [[nodiscard]] size_t size() const { return entries_.size(); }
  [[nodiscard]] size_t allocated_bytes() const {
    return entries_.capacity() * sizeof(Entry) + large_.capacity() * sizeof(DeliveryCallback);
  }
  void reserve(size_t count) { entries_.reserve(count); }
  void clear() {
    entries_.clear();
    large_.clear();
  }

  void add(DeliveryCallback&& callback, int64_t timestamp) {
    static_assert(DeliveryCallback::kInlineBytes == 6 * sizeof(uint64_t));
    auto word = [&](size_t index) {
      uint64_t value = 0;
      std::memcpy(&value, callback.storage_.bytes + index * sizeof value, sizeof value);
      return value;
    };
    if (!callback) {
      entries_.emplace_back(nullptr, 0, 0, timestamp);
    } else if (callback.relocate_ == nullptr && (word(2) | word(3) | word(4) | word(5)) == 0) [[likely]] {
      entries_.emplace_back(std::exchange(callback.call_, nullptr), word(0), word(1), timestamp);
    } else {
      add_large(std::move(callback), timestamp);
    }
    prefetch_ahead(&entries_.back());
  }

  // Calls visit(DeliveryCallback&, int64_t timestamp) for each receipt in order, and then destroys the callbacks.
  template <class Visitor>
  void drain(const Visitor& visit) {
    auto large = large_.begin();
    for (const Entry& entry : entries_) {
      DeliveryCallback small;
      small.call_ = entry.call;
      std::memcpy(small.storage_.bytes, entry.captures.data(), sizeof entry.captures);
      visit(entry.call == nullptr && entry.captures[0] == kLarge ? *large++ : small, entry.timestamp);
    }
    clear();
  }

 private:
  using Call = decltype(DeliveryCallback::call_);
  // An entry without a function and with this first capture represents the next callback in `large_`.
  static constexpr uint64_t kLarge = 1;

  struct Entry {
    Entry(Call function, uint64_t first, uint64_t second, int64_t time)
        : call(function), timestamp(time), captures{first, second} {}
    Call call;
    int64_t timestamp;
    std::array<uint64_t, 2> captures;
  };

  [[gnu::noinline]] void add_large(DeliveryCallback&& callback, int64_t timestamp) {
    if (large_.capacity() == 0) large_.reserve(entries_.capacity());
    large_.push_back(std::move(callback));
    entries_.emplace_back(nullptr, kLarge, 0, timestamp);
    prefetch_ahead(&large_.back());
  }

  std::vector<Entry> entries_;
  std::vector<DeliveryCallback> large_;
};

}  // namespace pelton::client::detail::produce
