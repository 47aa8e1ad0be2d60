// The owner's half of a Produce: appends a slot's batch and waits until it is written (acks=1) or committed
// (acks=all).
//
// Owner shard: the partition's.
#pragma once

#include "broker/data/produce/produce_state.h"

namespace pelton::broker {

struct BrokerShard;

// True: the slot has its answer. False: FanOut::finish follows.
bool append_slot(BrokerShard& here, ProduceSlot& slot);
// Appends a batch that needs no further admission. The result is that of append_slot().
bool append_admitted(ProduceSlot& slot, Partition& partition);
// Ends a slot for which one of the two has returned false.
void finish_slot(ProduceSlot& slot);
// Keeps later batches of the slot's producer from overtaking its batch.
void remember_refusal(const ProduceSlot& slot);

}  // namespace pelton::broker
