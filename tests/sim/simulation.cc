#include "tests/sim/simulation.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "reactor/base/check.h"
#include "reactor/base/invariant.h"
#include "storage/format/own_files.h"
#include "tests/sim/client/admin.h"
#include "tests/sim/client/committed_reader.h"
#include "tests/sim/client/committer.h"
#include "tests/sim/client/consumer.h"
#include "tests/sim/client/flush_switcher.h"
#include "tests/sim/client/heartbeat_member.h"
#include "tests/sim/client/member.h"
#include "tests/sim/client/plain_producer.h"
#include "tests/sim/client/producer.h"
#include "tests/sim/client/recreator.h"
#include "tests/sim/client/share_admin.h"
#include "tests/sim/client/transactional_producer.h"
#include "tests/sim/client/verifier.h"

namespace pelton::sim {
namespace {

constexpr size_t kSynced = 0;
constexpr size_t kPageCache = 1;
constexpr size_t kLibrary = 2;
constexpr size_t kSwitched = 3;

std::vector<TopicSpec> topics_of_run() {
  return {{.name = "synced", .partitions = 4, .synced = true},
          {.name = "page-cache", .partitions = 2, .synced = false},
          {.name = "library", .partitions = 3, .max_message_bytes = 2 * LibraryProducer::kMaxRecordBytes},
          {.name = "switched", .partitions = 2, .synced = false},
          {.name = "transactional", .partitions = 3, .transactional = true},
          {.name = "transactional-page-cache", .synced = false, .transactional = true}};
}

}  // namespace

Simulation::Simulation(const SimulationOptions& options)
    : options_(options),
      world_(options.seed, options.trace),
      disk_(world_),
      network_(world_),
      model_(world_, topics_of_run(), [this](const std::string& what) { violate(what); }),
      trouble_(world_, disk_),
      context_{world_, network_, model_, trouble_, BrokerProcess::kPort},
      shape_(drawn_shape(world_)),
      transaction_version_(world_.chance(0.8) ? 2 : 1),
      broker_(world_, disk_, network_, sim_config(world_, options.shards, transaction_version_, options.tiered), shape_,
              &bucket_),
      library_(context_, kLibrary, options.library_is_idempotent) {
  invariant_observer = [](std::string_view rule) { CHECK(false, std::string(rule).c_str()); };
  if (trouble_.possible()) model_.groups().writes_may_fail();
  disk_.vary_sharing(options.seed);
  options.tiered ? add_tiered_clients() : add_clients();
  if (has_share_groups(options.seed, options.share_fault)) add_share_groups();
}

void Simulation::violate(const std::string& what) {
  if (failed()) return;
  violation_ = fmt::format("at {:.6f} s: {}", static_cast<double>(world_.now_ns()) / 1e9, what);
  world_.trace("violation");
}

template <class Kind, class... Args>
Kind& Simulation::add(Args&&... args) {
  clients_.push_back(std::make_unique<Kind>(context_, std::forward<Args>(args)...));
  return static_cast<Kind&>(*clients_.back());
}

void Simulation::add_clients() {
  add<Admin>();
  add<Producer>("producer-a", kSynced);
  add<Producer>("producer-b", kSynced);
  add<Producer>("producer-c", kPageCache);
  add<PlainProducer>("plain-all", kSynced, int16_t{-1});
  add<PlainProducer>("plain-one", kSynced, int16_t{1});
  add<PlainProducer>("plain-none", kSynced, int16_t{0});
  add<PlainProducer>("plain-one-cached", kPageCache, int16_t{1});
  add<Consumer>("consumer-a", kSynced);
  add<Consumer>("consumer-b", kSynced);
  add<Consumer>("consumer-c", kPageCache);
  add<Committer>("group-a", kSynced);
  add<Committer>("group-b", kSynced);
  for (const char* name : {"member-a", "member-b", "member-c"}) add<Member>(name, "members", false);
  for (const char* name : {"fixed-a", "fixed-b"}) add<Member>(name, "members", true);
  for (const char* name : {"pair-a", "pair-b"}) add<Member>(name, "pair", false);
  add<FlushSwitcher>(kSwitched);
  add<Producer>("producer-switched", kSwitched);
  for (const char* name : {"trimmed-a", "trimmed-b"}) trimmers_.push_back(&add<Trimmer>(name));
  add<Recreator>("again-a");
  add<Recreator>("again-b");
  auto& delayed = add<DelayedRequests>();
  for (const char* name : {"transactional-a", "transactional-b", "transactional-c"})
    add<TransactionalProducer>(name, delayed, transaction_version_ == 2);
  add<CommittedReader>(false);
  for (const char* name : {"heartbeat-a", "heartbeat-b", "heartbeat-c"}) add<HeartbeatMember>(name, false);
  add<HeartbeatMember>("heartbeat-static", true);
}

// Consumer groups have no part in tiered storage, so these runs spend no time on them.
void Simulation::add_tiered_clients() {
  context_.bucket = &bucket_;
  add<Admin>();
  for (size_t topic : {kSynced, kPageCache}) {
    add<Producer>(fmt::format("producer-{}", topic), topic);
    add<Consumer>(fmt::format("consumer-{}", topic), topic);
  }
  add<PlainProducer>("plain-one", kSynced, int16_t{1});
  trimmers_.push_back(&add<Trimmer>("trimmed-a"));
  auto& delayed = add<DelayedRequests>();
  for (const char* name : {"transactional-a", "transactional-b"})
    add<TransactionalProducer>(name, delayed, transaction_version_ == 2);
  add<CommittedReader>(false);
  tiered_.emplace(context_, std::vector{&broker_}, std::make_unique<TopicAdmin>());
}

void Simulation::add_share_groups() {
  const ShareTopicSpec transactional{.name = "transactional"};
  const ShareWorkload::Topics topics{
      .uncommitted = {{.name = "synced"}, {.name = "trimmed-a", .shrinks = true}, transactional},
      .committed = {transactional, {.name = "page-cache", .synced = false}}};
  auto leader_term = [this](uint16_t, const SharePartition&) { return broker_.running() ? broker_.starts() : 0; };
  shares_.emplace(context_, topics, leader_term, options_.share_fault);
  add<ShareAdmin>(shares_->group_configs(), [this] { shares_->start(); });
}

// ---------------------------------------------------------------- the machine

void Simulation::step() {
  if (world_.fire_due()) broker_.wake_all();
  bool library_ran = library_.run_once();
  if (broker_.turn_one() || library_ran) return;
  world_.advance_to(std::min({world_.next_event_ns(), broker_.next_wake_ns(), library_.next_wake_ns()}));
}

template <class Done>
bool Simulation::run_until(uint64_t timeout_ns, Done done) {
  uint64_t end = world_.now_ns() + timeout_ns;
  // Looked at now and then: `done` may ask every client.
  for (uint64_t steps = 0; !failed() && world_.now_ns() < end; ++steps) {
    if (steps % 64 == 0 && done()) return true;
    step();
  }
  return done();
}

void Simulation::start_broker() {
  trouble_.started(false);
  uint64_t known_errors = disk_.io_errors();
  auto started = broker_.start();
  // The disk reports a writeback error from before a kill to the next process, which must not retry that sync. Each
  // file reports its error once, so several files can fail as many startups.
  while (!started && disk_.io_errors() > known_errors) {
    crash_disk(CrashKind::kProcessKill);
    known_errors = disk_.io_errors();
    started = broker_.start();
  }
  if (!started) violate("the broker does not start: " + started.error());
}

bool Simulation::start_broker_in_danger() {
  broker_.vary_config();
  if (world_.chance(0.35)) disk_.lose_power_after(world_.between(1, uint64_t{1} << world_.between(2, 8)));
  trouble_.maybe_begin();
  uint64_t refusals = disk_.refusals();
  bool replays = !journal_files(disk_).empty();
  auto started = broker_.start();
  if (disk_.lost_power()) {
    if (replays) world_.count(Fault::kCrashInReplay);
    bool power = world_.chance(0.6);
    world_.count(power ? Fault::kPowerLossAtStart : Fault::kKillAtStart);
    crash_disk(power ? CrashKind::kPowerLoss : CrashKind::kProcessKill);
    return false;
  }
  disk_.lose_power_after(std::nullopt);
  trouble_.started(disk_.refusals() != refusals);
  if (started) return true;
  // It may give up when the disk does.
  if (disk_.io_errors() == 0 && disk_.refusals() == refusals) {
    violate("the broker does not start: " + started.error());
    return false;
  }
  world_.count(Fault::kStartFailed);
  crash_disk(world_.chance(0.5) ? CrashKind::kPowerLoss : CrashKind::kProcessKill);
  return false;
}

// The two phases of a commit take milliseconds, so a crash at a random time seldom interrupts them.
void Simulation::run_into_commit() {
  uint64_t requests = model_.transactions().commit_requests();
  uint64_t end = world_.now_ns() + kSecond;
  while (!failed() && world_.now_ns() < end && model_.transactions().commit_requests() == requests) step();
  end = world_.now_ns() + world_.latency(200 * kMicro, 30 * kMilli);
  while (!failed() && world_.now_ns() < end) step();
}

// Journal writes and tasks are short, so a crash at a random time seldom interrupts them.
void Simulation::run_into_disk_work() {
  bool task = world_.chance(0.5);
  uint64_t end = world_.now_ns() + kSecond;
  auto in_flight = [&] { return task ? broker_.has_tasks_in_flight() : disk_.newest_durable_write().first > 0; };
  while (!failed() && world_.now_ns() < end && !in_flight()) step();
}

// The time after a response is that in which the broker records the step, or deletes the local segment.
void Simulation::run_into_store_request() {
  const Fault wanted = kTierSteps[world_.below(kTierSteps.size())];
  uint64_t end = world_.now_ns() + 2 * kSecond;
  bool reached = false;
  bucket_.on_step = [&](Fault current, MachineId, const storage::RemotePartition&) {
    if (current != wanted || world_.chance(0.5) || std::exchange(reached, true)) return;
    world_.count(wanted);
    end = world_.now_ns() + world_.below(kMilli << world_.below(6));
  };
  for (; !failed() && world_.now_ns() < end; trouble_.look()) step();
  bucket_.on_step = nullptr;
}

void Simulation::interrupt_broker() {
  uint64_t choice = world_.below(10);
  if (tiered_ && world_.chance(0.7)) {
    run_into_store_request();
    return choice < 2 ? shut_down_broker() : crash_broker();
  }
  if (choice < 3) return shut_down_broker();
  if (choice < 6) run_into_commit();
  if (choice >= 7) run_into_disk_work();
  if (!failed()) crash_broker();
}

// The disk may be slow or failing, so this shutdown need not be clean. If it is, it has made everything durable.
void Simulation::shut_down_broker() {
  bool crashes = world_.chance(0.3);
  uint64_t end = world_.now_ns() + (crashes ? world_.below(kMilli << world_.between(3, 10)) : 60 * kSecond);
  broker_.request_stop(BrokerProcess::Exit::kImmediate);
  while (!failed() && broker_.running() && world_.now_ns() < end) {
    trouble_.note_shutdown();
    step();
    trouble_.look();
  }
  if (failed()) return;
  if (broker_.running()) {
    if (!crashes) return violate("the graceful shutdown does not end");
    world_.count(Fault::kCrashInShutdown);
    return crash_broker();
  }
  world_.count(Fault::kRestart);
  // Offline partitions do not make a shutdown unclean, and their records are not synced.
  if (broker_.stopped_clean() && !trouble_.possible()) model_.shut_down_cleanly();
  model_.crashed(CrashKind::kProcessKill);
}

void Simulation::crash_broker() {
  bool power = world_.chance(0.5);
  world_.count(power ? Fault::kPowerLoss : Fault::kKill);
  crash_disk(power ? CrashKind::kPowerLoss : CrashKind::kProcessKill);
}

// With what is left of the broker.
void Simulation::crash_disk(CrashKind kind) {
  if (broker_.running())
    broker_.crash(kind);
  else
    disk_.crash(kind);
  if (kind == CrashKind::kPowerLoss) keep_only_prefixes();
  model_.crashed(kind);
}

// Before its first sync, a page-cache log can lose its first segment and keep later ones, from which it then starts.
// The models describe only logs that start at offset 0, so this power loss takes the later segments too.
void Simulation::keep_only_prefixes() {
  for (const TopicSpec& topic : model_.topics()) {
    for (int32_t index = 0; index < topic.partitions && !topic.synced; ++index) {
      const std::string path = fmt::format("/data/{}-{}", topic.name, index);
      if (!disk_.exists(path) || disk_.exists(path + "/" + storage::kTierMarker)) continue;
      const SimDisk::FilePtr directory = disk_.file_at(path);
      if (directory->entries.contains("00000000000000000000.log")) continue;
      std::erase_if(directory->entries, [](const auto& entry) { return entry.first.starts_with('0'); });
      directory->durable_entries = directory->entries;
    }
  }
}

// ---------------------------------------------------------------- phases

bool Simulation::run() {
  start_broker();
  for (auto& client : clients_) client->start();
  if (!tiered_) library_.start();
  disturb_until(world_.now_ns() + world_.between(25, 45) * kSecond);
  if (!failed()) recover();
  if (!failed()) settle();
  if (!failed()) end_broker();
  if (!failed()) verify();
  if (!failed()) check_nothing_was_set_aside();
  return !failed();
}

void Simulation::disturb_until(uint64_t end_ns) {
  uint64_t next_crash = world_.now_ns() + world_.between(3, 8) * kSecond;
  uint64_t next_break = world_.now_ns() + world_.between(1, 3) * kSecond;
  uint64_t next_start = 0;
  while (!failed() && world_.now_ns() < end_ns) {
    step();
    if (failed()) return;
    trouble_.look();
    disk_.faults.sync_lies = options_.sync_lies && !context_.topic_ids.empty();
    disk_.faults.durable_write_lies = options_.durable_write_lies;
    if (broker_.running() && world_.now_ns() >= next_crash) {
      interrupt_broker();
      if (failed()) return;
      if (world_.chance(0.2)) {
        world_.count(Fault::kPowerLossWhileDown);
        crash_disk(CrashKind::kPowerLoss);
      }
      next_start = world_.now_ns() + world_.between(10 * kMilli, 3 * kSecond);
    }
    if (!broker_.running() && world_.now_ns() >= next_start) {
      if (!start_broker_in_danger()) {
        next_start = world_.now_ns() + world_.between(10 * kMilli, kSecond);
        continue;
      }
      // Now and then it dies before it has done much.
      next_crash = world_.now_ns() + (world_.chance(0.3) ? world_.below(kMilli << world_.between(1, 10))
                                                         : world_.between(2, tiered_ ? 4 : 10) * kSecond);
    }
    if (world_.now_ns() >= next_break) {
      network_.break_one();
      next_break = world_.now_ns() + world_.between(200 * kMilli, 5 * kSecond);
    }
  }
}

// The disk is well again. After EIO, or a start without space, a broker is started again; one whose disk was full
// goes on by itself, and everything is taken once it has tried again.
void Simulation::recover() {
  bool restart = broker_.running() && (disk_.io_errors() > 0 || trouble_.bad_start());
  trouble_.end_all();
  bucket_.end_faults();
  if (restart) crash_broker();
  if (!broker_.running()) start_broker();
  if (!trouble_.possible()) return;
  // A sync that began in the trouble may fail after it.
  constexpr uint64_t kCalmNs = DiskTrouble::kAftermathNs + 2 * kSecond;
  while (run_until(kCalmNs, [this] { return disk_.io_errors() > 0; }) && !failed()) {
    crash_broker();
    start_broker();
  }
}

// Nothing goes wrong any more: what was begun ends.
void Simulation::settle() {
  context_.producing = false;
  auto settled = [this] {
    return (tiered_ ? tiered_->settled() : library_.settled()) &&
           std::ranges::all_of(clients_, [](auto& each) { return each->settled(); });
  };
  if (!run_until(120 * kSecond, settled) && !failed())
    for (auto& client : clients_)
      if (!client->settled()) violate(client->name() + " gets no answer from a broker in good health");
  if (tiered_ && !tiered_->settled()) violate("a trimmed, tiered topic cannot be read");
  if (!tiered_ && !library_.settled())
    violate("the library's producer does not finish closing, although the broker is healthy");
  for (auto& client : clients_) client->stop();
}

void Simulation::end_broker() {
  switch (world_.below(3)) {
    case 0:
      return;
    case 1:
      crash_broker();
      return start_broker();
    default:
      break;
  }
  world_.trace("clean stop");
  broker_.request_stop(BrokerProcess::Exit::kDestroy);
  if (!run_until(10 * kSecond, [this] { return !broker_.running(); })) {
    if (!failed()) violate("the orderly stop does not end");
    return;
  }
  if (!broker_.stopped_clean()) return violate("the orderly stop was not clean");
  start_broker();
}

void Simulation::verify() {
  if (tiered_) tiered_->verify([this](uint64_t duration_ns) { run_until(duration_ns, [] { return false; }); });
  std::vector<Client*> verifiers = {&add<Verifier>(), &add<CommittedReader>(true)};
  for (Trimmer* trimmer : trimmers_) {
    trimmer->check_again();
    verifiers.push_back(trimmer);
  }
  if (shares_) verifiers.push_back(&shares_->verifier());
  for (Client* verifier : verifiers) {
    verifier->start();
    if (!run_until(300 * kSecond, [&] { return verifier->settled(); }) && !failed())
      violate(verifier->name() + " does not finish");
    verifier->stop();
  }
}

// Nothing damages synced data and no other broker runs, so every journal must have been replayed whole.
void Simulation::check_nothing_was_set_aside() {
  for (const std::string& name : disk_.names_in("/data")) {
    if (name.ends_with(".unreplayed")) violate(name + " was not replayed");
    for (const std::string& file : disk_.names_in("/data/" + name)) {
      // The internal topics are compacted, so they keep the unsynced segments that follow a lost tail.
      if (name.starts_with("__") && file.ends_with(".log.cut")) continue;
      if (file.ends_with(".cut")) violate(fmt::format("recovery has put records aside in {}/{}", name, file));
    }
  }
}

std::string Simulation::summary() const {
  return fmt::format(
      "{:.0f} s; {}; {} records acknowledged ({} to the library), {} seen, {} commits, {} assignments, {} refused, "
      "{} transactions, {}{} hops, {} events, trace {:016x}",
      static_cast<double>(world_.now_ns()) / 1e9, world_.tally().to_string(), model_.records_acked(),
      library_.acknowledged(), model_.records_seen(), model_.commits_acked(), model_.assignments(), model_.refusals(),
      model_.transactions_committed(), shares_ ? shares_->summary() + ", " : "", broker_.requests_hopped(),
      world_.trace_length(), world_.trace_hash());
}

}  // namespace pelton::sim
