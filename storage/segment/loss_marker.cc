#include "storage/segment/loss_marker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string_view>
#include <tuple>
#include <vector>

#include "reactor/base/log.h"
#include "reactor/base/printable.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/segment/segment.h"

namespace pelton::storage {
namespace {

constexpr std::string_view kConfirmedLoss = "Pelton has begun to apply this acceptance of a loss.\n";
// The report is this version, and a line with the first lost offset and the end of the log.
constexpr std::string_view kLossReportVersion = "0\n";
constexpr size_t kMaxLossReportBytes = 64;

// A marker is kSettled if a report limits it, or if it has passed the check of times before.
enum class MarkerState : uint8_t { kAbsent, kNew, kSettled, kOutdated };

struct MarkerFinding {
  MarkerState state = MarkerState::kAbsent;
  std::string later_segment;  // This segment makes the marker outdated.

  [[nodiscard]] bool applies() const { return state == MarkerState::kNew || state == MarkerState::kSettled; }
};

Result<MarkerFinding> inspect_marker(FileSystem& files, const std::string& directory) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (!files.exists(marker)) return MarkerFinding{MarkerState::kAbsent};
  if (has_loss_report(files, directory) ||
      read_file(files, marker, kConfirmedLoss.size() + 1).value_or("") == kConfirmedLoss) {
    return MarkerFinding{MarkerState::kSettled};
  }
  const Result<int64_t> dated_ms = files.modified_ms(marker);
  if (!dated_ms) return std::unexpected(dated_ms.error());
  // A tool can date a file in the future, but it cannot set the time of that change.
  const int64_t created_ms = std::min(*dated_ms, files.changed_ms(marker).value_or(0));
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (!entry.name.ends_with(kLogSuffix)) continue;
    const Result<int64_t> modified_ms = files.modified_ms(directory + "/" + entry.name);
    if (!modified_ms) return std::unexpected(modified_ms.error());
    if (*modified_ms > created_ms) return MarkerFinding{MarkerState::kOutdated, entry.name};
  }
  return MarkerFinding{MarkerState::kNew};
}

Loss parse_loss_report(std::string_view text) {
  const size_t space = text.find(' ');
  if (!text.starts_with(kLossReportVersion) || !text.ends_with('\n') || space == std::string_view::npos) return {};
  const auto first = parse_number<int64_t>(text.substr(0, space).substr(kLossReportVersion.size()));
  const auto end = parse_number<int64_t>(text.substr(0, text.size() - 1).substr(space + 1));
  return first && end ? Loss{*first, *end} : Loss{};
}

Loss cover_both(const Loss& one, const Loss& other) {
  if (one.empty() || other.empty()) return other.empty() ? one : other;
  return {std::min(one.first_offset, other.first_offset), std::max(one.end_offset, other.end_offset)};
}

std::string offer_marker(const std::string& marker, const Loss& loss) {
  if (loss.empty()) {
    return fmt::format(
        "To have every batch checked, create the empty file {}. If that would lose records, the broker "
        "names them and refuses again",
        marker);
  }
  return fmt::format(
      "To continue without the records from offset {} to the end of the log at offset {}, create the "
      "empty file {}",
      loss.first_offset, loss.end_offset, marker);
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
      "Removed {} without accepting a loss, because {}. If the log is offline, its refusal names the loss that a new "
      "file would accept",
      marker, reason);
  return files.sync_directory(directory);
}

bool has_loss_report(FileSystem& files, const std::string& directory) {
  return files.exists(directory + "/" + kLossReport);
}

Result<std::optional<Loss>> read_loss_report(FileSystem& files, const std::string& directory) {
  if (!has_loss_report(files, directory)) return std::nullopt;
  const Result<std::string> text = read_file(files, directory + "/" + kLossReport, kMaxLossReportBytes);
  const int error = text ? 0 : text.error().code;
  if (!text && error != EFBIG && error != EIO && error != EACCES) return std::unexpected(text.error());
  return parse_loss_report(text.value_or(""));
}

Result<std::string> report_loss(FileSystem& files, const std::string& directory, const std::optional<Loss>& stored,
                                Loss loss) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (stored && stored->covers(loss)) {
    const bool began_earlier = !stored->empty() && (loss.empty() || stored->first_offset < loss.first_offset);
    return (began_earlier ? "An earlier check has found a larger loss. " : "") + offer_marker(marker, *stored);
  }
  if (files.exists(marker)) {
    const Status removed = discard_loss_marker(files, directory, "this loss had not been reported");
    if (!removed) return std::unexpected(removed.error());
  }
  if (stored) loss = cover_both(*stored, loss);
  const std::string path = directory + "/" + kLossReport;
  const Status wrote = write_file_atomically(
      files, path, fmt::format("{}{} {}\n", kLossReportVersion, loss.first_offset, loss.end_offset));
  if (wrote) return offer_marker(marker, loss);
  std::ignore = files.unlink(path + ".tmp");
  if (stored && wrote.error().code != ENOSPC && wrote.error().code != EDQUOT) return std::unexpected(wrote.error());
  // The smaller report would reject every marker until the disk has room.
  if (const Status removed = stored ? remove_loss_report(files, directory) : Status(); !removed) {
    return std::unexpected(removed.error());
  }
  return fmt::format("This report cannot be stored ({}), so an acceptance also cuts the log at any earlier damage. {}",
                     to_string(wrote.error()),
                     loss.empty() ? "To accept that, create the empty file " + marker : offer_marker(marker, loss));
}

std::string metadata_log_refusal(std::string_view finding, std::string_view offer) {
  return fmt::format("{}. Restore the metadata log from a copy. {}. Changes that a snapshot contains are not lost",
                     finding, offer);
}

Status remove_loss_report(FileSystem& files, const std::string& directory) {
  if (!has_loss_report(files, directory)) return {};
  const Status removed = files.unlink(directory + "/" + kLossReport);
  return removed ? files.sync_directory(directory) : removed;
}

}  // namespace pelton::storage
