#include "tests/sim/cluster/directed_cases.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "storage/log/core/active_producers.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/cluster/scripted_transactions.h"

namespace pelton::sim {

using proto::ApiKey;
using proto::ErrorCode;

namespace {

void begin_without_broker_3(Script& s) {
  s.create();
  s.cut(3, {1});
  s.append(1, "a");
  s.await_isr({1, 2});
}

// Lets broker 3 catch up, and returns when the leader has proposed it. That request is delayed.
void propose_broker_3(Script& s, uint64_t delay_ns, bool delays_repetitions) {
  const auto pending = std::make_shared<bool>(false);
  s.quorum.interfere = [=](ApiKey api) -> ControllerQuorum::Interference {
    if (api != ApiKey::kAlterPartition || (std::exchange(*pending, true) && !delays_repetitions)) return {};
    return {.request_delay_ns = delay_ns};
  };
  s.mend(3, {1});
  s.await("the proposal", [&] { return *pending; });
}

void require_no_admission(Script& s, uint64_t duration_ns) {
  for (uint64_t waited_ns = 0; waited_ns < duration_ns; waited_ns += 10 * kMilli) {
    s.run_for(10 * kMilli);
    s.require(!has(s.state().isr, 3), "a replica that lacks a committed record stays out of the ISR");
  }
}

void isolated_leader(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {kControllerMachine});
  s.commit("b");
  s.await_leader(2);
  s.commit("c");
  s.append(1, "x");
  // The old leader now wants to shrink its ISR, which must have no effect without the controller.
  s.require(s.caller.call(1, append_request(s.route, s.batch("y"), -1)).error != ErrorCode::kNone,
            "the deposed leader acknowledges nothing");
  s.run_for(kReplicaLagNs);
  s.require(s.read(1) == "ab", "the deposed leader serves exactly its committed records");
  s.mend(1, {kControllerMachine});
  s.require_log("abc");
}

void lost_alter_partition_response(Script& s) {
  begin_without_broker_3(s);
  s.commit("b");
  // Metadata is delayed too, so the leader sees only that its repeated request is rejected.
  bool lost = false;
  s.quorum.interfere = [&](ApiKey api) -> ControllerQuorum::Interference {
    if (api == ApiKey::kFetch) return {.response_delay_ns = 3 * kSecond};
    return {.loses_response = api == ApiKey::kAlterPartition && !std::exchange(lost, true)};
  };
  s.run_for(kSecond);
  s.mend(3, {1});
  s.await_isr({1, 2, 3});
  s.cut(3, {1});
  s.append(1, "c");
  s.run_for(kSecond);
  s.require(lost && s.read(1) == "ab", "the high watermark waits for a replica that may have been admitted");
  s.quorum.interfere = nullptr;
  s.mend(3, {1});
  s.require_log("abc");
}

void wiped_while_admission_is_pending(Script& s) {
  constexpr uint64_t kDelayNs = 6 * kSecond;
  begin_without_broker_3(s);
  s.commit("b");
  propose_broker_3(s, kDelayNs, /*delays_repetitions=*/true);
  s.cut(3, {1});
  s.crash(3, CrashKind::kPowerLoss);
  s.machine(3).disk.wipe();
  s.start(3);
  s.await("the empty broker", [&] { return s.machine(3).process.ready(); });
  s.quorum.interfere = nullptr;
  require_no_admission(s, kDelayNs);
  s.commit("c");
  s.mend(3, {1});
  s.require_log("abc");
}

// The controller rejects the repetition of a proposal while the follower is fenced, and gets the first attempt later.
void late_admission_after_a_rejection(Script& s) {
  constexpr uint64_t kDelayNs = 8 * kSecond;
  begin_without_broker_3(s);
  propose_broker_3(s, kDelayNs, /*delays_repetitions=*/false);
  s.cut(3, {1, kControllerMachine});
  s.append(1, "b");
  s.await("the commit", [&] { return s.replica(1, s.route)->high_watermark().offset == 2; });
  s.mend(3, {kControllerMachine});
  require_no_admission(s, kDelayNs);
  s.quorum.interfere = nullptr;
  s.mend(3, {1});
  s.require_log("ab");
}

// The logs of brokers 1 and 2 get interleaved epochs, so finding their common prefix takes several rounds (KIP-279).
void alternating_leaders(Script& s) {
  s.create();
  s.commit("a");
  s.cut(1, {2, 3});
  s.cut(2, {3});
  int32_t leader = 1;
  for (const char* tail : {"bb", "c", "d", "eee", "", "f", "g", "", ""}) {
    if (*tail != 0) s.append(leader, tail);
    leader = 3 - leader;
    s.move_leader(leader);
  }
  s.mend(1, {2, 3});
  s.mend(2, {3});
  s.require_log("aceeef");

  // A follower that restarts must keep the records above its own high watermark (KIP-101).
  s.commit("h");
  s.cut(1, {2, 3});
  s.crash(1, CrashKind::kPowerLoss);
  s.start(1);
  s.require(s.stored(1) == "aceeefh", "the restarted follower has every acknowledged record");
  s.mend(1, {2, 3});
  s.require_log("aceeefh");
}

// An operator elects a stale replica, so the others have to truncate below their high watermarks.
void unclean_election(Script& s) {
  s.create();
  s.commit("a");
  s.shut_down(3);
  s.commit("bcd");
  s.shut_down(2);
  s.shut_down(1);
  s.start(3);
  s.await("broker 3", [&] { return s.controller.is_active(3); });
  s.controller.elect(s.route, {.any_replica = true});
  s.await_leader(3);
  s.append(3, "x");
  s.start(1);
  s.start(2);
  s.require_log("ax");
  const auto is_kept = [&](const std::string& name) {
    const std::string kept = s.machine(1).disk.contents_of(s.log_directory(1, s.route) + "/" + name);
    return name.contains(".committed-") && proto::BatchIterator(as_bytes(kept)).next().value().count() == 3;
  };
  s.require(std::ranges::any_of(s.machine(1).disk.names_in(s.log_directory(1, s.route)), is_kept),
            "the truncated records are kept");
}

// This is the scenario of KIP-966.
void last_replica_loses_page_cache(Script& s) {
  s.create({{"flush.messages", std::to_string(INT64_MAX)}});
  s.commit("a");
  s.shut_down(3);
  s.commit("b");
  s.shut_down(2);
  s.run_for(kSecond);
  s.require(s.caller.call(1, append_request(s.route, s.batch("x"), -1)).error == ErrorCode::kNotEnoughReplicas,
            "acks=all is rejected below the minimum ISR");
  s.append(1, "y");
  s.require(s.read(1) == "ab", "the high watermark stands still below the minimum ISR");
  s.machine(1).disk.faults.loses_page_cache = true;
  s.crash(1, CrashKind::kPowerLoss);
  s.start(1);
  s.start(3);
  s.await("brokers 1 and 3", [&] { return s.machine(1).process.ready() && s.machine(3).process.ready(); });
  s.require(s.state().leader == -1, "the crashed broker does not claim a clean shutdown");
  s.start(2);
  s.await_leader(2);
  s.require_log("ab");
}

// The log has never been synced, and the move cannot finish without the controller.
void power_loss_while_a_new_log_moves(Script& s) {
  s.create();
  s.await_healthy();
  s.run_for(kSecond);
  for (const int32_t id : kBrokerIds) {
    s.cut(id, {kControllerMachine});
    if (!s.machine(id).has_two_directories) continue;
    const char* target = s.machine(id).disk.names_in("/data/topic-0").empty() ? "/data" : "/more";
    s.require(s.caller.call(id, move_log_request(s.route, target)).error == ErrorCode::kNone, "the move starts");
  }
  s.run_for(kSecond);
  for (const int32_t id : kBrokerIds) {
    s.machine(id).disk.faults.loses_page_cache = true;
    s.crash(id, CrashKind::kPowerLoss);
    const SimDisk& disk = s.machine(id).disk;
    const bool has_log = !disk.names_in("/data/topic-0").empty() || !disk.names_in("/more/topic-0").empty();
    s.require(has_log || !s.machine(id).has_two_directories, "the source of a move survives");
    s.mend(id, {kControllerMachine});
    s.start(id);
  }
  s.await_healthy();
  s.commit("a");
  s.require_log("a");
}

void idempotent_retries(Script& s) {
  auto numbered = [&](const char* letter, int32_t sequence, int16_t acks = -1) {
    return append_request(s.route, s.batch(letter, {.producer_id = 7, .producer_epoch = 0, .base_sequence = sequence}),
                          acks);
  };
  s.create();
  s.caller.call_leader(s.route, numbered("a", 0));
  s.caller.call_leader(s.route, numbered("b", 1));
  s.move_leader(2);
  s.require(s.caller.call_leader(s.route, numbered("a", 0)).offset == 0, "the new leader recognizes a retry");
  s.cut(2, {1, 3, kControllerMachine});
  s.caller.call_leader(s.route, numbered("c", 2, 1));
  s.require(s.caller.call(2, numbered("c", 2)).error != ErrorCode::kNone,
            "the retry of an uncommitted batch is not acknowledged");
  s.await_leader(1);
  s.commit("x");
  s.mend(2, {1, 3, kControllerMachine});
  s.require_log("abx");
  s.move_leader(2);
  s.require(s.caller.call_leader(s.route, numbered("b", 1)).offset == 1, "a batch below the cut is still known");
  s.require(s.caller.call_leader(s.route, numbered("c", 2)).offset == 3, "a batch above the cut is written again");
  s.require_log("abxc");
}

// Broker 3 has not run for the retry window, so it can only have its idle offset from the leader's Fetch response.
void follower_adopts_the_idle_offset(Script& s) {
  constexpr int64_t kProducers = 20;
  s.create();
  s.shut_down(3);
  s.await_isr({1, 2});
  for (int64_t id = 0; id < kProducers; ++id) {
    const proto::BatchOptions first{.producer_id = id, .producer_epoch = 0, .base_sequence = 0};
    s.caller.call_leader(s.route, append_request(s.route, s.batch("a", first), -1));
  }
  s.run_for(480 * kSecond);
  s.commit("b");
  s.start(3);
  s.require_log(std::string(kProducers, 'a') + "b");
  broker::Partition* const follower = s.replica(3, s.route);
  s.require(follower != nullptr && follower->log().producers().idle_offset() == kProducers,
            "the follower has the idle offset");
}

// The ISR is below its minimum, so the client repeats its batch. Nothing but the retries keeps the producer from
// expiring, and there are enough producers for an idle offset.
void retries_outlast_the_retry_window(Script& s) {
  constexpr int64_t kProducers = 20;
  const auto first_batch_of = [&](int64_t id, int16_t acks) {
    return append_request(s.route, s.batch("a", {.producer_id = id, .producer_epoch = 0, .base_sequence = 0}), acks);
  };
  const auto require_duplicate = [&](const char* when) {
    const TransactionResponse response = s.caller.call_leader(s.route, first_batch_of(kProducers - 1, 1));
    s.require(response.offset == kProducers - 1, fmt::format("the retry is recognized {}", when));
  };
  s.controller.configure(ConfigOwner::kBroker, "", {{"producer.id.expiration.ms", "1000"}});
  s.create({{"min.insync.replicas", "3"}});
  for (int64_t id = 0; id < kProducers; ++id) s.caller.call_leader(s.route, first_batch_of(id, -1));
  s.shut_down(3);
  s.await_isr({1, 2});
  for (int round = 0; round < 22; ++round) {
    s.run_for(30 * kSecond);
    require_duplicate("while the client keeps repeating it");
  }
  s.move_leader(2);
  require_duplicate("by a follower that has never seen a retry");
  s.shut_down(1);
  s.start(1);
  s.start(3);
  s.await_healthy();
  s.move_leader(1);
  require_duplicate("after a restart");

  // This follower never sees the smaller ISR.
  const std::vector<MachineId> peers = {1, 3, kControllerMachine};
  s.controller.configure(ConfigOwner::kBroker, "", {{"producer.id.expiration.ms", "200000"}});
  s.run_for(kSecond / 2);
  s.cut(2, peers);
  for (int round = 0; round < 22; ++round) {
    s.run_for(30 * kSecond);
    require_duplicate("while a follower is cut off");
  }
  s.mend(2, peers);
  s.await_healthy();
  s.move_leader(2);
  require_duplicate("by a follower that was cut off");
  s.require_log(std::string(kProducers, 'a'));
}

void metadata_rollback(Script& s) {
  s.create();
  using enum ControllerQuorum::Outage;
  for (auto kind : {kUncommittedTail, kOpenTransaction, kNoLeader}) {
    s.quorum.begin_outage(kind);
    s.run_for(2 * kSessionNs);
    s.commit("a");
    s.quorum.end_outage();
    s.move_leader(s.state().leader % 3 + 1);
    s.await_healthy();
  }
  s.require(s.world.tally()[Fault::kMetadataDivergence] >= kBrokerIds.size(), "every broker had the uncommitted tail");
  // A new process replays the aborted transaction.
  s.shut_down(2);
  s.start(2);
  s.require_log("aaa");
}

// Broker 2 learns of the new topic from a snapshot while it runs, and broker 3 at its startup.
void topic_recreated_while_away(Script& s) {
  s.create();
  s.commit("old");
  s.crash(3, CrashKind::kProcessKill);
  s.cut(2, {kControllerMachine});
  s.await_isr({1});
  s.controller.delete_topic(s.route.topic);
  s.controller.create_topic(s.route.topic, {{1, 2, 3}});
  s.run_for(kSecond);
  s.await_leader(1);
  s.append(1, "new");
  s.append(1, "er");
  s.quorum.take_snapshot();
  s.mend(2, {kControllerMachine});
  s.start(3);
  s.require_log("newer");
  s.require(s.world.tally()[Fault::kMetadataSnapshot] >= 2, "both brokers have fetched the snapshot");
}

void follower_behind_log_start(Script& s) {
  s.create({{"internal.segment.bytes", "200"}});
  s.commit("a");
  s.shut_down(3);
  s.commit("b");
  s.commit("cdef");
  s.caller.call_leader(s.route, delete_records_request(s.route, 4));
  s.start(3);
  s.require_log("ef");

  s.crash(3, CrashKind::kPowerLoss);
  s.await_isr({1, 2});
  for (int i = 0; i < 10; ++i) s.commit("ghijk");
  s.controller.configure(ConfigOwner::kTopic, s.route.topic, {{"retention.bytes", "300"}});
  s.await("retention", [&] { return s.log_start(1) > 20; });
  s.start(3);
  compare_replicas(s);
  s.require(s.stored(3).ends_with("ghijk"), "the follower has restarted at the leader's log start");
}

void follower_of_compacted_log(Script& s) {
  s.create({{"cleanup.policy", "compact"}, {"internal.segment.bytes", "300"}});
  s.commit("ab");
  s.shut_down(3);
  s.commit("bcb");
  for (int i = 0; i < 20; ++i) s.commit("bd");
  s.await("compaction", [&] { return s.stored(1).size() < 20; });
  s.start(3);
  compare_replicas(s);
  s.move_leader(3);
  s.commit("e");
  compare_replicas(s);
  std::string log = s.stored(3);
  s.require(log.starts_with('a') && log.contains('c') && log.ends_with("bde"), "the follower has every key");
}

void coordinator_failover(Script& s) {
  ScriptedTransactions producer(s);
  s.caller.call_leader(s.route, producer.write("a"));
  producer.commit_offset(5);
  s.caller.send(2, producer.end(true));
  s.run_for(s.world.below(kMilli << s.world.between(1, 6)));
  s.crash(2, CrashKind::kPowerLoss);
  producer.finish(producer.end(true));
  s.require(producer.stable_offset() == 5, "the new coordinators complete the commit");
  s.start(2);
  compare_replicas(s);
  s.require(s.stored(2) == "a+" || s.stored(2) == "a++", "the record is committed");
}

void late_markers_and_batches(Script& s) {
  ScriptedTransactions producer(s);
  // The first transaction opens the coordinator's connection for markers.
  s.caller.call_leader(s.route, producer.write("a"));
  producer.finish(producer.end(true));
  s.caller.call_leader(s.route, producer.write("b"));
  TransactionRequest late_batch = producer.write("x", 1);
  s.network.block(2, 1);
  producer.finish(producer.end(true));
  s.cut(2, {3, kControllerMachine});
  s.caller.call_leader(s.route, producer.write("c"));
  // The deposed coordinator's commit marker now arrives, inside a transaction that will be aborted.
  s.network.unblock(2, 1);
  s.run_for(2 * kSecond);
  producer.finish(producer.end(false));
  s.mend(2, {3, kControllerMachine});
  s.require_log("a+b+c-");
  s.move_leader(3);
  s.require(s.caller.call(3, late_batch).error != ErrorCode::kNone, "a batch of an ended transaction is rejected");
  s.require_log("a+b+c-");
}

// Broker 3 coordinates for a moment without the Complete record that broker 2 keeps. With transaction version 1, a
// marker from that time would fit the producer's next transaction.
void interim_coordinator_sends_no_marker(Script& s) {
  s.controller.create_topic(s.route.topic, {{2, 1}});
  s.caller.create_internal_topics();
  TransactionIdentity identity{.id = "interim"};
  const Route state = transaction_route(identity.id);
  s.controller.configure(ConfigOwner::kTopic, state.topic, {{"min.insync.replicas", "1"}});
  s.controller.reassign(state, {2, 3});
  s.await("the reassignment", [&] { return s.controller.partition(state).replicas.size() == 2; });
  s.controller.elect(state, {.preferred = 2});
  s.await_healthy();
  const TransactionResponse started = s.caller.call_leader(state, init_producer_request(identity.id, 60'000));
  identity.producer_id = started.producer_id;
  identity.epoch = started.epoch;
  const auto write = [&](const char* letter, int32_t sequence) {
    s.caller.call_leader(state, add_partition_request(identity, s.route.topic, 0));
    const std::vector<uint8_t> batch = s.batch(letter, {.producer_id = identity.producer_id,
                                                        .producer_epoch = identity.epoch,
                                                        .base_sequence = sequence,
                                                        .transactional = true});
    s.caller.call_leader(s.route, produce_request(identity, s.route.topic, 0, batch));
  };
  write("a", 0);
  s.cut(2, {1});
  s.caller.call_leader(state, end_transaction_request(identity, true));
  const int64_t prepared = s.replica(2, state)->log().next_offset();
  s.await("the Prepare record", [&] { return s.replica(3, state)->high_watermark().offset >= prepared; });
  s.cut(2, {3});
  s.mend(2, {1});
  s.await("the Complete record", [&] { return s.replica(2, state)->log().next_offset() > prepared; });
  s.controller.elect(state, {.preferred = 3});
  s.await("the interim coordinator", [&] { return s.replica(3, state)->is_leader(); });
  s.cut(3, {kControllerMachine});
  s.await("its successor", [&] { return s.controller.partition(state).leader == 2; });
  write("b", 1);
  s.mend(2, {3});
  s.run_for(3 * kSecond);
  s.caller.call_leader(state, end_transaction_request(identity, false));
  s.mend(3, {kControllerMachine});
  s.await("the abort marker", [&] { return s.stored(2).ends_with('-'); });
  compare_replicas(s);
  s.require(s.stored(2).ends_with("+b-"), fmt::format("the second transaction is aborted in '{}'", s.stored(2)));
}

// Broker 2 still takes itself for the coordinator, and knows an old epoch of the producer or nothing.
void deposed_coordinator_rejects_nobody(Script& s) {
  using enum proto::ErrorCode;
  s.create();
  s.caller.create_internal_topics();
  for (const bool known : {false, true}) {
    TransactionIdentity identity{.id = known ? "known" : "unknown"};
    const Route state = transaction_route(identity.id);
    for (const Route& route : {state, s.route}) s.controller.elect(route, {.preferred = 2});
    s.await_healthy();
    if (known) s.caller.call_leader(state, init_producer_request(identity.id, 60'000));
    s.run_for(kSecond);
    s.cut(2, {kControllerMachine});
    s.await("a successor", [&] { return s.controller.partition(state).leader != 2; });
    const TransactionResponse started = s.caller.call_leader(state, init_producer_request(identity.id, 60'000));
    identity.producer_id = started.producer_id;
    identity.epoch = started.epoch;
    const std::vector<uint8_t> batch = s.batch("a", {.producer_id = identity.producer_id,
                                                     .producer_epoch = identity.epoch,
                                                     .base_sequence = 0,
                                                     .transactional = true});
    int responses = 0;
    const auto require_retriable = [&](const TransactionResponse& response) {
      ++responses;
      const auto retriable = {kNotCoordinator,      kCoordinatorNotAvailable, kNotEnoughReplicas,
                              kNotLeaderOrFollower, kRequestTimedOut,         kNetworkException};
      s.require(std::ranges::count(retriable, response.error) > 0,
                fmt::format("error {} is retriable", wire(response.error)));
    };
    for (const bool version_2 : {false, true}) {
      identity.version_2 = version_2;
      s.caller.send(2, produce_request(identity, s.route.topic, 0, batch), require_retriable);
      s.caller.send(2, end_transaction_request(identity, false), require_retriable);
    }
    s.await("the responses", [&] { return responses == 4; });
    s.mend(2, {kControllerMachine});
    s.await_healthy();
    ++identity.producer_id;
    const TransactionRequest wrong = end_transaction_request(identity, false);
    s.require(s.caller.call(s.controller.partition(state).leader, wrong).error == kInvalidProducerIdMapping,
              "the successor rejects a wrong producer id");
  }
}

// Broker 2 coordinates and broker 1 leads, so additions and markers each have a connection between them.
void silent_connections(Script& s) {
  ScriptedTransactions producer(s);
  auto transact = [&](const char* letter, uint64_t limit_ns, const char* what) {
    const uint64_t began_ns = s.world.now_ns();
    s.caller.call_leader(s.route, producer.write(letter));
    producer.finish(producer.end(true));
    do {
      s.run_for(100 * kMilli);
      s.require(s.world.now_ns() - began_ns < limit_ns, what);
    } while (!s.stored(1).ends_with(std::string(letter) + "+"));
  };
  auto silence = [&] {
    for (int i = 0; i < 1'000; ++i) {
      const SimNetwork::ConnectionPtr connection = s.network.any_dialed();
      const uint16_t port = connection->address(Side::kServer).port;
      if (port == broker_port(1) || port == broker_port(2)) connection->cut();
    }
  };
  transact("a", 30 * kSecond, "the first transaction opens the connections");
  s.run_for(2 * kSecond);
  silence();
  transact("b", 15 * kSecond, "a probe replaces each unused connection");
  s.await_healthy();
  transact("c", 15 * kSecond, "the new connections work");
  // The coordinator would rightly repeat a marker whose response is lost.
  s.await("a committed marker", [&] { return s.replica(1, s.route)->high_watermark().offset == 6; });
  s.run_for(100 * kMilli);
  silence();
  transact("d", 25 * kSecond, "a request that gets no response is repeated");
  s.require_log("a+b+c+d+");
}

void throttled_reassignment(Script& s, int32_t partitions) {
  constexpr int32_t kFilled = 12;
  const std::string& topic = s.route.topic;
  s.controller.create_topic(
      topic, std::vector(static_cast<size_t>(partitions), BrokerIds{1, 2}),
      {{"leader.replication.throttled.replicas", "*"}, {"follower.replication.throttled.replicas", "*"}});
  auto set_rate = [&](const char* rate) {
    for (int32_t id : kBrokerIds) {
      s.controller.configure(
          ConfigOwner::kBroker, std::to_string(id),
          {{"leader.replication.throttled.rate", rate}, {"follower.replication.throttled.rate", rate}});
    }
  };
  // A reassignment that ends moves the leader, and the write is then repeated.
  proto::BatchOptions idempotent{.producer_id = 7, .producer_epoch = 0, .base_sequence = 0};
  auto write_to_filled = [&](const std::string& letters) {
    for (s.route.partition = 0; s.route.partition < kFilled; ++s.route.partition)
      s.caller.call_leader(s.route, append_request(s.route, s.batch(letters, idempotent), -1));
    idempotent.base_sequence += static_cast<int32_t>(letters.size());
    s.route.partition = 0;
  };
  s.await_healthy();
  set_rate("1000");
  std::string filler(1'000, 'a');
  write_to_filled(filler);
  std::vector<Route> all = s.partitions();
  for (const Route& route : all) s.controller.reassign(route, {3, 2});
  s.run_for(3 * kSecond);
  write_to_filled("b");
  auto moving = [&](const Route& route) { return s.controller.partition(route).reassigning(); };
  s.require(std::any_of(all.begin(), all.begin() + kFilled, moving), "the throttle holds the new replicas back");
  for (const Route& route : all) s.controller.cancel_reassignment(route);
  write_to_filled("c");
  s.require_log(filler + "bc");

  set_rate("100000000");
  for (const BrokerIds& target : {BrokerIds{3, 2}, BrokerIds{1, 2}}) {
    for (const Route& route : all) s.controller.reassign(route, target);
    s.await_healthy();
  }
  s.require_log(filler + "bc");
  s.await("broker 3 to drop its replicas", [&] {
    return std::ranges::none_of(all, [&](const Route& route) { return s.replica(3, route) != nullptr; });
  });
  s.require(s.controller.expired_sessions() == 0, "no broker has missed its heartbeats");
}

constexpr DirectedCase kDirectedCases[] = {
    {"isolated_leader", isolated_leader},
    {"lost_alter_partition_response", lost_alter_partition_response},
    {"wiped_while_admission_is_pending", wiped_while_admission_is_pending},
    {"late_admission_after_a_rejection", late_admission_after_a_rejection},
    {"alternating_leaders", alternating_leaders},
    {"unclean_election", unclean_election},
    {"last_replica_loses_page_cache", last_replica_loses_page_cache},
    {"power_loss_while_a_new_log_moves", power_loss_while_a_new_log_moves},
    {"idempotent_retries", idempotent_retries},
    {"follower_adopts_the_idle_offset", follower_adopts_the_idle_offset},
    {"retries_outlast_the_retry_window", retries_outlast_the_retry_window},
    {"metadata_rollback", metadata_rollback},
    {"topic_recreated_while_away", topic_recreated_while_away},
    {"follower_behind_log_start", follower_behind_log_start},
    {"follower_of_compacted_log", follower_of_compacted_log},
    {"coordinator_failover", coordinator_failover},
    {"deposed_coordinator_rejects_nobody", deposed_coordinator_rejects_nobody},
    {"late_markers_and_batches", late_markers_and_batches},
    {"interim_coordinator_sends_no_marker", interim_coordinator_sends_no_marker},
    {"silent_connections", silent_connections},
    {"throttled_reassignment", [](Script& s) { throttled_reassignment(s, 100); }},
    {"reassignment_of_10000_partitions", [](Script& s) { throttled_reassignment(s, 10'000); }},
};

}  // namespace

std::vector<DirectedCase> directed_cases() {
  std::vector<DirectedCase> all(std::begin(kDirectedCases), std::end(kDirectedCases));
  std::ranges::copy(disk_cases(), std::back_inserter(all));
  std::ranges::copy(failover_cases(), std::back_inserter(all));
  std::ranges::copy(tiered_cases(), std::back_inserter(all));
  std::ranges::copy(stall_cases(), std::back_inserter(all));
  std::ranges::copy(load_cases(), std::back_inserter(all));
  for (auto cases : {refill_cases, healing_cases, recovery_cases, metadata_cases, handover_cases, eligibility_cases,
                     min_isr_cases, pipeline_cases}) {
    std::ranges::copy(cases(), std::back_inserter(all));
  }
  return all;
}

}  // namespace pelton::sim
