// One consumer of a phase. It reads its share of the partitions, and checks them against the acknowledged records.
#pragma once

#include <string>
#include <vector>

#include "pelton/consumer.h"
#include "tools/cli/perf/phase.h"

namespace pelton::cli::perf {

class Reader {
 public:
  Reader(client::Consumer consumer, const Load& load, const std::string& topic, int64_t index);

  // Connects to the leaders without fetching.
  Error prepare() { return consumer_.end_offsets(partitions_).error(); }
  // Reads the records while they are produced, and measures the latency from their scheduled times.
  Error follow(const Phase& phase, const Ledger& ledger);
  // Reads all stored records once, and then repeatedly until the phase ends.
  Error replay(const Phase& phase, const Ledger& ledger);

  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  Error read_pass(const Phase& phase, const Ledger& ledger, Time deadline);
  void count(const client::ConsumerRecords& records, Time measured_from, Time now);
  [[nodiscard]] bool at_end(const Ledger& ledger) const;
  [[nodiscard]] Error verify(const Ledger& ledger) const;

  Counts counts_;
  const Load& load_;
  client::Consumer consumer_;
  client::Consumer::Partitions partitions_;
  std::vector<Tally> tallies_;
  bool following_ = false;
};

}  // namespace pelton::cli::perf
