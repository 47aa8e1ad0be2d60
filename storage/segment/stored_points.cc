#include "storage/segment/stored_points.h"

#include <cerrno>
#include <cstddef>

#include "storage/file/open_file.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

std::optional<ResumePoint> find_resume_point(FileSystem& files, const std::string& directory) {
  std::optional<ResumePoint> point = read_resume_point(files, directory);
  if (point && !describes_files(*point, files, directory)) point.reset();
  return point;
}

std::optional<ResumePoint> read_resume_point(FileSystem& files, const std::string& directory, const char* name) {
  const Result<std::string> text = read_file(files, directory + "/" + name, kMaxSnapshotBytes);
  std::optional<ResumePoint> point = text ? decode_resume_point(as_bytes(*text)) : std::nullopt;
  if (point && !is_producer_snapshot(point->producer_snapshot)) point.reset();
  return point;
}

bool describes_files(const ResumePoint& point, FileSystem& files, const std::string& directory) {
  const std::string stem = directory + "/" + segment_file_name(point.segment_base, "");
  const Result<OpenFile> segment = OpenFile::open(files, stem + kLogSuffix, OpenMode::kRead);
  if (!segment || files.size(segment->fd()).value_or(0) < point.position) return false;
  for (size_t i = 0; i < point.indexes.size(); ++i) {
    if (!point.indexes[i].stored.matches(files, stem + Segment::kIndexSuffixes[i])) return false;
  }
  return point.last_header.matches(files, stem + kLogSuffix);
}

Status lower_resume_point(FileSystem& files, const std::string& directory, const std::optional<LogPosition>& end) {
  const auto may_stay = [&](const char* name) {
    const std::optional<ResumePoint> point = end ? read_resume_point(files, directory, name) : std::nullopt;
    return point && end && point->offset <= end->offset && point->segment_base <= end->segment_base;
  };
  if (may_stay(kResumePoint)) return {};
  if (may_stay(kPreviousResumePoint) &&
      files.rename(directory + "/" + kPreviousResumePoint, directory + "/" + kResumePoint)) {
    return {};
  }
  for (const char* name : {kPreviousResumePoint, kResumePoint}) {
    if (const Status removed = unlink_unless_absent(files, directory + "/" + name); !removed) return removed;
  }
  return {};
}

// The sync does not depend on the files, because an earlier removal may be in the page cache only.
Status invalidate_resume_point(FileSystem& files, const std::string& directory) {
  const Status removed = lower_resume_point(files, directory, std::nullopt);
  return removed ? sync_once(files, {.path = directory, .is_directory = true}) : removed;
}

}  // namespace pelton::storage
