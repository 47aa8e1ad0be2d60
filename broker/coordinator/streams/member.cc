#include "broker/coordinator/streams/member.h"

namespace pelton::broker::streams_group {

size_t memory_bytes(const Properties& properties) {
  size_t bytes = 0;
  for (const auto& [key, value] : properties) bytes += 2 * kNodeBytes + key.size() + value.size();
  return bytes;
}

size_t memory_bytes(const SharedOffsets& offsets) {
  if (!offsets) return 0;
  size_t bytes = 0;
  for (const TaskOffset& offset : *offsets) bytes += sizeof(offset) + offset.subtopology.size();
  return bytes;
}

size_t MemberMetadata::memory_bytes() const {
  size_t bytes = client_id.size() + client_host.size() + process_id.size() + streams_group::memory_bytes(client_tags);
  if (instance_id) bytes += 2 * instance_id->size() + kNodeBytes;
  if (rack_id) bytes += rack_id->size();
  if (endpoint) bytes += endpoint->host.size();
  return bytes;
}

void Member::update_charge() {
  size_t bytes = sizeof(Member) + kNodeBytes + id.size() + metadata.memory_bytes();
  bytes += memory_bytes(task_offsets) + memory_bytes(task_end_offsets);
  for (const Tasks* tasks : {&current.assigned, &current.revoking}) {
    bytes += memory_bytes(*tasks);
    for (const TaskSet& set : *tasks) bytes += set.size() * kHeldTaskBytes;
  }
  charge.set(bytes);
}

}  // namespace pelton::broker::streams_group
