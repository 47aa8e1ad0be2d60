// RecordScan reads the windows that a RecordMerge needs for one page, within a budget of records, bytes and time. It
// serves one request. It fetches only what a window lacks, and keeps the batches, because the next windows of a
// partition are often in the same batch.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "pelton/consumer.h"
#include "tools/cli/base/command.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/rules/record_merge.h"

namespace pelton::cli::console {

class RecordScan {
 public:
  // Returns the encoded record if it matches.
  using Select = std::function<std::optional<std::string>(const client::ConsumerRecord&)>;

  RecordScan(BatchFetcher& fetcher, std::string topic, Select select)
      : fetcher_(fetcher), topic_(std::move(topic)), select_(std::move(select)) {}

  // Reads until the page of `merge` is complete or the budget is spent.
  Expected<RecordMerge::Page> run(RecordMerge& merge, const std::atomic<bool>& abandoned);
  int64_t scanned() const { return records_; }

 private:
  using Requests = BatchFetcher::Requests;
  // The size of a partition's last result, which predicts that of the next.
  struct Density {
    size_t bytes = 0;
    int64_t offsets = 1;
  };

  bool spent() const;
  Error read(RecordMerge::Windows& windows, const std::atomic<bool>& abandoned);
  // Fills the window from the kept batches, and adds a request if it is still incomplete.
  Error fill(int32_t partition, RecordMerge::Window& window, Requests& requests);
  void keep(const FetchedBatches& batches);
  Error inspect(const FetchedBatches& batches, RecordMerge::Window& window);

  BatchFetcher& fetcher_;
  std::string topic_;
  Select select_;
  std::map<std::pair<int32_t, int64_t>, FetchedBatches> kept_;  // The key is the partition and next_offset.
  std::map<int32_t, Density> densities_;
  int64_t records_ = 0;
  size_t inspected_bytes_ = 0;
  size_t fetched_bytes_ = 0;  // It excludes `free_bytes_`.
  size_t free_bytes_ = 0;
  size_t kept_bytes_ = 0;
  std::chrono::steady_clock::time_point deadline_;
};

}  // namespace pelton::cli::console
