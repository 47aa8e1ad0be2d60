// The interface through which any layer reports a failed or full disk. LogDirFailures implements it.
//
// One instance serves the whole process.
#pragma once

#include "reactor/base/result.h"
#include "reactor/core/io.h"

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
  // Reports a segment file of this shard that could not be read, although its directory stays online.
  virtual void report_unreadable(BrokerShard& here, FileFd file) = 0;
  // In a cluster, tests the disk in the background, and fails all logs in the directory if the disk has failed.
  virtual void probe(BrokerShard& here, storage::LogDir& directory) = 0;
  // `blocks_retention` specifies that retention could not delete segments, and not only that an append was refused.
  virtual void report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention) = 0;
  // Stops the broker. It must be called on kCatalogShard.
  virtual void metadata_log_failed() = 0;

 protected:
  ~DiskFailureListener() = default;
};

}  // namespace pelton::broker
