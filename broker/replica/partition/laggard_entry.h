// The state that a LaggardWatch (broker/replica/isr/laggard_watch.h) keeps in each led partition, so that watching one
// allocates nothing. It ends with the leadership.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "broker/replica/rules/follower_stall.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

class Partition;

struct LaggardEntry : ListHook<LaggardEntry> {
  // The queries of the remaining followers share this object, because they may outlive the entry.
  struct Survey {
    size_t pending = 0;
    bool intact = true;
  };

  Partition* partition = nullptr;
  FollowerStall stall;
  int32_t partition_epoch = -1;  // The stall was seen with this epoch's ISR.
  bool surveyed = false;         // `survey` belongs to the present stall.
  uint64_t since_ns = 0;
  std::shared_ptr<Survey> survey;
};

}  // namespace pelton::broker
