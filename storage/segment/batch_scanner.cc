#include "storage/segment/batch_scanner.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/segment/kept_files.h"

namespace pelton::storage {
namespace {

constexpr size_t kMagicPosition = proto::kBatchMagicEnd - 1;
constexpr size_t kCrcCoverageBegin = proto::kBatchMagicEnd + sizeof(uint32_t);
constexpr size_t kMaxUncheckedBytes = size_t{4} << 20;

// A copy of the header fields, which outlives the next read.
struct Head {
  uint64_t position = 0;
  uint64_t end = 0;
  int64_t base_offset = 0;
  int64_t span = 0;
  int32_t count = 0;
  int32_t epoch = 0;
  uint32_t crc = 0;
  bool plausible = false;
};

std::optional<Head> head_at(SegmentWindow& bytes, uint64_t position) {
  const std::optional<proto::BatchView> header = bytes.header(position);
  if (!header) return std::nullopt;
  Head head{.position = position,
            .end = position + header->size(),
            .base_offset = header->base_offset(),
            .span = int64_t{header->last_offset_delta()} + 1,
            .count = header->count(),
            .epoch = header->partition_leader_epoch(),
            .crc = header->crc()};
  head.plausible = proto::peek_batch_size(header->bytes()) && head.span > 0 && head.count >= 0 &&
                   head.count <= head.span && head.base_offset >= 0 && head.base_offset < INT64_MAX - head.span;
  return head;
}

// The CRC is computed in parts, so that a damaged length does not decide how much memory is used.
bool crc_matches(SegmentWindow& bytes, const Head& head, uint64_t end) {
  if (end > bytes.size() || end < head.position + proto::kBatchHeaderSize) return false;
  if (end - head.position <= kMaxUncheckedBytes) {
    const Bytes batch = bytes.read(head.position, end - head.position);
    return !batch.empty() && proto::crc32c(batch.subspan(kCrcCoverageBegin)) == head.crc;
  }
  uint32_t crc = 0;
  bytes.for_each_part(head.position + kCrcCoverageBegin, end,
                      [&](Bytes part) { crc = proto::crc32c_extend(crc, part); });
  return crc == head.crc;
}

// Returns whether the end of the file, or a batch with `next_offset`, confirms the length in a header.
bool length_confirmed(SegmentWindow& bytes, const Head& head) {
  if (!head.plausible) return false;
  const std::optional<Head> next = head_at(bytes, head.end);
  return head.end == bytes.size() || (next && next->plausible && next->base_offset == head.base_offset + head.span);
}

// A future format would neither have the CRC of v2 nor be followed by a v2 batch.
bool has_damaged_magic(SegmentWindow& bytes, uint64_t position) {
  const std::optional<proto::BatchView> header = bytes.header(position);
  if (!header || header->magic() <= proto::kBatchMagic) return false;
  const std::optional<Head> head = head_at(bytes, position);
  return head && (crc_matches(bytes, *head, head->end) || intact_size(bytes, head->end));
}

class Scanner {
 public:
  Scanner(SegmentWindow& bytes, const SegmentLimits& limits, const ScanOptions& options)
      : bytes_(bytes), limits_(limits), options_(options) {
    // The indexes store offsets as 32-bit differences from the base offset.
    const int64_t room = std::min(int64_t{INT32_MAX} + 1, INT64_MAX - limits.base_offset);
    limits_.end_offset = std::min(limits.end_offset, limits.base_offset + room);
    const ScanCursor from = options.from.value_or(ScanCursor{.next_offset = limits.base_offset});
    position_ = from.position;
    scan_.next_offset = from.next_offset;
    epoch_ = from.epoch;
  }

  BatchScan run() {
    while (position_ < bytes_.size() && !bytes_.failed() && !stopped_) {
      if (position_ >= options_.pause_at && !in_hole()) break;
      if (scan_.holes.size() + scan_.fixes.size() > kMaxScanFindings) break;
      if (const std::optional<size_t> size = intact_size(bytes_, position_)) {
        const std::optional<Head> head = head_at(bytes_, position_);
        if (head) take_intact(*head, bytes_.read(position_, *size));
      } else {
        take_damaged();
      }
    }
    scan_.position = position_;
    scan_.epoch = epoch_;
    return std::move(scan_);
  }

 private:
  [[nodiscard]] bool in_hole() const { return !scan_.holes.empty() && scan_.holes.back().end == position_; }

