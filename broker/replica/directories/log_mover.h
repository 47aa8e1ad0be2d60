// LogMover moves the logs of one shard between log directories, one at a time (storage/dir/log_move.h).
//
// A move that makes no progress yields to one on another route, which is a pair of source and target. It keeps its copy
// and continues later. A route has at most one pass in flight, so a disk that hangs holds few file threads.
//
// A move yields after 3 s. A route's time doubles after each yield, so that slow moves do not interrupt each other
// forever. The switch cannot yield, and does not begin while either disk counts as hung.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/replica/isr/replication_throttle.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/future_logs.h"
#include "storage/dir/log_move.h"

namespace pelton::broker {

class DirectoryAssigner;

class LogMover final : private ReplicaListener {
 public:
  LogMover(BrokerShard& here, ThrottleClock& clock, DirectoryAssigner& assigner);

  // Replaces any earlier move of the partition, so a move to its present directory is a cancellation.
  void move(Partition& partition, storage::LogDir& target);
  // Returns null unless the replica is moving or waits for its turn.
  [[nodiscard]] const storage::LogMove* find(const ReplicaKey& key) const;
  // Starts the moves again that an earlier process, possibly Apache Kafka, has left unfinished.
  void resume(std::vector<storage::FutureLog> futures);
  void stop();
  [[nodiscard]] bool idle() const { return stage_ != Stage::kSwitching; }

 private:
  enum class Stage : uint8_t { kWaiting, kCopying, kDraining, kSwitching };
  struct Route {
    int yields = 0;              // A completed move resets the count.
    const void* pass = nullptr;  // This move, which may have been destroyed, has left a pass in flight.
  };

  void on_log_opened(Partition& partition) override;
  void on_log_offline(Partition& partition) override;
  void on_replica_removed(Partition& partition) override;

  void wait(uint64_t delay_ns);
  void step();
  void copy();
  Route& route_of(const storage::LogMove& pending);
  std::optional<ReplicaKey> choose_next();
  void check_progress();
  void begin_turn(ReplicaKey key);
  void end_turn();
  void on_copied(ReplicaKey key, Status outcome);
  void switch_when_drained();
  void on_switched(Partition& partition, Status outcome);
  void abandon(ReplicaKey key, SysError error);
  void end(ReplicaKey key);
  Partition& current_partition();

  BrokerShard& here_;
  ThrottleClock& clock_;
  DirectoryAssigner& assigner_;
  std::map<ReplicaKey, std::unique_ptr<storage::LogMove>> moves_;
  std::multimap<ReplicaKey, storage::FutureLog> interrupted_;  // These wait until their source is open.
  std::map<std::pair<const storage::LogDir*, const storage::LogDir*>, Route> routes_;
  std::map<ReplicaKey, uint64_t> pass_deadlines_ns_;  // Each route has at most one pass in flight.
  std::optional<ReplicaKey> current_;
  int checks_without_progress_ = 0;
  Stage stage_ = Stage::kWaiting;
  uint64_t drain_deadline_ns_ = 0;
  storage::LogDir* next_target_ = nullptr;  // It was requested during the switch.
  bool stopped_ = false;
  Timer check_ = Timer::bind<&LogMover::check_progress>(this);
  Timer step_ = Timer::bind<&LogMover::step>(this);
};

}  // namespace pelton::broker
