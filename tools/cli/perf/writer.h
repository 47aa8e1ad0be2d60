// One producer of a phase. It sends on a fixed schedule, or as fast as it can.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/perf/payloads.h"
#include "tools/cli/perf/phase.h"
#include "tools/cli/records/deliveries.h"

namespace pelton::cli::perf {

class Writer {
 public:
  Writer(client::Producer producer, const Load& load, std::string topic, int64_t index);

  Error prepare() { return producer_.partitions_for(topic_).error(); }
  // Returns after the last callback. `rate` is the records per second of all producers, or 0 for no limit.
  Error run(Phase& phase, int64_t rate);

  [[nodiscard]] const Counts& counts() const { return counts_; }
  [[nodiscard]] const std::vector<Tally>& tallies() const { return tallies_; }
  // Returns the times by which the thread woke up too late. They do not include backpressure from the broker.
  [[nodiscard]] const Latencies& wakeup_delays() const { return wakeup_delays_; }

 private:
  void sleep_until(const Phase& phase, Time due);
  void acknowledge(const Phase& phase, const client::RecordMetadata& metadata, uint64_t stamp);

  Counts counts_;  // The sender thread writes the counts and the tallies.
  std::vector<Tally> tallies_;
  const Load& load_;
  std::string topic_;
  int64_t index_;
  Payloads payloads_;
  Latencies wakeup_delays_;
  client::Producer producer_;
  Deliveries deliveries_{producer_};
};

}  // namespace pelton::cli::perf
