// MetadataPublisher writes one shard's records to __remote_log_metadata, and completes them after their replay.
//
// It repeats a failed write until a deadline, because replay ignores duplicates. Its callers bound the records in
// flight.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "broker/data/partition_client/partition_client.h"
#include "broker/data/remote_metadata/metadata_replay.h"
#include "broker/replica/remote/remote_metadata.h"

namespace pelton::broker {

class MetadataPublisher {
 public:
  // `catch_up` calls MetadataReplay::catch_up() for a partition of the metadata topic.
  MetadataPublisher(const MetadataReplay::Context& context, PartitionClient& producer,
                    std::function<uint64_t(int32_t index)> catch_up);

  void publish(const storage::RemotePartition& partition, storage::RemoteSegment segment,
               RemoteMetadata::Published done);
  // Waits as for a record of the partition that has just been committed.
  void await_replay(ReplicaKey key, RemoteMetadata::Published done);
  void on_round_completed(int32_t index, uint64_t round);
  // The metadata topic has been deleted or replaced, so the records in flight fail at the next poll().
  void abandon();
  void poll();

 private:
  enum class Stage : uint8_t { kUnsent, kSent, kCommitted, kAbandoned };
  struct Pending {
    ReplicaKey key;
    std::vector<uint8_t> batch;
    RemoteMetadata::Published done;
    uint64_t deadline_ns = 0;
    Stage stage = Stage::kUnsent;
    int32_t index = -1;
    uint64_t round = 0;  // This round of the replay includes the committed record.
    proto::ErrorCode error = proto::ErrorCode::kRequestTimedOut;
  };

  Pending& add(ReplicaKey key, RemoteMetadata::Published done);
  void send(uint64_t id, Pending& pending);

  const MetadataReplay::Context& context_;
  PartitionClient& producer_;
  std::function<uint64_t(int32_t)> catch_up_;
  std::map<uint64_t, Pending> pending_;
  uint64_t last_id_ = 0;
};

}  // namespace pelton::broker
