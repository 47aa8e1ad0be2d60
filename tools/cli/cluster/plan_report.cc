#include "tools/cli/cluster/plan_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "tools/cli/cluster/move_space.h"
#include "tools/cli/rules/broker_load.h"

namespace pelton::cli {
namespace {

struct BrokerOutlook {
  BrokerLoad load;
  std::optional<double> fill;  // It is the used share of the fullest disk.
};
using Outlooks = std::map<int32_t, BrokerOutlook>;

// Returns each broker's state after the moves, and after the moves that are running.
Outlooks outlooks_after(const ClusterState& cluster, std::span<const Move> moves) {
  DiskSpace space = space_with(cluster, moves);
  std::map<const PartitionState*, const Move*> planned;
  for (const Move& move : moves) planned[move.partition] = &move;
  BrokerLoads loads;
  for (const PartitionState& partition : cluster.partitions) {
    if (const auto found = planned.find(&partition); found != planned.end()) {
      add_load(loads, partition, found->second->to, found->second->to.front());
    } else {
      add_load(loads, partition, partition.original(), partition.leader);
    }
  }
  Outlooks outlooks;
  for (const auto& [id, disks] : space.by_broker()) {
    BrokerOutlook& outlook = outlooks[id] = {loads[id], std::nullopt};
    for (const Disk& disk : disks) {
      if (disk.capacity == 0) continue;
      const auto used = static_cast<double>(disk.used + disk.incoming - disk.outgoing);
      outlook.fill = std::max(outlook.fill.value_or(0), used / static_cast<double>(disk.capacity));
    }
  }
  return outlooks;
}

// Each batch lasts as long as its busiest broker sends or receives. The new records of the moving partitions take their
// part of the throttle, and the result is empty if they take all of it.
std::optional<int64_t> expected_seconds(std::span<const Move> moves, MoveLimits limits) {
  struct Flow {
    double bytes = 0;
    double rate = 0;
  };
  double seconds = 0;
  while (!moves.empty()) {
    const std::span<const Move> batch = first_batch(moves, limits);
    moves = moves.subspan(batch.size());
    std::map<std::pair<int32_t, bool>, Flow> flows;  // The keys tell whether the broker sends.
    for (const Move& move : batch) {
      auto add = [&](int32_t broker, bool sends) {
        flows[{broker, sends}].bytes += static_cast<double>(move.partition->bytes);
        flows[{broker, sends}].rate += static_cast<double>(move.partition->write_rate);
      };
      for (int32_t broker : move.copying()) {
        add(broker, false);
        if (!has_id(move.partition->original(), broker)) add(move.partition->leader, true);
      }
    }
    double longest = 0;
    for (const auto& [key, flow] : flows) {
      const double spare = static_cast<double>(limits.bytes_per_second) - flow.rate;
      if (spare < 1) return std::nullopt;
      longest = std::max(longest, flow.bytes / spare);
    }
    seconds += longest;
  }
  return std::llround(std::ceil(seconds));
}

std::string expected_time_text(std::optional<int64_t> seconds) {
  if (!seconds) return "The moving partitions receive more than that, so the copies need a higher --throttle.";
  if (*seconds < 120) return fmt::format("That takes about {} s.", std::max<int64_t>(*seconds, 1));
  if (*seconds < 7200) return fmt::format("That takes about {} min.", (*seconds + 30) / 60);
  return fmt::format("That takes about {} h.", (*seconds + 1800) / 3600);
}

std::string brokers_table(const PlanReport& plan) {
  const Outlooks before = outlooks_after(plan.cluster, {}), after = outlooks_after(plan.cluster, plan.moves);
  TableRows rows = {{"BROKER", "RACK", "REPLICAS", "LEADERS", "SIZE", "FULLEST-DISK"}};
  if (plan.sampled) rows[0].insert(rows[0].end(), {"WRITES/S", "AS-LEADER/S"});
  for (const auto& [id, broker] : plan.cluster.brokers) {
    std::vector<std::string>& row = rows.emplace_back(std::vector{std::to_string(id), broker.rack});
    auto add = [&, node = id](auto text) { row.push_back(text(before.at(node)) + " -> " + text(after.at(node))); };
    add([](const BrokerOutlook& each) { return std::to_string(each.load.replicas); });
    add([](const BrokerOutlook& each) { return std::to_string(each.load.leaders); });
    add([](const BrokerOutlook& each) { return size_text(each.load.bytes); });
    add([](const BrokerOutlook& each) { return fmt::format("{:.0f}%", 100 * each.fill.value_or(0)); });
    if (!before.at(id).fill) row.back() = "unknown";
    if (!plan.sampled) continue;
    add([](const BrokerOutlook& each) { return size_text(each.load.write_rate()); });
    add([](const BrokerOutlook& each) { return size_text(each.load.leader_rate); });
  }
  return table(std::move(rows));
}

std::string outlook_json(const BrokerOutlook& outlook) {
  return JsonObject()
      .raw("replicas", std::to_string(outlook.load.replicas))
      .raw("leaders", std::to_string(outlook.load.leaders))
      .raw("bytes", std::to_string(outlook.load.bytes))
      .raw("leader_bytes_per_second", std::to_string(outlook.load.leader_rate))
      .raw("follower_bytes_per_second", std::to_string(outlook.load.follower_rate))
      .real("fullest_disk", outlook.fill.value_or(NAN))
      .text();
}

}  // namespace

std::string PlanReport::text() const {
  std::string notes;
  for (const PartitionState* partition : too_busy) {
    notes += fmt::format("{} receives {}/s, which is more than one leader's share, so no plan can even it out.\n",
                         partition_label(partition->id), size_text(partition->write_rate));
  }
  for (const auto& [id, outlook] : outlooks_after(cluster, moves)) {
    if (outlook.fill > kMaxDiskFill)
      notes += fmt::format("A disk of broker {} {} {:.0f}% full.\n", id, moves.empty() ? "is" : "would then be",
                           100 * outlook.fill.value_or(0));
  }
  if (moves.empty()) return "Nothing needs to move.\n" + notes;
  const ReplicaLocations locations(cluster);
  uint64_t bytes = bytes_to_copy(moves);
  for (const Move& move : moves) bytes -= move.copied_bytes(locations);
  const std::string cost = bytes == 0 ? "no data."
                                      : fmt::format("{}, at up to {}/s per broker. {}", size_text(bytes),
                                                    size_text(static_cast<uint64_t>(limits.bytes_per_second)),
                                                    expected_time_text(expected_seconds(moves, limits)));
  return fmt::format("{}\n{}\n{}The plan changes {} and copies {}\n", moves_table(cluster, moves), brokers_table(*this),
                     notes, count_text(moves.size(), "partition"), cost);
}

std::string PlanReport::json() const {
  const Outlooks before = outlooks_after(cluster, {}), after = outlooks_after(cluster, moves);
  std::vector<std::string> brokers, busy;
  brokers.reserve(before.size());
  for (const auto& [id, outlook] : before) {
    brokers.push_back(JsonObject()
                          .integer("id", id)
                          .raw("before", outlook_json(outlook))
                          .raw("after", outlook_json(after.at(id)))
                          .text());
  }
  busy.reserve(too_busy.size());
  for (const PartitionState* partition : too_busy) {
    busy.push_back(
        partition_object(partition->id).raw("bytes_per_second", std::to_string(partition->write_rate)).text());
  }
  return moves_json(cluster, moves)
      .integer_or_null("expected_seconds", expected_seconds(moves, limits))
      .raw("brokers", json_array(brokers))
      .raw("too_busy", json_array(busy))
      .line();
}

std::string moves_table(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  TableRows rows = {{"PARTITION", "FROM", "TO", "TO-COPY", "COPIED"}};
  // A long table is cut off, so the largest copies come first.
  std::vector<Move> sorted(moves.begin(), moves.end());
  std::ranges::stable_sort(sorted, std::greater(), [](const Move& move) { return bytes_to_copy({&move, 1}); });
  for (const Move& move : sorted) {
    std::string to = ids_text(move.to);
    if (move.only_elects()) to += fmt::format(" ({} leads again)", move.to.front());
    for (const auto& [broker, path] : move.log_dirs) to += fmt::format(" {}={}", broker, path);
    rows.push_back({partition_label(move.partition->id), ids_text(move.partition->original()), to,
                    size_text(bytes_to_copy({&move, 1})), size_text(move.copied_bytes(locations))});
  }
  return short_table(std::move(rows));
}

JsonObject moves_json(const ClusterState& cluster, std::span<const Move> moves) {
  const ReplicaLocations locations(cluster);
  std::vector<std::string> objects;
  for (const Move& move : moves) {
    std::vector<std::string> log_dirs;
    log_dirs.reserve(move.log_dirs.size());
    for (const auto& [broker, path] : move.log_dirs) {
      log_dirs.push_back(JsonObject().integer("broker", broker).bytes("path", path).text());
    }
    objects.push_back(partition_object(move.partition->id)
                          .raw("from", ids_json(move.partition->original()))
                          .raw("to", ids_json(move.to))
                          .integer("leader", move.partition->leader)
                          .raw("log_dirs", json_array(log_dirs))
                          .raw("bytes", std::to_string(bytes_to_copy({&move, 1})))
                          .raw("copied_bytes", std::to_string(move.copied_bytes(locations)))
                          .text());
  }
  return JsonObject().raw("moves", json_array(objects)).raw("bytes", std::to_string(bytes_to_copy(moves)));
}

}  // namespace pelton::cli
