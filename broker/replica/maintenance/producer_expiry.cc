#include "broker/replica/maintenance/producer_expiry.h"

#include <cstddef>

#include "reactor/base/duration.h"

namespace pelton::broker {

ProducerExpiry::ProducerExpiry(BrokerShard& here)
    : here_(here),
      timer_(Timer::bind<&ProducerExpiry::begin_check>(this)),
      continue_check_(Message::bind<&ProducerExpiry::continue_check>(this)) {}

void ProducerExpiry::start() {
  here_.start_timer(timer_, ns_of_ms(here_.config.producer_id_expiration_check_interval_ms));
}

void ProducerExpiry::begin_check() {
  if (here_.stopping) return;
  walk_.start(here_);
  continue_check(here_.shard);
}

void ProducerExpiry::continue_check(Shard& shard) {
  constexpr size_t kMaxLogsPerIteration = 64;
  if (here_.stopping) return;
  size_t producers = 0;
  const auto expire = [&](Partition& partition) {
    producers += partition.log().producer_count();
    partition.log().expire_producers(shard.loop().wall_ms());
  };
  for (size_t i = 0; i < kMaxLogsPerIteration && producers < kMaxProducersPerIteration; ++i) {
    walk_.step(here_, 1, expire);
  }
  if (walk_.finished()) {
    start();
  } else {
    shard.send(shard.id(), continue_check_);
  }
}

}  // namespace pelton::broker
