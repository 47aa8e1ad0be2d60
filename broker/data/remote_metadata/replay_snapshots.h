// ReplaySnapshots loads and updates the snapshots of __remote_log_metadata for one shard.
//
// A broker has one file for each partition of that topic, which describes the segments of the whole cluster. It thus
// stays valid when replicas move or the number of shards changes. Worker threads decode, extend and encode it. The file
// is disposable: it is never synced, and is used only if the leader still has its last batch.
//
// A snapshot holds only live segments. It is renewed after 100 records, or one for every 8 segments if that is more.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/core/shard/lifetime.h"
#include "broker/data/partition_client/partition_client.h"
#include "storage/remote/metadata_snapshot.h"

namespace pelton::storage {
class LogDir;
}

namespace pelton::broker {

class ReplaySnapshots {
 public:
  using Snapshot = storage::MetadataSnapshot;
  using SnapshotPtr = std::shared_ptr<Snapshot>;
  // The snapshot is empty if there is no valid file, and null if the leader has not responded.
  using Loaded = std::function<void(const SnapshotPtr&)>;

  // One partition of the metadata topic, in one leader epoch.
  struct Source {
    std::shared_ptr<const CatalogSnapshot> catalog;  // It owns the other two.
    const TopicInfo* topic = nullptr;
    const PartitionInfo* partition = nullptr;
  };
  struct Update {
    Source source;
    int64_t end_offset = 0;
    std::vector<Snapshot::Key> deleted;  // These partitions are omitted if they have no segments left.
    // It receives the offset at which the next update is due, or nothing after a failure.
    std::function<void(std::optional<int64_t>)> done;
  };

  // All shards share `updating`, so that the broker runs one update at a time.
  ReplaySnapshots(BrokerShard& here, PartitionClient& client, std::atomic<bool>& updating)
      : here_(here), client_(client), updating_(updating) {}

  // `wanted` runs on a worker thread. No callback runs inside a call.
  void load(const Source& source, Snapshot::Filter wanted, Loaded done);
  // If this returns true, the caller must call update().
  [[nodiscard]] bool reserve_update();
  void update(Update request);

 private:
  // Returns the online log directory that holds the files, or null.
  [[nodiscard]] const storage::LogDir* directory() const;
  [[nodiscard]] std::string path_of(const Source& source) const;
  [[nodiscard]] bool is_current(const Source& source) const;
  void verify(const Source& source, const SnapshotPtr& snapshot, const Loaded& done);

  void read_from(int64_t offset);
  void skip_to_log_start();
  void extend(std::vector<uint8_t> batches);
  void write();
  void finish(std::optional<int64_t> due_offset);

  BrokerShard& here_;
  PartitionClient& client_;
  std::atomic<bool>& updating_;
  Update update_;
  SnapshotPtr growing_;  // It is the snapshot of the update in progress.
  Lifetime lifetime_;
};

}  // namespace pelton::broker
