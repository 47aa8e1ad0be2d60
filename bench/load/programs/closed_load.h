// A closed loop of Produce: every connection keeps a number of requests outstanding until it has its share of them.
// They go to the connection's own partition when there are enough.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "bench/load/client/partition_requests.h"
#include "bench/load/client/pipelined_connection.h"
#include "bench/load/programs/generator.h"

namespace pelton::bench {

struct ClosedLoad {
  int64_t requests = 1000;  // of all connections
  int64_t connections = 1;
  int64_t in_flight = 1;
  int32_t partitions = 1;
  std::vector<uint8_t> batch;
};

class ClosedLoop : private PipelinedConnection::Reader {
 public:
  ClosedLoop(Generator& generator, const Endpoint& endpoint, const Topic& topic, const ClosedLoad& load);
  // Runs the load and prints one JSON object.
  void run();

 private:
  struct Lane {
    Lane(Io& io, const Endpoint& endpoint, Reader& reader) : connection(io, endpoint, reader) {}
    PipelinedConnection connection;
    std::vector<uint8_t> produce;
    std::vector<int64_t> sent_ns;  // ring of the outstanding requests
    int64_t sent = 0, answered = 0;
  };

  void on_answer(PipelinedConnection& from, Bytes frame) override;
  void start(Lane& lane);
  Lane& lane_of(const PipelinedConnection& connection);

  Generator& generator_;
  const ClosedLoad& load_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  int64_t share_;
  int64_t open_lanes_;
  int64_t bytes_ = 0;
  LatencyHistogram latency_;
};

}  // namespace pelton::bench
