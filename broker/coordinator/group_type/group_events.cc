#include "broker/coordinator/group_type/group_events.h"

#include <vector>

#include "reactor/base/event_log.h"

namespace pelton::broker::group {
namespace {

constinit EventKind rebalance_started_event{"rebalance_started", "Started a rebalance"};
constinit EventKind rebalance_completed_event{"rebalance_completed", "Completed a rebalance"};
constinit EventKind member_timed_out_event{"member_timed_out", "Removed a member after a timeout"};

std::vector<EventField> fields_of(const RebalanceCause& cause) {
  // Groups store the host in Java's form, with a leading slash.
  const std::string_view host = cause.client_host.substr(cause.client_host.starts_with('/') ? 1 : 0);
  return {{"reason", cause.reason},
          {"member", cause.member_id},
          {"client_host", host},
          {"client_id", cause.client_id},
          {"client_reason", cause.client_reason}};
}

}  // namespace

void log_rebalance_started(const RebalancingGroup& group, const RebalanceCause& cause) {
  if (!rebalance_started_event.admit()) return;
  rebalance_started_event.log({{"group", group.id}, {"type", group.type}, {"generation", group.generation}},
                              fields_of(cause));
}

void log_rebalance_completed(const RebalancingGroup& group, std::string_view assignor, uint64_t duration_ns) {
  if (!rebalance_completed_event.admit()) return;
  rebalance_completed_event.log({{"group", group.id},
                                 {"type", group.type},
                                 {"generation", group.generation},
                                 {"state", group.members > 0 ? "Stable" : "Empty"},
                                 {"members", group.members},
                                 {"assignor", group.members > 0 ? assignor : ""},
                                 {"duration_ms", duration_ns / 1'000'000}});
}

void log_member_timed_out(std::string_view group_id, const RebalanceCause& cause) {
  if (member_timed_out_event.admit()) member_timed_out_event.log({{"group", group_id}}, fields_of(cause));
}

}  // namespace pelton::broker::group
