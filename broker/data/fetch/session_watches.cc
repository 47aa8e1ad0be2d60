#include "broker/data/fetch/session_watches.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/security/auth/authorize.h"
#include "reactor/base/check.h"

namespace pelton::broker {
namespace {

// A member also has entries in up to three vectors of pointers or indexes, each of which may be half empty.
constexpr size_t kMemberBytes = sizeof(SessionMember) + 2 * (2 * sizeof(FetchSlot*) + sizeof(uint32_t));
// An empty std::deque allocates its map and one block.
constexpr size_t kShardWatchesBytes = sizeof(ShardWatches) + 640;

bool may_read_topic(const Request& request, Uuid topic_id) {
  const TopicInfo* topic = request.here().catalog->find(topic_id);
  return topic != nullptr && authorize_quietly(request, Operation::kRead, ResourceType::kTopic, topic->name);
}

bool becomes_idle(const FetchSlot& slot, const SessionPartition& partition) {
  return slot.caught_up && slot.error == proto::ErrorCode::kNone && partition.high_watermark == slot.high_watermark &&
         partition.log_start_offset == slot.log_start_offset;
}

}  // namespace

SessionWatches::SessionWatches(std::list<SessionPartition>& partitions) {
  members_.reserve(partitions.size());
  active_.reserve(partitions.size());
  for (SessionPartition& partition : partitions) add(partition);
}

size_t SessionWatches::bytes_for(size_t partitions, size_t shards) {
  return sizeof(SessionWatches) + partitions * (kMemberBytes + sizeof(SessionWatch)) +
         std::min(partitions, shards) * kShardWatchesBytes;
}

size_t SessionWatches::bytes() const {
  size_t watches = 0;
  for (const auto& shard : shards_) watches += shard->watches_.size();
  return sizeof(SessionWatches) + members_.capacity() * kMemberBytes +
         std::max(watches, members_.size()) * sizeof(SessionWatch) + shards_.size() * kShardWatchesBytes;
}

void SessionWatches::add(SessionPartition& partition) {
  if (unused_.empty()) {
    unused_.push_back(static_cast<uint32_t>(members_.size()));
    members_.emplace_back();
  }
  partition.member = unused_.back();
  unused_.pop_back();
  members_[partition.member].partition = &partition;
  move_to_end(partition);
  activate(partition);
}

void SessionWatches::forget(const SessionPartition& partition) {
  activate(partition);  // This removes it from its shard's count of idle partitions.
  SessionMember& member = members_[partition.member];
  if (member.watch != nullptr) watches_on(member.shard).release(*member.watch);
  member = {.active = true};
  unused_.push_back(partition.member);
}

ShardWatches& SessionWatches::watches_on(ShardId shard) {
  auto place = std::ranges::lower_bound(shards_, shard, {}, &ShardWatches::shard);
  if (place != shards_.end() && (*place)->shard() == shard) return **place;
  return **shards_.insert(place, std::make_shared<ShardWatches>(shard, members_));
}

void SessionWatches::activate(uint32_t index) {
  SessionMember& member = members_[index];
  if (std::exchange(member.active, true)) return;
  if (member.watch != nullptr) --watches_on(member.shard).idle_;
  active_.push_back(index);
}

void SessionWatches::activate_all() {
  for (const SessionMember& member : members_)
    if (member.partition != nullptr) activate(*member.partition);
}

// The members of a topic are mostly adjacent, so this takes about one catalog lookup per topic.
void SessionWatches::activate_unauthorized(const Request& request) {
  // A replica's permission is part of its Reader, and a partition whose replicas change notifies its watches.
  if (reader_.replica >= 0) return;
  Uuid checked;
  bool allowed = false;
  for (const SessionMember& member : members_) {
    if (member.active || member.partition == nullptr) continue;
    if (member.watch->topic_id != checked) {
      checked = member.watch->topic_id;
      allowed = may_read_topic(request, checked);
    }
    if (!allowed) activate(*member.partition);
  }
}

size_t SessionWatches::begin_fetch(Request& request, const Reader& reader) {
  in_use_ = true;
  int64_t catalog_offset = request.here().catalog->end_offset();
  if (reader != reader_) {
    activate_all();
  } else if (catalog_offset != catalog_offset_ || request.connection().id != connection_id_) {
    activate_unauthorized(request);
  }
  reader_ = reader;
  catalog_offset_ = catalog_offset;
  connection_id_ = request.connection().id;

  for (uint32_t index : active_) members_[index].active = members_[index].partition != nullptr;
  std::erase_if(active_, [&](uint32_t index) { return !members_[index].active; });
  const auto order_of = [&](uint32_t index) { return members_[index].order; };
  if (!std::ranges::is_sorted(active_, {}, order_of)) std::ranges::sort(active_, {}, order_of);
  request_slots_ = request.reserve_states<FetchSlot>(active_.size());
  return active_.size();
}

FetchSlot& SessionWatches::add_slot() {
  FetchSlot& slot = *std::construct_at(&request_slots_[slots_.size()]);
  copy_to_slot(*members_[active_[slots_.size()]].partition, slot);
  slots_.push_back(&slot);
  if (slots_.size() == active_.size()) active_.clear();
  return slot;
}

void SessionWatches::assign_watch(const FetchSlot& slot) {
  if (slot.shard == kNoShard) return;
  SessionMember& member = members_[slot.member];
  if (member.watch == nullptr) {
    member.shard = slot.shard;
    member.watch = &watches_on(slot.shard).allocate(slot.member);
  }
  CHECK(member.shard == slot.shard, "a partition's shard depends only on its topic name and index");
  member.watch->topic_id = slot.topic_id;
}

std::span<FetchSlot*> SessionWatches::collect_changed() {
  if (std::ranges::all_of(shards_, [](const auto& shard) { return shard->changed_slots_.empty(); })) return slots_;
  slots_.clear();
  for (FetchSlot& slot : request_slots_) slots_.push_back(&slot);
  for (const auto& shard : shards_)
    for (FetchSlot& slot : shard->changed_slots_) slots_.push_back(&slot);
  sort_in_session_order(slots_, members_);
  return slots_;
}

void SessionWatches::move_changed_into(Request& request) {
  auto moved = request.make_states<FetchSlot>(slots_.size() - request_slots_.size());
  // Both sequences are in session order.
  size_t kept = 0;
  for (size_t i = 0; i < slots_.size(); ++i) {
    if (kept < request_slots_.size() && slots_[i] == &request_slots_[kept]) {
      ++kept;
      continue;
    }
    moved[i - kept] = std::move(*slots_[i]);
    slots_[i] = &moved[i - kept];
  }
  for (const auto& shard : shards_) shard->changed_slots_.clear();
}

std::span<FetchSlot*> SessionWatches::add_unauthorized(Request& request) {
  activate_unauthorized(request);
  auto added = request.make_states<FetchSlot>(active_.size());
  for (size_t i = 0; i < added.size(); ++i) {
    copy_to_slot(members_[active_[i]], added[i]);
    slots_.push_back(&added[i]);
  }
  active_.clear();
  sort_in_session_order(slots_, members_);
  return slots_;
}

void SessionWatches::end_fetch() {
  for (const FetchSlot* slot : slots_) {
    SessionMember& member = members_[slot->member];
    if (!becomes_idle(*slot, *member.partition)) {
      active_.push_back(slot->member);
      continue;
    }
    member.active = false;
    member.watch->start = slot->start;
    ++watches_on(member.shard).idle_;
  }
  slots_.clear();
  request_slots_ = {};
  in_use_ = false;
}

}  // namespace pelton::broker
