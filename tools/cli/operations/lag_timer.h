// Finds how far groups lag in time, by fetching the oldest record that each has not read. Any thread may use it.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "pelton/admin.h"
#include "tools/cli/connection/clients.h"
#include "tools/cli/rules/group_lag.h"

namespace pelton::cli {

class LagTimer {
 public:
  // A call fetches records for at most `patience`. It serves the groups in their order, so that the limit leaves
  // complete groups, and not a part of each.
  LagTimer(Clients clients, std::chrono::milliseconds patience);

  // Sets the ages and expiries of groups whose lag has been read. The result says why some of them remain unknown.
  Error read(client::Admin& admin, std::span<GroupProgress> groups);

 private:
  using Clock = std::chrono::steady_clock;
  // The offsets of one partition whose timestamps are missing.
  struct Lookups {
    std::set<int64_t> open;
    std::deque<int64_t> queue;  // It has the order of the groups. Its first offset is being fetched.
    int64_t end = 0;
  };
  using Wanted = std::map<client::TopicPartition, Lookups>;
  struct Found {
    // It is empty if only transaction markers follow the offset, and holds the error if the fetch has failed.
    Expected<std::optional<int64_t>> timestamp;
    Clock::time_point valid_until;
  };

  Error fetch(Wanted wanted);
  Error await_batches(Wanted& wanted, Clock::time_point deadline);
  // Stores the result for each open offset that the batches cover. Returns the offset to fetch next, if any.
  std::optional<int64_t> settle(Lookups& lookups, const FetchedBatches& batches);

  Clients clients_;
  const std::chrono::milliseconds patience_;
  std::mutex mutex_;
  std::optional<BatchFetcher> fetcher_;
  // A fetch can reach the disk or the object store, so its result is kept for a while.
  std::map<std::pair<client::TopicPartition, int64_t>, Found> found_;
};

}  // namespace pelton::cli
