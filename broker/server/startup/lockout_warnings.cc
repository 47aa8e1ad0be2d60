#include "broker/server/startup/lockout_warnings.h"

#include <string>

#include "broker/api/services/services.h"
#include "broker/core/acl/acl_store.h"
#include "broker/core/config/initial_scram_users.h"
#include "broker/core/config/super_users.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/sasl/sasl_shard.h"
#include "reactor/base/log.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace {

void warn_of_missing_users(BrokerShard& here, const std::string& listener) {
  auto settings = here.services->sasl.find(listener);
  if (settings == nullptr) return;
  bool offers_scram = false;
  bool has_scram_users = false;
  for (const sasl::EnabledMechanism& enabled : settings->mechanisms) {
    bool has_users = enabled.mechanism->has_users(here);
    if (proto::sasl::scram_hash_named(enabled.name)) {
      offers_scram = true;
      has_scram_users |= has_users;
    } else if (!has_users) {
      log_warn("No client can log in with {} on listener {}: its JAAS entry has no option user_NAME", enabled.name,
               listener);
    }
  }
  if (offers_scram && !has_scram_users) {
    log_warn(
        "No client can log in with SCRAM on listener {}: no user has a credential for an enabled mechanism; "
        "create one with {}, or with 'pelton-cli user create' on another listener",
        listener, kInitialScramUsersKey);
  }
}

void warn_of_missing_permissions(const BrokerShard& here) {
  auto super_users = parse_super_users(here.config.super_users);
  if (super_users.empty() && !here.config.allow_everyone_if_no_acl && here.catalog->acls()->size() == 0)
    log_warn("The authorizer denies every request, because there are no ACLs and no super users; set super.users");
  for (const std::string& user : super_users) {
    if (!user.contains(",User:") && !user.contains(", User:")) continue;
    log_warn("super.users: {} is read as one principal; separate principals with semicolons", printable(user));
  }
}

}  // namespace

void warn_of_lockouts(BrokerShard& here) {
  for (const auto* group : {&here.config.listeners, &here.config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) warn_of_missing_users(here, listener.name);
  }
  if (here.config.authorizer) warn_of_missing_permissions(here);
}

}  // namespace pelton::broker
