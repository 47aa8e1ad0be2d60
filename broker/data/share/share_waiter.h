// ShareWaiter is an entry in the wait queue of a share partition.
#pragma once

#include <cstdint>

#include "reactor/base/intrusive_list.h"

namespace pelton::broker::share {

// A fetch, or a subscription of another shard, in a wait queue. It is unlinked before wake() is called.
class ShareWaiter : public ListHook<ShareWaiter> {
 public:
  // Returns true if it has offered the records to another shard, instead of acquiring them or leaving them.
  virtual bool wake() = 0;

  uint64_t min_bytes = 1;  // With 0, the waiter is woken as soon as the share partition is ready.

 protected:
  ~ShareWaiter() = default;
};

}  // namespace pelton::broker::share
