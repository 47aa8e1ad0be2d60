// Who leads the partitions whose only replica this node is: this node, unless the log directory they lie in is not
// there. Then nobody does, as with Apache Kafka, until a start finds the directory again. After a crash a new leader
// epoch begins where records may be gone that consumers have seen.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "broker/control/controller/writer.h"
#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "broker/core/shard/broker_shard.h"

namespace pelton::broker {

enum class LeadersAt : uint8_t {
  kStart,       // where a partition was found is what counts, and is noted (directories may have been moved)
  kLostLogDir,  // while the broker runs the catalog knows where each lies
};

// Adds the changes that make the catalog say so. Apache Kafka leaves partitions without a leader when it stops, too.
void plan_leaders(const CatalogReplay& state, const BrokerShard& here, LeadersAt when, MetadataRecords& records);

class LeaderPlanner;

// A log directory went offline: it leaves the node's registration, and its partitions have no leader.
class LostLogDirChange final : public CatalogChange {
 public:
  explicit LostLogDirChange(const BrokerShard& here);
  ~LostLogDirChange() override;
  bool makes_nothing() const override { return true; }
  bool plan(const CatalogReplay& state, MetadataRecords& records, WorkStep& step) override;
  void done(proto::ErrorCode) override {}

 private:
  void plan_registration(const CatalogReplay& state, MetadataRecords& records) const;

  const BrokerShard& here_;
  std::unique_ptr<LeaderPlanner> leaders_;  // It may refer to the state, because this change is never only validated.
  std::string next_topic_;
  size_t next_partition_ = 0;
};

}  // namespace pelton::broker
