#include "storage/log/truncation/log_cut.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <tuple>
#include <utility>

#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/files/partition_files.h"
#include "storage/log/files/remote_prefix.h"
#include "storage/log/recovery/recovery.h"
#include "storage/segment/damage_survey.h"
#include "storage/segment/kept_files.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

// These caches belong to the worker thread. The loop never runs.
struct CutWorkspace {
  explicit CutWorkspace(Io& io) : loop(io), storage(loop, /*max_open_files=*/2) {}

  // A failed sync must not look like a shortage, after which the step would be repeated.
  [[nodiscard]] Status failure(SysError error) const {
    return sys_error(storage.files->failed_syncs() > 0 ? EIO : error.code);
  }

  Loop loop;
  ShardStorage storage;
};

// No CRC covers the length or the base offset of a batch, so the next header has to confirm them.
bool is_credible_end(FileSystem& files, FileFd file, uint64_t size, const BatchPlace& place) {
  HeaderReader next(files, file, place.position + place.size, size);
  const ReadStep step = next.just_next();
  return step == ReadStep::kEnd || (step == ReadStep::kBatch && next.header().base_offset() > place.last_offset);
}

// Returns the end of the segment's last batch that lies wholly below `offset`, or ENODATA if a bad sector hides it.
Result<std::optional<LogPosition>> end_of_batches_below(FileSystem& files, Segment& segment, int64_t offset,
                                                        int64_t segment_end) {
  const Result<FileFd> file = segment.file();
  const Result<uint64_t> size = file ? files.size(*file) : std::unexpected(file.error());
  if (!size) return std::unexpected(size.error());
  segment.set_size(*size);
  const Result<std::optional<BatchPlace>> located = segment.locate(offset - 1, *size);
  if (const std::optional<BatchPlace> place = located.value_or(std::nullopt);
      place && place->last_offset == offset - 1 && is_credible_end(files, *file, *size, *place)) {
    return LogPosition{offset, segment.base_offset(), place->position + place->size};
  }
  // The offset is inside a batch, after a gap or near damage.
  DamageSurvey survey{
      .path = segment.path(kLogSuffix), .size = *size, .limits = {segment.base_offset(), segment_end, segment_end}};
  if (const Status surveyed = survey.step(files); !surveyed) return std::unexpected(surveyed.error());
  std::optional<LogPosition> end;
  IntactHeaders headers(files, *file, *size, survey.spans);
  ReadStep step = headers.next();
  for (; step == ReadStep::kBatch && headers->header().last_offset() < offset; step = headers.next()) {
    end = {headers->header().next_offset(), segment.base_offset(), headers->position() + headers->size()};
  }
  if (step == ReadStep::kFailed) return std::unexpected(headers->error());
  if (step == ReadStep::kBad) return sys_error(EBADMSG);
  // Damaged batches below the offset stay for their repair. Without them, the log would end below committed records.
  for (const DamagedSpan& span : survey.spans) {
    if (span.first_offset >= offset || (end && span.end <= end->position)) continue;
    const bool is_below = span.end_offset > span.first_offset && span.end_offset <= offset;
    if (is_below) end = {span.end_offset, segment.base_offset(), span.end};
    if (!is_below && span.may_be_intact) return sys_error(ENODATA);
  }
  return end;
}

bool accompanies_segment(std::string_view suffix) {
  return suffix == kOffsetIndexSuffix || suffix == kTimeIndexSuffix || suffix == kTransactionIndexSuffix ||
         suffix == kSnapshotSuffix || suffix == kAcceptedGapSuffix || suffix == kKnownGapSuffix;
}

}  // namespace

LogCutter::LogCutter(Log::Parts& log, const CutRequest& request)
    : io_(log.storage.loop.io()),
      files_(io_.files()),
      home_(*log.home),
      directory_(*log.directory),
      topic_id_(log.topic_id),
      config_(log.config),
      producer_budget_(log.producers.hand_over_budget(log.storage)),
      idle_offset_(log.producers.idle_offset()),
      epochs_(log.epochs.history()),
      last_epoch_(epochs_.latest()),
      log_start_offset_(log.offsets.start()),
      log_end_offset_(log.offsets.next()),
      offset_(request.offset),
      restart_(request.restart),
      keep_(request.keep),
      prefix_(request.prefix),
      tiered_(log.has_remote_prefix()),
      has_damage_(!log.segments.holding(offset_ - 1).damage.empty() || !log.findings.damage().empty()) {
  config_.segment_jitter_ms = 0;  // The random numbers belong to the shard.
}

std::string LogCutter::path(int64_t base_offset, const char* suffix) const {
  return directory_ + "/" + segment_file_name(base_offset, suffix);
}

