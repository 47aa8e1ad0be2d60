// Decides whether the operator's acceptance of a loss (kAcceptLossMarker) applies to a log.
//
// A partition that is online ignores the marker and goes on taking records, which the operator has not given up. A
// marker that is older than a segment is therefore removed. Modification times decide that, because clients choose the
// timestamps of records. A power loss can undo a segment's modification time together with its last records, so the
// marker is also removed before the journal restores such records. A marker that is removed by mistake loses nothing,
// and the operator can create it again.
//
// A journal replay and a load modify segments too, and a crash can interrupt them. A marker that has passed the check
// therefore gets a line of text, and is not checked again. The load removes it before the partition takes records.
//
// It blocks, so it runs at startup or on a worker thread.
#pragma once

#include <string>
#include <string_view>

#include "reactor/core/file_system.h"

namespace pelton::storage {

// Returns whether `directory` has a marker that applies. Call it before modifying a segment of a log that is not open.
Result<bool> confirm_loss_marker(FileSystem& files, const std::string& directory);

// Returns what confirm_loss_marker() would return, and changes no file.
Result<bool> loss_marker_applies(FileSystem& files, const std::string& directory);

// Removes the marker durably, and logs a warning in which `reason` follows the word "because".
Status discard_loss_marker(FileSystem& files, const std::string& directory, std::string_view reason);

}  // namespace pelton::storage
