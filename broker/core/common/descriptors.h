// How the descriptors that the process may have are shared. Some are set aside for what every broker needs (listeners,
// rings, pipes, log directories, files that are just being written, a few segment files). Of the rest, 1/30 is for
// sockets that wait for admission, and connections may take all others. Segment files use up to 2/3 while connections
// do not need them (net/descriptor_loan.h).
#pragma once

#include <cstddef>
#include <expected>
#include <string>

namespace pelton::broker {

// Makes the kernel allocate the descriptor table now. Call it before the first thread starts: from then on, each
// doubling of the table waits for an RCU grace period, and stalls every thread that opens a descriptor for 10 to 20 ms.
void grow_descriptor_table();

// Takes as many as the process is allowed to have at all. The error says that these are too few for so many shards, and
// what to do. Before anything counts them. With `tiered`, the shares leave room for the object store from then on.
std::expected<void, std::string> raise_descriptor_limit(size_t shards, bool tiered);

struct DescriptorShares {
  size_t segments;     // of each shard
  size_t lendable;     // The part of `segments` that a shard lends to connections. `connections` includes it.
  size_t connections;  // of the process, and the next as well
  size_t waiting;
  size_t remote_cache;  // Any shard may borrow these for cache files, because its own share shrinks with more shards.
};
// Of `limit` descriptors.
DescriptorShares share_descriptors(size_t limit, size_t shards);
// Of those that the process may have.
DescriptorShares share_descriptors(size_t shards);

}  // namespace pelton::broker
