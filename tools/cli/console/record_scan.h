// RecordScan reads the windows that a RecordMerge needs for one page, within a budget of records, bytes and time. It
// serves one request.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "pelton/consumer.h"
#include "tools/cli/base/command.h"
#include "tools/cli/rules/record_merge.h"

namespace pelton::cli::console {

class RecordScan {
 public:
  // Returns the encoded record if it matches.
  using Select = std::function<std::optional<std::string>(const client::ConsumerRecord&)>;

  RecordScan(client::Consumer& consumer, std::string topic, Select select)
      : consumer_(consumer), topic_(std::move(topic)), select_(std::move(select)) {}

  // Reads until the page of `merge` is complete or the budget is spent.
  Expected<RecordMerge::Page> run(RecordMerge& merge, const std::atomic<bool>& abandoned);
  int64_t scanned() const { return records_; }

 private:
  bool spent() const;
  Error start(const RecordMerge::Windows& windows);
  Error read(RecordMerge::Windows& windows, const std::atomic<bool>& abandoned);
  void inspect(const client::ConsumerRecord& record, RecordMerge::Window& window);

  client::Consumer& consumer_;
  std::string topic_;
  Select select_;
  int64_t records_ = 0;
  size_t bytes_ = 0;
  std::chrono::steady_clock::time_point deadline_;
};

}  // namespace pelton::cli::console
