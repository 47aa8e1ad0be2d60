#include "tools/cli/log/log_journal.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace pelton::cli::logs {
namespace {

// Follows the intact batches of a segment file, to find those that contradict a journal entry.
class SegmentFollower {
 public:
  explicit SegmentFollower(SegmentBytes& bytes) : bytes_(bytes) {}

  // The entries must ascend.
  bool contradicts(const storage::JournaledBatches& entry) {
    const uint64_t end = entry.position + entry.bytes.size();
    while (position_ < std::min(end, bytes_.size())) {
      const std::optional<size_t> size = intact_size(bytes_, position_);
      if (size && position_ + *size > entry.position && !is_in(entry)) return true;
      position_ = size ? position_ + *size : skip_damage(bytes_, position_, 0, INT64_MAX);
    }
    return false;
  }

 private:
  // A batch with the same CRC is the entry's batch, possibly with damage in fields that the CRC does not cover.
  bool is_in(const storage::JournaledBatches& entry) {
    if (position_ < entry.position || position_ - entry.position + proto::kBatchHeaderSize > entry.bytes.size()) {
      return false;
    }
    const std::optional<proto::BatchView> header = bytes_.header(position_);
    return header && header->crc() == proto::BatchView(Bytes(entry.bytes).subspan(position_ - entry.position)).crc();
  }

  SegmentBytes& bytes_;
  uint64_t position_ = 0;
};

}  // namespace

Outcome<int64_t> overlay_journal(PartitionPlan& plan, std::span<const storage::JournaledBatches> entries) {
  int64_t end = 0;
  const auto superseded = [&] {
    plan.note(Finding::Kind::kLeftover, plan.path,
              fmt::format("offsets {} to {} of the commit journal were replaced by a broker that ignores the journal",
                          entries.front().base_offset, entries.back().next_offset - 1),
              "keep them in a file named *.journal.cut");
    return end;
  };
  while (!entries.empty()) {
    const int64_t base = entries.front().segment_base;
    const storage::JournalBegins begins = entries.front().begins;
    if (begins != storage::JournalBegins::kLog && !plan.segments.empty() &&
        entries.front().next_offset <= plan.segments.front().base_offset) {
      entries = entries.subspan(1);
      continue;
    }
    auto segment = std::ranges::lower_bound(plan.segments, base, {}, &SegmentPlan::base_offset);
    const bool begun = begins != storage::JournalBegins::kNothing;
    if (segment == plan.segments.end() || (begun && segment->base_offset >= entries.front().next_offset)) {
      segment = plan.segments.insert(segment, {.base_offset = base});
      segment->begun_in_journal = begun;
    }
    if (segment->base_offset != base || !segment->journal.empty()) return superseded();
    const int64_t limit = segment + 1 == plan.segments.end() ? INT64_MAX : (segment + 1)->base_offset;
    Outcome<SegmentBytes> bytes = SegmentBytes::open(segment->source);
    if (!bytes) return std::unexpected(bytes.error());
    SegmentFollower follower(*bytes);
    for (uint64_t covered = 0; !entries.empty() && entries.front().segment_base == base; entries = entries.subspan(1)) {
      const storage::JournaledBatches& entry = entries.front();
      if (entry.next_offset <= end) continue;  // Two journals can hold the same batches.
      const bool conflict = entry.next_offset > limit || entry.position < covered || follower.contradicts(entry);
      const bool present = std::ranges::equal(bytes->read(entry.position, entry.bytes.size()), entry.bytes);
      if (!bytes->status()) return std::unexpected(bytes->status().error());
      if (conflict) return superseded();
      covered = entry.position + entry.bytes.size();
      if (!present) segment->journal.push_back({entry.position, covered, entry.bytes});
      end = entry.next_offset;
    }
  }
  return end;
}

}  // namespace pelton::cli::logs
