// DeliveryWindow is the state machine of one share partition: which offsets are available, locked or finished.
//
// It is pure: the caller supplies batch headers and times, and stores the changes. Its SharePartition owns it.
//
// Invariants: the ranges cover [start offset, end offset) without gaps or overlaps, and the first range is not
// finished. Offsets from the end offset on have not been delivered. A change is never rolled back, so the stored
// state is always an earlier state of the window.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "broker/core/shard/share_state_channel.h"
#include "broker/data/share/share_counters.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::share {

// It identifies a member within this process, and is never 0.
using LockOwner = uint64_t;

struct DeliveryRules {
  int32_t delivery_count_limit = 5;
  int32_t max_record_locks = 2'000;
  bool allow_renew = true;
  bool dead_letters = false;  // Rejected and exhausted records pass through kArchiving.
};

struct LogBatch {
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  bool aborted = false;
};

struct AcquireRequest {
  LockOwner owner = 0;
  int64_t max_records = 0;
  int32_t batch_size = 0;     // A new range of this size ends at the next batch boundary.
  bool record_limit = false;  // Without it, the last batch is acquired whole, even beyond max_records.
  uint64_t expires_ns = 0;
};

struct AcquiredRange {
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  int16_t delivery_count = 0;

  friend bool operator==(const AcquiredRange&, const AcquiredRange&) = default;
};

enum class AcknowledgeType : int8_t { kGap = 0, kAccept = 1, kRelease = 2, kReject = 3, kRenew = 4 };

struct Acknowledgement {
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  std::span<const int8_t> types;  // It has one AcknowledgeType for all offsets, or one for each.
};

// Returns whether the ranges ascend without overlap, and have the right number of known types.
bool is_well_formed(std::span<const Acknowledgement> acknowledgements, bool may_renew);

class DeliveryWindow {
 public:
  // One acquisition takes at most this many offsets, even of a single batch. That bounds the number of ranges.
  static constexpr int64_t kMaxAcquired = 16'384;
  static constexpr uint64_t kNever = UINT64_MAX;

  struct Archiving {
    StateBatch range;
    bool rejected = false;  // Otherwise the records have reached the delivery limit.
  };

  // Offsets that are missing between the stored batches have not been delivered.
  DeliveryWindow(int64_t start_offset, std::vector<StateBatch> stored, const DeliveryRules& rules,
                 ShareCounters& counters);

  void set_rules(const DeliveryRules& rules) { rules_ = rules; }
  [[nodiscard]] int64_t start_offset() const { return start_; }
  [[nodiscard]] int64_t end_offset() const { return end_; }
  [[nodiscard]] size_t range_count() const { return ranges_.size(); }
  [[nodiscard]] bool has_locks() const;

  // Returns the lowest offset that can be acquired, or nullopt if the window is full.
  std::optional<int64_t> next_offset();
  // Returns the last offset that an acquisition of this size needs. next_offset() must have a value.
  int64_t last_wanted(int64_t max_records);
  // `batches` must be consecutive batches of the log, from the first that ends at or after next_offset(). Aborted
  // batches and offsets between batches are archived. Appends the locked ranges, and returns their number of offsets.
  int64_t acquire(std::span<const LogBatch> batches, const AcquireRequest& request, std::vector<AcquiredRange>& out);
  // Takes back an acquisition whose response was not sent. It does not count as a delivery.
  void undo(LockOwner owner, const AcquiredRange& range);

  // Applies all of the well-formed acknowledgements, or none. Offsets below the start offset are ignored.
  proto::ErrorCode acknowledge(LockOwner owner, std::span<const Acknowledgement> acknowledgements,
                               uint64_t renewed_until_ns);
  void release_all(LockOwner owner);
  void expire(uint64_t now_ns);
  // No lock expires before this time.
  [[nodiscard]] uint64_t next_expiry_ns() const { return next_expiry_ns_; }
  // Archives the records that the log no longer has.
  void skip_to(int64_t log_start_offset);

  // It rises with every change that has to be stored, and starts at 0.
  [[nodiscard]] uint64_t version() const { return version_; }
  // Returns the start offset, the number of finished records above it, and the ranges that changed after `version`.
  [[nodiscard]] ShareState changes_after(uint64_t version) const;
  // Returns up to `max_ranges` ranges that were already archiving at `version`.
  [[nodiscard]] std::vector<Archiving> archiving(uint64_t version, size_t max_ranges) const;
  void finish_archiving(int64_t first_offset, int64_t last_offset);

 private:
  struct Range {
    int64_t last = 0;
    DeliveryState state = DeliveryState::kAvailable;
    bool rejected = false;
    int16_t count = 0;
    LockOwner owner = 0;
    uint64_t expires_ns = 0;
    // These describe the range in which the records were first acquired. Late deliveries take a fraction of it.
    int64_t origin = 0;
    int64_t origin_size = 0;
    uint64_t version = 0;
  };
  using Ranges = std::map<int64_t, Range>;  // The key is the first offset.
  struct Acquisition;

  [[nodiscard]] Ranges::const_iterator find(int64_t offset) const;
  Ranges::iterator split(int64_t offset);
  static bool can_merge(const Range& left, const Range& right);
  // Calls change(range, size) for the ranges within these offsets, then merges ranges and advances the start offset.
  template <class Change>
  void update(int64_t first, int64_t last, Change change);
  void advance_start();
  void append(int64_t last, DeliveryState state, int16_t count);

  // These return whether the acquisition may continue.
  bool take_batch(int64_t first, int64_t last, Acquisition& acquisition);
  bool take_available(int64_t first, int64_t last, Acquisition& acquisition);
  bool take_new(int64_t last, Acquisition& acquisition);
  void archive_available(int64_t first, int64_t last);

  [[nodiscard]] proto::ErrorCode check(LockOwner owner, const Acknowledgement& acknowledgement) const;
  void apply(int64_t first, int64_t last, AcknowledgeType type, uint64_t renewed_until_ns);
  void set_state(Range& range, DeliveryState state);
  void release(Range& range, uint64_t size);
  void give_up(Range& range, bool rejected);

  DeliveryRules rules_;
  ShareCounters& counters_;
  Ranges ranges_;
  int64_t start_;
  int64_t end_;
  int64_t search_from_;  // No offset below it is available.
  uint64_t next_expiry_ns_ = kNever;
  uint64_t version_ = 0;
};

}  // namespace pelton::broker::share
