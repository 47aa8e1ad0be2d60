// LossGate decides whether one load of a log may give up records, and words the refusal if it may not.
// storage/segment/loss_marker.h has the rules for the marker and the report. It blocks, like the load.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/log/core/log_parts.h"
#include "storage/log/recovery/log_inspection.h"
#include "storage/segment/loss_marker.h"

namespace pelton::storage {

class LossGate {
 public:
  explicit LossGate(Log::Parts& log) : log_(log) {}

  // Reads the marker and the report.
  Status read();
  void notice_removed_marker();
  [[nodiscard]] bool has_marker() const { return has_marker_; }
  [[nodiscard]] bool accepts_any_loss() const { return has_marker_ && !report_; }
  [[nodiscard]] bool accepts(const Loss& loss) const { return has_marker_ && (!report_ || report_->covers(loss)); }
  // Returns the report if this load only repeats the refusal of `loss`, so that it need not read the segments again.
  [[nodiscard]] std::optional<Loss> repeated_refusal(const Loss& loss) const;
  // Returns what a cut at `first_offset` loses.
  Loss loss_from(int64_t first_offset, int64_t durable_offset, const Inspection& found) const;

  // Stores the report, and returns the message for the operator. `loss` is empty if the damage has no known offset.
  Result<std::string> refuse(const std::string& reason, const Loss& loss, bool finished_swap) const;
  // Keeps the marker from accepting a loss that has not been reported. Returns a warning if that is impossible.
  Result<std::string> limit_marker() const;
  // Call it before the log takes records.
  Status remove_report() const;

 private:
  [[nodiscard]] bool is_metadata_log() const;

  Log::Parts& log_;
  bool has_marker_ = false;
  std::optional<Loss> report_;
};

}  // namespace pelton::storage
