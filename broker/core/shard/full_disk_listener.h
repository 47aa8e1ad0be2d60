// The interface through which a partition reports that its disk is full. DiskSpace implements it.
//
// One instance serves the whole process, and it may be called on any shard.
#pragma once

namespace pelton::storage {
class LogDir;
}

namespace pelton::broker {

struct BrokerShard;

class FullDiskListener {
 public:
  // `blocks_retention` specifies that retention could not delete segments, and not only that an append was refused.
  virtual void report_full(BrokerShard& here, const storage::LogDir& directory, bool blocks_retention) = 0;

 protected:
  ~FullDiskListener() = default;
};

}  // namespace pelton::broker
