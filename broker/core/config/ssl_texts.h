// SslTexts: what the configuration says of TLS for one listener: a text for each ssl.* key, the listener's own
// (listener.name.<listener>.ssl.*) before the general one.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "broker/core/config/config_layers.h"
#include "broker/core/config/revocation_settings.h"

namespace pelton::broker {

struct SslText {
  std::string name;   // the spelling that counted
  std::string value;  // with the key's default; empty: nothing is said
  ValueReader reader{};
};

class SslTexts {
 public:
  SslTexts(const ConfigLayers& layers, std::string_view listener);

  const SslText& at(std::string_view key) const;
  const std::string& value(std::string_view key) const { return at(key).value; }
  bool flag(std::string_view key) const;
  bool given(std::string_view key) const { return !value(key).empty(); }
  void set(std::string_view key, SslText text) { texts_.at(key) = std::move(text); }
  // Updates the static stores and passwords that config providers read from files. It blocks.
  void reread_provided();
  const RevocationSettings& revocation() const { return revocation_; }
  // "key=value: why", a secret hidden.
  std::string complaint(std::string_view key, std::string_view why) const;
  // In the order of the keys.
  template <class Visit>
  void for_each(Visit visit) const {
    for (const auto& [key, text] : texts_) visit(text);
  }

 private:
  std::map<std::string_view, SslText> texts_;  // by the names of the table of keys
  RevocationSettings revocation_;
};

// Whether a listener can have its own, and this broker heeds it: listener.name.<listener>.<key>.
bool is_listener_ssl_key(std::string_view key);

}  // namespace pelton::broker
