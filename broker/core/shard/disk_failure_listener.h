// The interface through which any layer reports a failed disk. LogDirFailures implements it and decides what follows.
//
// One instance serves the whole process.
#pragma once

#include "reactor/base/result.h"

namespace pelton::storage {
class LogDir;
}

namespace pelton::broker {

struct BrokerShard;

class DiskFailureListener {
 public:
  // Takes the directory offline because its disk returned `error`. Returns false, and leaves the directory online, if
  // it holds the metadata log or if one of its files was merely removed. It may be called on any shard.
  virtual bool report(BrokerShard& here, storage::LogDir& directory, SysError error) = 0;
  // Stops the broker. It must be called on kCatalogShard.
  virtual void metadata_log_failed() = 0;

 protected:
  ~DiskFailureListener() = default;
};

}  // namespace pelton::broker
