#include "broker/replica/directories/directory_shard.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/directory_assigner.h"
#include "broker/replica/directories/log_mover.h"
#include "broker/replica/partition/partition_set.h"

namespace pelton::broker {

DirectoryShard::DirectoryShard(BrokerShard& here, PeerShard& peers, ControllerClient& controller,
                               FollowerShard& followers, ThrottleClock& move_clock)
    : assigner_(std::make_unique<DirectoryAssigner>(here, peers, controller, followers)),
      mover_(std::make_unique<LogMover>(here, move_clock, *assigner_)) {}

DirectoryShard::~DirectoryShard() = default;

bool DirectoryShard::ready() const { return assigner_->ready(); }

void DirectoryShard::on_catalog_applied(BrokerShard& here) {
  if (!here.partitions->loaded()) return;
  assigner_->on_catalog_applied();
  mover_->resume(here.partitions->take_future_logs());
}

void DirectoryShard::stop() {
  mover_->stop();
  assigner_->stop();
}

bool DirectoryShard::idle() const { return mover_->idle(); }

}  // namespace pelton::broker
