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

  // Reads the marker and the report, and removes a void marker.
  Status read();
  void notice_removed_marker();
  [[nodiscard]] bool has_marker() const { return found_.has_marker; }
  [[nodiscard]] std::optional<Loss> accepted() const { return found_.accepted(); }
  [[nodiscard]] bool accepts(const Loss& loss) const { return found_.accepts(loss); }
  // Returns the report unless a marker acts on it. A load that only repeats that refusal need not read as much again.
  [[nodiscard]] std::optional<Loss> standing_report() const { return has_marker() ? std::nullopt : found_.report; }

  // Stores the report, and returns the message for the operator. `loss` is empty if the damage has no known offset.
  Result<std::string> refuse(const std::string& reason, const Loss& loss, bool finished_swap) const;
  // Call it before the log takes records.
  Status remove_report() const;

 private:
  [[nodiscard]] bool is_metadata_log() const;

  Log::Parts& log_;
  LossAcceptance found_;
};

}  // namespace pelton::storage