  void take_intact(Head head, Bytes batch) {
    const auto valid = proto::validate(batch, {proto::BatchOrigin::kLog, false});
    if (!valid) return stop(fmt::format("an unknown variant of message format v2 ({})", to_string(valid.error())));
    const bool decodable =
        !options_.decode_records || head.count == 0 || proto::check_records(*valid, proto::BatchOrigin::kLog, SIZE_MAX);
    if (head.base_offset != scan_.next_offset && !settle_base_offset(head)) {
      if (options_.only_valid_prefix) return stop();
      return drop(head.end, "the batch has a base offset that contradicts its neighbors", head.count);
    }
    if (head.span > limits_.end_offset - head.base_offset) return stop("offsets that do not fit its segment");
    if (!decodable) {
      const bool begins_hole = !in_hole();
      drop(head.end, "the records of the batch cannot be decoded", std::max(head.count, 0),
           head.base_offset + head.span);
      if (begins_hole) scan_.holes.back().undecodable = true;
      return;
    }
    if (!options_.only_valid_prefix) settle_epoch(head);
    accept(head);
  }

  // The CRC does not cover the base offset. Returns whether the batch has a credible one now.
  bool settle_base_offset(Head& head) {
    const int64_t expected = scan_.next_offset;
    const std::optional<Head> next = head_at(bytes_, head.end);
    const bool has_next = next && next->plausible;
    int64_t following = has_next ? next->base_offset : -1;
    // After a hole, the expected end may be an older end of the log that lies before this batch.
    if (head.end == bytes_.size() && !in_hole()) following = limits_.expected_end;
    const int64_t room = following < 0 ? -1 : following - expected;
    if (room == head.span && following <= limits_.end_offset) {
      if (options_.only_valid_prefix) return false;
      head.base_offset = expected;
      fix(head, "base offset");
      return true;
    }
    if (head.base_offset < expected || head.base_offset > limits_.end_offset - head.span) return false;
    return !has_next || room < head.span || following >= head.base_offset + head.span;
  }

  // Returns the epoch that the batch had when this process appended or recovered it, or -1.
  [[nodiscard]] int32_t known_epoch_of(int64_t offset) const {
    const bool is_known = limits_.epochs != nullptr && offset >= limits_.epochs->assigned_from();
    return is_known ? limits_.epochs->epoch_of(offset) : proto::kNoPartitionLeaderEpoch;
  }

  [[nodiscard]] bool lists(int32_t epoch) const {
    return std::ranges::count(limits_.epochs->entries(), epoch, &LeaderEpochEntry::epoch) > 0;
  }

  // At an edge of the segment, the checkpoint represents the neighbor beyond it. The other neighbor must be a batch,
  // because the checkpoint alone proves nothing.
  [[nodiscard]] bool is_out_of_order(const Head& head, int32_t next_epoch) const {
    int32_t before = epoch_;
    int32_t after = next_epoch;
    if (limits_.epochs != nullptr && head.position == 0 && next_epoch >= 0) {
      before = limits_.epochs->epoch_of(head.base_offset - 1);
    } else if (limits_.epochs != nullptr && head.end == bytes_.size() && epoch_ >= 0) {
      after = limits_.epochs->epoch_of(head.base_offset + head.span);
    }
    return head.epoch < before || (after >= 0 && head.epoch > after);
  }

  // If the epochs alternate at a leader change, either this batch or the next one differs from both of its neighbors.
  // Returns whether the checkpoint and the batch after those two show that it is the next one.
  [[nodiscard]] bool is_confirmed_beyond(const Head& head, const Head& next) const {
    if (limits_.epochs == nullptr || limits_.epochs->epoch_of(head.base_offset) != head.epoch) return false;
    const std::optional<Head> later = head_at(bytes_, next.end);
    return !later || !later->plausible || later->epoch >= head.epoch;
  }

