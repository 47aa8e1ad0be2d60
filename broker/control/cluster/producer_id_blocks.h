// ProducerIdBlocks: hands out producer ids from blocks that the controller allocates. It belongs to kCatalogShard.
//
// It keeps one block in reserve, so that new producers can start while the controllers are down.
#pragma once

#include <cstdint>
#include <deque>

#include "broker/core/request/controller_client.h"
#include "broker/network/peer/peer.h"

namespace pelton::broker {

class ProducerIdBlocks {
 public:
  ProducerIdBlocks(BrokerShard& here, PeerShard& peers);

  void next_producer_id(ProducerIdWaiter& waiter);
  // Requests a block unless enough ids are left.
  void refill();
  // Fails the waiters. The remaining ids are still handed out.
  void stop();

 private:
  struct Block {
    int64_t next;
    int64_t end;
  };

  // A waiter for which no id is left gets a retriable error.
  void complete(ProducerIdWaiter& waiter);
  void complete_all();

  BrokerShard& here_;
  Peer controller_;
  std::deque<Block> blocks_;  // It has at most two entries, and none is empty.
  int64_t allocated_end_ = 0;
  IntrusiveList<ProducerIdWaiter, ProducerIdWaiterTag> waiters_;
  bool stopped_ = false;
};

}  // namespace pelton::broker
