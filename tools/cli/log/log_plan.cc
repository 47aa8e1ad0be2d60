#include "tools/cli/log/log_plan.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/format/checkpoint.h"
#include "storage/format/placeholders.h"

namespace pelton::cli::logs {

void Loss::add(const Loss& other) {
  offsets += other.offsets;
  records += other.records;
  bytes += other.bytes;
  exact = exact && other.exact;
}

std::string Loss::text() const {
  return fmt::format("offsets: {}, records: {}{}, bytes: {}", offsets, exact ? "" : "at most ", records, bytes);
}

Outcome<SegmentBytes> SegmentPlan::replayed() const {
  Outcome<SegmentBytes> bytes = SegmentBytes::open(source);
  if (bytes) bytes->apply(journal);
  return bytes;
}

Outcome<SegmentBytes> SegmentPlan::repaired(const Markers& markers, const storage::LeaderEpochs& epochs) const {
  std::vector<Edit> edits;
  edits.reserve(fixes.size() + holes.size());
  for (const HeaderFix& fix : fixes) edits.push_back(fix.edit);
  for (const Hole& hole : holes) {
    Edit& edit = edits.emplace_back(hole.begin, hole.end);
    int64_t next = hole.first_offset;
    for (auto marker = markers.lower_bound(next); marker != markers.lower_bound(hole.end_offset); ++marker) {
      storage::append_placeholders(next, marker->first, epochs, edit.bytes);
      edit.bytes.insert(edit.bytes.end(), marker->second.begin(), marker->second.end());
      proto::set_partition_leader_epoch(MutableBytes(edit.bytes).last(marker->second.size()),
                                        storage::epoch_to_stamp(epochs, marker->first));
      next = marker->first + 1;
    }
    storage::append_placeholders(next, hole.end_offset, epochs, edit.bytes);
  }
  std::ranges::sort(edits, {}, &Edit::begin);
  Outcome<SegmentBytes> bytes = replayed();
  if (bytes) bytes->apply(edits);
  return bytes;
}

bool PartitionPlan::has(Finding::Kind kind) const { return std::ranges::count(findings, kind, &Finding::kind) > 0; }

void PartitionPlan::note(Finding::Kind kind, const std::string& file_path, std::string problem, std::string remedy) {
  findings.push_back({kind, name + file_path.substr(path.size()), std::move(problem), std::move(remedy)});
}

std::optional<int64_t> offset_in_name(const std::string& name, const std::string& suffix) {
  const std::optional<int64_t> offset = storage::parse_number<int64_t>(name.substr(0, name.find('.')));
  return offset && *offset >= 0 && name == storage::segment_file_name(*offset, suffix) ? offset : std::nullopt;
}

}  // namespace pelton::cli::logs
