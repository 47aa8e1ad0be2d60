// Finds and retires the resume points that a partition's directory holds (docs/design/recovery.md#resume-points).
//
// A recovery, a journal replay, a truncation and the check of a transaction index all start their walks here. A point
// is compared with the last header before it and with the indexes, which reveals a compacted, shortened or replaced
// file.
//
// The functions block, and run on any thread.
#pragma once

#include <optional>
#include <string>

#include "storage/file/log_types.h"
#include "storage/format/own_files.h"
#include "storage/format/resume_point.h"

namespace pelton::storage {

// Returns the point if it describes the files, so that a walk may start there.
std::optional<ResumePoint> find_resume_point(FileSystem& files, const std::string& directory);

// These are the two steps of find_resume_point(). The first returns nullopt for a missing, unreadable or damaged file.
std::optional<ResumePoint> read_resume_point(FileSystem& files, const std::string& directory,
                                             const char* name = kResumePoint);
bool describes_files(const ResumePoint& point, FileSystem& files, const std::string& directory);

// Leaves only points at or before `end`, and none without it. The caller syncs the directory.
Status lower_resume_point(FileSystem& files, const std::string& directory, const std::optional<LogPosition>& end);
// Removes the points, and makes that durable.
Status invalidate_resume_point(FileSystem& files, const std::string& directory);

}  // namespace pelton::storage
