#include "broker/replica/tiering/tiering_context.h"

#include <vector>

#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote/store_identity.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {

bool Absence::persists(const TieringContext& context) {
  constexpr int64_t kPatienceMs = 2000;
  if (!since_ns_) {
    since_ns_ = context.now_ns();
    round_ = context.round;
  }
  // All shards have renewed their known objects after one whole round.
  return context.round > round_ + 1 && context.now_ns() >= *since_ns_ + ns_of_ms(kPatienceMs);
}

bool has_forgotten_segments(Partition& partition, const storage::RemoteSegments& segments) {
  const storage::Log& log = partition.log();
  return segments.finished().empty() &&
         std::max(log.log_start_offset(), segments.deleted_end()) < log.local_log_start_offset();
}

Partition* TieringTarget::replica() const {
  Partition* partition = context.here.partitions->find(id.topic_id, id.index);
  return partition != nullptr && !partition->retired() ? partition : nullptr;
}

void TieringTarget::check_store(std::function<void()> passed, std::function<void(std::string_view)> failed,
                                bool may_give_up) {
  std::vector<std::string> keys;
  if (segments() != nullptr) keys = sample_segment_keys(context.tier.key_prefix, id, *segments());
  if (segments() != nullptr && replica() != nullptr && has_forgotten_segments(*replica(), *segments())) {
    keys.push_back(partition_key_prefix(context.tier.key_prefix, id));
  }
  auto done = [this, pass = std::move(passed), fail = std::move(failed)](const storage::StoreResult<void>& result) {
    if (result) {
      known_segments.end();
      return pass();
    }
    if (result.error().kind == storage::StoreError::Kind::kNotFound) {
      if (!known_segments.persists(context)) return fail({});
      ++context.tier.health.counters().mismatches;
    }
    fail(result.error().message);
  };
  check_store_identity(context.tier, std::move(keys), context.lifetime.guard(std::move(done)), may_give_up);
}

}  // namespace pelton::broker
