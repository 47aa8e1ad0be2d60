#include "storage/log/recovery/load_plan.h"

#include <algorithm>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

using HoleKind = LogHole::Kind;

// ---------------------------------------------------------------- what the log must contain

// A start that is too low only brings deleted records back, but one that is too high makes the leader delete remote
// segments. Returns the offset below which the records need no local segment.
int64_t expect_tiered_start(const Evidence& evidence, int64_t oldest, Expected& expected) {
  const std::optional<TierMarker>& stored = evidence.tier_marker;
  if (!evidence.config.remote_topic && (!stored || stored->log_start_offset == stored->local_start_offset)) return 0;
  TierMarker& tier = expected.tier.emplace(stored.value_or(TierMarker()));
  LeaderEpochs listed;
  if (evidence.epochs) listed.load(*evidence.epochs);
  if (!stored) {
    // Apache Kafka has tiered the log, or nothing has yet. Both keep the leader epochs from the log start on.
    if (!listed.entries().empty()) tier.log_start_offset = listed.entries().front().start_offset;
  } else if (!evidence.files.has_tier_guard && !evidence.claims.after_truncation) {
    // A release without tiered storage removes the guard, and raises the start to the oldest segment.
    expected.log_start = std::min(expected.log_start, tier.log_start_offset);
  }
  expected.log_start = tier.log_start_offset = std::max(expected.log_start, std::min(tier.log_start_offset, oldest));
  tier.update(listed, oldest);
  expected.tier_outdated = stored ? !evidence.files.has_tier_guard || stored->epochs.latest() < tier.epochs.latest()
                                  : expected.log_start < oldest;
  // Apache Kafka deletes uploaded segments without updating the marker.
  if (evidence.inherited) return INT64_MAX;
  return stored || evidence.files.has_tier_guard ? stored.value_or(TierMarker()).local_start_offset : 0;
}

// A log can roll at its checkpointed recovery point, which then does not cover the snapshot and indexes of that roll.
int64_t resumed_scan_start(const Evidence& evidence, int64_t recovery_point) {
  const int64_t base = evidence.resume ? evidence.resume->segment_base : 0;
  const auto next = std::ranges::upper_bound(evidence.files.segments, base, {}, &SegmentFiles::base_offset);
  const bool rolled_there = next != evidence.files.segments.end() && next->base_offset == recovery_point;
  return rolled_there && !evidence.claims.after_truncation ? base : std::max(recovery_point, base);
}

void expect_durable_end(const Evidence& evidence, int64_t oldest, Expected& expected) {
  if (const auto replay = std::ranges::lower_bound(evidence.files.replays, oldest);
      replay != evidence.files.replays.end()) {
    expected.clean = false;
    expected.recovery_point = std::min(expected.recovery_point, *replay);
  }
  if (evidence.resume && !expected.clean) {
    expected.resume = &*evidence.resume;
    expected.recovery_point = resumed_scan_start(evidence, expected.recovery_point);
  }
  expected.durable_end = std::max(expected.durable_end, evidence.point_offset);
  const int64_t newest = evidence.files.segments.back().base_offset;
  if (evidence.claims.after_truncation) expected.durable_end = newest;
  // A .known-gap file can outlive a truncation below it, so it counts only up to the newest segment.
  if (!evidence.files.known_gaps.empty()) expected.known_gaps_end = std::min(evidence.files.known_gaps.back(), newest);
}

// Returns the first offset that the log is known to have held, or INT64_MAX.
int64_t first_held_offset(const Evidence& evidence, const Expected& expected) {
  if (!evidence.config.replicated) {
    if (evidence.inherited || evidence.accepting || expected.tier || evidence.is_metadata_log) return INT64_MAX;
    // A crash can hide that retention has deleted segments, but retention leaves no index without its segment.
    const auto lone = std::ranges::lower_bound(evidence.files.lone_indexes, expected.log_start);
    const bool was_durable =
        evidence.epochs && lone != evidence.files.lone_indexes.end() && *lone < expected.durable_end;
    if (!expected.clean && !evidence.claims.was_served) return was_durable ? *lone : INT64_MAX;
  }
  // Retention raises the start of the first leader epoch at once, but the checkpointed log start only later.
  if (evidence.epochs) return evidence.epochs->empty() ? INT64_MAX : evidence.epochs->front().start_offset;
  // Before a replica's first sync, a power loss can take its first segment and its epoch file, and keep later segments.
  const bool never_synced = !expected.clean && expected.durable_end <= expected.log_start;
  const bool is_vouched_for = evidence.accepting || evidence.inherited || evidence.files.has_adopt_marker;
  return never_synced && !is_vouched_for ? expected.log_start : INT64_MAX;
}

