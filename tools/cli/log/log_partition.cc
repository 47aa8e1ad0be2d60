#include "tools/cli/log/log_partition.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "storage/compaction/cleaned_segment.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/recovery/load_plan.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/kept_files.h"
#include "tools/cli/log/log_identity.h"
#include "tools/cli/log/log_indexes.h"
#include "tools/cli/log/log_journal.h"
#include "tools/cli/log/log_transactions.h"

namespace pelton::cli::logs {
namespace {

using Kind = Finding::Kind;
using storage::LogHole;
using storage::Remedy;

class PartitionChecker {
 public:
  PartitionChecker(const LogDirectory& directory, const std::string& name)
      : directory_(directory),
        id_(storage::parse_partition_directory(name).value_or(storage::TopicPartition{})),
        plan_{.name = name, .path = directory.path + "/" + name},
        topic_(directory.topic(id_.topic)),
        is_metadata_(name == storage::kMetadataLog) {}

  Outcome<PartitionPlan> run() {
    const Outcome<bool> used = check_identity(directory_, plan_);
    Outcome<> done = used ? Outcome<>() : std::unexpected(used.error());
    if (done && *used) done = check_log();
    if (!done) return std::unexpected(done.error());
    return std::move(plan_);
  }

 private:
  [[nodiscard]] std::string path_of(const std::string& name) const { return plan_.path + "/" + name; }
  [[nodiscard]] std::string log_file(const SegmentPlan& segment) const {
    return segment.source.empty() ? plan_.file(segment.base_offset, storage::kLogSuffix) : segment.source;
  }

  [[nodiscard]] bool may_be_tiered() const { return tier_ || (topic_ == nullptr && !is_metadata_); }

  // Returns whether the broker's recovery checks and reindexes the segment at `index`.
  [[nodiscard]] bool is_recovered(size_t index) const {
    return !expected_.clean &&
           (index + 1 >= plan_.segments.size() || plan_.segments[index + 1].base_offset > expected_.recovery_point);
  }

  [[nodiscard]] Remedy remedy_for(const LogHole& hole) const {
    return storage::judge_hole(expected_, hole, storage::Role::kRepair, std::nullopt);
  }

  Outcome<> check_log() {
    const Result<std::vector<DirectoryEntry>> entries = files().list(plan_.path);
    if (!entries) return file_error(plan_.path, entries.error());
    for (const DirectoryEntry& entry : *entries) {
      if (!entry.is_directory) names_.push_back(entry.name);
    }
    for (const std::string& name : names_) {
      if (const auto base = offset_in_name(name, storage::kLogSuffix)) plan_.segments.push_back({*base, path_of(name)});
    }
    if (Outcome<> swapped = check_swaps(); !swapped) return swapped;
    if (Outcome<> replayed = add_journal(); !replayed) return replayed;
    if (Outcome<> read = read_evidence(); !read) return read;
    add_missing_oldest();
    std::optional<IndexChecker> indexes(plan_);
    if (Outcome<> scanned = scan_segments(*indexes); !scanned || plan_.has(Kind::kUnrepairable)) return scanned;
    check_end();
    const bool rewrites = std::ranges::any_of(plan_.segments, [](const auto& s) { return s.rewritten() || s.removed; });
    if (rewrites) {
      if (Outcome<> planned = plan_.loss.offsets > 0 ? plan_markers(plan_, names_) : Outcome<>(); !planned)
        return planned;
      indexes.emplace(plan_);
      index_faults_.clear();
      for (const SegmentPlan& segment : plan_.segments) {
        if (segment.removed) continue;
        Outcome<SegmentBytes> bytes = segment.repaired(plan_.markers, plan_.epochs);
        Outcome<> checked = bytes ? check_indexes(*indexes, segment, *bytes) : std::unexpected(bytes.error());
        if (!checked) return checked;
      }
    }
    if (plan_.loss.offsets > 0 && may_be_tiered()) plan_.replacements[path_of(storage::kPrefixRequest)] = "";
    report_indexes();
    Outcome<> done = check_snapshots();
    check_epochs(indexes->epochs());
    if (plan_.has(Kind::kDamage)) refuse_if_unsafe(rewrites);
    // Apache Kafka trusts the clean-shutdown marker even for a partition that it lists, and would not recover that one.
    const bool unrecovered =
        directory_.clean && !expected_.clean && !is_metadata_ && swaps_.empty() && !plan_.findings.empty();
    plan_.needed = !plan_.has(Kind::kUnrepairable) && (plan_.has(Kind::kDamage) || unrecovered);
    return done;
  }

