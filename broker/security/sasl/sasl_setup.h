// SaslSetup turns a listener's settings into its mechanisms. It holds the inputs that only startup may choose, because
// they come from files or URLs: the JAAS file and the OAUTHBEARER mechanisms.
//
// It never changes after load(), and any thread may use it. Errors are sentences for the operator without secrets.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/core/config/broker_config.h"
#include "broker/security/sasl/jaas_file.h"
#include "broker/security/sasl/mechanism_settings.h"
#include "broker/security/sasl/sasl_listeners.h"

namespace pelton::broker::sasl {

class SaslSetup {
 public:
  // Checks every SASL listener of the static configuration. It blocks.
  static Result<std::shared_ptr<const SaslSetup>, std::string> load(const BrokerConfig& config,

                                                                    const MechanismFactory& make_oauthbearer);

  // Builds the mechanisms of a listener from the configuration, which may have dynamic values. It does not block.
  [[nodiscard]] Result<ListenerSasl, std::string> build(const ConfigLayers& layers, std::string_view listener) const;
  // Fills in the JAAS entries of a built-in mechanism.
  Result<void, std::string> load_jaas(MechanismSettings& settings) const;

 private:
  [[nodiscard]] Result<ListenerSasl, std::string> build(const ConfigLayers& layers, std::string_view listener,
                                                        const MechanismFactory& make_oauthbearer) const;

  JaasFile jaas_file_;
  std::map<std::string, std::shared_ptr<const Mechanism>, std::less<>> oauthbearer_;  // The key is the listener.
};

}  // namespace pelton::broker::sasl
