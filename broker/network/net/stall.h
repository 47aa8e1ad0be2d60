// Describes connections that wait for their client. The broker tolerates them for as long as connections.max.idle.ms
// allows, and closes them earlier only when another client needs a resource that they hold.
//
// Progress is sampled only in the scans for stalled connections, so it costs nothing otherwise. Time in which the
// broker does not read a connection is not held against it, except in the queue for receive buffers, because unfinished
// requests can fill the pool and then all wait for more.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace pelton::broker {

// A connection stalls if it has sent neither its first request nor kStallProgressBytes of it after this time.
inline constexpr uint64_t kFirstRequestPatienceNs = 2'000'000'000;
// An established connection stalls if it transfers less than kStallProgressBytes of a request or response in this time.
inline constexpr uint64_t kTransferPatienceNs = 5'000'000'000;
inline constexpr int64_t kStallProgressBytes = int64_t{128} * 1024;
// An unfinished request loses its buffer after it has waited this long for a larger one in a queue that does not move.
inline constexpr uint64_t kBufferPatienceNs = 30'000'000'000;

// A request is overdue if it holds its receive buffer for this long. It then probably waits for a stalled party.
inline constexpr uint64_t kOverdueNs = 2'000'000'000;

// The pool buffers that a connection holds.
struct HeldFrames {
  size_t bytes = 0;
  bool overdue = false;  // One of its requests is overdue.
  bool parked = false;   // Only unread bytes hold them, and a throttle or a late response keeps those from being read.
};

// Orders the connections that may be closed. The smallest rank goes first.
struct ShedRank {
  bool established = true;  // The client has sent a complete request.
  uint64_t since_ns = 0;    // The time of its last activity or progress.

  friend auto operator<=>(const ShedRank&, const ShedRank&) = default;
};

// Selects the connections that may be closed to free connection slots.
struct ShedFilter {
  bool stalled_only = false;        // Otherwise every connection qualifies, and the least recently used one goes first.
  std::optional<bool> controllers;  // If it is not set, both clients and controllers qualify.
  std::string protected_listener;
  std::optional<std::string> only_listener;

  bool accepts(const std::string& listener, bool is_controller) const {
    return is_controller == controllers.value_or(is_controller) && listener != protected_listener &&
           (!only_listener || listener == *only_listener);
  }
};

}  // namespace pelton::broker
