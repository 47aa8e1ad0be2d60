#include "tools/cli/log/log_transactions.h"

#include <fmt/format.h>

#include <cstdint>

#include "storage/log/repair/lost_markers.h"

namespace pelton::cli::logs {
namespace {

void note_marker_decision(PartitionPlan& plan, const storage::LostMarkers::Decision& decision) {
  using enum storage::LostMarkers::Decision::Kind;
  const auto note = [&](const char* problem, const std::string& remedy) {
    plan.note(Finding::Kind::kDamage, plan.file(decision.segment_base, storage::kLogSuffix),
              fmt::format("the transaction of producer {} with offset {} {}", decision.producer_id,
                          decision.last_offset, problem),
              remedy);
  };
  switch (decision.kind) {
    case kStaysOpen:
    case kContinues:
      return note(
          "is open at lost offsets, and may lack records or its marker",
          decision.kind == kStaysOpen ? "leave its outcome to the broker" : "leave its outcome to the next marker");
    case kNoPlace:
      return note("has no marker, and no lost offset is left for one", "leave its outcome to the next marker");
    case kAborted:
    case kCommitted:
      return note("has lost its marker",
                  fmt::format("write {} marker at offset {}", decision.kind == kAborted ? "an abort" : "a commit",
                              decision.marker_offset));
  }
}

template <class Visit>
Outcome<> for_each_repaired_header(const PartitionPlan& plan, const SegmentPlan& segment, const Visit& visit) {
  Outcome<SegmentBytes> bytes = segment.repaired({}, plan.epochs);
  if (!bytes) return std::unexpected(bytes.error());
  return for_each_header(*bytes, [&](const proto::BatchView& batch, uint64_t) { visit(batch); });
}

}  // namespace

Outcome<> plan_markers(PartitionPlan& plan, const std::vector<std::string>& file_names) {
  storage::LostMarkers lost(files(), plan.path, file_names);
  for (const SegmentPlan& segment : plan.segments) {
    if (segment.holes.empty()) continue;
    for (const Hole& hole : segment.holes) {
      lost.add_hole({hole.first_offset, hole.end_offset}, segment.base_offset, hole.begin < hole.end);
    }
    const auto check = [&](const proto::BatchView& batch) { lost.check_index(segment.base_offset, batch); };
    if (Outcome<> walked = for_each_repaired_header(plan, segment, check); !walked) return walked;
  }
  const auto take = [&](const proto::BatchView& batch) { lost.take(batch); };
  for (const SegmentPlan& segment : plan.segments) {
    if (segment.removed) continue;
    if (Outcome<> walked = for_each_repaired_header(plan, segment, take); !walked) return walked;
  }
  lost.finish();
  plan.markers = lost.markers();
  for (const auto& decision : lost.decisions()) note_marker_decision(plan, decision);
  return {};
}

}  // namespace pelton::cli::logs
