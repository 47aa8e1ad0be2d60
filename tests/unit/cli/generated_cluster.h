// Clusters with skewed rates and sizes, for the planner's property tests and its bench.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <map>
#include <numeric>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/rules/broker_load.h"
#include "tools/cli/rules/replica_planner.h"

namespace pelton::cli {

struct ClusterShape {
  int32_t brokers = 6;
  size_t partitions = 600;
  size_t replicas = 3;
  int32_t racks = 1;
  size_t disks = 1;
  double fill = 0.4;  // The replicas take this share of all disks together.
  bool idle = false;
};

// Keeps the brokers' directories in step with the replicas.
class GeneratedCluster {
 public:
  // Topics differ by orders of magnitude in rate and retention, their partitions by less, and a quarter of them are
  // idle.
  GeneratedCluster(const ClusterShape& shape, unsigned seed) : shape_(shape), random_(seed) {
    BrokerIds ids(static_cast<size_t>(shape.brokers));
    std::iota(ids.begin(), ids.end(), 1);
    double total = 0;
    for (size_t topic = 0; state.partitions.size() < shape.partitions; ++topic) {
      const size_t count = std::min<size_t>(1 + (random_() % std::min<size_t>(48, 1 + (shape.partitions / 6))),
                                            shape.partitions - state.partitions.size());
      const double rate = 100e3 * skew(1.2), retention = 3600 * skew(1.0);
      const bool idle = shape.idle || random_() % 4 == 0;
      for (size_t index = 0; index < count; ++index) {
        std::ranges::shuffle(ids, random_);
        const BrokerIds replicas(ids.begin(), ids.begin() + static_cast<ptrdiff_t>(shape.replicas));
        const double own = rate * skew(0.5);
        state.partitions.push_back({.id = {"topic-" + std::to_string(1'000'000 + topic), static_cast<int32_t>(index)},
                                    .leader = replicas[0],
                                    .replicas = replicas,
                                    .isr = replicas,
                                    .bytes = static_cast<uint64_t>(own * retention),
                                    .write_rate = idle ? 0 : static_cast<uint64_t>(own)});
        total += own * retention * static_cast<double>(shape.replicas);
      }
    }
    capacity_ = static_cast<int64_t>(total / shape.fill / shape.brokers / static_cast<double>(shape.disks));
    for (int32_t i = 0; i < shape.brokers; ++i) add_broker();
    for (size_t i = 0; i < state.partitions.size(); ++i) {
      for (int32_t id : state.partitions[i].replicas) paths_[{i, id}] = random_() % shape.disks;
    }
    list_replicas();
  }

  int32_t add_broker() {
    const auto id = static_cast<int32_t>(state.brokers.size() + 1);
    BrokerState& broker = state.brokers[id] = {.rack = std::to_string(id % shape_.racks), .down_reason = ""};
    for (size_t disk = 0; disk < shape_.disks; ++disk) {
      broker.log_dirs.push_back({.path = std::to_string(disk), .total_bytes = capacity_, .usable_bytes = capacity_});
    }
    return id;
  }

  // Returns the disks to which the placement of a partition copies, as pairs of a broker and an index.
  [[nodiscard]] std::vector<std::pair<int32_t, size_t>> copies(size_t index, const Placement& placement) const {
    std::vector<std::pair<int32_t, size_t>> disks;
    for (int32_t id : placement.replicas) {
      if (placement.log_dirs.contains(id)) {
        disks.emplace_back(id, std::stoul(placement.log_dirs.at(id)));
      } else if (!paths_.contains({index, id})) {
        disks.emplace_back(id, 0);
      }
    }
    return disks;
  }

  // Carries out one round of a plan, or all of it, and returns the bytes that it copies.
  uint64_t apply(const std::vector<Placement>& plan, size_t round = SIZE_MAX) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < plan.size(); ++i) {
      if (round != SIZE_MAX && plan[i].round != round) continue;
      PartitionState& partition = state.partitions[i];
      for (const auto& [id, disk] : copies(i, plan[i])) {
        paths_[{i, id}] = disk;
        bytes += partition.bytes;
      }
      for (int32_t id : without_ids(partition.replicas, plan[i].replicas)) paths_.erase({i, id});
      partition.replicas = partition.isr = plan[i].replicas;
      partition.leader = partition.replicas[0];
    }
    list_replicas();
    return bytes;
  }

  [[nodiscard]] bool is_changed_by(const std::vector<Placement>& plan) const {
    for (size_t i = 0; i < plan.size(); ++i) {
      if (plan[i].replicas != state.partitions[i].replicas || !plan[i].log_dirs.empty()) return true;
    }
    return false;
  }

  // Returns the state as another sample would show it, with each rate up to a fifth higher or lower.
  ClusterState sampled_again() {
    ClusterState other = state;
    for (PartitionState& partition : other.partitions) {
      partition.write_rate = static_cast<uint64_t>(static_cast<double>(partition.write_rate) * (0.8 + (0.4 * unit())));
    }
    return other;
  }

  // Returns the highest value of the brokers with replicas as a multiple of their mean.
  template <class Value>
  [[nodiscard]] double peak(Value value) const {
    BrokerLoads loads;
    for (const PartitionState& each : state.partitions) add_load(loads, each, each.replicas, each.leader);
    double highest = 0, sum = 0;
    for (const auto& [id, load] : loads) {
      highest = std::max(highest, static_cast<double>(std::invoke(value, load)));
      sum += static_cast<double>(std::invoke(value, load));
    }
    return sum == 0 ? 1 : highest * static_cast<double>(loads.size()) / sum;
  }

  [[nodiscard]] double fair_share_of_bytes() const {
    double total = 0;
    for (const PartitionState& each : state.partitions) total += static_cast<double>(each.bytes * each.replicas.size());
    return total / static_cast<double>(state.brokers.size());
  }

  ClusterState state;

 private:
  // The standard library's distributions differ between its versions.
  double unit() { return (static_cast<double>(random_()) + 0.5) / 4294967296.0; }
  double skew(double sigma) {
    const double radius = std::sqrt(-2 * std::log(unit()));
    return std::exp(sigma * radius * std::cos(2 * M_PI * unit()));
  }

  void list_replicas() {
    for (auto& [id, broker] : state.brokers) {
      for (client::LogDirDescription& directory : broker.log_dirs) {
        directory.replicas.clear();
        directory.usable_bytes = directory.total_bytes;
      }
    }
    for (const auto& [replica, disk] : paths_) {
      const PartitionState& partition = state.partitions[replica.first];
      client::LogDirDescription& directory = state.brokers[replica.second].log_dirs[disk];
      directory.replicas.push_back({partition.id, static_cast<int64_t>(partition.bytes)});
      directory.usable_bytes -= static_cast<int64_t>(partition.bytes);
    }
    // A disk that its replicas would overflow is larger instead, and 95% full.
    for (auto& [id, broker] : state.brokers) {
      for (client::LogDirDescription& directory : broker.log_dirs) {
        if (directory.usable_bytes >= 0) continue;
        const int64_t used = directory.total_bytes - directory.usable_bytes;
        directory.usable_bytes = used / 19;
        directory.total_bytes = used + directory.usable_bytes;
      }
    }
  }

  ClusterShape shape_;
  std::mt19937 random_;
  int64_t capacity_ = 0;
  std::map<std::pair<size_t, int32_t>, size_t> paths_;  // It has the disk of each partition on each of its brokers.
};

}  // namespace pelton::cli
