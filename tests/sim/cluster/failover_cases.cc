// The directed cases of fast failover: right, wrong, late and mutual reports, and each reason for withholding one.
// The cases at the end have transaction markers that outlive their connection, coordinator or leader.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/control/cluster/membership_status.h"
#include "broker/replica/partition/partition.h"
#include "tests/sim/cluster/directed_cases.h"

namespace pelton::sim {
namespace {

using broker::WithholdReason;

const broker::FailoverStatus& failover_of(Script& s, int32_t id) {
  return s.machine(id).process.shard(0).services->catalog_shard->membership.failover;
}

uint64_t reports(Script& s) { return s.world.tally()[Fault::kPeerReport]; }

void await_watches(Script& s) {
  s.await_healthy();
  s.run_for(300 * kMilli);
  s.await("all brokers to watch each other", [&] {
    return std::ranges::all_of(kBrokerIds, [&](int32_t id) { return failover_of(s, id).watched_peers == 2; });
  });
}

void create_watched(Script& s, Configs configs = {}) {
  s.create(std::move(configs));
  s.commit("a");
  await_watches(s);
}

void await_withheld(Script& s, int32_t id, WithholdReason reason, uint64_t count = 1) {
  const auto index = std::to_underlying(reason);
  s.await(fmt::format("broker {} to withhold a report as {}", id, broker::FailoverStatus::kReasons[index]),
          [&] { return failover_of(s, id).withheld[index] == count; });
}

void require_reports(Script& s, uint64_t count) {
  s.run_for(kSessionNs);
  s.require(reports(s) == count, fmt::format("there are {} reports, but there are {}", count, reports(s)));
}

// Broker 2 is refused by broker 1, whose own connections to it end. Broker 1 is not refused, and so reports nothing.
void fake_death_of_broker_1(Script& s) {
  s.network.reject(2, 1);
  // The block would hold back the refusal too. Each step of the probe can meet a shard's random stall of up to 30 ms.
  s.run_for(200 * kMilli);
  s.network.reject(1, 2);
  s.network.stop_rejecting(1, 2);
  s.network.block(1, 2);
}

void end_faked_death(Script& s) {
  s.network.stop_rejecting(2, 1);
  s.network.unblock(1, 2);
}

void restarted_proxy_causes_no_report(Script& s) {
  create_watched(s);
  for (const uint64_t outage_ns : {300 * kMilli, kSessionNs * 3 / 4}) {
    for (const int32_t id : {2, 3}) s.network.reject(id, 1);
    s.run_for(outage_ns);
    for (const int32_t id : {2, 3}) s.network.stop_rejecting(id, 1);
    await_watches(s);
  }
  await_withheld(s, 2, WithholdReason::kStillConnected);
  require_reports(s, 0);
  s.crash(1, CrashKind::kProcessKill);
  s.await("the fencing", [&] { return !s.controller.is_active(1); });
  s.require(s.controller.expired_sessions() == 0, "the real crash is reported");
}

// Returns the open connections from other brokers to this one.
std::vector<SimNetwork::ConnectionPtr> peer_connections_to(Script& s, int32_t id) {
  std::map<uint64_t, SimNetwork::ConnectionPtr> found;
  for (int i = 0; i < 2'000; ++i) {
    const SimNetwork::ConnectionPtr connection = s.network.any_dialed();
    if (connection->address(Side::kServer).port == broker_port(id)) found[connection->id()] = connection;
  }
  std::vector<SimNetwork::ConnectionPtr> connections;
  connections.reserve(found.size());
  for (const auto& [key, connection] : found) connections.push_back(connection);
  return connections;
}

// Broker 1 follows no partition, so only its watches use its connections.
void quiet_peer_causes_no_report(Script& s) {
  create_watched(s);
  for (uint64_t count = 1; count <= 3; ++count) {
    s.run_for(s.world.between(15 * kSecond, 25 * kSecond));
    s.network.reject(2, 1);
    await_withheld(s, 2, WithholdReason::kStillConnected, count);
    s.network.stop_rejecting(2, 1);
    await_watches(s);
  }
  require_reports(s, 0);
}

// Brokers 2 and 3 each keep a connection of broker 1 that a middlebox has reset. They age out just after the crash.
void half_open_connection_ages_out(Script& s) {
  create_watched(s);
  const uint64_t began_ns = s.world.now_ns();
  // The new connection of a watch carries requests now, and then none for 10 s.
  for (const int32_t id : {2, 3}) {
    s.network.reject(1, id);
    s.network.stop_rejecting(1, id);
  }
  await_watches(s);
  for (const int32_t id : {2, 3}) {
    for (const SimNetwork::ConnectionPtr& connection : peer_connections_to(s, id)) {
      connection->cut();
      connection->reset(Side::kClient);
    }
  }
  s.run_for(began_ns + (14'750 * kMilli) - s.world.now_ns());
  s.crash(1, CrashKind::kProcessKill);
  s.run_for(200 * kMilli);
  s.require(reports(s) == 0, "the connections still count");
  s.await("the fencing", [&] { return !s.controller.is_active(1); });
  s.require(s.controller.expired_sessions() == 0, "the crash is reported");
}

// Broker 1 dies as a leader, and again under its next epoch as a follower.
void killed_broker_is_reported(Script& s) {
  s.controller.create_topic("unreplicated", {{1}}, {{"unclean.leader.election.enable", "true"}});
  create_watched(s);
  for (const char* letter : {"b", "c"}) {
    s.crash(1, CrashKind::kProcessKill);
    s.await_isr({2, 3});
    s.commit(letter);
    s.start(1);
    await_watches(s);
  }
  s.require(s.controller.expired_sessions() == 0, "no session has expired");
  s.require_log("abc");
}

void no_report_without_evidence(Script& s) {
  create_watched(s);
  // The connections end, but the peer accepts new ones.
  s.network.reject(2, 1);
  s.network.stop_rejecting(2, 1);
  await_watches(s);
  // The peer is silent until the connection times out, and only then refuses.
  s.cut(2, {1});
  s.await("a timeout", [&] { return failover_of(s, 2).watched_peers == 1; });
  s.network.reject(2, 1);
  s.mend(2, {1});
  require_reports(s, 0);
  s.network.stop_rejecting(2, 1);
  await_watches(s);
  s.shut_down(1);
  // No connection to the new epoch is ever established.
  s.network.reject(2, 1);
  s.start(1);
  s.await("broker 1", [&] { return s.controller.is_active(1); });
  require_reports(s, 0);
}

void wrong_report(Script& s) {
  create_watched(s);
  fake_death_of_broker_1(s);
  s.await_leader(2);
  s.commit("b");
  end_faked_death(s);
  await_watches(s);
  s.network.reject(2, 1);
  await_withheld(s, 2, WithholdReason::kAlreadyReported);
  require_reports(s, 1);
  s.require(failover_of(s, 2).accepted_reports == 1, "the report is counted");
  s.network.stop_rejecting(2, 1);
  await_watches(s);
  s.run_for(180 * kSecond);
  fake_death_of_broker_1(s);
  s.await("another report", [&] { return reports(s) == 2; });
  end_faked_death(s);
  s.require_log("ab");
}

void late_report_of_old_epoch(Script& s) {
  create_watched(s);
  s.quorum.report_delay_ns = 10 * kSecond;
  s.crash(1, CrashKind::kProcessKill);
  s.await_leader(2);
  s.commit("b");
  s.start(1);
  s.await_healthy();
  s.require(reports(s) == 0, "the reports are still delayed");
  const int32_t epoch = s.state().partition_epoch;
  s.run_for(s.quorum.report_delay_ns);
  require_reports(s, 2);
  s.require(failover_of(s, 2).failed_reports == 1, "the report is counted as failed");
  s.require(s.state().partition_epoch == epoch, "the new process stays in the ISR");
  s.require_log("ab");
}

void late_report_of_last_replica(Script& s) {
  create_watched(s, {{"min.insync.replicas", "1"}});
  s.quorum.report_delay_ns = 8 * kSecond;
  fake_death_of_broker_1(s);
  s.cut(3, {1});
  s.append(1, "b");
  s.await_isr({1});
  s.commit("c");
  s.require(reports(s) == 0, "the report is still delayed");
  const int32_t epoch = s.state().leader_epoch;
  s.await("the fencing", [&] { return s.state().leader_epoch > epoch; });
  s.await_leader(1);
  end_faked_death(s);
  s.mend(3, {1});
  s.require_log("abc");
}

// Brokers 1 and 2 form the ISR and reject each other. Broker 3 is active, but lacks a committed record.
void reject_mutually(Script& s, Configs configs) {
  create_watched(s, std::move(configs));
  s.machine(3).disk.faults.syncs_hang_until_ns = s.world.now_ns() + 8 * kSecond;
  s.append(1, "b");
  s.await_isr({1, 2});
  s.commit("c");
  s.quorum.report_delay_ns = 300 * kMilli;
  s.network.reject(1, 2);
  s.network.reject(2, 1);
  s.run_for(kSecond);
  s.network.stop_rejecting(1, 2);
  s.network.stop_rejecting(2, 1);
  s.require_log("abc");
  s.require(s.world.tally()[Fault::kUncleanElection] == 0, "all elections are clean");
}

void mutual_reports(Script& s) {
  reject_mutually(s, {});
  require_reports(s, 2);
}

void no_report_with_unclean_elections(Script& s) {
  const Configs unclean{{"unclean.leader.election.enable", "true"}};
  reject_mutually(s, unclean);
  await_withheld(s, 2, WithholdReason::kUncleanElection);
  s.controller.delete_topic(s.route.topic);
  s.controller.configure(ConfigOwner::kBroker, "", unclean);
  s.route.topic = "default";
  create_watched(s);
  fake_death_of_broker_1(s);
  await_withheld(s, 2, WithholdReason::kUncleanElection, 2);
  require_reports(s, 0);
}

void no_report_with_unclean_controller(Script& s) {
  s.controller.unclean_in_file = true;
  reject_mutually(s, {});
  await_withheld(s, 2, WithholdReason::kUncleanElection);
  require_reports(s, 0);
}

void no_report_with_hidden_setting(Script& s) {
  s.quorum.denies_describe_configs = true;
  no_report_with_unclean_controller(s);
}

void report_waits_for_new_controller(Script& s) {
  create_watched(s);
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  s.crash(1, CrashKind::kProcessKill);
  s.run_for(100 * kMilli);
  s.quorum.end_outage();
  s.await_isr({2, 3});
  s.require(s.controller.expired_sessions() == 0, "no session has expired");
}

// One batch fences and unfences the broker. /caught-up relies on fenced_end to check the replicas again.
void brief_fencing_is_noticed(Script& s) {
  create_watched(s);
  const broker::MembershipStatus& status = s.machine(3).process.shard(0).services->catalog_shard->membership;
  const int64_t before = status.applied_end;
  s.cut(3, {1});
  s.append(1, "b");
  s.await_isr({1, 2});
  s.mend(3, {1});
  s.await_healthy();
  s.require(status.fenced_end <= before, "lag does not count as a fencing");
  for (bool fence : {true, false}) {
    const proto::BrokerHeartbeatRequest request{.broker_id = proto::BrokerId(3),
                                                .broker_epoch = status.broker_epoch,
                                                .current_metadata_offset = status.applied_end - 1,
                                                .want_fence = fence};
    s.require(s.controller.handle(request).is_fenced == fence, "the controller follows the heartbeat");
  }
  s.await("the broker to notice its fencing", [&] { return status.fenced_end > before; });
  s.require(!status.fenced, "no catalog shows the fencing");
}

void controllers_are_watched(Script& s) {
  create_watched(s);
  const auto& voters = s.machine(3).process.shard(0).services->catalog_shard->membership.voters;
  const auto await_up = [&](int64_t wanted) {
    s.await(fmt::format("{} controllers to be up", wanted),
            [&] { return std::ranges::count_if(voters, [](const auto& each) { return each.second.up; }) == wanted; });
  };
  await_up(3);
  s.quorum.standby_silence_ms = 10'001;
  await_up(1);
  s.quorum.begin_outage(ControllerQuorum::Outage::kNoLeader);
  s.await("the outdated state to go", [&] { return voters.empty(); });
  s.quorum.standby_silence_ms = 10'000;
  s.quorum.end_outage();
  await_up(3);
  s.quorum.denies_describe_quorum = true;
  s.await("the denial", [&] { return voters.empty(); });
  s.quorum.denies_describe_quorum = false;
  s.run_for(50 * kSecond);
  s.require(voters.empty(), "a denied request is not repeated soon");
  await_up(3);
}

void no_report_of_last_replica(Script& s) {
  s.controller.create_topic("pair", {{1, 3}});
  create_watched(s);
  s.shut_down(3);
  s.run_for(kSecond);
  fake_death_of_broker_1(s);
  await_withheld(s, 2, WithholdReason::kLastInSync);
  require_reports(s, 0);
}

void no_report_of_several_peers(Script& s) {
  create_watched(s);
  for (int32_t id : {1, 3}) s.network.reject(2, id);
  await_withheld(s, 2, WithholdReason::kSeveralPeers, 2);
  for (int32_t id : {1, 3}) s.network.stop_rejecting(2, id);
  await_watches(s);
  s.cut(2, {3});
  s.network.reject(2, 1);
  await_withheld(s, 2, WithholdReason::kSeveralPeers, 3);
  s.mend(2, {3});
  require_reports(s, 0);
}

void no_report_with_old_evidence(Script& s) {
  create_watched(s);
  s.cut(2, {kControllerMachine});
  fake_death_of_broker_1(s);
  await_withheld(s, 2, WithholdReason::kNoController);
  s.mend(2, {kControllerMachine});
  require_reports(s, 0);
}

void no_report_while_fenced(Script& s) {
  create_watched(s);
  s.controller.held_fenced = 2;
  s.run_for(kSecond);
  s.network.reject(2, 1);
  await_withheld(s, 2, WithholdReason::kFenced);
  require_reports(s, 0);
}

void no_report_after_listener_change(Script& s) {
  create_watched(s);
  s.controller.configure(ConfigOwner::kBroker, "1",
                         {{"listeners", fmt::format("PLAINTEXT://127.0.0.1:{}", broker_port(1))}});
  s.run_for(300 * kMilli);
  s.network.reject(2, 1);
  await_withheld(s, 2, WithholdReason::kListenerChanged);
  require_reports(s, 0);
}

// A producer of transaction version 1. Broker 2 is its coordinator, and broker 1 leads its partition and its group.
class Version1Producer {
 public:
  explicit Version1Producer(Script& s) : s_(s) {
    s.caller.create_internal_topics();
    s.controller.elect(coordinator(), {.preferred = 2});
    s.controller.elect(group(), {.preferred = 1});
    s.await_healthy();
    const TransactionResponse started =
        s.caller.call_leader(coordinator(), init_producer_request(identity_.id, 60'000));
    identity_.producer_id = started.producer_id;
    identity_.epoch = started.epoch;
  }

  [[nodiscard]] Route coordinator() const { return transaction_route(identity_.id); }
  [[nodiscard]] Route group() const { return group_route(identity_.id); }

  void write(const char* letter) {
    s_.caller.call_leader(coordinator(), add_partition_request(identity_, s_.route.topic, 0));
    const std::vector<uint8_t> batch = s_.batch(letter, {.producer_id = identity_.producer_id,
                                                         .producer_epoch = identity_.epoch,
                                                         .base_sequence = sequence_++,
                                                         .transactional = true});
    s_.caller.call_leader(s_.route, produce_request(identity_, s_.route.topic, 0, batch));
  }
  void commit_offset(int64_t offset) {
    s_.caller.call_leader(coordinator(), add_offsets_request(identity_));
    s_.caller.call_leader(group(), commit_offset_request(identity_, s_.route.topic, offset));
  }
  int64_t stable_offset() {
    return s_.caller.call_leader(group(), stable_offset_request(identity_.id, s_.route.topic)).offset;
  }
  void end(bool commit) { s_.caller.call_leader(coordinator(), end_transaction_request(identity_, commit)); }
  // Commits while the bytes to one side of broker 1's connections are held, and then resets those for the senders.
  std::vector<SimNetwork::ConnectionPtr> commit_and_reset(Side held) {
    std::vector<SimNetwork::ConnectionPtr> connections = peer_connections_to(s_, 1);
    for (const auto& connection : connections) connection->set_blocked(held, true);
    end(true);
    s_.run_for(500 * kMilli);
    for (const auto& connection : connections) connection->reset(Side::kClient);
    return connections;
  }

 private:
  Script& s_;
  TransactionIdentity identity_{.id = "version-1"};
  int32_t sequence_ = 0;
};

// The commit markers of "b" arrive after their repetition, a further transaction and `meanwhile`, inside a transaction
// that is aborted.
void deliver_late_markers(Script& s, void (*meanwhile)(Script&, const Version1Producer&)) {
  s.create();
  Version1Producer producer(s);
  producer.commit_offset(1);
  producer.end(true);
  // This transaction leaves the connection in use, so that no probe precedes the next markers.
  producer.write("a");
  producer.end(true);
  producer.write("b");
  producer.commit_offset(2);
  const std::vector<SimNetwork::ConnectionPtr> connections = producer.commit_and_reset(Side::kServer);
  producer.write("c");
  producer.end(true);
  producer.write("d");
  meanwhile(s, producer);
  s.await_healthy();
  producer.commit_offset(3);
  for (const auto& connection : connections) connection->set_blocked(Side::kServer, false);
  s.run_for(kSecond);
  producer.end(false);
  s.await("the abort marker", [&] { return s.stored(1).ends_with('-'); });
  s.require_log("a+b+c+d-");
  s.require(producer.stable_offset() == 2, "the aborted offset is not committed");
}

void late_marker_ends_nothing(Script& s) {
  deliver_late_markers(s, [](Script&, const Version1Producer&) {});
}

void late_marker_of_earlier_leader_epoch(Script& s) {
  deliver_late_markers(s, [](Script& script, const Version1Producer& producer) {
    for (const int32_t id : {3, 1}) {
      script.await_healthy();
      script.controller.elect(producer.group(), {.preferred = id});
      script.move_leader(id);
    }
  });
}

// The new coordinator is the partitions' leader, and has sent them no marker that would fence the late one.
void late_marker_of_earlier_coordinator(Script& s) {
  deliver_late_markers(s, [](Script& script, const Version1Producer& producer) {
    script.await_healthy();
    script.controller.elect(producer.coordinator(), {.preferred = 1});
  });
}

// The partition has one replica, so it commits the marker whose response is lost.
void repeated_marker_is_written_once(Script& s) {
  s.controller.create_topic(s.route.topic, {{1}});
  Version1Producer producer(s);
  producer.write("a");
  producer.end(true);
  producer.write("b");
  producer.commit_and_reset(Side::kClient);
  s.require(s.replica(1, s.route)->high_watermark().offset == 4, "the first marker is committed");
  producer.write("c");
  s.require(s.stored(1) == "a+b+c", fmt::format("the repetition is not written, but the log is '{}'", s.stored(1)));
}

constexpr DirectedCase kFailoverCases[] = {
    {"killed_broker_is_reported", killed_broker_is_reported, true},
    {"no_report_without_evidence", no_report_without_evidence, true},
    {"wrong_report", wrong_report, true},
    {"restarted_proxy_causes_no_report", restarted_proxy_causes_no_report, true},
    {"quiet_peer_causes_no_report", quiet_peer_causes_no_report, true},
    {"half_open_connection_ages_out", half_open_connection_ages_out, true},
    {"late_report_of_old_epoch", late_report_of_old_epoch, true},
    {"late_report_of_last_replica", late_report_of_last_replica, true},
    {"mutual_reports", mutual_reports, true},
    {"no_report_with_unclean_elections", no_report_with_unclean_elections, true},
    {"no_report_with_unclean_controller", no_report_with_unclean_controller, true},
    {"no_report_with_hidden_setting", no_report_with_hidden_setting, true},
    {"report_waits_for_new_controller", report_waits_for_new_controller, true},
    {"brief_fencing_is_noticed", brief_fencing_is_noticed, true},
    {"controllers_are_watched", controllers_are_watched, true},
    {"no_report_of_last_replica", no_report_of_last_replica, true},
    {"no_report_of_several_peers", no_report_of_several_peers, true},
    {"no_report_with_old_evidence", no_report_with_old_evidence, true},
    {"no_report_while_fenced", no_report_while_fenced, true},
    {"no_report_after_listener_change", no_report_after_listener_change, true},
    {"late_marker_ends_nothing", late_marker_ends_nothing},
    {"late_marker_of_earlier_leader_epoch", late_marker_of_earlier_leader_epoch},
    {"late_marker_of_earlier_coordinator", late_marker_of_earlier_coordinator},
    {"repeated_marker_is_written_once", repeated_marker_is_written_once},
};

}  // namespace

std::span<const DirectedCase> failover_cases() { return kFailoverCases; }

}  // namespace pelton::sim
