// Lists the value and origin of every broker setting, for `pelton --check-config` and the status page.
// The function is pure. Its cost depends only on the number of keys.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/core/config/broker_config.h"

namespace pelton::broker {

struct EffectiveSetting {
  std::string key;
  // Empty if the key has no value. The value of a secret is "[hidden]", and so are the parts of a URL that can hold
  // one.
  std::optional<std::string> value;
  // For example "server.properties line 3", "KAFKA_NODE_ID", "--override", "server.properties line 7 (provider env)",
  // "dynamic, this broker", "dynamic, all brokers" or "default".
  std::string origin;
  bool is_default = false;
  bool is_hidden = false;   // The value is or may be a secret.
  bool is_ignored = false;  // The key is accepted but has no effect.
};

// A provider can insert a secret into any key. Its values are therefore shown only to a reader who can read their
// sources anyway, and never in a URL, which may contain a token.
enum class ProviderValues { kHide, kShow };

// Returns the keys that DescribeConfigs reports, sorted by name, including the dynamic values in `config`. Keys, values
// and origins are text that users choose, so the caller must escape them.
std::vector<EffectiveSetting> effective_settings(const BrokerConfig& config,
                                                 ProviderValues provider_values = ProviderValues::kHide);

}  // namespace pelton::broker
