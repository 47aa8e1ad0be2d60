// The indexes of an upload are built from the verified batches and not copied, because nothing can repair them once the
// local segments are gone.
#include "storage/log/tiering/segment_upload.h"

#include <algorithm>
#include <string>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/lookup_files.h"
#include "storage/file/paced_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/replay/transaction_replay.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/batch_scanner.h"

namespace pelton::storage {

struct DerivedSnapshot {
  int64_t offset = -1;
  std::vector<uint8_t> bytes;
};

namespace {

template <class... Field>
void append_index_entry(std::vector<uint8_t>& index, Field... fields) {
  ((index.resize(index.size() + sizeof(fields)), store_be(&index[index.size() - sizeof(fields)], fields)), ...);
}

// The constructor runs on the shard and run() on a worker thread.
class UploadBuilder {
 public:
  UploadBuilder(const Log::Parts& log, const ClosedSegment& segment, DerivedSnapshot derived)
      : directory_(*log.directory), config_(log.config), history_(log.epochs.history()), derived_(std::move(derived)) {
    upload_.segment = segment;
    for (size_t i = 0; i < log.segments.index_of(segment.base_offset); ++i)
      bases_.push_back(log.segments[i].base_offset());
    bases_.push_back(segment.base_offset);
    LeaderEpochs epochs = history_;
    epochs.truncate_from_end(segment.end_offset);
    const std::string checkpoint = format_leader_epochs(epochs.entries());
    upload_.indexes[kEpochs].assign(checkpoint.begin(), checkpoint.end());
    epochs.truncate_from_start(segment.base_offset);
    upload_.epochs = epochs.entries();
  }

  // `files` serves this call alone. The upload keeps its segment open, so segments are opened with `lasting`.
  Status run(FileSystem& files, FileSystem& lasting) {
    if (upload_.epochs.empty()) return sys_error(EBADMSG);
    upload_.epochs.front().start_offset = upload_.segment.base_offset;
    size_t next = bases_.size();
    std::optional<ProducerState> known;
    while (next > 0 && !known) {
      auto found = state_at(files, bases_[--next]);
      if (!found) return std::unexpected(found.error());
      known = std::move(*found);
    }
    if (known) producers_ = std::move(*known);
    for (; next < bases_.size(); ++next) {
      if (const Status scanned = scan(files, lasting, bases_[next]); !scanned) return scanned;
    }
    const Result<int64_t> time =
        largest_.timestamp >= 0 ? largest_.timestamp : files.modified_ms(path(bases_.back(), kLogSuffix));
    if (!time) return std::unexpected(time.error());
    upload_.max_timestamp_ms = *time;
    add_time_entry();
    const Status added = add_transactions(files);
    return added ? add_snapshot(files) : added;
  }

  SegmentUpload& upload() { return upload_; }
  // After run(), it is empty if the log has its own snapshot at the end of the segment.
  DerivedSnapshot& derived() { return derived_; }

 private:
  enum Index : uint8_t { kOffsets, kTimes, kSnapshot, kEpochs, kTransactions };

  [[nodiscard]] std::string path(int64_t offset, const char* suffix) const {
    return directory_ + "/" + segment_file_name(offset, suffix);
  }

  Result<std::optional<ProducerState>> state_at(FileSystem& files, int64_t offset) const {
    if (derived_.offset == offset) return decode_producer_snapshot(derived_.bytes);
    const Result<std::string> bytes = read_file(files, path(offset, kSnapshotSuffix), kMaxSnapshotBytes);
    if (bytes) return decode_producer_snapshot(as_bytes(*bytes));
    if (bytes.error().code == ENOENT || bytes.error().code == EFBIG) return std::nullopt;
    return std::unexpected(bytes.error());
  }

