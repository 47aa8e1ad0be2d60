#include "tools/cli/operations/deletion_count.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>
#include <vector>

#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/operations/leader_sizes.h"

namespace pelton::cli {
namespace {

// Returns the first offset that is young enough to stay. A partition without such a record is omitted.
client::Expected<std::map<client::TopicPartition, int64_t>> first_kept_offsets(
    client::Admin& admin, const std::vector<client::TopicPartition>& partitions, int64_t max_age_ms) {
  // A record that expires while the user reads the question counts as deleted too.
  const auto soon = std::chrono::system_clock::now() + std::chrono::seconds(30);
  const int64_t soon_ms = std::chrono::floor<std::chrono::milliseconds>(soon).time_since_epoch().count();
  return admin.offsets_for_time(partitions, std::max<int64_t>(soon_ms - max_age_ms, 0));
}

// Returns the fraction of a partition's bytes that the new rules leave no room for.
double excess_fraction(const client::TieredReplica& size, const NewDeletion& deletion) {
  const int64_t total = stored_bytes(size);
  const int64_t kept = std::min(deletion.max_bytes.value_or(total), deletion.drops_remote ? size.local_bytes : total);
  return total > kept ? static_cast<double>(total - kept) / static_cast<double>(total) : 0;
}

}  // namespace

client::Expected<DeletionCounts> count_deleted_records(client::Admin& admin,
                                                       const std::vector<client::TopicDescription>& topics,
                                                       const NewDeletion& deletion) {
  DeletionCounts counts;
  if (deletion == NewDeletion()) return counts;
  std::vector<client::TopicPartition> partitions;
  PartitionsByLeader by_leader;
  for (const client::TopicDescription& topic : topics) {
    for (const client::PartitionInfo& info : topic.partitions) {
      partitions.push_back({topic.name, info.partition});
      by_leader[info.leader].push_back(partitions.back());
      if (info.leader < 0)
        return client::Error(client::ErrorCode::kAborted, partition_label(partitions.back()) + " is offline");
    }
  }
  auto starts = admin.beginning_offsets(partitions);
  if (!starts) return starts.error();
  auto ends = admin.end_offsets(partitions);
  if (!ends) return ends.error();
  auto kept = deletion.max_age_ms ? first_kept_offsets(admin, partitions, *deletion.max_age_ms) : starts;
  if (!kept) return kept.error();
  auto sizes = deletion.max_bytes || deletion.drops_remote ? read_leader_sizes(admin, by_leader) : ReplicaSizes();
  if (!sizes) return sizes.error();
  for (const auto& [id, end] : *ends) {
    const int64_t records = end - (*starts)[id];
    const int64_t expired = std::min(kept->contains(id) ? kept->at(id) : end, end) - (*starts)[id];
    const client::TieredReplica& size = (*sizes)[id];
    const auto excess = static_cast<int64_t>(std::ceil(excess_fraction(size, deletion) * static_cast<double>(records)));
    // Apache Kafka does not report the size of its remote segments.
    const bool is_unknown = deletion.compacts || (deletion.drops_remote && size.remote_bytes < 0);
    DeletionCount& count = counts[id.topic];
    count.is_upper_bound |= is_unknown && expired < records;
    count.deleted += is_unknown ? records : std::max(expired, excess);
    count.records += records;
  }
  std::erase_if(counts, [](const auto& entry) { return entry.second.deleted <= 0; });
  return counts;
}

}  // namespace pelton::cli
