// BrokerVersions: the versions of each API that one broker supports.
#pragma once

#include <array>
#include <cstdint>

#include "pelton/error.h"
#include "proto/messages/api_versions.h"
#include "reactor/base/bytes.h"

namespace pelton::client::detail {

class BrokerVersions {
 public:
  struct Range {
    int16_t min = 0;
    int16_t max = -1;
  };

  // Later versions of ApiVersions add nothing that the client uses, and would cost older brokers a round trip.
  static constexpr int16_t kFirstRequestVersion = 3;

  // Returns the version to try after a broker has rejected version `rejected` with the response `body`.
  static int16_t fallback_version(Bytes body, int16_t rejected);

  void assign(const proto::ApiVersionsResponse& response);
  // Returns the highest stable version from `min` to `max` that the broker supports.
  [[nodiscard]] Expected<int16_t> choose(proto::ApiKey key, int16_t min, int16_t max) const;
  // Returns whether the broker serves this API only while it is the controller, as in a cluster with ZooKeeper.
  [[nodiscard]] bool needs_controller(proto::ApiKey key) const;
  [[nodiscard]] int16_t transaction_version() const { return transaction_version_; }
  [[nodiscard]] bool takes_numbered_markers() const { return numbered_markers_; }
  [[nodiscard]] Range range(proto::ApiKey key) const { return ranges_.at(static_cast<size_t>(key)); }

 private:
  std::array<Range, 256> ranges_;
  int16_t transaction_version_ = 0;
  bool numbered_markers_ = false;
};

}  // namespace pelton::client::detail
