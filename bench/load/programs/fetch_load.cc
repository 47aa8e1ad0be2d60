#include "bench/load/programs/fetch_load.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include "bench/load/client/topics.h"
#include "proto/records/batch.h"

namespace pelton::bench {
namespace {

constexpr uint32_t kMaxAnswer = 128 << 20;

// Where to go on when all batches are as large as the first; anywhere else a Fetch finds a batch as well.
int64_t offset_behind(Bytes records) {
  errno = 0;
  if (records.size() < proto::kBatchHeaderSize) fail("the topic is empty");
  proto::BatchView first(records);
  auto whole = std::max<int64_t>(static_cast<int64_t>(records.size() / first.size()), 1);
  return first.base_offset() + whole * (first.next_offset() - first.base_offset());
}

}  // namespace

FetchLoop::FetchLoop(Generator& generator, const Endpoint& endpoint, const std::string& topic, FetchLimits limits)
    : generator_(generator),
      client_(endpoint),
      topic_(find_topic(endpoint, topic)),
      limits_(limits) {}

void FetchLoop::run(int64_t requests) {
  LatencyHistogram latency;
  generator_.start_clock();
  for (int64_t i = 0; i < requests; ++i) {
    int64_t sent = monotonic_ns();
    send_fetch(client_, topic_, 0, offset_, limits_);
    take_records(client_.decode<proto::FetchResponse>(receive_frame()));
    latency.add_ns(monotonic_ns() - sent);
  }
  generator_.stop_clock();
  generator_.print_closed(requests, bytes_, latency);
}

Bytes FetchLoop::receive_frame() {
  Stream& stream = client_.stream();
  auto receive = [&](MutableBytes into) {
    errno = 0;
    if (!stream.receive_exact(into)) fail("the broker closed the connection");
  };
  std::array<uint8_t, proto::kFrameSizeBytes> prefix;
  receive(prefix);
  uint32_t size = load_be<uint32_t>(prefix.data());
  errno = 0;
  if (size < proto::kMinResponseBytes || size > kMaxAnswer) fail("an answer of a size that cannot be");
  if (frame_.size() < size) frame_.resize(size);
  MutableBytes frame = MutableBytes(frame_).first(size);
  receive(frame);
  return frame;
}

void FetchLoop::take_records(const proto::FetchResponse& response) {
  Bytes records = fetched_records(response);
  offset_ = offset_behind(records);
  bytes_ += static_cast<int64_t>(records.size());
  // Round again before a Fetch would have to wait at the end.
  if (offset_ >= response.responses[0].partitions[0].high_watermark) offset_ = 0;
}

}  // namespace pelton::bench
