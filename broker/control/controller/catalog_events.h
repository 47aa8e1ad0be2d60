// The events of one change of the catalog: topics that are created, grown or deleted, and changed configuration.
//
// They are derived from the change's records, so they are the same for every API that causes them. The writer collects
// them when it plans a change and logs them after the commit. Replay at startup plans nothing and so logs nothing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "reactor/base/uuid.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class Request;

class CatalogEvents {
 public:
  // `before` must not include the records yet. Returns false if the step must yield, and continues at the next call.
  bool collect(const CatalogReplay& before, const MetadataRecords& records, WorkStep& step);
  // `origin` may be null.
  void log(const Request* origin) const;

 private:
  enum class Kind : uint8_t { kCreated, kGrown, kDeleted, kConfigured };
  // It never holds a configuration value, because values may be secrets.
  struct Event {
    Kind kind;
    std::string name;
    Uuid topic_id;
    int8_t resource_type = 0;
    size_t previous_partitions = 0;
    size_t added_partitions = 0;
    std::string set_keys;
    std::string deleted_keys;
  };

  void add_partition(const CatalogReplay& before, const MetadataFrame& frame, proto::Arena& arena);
  void add_config(const MetadataFrame& frame, proto::Arena& arena);

  std::vector<Event> events_;
  size_t next_record_ = 0;
};

}  // namespace pelton::broker
