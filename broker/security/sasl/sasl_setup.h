// SaslSetup turns a listener's settings into its mechanisms. It holds the inputs that only startup may choose, because
// they come from files or URLs: the JAAS file, the OAUTHBEARER mechanisms and the results of checking the keytabs.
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

// A higher layer implements GSSAPI through this interface.
class GssapiProvider {
 public:
  virtual ~GssapiProvider() = default;
  // Checks the library and the keytab. It blocks, and is called only at startup.
  [[nodiscard]] virtual Result<void, std::string> check(const MechanismSettings& settings) const = 0;
  // It does not block, and any thread may call it.
  [[nodiscard]] virtual MechanismFactory::result_type make(const MechanismSettings& settings) const = 0;
};

class SaslSetup {
 public:
  // Checks every SASL listener of the static configuration. It blocks.
  static Result<std::shared_ptr<const SaslSetup>, std::string> load(const BrokerConfig& config,
                                                                    const MechanismFactory& make_oauthbearer,
                                                                    std::shared_ptr<const GssapiProvider> gssapi);

  // Builds the mechanisms of a listener from the configuration, which may have dynamic values. It does not block.
  [[nodiscard]] Result<ListenerSasl, std::string> build(const ConfigLayers& layers, std::string_view listener) const;
  // Fills in the JAAS entries of a built-in mechanism.
  Result<void, std::string> load_jaas(MechanismSettings& settings) const;

 private:
  [[nodiscard]] Result<ListenerSasl, std::string> build(const ConfigLayers& layers, std::string_view listener,
                                                        const MechanismFactory& make_oauthbearer) const;
  [[nodiscard]] Result<EnabledMechanism, std::string> build_mechanism(MechanismSettings settings,
                                                                      const MechanismFactory& make_oauthbearer) const;
  [[nodiscard]] MechanismFactory::result_type make_gssapi(const MechanismSettings& settings) const;
  void check_gssapi(const ConfigLayers& layers, const std::string& listener);

  JaasFile jaas_file_;
  std::shared_ptr<const GssapiProvider> gssapi_;
  std::map<std::string, std::string, std::less<>> gssapi_errors_;                     // The key is the listener.
  std::map<std::string, std::shared_ptr<const Mechanism>, std::less<>> oauthbearer_;  // The key is the listener.
};

}  // namespace pelton::broker::sasl
