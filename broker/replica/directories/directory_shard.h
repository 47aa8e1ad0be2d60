// DirectoryShard: the log directories of one shard's replicas. It also exists on a single node.
#pragma once

#include <memory>

#include "broker/core/shard/cluster_service.h"

namespace pelton::broker {

class ControllerClient;
class ThrottleClock;
class DirectoryAssigner;
class FollowerShard;
class LogMover;
class PeerShard;

class DirectoryShard final : public ClusterService {
 public:
  DirectoryShard(BrokerShard& here, PeerShard& peers, ControllerClient& controller, FollowerShard& followers,
                 ThrottleClock& move_clock);
  ~DirectoryShard() override;

  // Returns whether the broker may be unfenced as far as this shard is concerned: every log has been opened, and the
  // metadata shows each replica in its directory, or as lost. Any shard may call it.
  [[nodiscard]] bool ready() const;
  LogMover& mover() { return *mover_; }

  void on_catalog_applied(BrokerShard& here) override;
  void stop() override;
  [[nodiscard]] bool idle() const override;

 private:
  std::unique_ptr<DirectoryAssigner> assigner_;
  std::unique_ptr<LogMover> mover_;
};

}  // namespace pelton::broker
