// RecordMerge decides which offsets of a topic's partitions to read for one page of records, and merges what was read.
//
// The order is that of a merge that always takes the partition whose next record has the earliest timestamp (the latest
// one for newest first), and the lowest partition among equals. A filter only removes records from that order. This
// equals sorting by rank, where a record's rank is the highest timestamp so far in its partition. Ranks never fall, so
// the last rank read is a bound for a partition's unread records, and a page ends before the lowest such bound.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace pelton::cli {

class RecordMerge {
 public:
  enum class Order : uint8_t { kOldestFirst, kNewestFirst };
  static constexpr int64_t kNoBound = INT64_MIN;

  // The offsets from `low` up to but excluding `high`. None of their records has a rank below `bound`.
  struct Range {
    int64_t low = 0;
    int64_t high = 0;
    int64_t bound = kNoBound;
  };
  struct Record {
    int64_t offset = 0;
    int64_t timestamp = 0;
    size_t bytes = 0;
    std::optional<std::string> encoded{};  // It is absent if the record does not match the filter.
  };
  // A request to read forward from `low`, until `high` or until there are `max_records`.
  struct Window {
    int64_t low = 0;
    int64_t high = 0;
    int64_t max_records = 0;
    std::vector<Record> records{};
    int64_t read_end = low;  // `records` has all the records before this offset.

    bool complete() const { return read_end >= high || std::ssize(records) >= max_records; }
  };
  using Windows = std::map<int32_t, Window>;
  struct Page {
    std::vector<std::string> items;
    std::map<int32_t, Range> remaining;  // A merge of these ranges neither repeats nor omits a record.
    std::vector<int32_t> unread;         // The page is short because these partitions were not read far enough.
  };

  RecordMerge(Order order, size_t limit) : backward_(order == Order::kNewestFirst), limit_(limit) {}

  void add_range(int32_t partition, Range range);
  // Returns the windows to read next, or none if the page is complete. They aim at no more than the given totals.
  Windows plan(int64_t records, size_t bytes);
  // Takes the windows of the last plan, which may be incomplete.
  void add(Windows windows);
  Page page() const;

 private:
  using Place = std::pair<int64_t, int32_t>;  // A rank and a partition.
  struct Match {
    int64_t offset;
    int64_t rank;
    std::string encoded;
  };
  struct Partition {
    Range unread;
    std::vector<Match> matches{};  // They are in the order of the page.
    int64_t last_width = 0;        // The last window had this many offsets and records.
    int64_t last_records = 0;
  };

  // Returns the places of the first matches, up to a page, in order.
  std::vector<Place> first_matches() const;
  // Returns the bounds of the partitions that may have an unread record for the page, in order.
  std::vector<Place> open_bounds() const;
  Window next_window(const Partition& partition, int64_t records) const;

  bool backward_;
  size_t limit_;
  std::map<int32_t, Partition> partitions_;
  int64_t window_records_ = 0;
  size_t records_ = 0;
  size_t bytes_ = 0;
};

}  // namespace pelton::cli
