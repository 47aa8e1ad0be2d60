// PeerLink: the connection and the queue behind a Peer.
//
// The PeerShard owns it, because it has to outlive its Peer until the kernel has finished with the socket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "broker/network/peer/name_watch.h"
#include "broker/network/peer/peer.h"
#include "broker/network/peer/peer_security.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class PeerLink final : private client::detail::ConnectionListener {
 public:
  PeerLink(BrokerShard& here, PeerShard& peers, int32_t target, std::optional<PeerAddress> fixed, int32_t timeout_ms);
  ~PeerLink() override;

  bool enqueue(std::unique_ptr<PeerCall> call);
  [[nodiscard]] size_t pending() const { return queue_.size() + in_flight_.size(); }
  void set_max_in_flight(int32_t requests) { config_.max_in_flight = requests; }
  [[nodiscard]] uint64_t reauthentication_ns() const { return connection_.reauthentication_ns(); }
  [[nodiscard]] const client::detail::BrokerVersions& versions() const { return connection_.versions(); }
  // Drops the connection if the target has restarted, or has another address now, or none.
  void follow_target();
  [[nodiscard]] bool connected() const { return connection_.active() && !connecting_; }
  // Drops the connection. The calls in flight fail, and the queued calls use a new connection.
  void reconnect() { connection_.disconnect({client::ErrorCode::kClosed, "The connection does not respond"}); }
  // The Peer is gone.
  void abandon();
  [[nodiscard]] bool abandoned() const { return abandoned_; }
  [[nodiscard]] bool idle() const { return connection_.idle() && name_watch_.idle(); }

 private:
  [[nodiscard]] std::optional<PeerAddress> address() const;
  [[nodiscard]] PeerListener listener() const;
  [[nodiscard]] int64_t target_epoch() const;
  void advance();
  void on_response(client::detail::Response& response);
  void on_stalled();
  void on_stranded();
  void fail_queued(const PeerError& error, size_t count);
  void on_can_send(client::detail::Connection& connection) override;
  void on_disconnected(client::detail::Connection& connection, const PeerError& error) override;

  BrokerShard& here_;
  PeerShard& peers_;
  const int32_t target_;
  const std::optional<PeerAddress> fixed_;
  client::detail::ClientConfig config_;
  std::unique_ptr<client::detail::Authenticator> authenticator_;
  client::detail::NetworkCounters counters_;
  client::detail::Connection connection_;
  NameWatch name_watch_;
  std::deque<std::unique_ptr<PeerCall>> queue_;
  std::vector<std::unique_ptr<PeerCall>> in_flight_;
  PeerError stall_cause_;      // The queued calls fail with it when stalled_ fires.
  int64_t dialed_epoch_ = -1;  // This was the broker's epoch at the start of the last attempt.
  bool connecting_ = false;
  bool lost_response_ = false;
  bool abandoned_ = false;
  TurnEnd advance_ = TurnEnd::bind<&PeerLink::advance>(this, kPhaseSend);
  Timer stalled_ = Timer::bind<&PeerLink::on_stalled>(this);
};

}  // namespace pelton::broker
