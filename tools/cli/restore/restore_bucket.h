// RestoreBucket finds the backups and the remote segments in an object store. It blocks, and it only reads.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "storage/log/remote_prefix.h"
#include "storage/object/open_store.h"
#include "storage/remote/manifest.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

using PartitionKey = std::pair<Uuid, int32_t>;

struct ListedPartition {
  storage::RemotePartition id;
  std::map<std::string, int64_t> manifests;  // It maps their keys to the start offsets.
};

// The segments of a partition that have one history of leader epochs and no gap.
struct SegmentChain {
  std::vector<storage::RemoteSegment> segments;
  storage::RemotePrefix prefix;  // It is set if there are segments.
  int32_t highest_epoch = 0;     // It also covers the segments that are not in the chain.
  std::vector<std::string> damage;
};

class RestoreBucket {
 public:
  RestoreBucket(storage::StoreBackend& backend, std::string prefix) : store_(backend), prefix_(std::move(prefix)) {}

  // Call it first.
  Outcome<> list();
  [[nodiscard]] const std::vector<std::string>& backup_ids() const { return backup_ids_; }
  [[nodiscard]] const std::map<PartitionKey, ListedPartition>& partitions() const { return partitions_; }

  Outcome<std::vector<uint8_t>> read_backup(const std::string& id);
  // Returns the longest chain of the newest history from the log start on. A failure of the store is an error, and is
  // never taken for damage.
  Outcome<SegmentChain> find_chain(const ListedPartition& partition, int64_t log_start_offset);

 private:
  storage::StoreResult<storage::Manifest> read_manifest(const std::string& key);
  std::vector<storage::StoreResult<storage::Manifest>> read_manifests(const std::vector<std::string>& keys);
  Outcome<storage::RemotePrefix> read_prefix(const storage::Manifest& last, int64_t log_start_offset);

  storage::BlockingStore store_;
  std::string prefix_;
  std::vector<std::string> backup_ids_;
  std::map<PartitionKey, ListedPartition> partitions_;
  std::unordered_map<std::string, uint64_t> sizes_;  // It has the .log and .indexes objects.
};

}  // namespace pelton::cli::logs
