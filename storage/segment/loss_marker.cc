#include "storage/segment/loss_marker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string_view>
#include <tuple>
#include <vector>

#include "reactor/base/log.h"
#include "storage/format/checkpoint.h"
#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/segment/partition_contents.h"

namespace pelton::storage {
namespace {

constexpr std::string_view kConfirmedLoss = "Pelton has begun to apply this acceptance of a loss.\n";
// The report is this version, and a line with the first lost offset and the end of the log.
constexpr std::string_view kLossReportVersion = "0\n";
constexpr size_t kMaxLossReportBytes = 64;

// Parses two offsets with the separator between them.
Loss parse_offsets(std::string_view text, char separator) {
  const size_t middle = text.find(separator);
  if (middle == std::string_view::npos) return {};
  const auto first = parse_number<int64_t>(text.substr(0, middle));
  const auto end = parse_number<int64_t>(text.substr(middle + 1));
  return first && end ? Loss{*first, *end} : Loss{};
}

Loss parse_loss_report(std::string_view text) {
  if (!text.starts_with(kLossReportVersion) || !text.ends_with('\n')) return {};
  return parse_offsets(text.substr(0, text.size() - 1).substr(kLossReportVersion.size()), ' ');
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
  return fmt::format("To continue without the records from offset {} to the end of the log{}, create the empty file {}",
                     loss.first_offset,
                     loss.end_offset == INT64_MAX ? "" : fmt::format(" at offset {}", loss.end_offset), marker);
}

Status create_empty_file(FileSystem& files, const std::string& path) {
  return files.exists(path) ? Status() : write_new_file(files, path, "");
}

// A full disk takes no text, so empty files named <kLossReport>.<first>-<end> then widen the report.
Result<std::vector<std::string>> list_additions(FileSystem& files, const std::string& directory) {
  const Result<std::vector<DirectoryEntry>> entries = files.list(directory);
  if (!entries) return std::unexpected(entries.error());
  std::vector<std::string> names;
  for (const DirectoryEntry& entry : *entries) {
    if (entry.name.starts_with(std::string(kLossReport) + ".")) names.push_back(entry.name);
  }
  return names;
}

Status remove_additions(FileSystem& files, const std::string& directory) {
  const Result<std::vector<std::string>> names = list_additions(files, directory);
  if (!names) return std::unexpected(names.error());
  for (const std::string& name : *names) {
    if (Status removed = files.unlink(fmt::format("{}/{}", directory, name)); !removed) return removed;
  }
  return {};
}

Result<std::optional<Loss>> read_loss_report(FileSystem& files, const std::string& directory) {
  if (!has_loss_report(files, directory)) return std::nullopt;
  const Result<std::string> text = read_file(files, directory + "/" + kLossReport, kMaxLossReportBytes);
  const int error = text ? 0 : text.error().code;
  if (!text && error != EFBIG && error != EIO && error != EACCES) return std::unexpected(text.error());
  const Result<std::vector<std::string>> names = list_additions(files, directory);
  if (!names) return std::unexpected(names.error());
  Loss loss = parse_loss_report(text.value_or(""));
  for (const std::string& name : *names) loss = cover_both(loss, parse_offsets(name.substr(name.rfind('.') + 1), '-'));
  return loss;
}

Status write_loss_report(FileSystem& files, const std::string& directory, const Loss& loss) {
  const std::string path = directory + "/" + kLossReport;
  // Software that does not know the additions leaves them behind.
  Status done = files.exists(path) ? Status() : remove_additions(files, directory);
  if (!done) return done;
  done = write_file_atomically(files, path,
                               fmt::format("{}{} {}\n", kLossReportVersion, loss.first_offset, loss.end_offset));
  if (done) return done;
  std::ignore = files.unlink(path + ".tmp");
  if (done.error().code != ENOSPC && done.error().code != EDQUOT) return done;
  done = create_empty_file(files, fmt::format("{}.{}-{}", path, loss.first_offset, loss.end_offset));
  if (done) done = create_empty_file(files, path);
  return done ? files.sync_directory(directory) : done;
}

}  // namespace

Result<LossAcceptance> read_loss_acceptance(FileSystem& files, const std::string& directory) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  const Result<std::optional<Loss>> report = read_loss_report(files, directory);
  if (!report) return std::unexpected(report.error());
  if (!files.exists(marker)) return LossAcceptance{.report = *report};
  const bool applies = *report || read_file(files, marker, kConfirmedLoss.size() + 1).value_or("") == kConfirmedLoss ||
                       !holds_records(files, directory);
  return LossAcceptance{.has_marker = applies, .has_void_marker = !applies, .report = *report};
}

