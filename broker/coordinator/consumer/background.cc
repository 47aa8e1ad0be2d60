// The work of a group that may run on a worker thread: computing its target and resolving its regular expressions.
// Heartbeats start both, and a group has at most one job of each kind in flight. If the worker pool is full, the next
// heartbeat tries again.
#include <algorithm>
#include <utility>

#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/consumer/group_settings.h"
#include "broker/coordinator/consumer/target_computation.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"

namespace pelton::broker::consumer_group {
namespace {

constexpr uint64_t kMinResolutionIntervalNs = ns_of_ms(1000);

}  // namespace

assignor::Kind ConsumerGroups::assignor_of(const Group& group) const {
  std::optional<assignor::Kind> kind = assignor::find_kind(group.preferred_assignor().value_or(""));
  if (!kind) kind = assignor::find_kind(config().assignors.front());
  return kind.value_or(assignor::Kind::kUniform);
}

std::string_view ConsumerGroups::assignor_name(const Group& group) const {
  return assignor::name_of(assignor_of(group));
}

void ConsumerGroups::update_target(Group& group) {
  if (group.target_epoch() >= group.epoch() || group.transient.assigning) return;
  if (environment_.now_ns() < group.transient.assign_after_ns) return;
  GroupSettings settings = settings_of(catalog(), group.id());
  // Members take the target's epoch, and clients treat an epoch below 1 as a request to join or leave. Such a target,
  // which an upgrade at generation 0 or an interrupted deletion leaves behind, is replaced at once.
  if (group.target_epoch() < Group::kInitialEpoch) {
    settings.assignment_interval_ms = 0;
    settings.offload_assignor = false;
  }
  if (modern::is_within_interval(group.target_timestamp_ms(), settings.assignment_interval_ms, environment_.wall_ms()))
    return;

  auto computation = std::make_shared<TargetComputation>(group, host_.catalog(), assignor_of(group));
  compute_target(group, computation, settings.offload_assignor);
}

void ConsumerGroups::resolve_regexes(Group& group, const Client& client) {
  Group::Transient& state = group.transient;
  if (group.subscribed_regexes().empty() || state.resolving) return;
  uint64_t now_ns = environment_.now_ns();
  bool is_outdated = state.resolved_topics != topics_version_ ||
                     group.subscribed_regexes().size() != group.resolved_regexes().size() ||
                     now_ns - state.resolved_ns > ns_of_ms(config().regex_refresh_interval_ms);
  if (!is_outdated || now_ns < state.resolve_after_ns) return;
  TopicFilter filter = client.make_topic_filter ? client.make_topic_filter() : nullptr;
  auto job = std::make_shared<RegexResolution>(group, host_.catalog(), std::move(filter), environment_.wall_ms());
  if (!offload(group, job, [this, &group, job] { store_regexes(group, *job); })) return;
  state.resolving = true;
  state.resolved_ns = now_ns;
  state.resolve_after_ns = now_ns + kMinResolutionIntervalNs;
  state.resolved_topics = topics_version_;
}

void ConsumerGroups::store_regexes(Group& group, const RegexResolution& resolution) {
  group.transient.resolving = false;
  // Records that cannot be committed would make all heartbeats wait for them. A later heartbeat resolves again.
  if (!accepts_writes()) {
    group.transient.resolved_topics = 0;
    return;
  }
  std::span entries = resolution.entries();
  bool is_complete = std::ranges::all_of(entries, [](const auto& entry) { return entry.resolved.has_value(); });
  if (!write_regexes(group, entries)) {
    // An expression with too many matches must not hold up the others.
    for (size_t i = 0; i < entries.size(); ++i)
      is_complete = write_regexes(group, entries.subspan(i, 1)) && is_complete;
  }
  if (is_complete) return;
  group.transient.resolved_topics = 0;
  group.transient.resolve_after_ns = environment_.now_ns() + modern::kOversizedRetryNs;
  uint64_t suppressed = 0;
  if (regex_log_.allow(environment_.now_ns(), suppressed)) {
    log_warn(
        "The topics that match the regular expressions of consumer group {} are not up to date: they exceed a size "
        "limit or pelton.groups.max.bytes. Use narrower expressions ({} similar messages suppressed)",
        printable(group.id()), suppressed);
  }
}

bool ConsumerGroups::write_regexes(Group& group, std::span<const RegexResolution::Entry> entries) {
  RecordBuffer records;
  TopicDelta delta;
  size_t growth = 0;
  bool changes_topics = false;
  for (const auto& [regex, resolved] : entries) {
    if (!resolved || !group.subscribed_regexes().contains(regex)) continue;
    auto old = group.resolved_regexes().find(regex);
    bool is_new = old == group.resolved_regexes().end();
    if (!is_new && old->second.topics == resolved->topics) continue;
    add_regex(records, group.id(), regex, *resolved);
    if (!writer_.fits(records)) return false;
    std::span<const std::string> before;
    if (!is_new) before = old->second.topics;
    modern::for_each_difference(before, resolved->topics,
                                [&](const std::string& topic, bool add) { delta[topic] += add ? 1 : -1; });
    size_t old_bytes = is_new ? 0 : memory_bytes(old->second.topics);
    growth += std::max(memory_bytes(resolved->topics), old_bytes) - old_bytes;
    changes_topics = changes_topics || !is_new || !resolved->topics.empty();
  }
  if (records.empty()) return true;
  if (!memory_.admits(growth + bytes_of_new_topics(group, delta))) return false;
  add_epoch_records(records, group, delta, changes_topics);
  const int32_t epoch_before = group.epoch();
  if (!write(records)) return false;
  if (group.epoch() != epoch_before) note_rebalance(group, group.epoch(), {.reason = "regex_resolved"});
  group.transient.hash_is_stale = false;
  return true;
}

}  // namespace pelton::broker::consumer_group
