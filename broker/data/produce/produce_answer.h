// The answer to a Produce request: one entry for each partition, topics together.
//
// Home shard.
#pragma once

#include "broker/data/produce/produce_state.h"

namespace pelton::broker {

// Of several entries for one partition the last counts, as in Apache Kafka, which keeps them in a map: marks
// the others. Called before anything is done with the slots; topics and slots are in request order.
void mark_superseded(ProduceState& state, Passes& passes);

// Every batch is written or refused, and the request only waits for commits. Keeps what the response needs, and
// releases the receive buffer and the recompressed batches.
void release_batches(BrokerShard& home, Request& request);

// All slots are finished.
void answer_produce(BrokerShard& home, Request& request);

}  // namespace pelton::broker
