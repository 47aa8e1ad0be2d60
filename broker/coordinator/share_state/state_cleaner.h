// StateCleaner keeps one partition of __share_group_state short. It prunes the records that no share partition needs,
// repeats the snapshots of idle share partitions so that pruning can advance, and removes the state of deleted topics.
//
// It belongs to one coordinator. It works within the shard's work budget.
//
// Pruning first waits until the pending snapshots and tombstones are committed, because losing one would make the
// earlier records necessary again. An idle share partition gets a new snapshot only if other records have followed its
// last one.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/coordinator/runtime/state_machine.h"
#include "broker/coordinator/share_state/state_context.h"
#include "broker/coordinator/share_state/state_table.h"

namespace pelton::broker::share_state {

class StateCleaner {
 public:
  StateCleaner(StateContext& context, coordinator::Environment& environment, coordinator::RecordWriter& writer,
               StateTable& table)
      : context_(context), environment_(environment), writer_(writer), table_(table) {}

  // Call it when the table has been loaded.
  void start();
  void stop();
  void on_topic_deleted(Uuid topic_id);

 private:
  void prune();
  void start_round();
  void clean_later() { environment_.budget().defer(cleaning_); }
  void clean();
  void remove_deleted(WorkStep& step);
  void snapshot_cold(WorkStep& step);
  bool write(const share::ShareKey& key, const StateRecord& record);
  void start_timer(Timer& timer, int32_t delay_ms);

  StateContext& context_;
  coordinator::Environment& environment_;
  coordinator::RecordWriter& writer_;
  StateTable& table_;
  int64_t round_position_ = 0;  // This is the end of the log at the start of the latest round.
  int64_t cold_before_ = 0;     // The snapshots before this position are being repeated.
  // It has a value during a search for deleted topics, which continues at this key.
  std::optional<share::ShareKey> sweep_from_;
  Timer prune_ = Timer::bind<&StateCleaner::prune>(this);
  Timer round_ = Timer::bind<&StateCleaner::start_round>(this);
  Timer retry_ = Timer::bind<&StateCleaner::clean_later>(this);
  DeferredWork cleaning_ = DeferredWork::bind<&StateCleaner::clean>(this);
};

}  // namespace pelton::broker::share_state
