#include "broker/replica/directories/other_copies.h"

#include <algorithm>
#include <utility>

#include "broker/core/common/copy_rule.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRefreshReportsNs = 2'000'000'000;
// It covers a refresh in which one query times out.
constexpr uint64_t kReportLifetimeNs = 8'000'000'000;
// It covers the time until the next refresh has begun.
constexpr uint64_t kResponseLifetimeNs = 3'000'000'000;

// Returns the broker that leads once this one has left the ISR, or -1. The controller keeps a leader, and otherwise
// elects the first member of the ISR in the order of the assignment.
int32_t next_leader(const BrokerShard& here, const PartitionInfo& info) {
  if (is_successor(here, info, info.leader)) return info.leader;
  const auto first = std::ranges::find_if(info.replicas, [&](int32_t id) { return is_successor(here, info, id); });
  return first != info.replicas.end() ? *first : -1;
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

std::optional<bool> OtherCopies::successor_is_intact(Partition& partition, const PartitionInfo& info) {
  const int32_t successor = next_leader(here_, info);
  if (successor < 0) return false;
  if (!count_copies(partition, info)) return std::nullopt;
  const Reports& reports = reports_.at({partition.topic_id(), info.index});
  const uint64_t received_ns = reports.expires_ns - kReportLifetimeNs;
  if (here_.shard.loop().now_ns() > received_ns + kRefreshReportsNs) return std::nullopt;
  const auto found = std::ranges::find(reports.current, successor, &BrokerReports::value_type::first);
  return found != reports.current.end() && found->second.state == CopyState::kElectable && found->second.intact;
}

std::optional<bool> OtherCopies::successor_responds(const ReplicaKey& key, Partition* partition,
                                                    const PartitionInfo& info) {
  const int32_t successor = next_leader(here_, info);
  if (successor < 0) return false;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  // A broker that lacks descriptors, or whose connections are blocked in one direction, can send no query.
  const uint64_t fetched_ns = peers_.follower_contacts().last_fetch_ns(successor);
  if (fetched_ns > 0 && now_ns < fetched_ns + kResponseLifetimeNs) return true;
  Reports& reports = reports_[key];
  if (std::exchange(reports.successor, successor) != successor ||
      now_ns >= reports.successor_ns + kResponseLifetimeNs) {
    reports.successor_works.reset();
    reports.refresh_ns = 0;
  }
  if (partition != nullptr) {
    count_copies(*partition, info);
  } else {
    tally(key, here_.catalog->find(key.topic_id)->name, info);
  }
  return reports.successor_works;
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
      if (id == reports.successor) {
        const bool works = report.state == CopyState::kElectable || report.state == CopyState::kUnknown;
        reports.successor_ns = here_.shard.loop().now_ns();
        if (std::exchange(reports.successor_works, works) != works) responded_(key);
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
