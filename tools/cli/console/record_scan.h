// RecordScan finds one page of matching records in ranges of a topic's partitions, within a budget of records, bytes
// and time. It serves one request. A scan of the remaining ranges neither repeats nor omits a record.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pelton/consumer.h"
#include "tools/cli/base/command.h"

namespace pelton::cli::console {

class RecordScan {
 public:
  enum class Order { kOldestFirst, kNewestFirst };
  // Returns the encoded record if it matches.
  using Select = std::function<std::optional<std::string>(const client::ConsumerRecord&)>;

  RecordScan(client::Consumer& consumer, std::string topic, Order order, size_t limit, Select select)
      : consumer_(consumer),
        topic_(std::move(topic)),
        backward_(order == Order::kNewestFirst),
        limit_(limit),
        select_(std::move(select)) {}

  // The range excludes `high`.
  void add_range(int32_t partition, int64_t low, int64_t high);
  // Returns the page. It keeps the order of each partition, and merges the partitions by timestamp.
  Expected<std::vector<std::string>> run(const std::atomic<bool>& abandoned);

  // Returns the next scan's `high` (newest first) or `low` for each partition that has records left.
  client::Consumer::Offsets remaining() const;
  int64_t scanned() const { return records_; }
  // Returns whether the budget ended the scan.
  bool limited() const { return limited_; }

 private:
  struct Match {
    int64_t offset;
    int64_t timestamp;
    std::string encoded;
  };
  struct Range {
    int64_t low = 0;  // The offsets from `low` to `high` have not been scanned.
    int64_t high = 0;
    int64_t window_start = 0;
    bool reading = false;
    std::deque<Match> window;   // These matches are in the order of their offsets.
    std::deque<Match> matches;  // These are in the order of the page.
    size_t shown = 0;           // This many of them are on the page.
  };

  Error start_windows(int64_t width);
  Error read_windows(const std::atomic<bool>& abandoned);
  void inspect(const client::ConsumerRecord& record);
  Error advance(int32_t partition, Range& range);
  // Returns the best page of the matches so far, and sets `shown`.
  std::vector<std::string> merge();

  client::Consumer& consumer_;
  std::string topic_;
  bool backward_;
  size_t limit_;
  Select select_;
  std::map<int32_t, Range> ranges_;
  size_t reading_ = 0;
  int64_t records_ = 0;
  size_t bytes_ = 0;
  std::chrono::steady_clock::time_point deadline_;
  bool limited_ = false;
};

}  // namespace pelton::cli::console
