// The source of producer ids: the metadata log on a single node, and the controller in a cluster.
#pragma once

#include <cstdint>

#include "proto/messages/error_code.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker {

struct ProducerIdWaiterTag;
struct ProducerIdWaiter : ListHook<ProducerIdWaiterTag> {
  void* owner = nullptr;
  void (*ready)(void* owner, proto::ErrorCode error, int64_t producer_id) = nullptr;
};

class ProducerIdSource {
 public:
  // Provides an id that has never been used. `ready` runs once on kCatalogShard, possibly inside this call.
  virtual void next_producer_id(ProducerIdWaiter& waiter) = 0;

 protected:
  ~ProducerIdSource() = default;
};

}  // namespace pelton::broker