Status accept_any_loss(FileSystem& files, const std::string& directory) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  if (write_file_atomically(files, marker, kConfirmedLoss)) return remove_loss_report(files, directory);
  std::ignore = files.unlink(marker + ".tmp");
  const Status created = create_empty_file(files, marker);
  return created ? files.sync_directory(directory) : created;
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

Result<std::string> report_loss(FileSystem& files, const std::string& directory, Loss loss) {
  const std::string marker = directory + "/" + kAcceptLossMarker;
  const Result<std::optional<Loss>> report = read_loss_report(files, directory);
  if (!report) return std::unexpected(report.error());
  const Loss stored = report->value_or(Loss{});
  if (*report && stored.covers(loss)) {
    const bool began_earlier = !stored.empty() && (loss.empty() || stored.first_offset < loss.first_offset);
    return (began_earlier ? "An earlier check has found a larger loss. " : "") + offer_marker(marker, stored);
  }
  if (files.exists(marker)) {
    const Status removed = discard_loss_marker(files, directory, "this loss had not been reported");
    if (!removed) return std::unexpected(removed.error());
  }
  loss = cover_both(stored, loss);
  const Status wrote = write_loss_report(files, directory, loss);
  if (wrote) return offer_marker(marker, loss);
  return fmt::format("This report cannot be stored ({}), and no loss is accepted until it can. {}",
                     to_string(wrote.error()), offer_marker(marker, loss));
}

Result<std::string> refuse_log(FileSystem& files, const std::string& directory, const LossAcceptance& found,
                               const Refusal& refusal) {
  const auto& [reason, loss, finished_swap, tiered] = refusal;
  Result<std::string> offer = report_loss(files, directory, loss);
  if (!offer) return offer;
  if (!loss.empty()) *offer += fmt::format("; the removed bytes are then kept in files named *{}", kCutSuffix);
  const char* changes = finished_swap ? "Only an interrupted compaction was finished" : "No file was modified";
  const Loss reported = found.report.value_or(Loss{});
  if (found.has_marker && !found.accepts(loss)) {
    changes = reported.empty() ? "The stored report is unusable or names no loss, so this one was not accepted"
                               : "That loss is larger than the reported one, so it was not accepted";
  }
  if (directory.ends_with(std::string("/") + kMetadataLog))
    return metadata_log_refusal(reason + ". " + changes, *offer);
  // This load has read less than the one that widened the report. The message must not begin with the smaller loss.
  const bool knows_more = !reported.empty() && !loss.empty() && reported.first_offset < loss.first_offset;
  return fmt::format(
      "{}{}. {}. Put readable files in place, for example from a copy, or stop the broker and run 'pelton-cli log "
      "repair {}', which loses only the damaged batches and first shows them. {}{}",
      knows_more ? fmt::format("{} is damaged from offset {} on, and also here: ", directory, reported.first_offset)
                 : "",
      reason, changes, directory, *offer, tiered ? ". Both ways keep the records in the object store" : "");
}

std::string metadata_log_refusal(std::string_view finding, std::string_view offer) {
  return fmt::format("{}. Restore the metadata log from a copy. {}. Changes that a snapshot contains are not lost",
                     finding, offer);
}

Status remove_loss_report(FileSystem& files, const std::string& directory) {
  if (!has_loss_report(files, directory)) return {};
  Status removed = remove_additions(files, directory);
  if (removed) removed = files.unlink(directory + "/" + kLossReport);
  return removed ? files.sync_directory(directory) : removed;
}

}  // namespace pelton::storage
