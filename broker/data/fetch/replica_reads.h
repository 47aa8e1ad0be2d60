// The rules of a fetch that exist only in a cluster: for followers, and for consumers that read from their own rack.
//
// These functions run on the shard that owns the partition, which must have a Replica.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker {

// Returns the error if this replica must not serve the reader.
proto::ErrorCode check_reader(const BrokerShard& here, Partition& partition, const FetchSlot& slot,
                              const FetchLimits& limits);

// Takes the slot's offset as the follower's progress. The slot must have passed all checks.
void note_follower(IsrShard& isr, Partition& partition, const FetchSlot& slot, const FetchLimits& limits);

// Returns whether the follower's log ends inside the first batch that was read for it, for example because it holds a
// part of the records that a repair has replaced. Apache Kafka's followers give up unless they are told to truncate.
bool ends_inside_batch(const FetchSlot& slot, const storage::FileSlice& slice);

void apply_throttle(const BrokerShard& here, const IsrShard& isr, const Partition& partition, int32_t follower,
                    ReadResult& result);

// Returns whether a follower should get a response without records, to learn of a new high watermark or log start.
bool has_news_for_follower(int64_t high_watermark, int64_t log_start_offset, const FetchSlot& slot);

// Returns the follower that a consumer should read from instead, or -1 (KIP-392).
int32_t preferred_read_replica(const BrokerShard& here, const Partition& partition, const FetchSlot& slot,
                               const FetchLimits& limits);
// Returns whether that can be any follower, to judge by the catalog. Any shard may call it.
bool may_redirect(const BrokerShard& here, const FetchSlot& slot, std::string_view rack);

}  // namespace pelton::broker
