#include "broker/data/fetch/session_watches.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/subscribed_reads.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker {
namespace {

// A member also has an entry in the vector of slots, which may be half empty.
constexpr size_t kMemberBytes = sizeof(WatchedPartition) + (2 * sizeof(void*));
// An empty std::deque allocates its map and one block.
constexpr size_t kDequeBytes = 640;

bool may_read_topic(const Request& request, Uuid topic_id) {
  const TopicInfo* topic = request.here().catalog->find(topic_id);
  return topic != nullptr && authorize_quietly(request, Operation::kRead, ResourceType::kTopic, topic->name);
}

WatchedPartition& first_of(PartitionWatches& members) { return static_cast<WatchedPartition&>(members.front()); }

}  // namespace

SessionWatches::SessionWatches(std::list<SessionPartition>& partitions, FetchSubscriptions& subscriptions)
    : subscriptions_(subscriptions), idle_by_shard_(subscriptions.here().shard.count()) {
  charge(bytes_for(0, idle_by_shard_.size()));
  for (SessionPartition& partition : partitions) add(partition);
}

size_t SessionWatches::bytes_for(size_t partitions, size_t shards) {
  return sizeof(SessionWatches) + kDequeBytes + (shards * sizeof(uint32_t)) + (partitions * kMemberBytes);
}

void SessionWatches::charge(size_t bytes) {
  bytes_ += bytes;
  subscriptions_.charge(bytes);
}

void SessionWatches::keep(size_t bytes, std::list<SessionPartition> partitions) {
  charge(bytes);
  kept_ = std::move(partitions);
}

bool SessionWatches::can_add() const { return !unused_.empty() || !subscriptions_.is_over_budget(kMemberBytes); }

void SessionWatches::add(SessionPartition& partition) {
  if (unused_.empty()) charge(kMemberBytes);
  WatchedPartition& member = unused_.empty() ? members_.emplace_back() : first_of(unused_);
  member.unlink();
  member.owner = this;
  member.moved = &SessionWatches::on_changed;
  member.immediate = true;
  member.partition = &partition;
  partition.member = &member;
  move_to_end(member);
  active_.push_back(member);
}

void SessionWatches::forget(WatchedPartition& member) {
  activate(member);
  member.unlink();
  unused_.push_back(member);
}

SubscriptionRef<FetchSubscription> SessionWatches::end_idle(WatchedPartition& member) {
  member.unlink();
  --idle_;
  --idle_by_shard_[member.subscription->owner_id()];
  return std::move(member.subscription);
}

void SessionWatches::activate(WatchedPartition& member) {
  if (!member.subscription) return;
  end_idle(member);
  active_.push_back(member);
}

// The members of a topic are mostly adjacent, so this takes about one catalog lookup per topic.
template <class Visit>
void SessionWatches::for_each_unauthorized(const Request& request, Visit visit) {
  // A replica's permission is part of its Reader, and a partition whose replicas change notifies its watches.
  if (reader_.replica >= 0) return;
  Uuid checked;
  bool allowed = false;
  for (WatchedPartition& member : members_) {
    if (!member.subscription) continue;
    if (member.subscription->key().topic_id != checked) {
      checked = member.subscription->key().topic_id;
      allowed = may_read_topic(request, checked);
    }
    if (!allowed) visit(member);
  }
}

size_t SessionWatches::begin_fetch(Request& request, const Reader& reader) {
  int64_t catalog_offset = request.here().catalog->end_offset();
  if (reader != reader_) {
    for (WatchedPartition& member : members_) activate(member);
  } else if (catalog_offset != catalog_offset_ || request.connection().id != connection_id_) {
    for_each_unauthorized(request, [this](WatchedPartition& member) { activate(member); });
  }
  reader_ = reader;
  catalog_offset_ = catalog_offset;
  connection_id_ = request.connection().id;
  slots_.clear();
  request_slots_ = request.reserve_states<FetchSlot>(active_.size());
  return request_slots_.size();
}

FetchSlot& SessionWatches::add_slot() {
  FetchSlot& slot = *std::construct_at(&request_slots_[slots_.size()]);
  const SessionPartition& partition = *first_of(active_).partition;
  active_.pop_front();
  slot.set_position(partition, partition.topic);
  return *slots_.emplace_back(&slot);
}

void SessionWatches::sort_slots() {
  const auto order_of = [](const FetchSlot* slot) { return slot->member->order; };
  if (!std::ranges::is_sorted(slots_, {}, order_of)) std::ranges::sort(slots_, {}, order_of);
}

std::optional<ShardId> SessionWatches::only_idle_shard() const {
  if (idle_ == 0) return std::nullopt;
  const auto found = std::ranges::find(idle_by_shard_, idle_);
  return found != idle_by_shard_.end() ? static_cast<ShardId>(found - idle_by_shard_.begin()) : kNoShard;
}

void SessionWatches::on_changed(PartitionWatch& told) {
  auto& watches = *static_cast<SessionWatches*>(told.owner);
  watches.changed_.push_back(told);
  watches.subscriptions_.here().partitions->watch_turns().queue(watches.waiters_);
}

FetchSlot* SessionWatches::add_changed(Request& request) {
  return changed_.empty() ? nullptr : &add_idle_slot(request, first_of(changed_));
}

// The subscription knows what a lookup in the catalog has found.
FetchSlot& SessionWatches::add_idle_slot(Request& request, WatchedPartition& member) {
  auto& slot = request.make_state<FetchSlot>();
  slot.set_position(*member.partition, member.partition->topic);
  slot.subscription = end_idle(member);
  slot.topic_id = slot.subscription->key().topic_id;
  slot.shard = slot.subscription->owner_id();
  slot.start = member.start;
  slot.high_watermark = slot.told_high_watermark;
  slot.log_start_offset = slot.told_log_start_offset;
  return *slots_.emplace_back(&slot);
}

std::span<FetchSlot*> SessionWatches::add_unauthorized(Request& request) {
  for_each_unauthorized(request, [&](WatchedPartition& member) { add_idle_slot(request, member); });
  sort_slots();
  return slots_;
}

bool SessionWatches::watch_if_idle(FetchSlot& slot, const FetchLimits& limits) {
  WatchedPartition& member = *slot.member;
  const bool knows_offsets = member.partition->told_high_watermark == slot.high_watermark &&
                             member.partition->told_log_start_offset == slot.log_start_offset;
  if (!knows_offsets || slot.has_unread || slot.error != proto::ErrorCode::kNone) return false;
  if (slot.throttle == FetchSlot::Throttle::kHeld || subscriptions_.is_over_budget()) return false;
  subscribe(subscriptions_, limits, slot);
  if (slot.subscription->is_local()) slot.subscription->renew();  // A follower's progress changes no version.
  if (!is_idle_in_view(subscriptions_.here(), limits, slot)) return false;
  // The version is checked after the owner has been asked to report the next change.
  slot.subscription->watch(member, slot.fetch_offset);
  if (!slot.subscription->is_current()) member.unlink();
  return member.is_linked();
}

void SessionWatches::return_slot(FetchSlot& slot, const FetchLimits& limits) {
  if (!watch_if_idle(slot, limits)) return active_.push_back(*slot.member);
  slot.member->subscription = std::move(slot.subscription);
  slot.member->start = slot.start;
  ++idle_;
  ++idle_by_shard_[slot.shard];
}

}  // namespace pelton::broker
