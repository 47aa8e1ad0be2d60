// RemoteMetadata is one shard's view of __remote_log_metadata.
//
// It knows the remote segments of all of the shard's replicas, also after a topic has disabled tiering. They change
// only by replaying committed records. No callback runs inside a call, or after shutdown has begun.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "proto/messages/error_code.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

class RemoteMetadataListener {
 public:
  // The segments of a replica or of a deleted partition have changed, or have become known or current. A partition
  // without segments need not be reported.
  virtual void on_remote_segments_changed(ReplicaKey key) = 0;

 protected:
  ~RemoteMetadataListener() = default;
};

class RemoteMetadata {
 public:
  using Published = std::move_only_function<void(proto::ErrorCode)>;

  virtual ~RemoteMetadata() = default;

  // Returns null until the replay for this partition has reached the end. Do not keep the pointer across a wait.
  [[nodiscard]] virtual const storage::RemoteSegments* segments(ReplicaKey key) const = 0;
  // Returns whether segments() has all that was committed before the replica's present leader epoch began. A leader
  // uploads and deletes nothing until then. It is also true for deleted_partitions().
  [[nodiscard]] virtual bool is_current(ReplicaKey key) const = 0;
  // Returns why the metadata has been unusable for longer than an election takes, with the remedy, or an empty text.
  [[nodiscard]] virtual std::string obstacle() const = 0;
  // The listener must live until the event loop has stopped.
  virtual void add_listener(RemoteMetadataListener& listener) = 0;

  // Records that the segment is in `segment.state`, with this broker's id and the present time. `done` runs within a
  // bounded time, and without an error only after the record has been replayed here. Replay ignores an invalid
  // transition, so look at segments() again. After an error the record may still take effect later.
  virtual void publish(const storage::RemotePartition& partition, storage::RemoteSegment segment, Published done) = 0;
  // Replays all records of the partition that are committed now. `done` runs within a bounded time.
  virtual void catch_up(ReplicaKey key, Published done) = 0;

  // Returns the partitions of deleted topics whose remaining segments this shard has to delete. The job belongs to the
  // broker that leads their metadata partition, and to their last leader until it restarts, so two may do it at once.
  [[nodiscard]] virtual std::vector<storage::RemotePartition> deleted_partitions() const = 0;
};

}  // namespace pelton::broker
