#include "broker/replica/directories/other_copies.h"

#include <algorithm>
#include <utility>

#include "broker/core/common/copy_rule.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRefreshReportsNs = 2'000'000'000;
// It covers a refresh in which one query times out.
constexpr uint64_t kReportLifetimeNs = 8'000'000'000;
// It covers the time until the next refresh has begun.
constexpr uint64_t kResponseLifetimeNs = 3'000'000'000;

bool is_working(const CopyReport& report) {
  return report.state == CopyState::kElectable || report.state == CopyState::kUnknown;
}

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

// A replica that has withdrawn is leaving the ISR, even if this broker's metadata does not show that yet.
void OtherCopies::Tally::add(const CopyReport& report) {
  if (report.state == CopyState::kWithdrawn) return;
  if (counts_as_copy({std::to_underlying(report.state), report.intact, report.has_damage})) {
    ++copies;
  } else if (report.state == CopyState::kElectable) {
    ++incomplete;
  }
}

std::optional<size_t> OtherCopies::count_copies(Partition& partition, const PartitionInfo& info) {
  const auto query = [&](int32_t broker, CopyQueries::Done done) {
    queries_.query(broker, partition, std::move(done));
  };
  const std::optional<Tally> found = tally_with({partition.topic_id(), info.index}, info, query);
  return found ? std::optional(found->copies) : std::nullopt;
}

// The controller elects the first member of the ISR in the order of the assignment.
std::optional<bool> OtherCopies::successor_is_intact(Partition& partition, const PartitionInfo& info) {
  const auto successor = std::ranges::find_if(info.replicas, [&](int32_t id) { return is_successor(here_, info, id); });
  if (successor == info.replicas.end()) return false;
  if (!count_copies(partition, info)) return std::nullopt;
  const Reports& reports = reports_.at({partition.topic_id(), info.index});
  const uint64_t received_ns = reports.expires_ns - kReportLifetimeNs;
  if (here_.shard.loop().now_ns() > received_ns + kRefreshReportsNs) return std::nullopt;
  const auto found = std::ranges::find(reports.current, *successor, &BrokerReports::value_type::first);
  return found != reports.current.end() && found->second.state == CopyState::kElectable && found->second.intact;
}

std::optional<bool> OtherCopies::successor_responds(const ReplicaKey& key, Partition* partition,
                                                    const PartitionInfo& info) {
  if (partition != nullptr) {
    count_copies(*partition, info);
  } else {
    tally(key, here_.catalog->find(key.topic_id)->name, info);
  }
  Reports& reports = reports_.at(key);
  const bool responds = is_successor(here_, info, reports.responder) &&
                        here_.shard.loop().now_ns() < reports.responded_ns + kResponseLifetimeNs;
  reports.awaits_responder = !responds;
  if (responds) return true;
  const auto works = [&](const auto& each) { return is_successor(here_, info, each.first) && is_working(each.second); };
  const bool all_failed =
      here_.shard.loop().now_ns() < reports.expires_ns && std::ranges::none_of(reports.current, works);
  return all_failed ? std::optional(false) : std::nullopt;
}

std::optional<OtherCopies::Tally> OtherCopies::tally(const ReplicaKey& key, const std::string& topic,
                                                     const PartitionInfo& info) {
  return tally_with(
      key, info, [&](int32_t broker, CopyQueries::Done done) { queries_.query(broker, key, topic, std::move(done)); });
}

std::optional<OtherCopies::Tally> OtherCopies::tally_with(const ReplicaKey& key, const PartitionInfo& info,
                                                          const Query& query) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  Reports& reports = reports_[key];
  if (reports.pending == 0 && now_ns >= reports.refresh_ns) refresh(key, reports, info, query);
  if (now_ns >= reports.expires_ns) return std::nullopt;
  Tally sum;
  for (const auto& [id, report] : reports.current) {
    if (is_successor(here_, info, id)) sum.add(report);
  }
  return sum;
}

void OtherCopies::refresh(const ReplicaKey& key, Reports& reports, const PartitionInfo& info, const Query& query) {
  reports.refresh_ns = here_.shard.loop().now_ns() + kRefreshReportsNs;
  if (!expiry_.active()) here_.start_timer(expiry_, kReportLifetimeNs);
  for (const int32_t id : info.isr) {
    if (!is_successor(here_, info, id)) continue;
    ++reports.pending;
    query(id, [this, key, &reports, id](const CopyReport& report) {
      if (is_working(report)) {
        reports.responder = id;
        reports.responded_ns = here_.shard.loop().now_ns();
        if (std::exchange(reports.awaits_responder, false)) responded_(key);
      }
      reports.collected.emplace_back(id, report);
      if (--reports.pending > 0) return;
      reports.current = std::exchange(reports.collected, {});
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
