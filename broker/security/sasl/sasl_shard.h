// SaslShard keeps the mechanisms of the listeners for one shard.
//
// A listener keeps the mechanisms that it opened with for as long as its name is in `listeners`. Otherwise the right to
// alter configurations would include the right to set a super user's password. All shards see the same sequence of
// configurations, so they keep the same mechanisms.
//
// ServerShard owns it, and it is used only on its shard's thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/core/config/ssl_texts.h"
#include "broker/core/shard/metadata_listener.h"
#include "broker/security/sasl/sasl_setup.h"

namespace pelton::broker::sasl {

class SaslShard final : public MetadataListener {
 public:
  explicit SaslShard(const BrokerShard& here) : here_(here) {}

  // Call it before start(). Without it, there is no JAAS file, no OAUTHBEARER and no GSSAPI.
  void use(std::shared_ptr<const SaslSetup> setup);
  [[nodiscard]] const std::shared_ptr<const SaslSetup>& setup() const { return setup_; }
  // Call it when the listeners open, by which time the stored dynamic configuration is known.
  void start();

  // If the stored dynamic configuration is unusable, the listener has no mechanisms and admits no client until it is
  // corrected. Falling back to the static configuration could bring back a revoked password.
  std::shared_ptr<const ListenerSasl> find(std::string_view listener);
  // Returns the present TLS settings of any listener. A running SASL listener keeps its ssl.client.auth, because that
  // key also decides who can log in.
  [[nodiscard]] SslTexts tls_settings(std::string_view listener) const;

  // Returns the configuration that a running listener has its users from, or null.
  [[nodiscard]] std::shared_ptr<const BrokerConfig> opened_with(std::string_view listener) const;

  void on_config_changed() override;

 private:
  struct Opened {
    std::shared_ptr<const ListenerSasl> settings;
    SslText client_auth;
    ConfigTexts dynamic_values;  // The dynamic SASL settings of the listener when it was last checked for changes.
    std::shared_ptr<const BrokerConfig> config;
  };

  [[nodiscard]] bool keeps_settings(std::string_view listener) const;
  [[nodiscard]] bool is_sasl_listener(std::string_view listener) const;
  [[nodiscard]] ConfigTexts dynamic_values(std::string_view listener) const;
  void build_missing();

  const BrokerShard& here_;
  std::shared_ptr<const SaslSetup> setup_ = std::make_shared<SaslSetup>();
  std::map<std::string, Opened, std::less<>> listeners_;
  bool started_ = false;
};

}  // namespace pelton::broker::sasl