  void refuse_if_unsafe(bool rewrites) {
    if (is_metadata_ && (rewrites || !plan_.checkpoints.empty())) {
      plan_.note(Kind::kUnrepairable, plan_.path,
                 "each record of the metadata log depends on the earlier ones, so its segments are not repaired",
                 fmt::format("restore it from a copy, or start the broker, and create the empty file {} after its "
                             "report. The next start drops all metadata changes from the damage on",
                             storage::kAcceptLossMarker));
    } else if (!swaps_.empty()) {
      plan_.note(Kind::kUnrepairable, plan_.path, "the interrupted compaction has to be finished first",
                 "start and stop the broker, and repair again");
    }
  }

  // Puts the results of an interrupted compaction in the place of their sources, as the broker will.
  Outcome<> check_swaps() {
    const std::string suffix = std::string(storage::kLogSuffix) + storage::kSwapSuffix;
    for (const std::string& name : names_) {
      const std::optional<int64_t> base = offset_in_name(name, suffix);
      // A .cleaned file shows that the .swap files from its offset on are incomplete.
      const auto voids_it = [&](const std::string& other) {
        return other.ends_with(storage::kCleanedSuffix) && other.substr(0, other.find('.')) < name;
      };
      if (!base || std::ranges::any_of(names_, voids_it)) continue;
      Outcome<SegmentBytes> bytes = SegmentBytes::open(path_of(name));
      const auto scan = bytes ? scan_segment(*bytes, {.base_offset = *base}) : std::unexpected(bytes.error());
      if (!scan) return std::unexpected(scan.error());
      if (!scan->fixes.empty() || !std::ranges::all_of(scan->holes, &Hole::undecodable)) {
        plan_.note(Kind::kUnrepairable, path_of(name), "this result of an interrupted compaction is damaged",
                   "move all *.swap files out of the directory, and repair again");
        continue;
      }
      plan_.note(Kind::kLeftover, path_of(name), "a compaction was interrupted", "the broker finishes it");
      swaps_.push_back(*base);
      std::erase_if(plan_.segments, [&](const SegmentPlan& segment) {
        return segment.base_offset == *base || (segment.base_offset > *base && segment.base_offset < scan->next_offset);
      });
      plan_.segments.insert(std::ranges::lower_bound(plan_.segments, *base, {}, &SegmentPlan::base_offset),
                            {*base, path_of(name)});
    }
    return {};
  }

  Outcome<> add_journal() {
    const auto entries = directory_.journaled.find({plan_.topic_id, plan_.name});
    if (entries == directory_.journaled.end()) return {};
    const Outcome<int64_t> end = overlay_journal(plan_, entries->second);
    if (!end) return std::unexpected(end.error());
    journal_end_ = *end;
    for (const SegmentPlan& segment : plan_.segments) {
      if (segment.journal.empty()) continue;
      plan_.note(segment.source.empty() && !segment.begun_in_journal ? Kind::kDamage : Kind::kLeftover,
                 log_file(segment),
                 fmt::format("{} appends are only in the commit journal, which Apache Kafka does not read",
                             segment.journal.size()),
                 "write them into the segment");
    }
    return {};
  }

  // An empty segment stands for the missing oldest ones. In a tiered log, it could hide remote records.
  void add_missing_oldest() {
    if (plan_.segments.empty() || may_be_tiered()) return;
    const LogHole gap{.kind = LogHole::Kind::kGap,
                      .first_offset = std::max(expected_.local_start, expected_.log_start),
                      .end_offset = plan_.segments.front().base_offset};
    if (gap.end_offset - gap.first_offset > INT32_MAX || remedy_for(gap) != Remedy::kPlaceholder) return;
    plan_.segments.insert(plan_.segments.begin(), {.base_offset = gap.first_offset});
  }

