// DeliveryWindow against a model with one entry per offset, under random operations, failed writes and reloads.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "broker/data/share/delivery_window.h"

namespace pelton::broker::share::delivery_model_test {
namespace {

using proto::ErrorCode;
using enum DeliveryState;

constexpr int64_t kOffsets = 600;
constexpr uint64_t kLockNs = 40;

struct Entry {
  [[nodiscard]] bool finished() const { return state == kAcknowledged || state == kArchived; }

  DeliveryState state = kAvailable;
  int16_t count = 0;
  LockOwner owner = 0;
  uint64_t expires_ns = 0;
};

class Model {
 public:
  explicit Model(uint64_t seed) : random_(seed) {
    rules_ = {.delivery_count_limit = 2 + pick(5), .max_record_locks = 5 + pick(60), .dead_letters = pick(2) == 0};
    for (int64_t first = 0; first < kOffsets;) {
      const int64_t last = std::min(first + pick(8), kOffsets - 1);
      log_.push_back({first, last, pick(10) == 0});
      first = last + 1;
    }
    reload();
  }

  void step() {
    ++now_ns_;
    const auto owner = static_cast<LockOwner>(pick(3)) + 1;
    const int choice = pick(100);
    if (choice < 30) return acquire(owner);
    if (choice < 70) return acknowledge(owner);
    if (choice < 84) return write();
    if (choice < 89) return expire();
    if (choice < 92) return close(owner);
    if (choice < 96) return finish_archiving();
    if (choice < 98) return compact();
    choice == 98 ? move_log_start() : reload();
  }

  void compare() {
    const ShareState state = window_->changes_after(0);
    ASSERT_EQ(state.start_offset, start());
    ASSERT_EQ(state.delivery_complete_count,
              std::count_if(entries_.begin() + start(), entries_.end(), std::mem_fn(&Entry::finished)));
    ASSERT_EQ(window_->has_locks(), std::ranges::count(entries_, kAcquired, &Entry::state) > 0);
    ASSERT_LE(window_->range_count(), static_cast<size_t>(window_->end_offset() - start()));
  }

  [[nodiscard]] const ShareCounters& counters() const { return counters_; }

 private:
  int pick(int below) { return static_cast<int>(random_() % static_cast<uint64_t>(below)); }
  Entry& at(int64_t offset) { return entries_[static_cast<size_t>(offset)]; }
  [[nodiscard]] int64_t start() const {
    return std::ranges::find_if_not(entries_, &Entry::finished) - entries_.begin();
  }
  [[nodiscard]] bool deliverable(int64_t offset) const {
    auto batch = std::ranges::lower_bound(log_, offset, {}, &LogBatch::last_offset);
    return batch != log_.end() && batch->first_offset <= offset && !batch->aborted;
  }
  void give_up(Entry& entry) const { entry = {rules_.dead_letters ? kArchiving : kArchived, entry.count}; }
  void release(Entry& entry) const {
    if (entry.count >= rules_.delivery_count_limit) return give_up(entry);
    entry = {kAvailable, entry.count};
  }

  // The window chooses how many records to lock. They must be the lowest available ones, within the limits.
  void acquire(LockOwner owner) {
    const AcquireRequest request{owner, 1 + pick(20), pick(10), pick(2) == 0, now_ns_ + kLockNs};
    std::vector<AcquiredRange> ranges;
    const int64_t end_before = window_->end_offset();
    const int64_t taken = window_->acquire(log_, request, ranges);
    ASSERT_LE(taken, request.max_records + (request.record_limit ? 0 : 7));
    for (const AcquiredRange& range : ranges) {
      for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
        ASSERT_EQ(at(offset).state, kAvailable) << offset;
        ASSERT_TRUE(deliverable(offset)) << offset;
        ASSERT_EQ(range.delivery_count, at(offset).count + 1) << offset;
        ASSERT_LE(range.delivery_count, rules_.delivery_count_limit);
        ASSERT_TRUE(taken == 1 || range.delivery_count < std::max(rules_.delivery_count_limit, 3));
        ASSERT_TRUE(offset < std::max(end_before, window_->start_offset() + rules_.max_record_locks + 7));
        at(offset) = {kAcquired, range.delivery_count, owner, request.expires_ns};
      }
    }
    const int64_t next = window_->next_offset().value_or(window_->end_offset());
    ASSERT_TRUE(ranges.empty() || next > ranges.back().last_offset);
    for (int64_t offset = 0; offset < next; ++offset) {
      if (at(offset).state != kAvailable) continue;
      ASSERT_FALSE(deliverable(offset)) << offset << " was skipped";
      at(offset).state = kArchived;
    }
    if (taken == 0 && next < kOffsets && deliverable(next)) {
      ASSERT_EQ(next, window_->end_offset());
      ASSERT_GE(next - start(), rules_.max_record_locks);
    }
    if (pick(10) > 0) return;
    for (const AcquiredRange& range : ranges) {
      window_->undo(owner, range);
      for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset)
        at(offset) = {kAvailable, static_cast<int16_t>(range.delivery_count - 1)};
    }
  }

