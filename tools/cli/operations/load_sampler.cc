#include "tools/cli/operations/load_sampler.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/cli/base/terminal.h"
#include "tools/cli/operations/cluster_reader.h"
#include "tools/cli/rules/write_rate.h"

namespace pelton::cli {
namespace {

using SampleClock = std::chrono::steady_clock;

// A deletion spoils only the interval that it falls into, so a sample has many short intervals.
constexpr int kMinIntervals = 12;
constexpr SampleClock::duration kMaxInterval = std::chrono::seconds(1);

// Metadata omits the topics that the user may not describe, and their load would be missing without notice.
Error check_load_visible(client::Admin& admin, ClusterState& cluster) {
  const auto is_unlisted = [&](const auto& replica) { return !cluster.topic_ids.contains(replica.partition.topic); };
  const auto has_unlisted = [&](const auto& directory) { return std::ranges::any_of(directory.replicas, is_unlisted); };
  for (const auto& [id, broker] : cluster.brokers) {
    if (std::ranges::none_of(broker.log_dirs, has_unlisted)) continue;
    if (Error error = check_all_visible(admin, cluster, id); error && !error.retriable()) return error;
  }
  return {};
}

// Only the leader's log is read, so a replica that is being copied or that catches up does not count as traffic.
class LoadSampler {
 public:
  LoadSampler(client::Admin& admin, ClusterState& cluster)
      : admin_(admin), cluster_(cluster), topic_ids_(cluster.topic_ids) {}

  // Returns false if the reading had to be dropped, because a broker has stopped responding and may have delayed it.
  Expected<bool> read() {
    auto topics = admin_.list_topics();
    if (!topics) return topics.error();
    ClusterState now;
    add_topics(now, std::move(*topics));
    forget_replaced_topics(now);
    Readings readings;
    if (auto complete = read_sizes(now, readings); !complete || !*complete) return complete;
    if (Error error = read_offsets(now, readings)) return error;
    for (const auto& [id, reading] : readings) rates_[id].add(reading);
    return true;
  }

  void store_rates() {
    for (const auto& [id, rate] : rates_) {
      if (PartitionState* partition = cluster_.find(id)) partition->write_rate = rate.bytes_per_second();
    }
  }

 private:
  using Readings = std::map<client::TopicPartition, LogReading>;

  void forget_replaced_topics(const ClusterState& now) {
    for (const auto& [name, id] : now.topic_ids) {
      if (std::exchange(topic_ids_[name], id) == id) continue;
      rates_.erase(rates_.lower_bound({name, 0}), rates_.upper_bound({name, INT32_MAX}));
    }
  }

  Expected<bool> read_sizes(const ClusterState& now, Readings& readings) {
    BrokerIds running;
    for (const auto& [id, broker] : cluster_.brokers) {
      if (broker.up()) running.push_back(id);
    }
    const auto responses = admin_.describe_log_dirs(running);
    if (!responses) return responses.error();
    const double seconds = std::chrono::duration<double>(SampleClock::now().time_since_epoch()).count();
    bool complete = true;
    for (const auto& [id, log_dirs] : *responses) {
      if (log_dirs.error().code() == ErrorCode::kClusterAuthorizationFailed) {
        return explain_denial(log_dirs.error(), "Describe on the cluster");
      }
      if (!log_dirs) {
        cluster_.brokers[id].down_reason = fmt::format("it does not respond ({})", log_dirs.error().message());
        complete = false;
        continue;
      }
      for (const client::LogDirDescription& directory : *log_dirs) {
        for (const client::StoredReplica& replica : directory.replicas) {
          const PartitionState* partition = now.find(replica.partition);
          if (partition == nullptr || partition->leader != id || replica.future) continue;
          readings[partition->id] = {.seconds = seconds,
                                     .leader = id,
                                     .bytes = replica.bytes,
                                     .under_replicated = partition->isr.size() < partition->replicas.size()};
        }
      }
    }
    return complete;
  }

