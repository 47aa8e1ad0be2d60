#include "storage/segment/loss_marker.h"

#include <cstdint>
#include <optional>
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

Result<std::optional<std::string>> segment_modified_after(FileSystem& files, const std::string& directory,
                                                          int64_t time_ms) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(kLogSuffix)) continue;
    const Result<int64_t> modified_ms = files.modified_ms(directory + "/" + entry.name);
    if (!modified_ms) return std::unexpected(modified_ms.error());
    if (*modified_ms > time_ms) return entry.name;
  }
  return std::nullopt;
}

}  // namespace

Result<bool> confirm_loss_marker(FileSystem& files, const std::string& directory) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (!files.exists(marker)) return false;
  if (read_file(files, marker, kConfirmedLoss.size() + 1).value_or("") == kConfirmedLoss) return true;
  const Result<int64_t> created_ms = files.modified_ms(marker);
  if (!created_ms) return std::unexpected(created_ms.error());
  const Result<std::optional<std::string>> later = segment_modified_after(files, directory, *created_ms);
  if (!later) return std::unexpected(later.error());
  if (!*later) {
    // A full disk must not keep the marker from applying.
    if (const Status wrote = replace_file_unsynced(files, marker, kConfirmedLoss); !wrote) {
      log_warn("Cannot update {}: {}. Create it again if the partition stays offline", marker,
               to_string(wrote.error()));
    }
    return true;
  }
  if (Status removed = files.unlink(marker); !removed) return std::unexpected(removed.error());
  log_warn(
      "Removed {} without accepting a loss, because {} has a later modification time and may hold newer records. "
      "To accept the loss, create the file again while the partition is offline or the broker is stopped",
      marker, printable(**later));
  return false;
}

}  // namespace pelton::storage