  // An earlier segment only contributes to the producer state.
  Status scan(FileSystem& files, FileSystem& lasting, int64_t base) {
    const bool uploaded = base == upload_.segment.base_offset;
    Result<OpenFile> file = OpenFile::open(lasting, path(base, kLogSuffix), OpenMode::kRead);
    const Result<uint64_t> size = file ? files.size(file->fd()) : std::unexpected(file.error());
    if (!size) return std::unexpected(size.error());
    if (uploaded && *size != upload_.segment.size) return sys_error(EBADMSG);
    aborts_ = {};
    BatchReader batches(files, file->fd(), 0, *size);
    int64_t next = base;
    bool epochs_agree = true;
    ReadStep step = batches.next();
    for (; step == ReadStep::kBatch; step = batches.next()) {
      const proto::BatchView batch(batches.batch());
      // The CRC does not cover the base offset.
      const int64_t end = upload_.segment.end_offset;
      const bool in_range = batch.base_offset() >= next && batch.base_offset() < end && batch.last_offset() < end;
      if (!in_range || batch.crc() != batch.computed_crc()) return sys_error(EBADMSG);
      next = batch.next_offset();
      if (batch.has_producer_id())
        replay_batch(batch, {batch.base_offset(), base, batches.position()}, producers_, aborts_);
      if (!uploaded) continue;
      epochs_agree = epochs_agree && batch.partition_leader_epoch() == history_.epoch_of(batch.base_offset());
      add_to_indexes(batch, batches.position());
      upload_.file_crc = proto::crc32c_extend(upload_.file_crc, batches.batch());
    }
    if (step != ReadStep::kEnd) return sys_error(step == ReadStep::kFailed ? batches.error().code : EBADMSG);
    if (uploaded) upload_.file = std::make_shared<OpenFile>(std::move(*file));
    return epochs_agree ? Status() : check_epochs(files);
  }

  // No CRC covers the leader epoch, and an intact log can differ from its history. The verifier's rule decides, so
  // that an upload waits only for damage that can be repaired.
  Status check_epochs(FileSystem& files) const {
    const ClosedSegment& segment = upload_.segment;
    FileWindow bytes(files, upload_.file->fd(), segment.size);
    const BatchScan found =
        scan_batches(bytes, {segment.base_offset, segment.end_offset, segment.end_offset, &history_});
    if (!found.fixes.empty()) return sys_error(EBADMSG);
    return bytes.status();
  }

  [[nodiscard]] int32_t relative(int64_t offset) const {
    return static_cast<int32_t>(offset - upload_.segment.base_offset);
  }

  void add_to_indexes(const proto::BatchView& batch, uint64_t position) {
    if (batch.max_timestamp() > largest_.timestamp) largest_ = {batch.max_timestamp(), batch.last_offset()};
    if (std::cmp_less_equal(position - indexed_position_, config_.index_interval_bytes)) return;
    indexed_position_ = position;
    append_index_entry(upload_.indexes[kOffsets], relative(batch.last_offset()), static_cast<int32_t>(position));
    add_time_entry();
  }

  void add_time_entry() {
    if (std::exchange(indexed_timestamp_, largest_.timestamp) == largest_.timestamp) return;
    append_index_entry(upload_.indexes[kTimes], largest_.timestamp, relative(largest_.offset));
  }

  // The file is preferred, because a replay without a snapshot misses the start of a transaction in a deleted segment.
  Status add_transactions(FileSystem& files) {
    const auto stored = read_transaction_index(files, path(bases_.back(), kTransactionIndexSuffix));
    if (!stored && stored.error().code != EBADMSG) return std::unexpected(stored.error());
    const bool usable = stored && index_agrees(*stored, aborts_, /*exact=*/false);
    for (const AbortedTransaction& entry : usable ? *stored : aborts_.entries) {
      append_index_entry(upload_.indexes[kTransactions], int16_t{TransactionIndex::kVersion}, entry.producer_id,
                         entry.first_offset, entry.last_offset, entry.last_stable_offset);
    }
    return {};
  }

