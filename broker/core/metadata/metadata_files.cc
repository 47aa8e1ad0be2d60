#include "broker/core/metadata/metadata_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/core/metadata/snapshot_file.h"
#include "proto/records/batch_builder.h"
#include "storage/file/batch_reader.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/segment.h"

namespace pelton::broker {
namespace {

// Returns the value of the batch's control record of this type.
std::optional<Bytes> control_value(const proto::BatchView& batch, proto::ControlType type) {
  if (!batch.control() || batch.codec() != proto::Codec::kNone) return std::nullopt;
  proto::RecordIterator records = batch.records();
  proto::RecordView record;
  while (records.next(record)) {
    if (record.key && proto::control_type(*record.key) == static_cast<int16_t>(type)) return record.value;
  }
  return std::nullopt;
}

class MetadataFilesReader {
 public:
  MetadataFilesReader(FileSystem& files, std::string directory, const MetadataFilesOptions& options,
                      CatalogReplay& state)
      : files_(files), directory_(std::move(directory)), options_(options), state_(state) {}

  Result<MetadataFiles, std::string> read() {
    if (!files_.exists(directory_)) return MetadataFiles{.empty = true};
    if (Outcome listed = list(); !listed) return std::unexpected(listed.error());
    Outcome done;
    if (snapshot_.end_offset > 0) done = read_snapshot();
    if (done) done = read_segments();
    found_.empty = state_.end_offset() == 0;
    if (done && found_.empty && snapshot_.end_offset == 0) done = read_snapshot();
    if (!done) return std::unexpected(done.error());
    return std::move(found_);
  }

 private:
  using Outcome = Result<void, std::string>;

  static std::unexpected<std::string> unreadable(const std::string& path, SysError error) {
    return std::unexpected("cannot read " + storage::sentence(path, error));
  }

  [[nodiscard]] std::string segment_path(int64_t base, const char* suffix) const {
    return directory_ + "/" + storage::segment_file_name(base, suffix);
  }

  bool follows_gap(int64_t offset) {
    return offset > state_.end_offset() && !is_accepted_gap(files_, directory_, offset);
  }

  Outcome list() {
    auto entries = files_.list(directory_);
    if (!entries) return unreadable(directory_, entries.error());
    for (const DirectoryEntry& entry : *entries) {
      if (auto name = parse_repair_name(entry.name)) {
        snapshot_ = *name;
        snapshot_suffix_ = storage::kRepairSuffix;
        segments_.clear();
        break;
      }
      if (auto name = parse_snapshot_name(entry.name)) snapshot_ = std::max(snapshot_, *name);
      auto base = storage::parse_number<int64_t>(std::string_view(entry.name).substr(0, entry.name.find('.')));
      if (base && *base >= 0 && entry.name == storage::segment_file_name(*base, storage::kLogSuffix)) {
        segments_.push_back(*base);
      }
    }
    std::ranges::sort(segments_);
    return {};
  }

  Outcome read_snapshot() {
    std::string path = directory_ + "/" + snapshot_.file() + snapshot_suffix_;
    auto text = read_file(files_, path, kMaxSnapshotBytes);
    if (!text) return unreadable(path, text.error());
    bool has_footer = false;
    Outcome done = for_each_snapshot_batch(*text, [&](const proto::BatchView& batch) {
      Outcome applied = state_.apply_batch(batch.bytes().first(batch.size()));
      has_footer = applied && control_value(batch, proto::ControlType::kSnapshotFooter);
      return applied;
    });
    if (!done) return std::unexpected(fmt::format("{}: {}", path, done.error()));
    // The partitions of the topics in the missing part would be renamed as strays.
    if (!has_footer && snapshot_.end_offset > 0) {
      return std::unexpected(
          fmt::format("{}: the snapshot is incomplete; restore it from a copy, or move it away to "
                      "use an older snapshot or the log",
                      path));
    }
    state_.set_end_offset(snapshot_.end_offset);
    return {};
  }

  Outcome read_segments() {
    int64_t from = options_.verify_whole_log ? 0 : state_.end_offset();
    auto first = std::ranges::upper_bound(segments_, from);
    if (first != segments_.begin()) --first;
    if (first != segments_.end() && follows_gap(*first)) {
      found_.damage = fmt::format("{}: the log starts at offset {} and no snapshot covers the records before it",
                                  directory_, *first);
      found_.damage_before_snapshot = state_.end_offset();
      if (options_.tolerate_missing_start) return {};
      return std::unexpected(fmt::format("{}; {}", found_.damage, kMetadataLossRemedy));
    }
    for (auto base = first; base != segments_.end() && found_.damage.empty(); ++base) {
      if (Outcome done = read_segment(*base, from); !done) return done;
    }
    return {};
  }

