// The counters of fast failover, for metrics.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace pelton::broker {

// The reasons for not reporting a peer that seems dead. docs/failover.md explains them.
enum class WithholdReason : uint8_t {
  kAlreadyReported,
  kFenced,
  kListenerChanged,
  kSeveralPeers,
  kUncleanElection,
  kLastInSync,
  kNoController,
  kStillConnected,
};

struct FailoverStatus {
  // The index is a WithholdReason.
  static constexpr std::array<std::string_view, 8> kReasons{"already_reported", "fenced",           "listener_changed",
                                                            "several_peers",    "unclean_election", "last_in_sync",
                                                            "no_controller",    "still_connected"};

  uint64_t watched_peers = 0;  // These peers have an established connection.
  uint64_t accepted_reports = 0;
  uint64_t failed_reports = 0;
  std::array<uint64_t, kReasons.size()> withheld{};
};

}  // namespace pelton::broker
