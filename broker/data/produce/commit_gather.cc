#include "broker/data/produce/commit_gather.h"

#include <array>
#include <atomic>
#include <utility>

#include "storage/log/write/sync_queue.h"

namespace pelton::broker {

void begin_commit_gather(ProduceState& state) {
  const storage::JournalGroups* groups = state.home.storage.syncs->journal_groups();
  if (groups == nullptr || !groups->shared() || state.slots.size() < 2) return;
  struct Group {
    ShardId first_shard = kNoShard;
    bool has_several_shards = false;
    uint32_t slots = 0;
    std::atomic<uint32_t>* unwritten = nullptr;
  };
  std::array<Group, storage::JournalGroups::kMaxGroups> all;
  const auto takes_part = [](const ProduceSlot& slot) { return slot.shard != kNoShard && slot.synced; };
  for (const ProduceSlot& slot : state.slots) {
    if (!takes_part(slot)) continue;
    Group& group = all[groups->group_of(slot.shard)];
    if (group.slots++ == 0) group.first_shard = slot.shard;
    if (slot.shard != group.first_shard) group.has_several_shards = true;
  }
  for (Group& group : all) {
    if (group.has_several_shards) group.unwritten = &state.request.make_state<std::atomic<uint32_t>>(group.slots);
  }
  for (ProduceSlot& slot : state.slots) {
    if (takes_part(slot)) slot.unwritten = all[groups->group_of(slot.shard)].unwritten;
  }
}

void join_commit_gather(ProduceSlot& slot, Partition& partition) {
  if (slot.unwritten == nullptr) return;
  partition.log().gather_commit(slot.appended);
  slot.write_waiter.offset = slot.appended.last_offset + 1;
  slot.write_waiter.owner = &slot;
  slot.write_waiter.done = [](void* owner, proto::ErrorCode) {
    leave_commit_gather(*static_cast<ProduceSlot*>(owner));
  };
  partition.wait_written(slot.write_waiter);
}

void leave_commit_gather(ProduceSlot& slot) {
  if (slot.unwritten == nullptr) return;
  slot.write_waiter.unlink();
  if (--*std::exchange(slot.unwritten, nullptr) > 0) return;
  slot.here->storage.syncs->journal_groups()->end_gathering(slot.here->shard);
}

}  // namespace pelton::broker