  Outcome read_segment(int64_t base, int64_t from) {
    std::string path = segment_path(base, storage::kLogSuffix);
    auto file = storage::OpenFile::open(files_, path, OpenMode::kRead);
    if (!file) return unreadable(path, file.error());
    auto size = files_.size(file->fd());
    if (!size) return unreadable(path, size.error());
    uint64_t position = from > base ? position_before(base, from, file->fd(), *size) : 0;
    storage::BatchReader batches(files_, file->fd(), position, *size);
    int64_t next = base;
    storage::ReadStep step = batches.next();
    for (; step == storage::ReadStep::kBatch; step = batches.next()) {
      auto batch = proto::validate(batches.batch(), {.origin = proto::BatchOrigin::kLog, .check_crc = true});
      if (!batch || batch->base_offset() < next || follows_gap(batch->base_offset())) break;
      if (batch->base_offset() >= options_.end_offset) return {};
      if (Outcome applied = apply(*batch); !applied) return applied;
      next = batch->next_offset();
      position += batch->size();
    }
    if (step == storage::ReadStep::kFailed) return unreadable(path, batches.error());
    if (step == storage::ReadStep::kEnd) return {};
    found_.damage = fmt::format("{} has no valid batch for offset {} at byte {}", path, next, position);
    if (next < snapshot_.end_offset) found_.damage_before_snapshot = next;
    return {};
  }

  Outcome apply(const proto::BatchView& batch) {
    if (batch.next_offset() <= state_.end_offset()) return {};
    if (auto value = control_value(batch, proto::ControlType::kLeaderChange)) {
      found_.leader_change.assign(value->begin(), value->end());
    }
    Outcome applied = state_.apply_batch(batch.bytes());
    if (!applied) return std::unexpected(fmt::format("{}: {}", directory_, applied.error()));
    return {};
  }

  // Returns the position of a batch that is not later than `offset`. The offset index only provides a hint.
  uint64_t position_before(int64_t base, int64_t offset, FileFd segment, uint64_t size) {
    auto index = storage::OpenFile::open(files_, segment_path(base, storage::kOffsetIndexSuffix), OpenMode::kRead);
    if (!index) return 0;
    std::array<uint8_t, storage::OffsetIndex::kEntrySize> entry{};
    uint64_t position = 0;
    uint64_t low = 0;
    uint64_t high = files_.size(index->fd()).value_or(0) / entry.size();
    while (low < high) {
      uint64_t middle = low + ((high - low) / 2);
      if (files_.pread(index->fd(), entry, middle * entry.size()).value_or(0) != entry.size()) return 0;
      auto candidate = load_be<uint32_t>(entry.data() + sizeof(uint32_t));
      // Apache Kafka preallocates the index, so it may end with zeros.
      if (candidate == 0 || load_be<uint32_t>(entry.data()) >= offset - base) {
        high = middle;
      } else {
        position = candidate;
        low = middle + 1;
      }
    }
    if (position == 0 || position >= size) return 0;
    storage::BatchReader hinted(files_, segment, position, size, proto::kBatchHeaderSize);
    if (hinted.next() != storage::ReadStep::kBatch) return 0;
    auto batch = proto::validate(hinted.batch(), {.origin = proto::BatchOrigin::kLog, .check_crc = true});
    return batch && batch->base_offset() <= offset ? position : 0;
  }

  FileSystem& files_;
  std::string directory_;
  MetadataFilesOptions options_;
  CatalogReplay& state_;
  SnapshotName snapshot_;          // This is the newest one. Its end offset is -1 if there is none.
  std::vector<int64_t> segments_;  // These are the base offsets, in ascending order.
  std::string snapshot_suffix_;
  MetadataFiles found_;
};

}  // namespace

std::optional<SnapshotName> parse_repair_name(std::string_view file) {
  if (!file.ends_with(storage::kRepairSuffix)) return std::nullopt;
  return parse_snapshot_name(file.substr(0, file.rfind('.')));
}

bool is_accepted_gap(FileSystem& files, const std::string& directory, int64_t offset) {
  return files.exists(directory + "/" + storage::segment_file_name(offset, storage::kAcceptedGapSuffix));
}

Result<MetadataFiles, std::string> replay_metadata_files(FileSystem& files, const std::string& directory,
                                                         const MetadataFilesOptions& options, CatalogReplay& state) {
  return MetadataFilesReader(files, directory, options, state).read();
}

}  // namespace pelton::broker
