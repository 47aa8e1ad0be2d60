// Membership: takes this broker into a KRaft cluster, keeps every shard's catalog current, and takes it out again.
//
// It belongs to kCatalogShard and outlives the event loops. docs/design/membership.md describes the steps.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "broker/control/cluster/membership_status.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"

namespace pelton::broker {

class PeerShard;
class ProducerIdBlocks;
struct BrokerRegistration;

class Membership {
 public:
  struct Hooks {
    // Returns whether DirectoryShard::ready() holds on every shard.
    std::function<bool()> directories_ready;
    // Every shard shows a new catalog.
    std::function<void()> published;
    // A heartbeat has been accepted, or has failed.
    std::function<void(bool accepted)> heartbeat_ended;
    // See BrokerLifecycle::Listener::on_session_timeout().
    std::function<void(int32_t timeout_ms)> session_timeout;

    // Each of the remaining functions runs at most once.

    // Prepares the log directories for the registration, and returns the incarnation id. The argument may be null.
    std::function<Result<Uuid, std::string>(const BrokerRegistration* previous)> prepare;
    // Loads the partitions of the first catalog on every shard. The broker is registered and fenced.
    std::function<Result<void, std::string>(std::shared_ptr<const CatalogSnapshot>)> load;
    // Every shard shows the broker as unfenced.
    std::function<void()> serve;
    // The broker cannot join or stay, and must be stopped. The argument is one sentence for the operator.
    std::function<void(std::string)> failed;
  };

  // `previous_epoch` is -1 unless the last shutdown was clean.
  static std::unique_ptr<Membership> create(BrokerShard& here, const Sharded<PeerShard>& peers,
                                            ProducerIdBlocks& producer_ids, int64_t previous_epoch, Hooks hooks);
  virtual ~Membership() = default;

  // May be called before the event loop runs.
  virtual void join() = 0;
  // Starts the controlled shutdown. The event loop then runs until has_left() is true.
  virtual void leave() = 0;
  [[nodiscard]] virtual bool has_left() const = 0;
  [[nodiscard]] virtual const MembershipStatus& status() const = 0;
};

}  // namespace pelton::broker
