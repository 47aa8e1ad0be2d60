#include "tools/cli/rules/recovery_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace pelton::cli {
namespace {

using client::CopyState;
using client::ReplicaCopy;

ReplicaCopy copy_on(const CopiesByBroker& copies, int32_t broker) {
  const auto found = copies.find(broker);
  return found == copies.end() ? ReplicaCopy{.state = CopyState::kOffline} : found->second;
}

bool can_be_elected(const ReplicaCopy& copy) { return copy.end_offset >= 0 && !needs_acceptance(copy.state); }

// This orders copies that have equally many readable records. A broker that reports nothing may still be electable.
int readiness(const ReplicaCopy& copy) {
  if (copy.state == CopyState::kElectable) return 6;
  if (can_be_elected(copy)) return 5;
  if (copy.state == CopyState::kDamaged) return 4;
  if (copy.state == CopyState::kUnverified) return 3;
  if (copy.state == CopyState::kMissing) return 2;
  return copy.state == CopyState::kUnknown ? 1 : 0;
}

bool is_behind(const ReplicaCopy& copy, const ReplicaCopy& other) {
  if (copy.last_epoch >= 0 && other.last_epoch >= 0 && copy.last_epoch != other.last_epoch) {
    return copy.last_epoch < other.last_epoch;
  }
  return std::max<int64_t>(copy.end_offset, 0) < other.end_offset;
}

// Returns why this broker may have more records than it has reported, and the remedy.
std::string doubt_about(const CopiesByBroker& copies, int32_t broker) {
  if (!copies.contains(broker)) return fmt::format("broker {} cannot report; start it", broker);
  const ReplicaCopy& copy = copies.at(broker);
  if (copy.has_offline_directory) {
    return fmt::format("broker {} has an offline directory; repair that or remove it from log.dirs", broker);
  }
  if (copy.state == CopyState::kDamaged) {
    return fmt::format("broker {} has damaged files; run 'pelton-cli log repair' there", broker);
  }
  if (copy.state == CopyState::kMissing || copy.end_offset >= 0) return {};
  return fmt::format("broker {} cannot report; see its log", broker);
}

}  // namespace

bool needs_acceptance(CopyState state) {
  return state == CopyState::kUnverified || state == CopyState::kMissing || state == CopyState::kDamaged;
}

RecoveryPlan plan_recovery(const BrokerIds& replicas, const CopiesByBroker& copies, bool force) {
  RecoveryPlan plan{.order = replicas};
  // Unknown epochs make the comparison intransitive, which a sorting algorithm would not tolerate.
  for (auto place = plan.order.begin(); place != plan.order.end(); ++place) {
    auto best = place;
    for (auto next = std::next(place); next != plan.order.end(); ++next) {
      const ReplicaCopy copy = copy_on(copies, *best);
      const ReplicaCopy other = copy_on(copies, *next);
      if (is_behind(copy, other) || (!is_behind(other, copy) && readiness(copy) < readiness(other))) best = next;
    }
    std::rotate(place, best, std::next(best));
  }
  // If the controller could elect a replica with records, a more complete one loses less in any case.
  const auto has_records = [](const auto& entry) {
    return can_be_elected(entry.second) && entry.second.end_offset > 0;
  };
  if (std::ranges::any_of(copies, has_records)) return plan;
  const ReplicaCopy chosen = copy_on(copies, plan.order.front());
  const bool can_force = can_be_elected(chosen) || needs_acceptance(chosen.state);
  if (chosen.state == CopyState::kUnknown || (force && can_force)) return plan;
  for (const int32_t broker : replicas) {
    if (plan.refusal.empty()) plan.refusal = doubt_about(copies, broker);
  }
  if (plan.refusal.empty() && replicas.size() == 1 && chosen.state == CopyState::kUnverified &&
      chosen.end_offset == 0) {
    plan.refusal = "a reassignment has left only an empty replica; copy the previous one from its -stray directory";
  }
  if (!plan.refusal.empty() && can_force) plan.refusal += ", or add --force to give up its records";
  return plan;
}

bool keeps_records(const BrokerIds& replicas, const CopiesByBroker& copies, int32_t best) {
  const ReplicaCopy wanted = copy_on(copies, best);
  for (const int32_t broker : replicas) {
    if (broker == best) break;
    const ReplicaCopy winner = copy_on(copies, broker);
    // A partial copy reports this state until it has joined the ISR, although the controller may be able to elect it.
    const bool may_win = winner.state == CopyState::kUnverified;
    if (may_win && is_behind(winner, wanted) && wanted.state == CopyState::kUnknown) return false;
    if (!can_be_elected(winner)) continue;
    return !is_behind(winner, wanted) || (winner.state != CopyState::kUnknown && wanted.state != CopyState::kUnknown);
  }
  return true;
}

}  // namespace pelton::cli
