// The metadata log of the model controller, as an observer sees it: epochs, a high watermark and one snapshot.
//
// A batch is committed a short time after its append, so observers also receive uncommitted records.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "proto/messages/fetch.h"
#include "proto/messages/fetch_snapshot.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

class QuorumLog {
 public:
  explicit QuorumLog(World& world) : world_(world) {}

  std::function<void()> on_change = [] {};

  int32_t epoch() const { return epoch_; }
  int64_t end() const { return batches_.empty() ? 0 : batches_.back().end; }
  int64_t high_watermark() const { return high_watermark_; }

  void append(const broker::MetadataRecords& records);
  // Appends a batch that is never committed. The next change must be begin_epoch(), which removes it.
  void append_doomed(const broker::MetadataRecords& records);
  void begin_epoch(int32_t leader);
  // Commits the whole log and replaces it with a snapshot of `state`.
  void replace_with_snapshot(const broker::MetadataRecords& state);

  // The response points into `buffer`.
  proto::FetchResponse::PartitionData read(const proto::FetchRequest::FetchPartition& request,
                                           std::vector<uint8_t>& buffer);
  // Returns false if the snapshot or the position does not exist.
  bool read_snapshot(const proto::FetchSnapshotRequest::PartitionSnapshot& request,
                     proto::FetchSnapshotResponse::PartitionSnapshot& response);

 private:
  struct Batch {
    int64_t end;
    int32_t epoch;
    std::vector<uint8_t> bytes;
    bool doomed = false;
  };

  void add(std::vector<uint8_t> bytes, bool doomed);

  World& world_;
  std::vector<Batch> batches_;  // Those below the snapshot stay, but are not served.
  int32_t epoch_ = 0;
  int64_t high_watermark_ = 0;
  proto::FetchResponse::SnapshotId snapshot_id_;
  std::vector<uint8_t> snapshot_;
};

}  // namespace pelton::sim
