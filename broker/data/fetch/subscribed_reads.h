// Reads that are split between two shards. The owner of a partition runs the checks and the lookup once, and the origin
// fills the slots of its fetches from the result.
#pragma once

#include <cstdint>

#include "broker/data/fetch/fetch_slot.h"

namespace pelton::broker {

// The owner calls these two. `partition` may be null.
PartitionView take_view(BrokerShard& here, const FetchShard& fetches, Partition* partition,
                        const PartitionReader& reader);
// The slice is empty if the records need the disk, or if readers cannot share them.
SharedLookup look_up_shared(BrokerShard& here, const FetchShard& fetches, const PartitionReader& reader,
                            int64_t offset);

// The origin calls these three. The last two need a slot that has a subscription.
void subscribe(FetchSubscriptions& subscriptions, const FetchLimits& limits, FetchSlot& slot);
// Returns whether a read would find nothing new and change nothing at the time of the subscription's view.
bool is_idle_in_view(const BrokerShard& here, const FetchLimits& limits, const FetchSlot& slot);
// Gives the slot what a read would have given it at that time. Returns false if only the owner can tell.
bool read_from_view(const BrokerShard& here, const FetchLimits& limits, FetchSlot& slot);

}  // namespace pelton::broker
