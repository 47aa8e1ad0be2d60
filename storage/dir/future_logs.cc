#include "storage/dir/future_logs.h"

#include <algorithm>
#include <optional>

#include "reactor/base/log.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/dir/log_move.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

std::vector<FutureLog> find_future_logs(FileSystem& files, const LogDirs& directories) {
  std::vector<FutureLog> found;
  for (LogDir* directory : directories.online()) {
    for (const std::string& name : LogMove::copies_at_startup(*directory)) {
      const std::string path = directory->path() + "/" + name;
      const auto entries = files.list(path);
      const auto is_segment = [](const DirectoryEntry& entry) { return entry.name.ends_with(kLogSuffix); };
      found.push_back({directory, path, *parse_future_directory(name), stored_topic_id(files, path),
                       !entries || std::ranges::any_of(*entries, is_segment)});
    }
  }
  return found;
}

Result<void, std::string> finish_committed_moves(FileSystem& files, std::span<LogDirSurvey> directories) {
  const auto holder_of = [&](const std::string& name) {
    return std::ranges::find_if(
        directories, [&](const LogDirSurvey& each) { return std::ranges::count(each.subdirectories, name) > 0; });
  };
  for (LogDirSurvey& target : directories) {
    for (std::string& name : target.subdirectories) {
      const std::optional<TopicPartition> id = parse_future_directory(name);
      if (!id) continue;
      const auto source = holder_of(moved_source_name(name));
      if (source == directories.end() || holder_of(id->directory_name()) != directories.end()) continue;
      const std::string path = target.path + "/" + name;
      name = id->directory_name();
      Status done = files.sync_directory(source->path);
      if (done) done = files.rename(path, target.path + "/" + name);
      if (done) done = files.sync_directory(target.path);
      if (!done) return std::unexpected("cannot finish the move of " + sentence(path, done.error()));
      log_info("Finished the interrupted move of {} to {}", name, target.path);
    }
  }
  return {};
}

}  // namespace pelton::storage
