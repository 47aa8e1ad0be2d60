// A consumer of one partition in an incremental fetch session: after the first Fetch it names the partition only
// when its offset has moved, as clients do. One owner, one thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "bench/load/client/kafka_client.h"
#include "bench/load/client/partition_requests.h"

namespace pelton::bench {

class SessionConsumer {
 public:
  // `topic` has to outlive it. Reads partition `partition` from its beginning; `others`: as many partitions before it
  // are in the session too, read from their ends, which have to be empty.
  SessionConsumer(const Endpoint& endpoint, const Topic& topic, FetchLimits limits, int32_t others = 0);

  int fd() const { return client_.fd(); }
  void send();
  // Takes the answer; bytes of the records in it. Fails on an error, but for a session that is gone: a new one begins.
  size_t receive();
  // Gives the session back, as a consumer that closes does; nothing is outstanding.
  void end_session();

  // A broker that has no room for a session answers without one.
  bool in_session() const { return session_ != 0; }
  int64_t offset() const { return offset_; }
  // Goes on from there with the next Fetch.
  void seek(int64_t offset) { offset_ = offset; }
  int64_t high_watermark() const { return high_watermark_; }
  size_t request_bytes() const { return request_bytes_; }
  size_t answer_bytes() const { return client_.last_frame_bytes(); }

 private:
  KafkaClient client_;
  const Topic& topic_;
  FetchLimits limits_;
  int32_t others_;
  int32_t session_ = 0, epoch_ = 0;
  int64_t offset_ = 0, told_offset_ = -1, high_watermark_ = -1;
  size_t request_bytes_ = 0;
};

}  // namespace pelton::bench
