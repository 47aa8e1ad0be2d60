#include "broker/replica/tiering/copy_confirmer.h"

#include <algorithm>
#include <string>

#include "broker/replica/partition/partition.h"
#include "reactor/base/log.h"
#include "storage/file/lookup_files.h"
#include "storage/format/own_files.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_tiering.h"
#include "storage/remote/index_download.h"
#include "storage/segment/kept_files.h"

namespace pelton::broker {
namespace {

// A segment can stay although it was due, for example because its topic's retention has been raised.
constexpr int64_t kConfirmationValidMs = 600'000;

std::pair<uint32_t, uint32_t> log_version_of(Partition& partition) {
  return {partition.log_generation(), partition.log().truncations()};
}

}  // namespace

int64_t CopyConfirmer::update(Partition& partition, int64_t recorded_end) {
  const int64_t local_start = partition.log().local_log_start_offset();
  const bool replaced = std::exchange(log_version_, log_version_of(partition)) != log_version_of(partition);
  if (replaced || (confirmed_end_ > local_start && target_.context.now_ns() >= valid_until_ns_)) {
    confirmed_end_ = pending_end_ = -1;
  }
  recorded_end_ = recorded_end;
  confirmed_end_ = std::min(std::max(confirmed_end_, local_start), recorded_end);
  pending_end_ = std::min(pending_end_, recorded_end);
  return confirmed_end_;
}

bool CopyConfirmer::start(Partition& partition) {
  TieringContext& context = target_.context;
  if (copy_ || failed_round_ == context.round || log_version_ != log_version_of(partition)) return false;
  const storage::Log& log = partition.log();
  const storage::RemoteSegment* copy =
      confirmed_end_ < recorded_end_ ? target_.segments()->find(log.leader_epochs(), confirmed_end_) : nullptr;
  if (copy == nullptr || !is_due(partition, *copy)) {
    absence_.end();
    lost_.reset();
    target_.clear_error(RemoteActivity::kConfirm);
    return false;
  }
  if (confirmed_end_ <= log.local_log_start_offset())
    valid_until_ns_ = context.now_ns() + ns_of_ms(kConfirmationValidMs);
  context.deletions.start_job();
  copy_ = *copy;
  pending_end_ = std::min(copy->shared_end(log.leader_epochs()), recorded_end_);
  if (copy->size_bytes == 0) {
    keep_aside(log);
    return true;
  }
  auto on_manifest = [this](const storage::StoreResult<storage::Manifest>& manifest) {
    // The size of an object that the plug-in has compressed or encrypted is unknown, but the manifest comes last.
    if (!manifest) return storage::is_transformed(manifest.error()) ? succeed() : fail(manifest.error());
    uint64_t size = 1;
    for (const storage::ObjectRange& index : manifest->indexes) size = std::max(size, index.position + index.length);
    read_last_byte(storage::ObjectKind::kIndexes, size);
  };
  storage::download_manifest(context.tier.store, context.tier.key_prefix, target_.id, *copy,
                             context.lifetime.guard(on_manifest));
  return true;
}

// The copy's time stands for that of the local segment, which would need the disk.
bool CopyConfirmer::is_due(Partition& partition, const storage::RemoteSegment& copy) const {
  const storage::LogConfig& config = partition.config();
  const std::optional<storage::ClosedSegment> local = partition.log().tiering().closed_segment(confirmed_end_);
  if (!local || config.remote_copy_disabled) return false;
  // An accepted loss spares the records that a confirmed copy has.
  if (partition.log().findings().gap_from(confirmed_end_)) return true;
  // The readers of a single node's missing segment wait until they can be sent to the store.
  const auto missing = partition.log().findings().missing_from(confirmed_end_);
  if (missing && missing->end <= recorded_end_) return true;
  const int64_t time_ms = std::min(copy.max_timestamp_ms, copy.event_timestamp_ms);
  if (config.local_retention_ms >= 0 && time_ms < target_.context.now_ms() - config.local_retention_ms) return true;
  return local->size == 0 ||
         (config.local_retention_bytes >= 0 &&
          std::cmp_greater_equal(partition.log().tiering().size_from(local->end_offset), config.local_retention_bytes));
}

// The operator has accepted a gap on another replica, so this segment may be the only copy of those records.
void CopyConfirmer::keep_aside(const storage::Log& log) {
  const storage::ClosedSegment local = *log.tiering().closed_segment(confirmed_end_);
  pending_end_ = std::min(pending_end_, local.end_offset);
  if (local.size == 0) return succeed();
  const std::string path = log.directory() + "/" + storage::segment_file_name(local.base_offset, storage::kLogSuffix);
  auto done = [this, path](Status kept) {
    if (!kept)
      return fail({storage::StoreError::Kind::kLocalFile, "cannot copy " + path + ": " + to_string(kept.error())});
    log_warn("{} has records of an accepted gap. They are kept in a file named *{}", path, storage::kCutSuffix);
    succeed();
  };
  target_.context.here.storage.files->work().run(
      log.home()->path() + "/.uploads", nullptr, [path](FileSystem& files) { return storage::keep_copy(files, path); },
      target_.context.lifetime.guard(done));
}

void CopyConfirmer::read_last_byte(storage::ObjectKind kind, uint64_t size) {
  const TieringContext& context = target_.context;
  auto on_read = [this, kind](const auto& read) {
    if (!read) return fail(read.error());
    kind == storage::ObjectKind::kLog ? succeed() : read_last_byte(storage::ObjectKind::kLog, copy_->size_bytes);
  };
  context.tier.store.get_range(object_key(context.tier.key_prefix, target_.id, *copy_, kind), {size - 1, 1},
                               context.lifetime.guard(on_read));
}

void CopyConfirmer::fail(const storage::StoreError& error) {
  using Kind = storage::StoreError::Kind;
  failed_round_ = target_.context.round;
  const bool lost = error.kind == Kind::kNotFound || error.kind == Kind::kDamaged;
  if (lost && !absence_.persists(target_.context)) return end();
  if (lost) {
    lost_ = copy_->id;
    ++target_.context.tier.health.counters().mismatches;
  }
  target_.report_error(
      RemoteActivity::kConfirm,
      fmt::format("confirm the remote copy of offsets {} to {}", copy_->start_offset, copy_->end_offset),
      fmt::format("{}. The local segment stays{}", error.message,
                  lost ? ". Check that all brokers share the store and the key prefix. A leader that has the same "
                         "segment uploads it again"
                       : ""));
  end();
}

void CopyConfirmer::succeed() {
  confirmed_end_ = std::max(confirmed_end_, pending_end_);
  absence_.end();
  lost_.reset();
  target_.report_success(RemoteActivity::kConfirm);
  end();
}

void CopyConfirmer::end() {
  copy_.reset();
  target_.context.deletions.end_job();
  target_.wake();
}

const storage::RemoteSegment* CopyConfirmer::lost_copy() const {
  const storage::RemoteSegment* copy = lost_ ? target_.find(*lost_) : nullptr;
  return copy != nullptr && copy->state == storage::RemoteState::kCopyFinished ? copy : nullptr;
}

}  // namespace pelton::broker
