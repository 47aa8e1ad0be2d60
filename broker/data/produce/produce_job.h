// ProduceJob: the preparing of one batch on a helper thread.
//
// Home shard: the connection's. Lifetime: state of the request. While it is under way the slot's batch
// belongs to the helper.
#pragma once

#include "broker/data/produce/prepare.h"
#include "broker/data/produce/produce_state.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

class ProduceJob {
 public:
  ProduceJob(ProduceState& state, ProduceSlot& slot, const BatchRules& rules);

  [[nodiscard]] uint64_t estimate_ns() const;
  // The slot is refused when the helpers are too busy.
  void submit();

 private:
  void work(HelperContext& context);
  void done(Shard& here);
  void repeat_as_long_job();
  void take_result();

  ProduceState& state_;
  ProduceSlot& slot_;
  BatchRules rules_;
  size_t reserved_;
  PreparedBatch prepared_;
  size_t max_output_;  // The limit on decompressed bytes.
  uint64_t cpu_ns_ = 0;  // It is measured only if a quota applies.
  bool expands_unusually_ = false;
  HelperJob job_;
};

// Prepares the slot's batch, or sets ProduceSlot::job, which the caller submits. Its header was found right.
void prepare_slot(ProduceState& state, ProduceSlot& slot, const storage::LogConfig& config);

// The memory of the rebuilt batches; nothing reads it any more.
void release_rebuilt(ProduceState& state);

}  // namespace pelton::broker
