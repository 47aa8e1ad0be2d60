#include "tests/sim/cluster/cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "broker/core/config/load_config.h"
#include "broker/replica/directories/handover.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/cluster/transition_checks.h"
#include "tests/sim/share_workload.h"
#include "tests/sim/tiered/tiered_settings.h"

namespace pelton::sim {
namespace {

// The intervals are short and the segments small, so that a few simulated seconds contain many elections and rolls.
broker::BrokerConfig member_config(World& world, int32_t id, int shards, bool two_directories, bool fast_failover,
                                   bool tiered) {
  broker::ConfigSources sources;
  sources.overrides = {
      "process.roles=broker",
      fmt::format("node.id={}", id),
      fmt::format("pelton.cluster.id={}", kClusterId),
      fmt::format("pelton.shards={}", shards),
      fmt::format("pelton.failover.fast={}", fast_failover),
      "pelton.follower.stall.ms=0",  // The cases and seeds that test it set it at run time.
      fmt::format("listeners=PLAINTEXT://127.0.0.1:{}", broker_port(id)),
      two_directories ? "log.dirs=/data,/more" : "log.dirs=/data",
      "controller.listener.names=CONTROLLER",
      "controller.quorum.voters=" + ControllerQuorum::voters(),
      "controller.socket.timeout.ms=3000",
      "broker.heartbeat.interval.ms=300",
      fmt::format("broker.session.timeout.ms={}", kSessionNs / kMilli),
      fmt::format("replica.lag.time.max.ms={}", kReplicaLagNs / kMilli),
      "replica.fetch.backoff.ms=150",
      fmt::format("replica.fetch.max.bytes={}", 1 << world.between(12, 20)),
      fmt::format("replica.fetch.response.max.bytes={}", 1 << world.between(15, 22)),
      "replica.socket.timeout.ms=2500",
      fmt::format("replica.high.watermark.checkpoint.interval.ms={}", world.between(500, 5'000)),
      fmt::format("offsets.topic.num.partitions={}", kOffsetsPartitions),
      fmt::format("offsets.topic.segment.bytes={}", 1 << world.between(11, 13)),
      fmt::format("transaction.state.log.num.partitions={}", kOffsetsPartitions),
      fmt::format("transaction.state.log.segment.bytes={}", 1 << world.between(11, 13)),
      "transaction.abort.timed.out.transaction.cleanup.interval.ms=700",
      "group.initial.rebalance.delay.ms=100",
      "group.min.session.timeout.ms=500",
      fmt::format("log.flush.offset.checkpoint.interval.ms={}", world.between(1'000, 7'000)),
      fmt::format("log.retention.check.interval.ms={}", world.between(500, 2'000)),
      fmt::format("log.index.interval.bytes={}", world.between(256, 4'096)),
      "log.initial.task.delay.ms=500",
      "log.cleaner.backoff.ms=900",
      "log.cleaner.threads=3",
      "log.cleaner.min.cleanable.ratio=0.1",
      fmt::format("pelton.log.verifier.interval.ms={}", world.between(2'000, 6'000)),
  };
  add_share_overrides(sources.overrides);
  if (tiered) add_tiered_overrides(world, sources.overrides);
  if (world.chance(0.2)) {
    sources.overrides.emplace_back("replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector");
  }
  std::vector<std::string> notices;
  auto config = broker::load_config(sources, notices);
  CHECK(config.has_value(), config.error().front().c_str());
  config->journal_bytes = world.chance(0.2) ? 0 : int64_t{1} << world.between(15, 17);
  config->log_defaults.resume_point_bytes = uint64_t{1} << world.between(8, 14);
  if (world.chance(0.3)) config->shelve_fetches_above = world.between(0, 20);
  if (world.chance(0.3)) config->cluster.leader_response_bytes = int64_t{1} << world.between(18, 22);
  if (world.chance(0.5)) config->logs_made_at_once = 0;
  if (world.chance(0.5)) config->logs_opened_at_startup = 0;
  return *config;
}

SimIo::Shape member_shape(World& world, MachineId id) {
  SimIo::Shape shape = drawn_shape(world);
  shape.machine = id;
  return shape;
}

}  // namespace

// The braces fix the order in which the arguments draw random numbers.
Machine::Machine(World& world, SimNetwork& network, int32_t broker_id, int shards, bool fast_failover,
                 SimBucket* bucket)
    : id(broker_id),
      has_two_directories(world.chance(0.3)),
      disk(world),
      process{world,
              disk,
              network,
              member_config(world, id, shards, has_two_directories, fast_failover, bucket != nullptr),
              member_shape(world, id),
              bucket} {
  network.assign_port(broker_port(id), id);
}

Cluster::Cluster(uint64_t seed, bool verbose, bool with_fast_failover, bool with_tiering, TierFault planted)
    : fast_failover(with_fast_failover),
      tiered(with_tiering),
      world(seed, verbose && std::getenv("PELTON_SIM_EVENTS") != nullptr),
      report(world, seed, verbose),
      bucket(world, planted) {
  check_transitions(report);
  controller.on_leader_withdrawn = [this](const Route& route, int32_t id) { check_handover(*this, route, id); };
  auto rotation = static_cast<int>(world.below(3));
  for (int32_t id : kBrokerIds)
    machines_.emplace_back(world, network, id, 1 + (id + rotation) % 3, fast_failover, tiered ? &bucket : nullptr);
  for (Machine& each : machines_) each.disk.vary_sharing(seed + static_cast<uint64_t>(each.id));
  for (int32_t id : kBrokerIds) start(id);
  await_healthy();
}

std::vector<Route> Cluster::partitions() const {
  std::vector<Route> all;
  for (const auto& [name, topic] : controller.image().topics) {
    for (size_t i = 0; i < topic.partitions.size(); ++i) all.push_back({name, static_cast<int32_t>(i)});
  }
  return all;
}

std::vector<BrokerProcess*> Cluster::processes() {
  return {&machine(1).process, &machine(2).process, &machine(3).process};
}

broker::Partition* Cluster::replica(int32_t id, const Route& route) {
  BrokerProcess& process = machine(id).process;
  if (!process.ready()) return nullptr;
  Uuid topic_id = controller.image().topics.at(route.topic).id;
  for (ShardId shard = 0; shard < process.shard_count(); ++shard) {
    broker::Partition* found = process.shard(shard).partitions->find(topic_id, route.partition);
    if (found == nullptr || found->retired()) continue;
    return found->log().unopened() || found->log().offline() || found->log().failed() ? nullptr : found;
  }
  return nullptr;
}

std::string Cluster::degradation() {
  for (Machine& each : machines_) {
    if (!each.process.ready() || !controller.is_active(each.id)) {
      return fmt::format("broker {} is not active", each.id);
    }
  }
  for (const Route& route : partitions()) {
    const PartitionState& state = controller.partition(route);
    auto describe = [&](int32_t id, const char* problem) {
      return fmt::format("{}-{} on broker {} {} ({})", route.topic, route.partition, id, problem, state.to_string());
    };
    for (int32_t id : state.replicas) {
      broker::Partition* found = replica(id, route);
      if (found == nullptr) return describe(id, "has no usable log");
      if (found->leader_epoch() != state.leader_epoch) return describe(id, "has an old leader epoch");
      if (!has(state.isr, id)) return describe(id, "is not in the ISR");
      const broker::ReplicaCondition& condition = found->replica()->condition();
      if (!condition.complete() || condition.impairment()) return describe(id, "is unverified or impaired");
      if (found->replica()->awaits_repair()) return describe(id, "has missing segments");
      if (!controller.image().brokers.at(id).has_directory(state.directories.at(id)))
        return describe(id, "has no directory");
      if (id == state.leader && (!found->is_leader() || found->under_min_isr() || state.recovering != 0)) {
        return describe(id, "does not accept writes");
      }
    }
  }
  return {};
}

Result<void, std::string> Cluster::try_start(int32_t id) {
  report.note(fmt::format("broker {} starts", id));
  report.running_broker = id;
  return machine(id).process.start();
}

void Cluster::start(int32_t id) {
  if (auto started = try_start(id); !started)
    report.fail(fmt::format("broker {} does not start: {}", id, started.error()));
}

void Cluster::crash(int32_t id, CrashKind kind) {
  report.note(fmt::format("broker {} {}", id, kind == CrashKind::kPowerLoss ? "loses power" : "is killed"));
  world.count(Fault::kBrokerCrash);
  Machine& crashed = machine(id);
  crashed.process.running() ? crashed.process.crash(kind) : crashed.disk.crash(kind);
}

std::string Cluster::log_directory(int32_t id, const Route& route) {
  for (const char* parent : {"/data", "/more"}) {
    std::string path = fmt::format("{}/{}-{}", parent, route.topic, route.partition);
    if (!machine(id).disk.names_in(path).empty()) return path;
  }
  return {};
}

std::vector<int64_t> Cluster::segments(int32_t id, const Route& route) {
  std::vector<int64_t> base_offsets;
  const std::string directory = log_directory(id, route);
  if (directory.empty()) return {};
  for (const std::string& name : machine(id).disk.names_in(directory)) {
    if (name.ends_with(".log")) base_offsets.push_back(std::stoll(name));
  }
  return base_offsets;
}

void Cluster::remove_segment(int32_t id, const Route& route, int64_t base_offset, bool only_log_file) {
  const std::string directory = log_directory(id, route);
  const std::string stem = fmt::format("{:020}.{}", base_offset, only_log_file ? "log" : "");
  report.note(fmt::format("broker {} loses {}/{}*", id, directory, stem));
  world.count(Fault::kMissingSegment);
  SimDisk& disk = machine(id).disk;
  for (const std::string& name : disk.names_in(directory)) {
    if (name.starts_with(stem)) CHECK(disk.unlink(fmt::format("{}/{}", directory, name)).has_value());
  }
  CHECK(disk.sync_directory(directory).has_value());
}

void Cluster::adopt(int32_t id, const Route& route) {
  report.note(fmt::format("an operator adopts {}-{} on broker {}", route.topic, route.partition, id));
  std::ignore = storage::write_new_file(machine(id).disk, log_directory(id, route) + "/" + storage::kAdoptMarker, "");
}

proto::ErrorCode Cluster::hand_over(int32_t id, const Route& route) {
  broker::Partition* partition = replica(id, route);
  if (partition == nullptr) return proto::ErrorCode::kNotLeaderOrFollower;
  report.note(fmt::format("broker {} is asked to hand {}-{} over", id, route.topic, route.partition));
  return broker::request_handover(shard_of(id, route), *partition);
}

broker::BrokerShard& Cluster::shard_of(int32_t id, const Route& route) {
  BrokerProcess& process = machine(id).process;
  return process.shard(process.shard(0).catalog->find_partition(route.topic, route.partition)->shard);
}

void Cluster::run_for(uint64_t duration_ns) {
  controller.flush();
  for (run_end_ns_ = world.now_ns() + duration_ns; world.now_ns() < run_end_ns_;) {
    report.running_broker = 0;
    world.fire_due();
    bool ran = false;
    for (Machine& each : machines_) {
      report.running_broker = each.id;
      ran |= each.process.turn_one();
    }
    if (ran) continue;
    uint64_t next_ns = std::min(run_end_ns_, world.next_event_ns());
    for (Machine& each : machines_) next_ns = std::min(next_ns, each.process.next_wake_ns());
    world.advance_to(next_ns);
  }
}

void Cluster::await(const std::string& what, const std::function<bool()>& done) {
  await_none([&] { return done() ? "" : "still waiting for " + what; });
}

void Cluster::await_none(const std::function<std::string()>& obstacle) {
  uint64_t deadline_ns = world.now_ns() + 45 * kSecond;
  for (std::string found = obstacle(); !found.empty(); found = obstacle()) {
    if (world.now_ns() >= deadline_ns) report.fail("no progress: " + found);
    run_for(20 * kMilli);
  }
}

}  // namespace pelton::sim
