// TlsContexts: what new connections of a shard's TLS listeners begin with: the newest context, and how the subject of a
// client's certificate becomes its principal.
//
// Owner: ConnectionSet; its shard alone. Filled before the listeners open; entries are replaced while connections keep
// what they began with.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "broker/security/tls/principal_mapping.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {

class TlsContexts {
 public:
  // nullptr: the listener has no TLS.
  std::shared_ptr<const TlsContext> find(std::string_view listener) const {
    auto found = entries_.find(listener);
    return found == entries_.end() ? nullptr : found->second.context;
  }
  std::shared_ptr<const PrincipalMapping> principals(std::string_view listener) const {
    auto found = entries_.find(listener);
    return found == entries_.end() ? nullptr : found->second.principals;
  }
  void set(const std::string& listener, std::shared_ptr<const TlsContext> context,
           std::shared_ptr<const PrincipalMapping> principals) {
    entries_[listener] = {std::move(context), std::move(principals)};
  }
  void erase(const std::string& listener) { entries_.erase(listener); }

 private:
  struct Entry {
    std::shared_ptr<const TlsContext> context;
    std::shared_ptr<const PrincipalMapping> principals;
  };
  std::map<std::string, Entry, std::less<>> entries_;
};

}  // namespace pelton::broker
