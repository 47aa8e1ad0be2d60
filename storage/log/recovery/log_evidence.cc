#include "storage/log/recovery/log_evidence.h"

#include <cerrno>
#include <utility>

#include "reactor/base/log.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/log/files/remote_join.h"
#include "storage/segment/stored_points.h"

namespace pelton::storage {
namespace {

// A clean load does not start at the point, so it need not compare it with the files.
std::optional<ResumePoint> read_usable_point(FileSystem& files, const std::string& directory, const Evidence& known) {
  const LogClaims& claims = known.claims;
  const bool in_doubt = claims.sync_failed || known.accepting || !known.files.replays.empty();
  if (!known.files.has_resume_point || in_doubt || !(claims.at_startup || claims.after_truncation)) return std::nullopt;
  std::optional<ResumePoint> point = read_resume_point(files, directory);
  if (!point) log_warn("Ignoring {}/{}, which is damaged or unreadable", directory, kResumePoint);
  if (!point || claims.clean || describes_files(*point, files, directory)) return point;
  log_info("Recovering whole segments, because they have changed since {}/{}", directory, kResumePoint);
  return std::nullopt;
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
  if (known.claims.after_truncation) known.files.replays.clear();
  known.resume = read_usable_point(files, directory, known);
  if (known.config.remote_storage && known.files.segments.empty()) {
    known.remembers_records = remembers_its_records(files, directory_part(directory));
  }
  return known;
}

}  // namespace pelton::storage