  // The library waits for a missing leader, so this queries only partitions whose leaders have just listed their logs.
  // If it fails anyway, as when a topic has just been deleted, the sizes alone have to do.
  Error read_offsets(const ClusterState& now, Readings& readings) {
    if (offsets_time_out_) return {};
    std::vector<client::TopicPartition> partitions;
    partitions.reserve(readings.size());
    for (const auto& entry : readings) {
      // Below the minimum ISR, a new leader refuses the query until the timeout.
      const PartitionState* known = cluster_.find(entry.first);
      if (known == nullptr || now.find(entry.first)->isr.size() >= known->min_isr) partitions.push_back(entry.first);
    }
    auto ends = admin_.end_offsets(partitions);
    auto starts = ends ? admin_.beginning_offsets(partitions) : ends;
    if (starts.error().code() == ErrorCode::kTopicAuthorizationFailed) {
      return explain_denial(starts.error(), "Describe on all topics");
    }
    offsets_time_out_ = starts.error().code() == ErrorCode::kTimedOut;
    if (!starts) return {};
    for (const client::TopicPartition& id : partitions) {
      LogReading& reading = readings[id];
      reading.start_offset = (*starts)[id];
      reading.end_offset = (*ends)[id];
    }
    return {};
  }

  client::Admin& admin_;
  ClusterState& cluster_;
  std::map<std::string, std::string> topic_ids_;
  std::map<client::TopicPartition, WriteRate> rates_;
  bool offsets_time_out_ = false;
};

// A dropped reading marks a broker as down, so the number of brokers bounds the repeats.
Error read_at(LoadSampler& sampler, SampleClock::time_point time) {
  while (!interrupted()) {
    if (const auto now = SampleClock::now(); now < time) {
      std::this_thread::sleep_for(std::min<SampleClock::duration>(time - now, kWaitSlice));
    } else if (const auto complete = sampler.read(); !complete || *complete) {
      return complete.error();
    }
  }
  return {ErrorCode::kAborted, "the command was interrupted while it measured the traffic"};
}

}  // namespace

std::chrono::seconds sample_duration(Arguments& arguments) {
  return std::chrono::seconds(arguments.number(kSampleOption.name, 0, 3600).value_or(kDefaultSample.count()));
}

Error sample_write_rates(client::Admin& admin, ClusterState& cluster, std::chrono::seconds duration) {
  for (PartitionState& partition : cluster.partitions) partition.write_rate = 0;
  if (duration.count() == 0) return {};
  if (Error error = check_load_visible(admin, cluster)) return error;
  // Without the permission for this, the sample only takes longer while a partition is below its minimum ISR.
  read_min_isr(admin, cluster, [&](const auto& each) { return cluster.live_isr(each).size() < each.replicas.size(); });
  LoadSampler sampler(admin, cluster);
  auto due = SampleClock::now();
  if (Error error = read_at(sampler, due)) return error;
  const auto end = SampleClock::now() + duration;
  const auto interval = std::min(SampleClock::duration(duration) / kMinIntervals, kMaxInterval);
  for (auto now = SampleClock::now(); now < end; now = SampleClock::now()) {
    // The pause is at least as long as the last reading took, which limits the load on a large cluster.
    due = std::min(std::max(due + interval, now + (now - due)), end);
    if (Error error = read_at(sampler, due)) return error;
  }
  sampler.store_rates();
  return {};
}

Expected<ClusterState> read_with_write_rates(client::Admin& admin, std::chrono::seconds duration) {
  auto sampled = duration.count() == 0 ? ClusterState() : read_cluster(admin, kAllReplicas);
  if (!sampled) return sampled;
  if (Error error = sample_write_rates(admin, *sampled, duration)) return error;
  auto cluster = read_for_planning(admin);
  if (!cluster) return cluster;
  for (PartitionState& partition : cluster->partitions) {
    if (const PartitionState* earlier = sampled->find(partition.id)) partition.write_rate = earlier->write_rate;
  }
  return cluster;
}

}  // namespace pelton::cli