Status LogCutter::plan() {
  const CutWorkspace workspace(io_);
  const ShardStorage& scratch = workspace.storage;
  const Result<PartitionFiles> found = collect_partition_files(*scratch.files, directory_);
  if (!found) return workspace.failure(found.error());
  if (found->segments.empty()) return sys_error(found->damaged_swap ? EBADMSG : ENOENT);
  // Retention may have renamed segments that the log has not dropped yet.
  const int64_t oldest = found->segments.front().base_offset;
  if (found->has_tier_marker) {
    const Result<std::optional<TierMarker>> marker = read_tier_marker(files_, directory_);
    if (!marker) return std::unexpected(marker.error());
    if (*marker) log_start_offset_ = std::max(log_start_offset_, std::min((*marker)->log_start_offset, oldest));
  } else if (!tiered_) {
    log_start_offset_ = std::max(log_start_offset_, oldest);
  }
  tiered_ = tiered_ || found->has_tier_marker || config_.remote_topic;

  const auto directory = std::make_shared<const std::string>(directory_);
  for (size_t i = found->segments.size(); i-- > 0 && !restart_ && !kept_end_;) {
    if (found->segments[i].base_offset >= offset_) continue;
    Segment segment(*scratch.descriptors, *scratch.index_blocks, directory, found->segments[i].base_offset);
    const int64_t segment_end = i + 1 < found->segments.size() ? found->segments[i + 1].base_offset : log_end_offset_;
    const Result<std::optional<LogPosition>> end = end_of_batches_below(files_, segment, offset_, segment_end);
    if (!end) return std::unexpected(end.error());
    kept_end_ = *end;
  }
  if (!kept_end_ && !restart_ && log_start_offset_ < oldest && oldest <= offset_) kept_end_ = {oldest, oldest, 0};
  if (kept_end_ && kept_end_->offset >= log_start_offset_) {
    // A recovery point inside the last kept segment makes a startup rebuild that segment's indexes.
    limits_ = {kept_end_->offset - 1, log_start_offset_, kept_end_->offset};
  } else {
    kept_end_.reset();
    if (log_start_offset_ < oldest) prefix_snapshot_ = segment_file_name(oldest, kSnapshotSuffix);
    const int64_t start = restart_ ? offset_ : std::min(offset_, log_start_offset_);
    limits_ = {0, prefix_ ? prefix_->log_start_offset : start, start};
  }
  epochs_.truncate_from_end(kept_end_ ? kept_end_->offset : 0);
  for (const SegmentFiles& segment : found->segments) {
    if (kept_end_ && segment.base_offset < kept_end_->segment_base) continue;
    const bool shortened = kept_end_ && segment.base_offset == kept_end_->segment_base;
    removed_.push_back({path(segment.base_offset, kLogSuffix), shortened ? kept_end_->position : 0});
  }
  return {};
}

Status LogCutter::begin(const std::optional<DurableMarks::SlotWrite>& mark) {
  // The directory is synced before the first segment changes, which makes the name of the kept file durable too.
  if (keep_ == KeepCut::kUnconfirmed || keep_ == KeepCut::kCommitted) {
    const KeepCut keep = std::exchange(keep_, KeepCut::kNothing);
    copy_ = keep_truncated(files_, path(limits_.end_offset, kLogSuffix), removed_, keep == KeepCut::kCommitted,
                           io_.wall_ms());
    if (!copy_.empty()) unsynced_.push_back({.path = copy_});
  }
  step_ = Step::kRemoveIndexes;
  home_.lower_checkpoints(directory_.substr(directory_.rfind('/') + 1), limits_);
  return mark ? mark->perform(files_) : Status();
}

Status LogCutter::advance() {
  Status outcome = sync_changes();
  while (outcome && unsynced_.empty() && step_ != Step::kDone) outcome = take_step();
  return outcome;
}

// The truncation goes ahead without the copy of its records.
Status LogCutter::sync_changes() {
  for (const SyncPath& each : unsynced_) {
    const Status synced = sync_once(files_, each);
    if (synced) continue;
    if (each.path != copy_) return synced;
    log_warn("Cannot keep the truncated records of {}: {}", directory_, to_string(synced.error()));
    std::ignore = files_.unlink(copy_);
  }
  unsynced_.clear();
  return {};
}

Status LogCutter::take_step() {
  switch (step_) {
    case Step::kRemoveIndexes:
      step_ = Step::kCutSegments;
      return remove_later_indexes();
    case Step::kCutSegments:
      if (!later_segments_.empty()) return remove_newest_segment();
      step_ = Step::kWriteEpochs;
      return shorten_last_segment();
    case Step::kWriteEpochs:
      step_ = Step::kRebuild;
      return write_epochs();
    case Step::kRebuild:
      step_ = Step::kDone;
      return rebuild();
    case Step::kDone:
      break;
  }
  return {};
}

