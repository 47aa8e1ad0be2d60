// BatchFetcher looks up a few records of many partitions for pelton-cli. It fetches only what is requested, and nothing
// ahead. It runs on a ConsumerCore without a group, so it cannot commit the offsets that it visits.
//
// This header is not installed, and the shared library does not export the class.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "pelton/consumer.h"

namespace pelton::client::detail {

struct Chunk;

// Requests the batches of a partition that start with the one that contains `offset`.
struct BatchRequest {
  int64_t offset = 0;
  // The result has about this size, at most max.partition.fetch.bytes, and at least one batch.
  size_t bytes = 0;
};

// The result of a BatchRequest, as the broker sent it. It keeps the memory of the whole Fetch response alive.
struct FetchedBatches {
  TopicPartition partition;
  Error error;
  // The batches have all records from `first_offset` to before `next_offset`. At the end of a log, there may be none.
  int64_t first_offset = 0;
  int64_t next_offset = 0;
  size_t bytes = 0;
  std::shared_ptr<const Chunk> data;
};

class BatchFetcher {
 public:
  using Requests = std::map<TopicPartition, BatchRequest>;

  // Takes the properties of a consumer, and rejects group.id.
  static Expected<BatchFetcher> create(const Properties& properties, ConsumerOptions options);
  BatchFetcher(BatchFetcher&&) = default;
  BatchFetcher& operator=(BatchFetcher&&) = default;

  // A request replaces an earlier one for its partition. A deleted offset follows auto.offset.reset.
  [[nodiscard]] Error request(const Requests& requests);
  // Returns the results that have arrived, one for each request, or none after the timeout.
  Expected<std::vector<FetchedBatches>> take(std::chrono::milliseconds timeout);
  // Passes the records from `offset` on to `visit`, until that returns false. Batches can be read any number of times.
  [[nodiscard]] Error read(const FetchedBatches& batches, int64_t offset,
                           const std::function<bool(const ConsumerRecord&)>& visit);
  // Drops all requests, and the results that have not been taken.
  [[nodiscard]] Error clear();
  // The ends respect isolation.level.
  Expected<Consumer::Offsets> end_offsets(const Consumer::Partitions& partitions);

 private:
  explicit BatchFetcher(std::shared_ptr<ConsumerCore> core) : core_(std::move(core)) {}

  std::shared_ptr<ConsumerCore> core_;
};

}  // namespace pelton::client::detail
