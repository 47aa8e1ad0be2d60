// What the share coordinators of one shard need from that shard. It outlives them.
#pragma once

#include <cstdint>

#include "broker/core/config/coordinator_config.h"
#include "reactor/base/uuid.h"

namespace pelton::broker::share_state {

class StateContext {
 public:
  [[nodiscard]] virtual const ShareStateConfig& config() const = 0;
  // Returns 0 if the topic does not exist.
  [[nodiscard]] virtual int32_t partition_count(Uuid topic_id) const = 0;
  // Raises the log start offset of a partition of __share_group_state. All records before `offset` are committed.
  virtual void prune(int32_t index, int64_t offset) = 0;

 protected:
  ~StateContext() = default;
};

}  // namespace pelton::broker::share_state
