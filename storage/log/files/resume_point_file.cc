#include "storage/log/files/resume_point_file.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/lookup_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/producer/producer_snapshot.h"

namespace pelton::storage {
namespace {

// A producer takes at most 230 bytes of a point, so the points add at most 6% to the bytes of a log.
constexpr uint64_t kPointDistancePerProducer = 4096;
// A point has the checksums of the transaction indexes of this many segments at the end of the log.
constexpr size_t kMaxChecksums = 256;

std::string unfinished_point_path(const std::string& directory) { return directory + "/" + kResumePoint + ".tmp"; }

std::string path_in_segment(const ResumePoint& point, const std::string& directory, const char* suffix) {
  return directory + "/" + segment_file_name(point.segment_base, suffix);
}

std::optional<PointDraft> draft_at_end(Log::Parts& log) {
  Segment& segment = log.active();
  if (!segment.look_at_end() || !PointDraft::is_due(log)) return std::nullopt;
  if (segment.size() == 0) return PointDraft(log, {}, 0);
  const std::optional<BatchPlace> last = segment.locate(log.offsets.next() - 1, segment.size()).value_or(std::nullopt);
  const Result<FileFd> file = segment.file();
  if (!last || last->position + last->size != segment.size() || !file) return std::nullopt;
  std::array<uint8_t, proto::kBatchHeaderSize> header{};
  if (log.files.pread(*file, header, last->position).value_or(0) < header.size()) return std::nullopt;
  return PointDraft(log, header, last->position);
}

}  // namespace

bool PointDraft::is_due(Log::Parts& log) {
  const uint64_t distance = log.config.resume_point_bytes;
  const uint64_t producers_per_step = LogConfig{}.resume_point_bytes / kPointDistancePerProducer;
  const uint64_t wanted = std::max(distance, distance * log.producers.state().size() / producers_per_step);
  return log.bytes_after_resume_point >= wanted && !log.newest_segment().indexes_suspect() &&
         !log.newest_segment().has_rebuilt_indexes();
}

PointDraft::PointDraft(Log::Parts& log, Bytes last_header, uint64_t position)
    : point_(log.newest_segment().resume_point()),
      producers_(log.producers.state().map()),
      counted_aborts_(log.newest_segment().transaction_index().file().opened()),
      keeps_previous_(log.config.replicated) {
  point_.offset = log.offsets.next();
  // The checksum comes from memory, because compaction may replace the segment before write() runs.
  if (!last_header.empty()) point_.last_header = {position, position + last_header.size(), proto::crc32c(last_header)};
  point_.epochs = log.epochs.history().entries();
  std::erase_if(point_.epochs, [&](const LeaderEpochEntry& entry) { return entry.start_offset >= point_.offset; });
  const auto add_checksum = [this](const Segment& segment) {
    if (!segment.aborts_checksum) return;
    point_.aborts_checksums.push_back({segment.base_offset(), segment.size(), *segment.aborts_checksum});
  };
  for (size_t i = log.segments.size() - std::min(log.segments.size(), kMaxChecksums); i < log.segments.size(); ++i) {
    add_checksum(log.segments[i]);
  }
  if (log.rolling()) add_checksum(log.newest_segment());
}

Status PointDraft::write(FileSystem& files, const std::string& directory) {
  if (!counted_aborts_) {
    const auto aborts = read_transaction_index(files, path_in_segment(point_, directory, kTransactionIndexSuffix));
    if (!aborts) return std::unexpected(aborts.error());
    const auto below = std::ranges::count_if(*aborts, [&](const auto& each) { return each.last_offset < offset(); });
    point_.indexes[Segment::kTransactionIndexWrite].stored.end =
        static_cast<uint64_t>(below) * TransactionIndex::kEntrySize;
  }
  for (size_t i = 0; i < point_.indexes.size(); ++i) {
    FileSample& stored = point_.indexes[i].stored;
    const auto sample =
        FileSample::take(files, path_in_segment(point_, directory, Segment::kIndexSuffixes[i]), stored.end);
    if (!sample) return std::unexpected(sample.error());
    stored = *sample;
  }
  point_.producer_snapshot = encode_producer_snapshot(producers_);
  const std::vector<uint8_t> bytes = encode_resume_point(point_);
  point_.producer_snapshot = std::vector<uint8_t>();
  const std::string path = unfinished_point_path(directory);
  std::ignore = files.unlink(path);
  const Status written = write_new_file(files, path, as_text(bytes));
  if (!written) std::ignore = files.unlink(path);
  return written;
}

std::vector<SyncPath> PointDraft::paths_to_sync(const std::string& directory) const {
  std::vector<SyncPath> paths{{.path = unfinished_point_path(directory)}};
  for (size_t i = 0; i < point_.indexes.size(); ++i) {
    if (point_.indexes[i].stored.end == 0) continue;
    paths.push_back({.path = path_in_segment(point_, directory, Segment::kIndexSuffixes[i])});
  }
  return paths;
}

Status PointDraft::rename(FileSystem& files, const std::string& directory) const {
  if (keeps_previous_)
    std::ignore = files.rename(directory + "/" + kResumePoint, directory + "/" + kPreviousResumePoint);
  return files.rename(unfinished_point_path(directory), directory + "/" + kResumePoint);
}

Status save_resume_point(Log::Parts& log, int64_t unsynced_offset) {
  std::optional<PointDraft> draft = draft_at_end(log);
  if (!draft || !draft->write(log.files, *log.directory)) return {};
  // The caller syncs these paths again, so they stay recorded.
  UnsyncedFiles& unsynced = log.storage.files->unsynced();
  std::vector<SyncPath> paths = unsynced.take(*log.directory);
  for (const SyncPath& each : paths) unsynced.add(each);
  for (size_t i = log.segments.index_of(unsynced_offset); i < log.segments.size(); ++i) {
    paths.push_back({.path = log.segments[i].path(kLogSuffix)});
  }
  std::ranges::move(draft->paths_to_sync(*log.directory), std::back_inserter(paths));
  for (const SyncPath& each : paths) {
    if (const Status synced = sync_once(log.files, each); !synced) {
      return synced.error().code == EIO ? synced : Status();
    }
  }
  if (draft->rename(log.files, *log.directory)) log.bytes_after_resume_point = 0;
  return {};
}

}  // namespace pelton::storage
