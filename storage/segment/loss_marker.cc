#include "storage/segment/loss_marker.h"

#include <fmt/format.h>

#include <cstdint>
#include <string_view>
#include <vector>

#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

constexpr std::string_view kConfirmedLoss = "Pelton has begun to apply this acceptance of a loss.\n";

enum class MarkerState : uint8_t { kAbsent, kNew, kConfirmed, kOutdated };

struct MarkerFinding {
  MarkerState state = MarkerState::kAbsent;
  std::string later_segment;  // This segment makes the marker outdated.

  [[nodiscard]] bool applies() const { return state == MarkerState::kNew || state == MarkerState::kConfirmed; }
};

Result<MarkerFinding> inspect_marker(FileSystem& files, const std::string& directory) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (!files.exists(marker)) return MarkerFinding{MarkerState::kAbsent};
  if (read_file(files, marker, kConfirmedLoss.size() + 1).value_or("") == kConfirmedLoss)
    return MarkerFinding{MarkerState::kConfirmed};
  const Result<int64_t> created_ms = files.modified_ms(marker);
  if (!created_ms) return std::unexpected(created_ms.error());
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(kLogSuffix)) continue;
    const Result<int64_t> modified_ms = files.modified_ms(directory + "/" + entry.name);
    if (!modified_ms) return std::unexpected(modified_ms.error());
    if (*modified_ms > *created_ms) return MarkerFinding{MarkerState::kOutdated, entry.name};
  }
  return MarkerFinding{MarkerState::kNew};
}

}  // namespace

Result<bool> loss_marker_applies(FileSystem& files, const std::string& directory) {
  const Result<MarkerFinding> found = inspect_marker(files, directory);
  if (!found) return std::unexpected(found.error());
  return found->applies();
}

Result<bool> confirm_loss_marker(FileSystem& files, const std::string& directory) {
  const Result<MarkerFinding> found = inspect_marker(files, directory);
  if (!found) return std::unexpected(found.error());
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (found->state == MarkerState::kNew) {
    // A full disk must not keep the marker from applying.
    if (const Status wrote = replace_file_unsynced(files, marker, kConfirmedLoss); !wrote) {
      log_warn("Cannot update {}: {}. Create it again if the partition stays offline", marker,
               to_string(wrote.error()));
    }
  }
  if (found->state != MarkerState::kOutdated) return found->applies();
  const std::string reason = fmt::format(
      "{} has a later modification time and may hold newer records. If that time is in the future, touch the segment",
      printable(found->later_segment));
  if (Status removed = discard_loss_marker(files, directory, reason); !removed) return std::unexpected(removed.error());
  return false;
}

Status discard_loss_marker(FileSystem& files, const std::string& directory, std::string_view reason) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (Status removed = files.unlink(marker); !removed) return removed;
  log_warn(
      "Removed {} without accepting a loss, because {}. To accept the loss, create the file again while the partition "
      "is offline or the broker is stopped",
      marker, reason);
  return files.sync_directory(directory);
}

}  // namespace pelton::storage
