// The random faults and operator actions of a cluster run. Each seed enables a subset of the kinds, and faults overlap.
//
// The schedule stays within what replication promises. A fault that loses or damages files begins only while all
// replicas are in sync and intact. Until they are so again, no further fault crashes another broker or moves a replica,
// because the remaining copies would not be enough.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/core/log.h"
#include "tests/sim/cluster/workload.h"

namespace pelton::sim {

class FaultSchedule {
 public:
  FaultSchedule(Cluster& cluster, Workload& workload) : cluster_(cluster), world_(cluster.world), workload_(workload) {}

  // Turns pelton.follower.stall.ms on, and adds the faults that it is meant for. Call it before run().
  void remove_stalled_followers();
  // Delays the links between the brokers, so that the other faults meet several responses in flight. Call it before
  // run().
  void spread_over_zones();
  // Returns when all faults have ended and all brokers run.
  void run(uint64_t duration_ns);

 private:
  struct BrokerState {
    uint64_t restart_ns = 0;
    uint64_t stop_deadline_ns = UINT64_MAX;
    bool disk_is_bad = false;
    bool may_give_up = false;      // The disk has failed during the life of this process.
    bool has_late_errors = false;  // A writeback that failed earlier can still take a directory offline.
    uint64_t stall_removals = 0;   // The broker had counted this many at the last step.
  };

  void step();
  void run_actions();
  void await_recovery();
  void note_stall_removals(int32_t id);
  void restart_after_late_error(int32_t id);
  void relieve_starved_broker();
  void act_as_operator();
  void add_replicas_for_refills();
  void hand_over_blocked_leaders();
  bool elect_past_damaged_successor(const Route& route);
  void replace_lost_leaders();
  void elect_most_complete(const Route& route);
  // Describes a replica that is not in sync or not intact, or returns an empty text.
  std::string defect();
  bool may_lose_files();
  void lose_files(int32_t id, CrashKind kind);
  void swap_disk(int32_t id, const SimDisk::FilePtr& contents);
  void supervise(int32_t id);
  void after(uint64_t delay_ns, std::function<void()> action);
  uint64_t draw_duration();
  void take_down(int32_t id, CrashKind kind);
  void block(std::pair<MachineId, MachineId> path, uint64_t duration_ns);

  void crash(int32_t id);
  void black_out(int32_t);
  void lose_other_hosts(int32_t id);
  void shut_down(int32_t id);
  void pause(int32_t id);
  void partition_network(int32_t id);
  void cut_off_from_peers(int32_t id);
  void delay_link(int32_t id);
  void change_stall_limit(int32_t /*id*/);
  void change_distance(int32_t id);
  void toggle_pipelining(int32_t id);
  void reject_connections(int32_t id);
  void break_connections(int32_t);
  void disturb_controller_requests(int32_t);
  void slow_disk(int32_t id);
  void fail_disk(int32_t id);
  void hang_disk(int32_t id);
  void wipe(int32_t id);
  void lose_disk_in_blackout(int32_t id);
  void corrupt(int32_t id);
  // Damages a committed batch outside `spared`, and returns the offsets that a second damage has to spare.
  storage::OffsetRange damage_batch(int32_t id, const Route& route, storage::OffsetRange spared = {});
  void unmount(int32_t id);
  void remount(int32_t id, const SimDisk::FilePtr& contents, uint64_t deadline_ns);
  void take_backup(int32_t id);
  void restore_backup(int32_t /*id*/);
  void remove_segments(int32_t id);
  void stay_away(int32_t id);
  void jump_clock(int32_t id);
  void fail_controller(int32_t);
  void change_metadata(int32_t);
  void change_configs(int32_t id);
  void move_leaders(int32_t id);
  void reassign(int32_t);
  void move_logs(int32_t);
  void aim_at_store_request(int32_t);
  void aim_at_rebuild(int32_t id);
  void on_store_step(Fault step, int32_t id, const storage::RemotePartition& partition);
  // Returns whether the drawn fault was possible.
  bool interrupt(int32_t id, const Route& route);

  Cluster& cluster_;
  World& world_;
  Workload& workload_;
  Caller caller_{cluster_};
  std::map<int32_t, BrokerState> brokers_;
  // These run between the brokers' event loop iterations, which an event of the World does not guarantee.
  std::multimap<uint64_t, std::function<void()>> actions_;
  std::set<Fault> aims_;  // One of the next brokers to reach such a step of tiered storage is interrupted.
  std::vector<void (FaultSchedule::*)(int32_t)> waiting_;  // These begin when files may be lost.
  SimDisk::FilePtr backup_;
  int32_t backed_up_broker_ = 0;
  bool removes_stalled_ = false;
  struct StarvedBroker {
    int32_t broker = 0;
    uint64_t next_check_ns = 0;
    std::map<Route, int64_t> ends;  // These replicas were outside the ISR at the last check.
  };
  std::optional<StarvedBroker> starved_;
  bool has_zones_ = false;
  bool refilling_ = false;
  uint64_t next_handover_ns_ = 0;
  int32_t damaged_broker_ = 0;  // This broker was the last to lose files.
};

}  // namespace pelton::sim
