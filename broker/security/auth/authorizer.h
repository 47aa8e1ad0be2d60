// Authorizer: the settings of the standard authorizer. The ACLs are in the catalog.
//
// Each shard has its own, and only if authorizer.class.name is set. Handlers use it through authorize.h.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "broker/core/acl/acl_store.h"
#include "broker/core/common/connection_info.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/config/super_users.h"

namespace pelton::broker {

class Authorizer {
 public:
  explicit Authorizer(const BrokerConfig& config)
      : super_users_(parse_super_users(config.super_users)), allow_without_acls_(config.allow_everyone_if_no_acl) {}

  bool is_super_user(const ConnectionInfo& connection) const {
    return std::ranges::binary_search(super_users_, connection.principal);
  }
  AclClient client(const ConnectionInfo& connection) const {
    return {connection.principal, connection.client.host, allow_without_acls_};
  }

 private:
  std::vector<std::string> super_users_;
  bool allow_without_acls_;
};

}  // namespace pelton::broker
