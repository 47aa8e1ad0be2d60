// The interface through which higher layers learn of metadata changes on their shard.
//
// Listeners are registered in BrokerShard::metadata_listeners before the event loops start, and they are called in that
// order. A listener must live until its shard's event loop has stopped.
#pragma once

namespace pelton::broker {

struct BrokerShard;

class MetadataListener {
 public:
  // BrokerShard::config has new values.
  virtual void on_config_changed() {}
  // The shard's partitions match BrokerShard::catalog. This is also called when a partition that could not be created
  // at first has been created.
  virtual void on_catalog_applied(BrokerShard& /*here*/) {}

 protected:
  ~MetadataListener() = default;
};

}  // namespace pelton::broker