  Status add_snapshot(FileSystem& files) {
    constexpr size_t kMaxUploadedBytes = size_t{256} << 20;  // This is kMaxRemoteIndexBytes of the layer above.
    derived_ = DerivedSnapshot();
    const auto stored = state_at(files, upload_.segment.end_offset);
    if (!stored) return std::unexpected(stored.error());
    upload_.indexes[kSnapshot] = encode_producer_snapshot(*stored ? **stored : producers_);
    // A larger index would make the manifest unreadable. This replay keeps open transactions and the newest producers.
    if (upload_.indexes[kSnapshot].size() > kMaxUploadedBytes) {
      ProducerState newest;
      replay_producer_snapshot(upload_.indexes[kSnapshot], newest);
      upload_.indexes[kSnapshot] = encode_producer_snapshot(newest);
    }
    if (!*stored) derived_ = {upload_.segment.end_offset, upload_.indexes[kSnapshot]};
    return {};
  }

  std::string directory_;
  LogConfig config_;
  LeaderEpochs history_;
  DerivedSnapshot derived_;
  std::vector<int64_t> bases_;  // The uploaded segment is the last.
  SegmentUpload upload_;
  ProducerState producers_;
  SegmentAborts aborts_;
  TimeIndexEntry largest_;
  uint64_t indexed_position_ = 0;
  int64_t indexed_timestamp_ = -1;
};

}  // namespace

std::optional<ClosedSegment> LogTiering::closed_segment(int64_t offset) const {
  const SegmentList& segments = log_.segments;
  const size_t index = segments.index_of(offset);
  if (!log_.access.may(Activity::kUpload) || index + 1 == segments.size()) return std::nullopt;
  const ClosedSegment segment{segments[index].base_offset(), segments[index + 1].base_offset(), segments[index].size()};
  if (segment.end_offset > log_.sync.recovery_point() || segments[index].has_swap_names()) return std::nullopt;
  return segment;
}

uint64_t LogTiering::size_from(int64_t offset) const {
  uint64_t bytes = 0;
  for (size_t i = log_.segments.index_of(offset); i < log_.segments.size(); ++i) bytes += log_.segments[i].size();
  return offset < log_.offsets.next() ? bytes : 0;
}

Result<int64_t> LogTiering::segment_time_ms(int64_t offset) {
  if (!log_.access.may(Activity::kUpload)) return sys_error(ECANCELED);
  Segment& segment = log_.segments.holding(offset);
  const Result<TimeIndexEntry> largest = segment.largest_timestamp();
  if (!largest) return std::unexpected(largest.error());
  return largest->timestamp >= 0 ? largest->timestamp : segment.modified_ms();
}

void LogTiering::prepare_upload(const ClosedSegment& segment,
                                std::move_only_function<void(Result<SegmentUpload>)> done) {
  Log::Parts& log = log_;
  const std::optional<OffsetRange> gap = log.findings.gap_from(segment.base_offset);
  const bool incomplete = gap && gap->begin < segment.end_offset;
  if (!derived_snapshot_) derived_snapshot_ = std::make_shared<DerivedSnapshot>();
  auto builder = std::make_shared<UploadBuilder>(log, segment, *derived_snapshot_);
  // The queue of the partition directory would make rolls wait for the scan.
  auto paced = std::make_shared<PacedFiles>(log.storage.loop.io(), DiskWork::kTiering, log.home->scheduler);
  log.storage.files->work().run(
      paced_queue(directory_part(*log.directory), "upload-scans"), nullptr,
      [builder, incomplete, paced](FileSystem& files) {
        return incomplete ? sys_error(EBADMSG) : builder->run(*paced, files);
      },
      [builder, cache = derived_snapshot_, then = std::move(done)](Status outcome) mutable {
        if (!outcome) return then(std::unexpected(outcome.error()));
        *cache = std::move(builder->derived());
        then(std::move(builder->upload()));
      });
}

}  // namespace pelton::storage
