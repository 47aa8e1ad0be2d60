#include "broker/server/startup/lockout_warnings.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/core/acl/acl_store.h"
#include "broker/core/config/initial_scram_users.h"
#include "broker/core/config/super_users.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/sasl/sasl_shard.h"
#include "reactor/base/log.h"

namespace pelton::broker {
namespace {

void warn_of_missing_users(BrokerShard& here, const std::string& listener) {
  auto settings = here.services->sasl.find(listener);
  if (settings == nullptr) return;
  for (const std::string& warning : missing_user_warnings(*settings, listener)) log_warn("{}", warning);
  bool offers_scram = false;
  bool has_scram_users = false;
  for (const sasl::EnabledMechanism& enabled : settings->mechanisms) {
    if (!proto::sasl::scram_hash_named(enabled.name)) continue;
    offers_scram = true;
    has_scram_users |= enabled.mechanism->has_users(here);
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
}

}  // namespace

std::vector<std::string> missing_user_warnings(const sasl::ListenerSasl& settings, const std::string& listener) {
  std::vector<std::string> warnings;
  for (const sasl::EnabledMechanism& enabled : settings.mechanisms) {
    if (!enabled.mechanism || !enabled.mechanism->lacks_configured_users()) continue;
    warnings.push_back(fmt::format(
        "No client can log in with {} on listener {}: its JAAS entry has no option user_NAME", enabled.name, listener));
  }
  return warnings;
}

void warn_of_lockouts(BrokerShard& here) {
  for (const auto* group : {&here.config.listeners, &here.config.controller_listeners}) {
    for (const ListenerConfig& listener : *group) warn_of_missing_users(here, listener.name);
  }
  if (here.config.authorizer) warn_of_missing_permissions(here);
}

}  // namespace pelton::broker
