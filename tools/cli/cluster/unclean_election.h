// UncleanElection makes the most complete replica lead each partition that has no leader.
//
// The controller elects the first replica that is online, so the replicas are reordered for the election. A signal
// takes effect only while no order is changed. SIGKILL can leave another preferred leader or a lifted cordon.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "pelton/admin.h"
#include "tools/cli/operations/cluster_format.h"
#include "tools/cli/rules/recovery_plan.h"

namespace pelton::cli {

class UncleanElection {
 public:
  UncleanElection(client::Admin& admin, const ClusterState& cluster, const PartitionList& partitions, bool force);

  // Queries the replicas and chooses the leaders. It changes nothing.
  void plan();
  // Returns the number of partitions for which the plan has a leader.
  [[nodiscard]] size_t planned() const;
  [[nodiscard]] std::string plan_table() const;
  [[nodiscard]] std::string plan_json() const;
  client::Expected<client::PartitionErrors> execute();

 private:
  struct Candidate {
    const PartitionState* partition = nullptr;
    CopiesByBroker copies;
    RecoveryPlan plan;

    [[nodiscard]] int32_t leader() const { return plan.order.front(); }
    [[nodiscard]] client::CopyState state() const { return copies.at(leader()).state; }
  };
  using Candidates = std::vector<Candidate*>;

  client::Error query(int32_t broker);
  // Removes and returns the candidates that the controller can elect now.
  client::Expected<Candidates> take_ready(Candidates& waiting);
  client::Error elect(std::span<Candidate* const> batch);
  client::Error elect_reordered(std::span<Candidate* const> batch, client::ReassignmentChanges& orders);
  // Drops the changes that would do more than reorder the present replicas.
  client::Error keep_reorderings(client::ReassignmentChanges& orders);
  client::Error restore(client::ReassignmentChanges orders);

  client::Admin& admin_;
  const ClusterState& cluster_;
  bool force_;
  std::map<client::TopicPartition, Candidate> candidates_;
  client::PartitionErrors errors_;
};

}  // namespace pelton::cli
