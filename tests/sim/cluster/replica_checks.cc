#include "tests/sim/cluster/replica_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica.h"
#include "proto/records/batch.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_findings.h"
#include "storage/producer/producer_map.h"
#include "storage/segment/segment.h"

namespace pelton::sim {
namespace {

// Adds what the log has only in memory to the contents of a segment's file.
std::string with_tail(storage::Log& log, const std::string& path, std::string bytes) {
  if (log.file_end().offset == log.written_end().offset) return bytes;
  const auto last = log.read(log.written_end().offset - 1, 1, log.written_end(), true);
  if (!last || !last->pin || last->pin.segment().path(storage::kLogSuffix) != path) return bytes;
  bytes.resize(log.file_end().position);
  return bytes += as_text(last->pin.segment().tail()->copy());
}

bool add_stored_records(Bytes segment, std::map<int64_t, StoredRecord>& out) {
  proto::BatchIterator batches(segment);
  while (auto batch = batches.next()) {
    std::vector<uint8_t> plain;
    if (batch->crc() != batch->computed_crc()) return false;
    if (batch->count() == 0) continue;
    if (!proto::decompress(batch->codec(), batch->records_bytes(), 1 << 20, plain)) return false;
    proto::RecordIterator records(plain, batch->count());
    for (proto::RecordView record; records.next(record);) {
      out[batch->offset_of(record)] = {batch->partition_leader_epoch(), batch->producer_id(),
                                       std::string(as_text(record.key.value_or(Bytes()))),
                                       std::string(as_text(record.value.value_or(Bytes())))};
    }
  }
  return !batches.partial();
}

// Retention renames a segment before it raises the log start, and compaction replaces segments in several steps.
bool has_stable_segments(const SimDisk& disk, const storage::Log& log) {
  auto covers_start = [&](const std::string& name) {
    return name.ends_with(".log") && std::stoll(name) <= log.local_log_start_offset();
  };
  return !log.compaction().has_unfinished_swap() &&
         (!log.has_files() || std::ranges::any_of(disk.names_in(log.directory()), covers_start));
}

std::string unsettled_replica(Cluster& cluster) {
  if (std::string found = cluster.degradation(); !found.empty()) return found;
  for (const Route& route : cluster.partitions()) {
    const PartitionState& state = cluster.controller.partition(route);
    broker::Partition& leader = *cluster.replica(state.leader, route);
    int64_t end = leader.log().next_offset();
    for (int32_t id : state.replicas) {
      broker::Partition& replica = *cluster.replica(id, route);
      if (replica.log().next_offset() == end && replica.last_stable().offset == end &&
          replica.log().log_start_offset() >= leader.log().log_start_offset() &&
          has_stable_segments(cluster.machine(id).disk, replica.log())) {
        continue;
      }
      return fmt::format(
          "{}-{} on broker {} has offsets {} to {}, high watermark {} and last stable offset {}; leader {} has {} to "
          "{}",
          route.topic, route.partition, id, replica.log().log_start_offset(), replica.log().next_offset(),
          replica.high_watermark().offset, replica.last_stable().offset, state.leader, leader.log().log_start_offset(),
          end);
    }
  }
  return {};
}

// Each replica compacts by itself, so it may lack a record that is transactional, a tombstone or superseded.
bool may_be_compacted(const std::map<int64_t, StoredRecord>& log, int64_t offset) {
  const StoredRecord& record = log.at(offset);
  return record.producer_id >= 0 || record.value.empty() ||
         std::any_of(log.upper_bound(offset), log.end(),
                     [&](const auto& later) { return later.second.key == record.key; });
}

// A power loss can undo the rename of an expired segment and keep that of its successor (docs/design/recovery.md).
// Another replica may then copy that log with its gap.
bool was_deleted_by_retention(Cluster& cluster, int32_t id, const Route& route, int64_t offset) {
  if (offset < cluster.replica(id, route)->log().log_start_offset()) return true;
  std::string holder;
  for (const std::string& name : cluster.machine(id).disk.names_in(cluster.log_directory(id, route))) {
    const bool is_segment = name.ends_with(".log") || name.ends_with(".log.deleted");
    if (is_segment && std::stoll(name) <= offset) holder = std::max(holder, name);
  }
  return holder.ends_with(".deleted");
}

std::map<std::string, std::string> live_values(const std::map<int64_t, StoredRecord>& log) {
  std::map<std::string, std::string> values;
  for (const auto& [offset, record] : log) {
    if (record.producer_id < 0) values[record.key] = record.value;
  }
  std::erase_if(values, [](const auto& entry) { return entry.second.empty(); });
  return values;
}

// Lists each record as key@offset, and a tombstone with a minus sign.
std::string describe_keys(const std::map<int64_t, StoredRecord>& log) {
  std::string text;
  for (const auto& [offset, record] : log) {
    text += fmt::format("{}{}{}@{}", text.empty() ? "" : " ", record.value.empty() ? "-" : "", record.key, offset);
  }
  return text;
}

void compare_partition(Cluster& cluster, const Route& route, bool tombstones_lasted) {
  const Configs& configs = cluster.controller.image().topics.at(route.topic).configs;
  bool compacted = cluster.controller.image().topics.at(route.topic).compacted();
  std::map<int32_t, std::map<int64_t, StoredRecord>> logs;
  std::map<int64_t, StoredRecord> all;
  for (int32_t id : cluster.controller.partition(route).replicas) {
    logs[id] = stored_records(cluster, id, route);
    const storage::Log& log = cluster.replica(id, route)->log();
    cluster.report.note(fmt::format("{}-{} on broker {} has {} records from offset {} to {} in {}", route.topic,
                                    route.partition, id, logs[id].size(), log.log_start_offset(), log.next_offset(),
                                    cluster.machine(id).disk.names_in(log.directory())));
    all.insert(logs[id].begin(), logs[id].end());
  }
  const bool may_miss_deletions = !tombstones_lasted && configs.contains("delete.retention.ms");
  for (const auto& [id, log] : logs) {
    if (configs.contains("delete.retention.ms") && !may_miss_deletions && live_values(log) != live_values(all)) {
      cluster.report.fail(fmt::format("{}-{}: broker {} has the keys {}, but all replicas together have {}",
                                      route.topic, route.partition, id, describe_keys(log), describe_keys(all)),
                          kPromiseBroken);
    }
    for (auto at = all.lower_bound(cluster.replica(id, route)->log().local_log_start_offset()); at != all.end(); ++at) {
      auto own = log.find(at->first);
      const bool may_lack = may_miss_deletions || (compacted && may_be_compacted(all, at->first));
      if (own != log.end() ? own->second == at->second : may_lack) continue;
      const auto has_deleted = [&](int32_t any) { return was_deleted_by_retention(cluster, any, route, at->first); };
      if (own == log.end() && !compacted && std::ranges::any_of(std::views::keys(logs), has_deleted)) continue;
      const std::string fault = own == log.end() ? "is missing"
                                                 : fmt::format("differs, with epoch {} for {},",
                                                               own->second.leader_epoch, at->second.leader_epoch);
      cluster.report.fail(
          fmt::format("{}-{}: offset {} {} on broker {}", route.topic, route.partition, at->first, fault, id),
          kPromiseBroken);
    }
  }
}

// A rebuilt follower gets its producers from the store. Those of deleted records may differ.
void compare_producers(Cluster& cluster, const Route& route) {
  const auto producers_on = [&](int32_t id) {
    std::set<std::string> found;
    const storage::Log& log = cluster.replica(id, route)->log();
    for (size_t position = 0; position < log.producers().map().node_count(); ++position) {
      const storage::ActiveProducer each =
          log.producers().find(log.producers().map()[position].id).value_or(storage::ActiveProducer());
      found.insert(fmt::format("{}/{} at sequence {}", each.producer_id, each.epoch, each.last_sequence));
    }
    return found;
  };
  const PartitionState& state = cluster.controller.partition(route);
  for (int32_t id : state.replicas) {
    broker::Partition& replica = *cluster.replica(id, route);
    if (!replica.config().remote_storage || replica.log().log_start_offset() > 0) continue;
    if (producers_on(id) == producers_on(state.leader)) continue;
    cluster.report.fail(fmt::format("{}-{}: broker {} has the producers {}, but its leader has {}", route.topic,
                                    route.partition, id, producers_on(id), producers_on(state.leader)),
                        kPromiseBroken);
  }
}

}  // namespace

std::map<int64_t, StoredRecord> stored_records(Cluster& cluster, int32_t broker, const Route& route) {
  storage::Log& log = cluster.replica(broker, route)->log();
  const SimDisk& disk = cluster.machine(broker).disk;
  std::map<int64_t, StoredRecord> records;
  for (const std::string& name : disk.names_in(log.directory())) {
    std::string path = log.directory() + "/" + name;
    if (name.ends_with(".log") &&
        !add_stored_records(as_bytes(with_tail(log, path, disk.contents_of(path))), records)) {
      cluster.report.fail(fmt::format("{} on broker {} is corrupt", path, broker), kPromiseBroken);
    }
  }
  records.erase(records.begin(), records.lower_bound(log.log_start_offset()));
  return records;
}

void compare_replicas(Cluster& cluster, bool tombstones_lasted) {
  cluster.await_none([&] { return unsettled_replica(cluster); });
  for (const Route& route : cluster.partitions()) {
    compare_partition(cluster, route, tombstones_lasted);
    compare_producers(cluster, route);
  }
}

void check_handover(Cluster& cluster, const Route& route, int32_t former_leader) {
  broker::Partition* leader = cluster.replica(former_leader, route);
  // Otherwise, the request may be a late one from a time at which the disk was not intact.
  if (leader == nullptr || !leader->is_leader() || !leader->replica()->isr_state()->handing_over()) return;
  if (leader->replica()->condition().impairment() || leader->log().findings().gap_from(0)) return;
  const PartitionState& state = cluster.controller.partition(route);
  const auto runs = [&](int32_t id) { return cluster.machine(id).process.running(); };
  if (has(state.elr, former_leader) || std::ranges::any_of(state.isr, runs)) return;
  cluster.report.fail(fmt::format("broker {} has left {}-{} to dead brokers ({})", former_leader, route.topic,
                                  route.partition, state.to_string()),
                      kPromiseBroken);
}

CommitWatch::Committed& CommitWatch::committed(const Route& route) {
  return committed_[{cluster_.controller.image().topics.at(route.topic).id, route.partition}];
}

void CommitWatch::allow_loss(const Route& route) {
  committed(route) = {.first_epoch = cluster_.controller.partition(route).leader_epoch};
}

void CommitWatch::check() {
  for (const Route& route : cluster_.partitions()) {
    const PartitionState& state = cluster_.controller.partition(route);
    bool synced = cluster_.controller.image().topics.at(route.topic).always_synced();
    Committed& known = committed(route);
    for (int32_t id : kBrokerIds) {
      broker::Partition* replica = cluster_.replica(id, route);
      // A truncation lowers the durable end below its target until it has finished.
      if (replica == nullptr || replica->log().truncating()) continue;
      if (replica->is_leader() && replica->leader_epoch() >= known.first_epoch) {
        known.end = std::max(known.end, replica->high_watermark().offset);
      }
      // The controller can take a new replica for complete, and even end the reassignment with it. Such a copy never
      // serves: it withdraws as soon as it reaches the controller, or regains its records as a recovering leader.
      if (has(state.adding, id)) known.added_unverified.insert(id);
      const bool trusted = replica->replica()->condition().verified() && state.recovering == 0;
      if (trusted || replica->is_leader()) known.added_unverified.erase(id);
      const bool eligible = has(state.elr, id) && cluster_.controller.is_online(state, id);
      if ((!has(state.isr, id) && !eligible) || known.added_unverified.contains(id)) continue;
      int64_t end = (synced ? replica->log().durable_end() : replica->log().written_end()).offset;
      if (end >= known.end) continue;
      cluster_.report.fail(fmt::format("{}-{} is committed up to {}, but ends at {} on broker {} ({})", route.topic,
                                       route.partition, known.end, end, id, state.to_string()),
                           kPromiseBroken);
    }
  }
}

}  // namespace pelton::sim