  Outcome<> scan_segments(IndexChecker& indexes) {
    std::vector<BatchScan> scans;
    std::vector<uint64_t> sizes;
    EpochRuns runs;
    bool intact = true;
    for (size_t i = 0; i < plan_.segments.size(); ++i) {
      const SegmentPlan& segment = plan_.segments[i];
      const bool last = i + 1 == plan_.segments.size();
      const int64_t limit = last ? INT64_MAX : plan_.segments[i + 1].base_offset;
      const SegmentLimits limits{segment.base_offset, limit, last ? expected_.durable_end : limit,
                                 !is_recovered(i) && epochs_ ? &*epochs_ : nullptr};
      Outcome<SegmentBytes> bytes = segment.replayed();
      if (!bytes) return std::unexpected(bytes.error());
      Outcome<BatchScan> scan = bytes->size() > INT32_MAX ? BatchScan{.foreign = "the file is larger than 2 GiB"}
                                                          : scan_segment(*bytes, limits);
      if (!scan) return std::unexpected(scan.error());
      if (!scan->foreign.empty()) {
        plan_.note(Kind::kUnrepairable, log_file(segment), scan->foreign,
                   "let the broker that wrote it copy the records to a new topic");
        return {};
      }
      // The indexes of an intact partition are checked while the segment is in the page cache.
      intact = intact && scan->holes.empty() && scan->fixes.empty();
      if (Outcome<> checked = intact ? check_indexes(indexes, segment, *bytes) : Outcome<>(); !checked) return checked;
      runs.add(scan->epochs);
      sizes.push_back(bytes->size());
      scans.push_back(std::move(*scan));
    }
    // Only the checkpoint knows where an epoch began among lost offsets.
    plan_.epochs = epochs_ && runs.agree_with(*epochs_, expected_.log_start) ? *epochs_ : runs.epochs();
    for (size_t i = 0; i < scans.size() && !plan_.segments[i].removed; ++i) judge(i, std::move(scans[i]), sizes);
    return {};
  }

  // Adds the offsets that are missing after a segment to its holes.
  void add_missing_offsets(size_t index, BatchScan& scan, uint64_t size) {
    const bool last = index + 1 == plan_.segments.size();
    const int64_t following = last ? expected_.durable_end : plan_.segments[index + 1].base_offset;
    if (following - plan_.segments[index].base_offset > INT32_MAX) return;
    if (!scan.holes.empty() && scan.holes.back().end == size) {
      scan.holes.back().end_offset = std::max(scan.holes.back().end_offset, following);
    } else {
      scan.holes.push_back({size, size, scan.next_offset, following, std::nullopt,
                            last ? "the log ends too early" : "the next segment does not continue this one"});
    }
  }

  [[nodiscard]] LogHole describe(size_t index, const Hole& hole, uint64_t size) const {
    const bool last = index + 1 == plan_.segments.size();
    LogHole::Kind kind = LogHole::Kind::kBytes;
    if (hole.begin == size) kind = last ? LogHole::Kind::kShortEnd : LogHole::Kind::kGap;
    if (hole.begin < size && hole.end == size && !last && hole.first_offset == plan_.segments[index + 1].base_offset) {
      Outcome<SegmentBytes> bytes = plan_.segments[index].replayed();
      if (bytes && storage::is_padding(*bytes, hole.begin)) kind = LogHole::Kind::kPadding;
    }
    return {.kind = kind,
            .first_offset = hole.first_offset,
            .end_offset = hole.end_offset,
            // Recovery does not decode records, so it never cuts a batch with a valid CRC.
            .may_be_torn = is_recovered(index) && !hole.undecodable,
            .bounded = hole.end < size || !last};
  }

  // Carries out the table's verdict on each hole of a segment.
  void judge(size_t index, BatchScan scan, const std::vector<uint64_t>& sizes) {
    SegmentPlan& segment = plan_.segments[index];
    add_missing_offsets(index, scan, sizes[index]);
    end_ = scan.next_offset;
    plan_.records += scan.records;
    for (Hole& hole : scan.holes) {
      const Remedy remedy = remedy_for(describe(index, hole, sizes[index]));
      if (remedy == Remedy::kIgnore) continue;
      if (remedy == Remedy::kCut) {
        std::erase_if(scan.fixes, [&](const HeaderFix& fix) { return fix.edit.begin >= hole.begin; });
        cut_tail(index, hole, sizes);
        break;
      }
      end_ = std::max(end_, hole.end_offset);
      drop(segment, std::move(hole), remedy == Remedy::kTrim && is_recovered(index) ? Kind::kLeftover : Kind::kDamage);
    }
    for (const HeaderFix& fix : scan.fixes) {
      plan_.note(Kind::kDamage, log_file(segment),
                 fmt::format("position {}: the {} of the batch with offset {} is damaged", fix.edit.begin, fix.field,
                             fix.offset),
                 "correct the header, which loses nothing");
    }
    segment.fixes = std::move(scan.fixes);
  }

