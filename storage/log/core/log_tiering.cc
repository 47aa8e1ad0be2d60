#include "storage/log/core/log_tiering.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {

void LogTiering::on_found_in_store(int64_t end_offset) {
  if (!log_.access.may(Activity::kUpdate)) return;
  remote_end_ = end_offset;
  if (log_.config.replicated) return;
  for (const OffsetRange& gap : log_.findings.gaps()) std::ignore = on_local_loss(gap);
}

bool LogTiering::may_replace_missing(int64_t offset) const {
  const LogConfig& config = log_.config;
  if (config.replicated || !config.remote_storage || config.remote_copy_disabled) return false;
  const std::optional<OffsetRange> gap = log_.findings.missing_from(offset);
  return gap && gap->begin <= offset && gap->end <= listed_end_;
}

// Readers get the range from the store once the local segments are gone.
bool LogTiering::on_local_loss(OffsetRange offsets) {
  const LogConfig& config = log_.config;
  if (!config.remote_storage || config.remote_copy_disabled || offsets.end > remote_end_) return false;
  const int64_t end = log_.segments.end_of(log_.segments.index_of(offsets.end - 1), INT64_MAX);
  if (end > remote_end_) return false;
  superseded_end_ = std::max(superseded_end_, end);
  return true;
}

void LogTiering::on_config_changed() {
  expired_end_ = 0;
  if (!log_.config.remote_storage) remote_end_ = -1;
}

void LogTiering::on_truncation() {
  remote_end_ = -1;
  expired_end_ = 0;
  derived_snapshot_.reset();
}

}  // namespace pelton::storage
