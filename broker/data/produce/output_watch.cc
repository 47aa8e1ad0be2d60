#include "broker/data/produce/output_watch.h"

#include "broker/data/produce/produce_shard.h"
#include "broker/data/produce/produce_state.h"
#include "broker/network/net/connection_set.h"
#include "broker/network/net/stall.h"

namespace pelton::broker {

OutputWatch::OutputWatch(ProduceState& state) : state_(state) { start_timer(); }

void OutputWatch::start_timer() {
  Loop& loop = state_.home.shard.loop();
  loop.timers().start(timer_, loop.now_ns() + kOverdueNs);
}

void OutputWatch::on_overdue() {
  BrokerShard& home = state_.home;
  const HelperThreads::Usage usage = home.helpers->usage();
  const bool scarce = usage.waiting > 0 || usage.reserved > home.helpers->byte_limit() / 2;
  if (!scarce || !state_.connections.memory().has_plenty()) return start_timer();
  state_.connections.memory().charge(charged_, state_.rebuilt_bytes);
  home.helpers->release(state_.loan, state_.rebuilt_bytes);
  ++state_.produce.overdue_outputs();
}

bool OutputWatch::end() {
  BrokerShard& home = state_.home;
  home.shard.loop().timers().cancel(timer_);
  if (charged_ == 0) return true;
  state_.connections.memory().charge(charged_, 0);
  --state_.produce.overdue_outputs();
  return false;
}

}  // namespace pelton::broker