  // The CRC does not cover the leader epoch either. Earlier releases wrote none into the batches that
  // replace lost offsets.
  void settle_epoch(Head& head) {
    if (head.epoch == proto::kNoPartitionLeaderEpoch) return;
    if (const int32_t known = known_epoch_of(head.base_offset); known >= 0) {
      epoch_ = known;
      if (std::exchange(head.epoch, known) != known) fix(head, "leader epoch");
    }
    if (head.epoch == epoch_) return;
    const std::optional<Head> next = head_at(bytes_, head.end);
    const int32_t next_epoch = next && next->plausible ? next->epoch : proto::kNoPartitionLeaderEpoch;
    // Two witnesses must agree: both neighbors, or one of them and the checkpoint. The checkpoint counts only if it
    // does not know the batch's epoch, or if that epoch is out of order.
    const bool neighbors_agree = next && epoch_ == next_epoch && !is_confirmed_beyond(head, *next);
    int32_t right = neighbors_agree ? epoch_ : proto::kNoPartitionLeaderEpoch;
    const bool out_of_order = is_out_of_order(head, next_epoch);
    if (right < 0 && limits_.epochs != nullptr && next_epoch != head.epoch && (out_of_order || !lists(head.epoch))) {
      const int32_t listed = limits_.epochs->epoch_of(head.base_offset);
      // No neighbor shares the epoch of a batch that is the only one of its epoch in the segment.
      const bool fits_between = epoch_ < listed && (next_epoch < 0 || listed < next_epoch);
      // A list that continues after the batch is not merely out of date.
      const int32_t latest = limits_.epochs->latest();
      const bool is_raised = (epoch_ >= 0 && listed < head.epoch) || (listed < latest && latest < head.epoch);
      const bool is_credible = out_of_order || is_raised || lists(next_epoch);
      if (listed == epoch_ || listed == next_epoch || (fits_between && is_credible)) right = listed;
    }
    if (right >= 0 && right != head.epoch) {
      head.epoch = right;
      fix(head, "leader epoch");
    }
    epoch_ = head.epoch;
  }

  void take_damaged() {
    // Recovery must not truncate a batch that only may have a future format.
    std::string format = other_format(bytes_, position_, scan_.next_offset);
    if (options_.only_valid_prefix || (!format.empty() && !has_damaged_magic(bytes_, position_))) {
      return stop(std::move(format));
    }
    std::optional<Head> head = head_at(bytes_, position_);
    const uint64_t end = skip_damage(bytes_, position_, scan_.next_offset, limits_.end_offset);
    if (head && restore_framing(*head, end)) return;
    const bool readable = head && head->plausible && head->end == end && head->base_offset >= scan_.next_offset &&
                          head->base_offset + head->span <= limits_.end_offset;
    // A header without a valid CRC is believed only if the next batch or the expected end agrees with it.
    const bool confirmed = readable && (end < bytes_.size() ? length_confirmed(bytes_, *head)
                                                            : head->base_offset + head->span == limits_.expected_end);
    drop(end, describe_damage(bytes_, position_), confirmed ? std::optional<int64_t>(head->count) : std::nullopt);
  }

  // If the CRC matches the bytes up to the next batch, only the length or the magic is damaged.
  bool restore_framing(Head head, uint64_t end) {
    if (end - position_ > INT32_MAX || !crc_matches(bytes_, head, end)) return false;
    head.end = end;
    fix(head, "length or magic");
    const Bytes stored = bytes_.read(position_, end - position_);
    std::vector<uint8_t> batch(stored.begin(), stored.end());
    if (!batch.empty()) std::ranges::copy(scan_.fixes.back().edit.bytes, batch.begin());
    take_intact(head, batch);
    return true;
  }

  void fix(const Head& head, std::string field) {
    std::vector<uint8_t> front(proto::kBatchMagicEnd);
    store_be<int64_t>(front.data(), head.base_offset);
    store_be<int32_t>(&front[sizeof(int64_t)], static_cast<int32_t>(head.end - position_ - proto::kBatchLengthEnd));
    store_be<int32_t>(&front[proto::kBatchLengthEnd], head.epoch);
    front[kMagicPosition] = proto::kBatchMagic;
    if (!scan_.fixes.empty() && scan_.fixes.back().edit.begin == position_) scan_.fixes.pop_back();
    scan_.fixes.push_back({{position_, position_ + front.size(), front},
                           head.base_offset,
                           proto::wrapping_add(head.base_offset, head.span),
                           std::move(field)});
  }

  void accept(const Head& head) {
    if (in_hole()) scan_.holes.back().end_offset = head.base_offset;
    scan_.epochs.add(head.epoch, head.base_offset, head.base_offset + head.span - 1);
    scan_.next_offset = head.base_offset + head.span;
    scan_.records += head.count;
    position_ = head.end;
  }

  void drop(uint64_t end, std::string reason, std::optional<int64_t> records, int64_t end_offset = 0) {
    if (!scan_.fixes.empty() && scan_.fixes.back().edit.begin == position_) scan_.fixes.pop_back();
    if (!in_hole()) scan_.holes.push_back({position_, end, scan_.next_offset, scan_.next_offset, 0, std::move(reason)});
    Hole& hole = scan_.holes.back();
    hole.end = end;
    hole.end_offset = std::max(hole.end_offset, end_offset);
    hole.records = hole.records && records ? std::optional(*hole.records + *records) : std::nullopt;
    position_ = end;
  }

