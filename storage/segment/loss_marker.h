// Decides which loss the operator's acceptance (kAcceptLossMarker) applies to.
//
// A refusal stores the loss that it offers in kLossReport, and the marker accepts no more than that. Whatever widens
// the report first removes the marker durably, so a marker is never older than its report. The report never shrinks,
// because a later refusal reads less than the load that has widened it. It is removed before the log takes records.
//
// Without a report, the marker accepts any loss. A partition that is online ignores it and goes on taking records,
// which the operator has not given up. Such a marker is therefore removed if it is older than a segment. The times of
// the files decide that, because clients choose the timestamps of records. A power loss can undo a segment's
// modification time together with its last records, so the marker is also removed before the journal restores such
// records. A marker that is removed by mistake loses nothing, and the operator can create it again.
//
// A journal replay and a load modify segments too, and a crash can interrupt them. A marker that has passed the check
// of times therefore gets a line of text, and is not checked again. The load removes it before the log takes records.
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

// Returns whether `directory` has a marker that applies. Call it before modifying a segment of a log that is not open.
Result<bool> confirm_loss_marker(FileSystem& files, const std::string& directory);

// Returns what confirm_loss_marker() would return, and changes no file.
Result<bool> loss_marker_applies(FileSystem& files, const std::string& directory);

// Removes the marker durably, and logs a warning in which `reason` follows the word "because".
Status discard_loss_marker(FileSystem& files, const std::string& directory, std::string_view reason);

bool has_loss_report(FileSystem& files, const std::string& directory);

// Returns the loss that a marker may accept, or nullopt if no report limits it. An unusable report is an empty loss.
Result<std::optional<Loss>> read_loss_report(FileSystem& files, const std::string& directory);

// Durably widens the report, which read_loss_report() has returned as `stored`, so that it covers `loss`. Returns the
// sentence that offers the marker to the operator. If the disk has no room for the report, that sentence says so.
Result<std::string> report_loss(FileSystem& files, const std::string& directory, const std::optional<Loss>& stored,
                                Loss loss);

// Words a refusal of the metadata log, which `pelton-cli log repair` does not repair. `offer` is from report_loss().
std::string metadata_log_refusal(std::string_view finding, std::string_view offer);

// Removes the report durably, if there is one.
Status remove_loss_report(FileSystem& files, const std::string& directory);

}  // namespace pelton::storage