bool lacks_remote_history(const Evidence& evidence, int64_t start) {
  if (!evidence.config.remote_storage || evidence.config.replicated || evidence.claims.after_truncation) return false;
  if (evidence.files.segments.empty()) {
    const bool had_records = evidence.tier_marker && evidence.tier_marker->local_start_offset > start;
    // Otherwise the table refuses the log.
    return evidence.claims.durable_offset <= start && (had_records || !evidence.remembers_records);
  }
  return !evidence.files.has_tier_marker && evidence.files.segments.front().base_offset > start &&
         (!evidence.epochs || evidence.epochs->empty());
}

// ---------------------------------------------------------------- the conditions of the table

bool is_in_gap(const LogHole& gap, int64_t offset) { return offset >= gap.first_offset && offset < gap.end_offset; }

// A power loss can undo the first rename of a deletion, and keep the later ones.
bool has_deleted_segment(const Evidence& evidence, const LogHole& gap) {
  return std::ranges::any_of(evidence.files.deleted, [&](int64_t base) { return is_in_gap(gap, base); });
}

bool is_explained_by_deletion(const Evidence& evidence, const LogHole& gap) {
  return (evidence.config.delete_policy || !evidence.config.compact_policy) && has_deleted_segment(evidence, gap);
}

// Pelton leaves its gaps inside segments, unless the offsets would not fit. Apache Kafka's compaction leaves them
// between segments, but then it leaves no index.
bool is_explained_by_compaction(const Evidence& evidence, const LogHole& gap) {
  const bool may_be_kafkas = evidence.inherited || !evidence.config.replicated;
  const bool compacts =
      evidence.config.compact_policy || (evidence.policy_unknown && may_be_kafkas && !gap.may_be_torn);
  if (gap.covers_marker || (!compacts && gap.end_offset > evidence.claims.clean_end)) return false;
  if (gap.end_offset - gap.first_offset > kMaxGapInSegment) return true;
  // A load puts an empty segment without indexes in the place of missing oldest ones.
  const auto at_gap =
      std::ranges::lower_bound(evidence.files.segments, gap.first_offset, {}, &SegmentFiles::base_offset);
  if (at_gap != evidence.files.segments.end() && at_gap->base_offset == gap.first_offset && !at_gap->has_offset_index) {
    return false;
  }
  return (may_be_kafkas || evidence.policy_unknown) &&
         !std::ranges::binary_search(evidence.files.lone_indexes, gap.first_offset);
}

// The file names only the end of the gap, which may have grown since it was reported.
bool is_accepted_gap(const Evidence& evidence, const LogHole& gap) {
  const auto reported = evidence.reported_gap_starts.find(gap.end_offset);
  return std::ranges::binary_search(evidence.files.accepted_gaps, gap.end_offset) &&
         (reported == evidence.reported_gap_starts.end() || reported->second <= gap.first_offset);
}

bool is_harmless(const Expected& expected, const LogHole& hole) {
  if (hole.kind == HoleKind::kStartSnapshot) {
    return !(expected.tier || expected.evidence->policy_unknown) || expected.log_start >= hole.first_offset;
  }
  const int64_t first = std::max(hole.first_offset, expected.log_start);
  if (hole.kind == HoleKind::kShortEnd) return first >= expected.durable_end;
  return hole.kind == HoleKind::kGap &&
         (first >= hole.end_offset || is_explained_by_deletion(*expected.evidence, hole) ||
          is_accepted_gap(*expected.evidence, hole));
}

// Somebody has copied the segments alone, because a broker also leaves indexes, epochs or a durable offset.
bool has_only_segments(const Evidence& evidence) {
  return evidence.claims.durable_offset == 0 && !evidence.epochs && evidence.files.lone_indexes.empty() &&
         std::ranges::none_of(evidence.files.segments, &SegmentFiles::has_offset_index);
}

