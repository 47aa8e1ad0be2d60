// Lets the batches of one Produce request share one write of each commit journal, in whatever order their shards run.
//
// The request counts its unwritten batches for each group of shards. Their journal entries wait until that count is 0.
#pragma once

#include "broker/data/produce/produce_state.h"

namespace pelton::broker {

// The origin shard calls it before it sends the slots. It does nothing unless they go to shards that share a journal.
void begin_commit_gather(ProduceState& state);
// The partition's shard calls it when the slot's batch has been appended.
void join_commit_gather(ProduceSlot& slot, Partition& partition);
// The partition's shard calls it before the slot is finished. Further calls have no effect.
void leave_commit_gather(ProduceSlot& slot);

}  // namespace pelton::broker
