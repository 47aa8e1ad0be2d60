// The directed cases in which followers keep several fetches in flight (docs/design/follower.md#pipelining).
#include "tests/sim/cluster/pipeline_cases.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/partition/partition.h"
#include "proto/messages/fetch.h"
#include "tests/sim/cluster/directed_cases.h"
#include "tests/sim/cluster/replica_checks.h"

namespace pelton::sim {
namespace {

// It is above the times of the simulated disks, so the cases can count round trips.
constexpr uint64_t kRoundTripNs = 100 * kMilli;
constexpr uint64_t kWriteIntervalNs = kRoundTripNs / 5;

void keep_writing(Script& s, uint64_t duration_ns, const std::function<void()>& check = [] {}) {
  for (const uint64_t end_ns = s.world.now_ns() + duration_ns; s.world.now_ns() < end_ns; s.run_for(kWriteIntervalNs)) {
    if (s.state().leader >= 0) s.caller.send(s.state().leader, append_request(s.route, s.batch("x"), 1));
    check();
  }
}

// One slow sync delays up to 7 commits in a row, so a few of them would decide the median of a short sample.
std::vector<uint64_t> sorted_commit_times(Script& s) {
  constexpr size_t kSamples = 200;
  keep_writing(s, 20 * kRoundTripNs);
  const auto times = std::make_shared<std::vector<uint64_t>>();
  for (; times->size() < kSamples; s.run_for(kWriteIntervalNs)) {
    s.caller.send(1, append_request(s.route, s.batch("x"), -1), [&s, times, sent_ns = s.world.now_ns()](const auto&) {
      times->push_back(s.world.now_ns() - sent_ns);
    });
  }
  std::ranges::sort(*times);
  return *times;
}

uint64_t lower_quartile_commit_ns(Script& s) {
  const std::vector<uint64_t> times = sorted_commit_times(s);
  return times[times.size() / 4];
}

void create_with_distant_followers(Script& s, Configs configs = {}) {
  s.create(std::move(configs));
  keep_writing(s, 20 * kRoundTripNs);
  for (const int32_t id : kBrokerIds) set_round_trip(s, id, kRoundTripNs);
  s.run_for(2 * kSecond);
}

// The slowest simulated disks delay more than half of the commits.
void require_pipelining(Script& s, bool expected) {
  for (const int32_t id : kBrokerIds) s.machine(id).disk.faults.steady_syncs = true;
  const std::vector<uint64_t> times = sorted_commit_times(s);
  const uint64_t percent = 100 * times[times.size() / 2] / kRoundTripNs;
  s.require(expected ? percent <= 115 : percent > 125,
            fmt::format("a commit takes {} one round trip, but it takes {}%", expected ? "about" : "over", percent));
}

int64_t end_of(Script& s, int32_t id) { return s.replica(id, s.route)->log().next_offset(); }
int64_t committed(Script& s) { return s.replica(1, s.route)->high_watermark().offset; }

uint64_t fetches_in(Script& s, uint64_t duration_ns) {
  const auto count = [&] {
    BrokerProcess& process = s.machine(2).process;
    uint64_t sum = 0;
    for (ShardId shard = 0; shard < process.shard_count(); ++shard) {
      sum += process.shard(shard).services->followers.counters().fetches;
    }
    return sum;
  };
  const uint64_t before = count();
  s.run_for(duration_ns);
  return count() - before;
}

void commit_takes_one_round_trip(Script& s) {
  create_with_distant_followers(s, {{"flush.messages", s.world.chance(0.5) ? "1" : "1000000"}});
  require_pipelining(s, true);
  // No further record ends the waits of the fetches that the leader holds.
  s.run_for(2 * kRoundTripNs);
  s.require(committed(s) == end_of(s, 1), "the last record of a burst commits at once");
  s.run_for(3 * kSecond);
  s.require(fetches_in(s, 6 * kSecond) <= 12, "an idle follower sends one fetch for each replica.fetch.wait.max.ms");
  compare_replicas(s);
}

void either_side_turns_pipelining_off(Script& s) {
  create_with_distant_followers(s, {{"flush.messages", "1000000"}});
  for (const int32_t id : {1, 2}) {
    require_pipelining(s, true);
    set_pipelining(s, id, false);
    require_pipelining(s, false);
    set_pipelining(s, id, true);
  }
  compare_replicas(s);
}

void sent_records_commit_nothing(Script& s) {
  create_with_distant_followers(s);
  keep_writing(s, 20 * kRoundTripNs);
  s.machine(3).disk.faults.syncs_hang_until_ns = s.world.now_ns() + kSecond;
  keep_writing(s, kSecond * 9 / 10, [&] {
    s.require(committed(s) <= s.replica(3, s.route)->log().durable_end().offset, "only durable records are committed");
  });
  s.require(end_of(s, 3) > committed(s) + 1, "the follower has received records beyond its sync");
  s.require(end_of(s, 3) < end_of(s, 1) - 10, "the leader stops at the follower's limit");
  s.crash(3, CrashKind::kPowerLoss);
  s.start(3);
  s.await_healthy();
  compare_replicas(s);
}

// The follower truncates after the first response, so the next fetch of its pipeline must not admit it to the ISR.
void fetch_in_flight_still_diverges(Script& s) {
  s.create();
  s.cut(1, {2, 3});
  s.append(1, "x");
  const int32_t diverged_epoch = s.state().leader_epoch;
  s.move_leader(2);
  s.commit("a");
  s.await_isr({2, 3});
  const TransactionRequest fetch = [&](Link& link, TransactionHandler handler) {
    proto::FetchRequest::FetchPartition row{
        .current_leader_epoch = s.state().leader_epoch, .fetch_offset = 1, .last_fetched_epoch = diverged_epoch};
    proto::FetchRequest::FetchTopic topic{.topic = s.route.topic, .partitions = {&row, 1}};
    proto::FetchRequest request;
    request.replica_id = proto::BrokerId{1};
    request.topics = {&topic, 1};
    call_with<proto::FetchResponse>(link, request, 12, std::move(handler), [](const auto& response) {
      const auto& result = only_entry(only_entry(response.responses).partitions);
      return TransactionResponse{.offset = result.diverging_epoch.end_offset};
    });
  };
  s.require(s.caller.call(2, fetch).offset == 0, "the logs diverge at offset 0");
  s.caller.send(2, delete_records_request(s.route, 1));
  s.await("the new log start", [&] { return s.log_start(2) == 1; });
  s.require(s.caller.call(2, fetch).offset == 0, "the same fetch gets the same response");
  s.run_for(kSecond);
  s.require(!has(s.state().isr, 1), "that fetch has not counted");
  s.mend(1, {2, 3});
  s.await_healthy();
  s.require(s.log_start(1) == 1, "the follower continues at the leader's log start");
  compare_replicas(s);
}

// A fetch of the pipeline can still be reading when a later one, which no longer pipelines, has ended the stream.
void end_of_pipelining_commits_nothing_early(Script& s) {
  s.create();
  s.controller.create_topic("other", std::vector<BrokerIds>(4, {1, 2, 3}));
  s.await_healthy();
  for (const int32_t id : kBrokerIds) set_round_trip(s, id, 6 * kMilli);
  for (int step = 0; step < 6'000; ++step) {
    if (step % 50 == 0) set_pipelining(s, 1, step % 100 == 0);
    const Route route{"other", static_cast<int32_t>(s.world.below(4))};
    s.caller.send(1, append_request(route, s.batch("x"), 1));
    s.run_for(kMilli);
    for (const int32_t id : s.controller.partition(route).isr) {
      s.require(s.replica(1, route)->high_watermark().offset <= s.replica(id, route)->log().durable_end().offset,
                "only durable records are committed");
    }
  }
  compare_replicas(s);
}

// Each acknowledgement is several responses behind the leader's end.
void follower_joins_and_stays_under_writes(Script& s) {
  create_with_distant_followers(s);
  set_round_trip(s, 1, 0);
  set_round_trip(s, 3, kRoundTripNs);
  s.shut_down(3);
  if (s.world.chance(0.5)) s.machine(3).disk.wipe();
  keep_writing(s, kSecond);
  s.start(3);
  for (int seconds = 0; !has(s.state().isr, 3); ++seconds) {
    s.require(seconds < 10, "the follower joins the ISR");
    keep_writing(s, kSecond);
  }
  keep_writing(s, 4 * kReplicaLagNs, [&] { s.require(has(s.state().isr, 3), "the follower stays in the ISR"); });
  compare_replicas(s);
}

// The fetches that the leader holds must not delay it.
void new_partition_joins_a_pipeline(Script& s) {
  create_with_distant_followers(s);
  keep_writing(s, 20 * kRoundTripNs);
  s.controller.create_topic("other", std::vector<BrokerIds>(3, {1, 2, 3}));
  const uint64_t created_ns = s.world.now_ns();
  s.caller.call_leader({"other", 0}, append_request({"other", 0}, s.batch("b"), -1));
  s.require(s.world.now_ns() - created_ns < 6 * kRoundTripNs, "the first commit takes a few round trips");
  require_pipelining(s, true);
}

void responses_in_flight_are_lost(Script& s) {
  create_with_distant_followers(s);
  for (int round = 0; round < 10; ++round) {
    keep_writing(s, s.world.between(2, 12) * kRoundTripNs);
    const int32_t id = s.any_broker();
    if (s.world.chance(0.5)) {
      s.controller.elect(s.route, {.preferred = id});
      continue;
    }
    s.network.reject(id, s.state().leader);
    s.network.stop_rejecting(id, s.state().leader);
  }
  s.commit("z");
  compare_replicas(s);
}

constexpr int32_t kCopies = 4;  // One of them shares its shard with the live partition.
constexpr uint64_t kCopyBytes = 1'500'000;

Route bulk_route(int32_t index) { return {"bulk", index}; }

void create_bulk_topic(Script& s) {
  s.controller.create_topic("bulk", std::vector<BrokerIds>(kCopies, {1, 2}), {{"min.insync.replicas", "1"}});
  s.await_healthy();
  const std::string letters(250, 'v');
  for (int32_t index = 0; index < kCopies; ++index) {
    while (s.replica(1, bulk_route(index))->log().size_bytes() < kCopyBytes) {
      s.caller.call_leader(bulk_route(index), append_request(bulk_route(index), s.batch(letters), 1));
    }
  }
  s.await_healthy();
}

int32_t finished_copies(Script& s) {
  int32_t finished = 0;
  for (int32_t index = 0; index < kCopies; ++index) finished += has(s.controller.partition(bulk_route(index)).isr, 3);
  return finished;
}

size_t sessions_of(Script& s, int32_t id) {
  BrokerProcess& process = s.machine(id).process;
  size_t sum = 0;
  for (ShardId shard = 0; shard < process.shard_count(); ++shard) sum += process.shard(shard).services->sessions.size();
  return sum;
}

// The smallest response of a copy takes 20 ms, and a shared connection would delay every commit. Neither topic waits
// for a sync, but slow writes of the simulated disks can still delay half of the commits.
void copy_spares_live_writes(Script& s) {
  const Configs page_cache{{"flush.messages", "1000000"}};
  s.create(page_cache);
  create_bulk_topic(s);
  s.controller.configure(ConfigOwner::kTopic, "bulk", page_cache);
  set_bandwidth(s, 3, 200'000, /*shared=*/false);
  const uint64_t quiet_ns = lower_quartile_commit_ns(s);
  for (int32_t index = 0; index < kCopies; ++index) s.controller.reassign(bulk_route(index), {1, 2, 3});
  const uint64_t copying_ns = lower_quartile_commit_ns(s);
  s.require(finished_copies(s) < kCopies, "the writes were timed during the copy");
  s.require(copying_ns < 2 * quiet_ns,
            fmt::format("a commit takes {} ns, and {} ns without the copy", copying_ns, quiet_ns));
  set_bandwidth(s, 3, 0, /*shared=*/false);
  const size_t copying_sessions = sessions_of(s, 1);
  s.await("the copies", [&] { return finished_copies(s) == kCopies; });
  for (int32_t index = 0; index < kCopies; ++index) s.controller.reassign(bulk_route(index), {1, 2});
  s.run_for(2 * kSecond);
  s.require(sessions_of(s, 1) < copying_sessions, "the session of the copies has ended");
  compare_replicas(s);
}

// The first response of each copy outlasts the follower's timeout, so it never learns the id of those sessions.
void lost_first_response_leaves_no_session(Script& s) {
  s.create();
  create_bulk_topic(s);
  s.run_for(2 * kSecond);
  const size_t shards = s.machine(3).process.shard_count();
  const size_t before = sessions_of(s, 1);
  set_bandwidth(s, 3, 20'000, /*shared=*/false);
  for (int32_t index = 0; index < kCopies; ++index) s.controller.reassign(bulk_route(index), {1, 2, 3});
  s.run_for(40 * kSecond);
  s.require(finished_copies(s) == 0, "no copy has finished");
  s.require(sessions_of(s, 1) <= before + (2 * shards), "the attempts of a copy do not add up sessions");
  set_bandwidth(s, 3, 0, /*shared=*/false);
  s.await("the copies", [&] { return finished_copies(s) == kCopies; });
  compare_replicas(s);
}

void copies_join_under_writes_and_stay(Script& s) {
  s.create();
  create_bulk_topic(s);
  set_round_trip(s, 3, s.world.below(20 * kMilli));
  set_bandwidth(s, 3, 2'000'000, s.world.chance(0.5));
  set_pipelining(s, 3, s.world.chance(0.7));
  for (int32_t index = 0; index < kCopies; ++index) s.controller.reassign(bulk_route(index), {1, 2, 3});
  int32_t finished = 0;
  const auto write_and_check = [&] {
    const Route route = bulk_route(static_cast<int32_t>(s.world.below(kCopies)));
    s.caller.send(1, append_request(route, s.batch("w"), 1));
    s.require(finished_copies(s) >= finished && has(s.state().isr, 3), "no replica leaves the ISR");
    finished = finished_copies(s);
  };
  for (int seconds = 0; finished < kCopies; ++seconds) {
    s.require(seconds < 90, "the copies join the ISR, even with memory for one batch in each round trip");
    keep_writing(s, kSecond, write_and_check);
    if (seconds > 2) continue;
    s.network.reject(3, 1);
    s.network.stop_rejecting(3, 1);
  }
  keep_writing(s, 2 * kReplicaLagNs, write_and_check);
  compare_replicas(s);
}

}  // namespace

void set_round_trip(Cluster& cluster, int32_t id, uint64_t round_trip_ns) {
  cluster.report.note(fmt::format("broker {} is {} us away from the others", id, round_trip_ns / kMicro));
  for (const int32_t other : kBrokerIds) cluster.network.set_delay(id, other, round_trip_ns / 2);
}

void set_bandwidth(Cluster& cluster, int32_t id, uint64_t bytes_per_second, bool shared) {
  cluster.report.note(fmt::format("broker {} receives {} bytes per second on each {}", id, bytes_per_second,
                                  shared ? "link" : "connection"));
  for (const int32_t other : kBrokerIds) cluster.network.set_bandwidth(other, id, bytes_per_second, shared);
}

void set_pipelining(Cluster& cluster, int32_t id, bool enabled) {
  cluster.report.note(fmt::format("pelton.replica.fetch.pipelining of broker {} becomes {}", id, enabled));
  cluster.controller.configure(ConfigOwner::kBroker, std::to_string(id),
                               {{"pelton.replica.fetch.pipelining", fmt::to_string(enabled)}});
}

std::vector<DirectedCase> pipeline_cases() {
  return {
      {"commit_takes_one_round_trip", commit_takes_one_round_trip},
      {"either_side_turns_pipelining_off", either_side_turns_pipelining_off},
      {"sent_records_commit_nothing", sent_records_commit_nothing},
      {"fetch_in_flight_still_diverges", fetch_in_flight_still_diverges},
      {"end_of_pipelining_commits_nothing_early", end_of_pipelining_commits_nothing_early},
      {"follower_joins_and_stays_under_writes", follower_joins_and_stays_under_writes},
      {"new_partition_joins_a_pipeline", new_partition_joins_a_pipeline},
      {"responses_in_flight_are_lost", responses_in_flight_are_lost},
      {"copy_spares_live_writes", copy_spares_live_writes},
      {"lost_first_response_leaves_no_session", lost_first_response_leaves_no_session},
      {"copies_join_under_writes_and_stay", copies_join_under_writes_and_stay},
  };
}

}  // namespace pelton::sim
