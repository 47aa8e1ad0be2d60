#include "bench/load/client/session_consumer.h"

#include <vector>

#include "bench/load/client/broker_errors.h"
#include "proto/messages/error_code.h"

namespace pelton::bench {

constexpr int32_t kFinalEpoch = -1;

SessionConsumer::SessionConsumer(const Endpoint& endpoint, const Topic& topic, FetchLimits limits, int32_t others)
    : client_(endpoint), topic_(topic), limits_(limits), others_(others) {}

void SessionConsumer::send() {
  proto::FetchRequest request;
  request.max_wait_ms = limits_.max_wait_ms;
  request.min_bytes = limits_.min_bytes;
  request.session_id = session_;
  request.session_epoch = epoch_;
  // Partition 0 is the one that is read.
  int32_t named = epoch_ == 0 ? others_ + 1 : offset_ != told_offset_ ? 1 : 0;
  std::vector<proto::FetchRequest::FetchPartition> partitions(static_cast<size_t>(named));
  for (int32_t i = 0; i < named; ++i) {
    auto& partition = partitions[static_cast<size_t>(i)];
    partition.partition = i;
    partition.fetch_offset = i == 0 ? offset_ : 0;
    partition.partition_max_bytes = limits_.max_bytes;
  }
  told_offset_ = offset_;
  proto::FetchRequest::FetchTopic topic;
  topic.topic = topic_.name;
  topic.topic_id = topic_.id;
  topic.partitions = partitions;
  if (named > 0) request.topics = {&topic, 1};
  std::vector<uint8_t> frame = client_.encode(request);
  request_bytes_ = frame.size();
  client_.send_frame(frame);
}

size_t SessionConsumer::receive() {
  auto response = client_.receive<proto::FetchResponse>();
  auto error = static_cast<proto::ErrorCode>(response.error_code);
  if (error == proto::ErrorCode::kFetchSessionIdNotFound) {  // another has its place
    session_ = epoch_ = 0;
    return 0;
  }
  require_no_error("Fetch", response.error_code);
  session_ = response.session_id;
  if (session_ != 0) ++epoch_;
  size_t bytes = 0;
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) {
      require_no_error("Fetch of a partition", partition.error_code);
      if (partition.partition_index != 0) continue;
      high_watermark_ = partition.high_watermark;
      Bytes records = partition.records.bytes;
      offset_ = offset_after(records, offset_);
      bytes += records.size();
    }
  }
  return bytes;
}

void SessionConsumer::end_session() {
  if (session_ == 0) return;
  proto::FetchRequest request;
  request.session_id = session_;
  request.session_epoch = kFinalEpoch;
  client_.call<proto::FetchResponse>(request);
  session_ = epoch_ = 0;
}

}  // namespace pelton::bench
