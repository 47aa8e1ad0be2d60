// Enforces controller_mutation_rate, which counts the partitions that a client creates or deletes (KIP-599).
//
// The functions run on kCatalogShard while a change is planned. Within one event loop iteration, admit_mutations()
// returns false exactly if rejects_mutations() returned true before it.
#pragma once

#include <cstdint>

namespace pelton::broker {
struct BrokerShard;
class Request;
}  // namespace pelton::broker

namespace pelton::broker::quota {

class QuotaShard;

// Returns whether the client's quota is exhausted and the request's version knows THROTTLING_QUOTA_EXCEEDED.
// It is also true for a Metadata request, which must then skip the automatic creation of topics.
bool rejects_mutations(BrokerShard& here, const QuotaShard& usage, const Request& request);

// Charges the partitions of one topic and sets the request's throttle time. If it returns false, nothing was charged
// and the topic must fail with THROTTLING_QUOTA_EXCEEDED.
bool admit_mutations(BrokerShard& here, const QuotaShard& usage, Request& request, int64_t partitions);

}  // namespace pelton::broker::quota
