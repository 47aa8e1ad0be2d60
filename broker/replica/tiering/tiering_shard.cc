#include "broker/replica/tiering/tiering_shard.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/replica/remote/remote_quota.h"
#include "broker/replica/remote/store_identity.h"
#include "broker/replica/tiering/tiered_partition.h"
#include "reactor/base/log.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"

namespace pelton::broker {
namespace {

constexpr size_t kTieringWalkCost = 4;
// A round with a stale catalog applies no retention, so the next one follows sooner.
constexpr int64_t kStaleRoundMs = 3000;
// The end of a job notifies no other shard, so a shard that waits for a slot polls.
constexpr int64_t kSlotPollMs = 5;
constexpr size_t kSampledPerShard = 4;
// A metadata partition that stays offline delays the first upload of other partitions only this long.
constexpr int64_t kAwaitKnownObjectsMs = 60'000;

std::vector<std::string> sample_deleted_partition(const RemoteTier& tier) {
  for (const storage::RemotePartition& id : tier.metadata.deleted_partitions()) {
    const storage::RemoteSegments* segments = tier.metadata.segments({id.topic_id, id.index});
    if (segments != nullptr && !segments->finished().empty())
      return sample_segment_keys(tier.key_prefix, id, *segments);
  }
  return {};
}

}  // namespace

void TieringShard::Queue::push(ReplicaKey key) {
  if (members_.insert(key).second) order_.push_back(key);
}

ReplicaKey TieringShard::Queue::pop() {
  const ReplicaKey key = order_.front();
  order_.pop_front();
  members_.erase(key);
  return key;
}

TieringShard::TieringShard(BrokerShard& here, RemoteTier& tier, storage::LogStarts& log_starts,
                           std::function<uint64_t()> catalog_lease)
    : here_(here),
      context_(std::make_unique<TieringContext>(here, tier, log_starts)),
      catalog_lease_(std::move(catalog_lease)),
      created_ns_(context_->now_ns()) {
  for (const storage::LogDir* directory : here.log_dirs.online()) {
    const std::string path = directory->path() + "/" + storage::kKeepRemoteObjects;
    if (here.shard.io().files().exists(path)) keep_objects_path_ = path;
  }
  context_->wake = [this](ReplicaKey key) { wake(key); };
  here.metadata_listeners.push_back(this);
  tier.metadata.add_listener(*this);
}

TieringShard::~TieringShard() { stop(); }

void TieringShard::start() { here_.start_timer(round_, 0); }

void TieringShard::stop() { context_->lifetime.end(); }

// Disabling does not wait for the next round, because the topic may have enabled tiering again by then.
void TieringShard::on_catalog_applied(BrokerShard&) {
  const auto before = std::exchange(catalog_, here_.catalog);
  if (before == nullptr || before == catalog_) return;
  const TopicChanges changes = catalog_->changes_since(before.get());
  for (const TopicInfo* topic : changes.removed) {
    if (!keep_objects_path_.empty() && topic->log_config.remote_topic) seen_deleted_.insert(topic->id);
  }
  for (const TopicInfo* topic : changes.changed) {
    const TopicInfo* old = before->find(topic->id);
    if (old == nullptr) continue;
    const storage::LogConfig& was = old->log_config;
    if (was.compact_policy && was.remote_delete_on_disable && here_.config.cluster.has_other_brokers()) {
      context_->late_deletions_until_ns[topic->id] = context_->now_ns() + ns_of_ms(context_->settle_ms());
    }
    if (was.remote_storage && !topic->log_config.remote_storage && round_.active()) start();
  }
}

void TieringShard::on_remote_segments_changed(ReplicaKey key) { wake(key); }

void TieringShard::request_lease() {
  if (context_->lifetime.ended()) return;
  auto read = [this](BrokerShard&, CallReply<uint64_t> reply) { reply(catalog_lease_()); };
  here_.calls.call<uint64_t>(kCatalogShard, read, [this](uint64_t lease_ns) { begin_round(lease_ns); });
}

void TieringShard::begin_round(uint64_t lease_ns) {
  if (context_->lifetime.ended()) return;
  std::erase_if(context_->late_deletions_until_ns, [&](const auto& each) { return each.second <= context_->now_ns(); });
  context_->catalog_lease_ns = std::max(context_->catalog_lease_ns, lease_ns);
  const int64_t interval_ms = context_->config().task_interval_ms;
  here_.start_timer(round_,
                    ns_of_ms(context_->catalog_is_fresh() ? interval_ms : std::min(interval_ms, kStaleRoundMs)));
  if (here_.catalog == nullptr) return;
  if (catalog_ == nullptr) catalog_ = here_.catalog;
  ++context_->round;
  if (context_->catalog_is_fresh()) mark_deleted_topics();
  if (walk_.finished()) walk_.start(here_);
  if (!partitions_.empty()) next_in_round_ = partitions_.begin()->first;
  run_within(0);
}

void TieringShard::mark_deleted_topics() {
  for (const storage::RemotePartition& id : context_->tier.metadata.deleted_partitions()) {
    if (keep_objects_path_.empty() || seen_deleted_.contains(id.topic_id)) {
      track(id).mark_topic_deleted();
    } else if (kept_topics_.insert(id.topic_id).second) {
      log_warn(
          "Topic {} with id {} no longer exists. Its remote objects are kept, because a loss of metadata was "
          "accepted. To have them deleted, remove {} and restart the broker",
          id.topic, id.topic_id.to_string(), keep_objects_path_);
    }
  }
}

void TieringShard::queue_round(WorkStep& step) {
  if (!next_in_round_) return;
  for (auto next = partitions_.lower_bound(*next_in_round_); next != partitions_.end(); ++next) {
    next_in_round_ = next->first;
    if (step.must_yield()) return;
    to_update_.push(next->first);
  }
  next_in_round_.reset();
}

void TieringShard::walk(WorkStep& step) {
  if (walk_.finished()) return;
  walk_.step(here_, step, kTieringWalkCost, [this](Partition& partition) {
    track(partition);
    sample(partition);
  });
  if (!walk_.finished()) return;
  std::vector<std::string> keys;
  for (auto& [time_ms, key] : std::exchange(sampled_, {})) keys.push_back(std::move(key));
  // A broker must not accept a wrong store because the operator has deleted the topics that failed in it.
  if (keys.empty()) keys = sample_deleted_partition(context_->tier);
  KnownObjects& known = context_->tier.budgets.known_objects;
  const bool incomplete = std::exchange(walk_found_loading_, false) && keys.empty() && !known.is_usable();
  if (incomplete && context_->now_ns() < created_ns_ + ns_of_ms(kAwaitKnownObjectsMs)) {
    const uint64_t soon_ns = ns_of_ms(kStaleRoundMs);
    if (round_.active() && round_.deadline_ns() > context_->now_ns() + soon_ns) here_.start_timer(round_, soon_ns);
    return;
  }
  if (!keys.empty()) note_seen_segment(here_, context_->tier);
  known.set(here_.shard.id(), std::move(keys));
}

void TieringShard::sample(Partition& partition) {
  if (!partition.config().remote_storage || partition.retired()) return;
  const storage::RemotePartition id{partition.id().topic, partition.topic_id(), partition.id().partition};
  const storage::RemoteSegments* segments = context_->tier.metadata.segments({id.topic_id, id.index});
  walk_found_loading_ = walk_found_loading_ || segments == nullptr;
  if (segments != nullptr && sampled_.size() < kSampledPerShard && has_forgotten_segments(partition, *segments)) {
    sampled_.emplace(0, partition_key_prefix(context_->tier.key_prefix, id));
  }
  if (segments == nullptr || segments->finished().empty()) return;
  const storage::RemoteSegment& newest = **segments->finished().rbegin();
  if (newest.size_bytes == 0) return;
  sampled_.emplace(newest.event_timestamp_ms,
                   object_key(context_->tier.key_prefix, id, newest, storage::ObjectKind::kLog));
  if (sampled_.size() > kSampledPerShard) sampled_.erase(sampled_.begin());
}

void TieringShard::track(Partition& partition) {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const storage::RemoteSegments* segments = context_->tier.metadata.segments(key);
  if (partition.retired()) return;
  if (!may_request_prefix(partition) && (segments == nullptr || !is_tiered(partition, *segments))) return;
  track({partition.id().topic, key.topic_id, key.index});
}

TieredPartition& TieringShard::track(const storage::RemotePartition& id) {
  std::unique_ptr<TieredPartition>& tracked = partitions_[{id.topic_id, id.index}];
  if (tracked == nullptr) {
    tracked = std::make_unique<TieredPartition>(*context_, id);
    to_update_.push({id.topic_id, id.index});
  }
  return *tracked;
}

TieredPartition* TieringShard::find(ReplicaKey key) const {
  const auto found = partitions_.find(key);
  return found != partitions_.end() ? found->second.get() : nullptr;
}

void TieringShard::wake(ReplicaKey key) {
  if (context_->lifetime.ended()) return;
  to_update_.push(key);
  run_within(0);
}

void TieringShard::run_within(uint64_t delay_ns) {
  if (!run_.active() || run_.deadline_ns() > context_->now_ns() + delay_ns) here_.start_timer(run_, delay_ns);
}

void TieringShard::run() {
  if (context_->lifetime.ended() || here_.stopping) return;
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  queue_round(step);
  walk(step);
  bool has_work = false;
  do {
    if (!to_update_.empty()) update(to_update_.pop());
    if (may_copy()) {
      const ReplicaKey key = to_copy_.pop();
      if (TieredPartition* partition = find(key); partition != nullptr && partition->start_copy()) to_copy_.push(key);
    }
    if (may_delete()) {
      const ReplicaKey key = to_delete_.pop();
      if (TieredPartition* partition = find(key); partition != nullptr && partition->start_upkeep())
        to_delete_.push(key);
    }
    has_work = !to_update_.empty() || may_copy() || may_delete();
  } while (has_work && !step.must_yield(WorkBudget::kExpensive));
  if (has_work || next_in_round_ || !walk_.finished()) budget.defer(rest_);
}

void TieringShard::update(ReplicaKey key) {
  Partition* partition = here_.partitions->find_current(key.topic_id, key.index);
  TieredPartition* tracked = find(key);
  if (tracked == nullptr) {
    if (partition != nullptr) track(*partition);
    return;
  }
  tracked->update();
  if (tracked->idle()) {
    partitions_.erase(key);
    context_->tier.health.end_failures(key);
    return;
  }
  to_copy_.push(key);
  to_delete_.push(key);
}

bool TieringShard::may_copy() {
  return reserve_slot(context_->copies, context_->config().max_copies, !to_copy_.empty() && copy_quota_allows());
}

bool TieringShard::may_delete() {
  return reserve_slot(context_->deletions, context_->config().max_deletions, !to_delete_.empty());
}

bool TieringShard::copy_quota_allows() {
  const RemoteConfig& config = context_->config();
  const uint64_t delay_ns = context_->tier.quotas.copy.delay_ns(config.copy_bytes_per_second, context_->now_ns());
  // The jitter keeps the shard that has just used the quota from always being the first to use it again.
  if (delay_ns > 0) run_within(delay_ns + here_.shard.io().random() % ns_of_ms(10));
  return delay_ns == 0;
}

bool TieringShard::reserve_slot(JobSlots& slots, int32_t limit, bool wanted) {
  if (!wanted || !slots.below_shard_limit(limit)) {
    slots.cancel();
    return false;
  }
  if (slots.reserve(limit)) return true;
  run_within(ns_of_ms(kSlotPollMs));
  return false;
}

bool TieringShard::is_loading(const Partition& partition) const {
  if (!partition.config().remote_storage) return false;
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const RemoteMetadata& metadata = context_->tier.metadata;
  return partition.is_leader() ? !metadata.is_current(key) : metadata.segments(key) == nullptr;
}

std::optional<TieringStatus> TieringShard::status(Partition& partition) const {
  const ReplicaKey key{partition.topic_id(), partition.id().partition};
  const storage::RemoteSegments* segments = context_->tier.metadata.segments(key);
  if (segments == nullptr || !is_tiered(partition, *segments)) return std::nullopt;
  TieringStatus result;
  result.remote_bytes = segments->finished_bytes();
  result.remote_segments = segments->finished().size();
  result.local_start_offset = partition.log().local_log_start_offset();
  if (const TieredPartition* tracked = find(key)) tracked->describe(result);
  if (const auto* read = context_->tier.health.read_error(key); read != nullptr && result.last_error.empty()) {
    result.last_error = read->message;
    result.last_error_ms = read->time_ms;
  }
  return result;
}

}  // namespace pelton::broker
