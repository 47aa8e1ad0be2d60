// Decides whether a controller's log contains the last change that this broker has seen. Nothing here performs I/O.
//
// The broker reacts to the controller's response as follows:
// - After a batch with the same CRC, or a log that starts directly after it, it continues, and an earlier refusal ends.
// - After another batch or a shorter log, it writes pelton-metadata-refused and stops.
// - If the leader has a lower epoch, it refuses after 15 s, by when a replaced leader would have resigned.
// - If the log starts later, it continues, unless it has refused before.
#pragma once

#include <cstdint>

#include "broker/core/metadata/metadata_copy_file.h"
#include "proto/messages/fetch.h"

namespace pelton::broker {

enum class History : uint8_t {
  kContinued,
  kLost,
  kUnknown,  // The controller has deleted that part of its log.
};

// Returns the offset to fetch for judge_history(). The request names the epoch of `known` as its last one.
int64_t history_probe_offset(MetadataPosition known);
History judge_history(MetadataPosition known, const proto::FetchResponse::PartitionData& response);

}  // namespace pelton::broker
