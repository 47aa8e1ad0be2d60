// ActiveProducers is the broker's view of the producers that a log knows. No method does I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "storage/log/core/log.h"

namespace pelton {
class WorkStep;
}

namespace pelton::storage {

class ProducerMap;  // producer_map.h

class ActiveProducers {
 public:
  explicit ActiveProducers(Log::Parts& log) : log_(log) {}

  [[nodiscard]] size_t count() const;
  // A copy of the result is cheap, and keeps the current state.
  [[nodiscard]] const ProducerMap& map() const;
  // Returns the producers that have an open transaction. It visits no producer if there is none.
  [[nodiscard]] std::vector<ActiveProducer> in_transaction() const;
  [[nodiscard]] std::optional<ActiveProducer> find(int64_t producer_id) const;
  [[nodiscard]] TransactionStanding transaction_standing(int64_t producer_id, int16_t epoch) const;

  // Drops the state of producers that have been idle for producer.id.expiration.ms. `cursor` starts at -1. It returns
  // false if the step must yield, and is then called again with the same cursor.
  bool expire(int64_t now_ms, int64_t& cursor, WorkStep& step);
  // See ProducerTable::evict(). The times are those of the monotonic clock.
  int64_t evict(int64_t cutoff_ms, size_t& quota);
  // While the partition can commit nothing, its clients are still retrying, so that time makes no producer idle.
  void pause(bool paused);
  // Notes the current end and time for idle_offset(). Every checkpoint round calls it.
  void sample_idle_offset();
  // Returns an offset below which no batch was written in the last five minutes of the broker's activity, or 0.
  [[nodiscard]] int64_t idle_offset() const;

 private:
  Log::Parts& log_;
};

}  // namespace pelton::storage
