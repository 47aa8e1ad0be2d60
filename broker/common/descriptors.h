// How the descriptors that the process may have are shared. Some are set aside for what every broker needs (listeners,
// rings, pipes, log directories, files that are just being written); of fifteen parts of the rest four are for segment
// files, ten for connections, and one for those that wait to become some.
#pragma once

#include <cstddef>
#include <expected>
#include <string>

namespace pelton::broker {

// Takes as many as the process is allowed to have at all. The error says that these are too few for so many shards, and
// what to do. Before anything counts them.
std::expected<void, std::string> raise_descriptor_limit(size_t shards);

struct DescriptorShares {
  size_t segments;     // of each shard
  size_t connections;  // of the process, and the next as well
  size_t waiting;
};
// Of `limit` descriptors.
DescriptorShares share_descriptors(size_t limit, size_t shards);
// Of those that the process may have.
DescriptorShares share_descriptors(size_t shards);

}  // namespace pelton::broker