// Indexes, snapshots and resume points go first, because a later segment of the same name would inherit them.
Status LogCutter::remove_later_indexes() {
  if (Status lowered = lower_resume_point(files_, directory_, has_damage_ ? std::nullopt : kept_end_); !lowered) {
    return lowered;
  }
  const Result<std::vector<DirectoryEntry>> entries = files_.list(directory_);
  if (!entries) return std::unexpected(entries.error());
  later_segments_.clear();
  for (const DirectoryEntry& entry : *entries) {
    const std::string_view name = entry.name;
    const size_t dot = std::min(name.find('.'), name.size());
    const std::optional<int64_t> offset = parse_number<int64_t>(name.substr(0, dot));
    if (!offset || name != segment_file_name(*offset, name.substr(dot))) continue;
    if (kept_end_ && *offset <= kept_end_->segment_base) continue;
    if (name.substr(dot) == kLogSuffix) later_segments_.push_back(*offset);
    if (!accompanies_segment(name.substr(dot)) || name == prefix_snapshot_) continue;
    if (const Status removed = files_.unlink(directory_ + "/" + entry.name); !removed) return removed;
  }
  std::ranges::sort(later_segments_);
  unsynced_.push_back({.path = directory_, .is_directory = true});
  return {};
}

// Each removal is synced before the next, because a power loss could otherwise leave a hole.
Status LogCutter::remove_newest_segment() {
  const std::string segment = path(later_segments_.back(), kLogSuffix);
  later_segments_.pop_back();
  unsynced_.push_back({.path = directory_, .is_directory = true});
  return keep_ == KeepCut::kSegments ? keep_segment(files_, segment) : files_.unlink(segment);
}

Status LogCutter::shorten_last_segment() {
  if (!kept_end_) return {};
  // This segment takes the next batches, so it needs a new file.
  if (kept_end_->position == 0) {
    unsynced_.push_back({.path = directory_, .is_directory = true});
    return replace_file_unsynced(files_, path(kept_end_->segment_base, kLogSuffix), "");
  }
  const Result<OpenFile> file = OpenFile::open(files_, path(kept_end_->segment_base, kLogSuffix), OpenMode::kReadWrite);
  if (!file) return std::unexpected(file.error());
  unsynced_.push_back({.path = path(kept_end_->segment_base, kLogSuffix)});
  return files_.truncate(file->fd(), kept_end_->position);
}

Status LogCutter::write_epochs() {
  if (!prefix_snapshot_.empty()) {
    const Status removed = files_.unlink(directory_ + "/" + prefix_snapshot_);
    if (!removed && removed.error().code != ENOENT) return removed;
  }
  if (prefix_) return write_remote_prefix(files_, directory_, *prefix_);
  if (tiered_ && !kept_end_) {
    const TierMarker empty = TierMarker::of(limits_.log_start_offset, limits_.end_offset, {});
    if (const Status saved = save_tier_marker(files_, directory_, empty); !saved) return saved;
  }
  const std::string epochs = directory_ + "/" + kLeaderEpochCheckpoint;
  // Recovery drops epochs above the end of a log, but it would apply older ones to a log that restarts further on.
  if (!kept_end_) unsynced_ = {{.path = epochs}, {.path = directory_, .is_directory = true}};
  return replace_file_unsynced(files_, epochs, format_leader_epochs(epochs_.entries()));
}

Status LogCutter::rebuild() {
  const OpenMode mode = kept_end_ && kept_end_->position == 0 ? OpenMode::kRead : OpenMode::kCreateNew;
  if (const auto file = OpenFile::open(files_, path(limits_.end_offset, kLogSuffix), mode); !file) {
    return std::unexpected(file.error());
  }
  CutWorkspace workspace(io_);
  workspace.storage.producer_budget = producer_budget_;
  LoadObserver observer;
  const size_t slash = directory_.rfind('/');
  Log::Parts log(workspace.storage, observer, directory_.substr(0, slash), directory_.substr(slash + 1), topic_id_,
                 config_);
  log.producers.set_idle_offset(idle_offset_);
  const LoadOptions options{.claims = {.recovery_point = limits_.recovery_point,
                                       .log_start_offset = limits_.log_start_offset,
                                       .after_truncation = true},
                            .leftovers = &leftovers_,
                            .max_leader_epoch = last_epoch_ < 0 ? INT32_MAX : last_epoch_};
  if (const auto loaded = load_log_parts(log, options); !loaded) {
    if (!is_transient(log.state.failure())) log_error("Cannot load a log after its truncation: {}", loaded.error());
    return workspace.failure(log.state.failure());
  }
  UnsyncedFiles& unsynced = workspace.storage.files->unsynced();
  unsynced.add({.path = log.path(kLeaderEpochCheckpoint)});
  unsynced_ = unsynced.take(directory_);
  log.sync.note_all_synced(log.offsets.written_end());
  // The shard looks this position up next, and should find it in the page cache.
  std::ignore = LogReader(log).first_unstable(0);
  result_ = LoadedLog();
  result_.take_from(log);
  return {};
}

}  // namespace pelton::storage
