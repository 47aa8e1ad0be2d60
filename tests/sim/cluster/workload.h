// The topics and clients of a cluster run, and the checks of what the clients see.
//
// The clients and the model are those of the single-node simulation. Most of those clients have one connection, so
// their topics have one partition. Two further topics are outside the model and only have their replicas compared: one
// is compacted, and the other is trimmed and recreated.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/client/client.h"
#include "tests/sim/cluster/damage.h"
#include "tests/sim/cluster/replica_checks.h"
#include "tests/sim/cluster/requests.h"
#include "tests/sim/share_workload.h"
#include "tests/sim/tiered/tiered_workload.h"

namespace pelton::sim {

// Returns 2 or 3 brokers in random order.
BrokerIds draw_replicas(World& world);

class Workload final : private ExpectedErrors {
 public:
  // Creates the topics and starts the clients.
  explicit Workload(Cluster& cluster);

  void add_share_groups(ShareFault fault);

  bool clocks_jumped = false;
  bool disks_failed = false;

  Damage& damage() { return damage_; }
  // Returns whether the topic keeps its records on all replicas, and all its readers can repeat a fetch.
  bool tolerates_damage(const std::string& topic) const;
  void recreate_scratch_topic();
  // Call when the faults have ended. It requires progress, reads everything back, and returns a summary.
  std::string finish();

 private:
  bool shows() const override { return disks_failed; }
  bool explains(proto::ErrorCode error) const override;
  bool stalls() const override { return true; }
  bool clocks_differ() const override { return clocks_jumped; }
  bool uses_deposed_coordinator(uint16_t port, std::string_view transactional_id) const override;
  Bytes intact_prefix(Bytes records) const override { return damage_.intact_prefix(records); }

  template <class Kind, class... Args>
  Kind& add(const Route& route, Args&&... args);
  void add_clients();
  void create_topic(const std::string& name, int32_t partitions, bool synced, Configs configs = {});
  uint64_t leader_term(uint16_t port, const SharePartition& partition);
  void tick();
  void refresh_routes();
  void learn(const Route& route, int32_t leader_epoch, int32_t leader);
  int32_t known_leader(const Route& route) const;
  void on_unclean_election(const Route& route);
  void check_latest(size_t topic);
  void read_from_any_replica(size_t topic);
  void write_unmodeled();
  void await_commits();

  Cluster& cluster_;
  World& world_;
  Caller caller_{cluster_};
  Damage damage_{cluster_};
  CommitWatch commits_{cluster_};
  Routes routes_{broker_port(kBrokerIds[0])};
  Model model_;
  Context context_;
  std::vector<std::unique_ptr<Client>> clients_;
  // These clients leave a deposed leader as soon as any client knows its successor. The others stay until an error.
  std::vector<Client*> eager_clients_;
  std::optional<ShareWorkload> shares_;
  std::optional<TieredWorkload> tiered_;
};

}  // namespace pelton::sim
