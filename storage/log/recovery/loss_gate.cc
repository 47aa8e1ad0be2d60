#include "storage/log/recovery/loss_gate.h"

#include <fmt/format.h>

#include "storage/format/log_dir_names.h"
#include "storage/format/own_files.h"

namespace pelton::storage {

Status LossGate::read() {
  const Result<bool> accepted = confirm_loss_marker(log_.files, *log_.directory);
  if (!accepted) return std::unexpected(accepted.error());
  has_marker_ = *accepted;
  const Result<std::optional<Loss>> report = read_loss_report(log_.files, *log_.directory);
  if (!report) return std::unexpected(report.error());
  report_ = *report;
  return {};
}

void LossGate::notice_removed_marker() { has_marker_ = has_marker_ && log_.files.exists(log_.path(kAcceptLossMarker)); }

std::optional<Loss> LossGate::accepted() const {
  return has_marker_ ? std::optional(report_.value_or(Loss{0, INT64_MAX})) : std::nullopt;
}

Result<std::string> LossGate::refuse(const std::string& reason, const Loss& loss, bool finished_swap) const {
  Result<std::string> offer = report_loss(log_.files, *log_.directory, report_, loss);
  if (!offer) return offer;
  if (!loss.empty()) *offer += fmt::format("; the removed bytes are then kept in files named *{}", kCutSuffix);
  const char* changes = finished_swap ? "Only an interrupted compaction was finished" : "No file was modified";
  const bool exceeds_report = has_marker_ && !accepts(loss);
  if (exceeds_report && report_) {
    changes = report_->empty() ? "The stored report is unusable or names no loss, so this one was not accepted"
                               : "That loss is larger than the reported one, so it was not accepted";
  }
  // This load has read less than the one that widened the report. The message must not begin with the smaller loss.
  const bool knows_more = report_ && !report_->empty() && !loss.empty() && report_->first_offset < loss.first_offset;
  const std::string finding = knows_more ? fmt::format("{} is damaged from offset {} on, and also here: {}",
                                                       *log_.directory, report_->first_offset, reason)
                                         : reason;
  if (is_metadata_log()) return metadata_log_refusal(reason + ". " + changes, *offer);
  return fmt::format(
      "{}. {}. Put readable files in place, for example from a copy, or stop the broker and run 'pelton-cli log "
      "repair {}', which loses only the damaged batches and first shows them. {}{}",
      finding, changes, *log_.directory, *offer,
      log_.config.remote_storage ? ". Both ways keep the records in the object store" : "");
}

Result<std::string> LossGate::limit_marker() const {
  const Result<std::string> offer = report_loss(log_.files, *log_.directory, report_, {});
  if (!offer) return offer;
  return has_loss_report(log_.files, *log_.directory) ? "" : ". " + *offer;
}

// The replay of the metadata log can still refuse it, so that report is removed later (metadata_log.cc).
Status LossGate::remove_report() const {
  return report_ && !is_metadata_log() ? remove_loss_report(log_.files, *log_.directory) : Status();
}

bool LossGate::is_metadata_log() const { return log_.directory->ends_with(std::string("/") + kMetadataLog); }

}  // namespace pelton::storage
