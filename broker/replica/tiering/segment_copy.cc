#include "broker/replica/tiering/segment_copy.h"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <utility>

#include "broker/replica/partition/partition_set.h"
#include "reactor/base/event_log.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_tiering.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {
namespace {

constexpr int kMaxCopyFailures = 8;

constinit EventKind segment_copied("remote_segment_copied", "Copied a segment to the object store");

}  // namespace

SegmentCopy::SegmentCopy(TieringTarget& target, storage::Log& log, const storage::ClosedSegment& source,
                         const storage::RemoteSegment* lost)
    : target_(target), disk_(log.home()->scheduler), rewrites_(lost != nullptr) {
  TieringContext& context = target.context;
  context.copies.start_job();
  manifest_.partition = target.id;
  manifest_.chunk_size = static_cast<uint32_t>(context.config().chunk_bytes);
  storage::RemoteSegment& copy = manifest_.segment;
  const uint64_t bits = context.here.shard.io().random();
  copy.id = Uuid::from_random(bits, context.here.shard.io().random());
  copy.start_offset = source.base_offset;
  copy.end_offset = source.end_offset - 1;
  copy.size_bytes = static_cast<uint32_t>(source.size);
  copy.broker_id = context.here.config.node_id;
  copy.event_timestamp_ms = context.now_ms();
  if (rewrites_) copy = *lost;
  log.tiering().prepare_upload(source, context.lifetime.guard([this](auto upload) { on_prepared(std::move(upload)); }));
}

void SegmentCopy::on_prepared(Result<storage::SegmentUpload> upload) {
  if (!upload) return on_unreadable(upload.error());
  storage::RemoteSegment& copy = manifest_.segment;
  copy.max_timestamp_ms = upload->max_timestamp_ms;
  copy.epochs = std::move(upload->epochs);
  copy.txn_index_empty = upload->indexes.back().empty();
  for (size_t i = 0; i < storage::kRemoteIndexCount; ++i) {
    manifest_.indexes[i] = {indexes_.size(), upload->indexes[i].size()};
    indexes_.insert(indexes_.end(), upload->indexes[i].begin(), upload->indexes[i].end());
  }
  file_ = std::move(upload->file);
  file_crc_ = upload->file_crc;
  if (copy.is_valid()) return next_step();
  report("it has no valid leader epochs. Stop the broker and run 'pelton-cli log repair'");
  give_up();
}

void SegmentCopy::on_unreadable(SysError error) {
  Partition* partition = target_.context.here.partitions->find(target_.id.topic_id, target_.id.index);
  if (partition != nullptr && (error.code == EBADMSG || storage::says_disk_failed(error))) {
    partition->suspect_segment(manifest_.segment.start_offset);
  }
  report(error.code == EBADMSG
             ? "it is damaged or lacks records. Let another replica lead, or stop the broker and run 'pelton-cli log "
               "repair', which drops only the damaged batches"
             : to_string(error));
  give_up();
}

void SegmentCopy::finish() {
  if (outcome_ == Outcome::kRunning && step_ == Step::kUploaded) next_step();
}

void SegmentCopy::cancel() {
  cancelled_ = true;
  if (outcome_ == Outcome::kRunning && (step_ == Step::kUploaded || retry_.active())) give_up();
}

void SegmentCopy::next_step() {
  // A newer leader may have deleted the copy before its objects arrived.
  if (cancelled_ || ((rewrites_ || step_ >= Step::kStart) && !is_recorded())) return give_up();
  step_ = static_cast<Step>(std::to_underlying(step_) + 1);
  run_step();
}

