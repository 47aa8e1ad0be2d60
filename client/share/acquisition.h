// The records that one ShareFetch response has locked in one partition, and their acknowledgements.
#pragma once

#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <vector>

#include "pelton/share_consumer.h"
#include "pelton/types.h"
#include "reactor/base/uuid.h"

namespace pelton::client::detail {

struct SharePartitionId {
  Uuid topic_id;
  int32_t index = 0;
  friend auto operator<=>(const SharePartitionId&, const SharePartitionId&) = default;
};

// Identifies one share session. The broker releases the session's records when it ends.
struct SessionToken {
  int32_t broker = -1;
  std::atomic<bool> ended{false};
};

// It is immutable, and both threads share it.
struct Acquisition {
  TopicPartition partition;
  SharePartitionId id;
  std::shared_ptr<const SessionToken> session;
};
using AcquisitionPtr = std::shared_ptr<const Acquisition>;

// This type acknowledges offsets that hold no record for the application.
inline constexpr auto kGap = static_cast<AcknowledgeType>(0);

struct AcknowledgedRange {
  int64_t first = 0;
  int64_t last = 0;
  AcknowledgeType type = kGap;
};

struct Acknowledgement {
  AcquisitionPtr source;
  AcknowledgedRange range;
  bool automatic = false;  // The consumer's own renewals do not count for commit().
};
using Acknowledgements = std::vector<Acknowledgement>;

// Extends the last entry if the range continues it.
inline void add_acknowledgement(Acknowledgements& list, const AcquisitionPtr& source, AcknowledgedRange range) {
  if (!list.empty() && list.back().source == source && list.back().range.type == range.type &&
      list.back().range.last + 1 == range.first) {
    list.back().range.last = range.last;
  } else {
    list.push_back({source, range});
  }
}

}  // namespace pelton::client::detail
