// BrokerProcess: the broker as the simulator runs it: Server over simulated Ios, its loops turned by one
// thread in an order drawn from the seed, and killed at any moment.
//
// Owner: the run. A crash drops nothing: the dead server and its Ios are kept untouched, as their
// operations are under way for ever; only the disk and the network live on.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/server/main/server.h"
#include "reactor/tls/tls_context.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/sim_io.h"
#include "tests/sim/world/sim_network.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

class SimBucket;

class BrokerProcess {
 public:
  static constexpr uint16_t kPort = 9092;  // the listener with TLS has the next

  BrokerProcess(World& world, SimDisk& disk, SimNetwork& network, broker::BrokerConfig config,
                const SimIo::Shape& shape, SimBucket* bucket = nullptr);

  const SimDisk& disk() const { return disk_; }
  // A change takes effect at the next startup.
  broker::BrokerConfig& config() { return config_; }
  bool running() const { return alive_ != nullptr; }
  bool ready() const { return running() && !stopping() && alive_->server->ready(); }
  bool stopping() const { return running() && alive_->stopping; }
  uint64_t starts() const { return starts_; }
  broker::BrokerShard& shard(ShardId id) { return alive_->server->shard(id); }
  ShardId shard_count() const { return static_cast<ShardId>(alive_->shards.size()); }
  bool has_tasks_in_flight() const;
  // Sometimes picks another shard count or journal size for the next startup.
  void vary_config();
  // Loads the directory and listens. The error is the broker's own sentence; the process has ended then.
  Result<void, std::string> start();
  // Kills it; the disk and the network are told.
  void crash(CrashKind kind);
  // Begins the orderly stop; running() is false when it has ended.
  enum class Exit : uint8_t {
    kImmediate,  // The process ends as main() does, with _exit.
    kDestroy,    // The server is destroyed first.
  };
  void request_stop(Exit exit);
  // Of the last orderly stop.
  bool stopped_clean() const { return stopped_clean_; }

  // Returns whether the last process has stopped by its own decision, which only a cluster member does.
  bool gave_up() const { return gave_up_; }
  // A disk that works again still reports a writeback error that the previous process was not told of.
  bool gave_up_after_io_error() const { return gave_up_ && gave_up_after_io_error_; }
  // Stops one shard or all of them for a while, as SIGSTOP does.
  void pause(uint64_t duration_ns, std::optional<size_t> only_shard = std::nullopt);
  void set_clock_offset(int64_t ms);

  // Something happened: each shard may have work.
  void wake_all();
  // One turn of one shard that has work. False: all of them sleep.
  bool turn_one();
  // When the next sleeper wants to wake; UINT64_MAX = never.
  uint64_t next_wake_ns() const;
  // Requests or parts of requests that crossed shards, of all processes that ran to their end or death.
  uint64_t requests_hopped() const { return hopped_ + (alive_ ? hopped_now() : 0); }

 private:
  struct Process {
    std::vector<std::unique_ptr<SimIo>> ios;
    std::unique_ptr<broker::Server> server;
    std::vector<Shard*> shards;
    std::vector<bool> awake;
    std::vector<uint64_t> stalled_until;
    Exit exit = Exit::kImmediate;
    bool stopping = false;
  };

  bool has_unopened_logs() const;
  bool may_turn(size_t shard) const;
  void turn(size_t shard);
  void end_if_stopped();
  void disconnect(Process& process, CrashKind kind);
  uint64_t hopped_now() const;

  World& world_;
  SimDisk& disk_;
  SimNetwork& network_;
  broker::BrokerConfig config_;
  SimIo::Shape shape_;
  SimBucket* bucket_;
  std::shared_ptr<const TlsContext> tls_;  // of its second listener
  std::unique_ptr<Process> alive_;
  std::vector<std::unique_ptr<Process>> dead_;
  std::vector<size_t> runnable_;  // turn_one() reuses its memory.
  uint64_t starts_ = 0;
  uint64_t hopped_ = 0;
  bool stopped_clean_ = false;
  bool gave_up_ = false;
  bool gave_up_after_io_error_ = false;
};

// Returns the paths of the commit journals on the disk, including those that were set aside.
std::vector<std::string> journal_files(const SimDisk& disk);

// Few and small buffers, or the usual ones.
SimIo::Shape drawn_shape(World& world);

// What a simulated broker is configured with: small segments, few offsets partitions, short intervals.
broker::BrokerConfig sim_config(World& world, int shards, int transaction_version = 2, bool tiered = false);

}  // namespace pelton::sim