  void drop(SegmentPlan& segment, Hole hole, Kind kind) {
    const int64_t offsets = hole.end_offset - hole.first_offset;
    const Loss loss{offsets, hole.records.value_or(offsets), hole.end - hole.begin, hole.records || offsets == 0};
    const std::string range = fmt::format("offsets {} to {}", hole.first_offset, hole.end_offset - 1);
    std::string remedy = "give up " + range;
    if (loss.bytes > 0) {
      remedy = fmt::format("drop bytes {} to {}{}", hole.begin, hole.end - 1, offsets > 0 ? " with " + range : "");
    }
    plan_.note(kind, log_file(segment), fmt::format("position {}: {}", hole.begin, hole.reason),
               fmt::format("{} ({}){}", remedy, loss.text(), tier_ ? ", except those in the object store" : ""));
    plan_.loss.add(loss);
    segment.holes.push_back(std::move(hole));
  }

  void cut_tail(size_t index, const Hole& hole, const std::vector<uint64_t>& sizes) {
    uint64_t bytes = sizes[index] - hole.begin;
    for (size_t later = index + 1; later < sizes.size(); ++later) {
      plan_.segments[later].removed = true;
      bytes += sizes[later];
    }
    end_ = hole.first_offset;
    plan_.segments[index].holes.push_back({hole.begin, sizes[index], end_, end_});
    plan_.loss.bytes += bytes;
    plan_.note(
        Kind::kLeftover, log_file(plan_.segments[index]), fmt::format("position {}: {}", hole.begin, hole.reason),
        fmt::format("truncate the log at offset {}; the {} bytes from there on are not known to have been synced", end_,
                    bytes));
  }

  void check_end() {
    if (plan_.segments.empty()) {
      end_ = std::max(expected_.log_start, expected_.durable_end);
      const LogHole all{.kind = LogHole::Kind::kShortEnd, .first_offset = expected_.log_start};
      if ((!evidence_.files.deleted.empty() && !tier_) || remedy_for(all) == Remedy::kIgnore) return;
      const Loss loss{expected_.durable_end - expected_.log_start, expected_.durable_end - expected_.log_start, 0,
                      false};
      plan_.segments.push_back({.base_offset = expected_.durable_end});
      // A log that begins after its checkpointed start would look like a new loss, but a higher start would make the
      // leader of a tiered log delete the remote segments.
      if (may_be_tiered()) {
        plan_.replacements[plan_.file(expected_.durable_end, storage::kAcceptedGapSuffix)] = "";
      } else {
        plan_.checkpoints.emplace_back(storage::kLogStartOffsetCheckpoint, expected_.durable_end);
      }
      plan_.loss.add(loss);
      plan_.note(Kind::kDamage, plan_.path, "there are no segment files",
                 fmt::format("give up offsets {} to {} ({}){}", expected_.log_start, expected_.durable_end - 1,
                             loss.text(), tier_ ? ", except those in the object store" : ""));
      return;
    }
    if (std::max(end_, expected_.log_start) < marked_end_) {
      plan_.note(Kind::kUnrepairable, plan_.path,
                 fmt::format("the log ends at offset {}, too far before its durable mark {}", end_, marked_end_),
                 fmt::format("restore its segments, or create the empty file {} in it", storage::kAcceptLossMarker));
    } else if (std::max(end_, expected_.log_start) < evidence_.claims.recovery_point) {
      plan_.checkpoints.emplace_back(storage::kRecoveryPointCheckpoint, end_);
      plan_.note(Kind::kDamage, plan_.path,
                 fmt::format("the recovery point {} is more than a segment beyond the log's end",
                             evidence_.claims.recovery_point),
                 fmt::format("set it to {}", end_));
    }
    if (expected_.log_start <= end_) return;
    const std::string problem =
        fmt::format("the log start offset {} is beyond the log's end {}", expected_.log_start, end_);
    if (expected_.clean && expected_.log_start > expected_.durable_end) {
      int64_t start = plan_.segments.front().base_offset;
      // Apache Kafka writes no tier marker, and keeps the leader epochs of the remote records.
      if (may_be_tiered() && epochs_ && !epochs_->entries().empty()) {
        start = std::min(start, epochs_->entries().front().start_offset);
      }
      plan_.checkpoints.emplace_back(storage::kLogStartOffsetCheckpoint, tier_ ? tier_->log_start_offset : start);
      plan_.note(Kind::kDamage, plan_.path, problem, "start at the oldest segment, so deleted records may reappear");
    } else {
      plan_.note(Kind::kLeftover, plan_.path, problem, "the broker renames the segments to *.cut and continues empty");
    }
  }

