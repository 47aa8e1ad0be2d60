#include "broker/replica/recovery/copy_report.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

CopyState state_of_copy(const BrokerShard& here, Partition& partition) {
  using enum CopyState;
  const storage::Log& log = partition.log();
  const PartitionInfo* info = metadata_of(here, partition);
  if (log.home() == nullptr || log.home()->offline()) return kOffline;
  if (info == nullptr || partition.retired() || log.unopened()) return kBusy;
  if (log.failed()) {
    const LogLoaders& loaders = here.partitions->loaders();
    if (!loaders.has_lost_records(partition)) return kOffline;
    return loaders.has_no_files(partition) ? kMissing : kDamaged;
  }
  if (log.truncating()) return kBusy;
  if (!partition.replica()->condition().complete()) return kUnverified;
  const bool online =
      is_unassigned_directory(info->directory) || find_online_directory(here.log_dirs, info->directory) != nullptr;
  return online ? kElectable : kWithdrawn;
}

}  // namespace

// A log that has never had a record may have begun an epoch, which must not put it ahead of one with records.
LogEnd log_end_of(const storage::Log& log) {
  return {log.next_offset() > 0 ? log.latest_epoch() : -1, log.next_offset()};
}

const PartitionInfo* metadata_of(const BrokerShard& here, const Partition& partition) {
  const TopicInfo* topic = here.catalog ? here.catalog->find(partition.topic_id()) : nullptr;
  return topic != nullptr ? topic->partition(partition.id().partition) : nullptr;
}

CopyReport report_copy(const BrokerShard& here, Partition& partition, int32_t epoch) {
  CopyReport report;
  report.state = state_of_copy(here, partition);
  report.has_offline_directory = has_offline_directory(here.log_dirs);
  const storage::Log& log = partition.log();
  if (log.failed() || report.state == CopyState::kBusy || report.state == CopyState::kOffline) return report;
  report.end = log_end_of(log);
  report.high_watermark = partition.high_watermark().offset;
  if (epoch >= 0) report.common = log.end_of_epoch(epoch);
  report.intact = !log.findings().needs_repair() && !partition.replica()->condition().reload().has_new_marker();
  report.has_damage = !log.findings().damage().empty();
  return report;
}

}  // namespace pelton::broker
