#include "broker/replica/maintenance/producer_expiry.h"

#include <optional>

#include "reactor/base/duration.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker {

void ProducerExpiry::start() {
  here_.start_timer(timer_, ns_of_ms(here_.config.producer_id_expiration_check_interval_ms));
}

void ProducerExpiry::begin_check() {
  if (here_.stopping) return;
  walk_.start(here_);
  continue_check();
}

void ProducerExpiry::continue_check() {
  if (here_.stopping) return;
  Loop& loop = here_.shard.loop();
  WorkStep step(loop.budget());
  const int64_t now_ms = loop.wall_ms();
  Partition* partition = unfinished_ ? here_.partitions->find(unfinished_->topic_id, unfinished_->index) : nullptr;
  if (partition == nullptr) partition = next_partition(step);
  for (; partition != nullptr; partition = next_partition(step)) {
    if (partition->log().producers().expire(now_ms, cursor_, step)) continue;
    unfinished_ = ReplicaKey{partition->topic_id(), partition->id().partition};
    break;
  }
  if (walk_.finished()) return start();
  loop.budget().defer(rest_);
}

Partition* ProducerExpiry::next_partition(WorkStep& step) {
  unfinished_.reset();
  cursor_ = -1;
  return walk_.next(here_, step, 1);
}

}  // namespace pelton::broker