  Outcome<> check_indexes(IndexChecker& indexes, const SegmentPlan& segment, SegmentBytes& bytes) {
    Outcome<IndexFaults> faults = indexes.check(segment, bytes);
    if (!faults) return std::unexpected(faults.error());
    if (std::ranges::count(swaps_, segment.base_offset) == 0) index_faults_[segment.base_offset] = std::move(*faults);
    return {};
  }

  void report_indexes() {
    for (size_t i = 0; i < plan_.segments.size(); ++i) {
      SegmentPlan& segment = plan_.segments[i];
      IndexFaults& faults = index_faults_[segment.base_offset];
      segment.reindex = !segment.removed && (segment.rewritten() || faults.offsets || faults.times);
      // Apache Kafka leaves the newest indexes of the metadata log preallocated even after a clean shutdown.
      const bool harmless = is_recovered(i) || (is_metadata_ && i + 1 == plan_.segments.size());
      const auto report = [&](const char* suffix) {
        // The changes to a segment already explain why its indexes change.
        if (segment.rewritten()) return;
        plan_.note(harmless ? Kind::kLeftover : Kind::kDamage, plan_.file(segment.base_offset, suffix),
                   "the index is missing or does not match the batches", "rebuild it");
      };
      if (faults.offsets) report(storage::kOffsetIndexSuffix);
      if (faults.times) report(storage::kTimeIndexSuffix);
      if (!faults.transactions) continue;
      report(storage::kTransactionIndexSuffix);
      if (faults.transactions->empty()) faults.transactions.reset();
      plan_.replacements[plan_.file(segment.base_offset, storage::kTransactionIndexSuffix)] = faults.transactions;
    }
  }

  // Returns whether the damaged snapshot has to stay, because a load accepts a missing one without asking the store.
  bool leave_to_store(int64_t offset, const std::string& name) {
    if (!may_be_tiered() || plan_.segments.empty() || offset != plan_.segments.front().base_offset) return false;
    if (remedy_for({.kind = LogHole::Kind::kStartSnapshot, .first_offset = offset}) != Remedy::kAskStore) return false;
    if (!evidence_.files.has_prefix_request) plan_.replacements[path_of(storage::kPrefixRequest)] = "";
    plan_.note(evidence_.files.has_prefix_request ? Kind::kLeftover : Kind::kDamage, path_of(name),
               "the producer snapshot at the oldest segment is damaged",
               "let the broker replace it, from the object store if the topic is tiered");
    return true;
  }

  Outcome<> check_snapshots() {
    for (const std::string& name : names_) {
      const std::optional<int64_t> offset = offset_in_name(name, storage::kSnapshotSuffix);
      if (!offset) continue;
      const Result<std::string> bytes = read_file(files(), path_of(name), storage::kMaxSnapshotBytes);
      if (!bytes && bytes.error().code != EFBIG) return file_error(path_of(name), bytes.error());
      const bool valid = bytes && storage::decode_producer_snapshot(as_bytes(*bytes));
      if (valid ? *offset <= end_ : leave_to_store(*offset, name)) continue;
      plan_.replacements[path_of(name)] = std::nullopt;
      plan_.note(
          valid || (!expected_.clean && *offset >= evidence_.claims.recovery_point) ? Kind::kLeftover : Kind::kDamage,
          path_of(name), valid ? "the producer snapshot is beyond the log's end" : "the producer snapshot is damaged",
          "remove it; the producer state is then rebuilt from the batches");
    }
    return {};
  }

