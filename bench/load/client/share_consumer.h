// A member of a share group that reads one topic, with the request settings of Apache Kafka's Java share consumer. It
// accepts every record. It sends heartbeats only when the load calls for them. Anything unexpected ends the program.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "bench/load/client/kafka_client.h"
#include "bench/load/client/partition_requests.h"
#include "proto/messages/share_fetch.h"

namespace pelton::bench {

class ShareConsumer {
 public:
  struct Range {
    int32_t partition = 0;
    int64_t first_offset = 0;
    int64_t last_offset = 0;
  };

  ShareConsumer(const Endpoint& endpoint, std::string group, Topic topic, size_t number);

  int fd() const { return client_.fd(); }
  int32_t member_epoch() const { return member_epoch_; }
  const std::vector<int32_t>& partitions() const { return partitions_; }

  // The first call joins the group. The assignment must not change after the first fetch.
  void heartbeat();
  // The request also accepts the records of the previous response.
  void send_fetch() {
    std::vector<uint8_t> frame = next_fetch();
    client_.send_frame(frame);
  }
  // Returns the acquired ranges. Each must be a first delivery, and the response must contain its records.
  const std::vector<Range>& receive_fetch() { return on_fetched(client_.receive<proto::ShareFetchResponse>()); }
  // A load that fetches on a connection of its own calls these two instead of send_fetch() and receive_fetch().
  std::vector<uint8_t> next_fetch();
  const std::vector<Range>& on_fetched(const proto::ShareFetchResponse& response);
  // Accepts the records of the previous response with ShareAcknowledge, and waits for the confirmation.
  void acknowledge();

 private:
  void add_ranges(const proto::ShareFetchResponse::PartitionData& data);

  KafkaClient client_;
  std::string group_;
  Topic topic_;
  std::string id_;
  int32_t member_epoch_ = 0;
  int32_t session_epoch_ = 0;
  std::vector<int32_t> partitions_;
  std::vector<Range> acquired_;  // The ranges of a partition are adjacent.
};

}  // namespace pelton::bench
