// Requests for one partition, in the form of those in transaction_requests.h.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "proto/messages/metadata.h"
#include "tests/sim/client/routes.h"
#include "tests/sim/client/transaction_requests.h"

namespace pelton::sim {

// The offset in the response is the base offset.
TransactionRequest append_request(const Route& route, const std::vector<uint8_t>& batch, int16_t acks);
TransactionRequest offset_request(const Route& route, int64_t timestamp);
inline TransactionRequest latest_offset_request(const Route& route) { return offset_request(route, -1); }
// `on_records` runs before the handler. The offset in the response is the high watermark.
TransactionRequest read_request(const Route& route, int64_t offset, const std::function<void(Bytes)>& on_records,
                                int32_t max_wait_ms = 0, bool read_committed = false);
// An offset of -1 stands for the high watermark.
TransactionRequest delete_records_request(const Route& route, int64_t offset);
TransactionRequest move_log_request(const Route& route, const std::string& directory);
TransactionRequest metadata_request(const std::function<void(const proto::MetadataResponse&)>& on_metadata);

}  // namespace pelton::sim
