#include "bench/load/client/share_consumer.h"

#include <fmt/core.h>

#include <span>
#include <string_view>
#include <utility>

#include "bench/load/client/broker_errors.h"
#include "proto/messages/share_acknowledge.h"
#include "proto/messages/share_group_heartbeat.h"
#include "proto/records/batch.h"

namespace pelton::bench {
namespace {

constexpr int32_t kShareMaxWaitMs = 500;
constexpr int32_t kShareMaxBytes = 50 << 20;
constexpr int32_t kShareMaxRecords = 500;

// The partitions of a ShareFetch or ShareAcknowledge request that accept some ranges. It points into itself.
template <class Partition, class Batch>
struct Acceptance {
  explicit Acceptance(std::span<const ShareConsumer::Range> ranges) {
    batches.reserve(ranges.size());
    for (const ShareConsumer::Range& range : ranges) {
      Batch& batch = batches.emplace_back(range.first_offset, range.last_offset, std::span(&accept, 1));
      if (partitions.empty() || partitions.back().partition_index != range.partition) {
        partitions.emplace_back(range.partition, std::span(&batch, 0));
      }
      std::span<Batch>& listed = partitions.back().acknowledgement_batches;
      listed = {listed.data(), listed.size() + 1};
    }
  }
  Acceptance(const Acceptance&) = delete;

  int8_t accept = 1;
  std::vector<Batch> batches;
  std::vector<Partition> partitions;
};

}  // namespace

ShareConsumer::ShareConsumer(const Endpoint& endpoint, std::string group, Topic topic, size_t number)
    : client_(endpoint),
      group_(std::move(group)),
      topic_(std::move(topic)),
      id_(fmt::format("member-{:015}", number)) {}

void ShareConsumer::heartbeat() {
  proto::ShareGroupHeartbeatRequest request{.group_id = group_, .member_id = id_, .member_epoch = member_epoch_};
  std::string_view subscription = topic_.name;
  if (member_epoch_ == 0) request.subscribed_topic_names = std::span(&subscription, 1);
  const auto response = client_.call<proto::ShareGroupHeartbeatResponse>(request);
  require_no_error("a heartbeat", response.error_code);
  member_epoch_ = response.member_epoch;
  if (response.assignment == nullptr) return;
  partitions_.clear();
  for (const auto& topic : response.assignment->topic_partitions) {
    partitions_.insert(partitions_.end(), topic.partitions.begin(), topic.partitions.end());
  }
}

std::vector<uint8_t> ShareConsumer::next_fetch() {
  using Request = proto::ShareFetchRequest;
  Acceptance<Request::FetchPartition, Request::AcknowledgementBatch> acceptance(acquired_);
  if (session_epoch_ == 0) {
    for (const int32_t partition : partitions_) acceptance.partitions.push_back({.partition_index = partition});
  }
  Request::FetchTopic topic{topic_.id, acceptance.partitions};
  return client_.encode(Request{.group_id = group_,
                                .member_id = id_,
                                .share_session_epoch = session_epoch_++,
                                .max_wait_ms = kShareMaxWaitMs,
                                .min_bytes = 1,
                                .max_bytes = kShareMaxBytes,
                                .max_records = kShareMaxRecords,
                                .batch_size = kShareMaxRecords,
                                .topics = std::span(&topic, topic.partitions.empty() ? 0 : 1)});
}

const std::vector<ShareConsumer::Range>& ShareConsumer::on_fetched(const proto::ShareFetchResponse& response) {
  require_no_error("ShareFetch", response.error_code);
  std::vector<Range> unconfirmed = std::exchange(acquired_, {});
  for (const auto& topic : response.responses) {
    for (const auto& data : topic.partitions) {
      require_no_error("ShareFetch of a partition", data.error_code);
      require_no_error("an acknowledgement", data.acknowledge_error_code);
      std::erase_if(unconfirmed, [&](const Range& range) { return range.partition == data.partition_index; });
      add_ranges(data);
    }
  }
  require(unconfirmed.empty(), "a ShareFetch response does not confirm an acknowledgement");
  return acquired_;
}

void ShareConsumer::add_ranges(const proto::ShareFetchResponse::PartitionData& data) {
  if (data.acquired_records.empty()) return;
  const Bytes records = data.records.bytes;
  const int64_t end = offset_after(records, -1);
  for (const auto& range : data.acquired_records) {
    require(range.delivery_count == 1, "a record was delivered again");
    require(range.last_offset < end && proto::BatchView(records).base_offset() <= range.first_offset,
            "a ShareFetch response lacks records that it has acquired");
    acquired_.push_back({data.partition_index, range.first_offset, range.last_offset});
  }
}

void ShareConsumer::acknowledge() {
  using Request = proto::ShareAcknowledgeRequest;
  Acceptance<Request::AcknowledgePartition, Request::AcknowledgementBatch> acceptance(acquired_);
  acquired_.clear();
  Request::AcknowledgeTopic topic{topic_.id, acceptance.partitions};
  const auto response = client_.call<proto::ShareAcknowledgeResponse>(Request{
      .group_id = group_, .member_id = id_, .share_session_epoch = session_epoch_++, .topics = std::span(&topic, 1)});
  require_no_error("ShareAcknowledge", response.error_code);
  require(response.responses.size() == 1 && response.responses[0].partitions.size() == topic.partitions.size(),
          "a ShareAcknowledge response lacks a partition");
  for (const auto& data : response.responses[0].partitions) require_no_error("an acknowledgement", data.error_code);
}

}  // namespace pelton::bench
