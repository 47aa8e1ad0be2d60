// MetadataReplay follows one partition of __remote_log_metadata for one shard.
//
// It works in rounds. A round obtains the high watermark and replays up to it, so it sees everything that was committed
// before it began. Of a partition that the shard does not need, only the offset of its first record is kept, and the
// replay goes back there if that changes. At startup and when it goes back, it skips the records that a snapshot
// covers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/data/partition_client/partition_client.h"
#include "broker/data/remote_metadata/catalog_freshness.h"
#include "broker/data/remote_metadata/replay_snapshots.h"
#include "storage/remote/remote_segments.h"

namespace pelton::broker {

class MetadataReplay {
 public:
  // All replays of a shard share this.
  struct Context {
    BrokerShard& here;
    PartitionClient& source;
    const CatalogFreshness& freshness;
    ReplaySnapshots& snapshots;
    std::function<void()> on_snapshot_updated;
    std::function<void(int32_t index, const std::set<ReplicaKey>& changed)> on_round_ended;
    std::function<void(const std::string& problem)> report;
    std::shared_ptr<const CatalogSnapshot> catalog;
    const TopicInfo* topic = nullptr;  // It is __remote_log_metadata in that catalog.
    int32_t used_partitions = 0;
  };

  MetadataReplay(const Context& context, int32_t index) : context_(context), index_(index) {}

  // These three implement the functions of RemoteMetadata with the same names.
  [[nodiscard]] const storage::RemoteSegments* segments(ReplicaKey key) const;
  [[nodiscard]] bool is_current(ReplicaKey key) const;
  void deleted_partitions(std::vector<storage::RemotePartition>& out) const;

  // Starts a round, now or after the present one, and returns its number.
  uint64_t catch_up();
  [[nodiscard]] uint64_t completed_round() const { return completed_; }
  // Returns the failure that has been reported since the last completed round, or an empty text.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  // The replay does nothing until this or catch_up() has been called.
  void activate();
  void poll();
  // Starts an update of the snapshot if it is due and no other update is in progress.
  void update_snapshot();

  // The catalog has changed or removed this partition.
  void on_partition_changed(ReplicaKey key);
  // The catalog has changed the metadata topic.
  void on_topic_changed();

 private:
  static constexpr int kSnapshotAttempts = 3;

  enum class Stage : uint8_t { kSkipped, kWanted, kLoading, kReady };
  struct Kept {
    std::string topic;
    storage::RemoteSegments segments;
    int64_t next_offset = 0;  // A replay that has gone back for another partition ignores the earlier records.
  };
  struct Entry {
    int64_t first_offset = 0;
    // It is the moment of the first record, until the catalog is known to have seen the creation of the topic.
    std::optional<uint64_t> unproven_since;
    bool led = false;  // This shard led the partition in the last catalog that had it.
    Stage stage = Stage::kSkipped;
    std::unique_ptr<Kept> kept;  // It exists in the stages kLoading and kReady.
  };
  struct Round {
    std::shared_ptr<const CatalogSnapshot> catalog;
    int64_t end_offset = 0;
    uint64_t snapshot_deadline_ns = UINT64_MAX;  // It applies while the round waits for the snapshot.
  };
  using Step = void (MetadataReplay::*)(const PartitionClient::Outcome&);

  [[nodiscard]] const PartitionInfo& partition() const { return *context_.topic->partition(index_); }
  [[nodiscard]] bool leads() const;
  // Returns whether the shard needs the segments, and updates Entry::led.
  [[nodiscard]] bool needs(ReplicaKey key, Entry& entry) const;
  void review(ReplicaKey key, Entry& entry);
  [[nodiscard]] bool settle(ReplicaKey key, Entry& entry);
  // Returns whether the catalog has seen the creation of the entry's topic, so that its absence means a deletion.
  [[nodiscard]] bool has_seen_creation(const Entry& entry) const;
  // Returns null if the records of the partition belong in another partition of the metadata topic.
  Entry* find_or_add(ReplicaKey key, int64_t first_offset);

  void load_snapshot();
  void adopt(storage::MetadataSnapshot& snapshot);

  void begin_round();
  void list_offset(PartitionClient::Position position, Step next);
  // The callback runs `next` if the call has succeeded and its round is still in progress.
  PartitionClient::Callback continue_with(Step next);
  void on_high_watermark(const PartitionClient::Outcome& outcome);
  void on_log_start(const PartitionClient::Outcome& outcome);
  void on_batches(const PartitionClient::Outcome& outcome);
  void continue_round();
  void fail_round(std::string_view reason);
  void apply(int64_t offset, Bytes value);
  void report(std::string_view problem) const;

  const Context& context_;
  const int32_t index_;
  int32_t leader_epoch_ = -1;
  int64_t position_ = 0;
  std::map<ReplicaKey, Entry> entries_;
  std::set<ReplicaKey>
      unsettled_;  // The end of a round looks at these entries, and announces them when they are ready.
  std::set<ReplicaKey> deleted_;
  std::shared_ptr<Round> round_;  // Dropping it cancels the query in flight.
  uint64_t started_ = 0;
  uint64_t completed_ = 0;
  bool repeat_ = false;
  std::shared_ptr<const CatalogSnapshot> completed_catalog_;  // It is null until the replay has reached the end.
  std::optional<uint64_t> failing_since_ns_;
  std::string failure_;
  int snapshot_attempts_ = kSnapshotAttempts;  // It is 0 unless a snapshot may be ahead of the position.
  int64_t snapshot_due_offset_ = storage::kMinSnapshotRecords;
  uint64_t snapshot_retry_ns_ = 0;
  Lifetime lifetime_;
};

// Returns whether this shard has a replica of the partition.
bool is_on_shard(const BrokerShard& here, const PartitionInfo& partition);

}  // namespace pelton::broker
