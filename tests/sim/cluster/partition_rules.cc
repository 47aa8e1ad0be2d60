#include "tests/sim/cluster/partition_rules.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace pelton::sim {
namespace {

void complete_reassignment(PartitionState& state) {
  BrokerIds isr = without(state.isr, state.removing);
  BrokerIds replicas = without(state.replicas, state.removing);
  if (isr.empty() || !without(state.adding, isr).empty()) return;
  if (state.adding.size() < state.removing.size() && isr.size() < replicas.size()) return;
  state.isr = isr;
  state.replicas = replicas;
  state.adding.clear();
  state.removing.clear();
}

int32_t first_of(const BrokerIds& candidates, const std::function<bool(int32_t)>& accepts) {
  auto found = std::ranges::find_if(candidates, accepts);
  return found == candidates.end() ? -1 : *found;
}

}  // namespace

BrokerIds without(BrokerIds ids, const BrokerIds& removed) {
  std::erase_if(ids, [&](int32_t id) { return has(removed, id); });
  return ids;
}

BrokerIds united(BrokerIds ids, const BrokerIds& added) {
  for (int32_t id : without(added, ids)) ids.push_back(id);
  return ids;
}

std::string PartitionState::to_string() const {
  return fmt::format("leader {}, epochs {}/{}, replicas {}, ISR {}, ELR {}{}{}", leader, leader_epoch, partition_epoch,
                     replicas, isr, elr, reassigning() ? ", reassigning" : "", recovering != 0 ? ", recovering" : "");
}

bool apply_partition_rules(const PartitionState& old, PartitionState& next, size_t min_isr, const Election& election,
                           const std::function<bool(int32_t)>& can_lead) {
  complete_reassignment(next);
  BrokerIds dropped = without(old.replicas, next.replicas);
  for (int32_t id : dropped) next.directories.erase(id);

  // As in Apache Kafka, this includes the replicas that a reassignment has just removed.
  next.elr = without(united(old.elr, old.isr), united(next.isr, {election.crashed}));
  if (next.isr.size() >= min_isr) next.elr.clear();

  next.leader = first_of(united({election.preferred, old.leader}, next.replicas),
                         [&](int32_t id) { return has(next.isr.empty() ? next.elr : next.isr, id) && can_lead(id); });
  bool clean = next.leader >= 0;
  if (!clean && next.isr.empty() && next.elr.empty()) next.leader = first_of(old.last_known_leader, can_lead);
  if (next.leader < 0 && election.any_replica) next.leader = first_of(next.replicas, can_lead);

  if (next.leader >= 0) {
    if (!has(next.isr, next.leader)) next.isr = {next.leader};
    next.elr = clean ? without(next.elr, next.isr) : BrokerIds{};
    if (!clean) next.recovering = 1;
    next.last_known_leader.clear();
  } else if (old.leader >= 0) {
    next.last_known_leader = {old.leader};
  }
  if (next.leader != old.leader || !dropped.empty()) ++next.leader_epoch;
  if (next != old) ++next.partition_epoch;
  return next.leader >= 0 && !clean;
}

}  // namespace pelton::sim
