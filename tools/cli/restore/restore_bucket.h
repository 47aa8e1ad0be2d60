// RestoreBucket finds the backups and the remote segments in an object store. It blocks, and it only reads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "storage/log/files/remote_prefix.h"
#include "storage/object/open_store.h"
#include "storage/remote/history_choice.h"
#include "storage/remote/manifest.h"
#include "storage/remote/owner_record.h"
#include "tools/cli/log/log_segment_bytes.h"

namespace pelton::cli::logs {

using PartitionKey = std::pair<Uuid, int32_t>;

struct ListedPartition {
  storage::RemotePartition id;
  std::map<std::string, int64_t> manifests;  // It maps their keys to the start offsets.
};

struct SegmentChain : storage::ChosenHistory {
  storage::RemotePrefix prefix;               // It is set if there are segments.
  int32_t highest_epoch = 0;                  // It also covers the segments that are not in the chain.
  int64_t unused = 0;                         // These intact segments are duplicates, or belong to another history.
  std::vector<std::string> gap_transactions;  // Each text describes those that were open at the start of a gap.
};

class RestoreBucket {
 public:
  RestoreBucket(storage::StoreBackend& backend, std::string prefix) : store_(backend), prefix_(std::move(prefix)) {}

  // Returns the ids that name the objects in kBackupFolder or kOwnerFolder.
  Outcome<std::vector<std::string>> list_ids(std::string_view folder);
  // Returns the names of the backups that a node has kept of other histories, with the times at which those ended.
  Outcome<std::map<std::string, int64_t>> list_other_histories(const std::string& id);
  void ignore_uploads_after(int64_t time_ms) { until_ms_ = time_ms; }
  // Lists the segments. Read the backup first, or it may name segments that were uploaded after the listing.
  Outcome<> list();
  [[nodiscard]] const std::map<PartitionKey, ListedPartition>& partitions() const { return partitions_; }

  Outcome<std::vector<uint8_t>> read_backup(const std::string& id);
  Outcome<int64_t> read_backup_time(const std::string& id);
  // A missing record counts as that of a stopped node.
  Outcome<storage::OwnerRecord> read_owner(const std::string& id);
  // A failure of the store is an error, and is never taken for damage.
  Outcome<SegmentChain> find_chain(const PartitionKey& key, const storage::HistoryChoice& choice,
                                   int64_t log_start_offset);

 private:
  Outcome<> visit_objects(const std::string& prefix, const std::function<void(const storage::ObjectInfo&)>& visit);
  storage::StoreResult<storage::Manifest> read_manifest(const std::string& key);
  std::vector<storage::StoreResult<storage::Manifest>> read_manifests(const std::vector<std::string>& keys);
  Outcome<std::vector<storage::Manifest>> read_intact(const ListedPartition& partition,
                                                      const storage::HistoryChoice& choice, int64_t log_start_offset,
                                                      SegmentChain& chain);
  // Returns false if the segment's indexes are damaged.
  Outcome<bool> read_prefix(const storage::Manifest& last, SegmentChain& chain);
  // Completes the chain, or returns a candidate whose indexes are damaged.
  Outcome<const storage::Manifest*> choose(const std::vector<storage::Manifest>& candidates,
                                           const storage::HistoryChoice& choice, SegmentChain& chain);
  Outcome<> describe_gaps(const std::vector<storage::Manifest>& candidates, SegmentChain& chain);

  storage::BlockingStore store_;
  std::string prefix_;
  int64_t until_ms_ = INT64_MAX;
  std::map<PartitionKey, ListedPartition> partitions_;
  std::unordered_map<std::string, uint64_t> sizes_;  // It has the .log and .indexes objects.
};

}  // namespace pelton::cli::logs
