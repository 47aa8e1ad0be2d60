#include "tools/cli/restore/restore_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "reactor/base/printable.h"
#include "storage/producer/producer_snapshot.h"
#include "tools/cli/base/format.h"
#include "tools/cli/base/terminal.h"
#include "tools/cli/base/times.h"

namespace pelton::cli::logs {
namespace {

int64_t count_open_transactions(const SegmentChain& chain) {
  int64_t count = 0;
  if (const auto producers = storage::decode_producer_snapshot(chain.prefix.producer_snapshot)) {
    producers->for_each([&](int64_t, const auto& producer) { count += producer.transaction_first_offset >= 0; });
  }
  return count;
}

const char* storage_kind(const broker::TopicInfo& topic, const SegmentChain& chain) {
  if (topic.log_config.compact_policy) return "compacted";
  return topic.log_config.remote_topic || !chain.segments.empty() ? "tiered" : "local";
}

class RestoreReport {
 public:
  void add_partition(const broker::TopicInfo& topic, int32_t index, const RestoredPartition& partition) {
    const SegmentChain& chain = partition.chain;
    // This counts the offsets that the partition had at the time of the backup and has no longer.
    int64_t kept = std::min(partition.before.end_offset, partition.end_offset) - partition.start_offset;
    int64_t segments = std::ssize(chain.segments);
    for (const storage::RemoteSegment& gap : chain.segments) {
      if (!gap.id.is_zero()) continue;
      --segments;
      kept -= std::max<int64_t>(std::min(gap.end_offset + 1, partition.before.end_offset) - gap.start_offset, 0);
    }
    const int64_t lost = partition.before.end_offset - partition.before.start_offset - std::max<int64_t>(kept, 0);
    const int64_t aborted = count_open_transactions(chain);
    json_ += typed_json("partition")
                 .bytes("topic", topic.name)
                 .integer("partition", index)
                 .bytes("storage", storage_kind(topic, chain))
                 .integer("segments", segments)
                 .integer("unused_segments", chain.unused)
                 .integer("start_offset", partition.start_offset)
                 .integer("end_offset", partition.end_offset)
                 .integer("lost_offsets", lost)
                 .integer("aborted_transactions", aborted)
                 .line();
    rows_.push_back({topic.name, std::to_string(index), storage_kind(topic, chain), std::to_string(segments),
                     std::to_string(partition.start_offset), std::to_string(partition.end_offset), std::to_string(lost),
                     std::to_string(aborted)});
    if (chain.unused > 0) {
      notes_ += fmt::format("Unused segments of {}-{}: {}. They are duplicates, or belong to an abandoned history.\n",
                            topic.name, index, chain.unused);
    }
    if (topic.log_config.remote_topic && !partition.before.latest_epoch && partition.before.segments.empty())
      ++unlisted_;
    for (const std::string& damage : chain.damage) {
      json_ += typed_json("damage").bytes("topic", topic.name).integer("partition", index).bytes("text", damage).line();
      notes_ += fmt::format("Damage in {}-{}: {}.\n", topic.name, index, printable(damage));
    }
    for (const std::string& text : chain.gap_transactions) {
      json_ += typed_json("gap").bytes("topic", topic.name).integer("partition", index).bytes("text", text).line();
      notes_ += fmt::format("Gap in {}-{}: {}.\n", topic.name, index, text);
    }
  }

  void add_skipped(const ListedPartition& partition) {
    const storage::RemotePartition& id = partition.id;
    json_ += typed_json("not_restored")
                 .bytes("topic", id.topic)
                 .bytes("topic_id", id.topic_id.to_string())
                 .integer("partition", id.index)
                 .integer("segments", std::ssize(partition.manifests))
                 .line();
    notes_ += fmt::format(
        "Not restored: {}-{} (topic id {}, segments: {}) is newer than the backup, was deleted, or belongs to another "
        "broker. Its objects stay in the store.\n",
        id.topic, id.index, id.topic_id.to_string(), partition.manifests.size());
  }

  [[nodiscard]] std::string json(const RestorePlan& plan, bool executed) const {
    return json_ + typed_json("summary")
                       .bytes("cluster_id", plan.backup.header.cluster_id)
                       .integer("backup_time_ms", plan.backup.header.time_ms)
                       .integer("committed_offsets", std::ssize(plan.backup.offsets))
                       .integer("moved_offsets", plan.moved_offsets)
                       .integer("unlisted_partitions", unlisted_)
                       .boolean("executed", executed)
                       .line();
  }

  [[nodiscard]] std::string text(const RestorePlan& plan, const char* outcome) const {
    std::string notes = notes_;
    if (unlisted_ > 0) {
      notes += fmt::format(
          "Tiered partitions whose segments the backup does not list: {}. A loss of their last "
          "segments shows only in LOST-OFFSETS.\n",
          unlisted_);
    }
    return fmt::format(
        "The backup of cluster {} is from {}.\n\n{}\n{}"
        "Local and compacted topics were never uploaded, and are empty.\n"
        "LOST-OFFSETS counts up to the backup. Later records that were not uploaded are lost too, as are later topics\n"
        "and settings, and the state of share groups.\n"
        "Committed offsets: {}, of which {} moved to the start or end of their logs.\n{}\n",
        printable(plan.backup.header.cluster_id), format_time(plan.backup.header.time_ms), table(rows_), notes,
        plan.backup.offsets.size(), plan.moved_offsets, outcome);
  }

 private:
  TableRows rows_ = {{"TOPIC", "PARTITION", "STORAGE", "SEGMENTS", "START-OFFSET", "END-OFFSET", "LOST-OFFSETS",
                      "ABORTED-TRANSACTIONS"}};
  std::string notes_;
  std::string json_;
  int64_t unlisted_ = 0;
};

}  // namespace

Error print_restore_report(const Arguments& arguments, const RestorePlan& plan, bool executed) {
  RestoreReport report;
  for (const auto& [name, topic] : plan.catalog->topics()) {
    if (holds_broker_state(*topic)) continue;
    for (const broker::PartitionInfo& info : topic->partitions) {
      report.add_partition(*topic, info.index, plan.partitions.at({topic->id, info.index}));
    }
  }
  for (const ListedPartition* partition : plan.skipped) report.add_skipped(*partition);
  const char* outcome =
      arguments.has("--rehearsal")
          ? "The restore is complete. This node is a rehearsal, which reads the store and never changes it."
          : "The restore is complete. Start the broker, which then takes the store over.";
  if (!executed) outcome = "Nothing was written.";
  return print(arguments.has("--json") ? report.json(plan, executed) : report.text(plan, outcome));
}

}  // namespace pelton::cli::logs
