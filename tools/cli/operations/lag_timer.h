// Finds how far groups lag in time, by fetching the oldest record that each has not read. Any thread may use it.
#pragma once

#include <chrono>
#include <cstdint>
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
  // A call fetches records for at most `patience`.
  LagTimer(Clients clients, std::chrono::milliseconds patience);

  // Sets the ages and expiries of groups whose lag has been read. The result says why some of them remain unknown.
  Error read(client::Admin& admin, std::span<GroupProgress> groups);

 private:
  using Clock = std::chrono::steady_clock;
  using Wanted = std::map<client::TopicPartition, std::set<int64_t>>;
  struct Found {
    // It is empty if only transaction markers follow the offset, and holds the error if the fetch has failed.
    Expected<std::optional<int64_t>> timestamp;
    Clock::time_point valid_until;
  };

  Error fetch(Wanted wanted, const PartitionNumbers& ends);
  // Settles the offsets that one poll reveals, and adds their partitions to `moved`.
  Error poll(Wanted& wanted, const PartitionNumbers& ends, client::Consumer::Partitions& moved);
  // Stores the result for the partition's wanted offsets up to `last`.
  void settle(Wanted& wanted, const client::TopicPartition& partition, int64_t last, const Found& found);

  Clients clients_;
  const std::chrono::milliseconds patience_;
  std::mutex mutex_;
  std::optional<client::Consumer> consumer_;
  // A fetch can reach the disk or the object store, so its result is kept for a while.
  std::map<std::pair<client::TopicPartition, int64_t>, Found> found_;
};

}  // namespace pelton::cli
