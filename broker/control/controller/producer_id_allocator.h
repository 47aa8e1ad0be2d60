// ProducerIdAllocator hands out the producer ids of a single node, from blocks that are committed to the metadata log.
//
// It belongs to kCatalogShard, and must live until the writer has stopped.
#pragma once

#include <cstdint>

#include "broker/core/request/controller_client.h"

namespace pelton::broker {

class CatalogWriter;

class ProducerIdAllocator {
 public:
  ProducerIdAllocator(CatalogWriter& writer, int32_t node_id) : writer_(writer), node_id_(node_id) {}

  // See ControllerClient::next_producer_id().
  void next_producer_id(ProducerIdWaiter& waiter);

 private:
  class ProducerIdBlock;

  void hand_out_producer_ids();
  void on_producer_ids(proto::ErrorCode error, int64_t first);

  CatalogWriter& writer_;
  int32_t node_id_;
  IntrusiveList<ProducerIdWaiter, ProducerIdWaiterTag> producer_id_waiters_;
  int64_t next_producer_id_ = 0;
  int64_t producer_id_block_end_ = 0;
  bool block_requested_ = false;
};

}  // namespace pelton::broker
