#include "tests/sim/cluster/fault_schedule.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "broker/replica/partition/replica.h"
#include "broker/replica/rules/reported_copy.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/write/sync_queue.h"
#include "tests/sim/cluster/pipeline_cases.h"
#include "tests/sim/cluster/stall_cases.h"

namespace pelton::sim {
namespace {

// In-sync replicas count against a throttle, so no replica can catch up while their traffic alone exceeds it. The
// tiered workload can send more than twice the rate that change_configs() sets.
void raise_throttles(Cluster& cluster) {
  cluster.await("a controller", [&] { return cluster.quorum.available(); });
  for (int32_t id : kBrokerIds) {
    cluster.controller.configure(
        ConfigOwner::kBroker, std::to_string(id),
        {{"leader.replication.throttled.rate", "1000000"}, {"follower.replication.throttled.rate", "1000000"}});
  }
}

bool is_compacted(const Cluster& cluster, const Route& route) {
  return cluster.controller.image().topics.at(route.topic).compacted();
}

bool ranges_overlap(storage::OffsetRange a, storage::OffsetRange b) { return a.begin < b.end && b.begin < a.end; }

// A read through the page cache fails for the whole page of a bad sector.
storage::OffsetRange offsets_in_pages_of(const StoredBatch& batch, const std::vector<StoredBatch>& all) {
  constexpr size_t kCachePageBytes = 4096;
  const auto precedes = [](const StoredBatch& a, const StoredBatch& b) {
    return (a.position + a.size - 1) / kCachePageBytes < b.position / kCachePageBytes;
  };
  storage::OffsetRange range{batch.base_offset, batch.next_offset};
  for (const StoredBatch& each : all) {
    if (each.path != batch.path || precedes(each, batch) || precedes(batch, each)) continue;
    range = {std::min(range.begin, each.base_offset), std::max(range.end, each.next_offset)};
  }
  return range;
}

}  // namespace

void FaultSchedule::remove_stalled_followers() {
  removes_stalled_ = true;
  set_stall_limit(cluster_, world_.between(100, 400) * kMilli);
}

void FaultSchedule::spread_over_zones() {
  has_zones_ = true;
  for (const int32_t id : kBrokerIds) change_distance(id);
}

void FaultSchedule::change_distance(int32_t id) {
  set_round_trip(cluster_, id, world_.between(kMilli, 30 * kMilli));
  set_bandwidth(cluster_, id, world_.chance(0.5) ? 0 : world_.between(500'000, 10'000'000), world_.chance(0.5));
}

void FaultSchedule::toggle_pipelining(int32_t id) {
  if (cluster_.quorum.available()) set_pipelining(cluster_, id, world_.chance(0.6));
}

void FaultSchedule::run(uint64_t duration_ns) {
  using Self = FaultSchedule;
  // After its next restart, this broker's fetchers have memory for about one batch.
  if (world_.chance(0.2)) starved_ = StarvedBroker{.broker = cluster_.any_broker()};
  if (starved_) cluster_.machine(starved_->broker).process.config().cluster.leader_response_bytes = 4096;
  std::vector kinds = {&Self::move_leaders};
  for (auto kind :
       {&Self::crash, &Self::crash, &Self::black_out, &Self::shut_down, &Self::pause, &Self::partition_network,
        &Self::partition_network, &Self::break_connections, &Self::disturb_controller_requests, &Self::slow_disk,
        &Self::fail_disk, &Self::wipe, &Self::jump_clock, &Self::fail_controller, &Self::change_metadata,
        &Self::change_configs, &Self::reassign, &Self::move_logs}) {
    if (world_.chance(0.5)) kinds.push_back(kind);
  }
  if (cluster_.fast_failover) kinds.insert(kinds.end(), 3, &Self::reject_connections);
  if (removes_stalled_) {
    kinds.insert(kinds.end(), {&Self::pause, &Self::slow_disk, &Self::delay_link, &Self::change_stall_limit});
    after(world_.below(kSecond), [this] { delay_link(cluster_.any_broker()); });
  }
  if (has_zones_) {
    kinds.insert(kinds.end(),
                 {&Self::change_distance, &Self::toggle_pipelining, &Self::break_connections, &Self::move_leaders});
  }
  if (cluster_.tiered) {
    const size_t share = kinds.size() / 2 + 1;
    kinds.insert(kinds.end(), share, &Self::aim_at_store_request);
    kinds.insert(kinds.end(), share / 2 + 1, &Self::aim_at_rebuild);
    cluster_.bucket.on_step = std::bind_front(&Self::on_store_step, this);
  }
  // These faults last long, so fewer seeds have them.
  for (auto kind :
       {&Self::hang_disk, &Self::unmount, &Self::stay_away, &Self::cut_off_from_peers, &Self::lose_other_hosts}) {
    if (!world_.chance(0.2)) continue;
    kinds.push_back(kind);
    after(world_.between(kSecond, duration_ns), [this, kind] { (this->*kind)(cluster_.any_broker()); });
  }
  // These faults need a healthy cluster, which is rare among the others, so they wait for one.
  for (auto kind :
       {&Self::corrupt, &Self::corrupt, &Self::remove_segments, &Self::lose_disk_in_blackout, &Self::take_backup}) {
    if (!world_.chance(0.2)) continue;
    after(world_.between(kSecond, duration_ns), [this, kind] { waiting_.push_back(kind); });
  }
  uint64_t max_gap_ns = world_.between(500 * kMilli, 2 * kSecond);
  for (uint64_t at_ns = kSecond; at_ns < duration_ns; at_ns += world_.below(max_gap_ns)) {
    after(at_ns, [this, kind = kinds[world_.below(kinds.size())]] { (this->*kind)(cluster_.any_broker()); });
  }
  run_actions();
  // The other faults often leave no healthy moment for both steps of a restore.
  const auto is_restore = [](decltype(waiting_)::value_type kind) {
    return kind == &Self::take_backup || kind == &Self::restore_backup;
  };
  while (std::ranges::any_of(waiting_, is_restore)) {
    step();
    run_actions();
  }
}

void FaultSchedule::run_actions() {
  auto is_down = [this](int32_t id) {
    return !cluster_.machine(id).process.running() || cluster_.machine(id).process.stopping();
  };
  while (!actions_.empty() || std::ranges::any_of(kBrokerIds, is_down)) step();
  await_recovery();
}

void FaultSchedule::await_recovery() {
  cluster_.bucket.on_step = nullptr;
  cluster_.bucket.end_faults();
  cluster_.report.note("the faults have ended");
  // Under load, a short limit keeps removing a follower from some ISR, as it should. A healthy sync takes up to 150 ms.
  if (removes_stalled_) set_stall_limit(cluster_, has_zones_ ? 0 : 400 * kMilli);
  if (starved_) starved_->ends.clear();
  // A lost heartbeat can still cause an election.
  cluster_.run_for(kSessionNs);
  if (cluster_.tiered) raise_throttles(cluster_);
  cluster_.await_none([this] {
    // A broker that is still joining can meet a writeback error of its previous process, and exit.
    for (int32_t id : kBrokerIds) {
      supervise(id);
      restart_after_late_error(id);
    }
    relieve_starved_broker();
    act_as_operator();
    return defect();
  });
}

// Starved fetchers must make progress, but one batch in each response can be less than the clients write. The broker
// gets its memory back only if each replica that has stayed outside the ISR has appended batches and still lags.
void FaultSchedule::relieve_starved_broker() {
  if (!starved_ || world_.now_ns() < starved_->next_check_ns) return;
  const int32_t id = starved_->broker;
  starved_->next_check_ns = world_.now_ns() + 5 * kSecond;
  const std::map<Route, int64_t> before = std::exchange(starved_->ends, {});
  int grown = 0;
  int stuck = 0;
  for (const Route& route : cluster_.partitions()) {
    broker::Partition* replica = cluster_.replica(id, route);
    const PartitionState& state = cluster_.controller.partition(route);
    if (!has(state.replicas, id) || has(state.isr, id)) continue;
    broker::Partition* leader = state.leader < 0 ? nullptr : cluster_.replica(state.leader, route);
    if (replica == nullptr || leader == nullptr) return;
    const int64_t end = starved_->ends[route] = replica->log().next_offset();
    if (!before.contains(route)) continue;
    const bool has_appended = end > std::max(before.at(route), replica->log().local_log_start_offset());
    ++(has_appended && end < leader->high_watermark().offset ? grown : stuck);
  }
  if (grown == 0 || stuck > 0) return;
  cluster_.report.note(fmt::format("broker {} gets more memory for its fetchers", id));
  cluster_.machine(id).process.config().cluster.leader_response_bytes = -1;
  starved_.reset();
  take_down(id, CrashKind::kProcessKill);
}

// The broker keeps running after such an error, and its log asks for a restart. Each file reports its error once, so
// the next process can meet another one.
void FaultSchedule::restart_after_late_error(int32_t id) {
  Machine& machine = cluster_.machine(id);
  if (!brokers_[id].has_late_errors || machine.disk.io_errors() == 0 || !machine.process.ready()) return;
  const size_t directories = cluster_.controller.image().brokers.at(id).record.log_dirs.size();
  bool asks_for_restart = machine.has_two_directories && directories < 2;
  for (ShardId shard = 0; shard < machine.process.shard_count(); ++shard) {
    const storage::DirectorySync* syncs = machine.process.shard(shard).storage.syncs->find("/data");
    asks_for_restart = asks_for_restart || (syncs != nullptr && syncs->marks && syncs->marks->sync_failed());
  }
  if (asks_for_restart) take_down(id, CrashKind::kProcessKill);
}

std::string FaultSchedule::defect() {
  const std::string found = cluster_.degradation();
  return found.empty() ? workload_.damage().unhealed() : found;
}

void FaultSchedule::act_as_operator() {
  const auto is_ready = [this](int32_t id) {
    return cluster_.machine(id).process.ready() && cluster_.controller.is_active(id);
  };
  if (!std::ranges::all_of(kBrokerIds, is_ready) || !cluster_.quorum.available()) return;
  replace_lost_leaders();
  add_replicas_for_refills();
  hand_over_blocked_leaders();
}

// Such a leader stays unless intact replicas meet the minimum ISR without it.
void FaultSchedule::hand_over_blocked_leaders() {
  if (world_.now_ns() < next_handover_ns_) return;
  next_handover_ns_ = world_.now_ns() + (5 * kSecond);
  for (const Route& route : cluster_.partitions()) {
    const int32_t id = cluster_.controller.partition(route).leader;
    broker::Partition* leader = id < 0 ? nullptr : cluster_.replica(id, route);
    if (leader == nullptr || !leader->log().findings().gap_from(0)) continue;
    if (leader->replica()->condition().gaps().state() != broker::GapSearch::State::kBlocked) continue;
    if (!elect_past_damaged_successor(route)) cluster_.hand_over(id, route);
  }
}

// A handover cannot choose its successor, so docs/repair.md has the operator put an intact replica first.
bool FaultSchedule::elect_past_damaged_successor(const Route& route) {
  ModelController& controller = cluster_.controller;
  const PartitionState state = controller.partition(route);
  BrokerIds successors = state.replicas;
  std::erase_if(successors, [&](int32_t id) { return id == state.leader || !has(state.isr, id); });
  const auto intact = std::ranges::find_if(successors, [&](int32_t id) {
    broker::Partition* copy = cluster_.replica(id, route);
    return copy != nullptr && !copy->log().findings().gap_from(0);
  });
  if (intact == successors.begin() || intact == successors.end() || state.reassigning()) return false;
  controller.reorder(route, united({*intact}, state.replicas));
  controller.elect(route, {.preferred = *intact});
  return true;
}

// A compacted replica that cannot be repaired in place is refilled only if two others meet the minimum ISR.
void FaultSchedule::add_replicas_for_refills() {
  for (const Route& route : cluster_.partitions()) {
    const PartitionState& state = cluster_.controller.partition(route);
    if (state.replicas.size() > 2 || state.reassigning() || !is_compacted(cluster_, route)) continue;
    const auto is_blocked = [&](int32_t id) {
      broker::Partition* copy = cluster_.replica(id, route);
      return copy != nullptr && copy->log().findings().gap_from(0) &&
             copy->replica()->condition().gaps().state() == broker::GapSearch::State::kBlocked;
    };
    if (std::ranges::none_of(state.replicas, is_blocked)) continue;
    cluster_.controller.reassign(route, united(state.replicas, {1, 2, 3}));
  }
}

// Only an operator can continue if the last known leader has lost its log, or cannot tell whether its copy is the
// current one. A failed log that had nothing durable may vanish in a power loss, and a crash may hide that a move was
// abandoned. The checks still allow no loss of synced data.
void FaultSchedule::replace_lost_leaders() {
  for (const Route& route : cluster_.partitions()) {
    const PartitionState& state = cluster_.controller.partition(route);
    if (state.leader >= 0) continue;
    if (!state.elr.empty()) {
      // A recovering leader that withdraws stays eligible, and its log asks for this election.
      const auto is_online = [&](int32_t id) { return cluster_.controller.is_online(state, id); };
      // So does `pelton-cli cluster status` if the controller waits for brokers that have no complete copy.
      const auto lacks_copy = [&](int32_t id) {
        return !has(state.replicas, id) || state.directories.at(id) == broker::kIncompleteDirectoryId;
      };
      const bool has_withdrawn = state.recovering != 0 && std::ranges::none_of(state.elr, is_online);
      if (has_withdrawn || std::ranges::all_of(state.elr, lacks_copy)) elect_most_complete(route);
      continue;
    }
    const int32_t last = state.last_known_leader.at(0);
    broker::Partition* replica = cluster_.replica(last, route);
    const bool unverified = replica != nullptr && !replica->replica()->condition().verified();
    // The controller may have elected a replica that a reassignment was adding again, and whose log is empty.
    const auto has_more = [&](int32_t id) {
      broker::Partition* other = cluster_.replica(id, route);
      return other != nullptr && other->replica()->condition().verified() && other->log().next_offset() > 0 &&
             replica->log().next_offset() == 0;
    };
    if (unverified && last != damaged_broker_ && std::ranges::none_of(state.replicas, has_more)) {
      cluster_.adopt(last, route);
    } else if (unverified || (workload_.disks_failed && cluster_.log_directory(last, route).empty())) {
      elect_most_complete(route);
    }
  }
}

// These are the steps of `pelton-cli partition elect --unclean`, and of `log adopt` if that finds no copy. A late
// assignment of the incomplete id can disown the only copy that a lost disk has left.
void FaultSchedule::elect_most_complete(const Route& route) {
  ModelController& controller = cluster_.controller;
  const PartitionState before = controller.partition(route);
  BrokerIds copies = before.replicas;
  std::erase_if(copies, [&](int32_t id) { return cluster_.replica(id, route) == nullptr; });
  if (copies.size() == 1 && copies[0] != damaged_broker_ &&
      !cluster_.replica(copies[0], route)->replica()->condition().verified()) {
    return cluster_.adopt(copies[0], route);
  }
  const auto is_behind = [](const auto& end, const auto& other) { return other.is_ahead_of(end); };
  const int32_t best = std::ranges::max(before.replicas, is_behind, [&](int32_t id) -> broker::LogEnd {
    broker::Partition* replica = cluster_.replica(id, route);
    if (replica == nullptr || !replica->replica()->condition().verified()) return {-1, -1};
    return {replica->log().latest_epoch(), replica->log().next_offset()};
  });
  if (!controller.is_online(before, best)) return;
  controller.reorder(route, united({best}, before.replicas));
  controller.elect(route, {.any_replica = true});
  if (controller.partition(route).replicas.size() == before.replicas.size()) controller.reorder(route, before.replicas);
}

void FaultSchedule::step() {
  cluster_.run_for(world_.between(kMilli, 30 * kMilli));
  while (!actions_.empty() && actions_.begin()->first <= world_.now_ns()) actions_.extract(actions_.begin()).mapped()();
  for (int32_t id : kBrokerIds) supervise(id);
  if (removes_stalled_) {
    for (int32_t id : kBrokerIds) note_stall_removals(id);
  }
  if (!waiting_.empty() && may_lose_files()) {
    (this->*waiting_.back())(cluster_.any_broker());
    waiting_.pop_back();
  }
  if (!refilling_) return;
  act_as_operator();
  refilling_ = !defect().empty();
}

// Some leaders are lost right after they have removed a follower.
void FaultSchedule::note_stall_removals(int32_t id) {
  const uint64_t removals = stall_removals(cluster_, id);
  if (std::exchange(brokers_[id].stall_removals, removals) >= removals) return;
  world_.count(Fault::kStallRemoval);
  if (!actions_.empty() && world_.chance(0.05)) crash(id);
}

void FaultSchedule::supervise(int32_t id) {
  BrokerState& state = brokers_[id];
  BrokerProcess& process = cluster_.machine(id).process;
  if (process.gave_up() && !state.may_give_up && !process.gave_up_after_io_error())
    cluster_.report.fail(fmt::format("broker {} exits although its disk works", id));
  if (process.stopping()) {
    state.stop_deadline_ns = std::min(state.stop_deadline_ns, world_.now_ns() + 60 * kSecond);
    if (world_.now_ns() > state.stop_deadline_ns)
      cluster_.report.fail(fmt::format("the shutdown of broker {} does not end", id));
  }
  if (process.running() || world_.now_ns() < state.restart_ns) return;
  state.stop_deadline_ns = UINT64_MAX;
  state.may_give_up = state.disk_is_bad;
  process.vary_config();
  const Result<void, std::string> started = cluster_.try_start(id);
  if (started) return;
  // A sync can report a writeback error from the time at which the disk was bad.
  if (!state.disk_is_bad && !(workload_.disks_failed && started.error().contains("(EIO)"))) {
    cluster_.report.fail(fmt::format("broker {} does not start: {}", id, started.error()));
  }
  take_down(id, CrashKind::kProcessKill);
}

void FaultSchedule::after(uint64_t delay_ns, std::function<void()> action) {
  actions_.emplace(world_.now_ns() + delay_ns, std::move(action));
}

// About half of the faults outlast the broker session and the replica lag limit.
uint64_t FaultSchedule::draw_duration() { return world_.between(10 * kMilli, 4 * kSecond); }

// ---------------------------------------------------------------- processes

void FaultSchedule::take_down(int32_t id, CrashKind kind) {
  cluster_.crash(id, kind);
  brokers_[id].restart_ns = world_.now_ns() + draw_duration() / 2;
}

void FaultSchedule::crash(int32_t id) {
  if (refilling_) return;
  take_down(id, world_.chance(0.6) ? CrashKind::kPowerLoss : CrashKind::kProcessKill);
  // The second crash is aimed at the recovery, or at the successor just after its election.
  if (world_.chance(0.3)) after(kSessionNs + world_.below(600 * kMilli), [this] { crash(cluster_.any_broker()); });
}

void FaultSchedule::black_out(int32_t) {
  if (refilling_) return;
  world_.count(Fault::kBlackout);
  for (int32_t id : kBrokerIds) take_down(id, CrashKind::kPowerLoss);
}

// Each host runs a broker and a controller, so the quorum returns with the first of them, and renews all sessions.
void FaultSchedule::lose_other_hosts(int32_t id) {
  // The broker may be about to hand over.
  const bool was_cut_off = world_.chance(0.4);
  if (was_cut_off) cut_off_from_peers(id);
  after(was_cut_off ? world_.below(3 * kReplicaLagNs) : 0, [this, id] {
    if (refilling_ || !cluster_.quorum.available()) return;
    world_.count(Fault::kLostHosts);
    cluster_.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
    uint64_t absence_ns = world_.between(kSecond, 3 * kReplicaLagNs);
    after(absence_ns, [this] { cluster_.quorum.end_outage(); });
    for (const int32_t other : {1 + (id % 3), 1 + ((id + 1) % 3)}) {
      take_down(other, CrashKind::kPowerLoss);
      brokers_[other].restart_ns = world_.now_ns() + absence_ns;
      absence_ns += draw_duration();
    }
  });
}

void FaultSchedule::shut_down(int32_t id) {
  BrokerProcess& process = cluster_.machine(id).process;
  if (refilling_ || !process.running()) return;
  cluster_.report.note(fmt::format("broker {} shuts down", id));
  process.request_stop(world_.chance(0.3) ? BrokerProcess::Exit::kDestroy : BrokerProcess::Exit::kImmediate);
  brokers_[id].restart_ns = world_.now_ns() + draw_duration() / 2;
  if (world_.chance(0.3)) after(world_.below(kSecond), [this, id] { crash(id); });
}

void FaultSchedule::pause(int32_t id) {
  BrokerProcess& process = cluster_.machine(id).process;
  if (!process.running()) return;
  world_.count(Fault::kPause);
  uint64_t duration_ns = draw_duration();
  std::optional<size_t> shard;
  if (world_.chance(0.4)) shard = world_.below(process.shard_count());
  cluster_.report.note(fmt::format("broker {} pauses {}", id, shard ? fmt::format("shard {}", *shard) : "all shards"));
  process.pause(duration_ns, shard);
  after(duration_ns, [this, id] { cluster_.report.note(fmt::format("broker {} resumes", id)); });
}

void FaultSchedule::jump_clock(int32_t id) {
  world_.count(Fault::kClockJump);
  workload_.clocks_jumped = true;
  int64_t offset_ms = static_cast<int64_t>(world_.below(2 * kMaxClockOffsetMs)) - kMaxClockOffsetMs;
  cluster_.report.note(fmt::format("the clock of broker {} is off by {} ms", id, offset_ms));
  cluster_.machine(id).process.set_clock_offset(offset_ms);
}

// ---------------------------------------------------------------- the network

void FaultSchedule::block(std::pair<MachineId, MachineId> path, uint64_t duration_ns) {
  cluster_.report.note(fmt::format("{} cannot reach {} for {} ms", path.first, path.second, duration_ns / kMilli));
  cluster_.network.block(path.first, path.second);
  after(duration_ns, [this, path] { cluster_.network.unblock(path.first, path.second); });
}

void FaultSchedule::partition_network(int32_t id) {
  world_.count(Fault::kNetworkPartition);
  uint64_t duration_ns = draw_duration();
  double share = world_.chance(0.3) ? 1.0 : 0.35;
  for (MachineId peer : {0, 1, 2, 3, kControllerMachine}) {
    for (auto path : {std::pair(id, peer), std::pair(peer, id)}) {
      if (peer == id || !world_.chance(peer == 0 ? 0.15 : share)) continue;
      block(path, duration_ns);
    }
  }
}

// The controller and the clients still reach the broker. The fault is long enough for a handover.
void FaultSchedule::cut_off_from_peers(int32_t id) {
  world_.count(Fault::kUnreachableBroker);
  const uint64_t duration_ns = world_.between(kReplicaLagNs, 3 * kReplicaLagNs);
  for (int32_t peer : kBrokerIds) {
    if (peer != id) block(world_.chance(0.5) ? std::pair(id, peer) : std::pair(peer, id), duration_ns);
  }
}

// The broker's packets to the other brokers arrive only at intervals, so it keeps following, but late.
void FaultSchedule::delay_link(int32_t id) {
  const uint64_t delay_ns = world_.between(50 * kMilli, kSecond);
  const uint64_t duration_ns = draw_duration();
  for (uint64_t at_ns = 0; at_ns < duration_ns; at_ns += delay_ns + (40 * kMilli)) {
    after(at_ns, [this, id, delay_ns] {
      for (int32_t peer : kBrokerIds) {
        if (peer != id) block({id, peer}, delay_ns);
      }
    });
  }
}

// A firewall causes wrong reports, which may be mutual and late.
void FaultSchedule::reject_connections(int32_t id) {
  world_.count(Fault::kRejectingFirewall);
  const int32_t peer = 1 + (id + static_cast<int32_t>(world_.below(2))) % 3;
  const uint64_t duration_ns = draw_duration();
  for (auto path : {std::pair(id, peer), std::pair(peer, id)}) {
    cluster_.report.note(fmt::format("{} is rejected by {} for {} ms", path.first, path.second, duration_ns / kMilli));
    cluster_.network.reject(path.first, path.second);
    after(duration_ns, [this, path] { cluster_.network.stop_rejecting(path.first, path.second); });
    if (world_.chance(0.5)) break;
  }
  if (world_.chance(0.5)) return;
  cluster_.quorum.report_delay_ns = draw_duration();
  after(kSecond, [this] { cluster_.quorum.report_delay_ns = 0; });
  // The schedule must not end before the reports arrive.
  after(kSecond + cluster_.quorum.report_delay_ns, [] {});
}

void FaultSchedule::break_connections(int32_t) {
  cluster_.report.note("connections break");
  for (uint64_t left = world_.between(1, 5); left > 0; --left) {
    cluster_.network.break_one();
    SimNetwork::ConnectionPtr connection = cluster_.network.any_dialed();
    if (!connection) continue;
    world_.chance(0.4) ? connection->drop_responses() : connection->reset(Side::kServer);
  }
}

void FaultSchedule::disturb_controller_requests(int32_t) {
  cluster_.report.note("requests to the controller are delayed or lose their responses");
  cluster_.quorum.interfere = [this](proto::ApiKey api) -> ControllerQuorum::Interference {
    if (!world_.chance(api == proto::ApiKey::kAlterPartition ? 0.6 : 0.1)) return {};
    if (world_.chance(0.5)) return {.loses_response = true};
    uint64_t delay_ns = draw_duration();
    // The schedule must not end before the delay does.
    after(delay_ns, [] {});
    // A late registration of a dead process would replace its successor, which then has to exit.
    if (api != proto::ApiKey::kBrokerRegistration && world_.chance(0.5)) return {.request_delay_ns = delay_ns};
    return {.response_delay_ns = delay_ns};
  };
  after(2 * draw_duration(), [this] { cluster_.quorum.interfere = nullptr; });
}

// ---------------------------------------------------------------- disks

void FaultSchedule::slow_disk(int32_t id) {
  cluster_.report.note(fmt::format("the disk of broker {} is slow", id));
  SimDisk::Faults& faults = cluster_.machine(id).disk.faults;
  faults.sync_stall = faults.slow_work = faults.short_write = 0.1;
  after(draw_duration(), [this, &faults] {
    faults.sync_stall = faults.slow_work = faults.short_write = 0;
    after(2 * kSecond, [] {});
  });
}

// A broker is restarted after EIO, or after a startup without space. A disk that was merely full needs no restart.
void FaultSchedule::fail_disk(int32_t id) {
  BrokerState& state = brokers_[id];
  Machine& machine = cluster_.machine(id);
  if (refilling_ || state.disk_is_bad) return;
  world_.count(Fault::kBadDisk);
  workload_.disks_failed = state.disk_is_bad = state.may_give_up = true;
  SimDisk::Faults& faults = machine.disk.faults;
  std::array chances = {&faults.sync_error, &faults.read_error, &faults.write_error};
  uint64_t kind = world_.below(chances.size() + 2);
  bool full = kind >= chances.size();
  cluster_.report.note(fmt::format("the disk of broker {} {}", id,
                                   full ? "is full" : std::array{"fails syncs", "fails reads", "fails writes"}[kind]));
  if (full) {
    world_.count(Fault::kFullDisk);
    machine.disk.set_space(world_.below(20'000));
  } else {
    state.has_late_errors = true;
    *chances[kind] = world_.chance(0.5) ? 0.02 : 0.2;
  }
  uint64_t survivor = full && machine.process.ready() ? machine.process.starts() : 0;
  after(draw_duration() * (full ? 2 : 1), [this, &state, &machine, chances, survivor] {
    cluster_.report.note(fmt::format("the disk of broker {} works again", machine.id));
    state.disk_is_bad = false;
    machine.disk.set_space(std::nullopt);
    for (double* chance : chances) *chance = 0;
    if (machine.process.starts() == survivor) return;
    world_.chance(0.5) ? shut_down(machine.id) : crash(machine.id);
  });
}

void FaultSchedule::hang_disk(int32_t id) {
  world_.count(Fault::kHungDisk);
  const uint64_t duration_ns = world_.between(3 * kSecond, 10 * kSecond);
  cluster_.report.note(fmt::format("the disk of broker {} hangs for {} ms", id, duration_ns / kMilli));
  cluster_.machine(id).disk.faults.syncs_hang_until_ns = world_.now_ns() + duration_ns;
  after(duration_ns, [] {});
}

bool FaultSchedule::may_lose_files() {
  return std::ranges::none_of(brokers_, [](const auto& entry) { return entry.second.disk_is_bad; }) && defect().empty();
}

void FaultSchedule::lose_files(int32_t id, CrashKind kind) {
  take_down(id, kind);
  workload_.disks_failed = refilling_ = true;
  damaged_broker_ = id;
}

void FaultSchedule::wipe(int32_t id) {
  if (!may_lose_files()) return;
  world_.count(Fault::kWipe);
  lose_files(id, CrashKind::kPowerLoss);
  cluster_.report.note(fmt::format("broker {} gets an empty disk", id));
  cluster_.machine(id).disk.wipe();
}

// One broker loses power earlier, so only one of the two remaining copies may have all committed records.
void FaultSchedule::lose_disk_in_blackout(int32_t id) {
  const int32_t early = 1 + (id + static_cast<int32_t>(world_.below(2))) % 3;
  lose_files(early, CrashKind::kPowerLoss);
  damaged_broker_ = 0;
  brokers_[early].restart_ns = UINT64_MAX;
  after(world_.below(2 * kSessionNs), [this, id] {
    world_.count(Fault::kDiskLostInBlackout);
    for (int32_t each : kBrokerIds) take_down(each, CrashKind::kPowerLoss);
    damaged_broker_ = id;
    cluster_.report.note(fmt::format("broker {} gets an empty disk", id));
    cluster_.machine(id).disk.wipe();
  });
}

// Every batch keeps an intact copy. A compacted replica may need a refill, so it needs two other replicas.
void FaultSchedule::corrupt(int32_t id) {
  enum { kAlone, kWithRestart, kWithSecondDamage, kWithWipe, kVariants };
  const uint64_t variant = world_.below(kVariants);
  const int32_t other = 1 + id % 3;
  for (const Route& route : cluster_.partitions()) {
    const BrokerIds& replicas = cluster_.controller.partition(route).replicas;
    if (!workload_.tolerates_damage(route.topic) || !has(replicas, id) || world_.chance(0.5)) continue;
    const bool compacted = is_compacted(cluster_, route);
    if (replicas.size() < 3 && (compacted || variant == kWithWipe)) continue;
    const storage::OffsetRange spared = damage_batch(id, route);
    if (variant == kWithSecondDamage && !compacted && has(replicas, other)) damage_batch(other, route, spared);
  }
  workload_.disks_failed = refilling_ = true;
  damaged_broker_ = 0;
  if (variant == kWithWipe) {
    lose_files(other, CrashKind::kPowerLoss);
    cluster_.report.note(fmt::format("broker {} gets an empty disk", other));
    cluster_.machine(other).disk.wipe();
  } else if (variant == kWithRestart) {
    after(world_.below(2 * kSecond), [this, id] {
      if (damaged_broker_ != 0 || !cluster_.machine(id).process.running()) return;
      take_down(id, world_.chance(0.5) ? CrashKind::kPowerLoss : CrashKind::kProcessKill);
    });
  }
}

storage::OffsetRange FaultSchedule::damage_batch(int32_t id, const Route& route, storage::OffsetRange spared) {
  Damage& damage = workload_.damage();
  broker::Partition& replica = *cluster_.replica(id, route);
  std::vector<StoredBatch> batches = damage.batches(id, route);
  std::erase_if(batches, [&](const StoredBatch& each) {
    return each.next_offset > replica.high_watermark().offset ||
           ranges_overlap({each.base_offset, each.next_offset}, spared);
  });
  if (batches.empty()) return {};
  const StoredBatch& batch = batches[world_.below(batches.size())];
  const storage::OffsetRange own{batch.base_offset, batch.next_offset};
  const storage::OffsetRange pages = offsets_in_pages_of(batch, damage.batches(id, route));
  // The last page also hides the batches that are appended later, which a third replica may never get.
  const bool has_third_copy =
      cluster_.controller.partition(route).replicas.size() > 2 && pages.end < replica.high_watermark().offset;
  const storage::OffsetRange at_risk = has_third_copy ? own : pages;
  if (world_.chance(0.2) && !ranges_overlap(at_risk, spared)) {
    damage.make_unreadable(batch);
    return at_risk;
  }
  using enum BatchField;
  const BatchField field = std::array{kBaseOffset, kLength, kLeaderEpoch, kMagic, kRecords, kRecords}[world_.below(6)];
  const bool compacted = is_compacted(cluster_, route);
  // Nothing can reveal a base offset that moves within a gap of compaction.
  const uint64_t lowest = field == kBaseOffset && compacted ? 16 : 0;
  const uint64_t bit = lowest + world_.below(world_.chance(0.4) ? 8 : batch.bits_in(field) - lowest);
  // Only the epoch file reveals an epoch that stays in order, and a power loss can take it (docs/design/verifier.md).
  const bool may_stay_hidden = field == kLeaderEpoch && damage.may_hide_epoch(batch, bit, compacted);
  damage.flip_bit(batch, field, may_stay_hidden ? 16 + bit : bit);
  return own;
}

// The other brokers may stop at the same moment, so that the old copies are those of the last known leader.
void FaultSchedule::swap_disk(int32_t id, const SimDisk::FilePtr& contents) {
  if (may_lose_files() && world_.chance(0.6)) {
    for (int32_t other : kBrokerIds) take_down(other, CrashKind::kPowerLoss);
  }
  lose_files(id, CrashKind::kPowerLoss);
  cluster_.report.note(fmt::format("broker {} gets an old disk", id));
  cluster_.machine(id).disk.restore(contents);
}

void FaultSchedule::unmount(int32_t id) {
  if (!may_lose_files()) return;
  world_.count(Fault::kUnmountedDisk);
  lose_files(id, CrashKind::kProcessKill);
  cluster_.report.note(fmt::format("the disk of broker {} is not mounted", id));
  SimDisk& disk = cluster_.machine(id).disk;
  after(world_.between(kSecond, 7 * kSecond),
        [this, id, contents = disk.back_up()] { remount(id, contents, world_.now_ns() + 10 * kSecond); });
  disk.wipe();
}

// The disk may return in the middle of the refill.
void FaultSchedule::remount(int32_t id, const SimDisk::FilePtr& contents, uint64_t deadline_ns) {
  const bool interrupts_refill = refilling_ && damaged_broker_ == id && !brokers_[id].disk_is_bad;
  if (may_lose_files() || (interrupts_refill && world_.chance(0.1))) return swap_disk(id, contents);
  if (world_.now_ns() < deadline_ns) after(200 * kMilli, [=, this] { remount(id, contents, deadline_ns); });
}

void FaultSchedule::take_backup(int32_t id) {
  take_down(id, CrashKind::kProcessKill);
  backup_ = cluster_.machine(id).disk.back_up();
  backed_up_broker_ = id;
  after(world_.between(4 * kSecond, 8 * kSecond), [this] { waiting_.push_back(&FaultSchedule::restore_backup); });
}

void FaultSchedule::restore_backup(int32_t /*id*/) {
  // A process that could not write to its disk has not recorded its generation there.
  if (brokers_[backed_up_broker_].may_give_up) return;
  world_.count(Fault::kRestoredDisk);
  swap_disk(backed_up_broker_, backup_);
}

void FaultSchedule::remove_segments(int32_t id) {
  if (!may_lose_files()) return;
  std::map<Route, int64_t> committed;
  for (const Route& route : cluster_.partitions()) {
    const broker::Partition* replica = cluster_.replica(id, route);
    if (replica != nullptr) committed[route] = replica->high_watermark().offset;
  }
  lose_files(id, CrashKind::kProcessKill);
  for (const auto& [route, end] : committed) {
    std::vector<int64_t> segments = cluster_.segments(id, route);
    std::erase_if(segments, [&](int64_t base_offset) { return base_offset > end; });
    if (segments.size() < 2 || world_.chance(0.3)) continue;
    const int64_t base_offset = segments[world_.below(segments.size() - 1)];
    cluster_.remove_segment(id, route, base_offset, world_.chance(0.5));
  }
}

// The leader of the compacted topic removes tombstones meanwhile.
void FaultSchedule::stay_away(int32_t id) {
  if (refilling_) return;
  world_.count(Fault::kLongAbsence);
  const uint64_t duration_ns = world_.between(5 * kSecond, 9 * kSecond);
  BrokerProcess& process = cluster_.machine(id).process;
  if (process.running() && world_.chance(0.3)) {
    cluster_.report.note(fmt::format("broker {} pauses for {} ms", id, duration_ns / kMilli));
    process.pause(duration_ns);
    return after(duration_ns, [] {});
  }
  take_down(id, CrashKind::kProcessKill);
  brokers_[id].restart_ns = world_.now_ns() + duration_ns;
}

void FaultSchedule::move_logs(int32_t) {
  for (int32_t id : kBrokerIds) {
    if (!cluster_.machine(id).has_two_directories) continue;
    for (const Route& route : cluster_.partitions()) {
      if (!world_.chance(0.3)) continue;
      const char* directory = world_.chance(0.5) ? "/data" : "/more";
      cluster_.report.note(fmt::format("broker {} moves {}-{} to {}", id, route.topic, route.partition, directory));
      caller_.send(id, move_log_request(route, directory), [this](const TransactionResponse& response) {
        if (response.error == proto::ErrorCode::kNone) world_.count(Fault::kLogMove);
      });
    }
  }
}

// ---------------------------------------------------------------- the controller

void FaultSchedule::fail_controller(int32_t) {
  if (!cluster_.quorum.available()) return;
  using enum ControllerQuorum::Outage;
  // Only an uncommitted tail makes the brokers' copies diverge, and other faults cause kNoLeader too.
  constexpr std::array kKinds{kUncommittedTail, kUncommittedTail, kUncommittedTail, kOpenTransaction, kNoLeader};
  cluster_.quorum.begin_outage(kKinds[world_.below(kKinds.size())]);
  after(draw_duration(), [this] { cluster_.quorum.end_outage(); });
}

void FaultSchedule::change_metadata(int32_t) {
  if (!cluster_.quorum.available()) return;
  if (!refilling_ && world_.chance(0.6)) workload_.recreate_scratch_topic();
  if (world_.chance(0.6)) cluster_.quorum.take_snapshot();
}

void FaultSchedule::change_configs(int32_t id) {
  if (!cluster_.quorum.available()) return;
  ModelController& controller = cluster_.controller;
  std::string side = world_.chance(0.5) ? "leader" : "follower";
  cluster_.report.note(fmt::format("broker {} gets a {} throttle, and flush.messages changes", id, side));
  controller.configure(ConfigOwner::kBroker, std::to_string(id), {{side + ".replication.throttled.rate", "100000"}});
  for (const auto& [name, topic] : controller.image().topics) {
    Configs configs{{side + ".replication.throttled.replicas", "*"}};
    if (!topic.always_synced()) configs["flush.messages"] = world_.chance(0.6) ? "1" : "1000000";
    controller.configure(ConfigOwner::kTopic, name, configs);
  }
}

void FaultSchedule::change_stall_limit(int32_t /*id*/) {
  if (cluster_.quorum.available())
    set_stall_limit(cluster_, world_.chance(0.2) ? 0 : world_.between(100, 400) * kMilli);
}

void FaultSchedule::move_leaders(int32_t id) {
  if (!cluster_.quorum.available()) return;
  for (const Route& route : cluster_.partitions()) {
    if (world_.chance(0.5)) cluster_.controller.elect(route, {.preferred = id});
  }
  if (world_.chance(0.5)) after(world_.latency(10 * kMilli, kSecond), [this] { move_leaders(cluster_.any_broker()); });
}

void FaultSchedule::reassign(int32_t) {
  if (refilling_ || !cluster_.quorum.available()) return;
  for (const Route& route : cluster_.partitions()) {
    if (!world_.chance(0.4)) continue;
    if (cluster_.controller.partition(route).reassigning()) {
      cluster_.controller.cancel_reassignment(route);
    } else {
      cluster_.controller.reassign(route, draw_replicas(world_));
    }
  }
  if (world_.chance(0.5)) after(world_.latency(30 * kMilli, kSecond), [this] { reassign(0); });
}

// ---------------------------------------------------------------- tiered storage

void FaultSchedule::aim_at_store_request(int32_t) { aims_.insert(kTierSteps[world_.below(kTierSteps.size())]); }

void FaultSchedule::aim_at_rebuild(int32_t id) {
  aims_.insert(world_.chance(0.3) ? Fault::kAtRebuildStart : Fault::kAtRebuildEnd);
  may_lose_files() && world_.chance(0.3) ? wipe(id) : reassign(id);
}

// The time after a response is that in which the broker records the step, or replaces its log.
void FaultSchedule::on_store_step(Fault step, int32_t id, const storage::RemotePartition& partition) {
  if (world_.chance(0.5) || aims_.erase(step) == 0) return;
  const uint64_t delay_ns = world_.below(kMilli << world_.below(6));
  cluster_.end_run_by(world_.now_ns() + delay_ns);
  after(delay_ns, [this, step, id, route = Route{partition.topic, partition.index}] {
    if (interrupt(id, route)) return world_.count(step);
    aims_.insert(step);
  });
}

bool FaultSchedule::interrupt(int32_t id, const Route& route) {
  ModelController& controller = cluster_.controller;
  const uint64_t choice = world_.below(10);
  if (may_lose_files() && world_.chance(0.4)) {
    world_.count(Fault::kAimedWipe);
    wipe(id);
  } else if (choice < 4) {
    if (refilling_ && id != damaged_broker_) return false;
    world_.count(Fault::kAimedCrash);
    take_down(id, choice == 0 ? CrashKind::kProcessKill : CrashKind::kPowerLoss);
  } else if (choice < 9) {
    if (!cluster_.quorum.available() || !controller.image().topics.contains(route.topic)) return false;
    const int32_t leader = controller.partition(route).leader;
    controller.elect(route, {.preferred = cluster_.any_broker()});
    if (controller.partition(route).leader == leader) return false;
    world_.count(Fault::kAimedElection);
  } else {
    // The broker is deposed without knowing it, and still reaches the store and its peers.
    world_.count(Fault::kAimedIsolation);
    cluster_.report.note(fmt::format("broker {} cannot reach the controller", id));
    cluster_.network.block(id, kControllerMachine);
    after(kSessionNs + draw_duration(), [this, id] { cluster_.network.unblock(id, kControllerMachine); });
  }
  return true;
}

}  // namespace pelton::sim
