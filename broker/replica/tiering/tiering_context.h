// TieringContext is what the uploads and deletions of one shard share. TieringShard owns it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/remote/remote_budgets.h"
#include "broker/replica/remote/remote_health.h"
#include "broker/replica/remote/remote_metadata.h"
#include "broker/replica/remote/remote_tier.h"
#include "broker/replica/tiering/job_slots.h"
#include "broker/replica/tiering/log_start_sync.h"
#include "reactor/base/backoff.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

class Partition;

struct TieringContext {
  [[nodiscard]] const RemoteConfig& config() const { return here.config.remote; }
  [[nodiscard]] uint64_t now_ns() const { return here.shard.loop().now_ns(); }
  [[nodiscard]] int64_t now_ms() const { return here.shard.loop().wall_ms(); }
  // Returns whether the catalog is recent enough to delete records on its word.
  [[nodiscard]] bool catalog_is_fresh() const { return now_ns() < catalog_lease_ns; }
  // Returns how long a write that has timed out is expected to be able to take effect. By default that is 1 hour.
  [[nodiscard]] int64_t settle_ms() const { return 120 * std::min<int64_t>(config().task_interval_ms, 30'000); }
  [[nodiscard]] uint64_t backoff_ns(int failures) const {
    const int64_t first_ms = std::clamp<int64_t>(config().retry_backoff_ms, 1, INT32_MAX);
    return ns_of_ms(backoff_after(failures - 1, first_ms, config().retry_backoff_max_ms));
  }

  BrokerShard& here;
  RemoteTier& tier;
  storage::LogStarts& log_starts;
  std::map<const storage::LogDir*, LogStartSync> syncs;
  std::function<void(ReplicaKey)> wake;  // It has the partition updated soon, but not inside the call.
  Lifetime lifetime;  // It ends when shutdown begins. Until then, an object has to wait for its callbacks.
  uint64_t round = 0;
  uint64_t catalog_lease_ns = 0;
  JobSlots copies{tier.budgets.copies, here.shard.id(), here.shard.count()};
  // Confirmations and repairs use these slots too.
  JobSlots deletions{tier.budgets.deletions, here.shard.id(), here.shard.count()};
  // Until these times, a former leader's deletion of a topic's outdated copies may still be recorded.
  std::unordered_map<Uuid, uint64_t> late_deletions_until_ns;
};

// An object can be absent for a moment because this shard has not replayed its deletion yet.
class Absence {
 public:
  // Notes that the object is absent, and returns whether that has lasted too long for such an explanation.
  bool persists(const TieringContext& context);
  void end() { since_ns_.reset(); }

 private:
  std::optional<uint64_t> since_ns_;
  uint64_t round_ = 0;
};

// TieringTarget is what the uploads and deletions of one partition share.
struct TieringTarget {
  [[nodiscard]] ReplicaKey key() const { return {id.topic_id, id.index}; }
  [[nodiscard]] const storage::RemoteSegments* segments() const { return context.tier.metadata.segments(key()); }
  [[nodiscard]] const storage::RemoteSegment* find(Uuid segment) const {
    return segments() != nullptr ? segments()->find(segment) : nullptr;
  }
  void wake() const { context.wake(key()); }
  // Returns null if the replica has left this broker.
  [[nodiscard]] Partition* replica() const;
  // Checks that the store is the one with the known segments. Otherwise `failed` gets the cause, which is empty if it
  // is not worth a report yet. Either callback may run inside the call.
  void check_store(std::function<void()> passed, std::function<void(std::string_view cause)> failed,
                   bool may_give_up = false);

  void set_error(RemoteActivity activity, std::string message) {
    last_error = std::move(message);
    last_error_ms = context.now_ms();
    failed_activity = activity;
    context.tier.health.begin_failure(activity, key(), last_error);
  }
  void clear_error(RemoteActivity activity) {
    if (activity == failed_activity) last_error.clear();
    context.tier.health.end_failure(activity, key());
  }
  void report_error(RemoteActivity activity, std::string_view action, std::string_view cause) {
    if (cause.empty()) return;
    set_error(activity, fmt::format("Cannot {} of {}-{}: {}", action, id.topic, id.index, cause));
    context.tier.health.report_error(activity, last_error);
  }
  void report_success(RemoteActivity activity) {
    clear_error(activity);
    context.tier.health.report_success(activity);
  }

  TieringContext& context;
  storage::RemotePartition id;
  std::string last_error;
  int64_t last_error_ms = 0;
  RemoteActivity failed_activity = RemoteActivity::kCopy;
  Absence known_segments{};
};

// Returns whether the log starts in the store, although the metadata has neither a segment nor a deletion for that.
bool has_forgotten_segments(Partition& partition, const storage::RemoteSegments& segments);

inline std::string unrecorded_cause(proto::ErrorCode error) {
  return fmt::format("writing to __remote_log_metadata failed with {}", proto::name(error));
}

}  // namespace pelton::broker