  void acknowledge(LockOwner owner) {
    int64_t first = std::ranges::find(entries_, owner, &Entry::owner) - entries_.begin();
    first = std::clamp<int64_t>(first + (pick(3) == 0 ? pick(12) - 3 : 0), 0, kOffsets - 1);
    int64_t last = first;
    while (last + 1 < kOffsets && pick(at(last + 1).owner == owner ? 8 : 1) + (pick(20) == 0 ? 1 : 0) > 0) ++last;
    std::vector<int8_t> types(pick(2) == 0 ? 1 : static_cast<size_t>(last - first + 1));
    for (int8_t& type : types) type = static_cast<int8_t>(pick(3) == 0 ? 2 : pick(5));
    const int64_t from = std::max(first, start());
    bool held = true;
    for (int64_t offset = from; offset <= last; ++offset) held = held && at(offset).owner == owner;
    const ErrorCode error =
        window_->acknowledge(owner, std::array{Acknowledgement{first, last, types}}, now_ns_ + kLockNs);
    ASSERT_EQ(error == ErrorCode::kNone, held);
    for (int64_t offset = from; held && offset <= last; ++offset) {
      Entry& entry = at(offset);
      const auto type = static_cast<AcknowledgeType>(types[static_cast<size_t>(offset - first) % types.size()]);
      if (type == AcknowledgeType::kGap) entry = {kArchived, entry.count};
      if (type == AcknowledgeType::kAccept) entry = {kAcknowledged, entry.count};
      if (type == AcknowledgeType::kRelease) release(entry);
      if (type == AcknowledgeType::kReject) give_up(entry);
      if (type == AcknowledgeType::kRenew) entry.expires_ns = now_ns_ + kLockNs;
    }
  }

  void expire() {
    window_->expire(now_ns_);
    for (Entry& entry : entries_) {
      if (entry.state == kAcquired && entry.expires_ns <= now_ns_) release(entry);
    }
  }

  void close(LockOwner owner) {
    window_->release_all(owner);
    for (Entry& entry : entries_) {
      if (entry.owner == owner) release(entry);
    }
  }

  void finish_archiving() {
    for (const auto& [range, rejected] : window_->archiving(stored_version_, 3)) {
      window_->finish_archiving(range.first_offset, range.last_offset);
      for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
        ASSERT_EQ(at(offset).state, kArchiving);
        ASSERT_GE(stored_[static_cast<size_t>(offset)].state, kArchiving);
        at(offset).state = kArchived;
      }
    }
  }

  void compact() {
    auto batch = std::ranges::lower_bound(log_, start() + pick(30), {}, &LogBatch::last_offset);
    if (batch != log_.end()) log_.erase(batch);
  }

  void move_log_start() {
    const int64_t log_start = std::min(start() + pick(20), kOffsets);
    window_->skip_to(log_start);
    for (int64_t offset = 0; offset < log_start; ++offset) {
      if (at(offset).state <= kAcquired) at(offset) = {kArchived, at(offset).count};
    }
  }

  // A write is lost, takes effect although it fails, or succeeds. The merge is that of the share coordinator.
  void write() {
    const int outcome = pick(4);
    if (outcome == 0) return;
    const ShareState state = window_->changes_after(stored_version_);
    stored_start_ = state.start_offset;
    for (const StateBatch& batch : state.batches) {
      ASSERT_NE(batch.state, kAcquired);
      for (int64_t offset = batch.first_offset; offset <= batch.last_offset; ++offset) {
        Entry& stored = stored_[static_cast<size_t>(offset)];
        if (std::pair(batch.delivery_count, batch.state) > std::pair(stored.count, stored.state))
          stored = {batch.state, batch.delivery_count};
      }
    }
    if (outcome == 1) return;
    stored_version_ = window_->version();
    for (int64_t offset = stored_start_; offset < kOffsets; ++offset) {
      const Entry& stored = stored_[static_cast<size_t>(offset)];
      const bool locked = at(offset).state == kAcquired;
      ASSERT_EQ(stored.state, locked ? kAvailable : at(offset).state) << offset;
      ASSERT_EQ(stored.count, at(offset).count - (locked ? 1 : 0)) << offset;
    }
  }

  void reload() {
    entries_ = stored_;
    std::vector<StateBatch> batches;
    for (int64_t offset = 0; offset < kOffsets; ++offset) {
      const Entry entry = at(offset);
      if (offset < stored_start_) {
        at(offset).state = kArchived;
      } else if (entry.count > 0 || entry.state != kAvailable) {
        batches.push_back({offset, offset, entry.state, entry.count});
      }
    }
    window_.emplace(stored_start_, std::move(batches), rules_, counters_);
    stored_version_ = 0;
  }

  std::mt19937_64 random_;
  DeliveryRules rules_;
  ShareCounters counters_;
  std::vector<LogBatch> log_;
  std::optional<DeliveryWindow> window_;
  std::vector<Entry> entries_;
  std::vector<Entry> stored_ = std::vector<Entry>(kOffsets);
  int64_t stored_start_ = 0;
  uint64_t stored_version_ = 0;
  uint64_t now_ns_ = 0;
};

TEST(DeliveryModel, RangesBehaveLikeSingleOffsets) {
  uint64_t exhausted = 0;
  uint64_t expired = 0;
  for (uint64_t seed = 0; seed < 100; ++seed) {
    Model model(seed);
    for (int step = 0; step < 500; ++step) {
      ASSERT_NO_FATAL_FAILURE(model.step()) << "seed " << seed << ", step " << step;
      ASSERT_NO_FATAL_FAILURE(model.compare()) << "seed " << seed << ", step " << step;
    }
    exhausted += model.counters().records_archived;
    expired += model.counters().expired_locks;
  }
  EXPECT_GT(exhausted, 0U);
  EXPECT_GT(expired, 0U);
}

}  // namespace
}  // namespace pelton::broker::share::delivery_model_test
