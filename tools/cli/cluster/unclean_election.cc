#include "tools/cli/cluster/unclean_election.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <thread>
#include <tuple>
#include <utility>

#include "tools/cli/base/terminal.h"
#include "tools/cli/cluster/drain_cordon.h"
#include "tools/cli/cluster/move_runner.h"
#include "tools/cli/operations/cluster_reader.h"

namespace pelton::cli {
namespace {

constexpr std::chrono::milliseconds kAcceptancePause{250};
// A copy that an interrupted command has accepted is busy until it has loaded, or for 30 s if that fails.
constexpr int kMaxCopyQueries = 160;

const char* copy_state_name(const CopiesByBroker& copies, int32_t broker) {
  constexpr std::array kNames = {"online",  "online",  "withdrawn", "unverified",
                                 "missing", "damaged", "offline",   "busy"};
  const auto found = copies.find(broker);
  if (found == copies.end() || (found->second.state == client::CopyState::kUnknown && found->second.end_offset < 0)) {
    return "cannot report";
  }
  return kNames.at(static_cast<size_t>(std::to_underlying(found->second.state)));
}

client::ReplicaCopy reported_copy(const CopiesByBroker& copies, int32_t broker) {
  return copies.contains(broker) ? copies.at(broker) : client::ReplicaCopy();
}

std::string known_number(int64_t number) { return number < 0 ? "" : std::to_string(number); }

}  // namespace

UncleanElection::UncleanElection(client::Admin& admin, const ClusterState& cluster, const PartitionList& partitions,
                                 bool force)
    : admin_(admin), cluster_(cluster), force_(force) {
  for (const PartitionState* partition : partitions) candidates_[partition->id].partition = partition;
}

void UncleanElection::plan() {
  for (const auto& [id, broker] : cluster_.brokers) {
    const Error error = broker.up() ? query(id) : Error();
    if (error) report(fmt::format("broker {} cannot report its replicas: {}", id, error.message()));
  }
  for (auto& [id, candidate] : candidates_) {
    candidate.plan = plan_recovery(candidate.partition->replicas, candidate.copies, force_);
  }
}

Error UncleanElection::query(int32_t broker) {
  std::vector<client::TopicPartition> ids;
  for (const auto& [id, candidate] : candidates_) {
    if (has_id(candidate.partition->replicas, broker)) ids.push_back(id);
  }
  for (int attempt = 0; attempt < kMaxCopyQueries && !ids.empty(); ++attempt) {
    if (attempt > 0) std::this_thread::sleep_for(kAcceptancePause);
    const auto copies = admin_.describe_copies(broker, std::exchange(ids, {}));
    if (!copies) return copies.error();
    for (const auto& [id, copy] : *copies) {
      candidates_.at(id).copies[broker] = copy;
      if (copy.state == client::CopyState::kBusy) ids.push_back(id);
    }
  }
  return {};
}

size_t UncleanElection::planned() const {
  const auto has_leader = [](const auto& entry) { return entry.second.plan.refusal.empty(); };
  return static_cast<size_t>(std::ranges::count_if(candidates_, has_leader));
}

std::string UncleanElection::plan_table() const {
  TableRows rows = {{"PARTITION", "BROKER", "COPY", "LAST EPOCH", "END OFFSET", "PLAN"}};
  for (const auto& [id, candidate] : candidates_) {
    for (const int32_t broker : candidate.partition->replicas) {
      const client::ReplicaCopy copy = reported_copy(candidate.copies, broker);
      const bool leads = candidate.plan.refusal.empty() && broker == candidate.leader();
      const char* action = copy.state == client::CopyState::kMissing ? "leads without local records" : "leads";
      rows.push_back({partition_label(id), std::to_string(broker), copy_state_name(candidate.copies, broker),
                      known_number(copy.last_epoch), known_number(copy.end_offset), leads ? action : ""});
    }
  }
  return table(std::move(rows));
}

std::string UncleanElection::plan_json() const {
  std::vector<std::string> objects;
  for (const auto& [id, candidate] : candidates_) {
    for (const int32_t broker : candidate.partition->replicas) {
      const client::ReplicaCopy copy = reported_copy(candidate.copies, broker);
      objects.push_back(partition_object(id)
                            .integer("broker", broker)
                            .bytes("state", copy_state_name(candidate.copies, broker))
                            .integer("last_epoch", copy.last_epoch)
                            .integer("end_offset", copy.end_offset)
                            .boolean("chosen", candidate.plan.refusal.empty() && broker == candidate.leader())
                            .text());
    }
  }
  return json_array(objects);
}

// A tiered partition becomes ready only after __remote_log_metadata, so each round elects the partitions that it can.
Expected<client::PartitionErrors> UncleanElection::execute() {
  using Clock = std::chrono::steady_clock;
  Candidates waiting;
  for (auto& [id, candidate] : candidates_) {
    if (candidate.plan.refusal.empty()) {
      waiting.push_back(&candidate);
    } else {
      errors_[id] = Error(ErrorCode::kLeaderNotAvailable, candidate.plan.refusal);
    }
  }
  catch_interrupts();
  std::ignore = std::signal(SIGHUP, SIG_IGN);
  for (auto deadline = Clock::now() + kMaxOutage; !waiting.empty() && Clock::now() < deadline;) {
    const auto ready = take_ready(waiting);
    if (!ready) return explain_denial(ready.error(), "Alter on the cluster");
    for (size_t first = 0; first < ready->size() && !interrupted(); first += kPartitionsPerRequest) {
      const auto batch = std::span(*ready).subspan(first, std::min(kPartitionsPerRequest, ready->size() - first));
      if (Error error = elect(batch)) return explain_denial(error, "Alter on the cluster");
      deadline = Clock::now() + kMaxOutage;
    }
    if (!waiting.empty()) std::this_thread::sleep_for(kAcceptancePause);
    if (interrupted()) return Error(ErrorCode::kAborted, "the command was interrupted; repeat it to continue");
  }
  for (const Candidate* each : waiting) {
    errors_[each->partition->id] =
        Error(ErrorCode::kLeaderNotAvailable,
              fmt::format("broker {} has not become electable; see its log and repeat the command", each->leader()));
  }
  return errors_;
}

// Every choice is checked again, because its broker may have stopped while the command waited for the confirmation.
Expected<UncleanElection::Candidates> UncleanElection::take_ready(Candidates& waiting) {
  using enum client::CopyState;
  std::map<int32_t, std::map<client::TopicPartition, client::CopyState>> requests;
  for (const Candidate* each : waiting) {
    requests[each->leader()][each->partition->id] = needs_acceptance(each->state()) ? each->state() : kUnknown;
  }
  waiting.clear();
  Candidates ready;
  for (const auto& [broker, states] : requests) {
    const auto copies = admin_.accept_copies(broker, states);
    if (copies.error().code() == ErrorCode::kClusterAuthorizationFailed) return copies.error();
    for (const auto& [id, state] : states) {
      if (!copies) {
        errors_[id] = copies.error();
        continue;
      }
      const client::CopyState now = copies->at(id).state;
      (now == kElectable || now == kUnknown ? ready : waiting).push_back(&candidates_.at(id));
    }
  }
  return ready;
}

Error UncleanElection::elect(std::span<Candidate* const> batch) {
  client::ReassignmentChanges orders;
  for (const Candidate* each : batch) {
    if (each->leader() != each->partition->replicas.front()) orders[each->partition->id] = each->plan.order;
  }
  if (Error error = keep_reorderings(orders)) return error;
  Error error = elect_reordered(batch, orders);
  // A request that has failed in another way may still have taken effect.
  if (error.code() == ErrorCode::kClusterAuthorizationFailed) return error;
  Error unrestored = restore(std::move(orders));
  if (!error) return unrestored;
  if (unrestored) report(unrestored.message());
  return error;
}

Error UncleanElection::elect_reordered(std::span<Candidate* const> batch, client::ReassignmentChanges& orders) {
  const auto rejected = reassign_despite_cordons(admin_, cluster_, orders);
  if (!rejected) return rejected.error();
  for (const auto& [id, error] : *rejected) orders.erase(id);
  std::vector<client::TopicPartition> ids;
  for (const Candidate* each : batch) {
    const PartitionState& partition = *each->partition;
    if (force_ || orders.contains(partition.id) || keeps_records(partition.replicas, each->copies, each->leader())) {
      ids.push_back(partition.id);
      continue;
    }
    const auto cause = rejected->find(partition.id);
    errors_[partition.id] = Error(
        ErrorCode::kLeaderNotAvailable,
        fmt::format("cannot put broker {} first ({}); stop the brokers before it, or add --force to elect one",
                    each->leader(), cause == rejected->end() ? "a move is in progress" : cause->second.message()));
  }
  const auto failed = admin_.elect_leaders(client::ElectionType::kUnclean, ids);
  if (!failed) return failed.error();
  for (const auto& [id, error] : *failed) {
    if (!has_code(error, proto::ErrorCode::kElectionNotNeeded)) errors_[id] = error;
  }
  return {};
}

Error UncleanElection::keep_reorderings(client::ReassignmentChanges& orders) {
  if (orders.empty()) return {};
  auto topics = admin_.list_topics();
  if (!topics) return topics.error();
  ClusterState now;
  add_topics(now, std::move(*topics));
  if (Error error = read_reassignments(admin_, now)) return error;
  std::erase_if(orders, [&](const auto& entry) {
    const PartitionState* partition = now.find(entry.first);
    return partition == nullptr || partition->reassigning() ||
           !std::ranges::is_permutation(partition->replicas, *entry.second);
  });
  return {};
}

Error UncleanElection::restore(client::ReassignmentChanges orders) {
  for (auto& [id, replicas] : orders) replicas = candidates_.at(id).partition->replicas;
  const auto rejected = reassign_despite_cordons(admin_, cluster_, orders);
  for (const auto& [id, replicas] : orders) {
    if (rejected && !rejected->contains(id)) continue;
    report(fmt::format(
        "{} may have another preferred leader now; run 'pelton-cli partition reassign {}:{} --replicas {} --execute'",
        partition_label(id), id.topic, id.partition, ids_text(*replicas)));
  }
  // Another preferred leader is harmless, but a cordon that stays lifted is not.
  return rejected.error().code() == ErrorCode::kAborted ? rejected.error() : Error();
}

}  // namespace pelton::cli
