#include "broker/coordinator/group/group_shard.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/memory_report.h"
#include "broker/core/config/shared_budgets.h"
#include "broker/core/metadata/well_known.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/log.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

coordinator::CoordinatorShard::Options group_shard_options(const BrokerConfig& config) {
  return {.topic = kOffsetsTopic,
          .write = {.codec = static_cast<proto::Codec>(config.offsets_topic_compression_codec),
                    .timeout_ms = config.offsets_commit_timeout_ms},
          .load_buffer_bytes = static_cast<size_t>(config.offsets_load_buffer_size),
          // Consumers can then fetch their offsets while a failed log rejects commits.
          .reload_delay_ms = 0,
          .keys = "groups",
          .state = "group state",
          .contents = "the offsets of all groups"};
}

GroupCoordinator* as_group_coordinator(coordinator::StateMachine* machine) {
  return static_cast<GroupCoordinator*>(machine);
}

// Each topic costs a lookup in every coordinator, so this many make one expensive item of a WorkStep.
std::vector<const TopicInfo*> take_some_topics(std::vector<const TopicInfo*>& topics) {
  const auto first = topics.end() - std::min<ptrdiff_t>(std::ssize(topics), 16);
  std::vector<const TopicInfo*> taken(first, topics.end());
  topics.erase(first, topics.end());
  return taken;
}

GroupShard::Found as_found_group(const coordinator::CoordinatorShard::Found& found) {
  return {.error = found.error, .coordinator = as_group_coordinator(found.machine), .writer = found.writer};
}

}  // namespace

GroupShard::GroupShard(BrokerShard& here, share::ShareStateChannel& share_states)
    : here_(here),
      share_states_(share_states),
      config_(GroupConfig::of(here.config)),
      memory_(here.budgets->groups, this),
      coordinators_(here, group_shard_options(here.config), *this) {}

GroupShard::~GroupShard() = default;

GroupShard::Found GroupShard::find(std::string_view group_id) { return as_found_group(coordinators_.find(group_id)); }

GroupShard::Found GroupShard::find_loaded(std::string_view group_id) {
  return as_found_group(coordinators_.find_loaded(group_id));
}

GroupShard::Listed GroupShard::list_from(int32_t index) {
  auto listed = coordinators_.list_from(index);
  return {.index = listed.index, .error = listed.error, .coordinator = as_group_coordinator(listed.machine)};
}

void GroupShard::complete_transaction(int32_t partition, const coordinator::Marker& marker,
                                      coordinator::ErrorCallback done) {
  if (marker.producer_id < 0 || marker.producer_epoch < 0) return done(ErrorCode::kInvalidProducerEpoch);
  auto found = coordinators_.find_partition(partition);
  if (found.error != ErrorCode::kNone) return done(found.error);
  as_group_coordinator(found.machine)->complete_transaction(marker,
                                                            coordinator::continue_with(std::move(done)));
}

void GroupShard::on_config_changed() { memory_.resize(shared_budgets(here_.config, here_.shard.count()).groups); }

void GroupShard::on_catalog_applied(BrokerShard& here) {
  constexpr size_t kMaxPendingCatalogs = 256;
  coordinators_.follow_catalog();
  if (applied_) pending_changes_.push_back({applied_, here.catalog, here.catalog->changes_since(applied_.get())});
  applied_ = here.catalog;
  while (pending_changes_.size() > kMaxPendingCatalogs) report_some_changes();
  report_changes();
}

void GroupShard::report_changes() {
  WorkBudget& budget = coordinators_.environment().budget();
  for (WorkStep step(budget); !pending_changes_.empty(); report_some_changes()) {
    if (step.must_yield(WorkBudget::kExpensive)) return budget.defer(reporting_);
  }
}

// A coordinator that is still loading checks its topics when it has loaded.
void GroupShard::report_some_changes() {
  TopicChanges& pending = pending_changes_.front().changes;
  const TopicChanges some{.changed = take_some_topics(pending.changed), .removed = take_some_topics(pending.removed)};
  coordinators_.for_each_loaded([&](auto& machine) { as_group_coordinator(&machine)->topics_changed(some); });
  if (pending.changed.empty() && pending.removed.empty()) pending_changes_.pop_front();
}

const std::shared_ptr<const CatalogSnapshot>& GroupShard::catalog() const { return here_.catalog; }

bool GroupShard::exists(std::string_view name, Uuid id) const {
  const TopicInfo* topic = here_.catalog->find(name);
  return topic != nullptr && (id.is_zero() || topic->id == id);
}

void GroupShard::memory_is_short() {
  uint64_t passed_over = 0;
  if (!short_log_.allow(here_.shard.loop().now_ns(), passed_over)) return;
  log_warn("Rejected a group request because of its memory limit. {} ({} similar messages suppressed)",
           describe_memory(memory_, kGroupMemory, here_.shard.id()), passed_over);
  remove_unused_groups();
}

void GroupShard::return_borrowed_memory() {
  if (memory_.poll_shortage()) remove_unused_groups();
}

void GroupShard::remove_unused_groups() {
  coordinators_.for_each_loaded([](auto& machine) { as_group_coordinator(&machine)->relieve(); });
}

std::unique_ptr<coordinator::StateMachine> GroupShard::make(coordinator::RecordWriter& writer) {
  return std::make_unique<GroupCoordinator>(config_, coordinators_.environment(), writer, memory_, *this,
                                            share_states_);
}

}  // namespace pelton::broker::group
