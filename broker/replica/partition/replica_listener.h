// The interface through which higher layers follow the logs of their shard's replicas.
//
// Listeners are registered with PartitionSet::add_listener before the event loops start. They are called in that order,
// possibly from inside an operation on the log, so they should only take note and do their work later.
#pragma once

#include <cstdint>

#include "broker/replica/rules/replica_condition.h"

namespace pelton::broker {

class Partition;

class ReplicaListener {
 public:
  // The partition has joined the set, possibly at startup or with an offline log.
  virtual void on_replica_added(Partition& /*partition*/) {}
  // The replica has got a usable log without a change of the catalog. The log was opened after startup, loaded again,
  // or created late. The partition already has its role.
  virtual void on_log_opened(Partition& /*partition*/) {}
  // The log has failed or could not be opened, so Log::failed() is true.
  virtual void on_log_offline(Partition& /*partition*/) {}
  // The log is online, but could not be written or read just now. It is only called in a cluster.
  virtual void on_impaired(Partition& /*partition*/, Impairment /*cause*/) {}
  // The replica's ReplicaCondition has changed without a change of the catalog.
  virtual void on_condition_changed(Partition& /*partition*/) {}
  // A part of the log may be damaged.
  virtual void on_suspected(Partition& /*partition*/, const Suspicion& /*cause*/) {}
  // Damage has been found at this offset. The call may come from inside a lookup.
  virtual void on_damaged(Partition& /*partition*/, int64_t /*offset*/) {}
  // The partition has been retired and is destroyed after this call. Another one may follow with the same topic id and
  // index, even though the catalog has not changed.
  virtual void on_replica_removed(Partition& /*partition*/) {}

 protected:
  ~ReplicaListener() = default;
};

}  // namespace pelton::broker
