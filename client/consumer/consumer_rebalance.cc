// The part of the ConsumerCore that changes the subscription and runs the rebalance callbacks.
#include <algorithm>
#include <memory>
#include <thread>
#include <utility>

#include "client/consumer/consumer_core.h"

namespace pelton::client::detail {
namespace {

// Returns the partitions of `from` that `other` lacks, or has with another topic id.
std::vector<TopicPartition> missing_from(const GroupPartitions& from, const GroupPartitions& other) {
  std::vector<TopicPartition> result;
  for (const auto& [partition, topic_id] : from) {
    auto found = other.find(partition);
    if (found == other.end() || found->second != topic_id) result.push_back(partition);
  }
  return result;
}

// As in librdkafka, a name that starts with ^ is a pattern that need not match up to the end of a topic's name.
Subscription separate_patterns(const Subscription& subscription) {
  Subscription result;
  result.pattern = subscription.pattern;
  for (const std::string& name : subscription.topics) {
    if (name.starts_with('^')) {
      result.pattern.append(result.pattern.empty() ? ".*(" : "|.*(").append(name).append(").*");
    } else {
      result.topics.push_back(name);
    }
  }
  return result;
}

// An exception would leave the rebalance half done, so it ends the process.
void run_callback(const RebalanceListener::Callback& callback, const std::vector<TopicPartition>& partitions) noexcept {
  if (callback && !partitions.empty()) callback(partitions);
}

}  // namespace

Error ConsumerCore::subscribe(Subscription subscription, RebalanceListener listener) {
  if (config_.group.error) return config_.group.error;
  for (const std::string& topic : subscription.topics) {
    if (Error error = check_name("topic name", topic)) return error;
  }
  std::ranges::sort(subscription.topics);
  subscription.topics.erase(std::ranges::unique(subscription.topics).begin(), subscription.topics.end());
  Subscription wanted = separate_patterns(subscription);
  if (wanted.pattern.size() > INT16_MAX) return check_name("pattern", wanted.pattern);

  Access access(*this);
  if (Error error = await_rebalance(access)) return error;
  if (!group_.subscribed() && !assignment_.partitions().empty()) {
    return {ErrorCode::kInvalidArgument, "the consumer has partitions from assign(); call unsubscribe() first"};
  }
  // The previous listener is destroyed with the argument, after the mutexes have been released.
  std::swap(listener_, listener);
  group_.subscription = std::move(subscription);
  group_.wanted = std::move(wanted);
  group_.denied.clear();
  ++group_.subscription_version;
  group_.subscription_changed = true;
  group_.report_due = true;
  group_.error = {};
  group_signal_.raise();
  return {};
}

Error ConsumerCore::unsubscribe() {
  if (caller_.runtime().on_loop_thread()) return {ErrorCode::kWouldBlock, "a LogSink cannot call its consumer"};
  Access access(*this);
  if (Error error = await_rebalance(access)) return error;
  if (!group_.subscribed()) {
    replace_assignment({});
    return {};
  }
  Error error = end_subscription(access);
  await_leave(access);
  return error;
}

Subscription ConsumerCore::subscription() {
  std::lock_guard lock(assignment_.mutex);
  return group_.subscription;
}

GroupMetadata ConsumerCore::group_metadata() {
  std::lock_guard lock(assignment_.mutex);
  return group_.identity;
}

Error ConsumerCore::check_outside_callback() const {
  if (rebalancer_ != std::this_thread::get_id()) return {};
  return {ErrorCode::kInvalidArgument, "a rebalance or commit callback cannot poll, subscribe, unsubscribe or close"};
}

// Waits until no other thread is in a rebalance.
Error ConsumerCore::await_rebalance(Access& access) {
  if (Error error = check_outside_callback()) return error;
  while (rebalancer_) access.wait(now_ns() + ns_of_ms(config_.group.max_poll_interval_ms));
  return closed_ ? client_closed() : Error();
}

// Makes one change. The group state may change while a callback runs, so the caller checks it again afterwards.
void ConsumerCore::rebalance(Access& access) {
  if (group_.lost) return drop_lost(access);
  if (Partitions revoked = missing_from(group_.held, group_.target); !revoked.empty()) {
    if (Error error = revoke(access, revoked)) {
      config_.client.log(LogLevel::kWarn, "the automatic commit before a rebalance failed: " + error.message());
    }
    return;
  }
  group_.rebalance_due = false;
  Partitions added = missing_from(group_.target, group_.held);
  if (added.empty()) return;
  group_.held = group_.target;
  assign_held();
  run_exclusively(access, [&] { run_callback(listener_.on_assigned, added); });
}

void ConsumerCore::drop_lost(Access& access) {
  Partitions lost = missing_from(group_.held, {});
  run_exclusively(access, [&] { run_callback(listener_.on_lost ? listener_.on_lost : listener_.on_revoked, lost); });
  group_.lost = false;
  release(lost);
}

CommitMap ConsumerCore::offsets_at_revocation() {
  CommitMap offsets = positions();
  // Offsets are committed by name, so those of a deleted topic would apply to a new topic of that name.
  for (const auto& [partition, topic_id] : group_.held) {
    auto successor = group_.target.lower_bound({partition.topic, 0});
    if (successor == group_.target.end() || successor->first.topic != partition.topic) continue;
    if (successor->second != topic_id) offsets.erase(partition);
  }
  return offsets;
}

// Returns the error of the automatic commit. The partitions are released anyway.
Error ConsumerCore::revoke(Access& access, const Partitions& partitions) {
  CommitMap offsets = offsets_at_revocation();
  uint64_t stored_before = offsets_stored_;
  CommitStamp stamp = group_.stamp();
  Error error;
  bool lost = false;
  run_exclusively(access, [&] {
    error = commit_before_release(stamp, offsets);
    std::unique_lock lock(assignment_.mutex);
    lost = group_.lost;
    lock.unlock();
    if (lost || !listener_.on_revoked) return;
    run_callback(listener_.on_revoked, partitions);
    // The next owner must also see what the callback has stored, or committed asynchronously.
    lock.lock();
    offsets = offsets_stored_ != stored_before ? offsets_at_revocation() : CommitMap();
    lock.unlock();
    if (Error later = commit_before_release(stamp, offsets)) error = later;
  });
  if (lost) {
    drop_lost(access);
  } else {
    release(partitions);
  }
  return error;
}

void ConsumerCore::release(const Partitions& partitions) {
  // A revocation waits only a limited time for commits, and another thread may have made one since.
  ++group_.revocations;
  commits_.seal();
  for (const TopicPartition& partition : partitions) {
    group_.held.erase(partition);
    group_.revoked_in[partition] = group_.revocations;
  }
  if (background_commits_ == 0 && awaited_commits_ == 0) group_.revoked_in.clear();
  assign_held();
  group_.report_due = true;
  group_signal_.raise();
}

void ConsumerCore::assign_held() { assignment_.assign(missing_from(group_.held, {})); }

// Releases all partitions and makes the loop thread leave the group.
Error ConsumerCore::end_subscription(Access& access) {
  Error error = revoke(access, missing_from(group_.held, {}));
  group_.end_term();
  group_.subscription = {};
  group_.identity = {config_.group_id};
  group_.error = {};
  group_.active = false;
  group_.must_leave = true;
  group_signal_.raise();
  return error;
}

void ConsumerCore::await_leave(Access& access) {
  uint64_t deadline_ns = now_ns() + ns_of_ms(kLeaveTimeoutMs);
  while (group_.must_leave && now_ns() < deadline_ns) access.wait(deadline_ns);
}

}  // namespace pelton::client::detail
