// Decides which loss the operator's acceptance (kAcceptLossMarker) applies to.
//
// A refusal stores the loss that it offers in kLossReport, and the marker accepts no more than that. Whatever widens
// the report first removes the marker durably, so a marker is never older than its report. The report never shrinks,
// because a later refusal reads less than the load that has widened it. It is removed before the log takes records.
//
// Without a report, the marker is void. There are two exceptions: a directory without records has nothing to lose, and
// a marker with a certain line of text accepts any loss. An unclean election writes that line, and so did releases
// 0.5.0 and 0.6.0 when they began to apply a marker.
//
// All functions block, so they run at startup or on a worker thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "reactor/core/file_system.h"

namespace pelton::storage {

// The offsets from the first lost one up to the end of the log.
struct Loss {
  int64_t first_offset = 0;
  int64_t end_offset = 0;

  [[nodiscard]] bool empty() const { return first_offset >= end_offset; }
  [[nodiscard]] bool covers(const Loss& other) const {
    return other.empty() || (first_offset <= other.first_offset && other.end_offset <= end_offset);
  }
};

struct LossAcceptance {
  bool has_marker = false;
  bool has_void_marker = false;
  std::optional<Loss> report;  // An unusable report is an empty loss.

  // Returns the loss that the marker accepts, if there is a marker.
  [[nodiscard]] std::optional<Loss> accepted() const {
    return has_marker ? std::optional(report.value_or(Loss{0, INT64_MAX})) : std::nullopt;
  }
  [[nodiscard]] bool accepts(const Loss& loss) const { return has_marker && (!report || report->covers(loss)); }
  // Returns the report unless a marker acts on it. A load that only repeats that refusal need not read as much again.
  [[nodiscard]] std::optional<Loss> standing_report() const { return has_marker ? std::nullopt : report; }
};

Result<LossAcceptance> read_loss_acceptance(FileSystem& files, const std::string& directory);

// Durably creates a marker that needs no report. On a full disk, the marker accepts only the reported loss.
Status accept_any_loss(FileSystem& files, const std::string& directory);

// Removes the marker durably, and logs a warning in which `reason` follows the word "because".
Status discard_loss_marker(FileSystem& files, const std::string& directory, std::string_view reason);

bool has_loss_report(FileSystem& files, const std::string& directory);

// Durably widens the stored report so that it covers `loss`. Returns the sentence that offers the marker to the
// operator. If the report cannot be stored, that sentence says so.
Result<std::string> report_loss(FileSystem& files, const std::string& directory, Loss loss);

struct Refusal {
  std::string reason;
  Loss loss;  // It is empty if the damage has no known offset.
  bool finished_swap = false;
  bool tiered = false;
};

// Stores the report of a load that was given `found`, and returns the message for the operator.
Result<std::string> refuse_log(FileSystem& files, const std::string& directory, const LossAcceptance& found,
                               const Refusal& refusal);

// Words a refusal of the metadata log, which `pelton-cli log repair` does not repair. `offer` is from report_loss().
std::string metadata_log_refusal(std::string_view finding, std::string_view offer);

// Removes the report durably, if there is one.
Status remove_loss_report(FileSystem& files, const std::string& directory);

}  // namespace pelton::storage
