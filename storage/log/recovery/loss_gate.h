// LossGate knows which loss one load of a log may accept, and words its refusal.
// storage/segment/loss_marker.h has the rules for the marker and the report. It blocks, like the load.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "storage/log/core/log_parts.h"
#include "storage/segment/loss_marker.h"

namespace pelton::storage {

class LossGate {
 public:
  explicit LossGate(Log::Parts& log) : log_(log) {}

  // Reads the marker and the report.
  Status read();
  void notice_removed_marker();
  [[nodiscard]] bool has_marker() const { return has_marker_; }
  // Returns the loss that the marker accepts, if there is a marker.
  [[nodiscard]] std::optional<Loss> accepted() const;
  [[nodiscard]] bool accepts(const Loss& loss) const { return has_marker_ && accepted()->covers(loss); }
  // Returns the report unless a marker acts on it. A load that only repeats that refusal need not read as much again.
  [[nodiscard]] std::optional<Loss> standing_report() const { return has_marker_ ? std::nullopt : report_; }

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
