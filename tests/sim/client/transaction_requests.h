// The requests of a transactional producer. Each can be sent any number of times and on any connection.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proto/messages/error_code.h"
#include "reactor/base/check.h"
#include "tests/sim/client/link.h"

namespace pelton::sim {

struct TransactionIdentity {
  std::string id;  // It is the transactional id and the id of the group whose offsets the producer commits.
  int64_t producer_id = -1;
  int16_t epoch = -1;
  bool version_2 = false;  // The producer uses the request versions of transaction version 2.
};

struct TransactionResponse {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  int64_t producer_id = -1;  // InitProducerId and, in transaction version 2, EndTxn set this and the epoch.
  int16_t epoch = -1;
  int64_t offset = -1;  // OffsetFetch sets it.
};

using TransactionHandler = std::function<void(const TransactionResponse&)>;
using TransactionRequest = std::function<void(Link&, TransactionHandler)>;

// Sends the request, and passes what `read` extracts from the response to the handler.
template <class Response, class Request, class Read>
void call_with(Link& link, const Request& request, int16_t version, TransactionHandler handler, Read read) {
  link.call(request, version,
            [&link, version, handler = std::move(handler), read = std::move(read)](proto::WireReader& in) {
              Response response;
              if (link.decode(in, version, response)) handler(read(response));
            });
}

template <class List>
const auto& only_entry(const List& list) {
  CHECK(list.size() == 1, "a response has the topics and partitions of its request");
  return list[0];
}

// FindCoordinator creates the coordinator's internal topic.
TransactionRequest find_coordinator_request(const std::string& key, bool transactional);
TransactionRequest init_producer_request(const std::string& id, int32_t timeout_ms);
TransactionRequest add_partition_request(const TransactionIdentity& identity, const std::string& topic, int32_t index);
TransactionRequest produce_request(const TransactionIdentity& identity, const std::string& topic, int32_t index,
                                   const std::vector<uint8_t>& batch);
TransactionRequest add_offsets_request(const TransactionIdentity& identity);
// These two use partition 0 of the topic.
TransactionRequest commit_offset_request(const TransactionIdentity& identity, const std::string& topic, int64_t offset);
TransactionRequest stable_offset_request(const std::string& group, const std::string& topic);
TransactionRequest end_transaction_request(const TransactionIdentity& identity, bool commit);

}  // namespace pelton::sim
