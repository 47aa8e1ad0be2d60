// PeerShard: the state that one shard's connections to other nodes share. It outlives every Peer of its shard.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/core/shard/cluster_service.h"
#include "broker/network/peer/controller_contact.h"
#include "broker/network/peer/follower_contacts.h"
#include "broker/network/peer/peer.h"
#include "broker/network/peer/peer_security.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class PeerShard final : public ClusterService {
 public:
  struct VersionRange {
    int16_t min;
    int16_t max;
  };

  PeerShard(BrokerShard& here, const Sharded<PeerShard>& all, sasl::SaslShard& sasl);
  ~PeerShard() override;

  // The metadata observer reports the active controller to every shard.
  void set_controller(std::optional<PeerAddress> address);
  [[nodiscard]] const std::optional<PeerAddress>& controller() const { return controller_; }
  // Returns the versions of an API at the controller to which the catalog's shard connected last. The range is empty
  // if the controller lacks the API.
  [[nodiscard]] VersionRange controller_versions(proto::ApiKey key) const;
  // All shards get these two objects of the catalog's shard.
  [[nodiscard]] ControllerContact& controller_contact() const;
  [[nodiscard]] FollowerContacts& follower_contacts() const;

  void on_catalog_applied(BrokerShard& here) override;
  // Closes every connection. All later calls fail.
  void stop() override;
  [[nodiscard]] bool idle() const override;
  [[nodiscard]] bool stopped() const { return stopped_; }
  PeerSecurity& security() { return security_; }

 private:
  friend class Peer;
  friend class PeerLink;

  PeerLink& adopt(std::unique_ptr<PeerLink> link);
  proto::Arena& arena() { return arena_; }
  // Logs a failed connection, with a rate limit for each target and kind of error.
  void report(int32_t target, const PeerError& error);
  void set_controller_versions(const client::detail::BrokerVersions& versions);
  void follow_targets();
  void collect_soon();
  void collect();

  BrokerShard& here_;
  const Sharded<PeerShard>& all_;
  PeerSecurity security_;
  std::optional<PeerAddress> controller_;
  // The index is the API key. Other shards read the array of the catalog's shard.
  std::array<std::atomic<VersionRange>, 256> controller_versions_;
  ControllerContact contact_;
  FollowerContacts follower_contacts_;
  std::shared_ptr<const void> followed_brokers_;
  std::vector<std::unique_ptr<PeerLink>> links_;
  std::map<std::pair<int32_t, client::ErrorCode>, uint64_t> next_report_ns_;
  proto::Arena arena_{0};
  bool stopped_ = false;
  Timer collect_ = Timer::bind<&PeerShard::collect>(this);
};

}  // namespace pelton::broker
