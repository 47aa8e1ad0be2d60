// The rule for a leader that none of its followers can reach (docs/design/replicas.md#an-isolated-leader).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "broker/network/peer/controller_contact.h"

namespace pelton::broker {

class IsrState;
struct IsrContext;

// The time at which each other broker last sent any Fetch request to this one, or was unfenced. Any thread may use it.
class FollowerContacts {
 public:
  void record(int32_t broker, uint64_t now_ns);
  [[nodiscard]] uint64_t last_fetch_ns(int32_t broker) const;

 private:
  // Brokers whose ids differ by a multiple of this prime share an entry, which can only prevent a handover.
  static constexpr size_t kEntries = 1021;

  std::array<std::atomic<uint64_t>, kEntries> fetched_ns_{};
};

enum class Isolation : uint8_t {
  kNone,
  kHandOver,
  kKeepLeading,  // The leader is isolated, but a handover would lose records or might not help.
};

struct IsolationFacts {
  int64_t high_watermark = 0;
  FencingHorizon horizon;
  uint64_t fetch_wait_ns = 0;  // A follower that waits for its response is silent for this long.
};

[[nodiscard]] Isolation judge_isolation(const IsrState& state, const FollowerContacts& contacts,
                                        const IsrContext& context, const IsolationFacts& facts);

}  // namespace pelton::broker
