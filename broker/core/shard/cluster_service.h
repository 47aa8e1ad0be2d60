// A subsystem that each shard runs only when the broker is a member of a cluster.
#pragma once

#include "broker/core/shard/metadata_listener.h"

namespace pelton::broker {

class ClusterService : public MetadataListener {
 public:
  virtual ~ClusterService() = default;
  // A service that is not started stays idle, and receives no other call of this interface.
  virtual void start() {}
  // Shutdown calls this after the controller has moved leadership away, and before the logs are synced and closed.
  virtual void stop() {}
  // After stop(), the event loop runs until this returns true.
  [[nodiscard]] virtual bool idle() const { return true; }
};

}  // namespace pelton::broker
