#include "broker/sasl/sasl_shard.h"

#include <algorithm>
#include <utility>

#include "broker/shard/broker_shard.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker::sasl {

void SaslShard::use(std::shared_ptr<const SaslSetup> setup) {
  setup_ = std::move(setup);
  listeners_.clear();
  // This reports unusable dynamic settings at startup instead of at the first login.
  for (const ListenerConfig& listener : here_.config.listeners) find(listener.name);
}

std::shared_ptr<const ListenerSasl> SaslShard::find(std::string_view listener) {
  if (auto found = listeners_.find(listener); found != listeners_.end()) return found->second;
  auto matches = [&](const ListenerConfig& each) { return each.sasl && each.name == listener; };
  const BrokerConfig& config = here_.config;
  if (std::ranges::none_of(config.listeners, matches) && std::ranges::none_of(config.controller_listeners, matches))
    return nullptr;
  auto built = setup_->build(config.layers, listener);
  if (!built) {
    log_error("No client can log in on listener {} until its dynamic configuration is corrected: {}", listener,
              printable(built.error()));
  }
  auto kept = std::make_shared<const ListenerSasl>(std::move(built).value_or(ListenerSasl()));
  listeners_.emplace(listener, kept);
  return kept;
}

std::shared_ptr<const ListenerSasl> find_listener_sasl(BrokerShard& here, std::string_view listener) {
  return here.sasl->find(listener);
}

}  // namespace pelton::broker::sasl
