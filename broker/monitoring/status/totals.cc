// Counts the Totals, which StatusPage keeps for the overview, the brokers and the disks.
#include <utility>

#include "broker/monitoring/status/group_reading.h"
#include "broker/monitoring/status/partition_state.h"
#include "broker/monitoring/status/query.h"
#include "broker/replica/partition/partition_walk.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker::status {
namespace {

class TotalsQuery final : public Query {
 public:
  explicit TotalsQuery(std::shared_ptr<Totals> totals) : totals_(std::move(totals)) {}

  bool visit(BrokerShard& here, WorkStep& step) override {
    if (counting_groups_) {
      return coordinators_.advance(here, step, [&](const group::GroupCoordinator& coordinator) {
        const group::Group* next = coordinator.next_group(coordinators_.after);
        if (next == nullptr) return true;
        coordinators_.after = next->id();
        ++totals_->groups;
        return false;
      });
    }
    totals_->directories.resize(here.log_dirs.places().size());
    if (partitions_.finished()) {
      partitions_.start(here);
      if (here.config.cluster.has_other_brokers()) cluster_ = here.catalog;
    }
    partitions_.step(here, step, 1, [&](Partition& partition) { count(here, partition); });
    return partitions_.finished();
  }

  bool next_round() override { return !std::exchange(counting_groups_, true); }
  JsonResponse render() const override {
    if (cluster_) totals_->cluster = ClusterCensus::of(*cluster_);
    return {};
  }

 private:
  void count(const BrokerShard& here, Partition& partition) {
    totals_->led.add(partition, here.shard.loop().now_ns());
    const PartitionState state = PartitionState::of(&partition);
    const auto& places = here.log_dirs.places();
    for (size_t index = 0; index < places.size() && state.directory != nullptr; ++index) {
      if (places[index].directory.get() != state.directory) continue;
      ++totals_->directories[index].partitions;
      totals_->directories[index].damaged_partitions += partition.log().findings().damage().empty() ? 0 : 1;
      totals_->directories[index].bytes += state.extent ? state.extent->bytes : 0;
    }
  }

  std::shared_ptr<Totals> totals_;
  std::shared_ptr<const CatalogSnapshot> cluster_;  // It is null on a single node.
  bool counting_groups_ = false;
  PartitionWalk partitions_;
  CoordinatorWalk coordinators_;
};

}  // namespace

std::unique_ptr<Query> totals_query(std::shared_ptr<Totals> totals) {
  return std::make_unique<TotalsQuery>(std::move(totals));
}

}  // namespace pelton::broker::status
