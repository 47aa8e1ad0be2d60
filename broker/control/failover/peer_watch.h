// PeerWatch: keeps a connection to one registration of another broker, and collects the evidence of its death.
//
// Each connection follows a probe, which connects and closes. The first probe finds the numeric address. After the end
// of an established connection, the probes go to that address, and only their refusal is evidence.
//
// It belongs to kCatalogShard. It may be destroyed after close(), when it is idle().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/network/peer/peer.h"
#include "broker/network/peer/peer_security.h"
#include "reactor/tls/dialer.h"

namespace pelton::broker {

class PeerWatch final : private client::detail::ConnectionListener {
 public:
  struct Target {
    bool operator==(const Target&) const = default;

    int64_t epoch;
    PeerAddress address;
  };
  struct Evidence {
    uint64_t refused_ns;
    uint64_t expires_ns;
  };

  // `changed` runs when the result of a query may have changed. It must not call the watch.
  PeerWatch(BrokerShard& here, PeerSecurity& security, Target target, std::function<void()> changed);

  [[nodiscard]] const Target& target() const { return target_; }
  [[nodiscard]] bool connected() const { return connected_; }
  // Returns whether the latest probe was refused.
  [[nodiscard]] bool refuses() const { return refuses_; }
  [[nodiscard]] const std::optional<Evidence>& evidence() const { return evidence_; }
  // New evidence then needs another established connection.
  void discard_evidence();
  // Returns whether the peer has responded to a request from this time or later. If it has not, a request is sent.
  bool confirm_alive(uint64_t since_ns);

  void close();
  [[nodiscard]] bool idle() const { return connection_.idle() && dialer_.idle(); }

 private:
  void probe();
  void on_probed(int32_t result);
  void probe_later();
  void ping();
  void on_can_send(client::detail::Connection& connection) override;
  void on_disconnected(client::detail::Connection& connection, const PeerError& error) override;

  Loop& loop_;
  PeerSecurity& security_;
  const Target target_;
  const std::function<void()> changed_;
  const uint64_t evidence_lifetime_ns_;
  client::detail::ClientConfig config_;
  std::unique_ptr<client::detail::Authenticator> authenticator_;
  client::detail::Connection connection_;
  BufferPool send_pool_{loop_, size_t{1} << 20, size_t{512} << 10};
  SendTurns send_turns_{loop_};
  Dialer dialer_{loop_};
  std::string numeric_host_;
  std::optional<Evidence> evidence_;
  uint64_t suspect_until_ns_ = 0;  // Until this time, a refusal counts as evidence.
  uint64_t alive_ns_ = 0;          // The latest request that got a response was sent at this time.
  int64_t probe_delay_ms_ = 0;
  bool connected_ = false;
  bool refuses_ = false;
  bool closed_ = false;
  Completion probed_ = Completion::bind<&PeerWatch::on_probed>(this);
  Timer probe_timer_ = Timer::bind<&PeerWatch::probe>(this);
  Timer ping_timer_ = Timer::bind<&PeerWatch::ping>(this);
};

}  // namespace pelton::broker
