#include "broker/replica/directories/other_copies.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRefreshReportsNs = 2'000'000'000;
// It covers a refresh in which one query times out.
constexpr uint64_t kReportLifetimeNs = 8'000'000'000;

}  // namespace

bool is_successor(const BrokerShard& here, const PartitionInfo& info, int32_t broker) {
  return broker != here.config.node_id && std::ranges::count(info.isr, broker) > 0 && is_active_broker(here, broker) &&
         here.catalog->find_broker(broker)->is_online(directory_of(info, broker));
}

size_t min_isr_of(const BrokerShard& here, const Partition& partition, const PartitionInfo& info) {
  const auto configured =
      static_cast<size_t>(here.catalog->find(partition.topic_id())->replication.min_insync_replicas);
  return std::clamp<size_t>(configured, 1, info.replicas.size());
}

bool can_spare(const BrokerShard& here, const Partition& partition, const PartitionInfo& info) {
  const auto successors = std::ranges::count_if(info.isr, [&](int32_t id) { return is_successor(here, info, id); });
  return std::cmp_greater_equal(successors, min_isr_of(here, partition, info));
}

std::optional<size_t> OtherCopies::count_intact(Partition& partition, const PartitionInfo& info) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  Reports& reports = reports_[{partition.topic_id(), info.index}];
  if (reports.pending == 0 && now_ns >= reports.refresh_ns) refresh(reports, partition, info);
  if (now_ns >= reports.expires_ns) return std::nullopt;
  const auto counts = [&](int32_t id) { return is_successor(here_, info, id); };
  return static_cast<size_t>(std::ranges::count_if(reports.intact, counts));
}

void OtherCopies::refresh(Reports& reports, Partition& partition, const PartitionInfo& info) {
  reports.refresh_ns = here_.shard.loop().now_ns() + kRefreshReportsNs;
  if (!expiry_.active()) here_.start_timer(expiry_, kReportLifetimeNs);
  for (const int32_t id : info.isr) {
    if (!is_successor(here_, info, id)) continue;
    ++reports.pending;
    queries_.query(id, partition, [this, &reports, id](const CopyReport& report) {
      const bool intact = report.state == CopyState::kElectable && report.intact;
      if (intact || report.state == CopyState::kUnknown) reports.collected.push_back(id);
      if (--reports.pending > 0) return;
      reports.intact = std::exchange(reports.collected, {});
      reports.expires_ns = here_.shard.loop().now_ns() + kReportLifetimeNs;
    });
  }
}

void OtherCopies::expire() {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  std::erase_if(reports_,
                [&](const auto& each) { return each.second.pending == 0 && now_ns >= each.second.expires_ns; });
  if (!reports_.empty() && !here_.stopping) here_.start_timer(expiry_, kReportLifetimeNs);
}

}  // namespace pelton::broker
