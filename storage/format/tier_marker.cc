#include "storage/format/tier_marker.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "storage/file/file_replacement.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"

namespace pelton::storage {

TierMarker TierMarker::of(int64_t log_start, int64_t local_start, LeaderEpochs history) {
  history.truncate_from_start(log_start);
  history.truncate_from_end(local_start);
  return {log_start, local_start, std::move(history)};
}

std::string TierMarker::text() const {
  return std::to_string(log_start_offset) + " " + std::to_string(local_start_offset) + "\n" +
         format_leader_epochs(epochs.entries());
}

void TierMarker::update(const LeaderEpochs& listed, int64_t local_start) {
  epochs.truncate_from_end(local_start);
  if (listed.epoch_of(log_start_offset) >= 0 && listed.latest() >= epochs.latest()) epochs = {};
  for (const LeaderEpochEntry& entry : listed.entries()) {
    if (entry.epoch > epochs.latest()) epochs.assign(entry.epoch, entry.start_offset);
  }
  *this = of(log_start_offset, local_start, epochs);
}

LeaderEpochs TierMarker::followed_by(LeaderEpochs local, int64_t local_start) const {
  LeaderEpochs all = epochs;
  local.truncate_from_start(local_start);
  for (const LeaderEpochEntry& entry : local.entries()) {
    if (entry.epoch > all.latest()) all.assign(entry.epoch, entry.start_offset);
  }
  return all;
}

Result<std::optional<TierMarker>> read_tier_marker(FileSystem& files, const std::string& directory) {
  const Result<std::string> read = read_file(files, directory + "/" + kTierMarker, kMaxCheckpointBytes);
  if (!read && read.error().code == ENOENT) return std::nullopt;
  if (!read && read.error().code != EFBIG) return std::unexpected(read.error());
  const std::string_view text = read ? std::string_view(*read) : std::string_view();
  const size_t line_end = text.find('\n');
  const std::string_view line = text.substr(0, line_end);
  const std::optional<int64_t> start = parse_number<int64_t>(line.substr(0, line.find(' ')));
  const std::optional<int64_t> local_start = parse_number<int64_t>(line.substr(line.find(' ') + 1));
  TierMarker marker;
  if (const auto entries = parse_leader_epochs(text.substr(line_end + 1)); entries && start >= 0 && local_start) {
    marker.local_start_offset = *local_start;
    marker.log_start_offset = entries->empty() ? *start : std::min(*start, entries->front().start_offset);
    marker.epochs.load(*entries);
  }
  return marker;
}

Status save_tier_marker(FileSystem& files, const std::string& directory, const TierMarker& marker) {
  const std::string path = directory + "/" + kTierMarker;
  const std::string guard = directory + "/" + kTierGuard;
  const std::string text = marker.text();
  Status saved = files.exists(guard) ? Status() : write_new_file(files, guard, "");
  if (saved && read_file(files, path, text.size()).value_or("") != text) saved = replace_file_synced(files, path, text);
  return saved ? sync_once(files, {.path = directory, .is_directory = true}) : saved;
}

Status remove_tier_marker(FileSystem& files, const std::string& directory) {
  if (!files.exists(directory + "/" + kTierMarker)) return {};
  Status removed = files.unlink(directory + "/" + kTierMarker);
  if (removed) removed = sync_once(files, {.path = directory, .is_directory = true});
  if (removed) std::ignore = files.unlink(directory + "/" + kTierGuard);
  return removed;
}

}  // namespace pelton::storage