  Outcome<> read_evidence() {
    const auto checkpoint = [this](const char* file) { return directory_.checkpoint(file, plan_.name); };
    const std::optional<int64_t> recovery_point = checkpoint(storage::kRecoveryPointCheckpoint);
    const std::optional<int64_t> clean_end = checkpoint(storage::kCleanerCheckpoint);
    const std::optional<int64_t> mark = directory_.mark(plan_.topic_id, id_.partition);
    marked_end_ = std::max(mark.value_or(0), journal_end_.value_or(0));
    storage::Evidence known{
        .claims = {.clean = directory_.clean && !directory_.left_offline.contains(plan_.name) && !journal_end_,
                   .recovery_point = recovery_point.value_or(0),
                   .log_start_offset = checkpoint(storage::kLogStartOffsetCheckpoint).value_or(0),
                   .durable_offset = std::max(recovery_point.value_or(0), marked_end_),
                   .clean_end = clean_end.value_or(0),
                   .at_startup = true},
        .inherited = directory_.inherited,
        .files = storage::classify_partition_files({names_.begin(), names_.end()}),
        .policy_unknown = topic_ == nullptr,
        .end_unknown = !recovery_point && !mark};
    known.config.replicated = directory_.of_member;
    known.config.compact_policy = !swaps_.empty() || (topic_ != nullptr ? topic_->compacted : clean_end.has_value());
    known.config.remote_topic = topic_ != nullptr && topic_->tiered;
    // The interrupted compaction and the journal have changed the list.
    known.files.segments.clear();
    for (const SegmentPlan& segment : plan_.segments) {
      known.files.segments.push_back(
          {segment.base_offset, files().exists(plan_.file(segment.base_offset, storage::kOffsetIndexSuffix))});
    }
    std::string path;
    Result<storage::Evidence> read = storage::read_evidence(files(), plan_.path, std::move(known), path);
    if (!read) return file_error(path, read.error());
    evidence_ = std::move(*read);
    expected_ = storage::expect(evidence_);
    if (evidence_.point_offset > evidence_.claims.durable_offset) plan_.proven_end = evidence_.point_offset;
    if (evidence_.epochs || evidence_.epochs_version.empty()) epochs_.emplace();
    if (evidence_.epochs) epochs_->load(*evidence_.epochs);
    tier_ = evidence_.tier_marker;
    if (!tier_ && evidence_.config.remote_topic) tier_.emplace();
    return {};
  }

  void check_epochs(const EpochRuns& actual) {
    if (epochs_ && actual.agree_with(*epochs_, expected_.log_start)) return;
    const std::string path = path_of(storage::kLeaderEpochCheckpoint);
    storage::LeaderEpochs rebuilt = actual.epochs();
    if (tier_ && !plan_.segments.empty()) {
      const int64_t oldest = plan_.segments.front().base_offset;
      tier_->update(epochs_.value_or(storage::LeaderEpochs()), oldest);
      rebuilt = tier_->followed_by(rebuilt, oldest);
      // Without a marker, the broker would take the log start from the rebuilt epochs.
      if (!files().exists(path_of(storage::kTierMarker))) {
        plan_.replacements[path_of(storage::kTierMarker)] = tier_->text();
        plan_.replacements[path_of(storage::kTierGuard)] = "";
      }
    }
    // The store has the leader epochs that no local file has any more.
    if (may_be_tiered() && !plan_.segments.empty() && plan_.segments.front().base_offset > expected_.log_start &&
        (!tier_ || tier_->epochs.entries().empty())) {
      plan_.replacements[path_of(storage::kPrefixRequest)] = "";
    }
    plan_.replacements[path] = storage::format_leader_epochs(rebuilt.entries());
    plan_.note(expected_.clean ? Kind::kDamage : Kind::kLeftover, path,
               "the file is missing or does not match the batches", "rebuild it");
  }

  const LogDirectory& directory_;
  storage::TopicPartition id_;
  PartitionPlan plan_;
  const Catalog::Topic* topic_;
  bool is_metadata_;
  storage::Evidence evidence_;
  storage::Expected expected_;
  std::optional<int64_t> journal_end_;
  int64_t marked_end_ = 0;  // A durable mark or the commit journal reaches this offset. Both have checksums.
  int64_t end_ = 0;         // The repaired log ends here.
  std::vector<std::string> names_;
  std::vector<int64_t> swaps_;
  std::optional<storage::LeaderEpochs> epochs_;  // It is missing if the file cannot be parsed.
  std::optional<storage::TierMarker> tier_;      // It is set for a tiered log.
  std::map<int64_t, IndexFaults> index_faults_;
};

}  // namespace

Outcome<PartitionPlan> check_partition(const LogDirectory& directory, const std::string& name) {
  return PartitionChecker(directory, name).run();
}

}  // namespace pelton::cli::logs