// Returns whether the segments after a gap are valid without it. Otherwise a crash may have left it, and the log then
// has to be a prefix of what was written.
bool is_settled_gap(const Expected& expected, const LogHole& gap) {
  const Evidence& evidence = *expected.evidence;
  // Only durable records are compacted. A single node can lack the evidence for that if its files come from elsewhere.
  const bool from_elsewhere =
      evidence.inherited || evidence.end_unknown || evidence.claims.was_served || has_only_segments(evidence);
  const bool may_be_compacted =
      evidence.config.compact_policy &&
      (evidence.config.replicated ? gap.first_offset < expected.durable_end
                                  : from_elsewhere || gap.end_offset <= evidence.claims.clean_end);
  return !gap.may_be_torn || gap.end_offset <= std::max(expected.durable_end, expected.known_gaps_end) ||
         may_be_compacted || gap.end_offset - gap.first_offset > kMaxGapInSegment || has_deleted_segment(evidence, gap);
}

// Elections and followers rely on the end of the log and its epoch, so a lost tail must not pass for damage.
bool can_heal_bytes(const Expected& expected, const LogHole& hole) {
  const bool was_durable = hole.first_offset < hole.end_offset && hole.end_offset <= expected.durable_end;
  return hole.correctable || (was_durable && hole.bounded);
}

bool is_torn_tail(const Expected& expected, const LogHole& hole) {
  const int64_t first =
      hole.kind == HoleKind::kGap ? std::max(hole.first_offset, expected.log_start) : hole.first_offset;
  return hole.may_be_torn && first >= std::max(expected.durable_end, expected.known_gaps_end);
}

Loss loss_of_cut(const Expected& expected, const LogHole& hole) {
  if (hole.kind == HoleKind::kStartSnapshot) return {};
  // A batch in an unknown format has at least one offset.
  const int64_t least = is_torn_tail(expected, hole) && hole.kind != HoleKind::kForeignFormat ? 0 : 1;
  return {hole.first_offset, std::max({expected.durable_end, hole.log_end, hole.first_offset + least})};
}

}  // namespace

Expected expect(const Evidence& evidence) {
  Expected expected{.evidence = &evidence,
                    .log_start = std::max<int64_t>(evidence.claims.log_start_offset, 0),
                    .durable_end = evidence.claims.durable_offset,
                    .clean = evidence.claims.clean,
                    .recovery_point = evidence.claims.recovery_point};
  expected.needs_store = lacks_remote_history(evidence, expected.log_start);
  expected.local_start = expected.log_start;
  if (evidence.files.segments.empty()) return expected;
  const int64_t oldest = evidence.files.segments.front().base_offset;
  const int64_t remote_end = expect_tiered_start(evidence, oldest, expected);
  expect_durable_end(evidence, oldest, expected);
  expected.local_start = std::min(oldest, std::max(first_held_offset(evidence, expected), remote_end));
  return expected;
}

// ---------------------------------------------------------------- the table

// The first matching row decides.
Remedy judge_hole(const Expected& expected, const LogHole& hole, Role role, const std::optional<Loss>& accepted) {
  using enum Remedy;
  const bool repairs = role == Role::kRepair;
  const bool is_accepted = accepted && accepted->covers(loss_of_cut(expected, hole));

  if (is_harmless(expected, hole)) return kIgnore;
  if (hole.kind == HoleKind::kPadding) return kTrim;
  // Without that snapshot, transactions that were aborted after they had begun in the store could appear committed.
  if (hole.kind == HoleKind::kStartSnapshot) return accepted || repairs ? kAskStore : kRefuse;
  if (hole.kind == HoleKind::kForeignFormat) return is_accepted ? kCutAccepted : kRefuse;
  if (hole.kind == HoleKind::kGap && is_settled_gap(expected, hole)) {
    if (is_explained_by_compaction(*expected.evidence, hole)) return kIgnore;
    // The replay of the metadata log knows whether a snapshot covers the gap.
    return repairs ? kPlaceholder : expected.evidence->is_metadata_log ? kIgnore : kReport;
  }
  if (role == Role::kReplica && !accepted && can_heal_bytes(expected, hole)) return kHeal;
  if (hole.unreadable) return kRetry;
  // Without any record of the durable end, the batches after a hole may well have been acknowledged.
  if (repairs && expected.evidence->end_unknown && hole.bounded) return kPlaceholder;
  // The operator has given up only what was reported, and the files may hold more.
  if (is_torn_tail(expected, hole)) return !accepted || is_accepted ? kCut : kRefuse;
  if (repairs) return kPlaceholder;
  return is_accepted ? kCutAccepted : kRefuse;
}

