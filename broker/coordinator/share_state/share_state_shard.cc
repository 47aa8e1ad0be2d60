#include "broker/coordinator/share_state/share_state_shard.h"

#include <algorithm>
#include <utility>

#include "broker/coordinator/runtime/memory_report.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/leader_check.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker::share_state {
namespace {

coordinator::CoordinatorShard::Options share_state_shard_options(const ShareStateConfig& config) {
  return {
      .topic = kShareStateTopic,
      .write = {.codec = static_cast<proto::Codec>(config.compression_codec), .timeout_ms = config.write_timeout_ms},
      .load_buffer_bytes = static_cast<size_t>(config.load_buffer_bytes),
      .keys = "share partitions",
      .state = "delivery state",
      .contents = "the delivery state of all share groups"};
}

}  // namespace

ShareStateShard::ShareStateShard(BrokerShard& here)
    : here_(here),
      memory_(here.budgets->share_state, this),
      coordinators_(here, share_state_shard_options(here.config.share_state), *this) {}

void ShareStateShard::on_config_changed() {
  memory_.resize(shared_budgets(here_.config, here_.shard.count()).share_state);
}

void ShareStateShard::on_catalog_applied(BrokerShard& /*here*/) {
  coordinators_.follow_catalog();
  const bool in_use = here_.catalog->find(kShareStateTopic) != nullptr;
  const auto before = std::exchange(previous_catalog_, in_use ? here_.catalog : nullptr);
  if (before == nullptr || before == here_.catalog) return;
  const TopicChanges changes = here_.catalog->changes_since(before.get());
  for (const TopicInfo* topic : changes.removed) {
    coordinators_.for_each_loaded([topic](coordinator::StateMachine& machine) {
      static_cast<ShareCoordinator&>(machine).on_topic_deleted(topic->id);
    });
  }
}

void ShareStateShard::submit(const coordinator::Place& place, const share::StateCall& call,
                             ShareCoordinator::Callback done) {
  // The caller's catalog may be older or newer than this shard's.
  if (here_.catalog->find(place.topic_id) == nullptr) return done({proto::ErrorCode::kNotCoordinator});
  const auto found = coordinators_.find_partition(place.partition);
  if (found.error != proto::ErrorCode::kNone) return done({found.error});
  static_cast<ShareCoordinator*>(found.machine)->submit(call, std::move(done));
}

ShareStateShard::Listed ShareStateShard::list_from(int32_t index) {
  const auto listed = coordinators_.list_from(index);
  return {listed.index, static_cast<const ShareCoordinator*>(listed.machine)};
}

std::unique_ptr<coordinator::StateMachine> ShareStateShard::make(coordinator::RecordWriter& writer) {
  return std::make_unique<ShareCoordinator>(*this, coordinators_.environment(), writer, memory_);
}

void ShareStateShard::memory_is_short() {
  uint64_t suppressed = 0;
  if (!memory_log_.allow(here_.shard.loop().now_ns(), suppressed)) return;
  log_warn("Rejected a share state request because of its memory limit. {} ({} similar messages suppressed)",
           describe_memory(memory_, kShareMemory, here_.shard.id()), suppressed);
}

const ShareStateConfig& ShareStateShard::config() const { return here_.config.share_state; }

int32_t ShareStateShard::partition_count(Uuid topic_id) const {
  const TopicInfo* topic = here_.catalog->find(topic_id);
  return topic == nullptr ? 0 : static_cast<int32_t>(topic->partitions.size());
}

// Retention deletes the segments later. The new start need not be durable, because an earlier one gives the same state.
void ShareStateShard::prune(int32_t index, int64_t offset) {
  const TopicInfo* topic = here_.catalog->find(kShareStateTopic);
  Partition* partition = topic == nullptr ? nullptr : here_.partitions->find(topic->id, index);
  if (check_leader(partition) != proto::ErrorCode::kNone) return;
  partition->raise_log_start(std::min(offset, partition->high_watermark().offset));
}

}  // namespace pelton::broker::share_state
