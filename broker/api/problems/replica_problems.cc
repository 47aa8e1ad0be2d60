#include "broker/api/problems/replica_problems.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/api/problems/troubled_replicas.h"
#include "broker/api/services/services.h"
#include "broker/core/common/copy_rule.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/false_eligibility.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/recovery/copy_report.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

const char* explain_impairment(Impairment cause) {
  if (cause == Impairment::kNoResources) return "it lacks disk space, file descriptors or memory";
  if (cause == Impairment::kStalled) return "its disk has not completed a write or sync for several seconds";
  return cause == Impairment::kUnreadable ? "its records cannot be read" : "its log has failed";
}

std::string explain_eligibility(const storage::TopicPartition& id, const FalseEligibility& found) {
  if (found.kind == FalseEligibility::Kind::kEmptied) {
    return fmt::format(
        "{} has no leader, because a reassignment has ended before broker {} had copied the records. The broker of the "
        "previous replica keeps them in a -stray directory. Copy that as 'A reassignment has left only an empty "
        "replica' "
        "in docs/log-directories.md describes, because an unclean election would give them up.",
        id.directory_name(), found.broker);
  }
  if (found.kind == FalseEligibility::Kind::kBlocking) {
    return fmt::format(
        "{} has no leader, because the controller waits for broker {}, which it lists as an eligible leader replica "
        "although that broker has no complete copy. Start the brokers of all replicas, and run 'pelton-cli partition "
        "elect --unclean {}', which elects the most complete one.",
        id.directory_name(), found.broker, id.topic);
  }
  return fmt::format(
      "The controller lists broker {} as an eligible leader replica of {}, although that replica was removed. After a "
      "crash, the partition will need an unclean election. Give it as many replicas as partition 0 has. Do not change "
      "min.insync.replicas before that, because the controller can then refuse that broker's next registration.",
      found.broker, id.directory_name());
}

bool is_copy(const BrokerShard& here, Partition& partition) {
  if (!partition.is_replicated()) return counts_as_copy({.has_damage = has_open_repair(partition)});
  const CopyReport report = report_copy(here, partition);
  return counts_as_copy(
      {.copy_state = std::to_underlying(report.state), .intact = report.intact, .has_damage = report.has_damage});
}

// A log shows neither a gap marker that it has just copied, nor any range while a repair loads it again.
bool may_hide_lack(Partition& partition) {
  if (!partition.is_replicated() || has_open_repair(partition)) return false;
  return partition.replica()->condition().reload().state() != PlannedReload::State::kNone;
}

}  // namespace

bool ReplicaProblems::visit(const BrokerShard& here, WorkStep& step) {
  const auto check = [&](Partition& each) {
    check_troubled(each);
    check_eligibility(here, each);
  };
  if (!here.services->troubled_replicas.step(sweep_, step, check)) return false;
  here.partitions->lacking().for_each([this](Partition& each) { check_lacking(each); });
  offline_ += here.partitions->uncreated();
  unopened_ += here.partitions->opener().unopened();
  return true;
}

void ReplicaProblems::check_troubled(Partition& partition) {
  constexpr ProblemKind kImpaired{"replica_impaired", true};
  constexpr ProblemKind kRefillWaits{"refill_waiting", true};
  constexpr ProblemKind kReassignmentWaits{"reassignment_waiting", false};
  if (partition.log().failed()) {
    ++offline_;
    if (offline_examples_.size() < ProblemList::kMaxPerKind)
      offline_examples_.push_back(partition.id().directory_name());
    return;
  }
  const ReplicaCondition& condition = partition.replica()->condition();
  const bool lacks_room = condition.space().paused && condition.space().max_bytes == 0;
  if (!condition.impairment() && !condition.refill().exists() && !lacks_room) return;
  const bool is_added = lacks_room && (condition.complete() || partition.replica()->being_added());
  const ProblemKind kind = condition.impairment() ? kImpaired : (is_added ? kReassignmentWaits : kRefillWaits);
  if (!problems_.has_room(kind)) return problems_.count(kind);
  const std::string& path = partition.log().directory();
  if (condition.impairment()) {
    problems_.add(kind, fmt::format("The replica in {} cannot work, because {}. It returns by itself when that has "
                                    "been fixed.",
                                    path, explain_impairment(*condition.impairment())));
  } else if (is_added) {
    problems_.add(kind, fmt::format("The copy of {} for a reassignment is paused, because its disk is nearly full. It "
                                    "continues when there is room. Free space on that disk, or cancel the reassignment "
                                    "by repeating its command with --cancel.",
                                    path));
  } else if (lacks_room) {
    problems_.add(kind, fmt::format("The refill of {} waits for disk space. Free space on that disk.", path));
  } else {
    problems_.add(kind, fmt::format("The replica in {} needs a refill. That waits until its disk has room for a second "
                                    "copy, and the other replicas meet min.insync.replicas with a complete one among "
                                    "them. Free space, start their brokers, add a replica, or lower that setting.",
                                    path));
  }
}

void ReplicaProblems::check_eligibility(const BrokerShard& here, const Partition& partition) {
  const FalseEligibility found = find_false_eligibility(here, partition);
  if (found.kind < FalseEligibility::Kind::kLasting) return;
  const ProblemKind kind =
      partition.leader_id() < 0 ? ProblemKind{"election_blocked", true} : ProblemKind{"false_eligibility", false};
  if (!problems_.has_room(kind)) return problems_.count(kind);
  problems_.add(kind, explain_eligibility(partition.id(), found));
}

void ReplicaProblems::check_lacking(Partition& partition) {
  const ProblemKind kind{partition.log().findings().damage().empty() ? "records_missing" : "partitions_damaged", true};
  if (!problems_.has_room(kind)) return problems_.count(kind);
  problems_.add(kind, describe_lack(partition) + ".");
}

void ReplicaProblems::finish() {
  if (offline_ > 0) {
    std::ranges::sort(offline_examples_);
    const std::string examples = fmt::format(", including {}", fmt::join(offline_examples_, ", "));
    problems_.add({"partitions_offline", true},
                  fmt::format("Offline partitions: {}{}. The broker's log gives the reason and the remedy for each.",
                              offline_, offline_examples_.empty() ? "" : examples));
  }
  if (unopened_ > 0) {
    problems_.add({"partitions_unopened", false},
                  fmt::format("Partitions that are still being opened after the startup: {}. Requests for them wait.",
                              unopened_));
  }
}

void find_incomplete_replicas(BrokerShard& here,
                              std::move_only_function<void(std::optional<std::vector<ReplicaKey>>)> done) {
  const auto keys = std::make_shared<std::optional<std::vector<ReplicaKey>>>(std::in_place);
  auto visit = [keys, sweep = ReplicaSweep()](BrokerShard& there) mutable {
    if (there.stopping) keys->reset();
    if (!*keys) return true;
    const auto add_unless_copy = [&](Partition& partition) {
      if (!is_copy(there, partition)) (*keys)->push_back({partition.topic_id(), partition.id().partition});
    };
    const auto check_troubled = [&](Partition& partition) {
      if (may_hide_lack(partition)) add_unless_copy(partition);
    };
    WorkStep step(there.shard.loop().budget());
    if (!there.services->troubled_replicas.step(sweep, step, check_troubled)) return false;
    there.partitions->lacking().for_each(add_unless_copy);
    return true;
  };
  here.calls.visit_each(std::move(visit), [keys, then = std::move(done)]() mutable { then(std::move(*keys)); });
}

}  // namespace pelton::broker
