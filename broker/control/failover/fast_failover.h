// FastFailover: watches the other brokers, and asks the controller to fence one whose process has died.
//
// It belongs to kCatalogShard and does nothing unless pelton.failover.fast is set. docs/design/failover.md has its
// rules.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/control/failover/failover_status.h"
#include "broker/control/failover/peer_watch.h"

namespace pelton::broker {

struct BrokerInfo;

class FastFailover {
 public:
  // The owner keeps `controller_id` current.
  FastFailover(BrokerShard& here, PeerShard& peers, const int32_t& controller_id, FailoverStatus& status);
  ~FastFailover();

  // Call when the shard has a new catalog.
  void review_soon();
  // The event loop must then run until idle() is true.
  void stop();
  [[nodiscard]] bool idle() const;

 private:
  // The address is fixed, so that the report reaches the controller whose setting was read.
  struct Report {
    std::unique_ptr<Peer> connection;
    int32_t controller = -1;
    std::optional<PeerAddress> address;
    std::optional<bool> unclean_default;  // It is empty until the controller has responded.
  };
  struct Watched {
    int32_t id = -1;
    std::unique_ptr<PeerWatch> watch;  // It exists while the broker is active.
    Report report;
    bool in_flight = false;
    int64_t reported_epoch = -1;
    uint64_t calm_since_ns = 0;  // It is set by each report, and whenever the peer becomes active.
    std::string listeners;       // This is the dynamic value of the broker's key `listeners`.
    uint64_t listeners_settle_ns = 0;
  };

  void review();
  void review_at(uint64_t time_ns);
  void follow_catalog();
  void follow(const BrokerInfo& broker);
  void close_watch(Watched& peer);
  bool should_report(Watched& peer);
  // Always returns false.
  bool withhold(Watched& peer, WithholdReason reason, std::string_view topic = {});
  void advance_report(Watched& peer);
  void read_unclean_default(Report& report);
  void send_report(Watched& peer);

  BrokerShard& here_;
  Loop& loop_;
  PeerShard& peers_;
  const int32_t& controller_id_;
  FailoverStatus& status_;
  bool enabled_;
  std::map<int32_t, Watched> watched_;
  std::vector<std::unique_ptr<PeerWatch>> closing_;
  Timer timer_ = Timer::bind<&FastFailover::review>(this);
};

}  // namespace pelton::broker
