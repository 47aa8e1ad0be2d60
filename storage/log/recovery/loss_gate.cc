#include "storage/log/recovery/loss_gate.h"

#include <fmt/format.h>

#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"
#include "storage/log/files/remote_join.h"

namespace pelton::storage {

Status LossGate::read() {
  const Result<LossAcceptance> found = read_loss_acceptance(log_.files, *log_.directory);
  if (!found) return std::unexpected(found.error());
  found_ = *found;
  if (!found_.has_void_marker) return {};
  // The object store may have what the log lacks, and taking that loses nothing.
  const Status asked = log_.config.remote_topic ? request_remote_prefix(log_.files, *log_.directory, true) : Status();
  return asked ? discard_loss_marker(log_.files, *log_.directory, "no loss has been reported") : asked;
}

void LossGate::notice_removed_marker() {
  found_.has_marker = found_.has_marker && log_.files.exists(log_.path(kAcceptLossMarker));
}

Result<std::string> LossGate::refuse(const std::string& reason, const Loss& loss, bool finished_swap) const {
  Result<std::string> offer = report_loss(log_.files, *log_.directory, loss);
  if (!offer) return offer;
  if (!loss.empty()) *offer += fmt::format("; the removed bytes are then kept in files named *{}", kCutSuffix);
  const char* changes = finished_swap ? "Only an interrupted compaction was finished" : "No file was modified";
  const Loss reported = found_.report.value_or(Loss{});
  if (has_marker() && !accepts(loss)) {
    changes = reported.empty() ? "The stored report is unusable or names no loss, so this one was not accepted"
                               : "That loss is larger than the reported one, so it was not accepted";
  }
  // This load has read less than the one that widened the report. The message must not begin with the smaller loss.
  const bool knows_more = !reported.empty() && !loss.empty() && reported.first_offset < loss.first_offset;
  const std::string finding = knows_more ? fmt::format("{} is damaged from offset {} on, and also here: {}",
                                                       *log_.directory, reported.first_offset, reason)
                                         : reason;
  if (is_metadata_log()) return metadata_log_refusal(reason + ". " + changes, *offer);
  return fmt::format(
      "{}. {}. Put readable files in place, for example from a copy, or stop the broker and run 'pelton-cli log "
      "repair {}', which loses only the damaged batches and first shows them. {}{}",
      finding, changes, *log_.directory, *offer,
      log_.config.remote_storage ? ". Both ways keep the records in the object store" : "");
}

// The replay of the metadata log can still refuse it, so that report is removed later (metadata_log.cc).
Status LossGate::remove_report() const {
  return found_.report && !is_metadata_log() ? remove_loss_report(log_.files, *log_.directory) : Status();
}

bool LossGate::is_metadata_log() const { return log_.directory->ends_with(std::string("/") + kMetadataLog); }

}  // namespace pelton::storage