void SegmentCopy::run_step() {
  if (target_.context.lifetime.ended()) return;
  const RemoteTier& tier = target_.context.tier;
  const auto key = [&](storage::ObjectKind kind) { return object_key(tier.key_prefix, target_.id, segment(), kind); };
  const auto written = target_.context.lifetime.guard([this, file = file_](const storage::StoreResult<void>& result) {
    using enum storage::StoreError::Kind;
    if (result) return next_step();
    if (step_ == Step::kLog && result.error().kind == kDamaged) return on_unreadable({EBADMSG});
    retry(result.error().message, result.error().kind == kUnavailable);
  });
  switch (step_) {
    case Step::kCheckStore:
    case Step::kCheckStoreAgain:
      return target_.check_store([this] { next_step(); }, [this](std::string_view cause) { retry(cause); });
    case Step::kStart:
      return publish(storage::RemoteState::kCopyStarted);
    case Step::kLog:
      // The file was verified long ago. A damaged object would make the other replicas delete their good segments.
      return tier.store.put_file(key(storage::ObjectKind::kLog),
                                 {file_->fd(), 0, segment().size_bytes, disk_, file_crc_}, written);
    case Step::kIndexes:
      return tier.store.put(key(storage::ObjectKind::kIndexes), indexes_, written);
    case Step::kManifest:
      return tier.store.put(key(storage::ObjectKind::kManifest), encode_manifest(manifest_), written);
    case Step::kFinish:
      return publish(storage::RemoteState::kCopyFinished);
    case Step::kPrepare:
    case Step::kUploaded:
      return target_.wake();
  }
}

void SegmentCopy::publish(storage::RemoteState state) {
  if (rewrites_) return on_published(proto::ErrorCode::kNone);
  manifest_.segment.state = state;
  const TieringContext& context = target_.context;
  context.tier.metadata.publish(target_.id, segment(),
                                context.lifetime.guard([this](auto error) { on_published(error); }));
}

// The replica may have left this broker, so false is no proof of a deletion.
bool SegmentCopy::is_recorded() const {
  const storage::RemoteSegment* recorded = target_.find(segment().id);
  return recorded != nullptr && recorded->state == segment().state;
}

void SegmentCopy::on_published(proto::ErrorCode error) {
  if (error != proto::ErrorCode::kNone) return retry(unrecorded_cause(error));
  if (!is_recorded()) return give_up();
  if (step_ == Step::kStart) return next_step();
  RemoteCounters& counters = target_.context.tier.health.counters();
  ++counters.copied_segments;
  counters.copied_bytes += segment().size_bytes;
  target_.report_success(RemoteActivity::kCopy);
  if (segment_copied.admit()) {
    segment_copied.log({{"topic", target_.id.topic},
                        {"partition", target_.id.index},
                        {"start_offset", segment().start_offset},
                        {"end_offset", segment().end_offset},
                        {"bytes", segment().size_bytes}});
  }
  end(Outcome::kCopied);
}

void SegmentCopy::retry(std::string_view cause, bool outage) {
  report(cause);
  // Every new attempt adds to __remote_log_metadata, which would use up the reserve of a full disk.
  const bool persists = outage && step_ >= Step::kStart &&
                        std::ranges::any_of(target_.context.here.log_dirs.online(), &storage::LogDir::short_of_space);
  failures_ = std::min(failures_ + 1, kMaxCopyFailures);
  if (cancelled_ || (failures_ == kMaxCopyFailures && !persists)) return give_up();
  target_.context.here.start_timer(retry_, target_.context.backoff_ns(failures_));
}

void SegmentCopy::report(std::string_view cause) {
  if (cancelled_) return;
  const std::string action =
      fmt::format("upload the segment with offsets {} to {}", segment().start_offset, segment().end_offset);
  target_.report_error(RemoteActivity::kCopy, action, cause);
}

void SegmentCopy::give_up() {
  end(rewrites_ || step_ < Step::kStart || step_ == Step::kFinish ? Outcome::kFailed : Outcome::kAbandoned);
}

void SegmentCopy::end(Outcome outcome) {
  target_.context.here.shard.loop().timers().cancel(retry_);
  outcome_ = outcome;
  target_.context.copies.end_job();
  target_.wake();
}

}  // namespace pelton::broker
