// BrokerLifecycle: registers this broker with the active controller and sends its heartbeats.
//
// The requests reflect MembershipStatus, which the owner advances. It belongs to kCatalogShard, has a connection of its
// own, and waits neither for a disk nor for a publication.
//
// A heartbeat is sent early when a directory fails, when the configuration changes, when the broker is fenced, and when
// another broker's controlled shutdown waits for this broker's offset.
//
// If the broker's listeners differ from those in the metadata, it registers again after an accepted heartbeat. The
// incarnation id is the same, so the controller amends the registration and keeps its epoch and leaderships.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/control/cluster/membership_status.h"
#include "broker/control/cluster/shard_probes.h"
#include "broker/core/metadata/replay.h"
#include "broker/network/peer/peer.h"
#include "reactor/base/log.h"

namespace pelton::proto {
struct BrokerHeartbeatRequest;
struct BrokerHeartbeatResponse;
struct BrokerRegistrationResponse;
}  // namespace pelton::proto

namespace pelton::broker {

class BrokerLifecycle {
 public:
  class Listener {
   public:
    virtual void on_registered(int64_t broker_epoch) = 0;
    virtual void on_heartbeat_ended(bool accepted) = 0;
    // The active controller fences a silent broker after this time, as far as this broker can tell.
    virtual void on_session_timeout(int32_t timeout_ms) = 0;
    // The controller allows the shutdown. No further heartbeat is sent.
    virtual void on_released() = 0;
    // The broker cannot continue. `reason` is one sentence for the operator.
    virtual void fail(std::string reason) = 0;

   protected:
    ~Listener() = default;
  };

  BrokerLifecycle(BrokerShard& here, PeerShard& peers, MembershipStatus& status, ShardProbes& probes,
                  Listener& listener);

  // `config` includes the dynamic listeners. `previous_epoch` is -1 unless the last shutdown was clean.
  void start(const BrokerConfig& config, Uuid incarnation, int64_t previous_epoch);
  [[nodiscard]] bool started() const { return !incarnation_.is_zero(); }
  // Call when the logs are loaded.
  void allow_unfencing();
  // Sends the next heartbeat without waiting for the interval.
  void hurry();
  void stop();
  // Returns why the last request failed, or an empty text if it succeeded.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  void tick();
  void schedule(int64_t delay_ms);
  void retry(std::string problem, LogLevel level = LogLevel::kWarn);
  bool shards_are_running();
  void watch_directories();
  void send_registration();
  void on_registration(const proto::BrokerRegistrationResponse& response);
  [[nodiscard]] bool should_amend() const;
  void amend_registration();
  void on_amended(const proto::BrokerRegistrationResponse& response);
  void send_heartbeat();
  void build_heartbeat(proto::BrokerHeartbeatRequest& request);
  void on_heartbeat(const proto::BrokerHeartbeatResponse& response);
  void read_session_timeout();

  BrokerShard& here_;
  PeerShard& peers_;
  MembershipStatus& status_;
  ShardProbes& probes_;
  Listener& listener_;
  std::unique_ptr<Peer> controller_;  // It exists between start() and stop().
  Uuid incarnation_;
  int64_t previous_epoch_ = -1;
  std::vector<BrokerRegistration::Endpoint> endpoints_;
  std::vector<Uuid> registered_dirs_;
  std::vector<Uuid> cordoned_dirs_;
  std::vector<Uuid> offline_dirs_;
  size_t sent_offline_dirs_ = 0;
  std::optional<uint64_t> report_deadline_ns_;  // It is set while the controller has not confirmed offline_dirs_.
  uint64_t due_ns_ = 0;                         // This is the time of the next request.
  std::optional<uint64_t> first_refusal_ns_;
  uint64_t next_amendment_ns_ = 0;
  int32_t described_epoch_ = -1;               // The session timeout of this epoch's controller has been requested.
  std::optional<int32_t> session_timeout_ms_;  // It is 0 if the controller has not revealed it.
  bool want_fence_ = true;
  bool stalled_ = false;
  std::string problem_;
  Timer timer_ = Timer::bind<&BrokerLifecycle::tick>(this);
};

}  // namespace pelton::broker
