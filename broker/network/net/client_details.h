// What the status page shows about a client beyond its ConnectionInfo.
//
// Unlike ConnectionInfo, it may change with any ApiVersions request, so only the connection's shard reads it. It
// migrates with the connection.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/core/shard/inbound_peers.h"

namespace pelton::broker {

// The bytes are those of whole requests and responses with their size fields, without TLS.
struct ClientTraffic {
  uint64_t requests = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
};

class ClientDetails {
 public:
  // Each text is cut to this length, so that a client cannot make its connection expensive.
  static constexpr size_t kMaxTextBytes = 100;

  explicit ClientDetails(uint64_t connected_ns) : connected_ns_(connected_ns) {}

  void set(std::string_view client_id, std::string_view software_name, std::string_view software_version) {
    client_id = client_id.substr(0, kMaxTextBytes);
    software_name = software_name.substr(0, kMaxTextBytes);
    texts_.assign(client_id).append(software_name).append(software_version.substr(0, kMaxTextBytes));
    name_start_ = static_cast<uint8_t>(client_id.size());
    version_start_ = static_cast<uint8_t>(client_id.size() + software_name.size());
  }

  // These are empty until the client has sent them in an ApiVersions request.
  std::string_view client_id() const { return texts().substr(0, name_start_); }
  std::string_view software_name() const { return texts().substr(name_start_, version_start_ - name_start_); }
  std::string_view software_version() const { return texts().substr(version_start_); }
  uint64_t connected_ns() const { return connected_ns_; }
  ClientTraffic& traffic(uint64_t now_ns) {
    if (now_ns >= newer_.time_ns + kRateWindowNs) {
      const bool was_idle = now_ns >= newer_.time_ns + (2 * kRateWindowNs);
      older_ = was_idle ? Mark{now_ns - kRateWindowNs, traffic_} : newer_;
      newer_ = {now_ns, traffic_};
    }
    return traffic_;
  }
  const ClientTraffic& traffic() const { return traffic_; }
  // Returns the counter's growth per second in the last 5 to 15 s, rounded up.
  uint64_t rate(uint64_t ClientTraffic::* counter, uint64_t now_ns) const {
    if (now_ns >= newer_.time_ns + (2 * kRateWindowNs)) return 0;
    const Mark& from = now_ns >= newer_.time_ns + kRateWindowNs ? newer_ : older_;
    const uint64_t elapsed_ms = (std::max(now_ns, from.time_ns + kRateWindowNs) - from.time_ns) / 1'000'000;
    return (((traffic_.*counter - from.traffic.*counter) * 1000) + elapsed_ms - 1) / elapsed_ms;
  }

  InboundPeers::Token peer;  // It is set while another broker has this connection open.

 private:
  static_assert(2 * kMaxTextBytes <= UINT8_MAX);

  static constexpr uint64_t kRateWindowNs = 5'000'000'000;

  struct Mark {
    uint64_t time_ns = 0;
    ClientTraffic traffic{};
  };

  std::string_view texts() const { return texts_; }

  std::string texts_;  // The three texts share one allocation.
  uint64_t connected_ns_;
  ClientTraffic traffic_;
  Mark older_{connected_ns_};
  Mark newer_{connected_ns_};
  uint8_t name_start_ = 0;
  uint8_t version_start_ = 0;
};

}  // namespace pelton::broker
