// The configuration of one SASL mechanism on one listener, from which its Mechanism is built.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/config/config_layers.h"
#include "broker/core/config/config_value.h"
#include "broker/security/sasl/mechanism.h"
#include "proto/sasl/jaas.h"
#include "reactor/base/result.h"

namespace pelton::broker::sasl {

struct SaslSetting {
  std::string name;    // The spelling that applies, for messages.
  std::string text;    // The key's default if it is not set, and empty if it has no default.
  bool given = false;  // The configuration sets the key.
};

// It refers to the configuration, so it is valid only during the call that receives it.
struct MechanismSettings {
  const ConfigLayers& layers;
  std::string_view listener;
  std::string_view mechanism;
  // The entries of this mechanism's login module, from sasl.jaas.config or the JAAS file.
  std::vector<proto::sasl::JaasEntry> jaas;

  // Looks up listener.name.LISTENER.MECHANISM.key, then listener.name.LISTENER.key, then the key, which must be in the
  // table of broker keys.
  [[nodiscard]] SaslSetting get(std::string_view key) const;
  // Returns the setting parsed by the key's rule, or nothing if it has no value. The error names the setting.
  [[nodiscard]] Result<std::optional<ConfigValue>, std::string> value(std::string_view key) const;
  // Returns the option of the first JAAS entry that has it, or null.
  [[nodiscard]] const std::string* jaas_option(std::string_view name) const;
};

// Builds a mechanism that a higher layer implements. The error is a sentence for the operator and holds no secret.
//
// It is called once for each listener of the static configuration that enables the mechanism, at startup, on the main
// thread, before the data directory is opened. It may therefore read files and block. Dynamic configuration never
// reaches it, and a listener that is added at run time can use only a mechanism that was built at startup.
using MechanismFactory =
    std::function<Result<std::shared_ptr<const Mechanism>, std::string>(const MechanismSettings& settings)>;

}  // namespace pelton::broker::sasl
