// SaslShard keeps the mechanisms of the listeners for one shard, and rebuilds them after the configuration changes.
//
// ServerShard owns it, and it is used only on its shard's thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/sasl/sasl_setup.h"
#include "broker/shard/metadata_listener.h"

namespace pelton::broker::sasl {

class SaslShard final : public MetadataListener {
 public:
  explicit SaslShard(const BrokerShard& here) : here_(here) {}

  // Call it before the listeners open. Until then, there is no JAAS file and no OAUTHBEARER mechanism.
  void use(std::shared_ptr<const SaslSetup> setup);
  [[nodiscard]] const std::shared_ptr<const SaslSetup>& setup() const { return setup_; }

  // If the stored dynamic configuration is unusable, the listener has no mechanisms and admits no client. Falling back
  // to the static configuration could bring back a revoked password.
  std::shared_ptr<const ListenerSasl> find(std::string_view listener);

  void on_config_changed() override { listeners_.clear(); }

 private:
  const BrokerShard& here_;
  std::shared_ptr<const SaslSetup> setup_ = std::make_shared<SaslSetup>();
  std::map<std::string, std::shared_ptr<const ListenerSasl>, std::less<>> listeners_;
};

}  // namespace pelton::broker::sasl
