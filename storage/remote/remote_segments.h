// RemoteSegments is the index of one partition's remote segments.
//
// Segments overlap after leader changes, and unclean elections leave segments of other histories, so every lookup goes
// by leader epoch. Lookups see only segments in state kCopyFinished and take logarithmic time. A pointer is valid until
// the next change, so keep a copy of the segment across a wait.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <unordered_map>

#include "storage/remote/remote_segment.h"

namespace pelton::storage {

// The offsets from `begin` to `end`, which is exclusive, are read from `copy`. It is null after the last link.
struct RemoteLink {
  const RemoteSegment* copy = nullptr;
  int64_t begin = INT64_MAX;
  int64_t end = INT64_MAX;
};

struct ChainQuery {
  int64_t from = 0;
  int64_t last = INT64_MAX;  // The walk stops once it has passed this offset.
  bool whole_only = false;   // It also stops at a copy that ends in another history.
  int64_t durable_end = INT64_MAX;
};

struct ChainEnds {
  int64_t copied = 0;     // The walk has stopped here, so a leader uploads this offset next.
  int64_t deletable = 0;  // The links up to here end at or before `durable_end`.
};

class RemoteSegments {
 public:
  struct ByStartOffset {
    bool operator()(const RemoteSegment* left, const RemoteSegment* right) const {
      return left->start_offset != right->start_offset ? left->start_offset < right->start_offset
                                                       : left->id < right->id;
    }
  };
  using Ordered = std::set<const RemoteSegment*, ByStartOffset>;

  RemoteSegments() = default;
  RemoteSegments(RemoteSegments&&) = default;
  RemoteSegments& operator=(RemoteSegments&&) = default;

  // State kCopyStarted adds the segment. Of any other change only the id, state, broker id, event time and custom
  // metadata are used, and kDeleteFinished removes the segment. Returns false for a duplicate or an invalid transition.
  bool apply(const RemoteSegment& change);
  // Restores deleted_end() from a snapshot, which lacks the deleted segments.
  void raise_deleted_end(int64_t end) { deleted_end_ = std::max(deleted_end_, end); }

  // Returns the segment in any state, or null.
  [[nodiscard]] const RemoteSegment* find(Uuid id) const;
  // Defines the copy that counts, for readers, uploads, confirmations and retention. Returns the first link of the
  // history from the offset on, which begins later if there is a hole. A copy that ends in the history is preferred.
  [[nodiscard]] RemoteLink link_from(EpochHistory history, int64_t offset) const;
  // Follows the links up to the first hole, at the cost of one lookup for each.
  [[nodiscard]] ChainEnds follow(EpochHistory history, ChainQuery query) const;
  // These return the copy that holds the offset in that epoch or history, or null.
  [[nodiscard]] const RemoteSegment* find(int32_t epoch, int64_t offset) const;
  [[nodiscard]] const RemoteSegment* find(EpochHistory history, int64_t offset) const;
  // Returns the last offset of the history that a segment holds, or -1. There may be gaps before it.
  [[nodiscard]] int64_t highest_offset(EpochHistory history) const;

  [[nodiscard]] const Ordered& finished() const { return finished_; }
  // Returns the segments in the states kCopyStarted and kDeleteStarted.
  [[nodiscard]] const Ordered& unfinished() const { return unfinished_; }
  // The sum includes duplicates and other histories, so for retention it is only an upper bound.
  [[nodiscard]] uint64_t finished_bytes() const { return finished_bytes_; }
  // Returns the offset after the highest finished segment, of any history, whose deletion has ever started, or 0.
  [[nodiscard]] int64_t deleted_end() const { return deleted_end_; }
  [[nodiscard]] bool empty() const { return by_id_.empty(); }

 private:
  // The records of one epoch in one finished segment.
  struct RunKey {
    int32_t epoch = 0;
    int64_t last_offset = 0;
    int64_t segment_end = 0;  // Lookups prefer the shorter segment, because the longer may continue in another history.
    Uuid id;

    friend auto operator<=>(const RunKey&, const RunKey&) = default;
  };
  struct Run {
    int64_t first_offset = 0;
    const RemoteSegment* segment = nullptr;
  };

  void link(const RemoteSegment& segment);
  void unlink(const RemoteSegment& segment);
  // Returns a run of the epoch that holds the offset, or else the one that starts first after it, or null.
  [[nodiscard]] const Run* first_run(int32_t epoch, int64_t offset, EpochHistory preferred = {}) const;

  std::unordered_map<Uuid, RemoteSegment> by_id_;
  Ordered finished_;
  Ordered unfinished_;
  std::map<RunKey, Run> runs_;
  int64_t longest_run_ = 0;  // It bounds the search among runs that overlap.
  uint64_t finished_bytes_ = 0;
  int64_t deleted_end_ = 0;
};

}  // namespace pelton::storage