namespace {

// Adds the gaps that the log is served with, and the files that keep their explanation.
void plan_gaps(const Expected& expected, std::span<const LogHole> holes, Role role, LoadPlan& plan) {
  const Evidence& evidence = *expected.evidence;
  std::optional<OffsetRange> last_compacted;
  for (const LogHole& hole : holes) {
    if (hole.kind != HoleKind::kGap || hole.end_offset <= expected.log_start) continue;
    const OffsetRange gap{hole.first_offset, hole.end_offset};
    const Remedy remedy = judge_hole(expected, hole, role, std::nullopt);
    if (remedy == Remedy::kReport) plan.gaps.push_back({std::max(gap.begin, expected.log_start), gap.end});
    if (remedy == Remedy::kReport || (is_accepted_gap(evidence, hole) && !evidence.is_metadata_log)) {
      plan.known_gaps.push_back(gap);
    }
    if (remedy != Remedy::kIgnore) continue;
    std::erase(plan.void_acceptances, gap.end);
    if (is_harmless(expected, hole) || evidence.is_metadata_log) {
      std::erase_if(plan.leftovers, [&](int64_t base) { return is_in_gap(hole, base); });
    } else if (evidence.config.compact_policy) {
      last_compacted = gap;
    } else {
      plan.compacted_gaps.push_back(gap.end);
    }
  }
  // A single node would cut the log at Apache Kafka's gaps once its durable end is lost, as in a copy of the directory.
  if (role == Role::kSingleNode && last_compacted &&
      (plan.known_gaps.empty() || plan.known_gaps.back().end < last_compacted->end)) {
    plan.known_gaps.push_back(*last_compacted);
  }
}

// Other files may accept a gap that this load does not look for, such as one in the object store.
std::vector<int64_t> acceptances_between_segments(const Expected& expected) {
  const Evidence& evidence = *expected.evidence;
  if (evidence.files.segments.empty() || evidence.claims.after_truncation || evidence.is_metadata_log ||
      expected.tier) {
    return {};
  }
  std::vector<int64_t> ends = evidence.files.accepted_gaps;
  const int64_t first = std::max(evidence.files.segments.front().base_offset, expected.log_start);
  std::erase_if(ends, [&](int64_t end) {
    return end <= first || !std::ranges::binary_search(evidence.files.segments, end, {}, &SegmentFiles::base_offset);
  });
  return ends;
}

}  // namespace

LoadPlan plan_load(const Expected& expected, std::span<const LogHole> holes, Role role,
                   const std::optional<Loss>& accepted) {
  const Evidence& evidence = *expected.evidence;
  const std::vector<SegmentFiles>& segments = evidence.files.segments;
  LoadPlan plan{.log_start = expected.log_start,
                .void_acceptances = acceptances_between_segments(expected),
                .leftovers = evidence.files.deleted};
  plan_gaps(expected, holes, role, plan);
  for (const LogHole& hole : holes) {
    const Remedy remedy = judge_hole(expected, hole, role, accepted);
    if (remedy == Remedy::kTrim) plan.padding.push_back(hole);
    if (!ends_log(remedy) || remedy <= plan.remedy) continue;
    plan.stop = hole;
    plan.remedy = remedy;
    plan.loss = loss_of_cut(expected, hole);
    // A copy of Apache Kafka's files that no checkpoint describes looks like a torn tail.
    plan.keeps_bytes =
        accepted || (hole.kind == HoleKind::kGap && evidence.config.compact_policy && role == Role::kSingleNode);
    // A replica would never fetch skipped offsets, and its followers could not reach its end. Leader epochs reveal the
    // shorter log instead. On a single node, the checkpoints and the consumers' offsets stay true.
    plan.continued_at = std::max(hole.first_offset, role == Role::kReplica ? 0 : expected.durable_end);
  }
  if (segments.empty()) return plan;
  // The start stays before missing oldest segments, because followers would otherwise delete their copies of them.
  const int64_t first = std::min(segments.front().base_offset, plan.gaps.empty() ? INT64_MAX : plan.gaps.front().begin);
  if (!expected.tier) plan.log_start = std::max(plan.log_start, first);
  // This load may have skipped a gap, but a later one can start from an older recovery point.
  std::erase_if(plan.leftovers, [&](int64_t base) {
    return !evidence.config.compact_policy && base > first && base < segments.back().base_offset;
  });
  return plan;
}

}  // namespace pelton::storage
