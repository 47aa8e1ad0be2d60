// An open loop: batches leave at times that are set beforehand, whatever the broker does, each to the next partition in
// turn; a consumer waits at the end of every partition. What counts is from the time at which a batch was to be sent to
// the time at which its consumer has it, so that a stall counts for every batch that had to wait for its end. Without a
// rate it is a closed loop that finds out how many batches the broker passes on at the most.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "bench/load/client/partition_requests.h"
#include "bench/load/client/pipelined_connection.h"
#include "bench/load/programs/generator.h"

namespace pelton::bench {

struct OpenLoad {
  int64_t batches_per_s = 1000;  // 0: as many as go through
  int32_t partitions = 4;
  int32_t records = 1;  // of a batch
  size_t value_bytes = 1024;
  int64_t in_flight = 32;  // of a producer's connection; what is due beyond waits, and its time counts
  int64_t warm_up_s = 2;
  int64_t seconds = 10;
};

class OpenLoop : private PipelinedConnection::Reader {
 public:
  // The topic is there and empty.
  OpenLoop(Generator& generator, const Endpoint& endpoint, const Topic& topic, const OpenLoad& load);
  // Runs the load and prints one JSON object.
  void run();

 private:
  // A partition with its producer and its consumer.
  struct Lane {
    Lane(Io& io, const Endpoint& endpoint, Reader& reader, int32_t of_partition)
        : producer(io, endpoint, reader), consumer(io, endpoint, reader), partition(of_partition) {}
    PipelinedConnection producer, consumer;
    int32_t partition;
    std::vector<uint8_t> produce;
    int64_t due = 0, sent = 0, acknowledged = 0, consumed = 0;  // batches
  };

  void on_answer(PipelinedConnection& from, Bytes frame) override;
  uint64_t send_due();
  void send(Lane& lane);
  void ask(Lane& lane);
  void take_records(Lane& lane, Bytes frame);
  void end_connections();
  // When the n-th batch of a lane was to be sent.
  int64_t intended_ns(const Lane& lane, int64_t n) const;
  bool counts(int64_t at_ns) const { return at_ns >= window_begins_ns_ && at_ns < window_ends_ns_; }
  bool drained() const;
  void report() const;

  Generator& generator_;
  const Topic& topic_;
  const OpenLoad& load_;
  std::vector<std::unique_ptr<Lane>> lanes_;
  int64_t begin_ns_ = 0, window_begins_ns_ = 0, window_ends_ns_ = 0;
  int64_t due_ = 0;       // batches of all lanes
  int64_t in_window_ = 0; // batches that were consumed in the window
  enum class Clock : uint8_t { kBefore, kRunning, kStopped } clock_ = Clock::kBefore;
  LatencyHistogram latency_, late_;
};

}  // namespace pelton::bench