  // The scan ends before the current batch.
  void stop(std::string foreign_format = {}) {
    scan_.foreign = std::move(foreign_format);
    stopped_ = true;
  }

  SegmentWindow& bytes_;
  SegmentLimits limits_;
  ScanOptions options_;
  BatchScan scan_;
  bool stopped_ = false;
  uint64_t position_ = 0;
  int32_t epoch_ = proto::kNoPartitionLeaderEpoch;
};

}  // namespace

std::optional<size_t> intact_size(SegmentWindow& bytes, uint64_t position) {
  const std::optional<Head> head = head_at(bytes, position);
  if (!head || !proto::peek_batch_size(bytes.read(position, proto::kBatchMagicEnd))) return std::nullopt;
  return crc_matches(bytes, *head, head->end) ? std::optional(head->end - position) : std::nullopt;
}

std::string describe_damage(SegmentWindow& bytes, uint64_t position) {
  const std::string format = other_format(bytes, position, 0);
  if (!format.empty() && !has_damaged_magic(bytes, position)) return format + " is not supported";
  const std::optional<proto::BatchView> header = bytes.header(position);
  if (header && !proto::peek_batch_size(header->bytes())) return "there is no batch header";
  if (!header || header->size() > bytes.size() - position) return "the file ends inside the batch";
  return "the CRC of the batch does not match";
}

uint64_t skip_damage(SegmentWindow& bytes, uint64_t position, int64_t min_offset, int64_t end_offset) {
  const auto in_range = [&](const Head& head) {
    return head.plausible && head.base_offset >= min_offset && head.base_offset + head.span <= end_offset;
  };
  // A record's value may contain a batch, so the bytes are searched only if the header does not lead to the next one.
  const std::optional<Head> damaged = head_at(bytes, position);
  if (damaged && damaged->end < bytes.size() && length_confirmed(bytes, *damaged)) return damaged->end;
  const bool reaches_end = damaged && damaged->plausible && damaged->end == bytes.size();
  for (uint64_t at = position + 1;; ++at) {
    const std::optional<proto::BatchView> header = bytes.header(at);
    if (!header) return bytes.size();
    if (header->magic() != proto::kBatchMagic) continue;
    const std::optional<Head> head = head_at(bytes, at);
    if (!head || !in_range(*head) || head->end > bytes.size()) continue;
    if (reaches_end && head->base_offset != damaged->base_offset + damaged->span) continue;
    // For the same reason, the batch must be where the damaged header ends, or be followed as in a segment.
    const std::optional<Head> next = head_at(bytes, head->end);
    const bool followed =
        head->end == bytes.size() || (next && next->plausible && next->base_offset >= head->base_offset + head->span);
    if ((followed || (damaged && at == damaged->end)) && crc_matches(bytes, *head, head->end)) return at;
  }
}

bool is_padding(SegmentWindow& bytes, uint64_t position) {
  bool zeros = true;
  bytes.for_each_part(position, bytes.size(), [&](Bytes part) {
    zeros = zeros && std::ranges::all_of(part, [](uint8_t byte) { return byte == 0; });
  });
  return zeros && !bytes.failed();
}

std::string other_format(SegmentWindow& bytes, uint64_t position, int64_t min_offset) {
  constexpr int32_t kMinMessageLength = 14;
  const Bytes front = bytes.read(position, proto::kBatchMagicEnd);
  if (front.empty()) return {};
  const auto offset = load_be<int64_t>(front.data());
  const auto length = load_be<int32_t>(front.data() + sizeof(offset));
  const auto stored_crc = load_be<uint32_t>(front.data() + proto::kBatchLengthEnd);
  const int magic = front[kMagicPosition];
  const uint64_t end = position + proto::kBatchLengthEnd + static_cast<uint32_t>(length);
  if (magic == proto::kBatchMagic || length < kMinMessageLength || end > bytes.size()) return {};
  bool intact = false;
  if (magic < proto::kBatchMagic) {
    uLong crc = 0;
    bytes.for_each_part(position + kMagicPosition, end,
                        [&](Bytes part) { crc = crc32_z(crc, part.data(), part.size()); });
    intact = crc == stored_crc;
  } else {
    intact =
        magic <= proto::kBatchMagic + kMaxVersionsAhead && offset >= min_offset && offset - min_offset <= INT32_MAX;
  }
  return intact ? fmt::format("message format v{}", magic) : std::string();
}

BatchScan scan_batches(SegmentWindow& bytes, const SegmentLimits& limits, const ScanOptions& options) {
  return Scanner(bytes, limits, options).run();
}

}  // namespace pelton::storage
