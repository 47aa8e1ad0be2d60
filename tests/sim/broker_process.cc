#include "tests/sim/broker_process.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/core/config/load_config.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_session.h"
#include "broker/network/net/connection_set.h"
#include "broker/replica/partition/log_opener.h"
#include "broker/replica/partition/partition_set.h"
#include "reactor/base/check.h"
#include "storage/dir/log_dirs.h"
#include "storage/file/commit_choice.h"
#include "storage/format/checkpoint.h"
#include "tests/sim/client/client_tls.h"
#include "tests/sim/client/heartbeat_member.h"
#include "tests/sim/share_workload.h"
#include "tests/sim/tiered/sim_store.h"
#include "tests/sim/tiered/tiered_settings.h"

namespace pelton::sim {
namespace {

constexpr const char* kTlsListener = "TLS";
constexpr uint64_t kShortestTurn = 500;         // ns
constexpr uint64_t kLongestTurn = 8 * kMicro;
constexpr double kStall = 0.0005;               // chance that a shard loses its core after a turn
constexpr uint64_t kLongestStall = 30 * kMilli;

// Server::Options::give_up has no argument. The process that has just run consumes this flag.
bool give_up_requested = false;

// A journal of this size wraps within seconds.
int64_t draw_journal_bytes(World& world) { return world.chance(0.15) ? 0 : int64_t{1} << world.between(15, 19); }

}  // namespace

std::vector<std::string> journal_files(const SimDisk& disk) {
  std::vector<std::string> paths;
  for (const std::string& name : disk.names_in("/data"))
    if (name.starts_with(".journal.")) paths.push_back("/data/" + name);
  return paths;
}

bool has_crashed_with_resume_point(const SimDisk& disk) {
  const std::vector<std::string> names = disk.names_in("/data");
  return std::ranges::count(names, storage::kCleanShutdownMarker) == 0 &&
         std::ranges::any_of(names, [&](const std::string& name) {
           return std::ranges::count(disk.names_in("/data/" + name), storage::kResumePoint) > 0;
         });
}

SimIo::Shape drawn_shape(World& world) {
  SimIo::Shape shape;
  shape.leases = static_cast<uint32_t>(world.between(2, 32));
  shape.lease_bytes = uint32_t{1} << world.between(8, 14);
  shape.cached = world.chance(0.3) ? 1.0 : 0.6;
  shape.sync_high_ns = world.between(2 * kMilli, 150 * kMilli);
  shape.writeback_pressure = std::array{0.0, 0.1, 0.5, 1.0}[world.below(4)];
  return shape;
}

broker::BrokerConfig sim_config(World& world, int shards, int transaction_version, bool tiered) {
  broker::ConfigSources sources;
  sources.file_name = "simulation";
  sources.overrides = {
      "node.id=1",
      "listeners=PLAINTEXT://127.0.0.1:" + std::to_string(BrokerProcess::kPort),
      "log.dirs=/data",
      "pelton.shards=" + std::to_string(shards),
      "pelton.format.features=transaction.version=" + std::to_string(transaction_version),
      "offsets.topic.num.partitions=" + std::to_string(kOffsetsPartitions),
      "transaction.state.log.num.partitions=3",
      "transaction.abort.timed.out.transaction.cleanup.interval.ms=700",
      "group.consumer.min.heartbeat.interval.ms=300",
      "group.consumer.heartbeat.interval.ms=300",
      "group.consumer.min.session.timeout.ms=1000",
      "group.consumer.session.timeout.ms=" + std::to_string(HeartbeatMember::kSessionTimeoutMs),
      "group.consumer.assignment.interval.ms=" + std::to_string(world.between(0, 2) * 300),
      "group.initial.rebalance.delay.ms=100",
      "group.min.session.timeout.ms=500",
      "log.flush.offset.checkpoint.interval.ms=" + std::to_string(world.between(1000, 7000)),
      "log.retention.check.interval.ms=" + std::to_string(world.between(500, 5000)),
      "log.cleaner.backoff.ms=900",
      "log.cleaner.threads=3",
      "log.cleaner.min.cleanable.ratio=0.1",
      "log.cleaner.delete.retention.ms=" + std::to_string(world.between(0, 3000)),
  };
  add_share_overrides(sources.overrides);
  if (tiered) add_tiered_overrides(world, sources.overrides);
  std::vector<std::string> notices;
  auto config = broker::load_config(sources, notices);
  CHECK(config.has_value(), "the simulation's configuration is valid");
  // Below what the configuration keys allow, so that segments roll all the time.
  config->log_defaults.segment_bytes = static_cast<int32_t>(uint64_t{1} << world.between(16, 19));
  config->log_defaults.index_interval_bytes = static_cast<int32_t>(world.between(256, 4096));
  config->log_defaults.resume_point_bytes = uint64_t{1} << world.between(10, 16);
  config->offsets_topic_segment_bytes = static_cast<int32_t>(uint64_t{1} << world.between(11, 14));
  config->transactions.log_segment_bytes = static_cast<int32_t>(uint64_t{1} << world.between(12, 15));
  config->metadata_small_segment_bytes = static_cast<int32_t>(uint64_t{1} << world.between(12, 15));
  // Most answers here are small, and `auto` would seldom ask the disk for them.
  if (world.between(0, 3) == 0) config->send_path = "copy";
  config->metadata_snapshot_bytes = static_cast<int64_t>(world.between(500, 10'000));
  config->metadata_retention_bytes = static_cast<int64_t>(world.between(2'000, 30'000));
  config->metadata_delete_delay_ms = 0;
  if (world.chance(0.5)) config->shelve_fetches_above = world.between(0, 20);
  if (world.chance(0.5)) config->logs_made_at_once = 0;
  if (world.chance(0.6)) config->logs_opened_at_startup = 0;
  config->journal_bytes = draw_journal_bytes(world);
  broker::ListenerConfig with_tls = config->listeners.front();
  with_tls.name = kTlsListener;
  ++with_tls.bind.port;
  with_tls.tls = true;
  config->listeners.push_back(with_tls);
  return *config;
}

BrokerProcess::BrokerProcess(World& world, SimDisk& disk, SimNetwork& network,
                             broker::BrokerConfig config, const SimIo::Shape& shape, SimBucket* bucket)
    : world_(world),
      disk_(disk),
      network_(network),
      config_(std::move(config)),
      shape_(shape),
      bucket_(bucket),
      tls_(config_.cluster.enabled ? nullptr : make_broker_tls(world.between(0, 1) == 1)) {}

// ---------------------------------------------------------------- start and end

void BrokerProcess::vary_config() {
  CHECK(!running());
  if (world_.chance(0.25)) {
    auto shards = static_cast<int>(world_.between(1, 3));
    if (std::exchange(config_.shards, shards) != shards) world_.count(Fault::kShardCountChange);
  }
  if (world_.chance(config_.journal_bytes == 0 ? 0.5 : 0.2)) config_.journal_bytes = draw_journal_bytes(world_);
}

Result<void, std::string> BrokerProcess::start() {
  CHECK(!running());
  if (config_.journal_bytes == 0) world_.count(Fault::kStartWithoutJournal);
  if (has_crashed_with_resume_point(disk_)) world_.count(Fault::kCrashWithResumePoint);
  world_.trace("start", ++starts_);
  config_.grown_journal_bytes = starts_ % 3 == 2 ? 4 * config_.journal_bytes : 0;
  config_.tail_bytes = starts_ % 4 == 3 ? 16 << 10 : 1 << 20;
  auto process = std::make_unique<Process>();
  std::vector<Io*> ios;
  for (int shard = 0; shard < config_.shards; ++shard) {
    process->ios.push_back(std::make_unique<SimIo>(world_, disk_, network_, shape_));
    process->ios.back()->wait_in_poll(true);
    ios.push_back(process->ios.back().get());
  }
  uint64_t growth = disk_.segment_growth();
  broker::Server::Options options{.has_threads = false, .shuffle = true};
  if (config_.cluster.enabled) options.give_up = [] { give_up_requested = true; };
  options.make_store = [this](Shard& shard) { return open_sim_store(*bucket_, shard, shape_.machine); };
  options.max_journal_groups = starts_ % 4 == 3 ? 2 : 1;  // The few shards usually share one journal.
  options.min_disk_step_bytes = uint64_t{256} << (starts_ % 3);
  gave_up_ = false;
  auto server = broker::Server::open(config_, ios, options);
  // Only a replay appends to a segment during startup.
  if (disk_.segment_growth() > growth) world_.count(Fault::kJournalReplay);
  for (auto& io : process->ios) io->wait_in_poll(false);
  if (!server) {
    // What it began on the disk may still be under way.
    disconnect(*process, CrashKind::kProcessKill);
    dead_.push_back(std::move(process));
    return std::unexpected(server.error());
  }
  process->server = std::move(*server);
  process->shards = process->server->shards();
  for (Shard* shard : process->shards)
    if (tls_) shard->context<broker::BrokerShard>().services->connections.tls_contexts().set(kTlsListener, tls_,
                                                                                             nullptr);
  // The simulated topics are small. Most processes give their sessions watches anyway.
  if (world_.chance(0.7))
    for (Shard* shard : process->shards) shard->context<broker::BrokerShard>().services->sessions.set_min_watched(1);
  process->awake.assign(process->shards.size(), true);
  process->stalled_until.assign(process->shards.size(), 0);
  alive_ = std::move(process);
  if (has_unopened_logs()) world_.count(Fault::kStartWithUnopenedLogs);
  return alive_->server->listen();
}

void BrokerProcess::crash(CrashKind kind) {
  CHECK(running());
  hopped_ += hopped_now();
  if (has_unopened_logs()) world_.count(Fault::kEndWithUnopenedLogs);
  if (ready() && shard(0).storage.tail_budget->used > 0) world_.count(Fault::kCrashWithTail);
  for (const storage::LogDir* directory : ready() ? shard(0).log_dirs.online() : std::vector<storage::LogDir*>()) {
    if (directory->scheduler->commit_choice().uses_groups(storage::LoadShare::kLarge)) {
      world_.count(Fault::kCrashInGroupCommits);
    }
  }
  for (auto& io : alive_->ios) io->interrupt_tasks();
  disconnect(*alive_, kind);
  disk_.crash(kind);
  dead_.push_back(std::move(alive_));
}

void BrokerProcess::disconnect(Process& process, CrashKind kind) {
  for (auto& io : process.ios) {
    io->die();
    io->crash_outbound(kind);
  }
  network_.crash(kind, shape_.machine);
}

void BrokerProcess::pause(uint64_t duration_ns, std::optional<size_t> only_shard) {
  for (size_t shard = 0; shard < shard_count(); ++shard)
    if (only_shard.value_or(shard) == shard) alive_->stalled_until[shard] = world_.now_ns() + duration_ns;
}

void BrokerProcess::set_clock_offset(int64_t ms) {
  shape_.clock_offset_ms = ms;
  if (!alive_) return;
  for (auto& io : alive_->ios) io->set_clock_offset(ms);
}

bool BrokerProcess::has_unopened_logs() const {
  return std::ranges::any_of(
      alive_->shards, [](Shard* shard) { return shard->context<broker::BrokerShard>().partitions->opener().active(); });
}

bool BrokerProcess::has_tasks_in_flight() const {
  return alive_ && std::ranges::any_of(alive_->ios, [](const auto& io) { return io->tasks_in_flight() > 0; });
}

void BrokerProcess::request_stop(Exit exit) {
  CHECK(running());
  if (std::exchange(alive_->stopping, true)) return;
  alive_->exit = exit;
  world_.trace("orderly stop");
  alive_->server->request_stop();
  wake_all();
}

void BrokerProcess::end_if_stopped() {
  for (Shard* shard : alive_->shards)
    if (!shard->loop().stopped()) return;
  stopped_clean_ = alive_->server->stopped_clean();
  if (alive_->exit == Exit::kImmediate) return crash(CrashKind::kProcessKill);
  hopped_ += hopped_now();
  alive_->shards.clear();
  for (auto& io : alive_->ios) io->wait_in_poll(true);
  alive_->server.reset();
  disconnect(*alive_, CrashKind::kProcessKill);
  disk_.crash(CrashKind::kProcessKill);
  dead_.push_back(std::move(alive_));
}

uint64_t BrokerProcess::hopped_now() const {
  uint64_t sum = 0;
  for (size_t id = 0; id < alive_->shards.size(); ++id)
    sum += alive_->server->shard(static_cast<ShardId>(id)).counters.requests_hopped;
  return sum;
}

// ---------------------------------------------------------------- turns

void BrokerProcess::wake_all() {
  if (alive_) std::fill(alive_->awake.begin(), alive_->awake.end(), true);
}

bool BrokerProcess::may_turn(size_t shard) const {
  if (alive_->shards[shard]->loop().stopped()) return false;
  if (alive_->stalled_until[shard] > world_.now_ns()) return false;
  return alive_->awake[shard] || alive_->ios[shard]->wants() <= world_.now_ns();
}

bool BrokerProcess::turn_one() {
  if (!alive_) return false;
  runnable_.clear();
  for (size_t shard = 0; shard < alive_->shards.size(); ++shard)
    if (may_turn(shard)) runnable_.push_back(shard);
  if (runnable_.empty()) return false;
  turn(runnable_[world_.below(runnable_.size())]);
  if (std::exchange(give_up_requested, false) && !std::exchange(gave_up_, true)) {
    gave_up_after_io_error_ = disk_.io_errors() > 0;
    request_stop(Exit::kImmediate);
  }
  end_if_stopped();
  return true;
}

void BrokerProcess::turn(size_t shard) {
  world_.spend(world_.between(kShortestTurn, kLongestTurn));
  bool ran = alive_->shards[shard]->loop().run_turn(true);
  if (ran) {
    // It may have sent mail to any of them.
    world_.trace("turn", shard);
    wake_all();
  } else {
    alive_->awake[shard] = alive_->ios[shard]->wants() == 0;
  }
  if (!world_.chance(kStall)) return;
  world_.count(Fault::kStall);
  alive_->stalled_until[shard] = world_.now_ns() + world_.below(kLongestStall);
}

uint64_t BrokerProcess::next_wake_ns() const {
  uint64_t next = UINT64_MAX;
  if (!alive_) return next;
  for (size_t shard = 0; shard < alive_->shards.size(); ++shard) {
    if (alive_->shards[shard]->loop().stopped()) continue;
    uint64_t wants = alive_->awake[shard] ? 0 : alive_->ios[shard]->wants();
    next = std::min(next, std::max(wants, alive_->stalled_until[shard]));
  }
  return next;
}

}  // namespace pelton::sim
