#include "storage/log/recovery/log_evidence.h"

#include <cerrno>
#include <utility>

#include "reactor/base/log.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/log/files/remote_join.h"
#include "storage/segment/segment.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

// The point was saved after a sync, so it shows what was durable even to a load that has to read whole segments.
void read_point(FileSystem& files, const std::string& directory, Evidence& evidence) {
  const LogClaims& claims = evidence.claims;
  const bool in_doubt = claims.sync_failed || evidence.accepting || !evidence.files.replays.empty();
  const bool may_resume = !in_doubt && (claims.at_startup || claims.after_truncation);
  std::optional<ResumePoint> point = read_resume_point(files, directory);
  if (!point) return log_warn("Ignoring {}/{}, which is damaged or unreadable", directory, kResumePoint);
  // A clean load does not start at the point, so it normally need not compare it with the files.
  const bool matters = (may_resume && !claims.clean) || point->offset > claims.durable_offset;
  if (matters && !describes_files(*point, files, directory)) {
    return log_info("Ignoring {}/{}, because the segments have changed since", directory, kResumePoint);
  }
  evidence.point_offset = point->offset;
  if (may_resume) evidence.resume = std::move(point);
}

}  // namespace

Result<Evidence> read_evidence(FileSystem& files, const std::string& directory, Evidence known,
                               std::string& unreadable) {
  unreadable = directory + "/" + kLeaderEpochCheckpoint;
  const Result<std::string> text = read_file(files, unreadable, kMaxCheckpointBytes);
  if (!text && text.error().code != ENOENT && text.error().code != EFBIG) return std::unexpected(text.error());
  if (text) {
    known.epochs = parse_leader_epochs(*text);
    known.epochs_version = text->substr(0, text->find('\n'));
  }
  if (known.files.has_tier_marker) {
    unreadable = directory + "/" + kTierMarker;
    Result<std::optional<TierMarker>> marker = read_tier_marker(files, directory);
    if (!marker) return std::unexpected(marker.error());
    known.tier_marker = std::move(*marker);
  }
  for (const int64_t end : known.files.known_gaps) {
    const auto note = read_file(files, directory + "/" + segment_file_name(end, kKnownGapSuffix), kMaxSmallFileBytes);
    if (const auto start = parse_number<int64_t>(note.value_or(""))) known.reported_gap_starts[end] = *start;
  }
  known.is_metadata_log = directory.ends_with(std::string("/") + kMetadataLog);
  if (known.claims.after_truncation) known.files.replays.clear();
  if (known.files.has_resume_point) read_point(files, directory, known);
  if (known.config.remote_storage && known.files.segments.empty()) {
    known.remembers_records = remembers_its_records(files, directory_part(directory));
  }
  return known;
}

}  // namespace pelton::storage
