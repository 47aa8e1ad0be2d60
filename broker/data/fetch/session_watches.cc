#include "broker/data/fetch/session_watches.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker {
namespace {

// A member also has entries in up to three vectors of pointers or indexes, each of which may be half empty.
constexpr size_t kEntryBytes = 2 * (sizeof(FetchSlot*) + (2 * sizeof(uint32_t)));
// An empty std::deque allocates its map and one block.
constexpr size_t kDequeBytes = 640;

bool may_read_topic(const Request& request, Uuid topic_id) {
  const TopicInfo* topic = request.here().catalog->find(topic_id);
  return topic != nullptr && authorize_quietly(request, Operation::kRead, ResourceType::kTopic, topic->name);
}

bool becomes_idle(const FetchSlot& slot, const SessionPartition& partition) {
  return slot.caught_up && slot.error == proto::ErrorCode::kNone &&
         partition.told_high_watermark == slot.high_watermark &&
         partition.told_log_start_offset == slot.log_start_offset;
}

}  // namespace

SessionWatches::SessionWatches(std::list<SessionPartition>& partitions, size_t shards) : idle_by_shard_(shards) {
  active_.reserve(partitions.size());
  for (SessionPartition& partition : partitions) add(partition);
}

size_t SessionWatches::bytes_for(size_t partitions, size_t shards) {
  return sizeof(SessionWatches) + kDequeBytes + (shards * sizeof(uint32_t)) +
         (partitions * (sizeof(Member) + kEntryBytes));
}

size_t SessionWatches::bytes() const { return bytes_for(members_.size(), idle_by_shard_.size()); }

void SessionWatches::add(SessionPartition& partition) {
  if (unused_.empty()) {
    unused_.push_back(static_cast<uint32_t>(members_.size()));
    Member& member = members_.emplace_back();
    member.owner = this;
    member.changed = &SessionWatches::on_changed;
  }
  partition.member = unused_.back();
  unused_.pop_back();
  members_[partition.member].partition = &partition;
  move_to_end(partition);
  activate(partition);
}

void SessionWatches::forget(const SessionPartition& partition) {
  activate(partition);  // This removes it from the counts of idle partitions.
  members_[partition.member].partition = nullptr;
  unused_.push_back(partition.member);
}

// Returns false if the member was active already.
bool SessionWatches::make_active(Member& member) {
  if (std::exchange(member.active, true)) return false;
  member.unlink();
  if (member.shard != kNoShard) {
    --idle_;
    --idle_by_shard_[member.shard];
  }
  return true;
}

void SessionWatches::activate(uint32_t index) {
  Member& member = members_[index];
  if (!make_active(member)) return;
  member.subscription = {};
  member.shard = kNoShard;
  active_.push_back(index);
}

void SessionWatches::activate_all() {
  for (const Member& member : members_)
    if (member.partition != nullptr) activate(*member.partition);
}

// The members of a topic are mostly adjacent, so this takes about one catalog lookup per topic.
template <class Visit>
void SessionWatches::for_each_unauthorized(const Request& request, Visit visit) {
  // A replica's permission is part of its Reader, and a partition whose replicas change notifies its watches.
  if (reader_.replica >= 0) return;
  Uuid checked;
  bool allowed = false;
  for (Member& member : members_) {
    if (member.active || member.partition == nullptr) continue;
    if (member.topic_id != checked) {
      checked = member.topic_id;
      allowed = may_read_topic(request, checked);
    }
    if (!allowed) visit(member);
  }
}

size_t SessionWatches::begin_fetch(Request& request, const Reader& reader) {
  in_use_ = true;
  int64_t catalog_offset = request.here().catalog->end_offset();
  if (reader != reader_) {
    activate_all();
  } else if (catalog_offset != catalog_offset_ || request.connection().id != connection_id_) {
    for_each_unauthorized(request, [this](const Member& member) { activate(*member.partition); });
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
  const SessionPartition& partition = *members_[active_[slots_.size()]].partition;
  slot.set_position(partition, partition.topic);
  slots_.push_back(&slot);
  if (slots_.size() == active_.size()) active_.clear();
  return slot;
}

void SessionWatches::sort_slots() {
  if (std::exchange(sorted_, true)) return;
  std::ranges::sort(slots_, {}, [&](const FetchSlot* slot) { return members_[slot->member].order; });
}

std::optional<ShardId> SessionWatches::only_idle_shard() const {
  if (idle_ == 0) return std::nullopt;
  const auto found = std::ranges::find(idle_by_shard_, idle_);
  return found != idle_by_shard_.end() ? static_cast<ShardId>(found - idle_by_shard_.begin()) : kNoShard;
}

void SessionWatches::arm(FetchSlot& slot, Partition& partition) {
  Member& member = members_[slot.member];
  member.unlink();
  partition.watch_standing(member, reader_.reads_to == ReadsTo::kLogEnd);
  slot.caught_up = true;
}

void SessionWatches::arm(FetchSlot& slot) {
  Member& member = members_[slot.member];
  member.unlink();
  slot.caught_up = slot.subscription->watch_standing(member, slot.fetch_offset);
}

void SessionWatches::on_changed(StandingWatch& watch, PartitionWatches& line) {
  auto& watches = *static_cast<SessionWatches*>(watch.owner);
  watches.changed_.push_back(watch);
  line.splice(line.end(), watches.waiters_);
}

FetchSlot* SessionWatches::add_changed(Request& request) {
  while (!changed_.empty()) {
    auto& member = static_cast<Member&>(changed_.front());
    changed_.pop_front();
    // An active partition is read again before the fetch ends, or it stays active.
    if (make_active(member)) return &add_idle_slot(request, member);
  }
  return nullptr;
}

// The member knows what a lookup in the catalog and the last read have found.
FetchSlot& SessionWatches::add_idle_slot(Request& request, Member& member) {
  auto& slot = request.make_state<FetchSlot>();
  slot.set_position(*member.partition, member.partition->topic);
  slot.subscription = std::move(member.subscription);
  slot.topic_id = member.topic_id;
  slot.shard = std::exchange(member.shard, kNoShard);
  slot.start = member.start;
  slot.high_watermark = slot.told_high_watermark;
  slot.log_start_offset = slot.told_log_start_offset;
  sorted_ = slots_.empty();
  slots_.push_back(&slot);
  return slot;
}

std::span<FetchSlot*> SessionWatches::add_unauthorized(Request& request) {
  for_each_unauthorized(request, [&](Member& member) {
    make_active(member);
    add_idle_slot(request, member);
  });
  sort_slots();
  return slots_;
}

void SessionWatches::end_fetch() {
  for (FetchSlot* slot : slots_) {
    Member& member = members_[slot->member];
    if (!becomes_idle(*slot, *member.partition)) {
      member.unlink();
      active_.push_back(slot->member);
      continue;
    }
    member.active = false;
    member.subscription = std::move(slot->subscription);
    member.topic_id = slot->topic_id;
    member.shard = slot->shard;
    member.start = slot->start;
    ++idle_;
    ++idle_by_shard_[member.shard];
  }
  slots_.clear();
  request_slots_ = {};
  in_use_ = false;
}

}  // namespace pelton::broker
