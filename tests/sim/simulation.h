// Simulation: one seeded run: a broker, its clients, and what goes wrong: kills, power losses, broken
// connections, disks in trouble. Ends with everything read back and compared with the model.
//
// Owner: main. Never destroyed: dead brokers, whose operations never end, hang on it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/broker_process.h"
#include "tests/sim/client/client.h"
#include "tests/sim/client/library_producer.h"
#include "tests/sim/client/trimmer.h"
#include "tests/sim/disk_trouble.h"
#include "tests/sim/model.h"
#include "tests/sim/share_workload.h"
#include "tests/sim/tiered/tiered_workload.h"
#include "tests/sim/world/world.h"

namespace pelton::sim {

struct SimulationOptions {
  uint64_t seed = 1;
  bool trace = false;
  bool sync_lies = false;  // the planted fault: once the topics exist, asynchronous syncs do nothing
  bool durable_write_lies = false;  // This planted fault makes the broker acknowledge what no journal holds yet.
  bool library_is_idempotent = true;  // Turning it off is another planted fault.
  ShareFault share_fault = ShareFault::kNone;
  bool tiered = false;
  TierFault tier_fault = TierFault::kNone;
  int shards = 2;
};

class Simulation {
 public:
  explicit Simulation(const SimulationOptions& options);

  // Runs to the end or to the first violation. Returns whether there was none.
  bool run();
  const std::string& violation() const { return violation_; }
  // The violation is a broken promise: a record or an offset that was lost or changed.
  bool promise_broken() const { return model_.broken(); }
  std::string summary() const;
  const Tally& tally() const { return world_.tally(); }

 private:
  void add_clients();
  void add_tiered_clients();
  void add_share_groups();
  template <class Kind, class... Args>
  Kind& add(Args&&... args);

  // --- phases ---
  void disturb_until(uint64_t end_ns);
  void recover();
  void settle();
  void end_broker();
  void verify();
  void check_nothing_was_set_aside();

  // --- the machine ---
  void step();
  template <class Done>
  bool run_until(uint64_t timeout_ns, Done done);
  void start_broker();
  // Starts it, with the power going away during that or the disk in trouble, as drawn. Whether it runs.
  bool start_broker_in_danger();
  void run_into_commit();
  void run_into_disk_work();
  void run_into_store_request();
  void interrupt_broker();
  void shut_down_broker();
  void crash_broker();
  void crash_disk(CrashKind kind);
  void keep_only_prefixes();
  bool failed() const { return !violation_.empty(); }
  void violate(const std::string& what);

  SimulationOptions options_;
  World world_;
  SimDisk disk_;
  SimNetwork network_;
  SimBucket bucket_{world_, options_.tier_fault};
  Model model_;
  DiskTrouble trouble_;
  Context context_;
  SimIo::Shape shape_;
  const int transaction_version_;
  BrokerProcess broker_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<Trimmer*> trimmers_;
  LibraryProducer library_;
  std::optional<ShareWorkload> shares_;
  std::optional<TieredWorkload> tiered_;
  std::string violation_;
};

}  // namespace pelton::sim
