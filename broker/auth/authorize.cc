#include "broker/auth/authorize.h"

#include <algorithm>
#include <ranges>

#include "broker/request/request.h"
#include "broker/shard/broker_shard.h"

namespace pelton::broker {
namespace {

// "User:CN=one,O=Org;User:CN=two": names have commas.
bool is_named(std::string_view users, std::string_view principal) {
  return std::ranges::any_of(std::views::split(users, ';'), [&](const auto& part) {
    std::string_view name(part.begin(), part.end());
    name.remove_prefix(std::min(name.find_first_not_of(' '), name.size()));
    return name.substr(0, name.find_last_not_of(' ') + 1) == principal;
  });
}

}  // namespace

// No authorizer is configured: Apache Kafka without authorizer.class.name allows everything too.
bool authorize(const Request&, Operation, ResourceType, std::string_view) { return true; }

bool authorize_broker(const Request& request) {
  const ConnectionInfo& from = request.connection();
  bool known = from.tls != nullptr && from.principal != ConnectionInfo{}.principal;
  return known && is_named(request.origin().broker_shard().config.super_users, from.principal);
}

}  // namespace pelton::broker
