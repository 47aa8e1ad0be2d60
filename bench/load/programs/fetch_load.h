// A closed loop of Fetch, one request after the other, round partition 0 of a topic that holds data.
// Each response is received into one buffer, as real clients do. If every recv began at the same address, the alignment
// of the kernel's copy would depend on the server's packets, and some alignments are several times slower on AMD Zen 3.
// Owner: the calling thread, which blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "bench/load/client/partition_requests.h"
#include "bench/load/programs/generator.h"

namespace pelton::bench {

class FetchLoop {
 public:
  FetchLoop(Generator& generator, const Endpoint& endpoint, const std::string& topic, FetchLimits limits);
  // Sends so many requests and prints one JSON object.
  void run(int64_t requests);

 private:
  Bytes receive_frame();
  void take_records(const proto::FetchResponse& response);

  Generator& generator_;
  KafkaClient client_;
  Topic topic_;
  FetchLimits limits_;
  int64_t offset_ = 0;
  int64_t bytes_ = 0;
  std::vector<uint8_t> frame_;
};

}  // namespace pelton::bench
