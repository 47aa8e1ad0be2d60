#include "broker/core/acl/acl_scan.h"

#include <cstdint>
#include <utility>

namespace pelton::broker {

AclScan::AclScan(const AclStore& store, const AclFilter& filter) : filter_(filter) {
  auto add_pattern = [this](const AclStore::ByPrincipal& principals) { pending_patterns_.push_back(&principals); };
  for (int8_t code = std::to_underlying(ResourceType::kUser); code >= 0; --code) {
    ResourceType type{code};
    if (type == ResourceType::kAny || (filter.type != ResourceType::kAny && filter.type != type)) continue;
    if (filter.name && filter.pattern == PatternType::kMatch) {
      store.visit_patterns(type, *filter.name, PatternType::kLiteral, add_pattern);
      continue;
    }
    for (PatternType pattern : {PatternType::kPrefixed, PatternType::kLiteral}) {
      const AclStore::ByName& names = store.names(type, pattern);
      if (!filter.name) {
        pending_trees_.push_back(&names);
      } else if (const auto* principals = names.find(*filter.name)) {
        add_pattern(*principals);
      }
    }
  }
}

bool AclScan::run(size_t& steps, std::vector<const StoredAcl*>& found) {
  while (steps > 0) {
    --steps;
    if (!step(found)) return true;
  }
  return false;
}

// Advances the innermost cursor that has not ended. Returns false if all have ended.
bool AclScan::step(std::vector<const StoredAcl*>& found) {
  if (const auto* acl = acls_.next()) {
    if (filter_.matches((*acl)->binding)) found.push_back(acl->get());
  } else if (const auto* grants = hosts_.next()) {
    acls_.start(grants->acls);
  } else if (const auto* hosts = principals_.next()) {
    hosts_.start(*hosts);
  } else if (const auto* principals = names_.next()) {
    enter(*principals);
  } else if (!pending_patterns_.empty()) {
    enter(*pending_patterns_.back());
    pending_patterns_.pop_back();
  } else if (!pending_trees_.empty()) {
    names_.start(*pending_trees_.back());
    pending_trees_.pop_back();
  } else {
    return false;
  }
  return true;
}

void AclScan::enter(const AclStore::ByPrincipal& principals) {
  if (!filter_.principal) return principals_.start(principals);
  if (const auto* hosts = principals.find(*filter_.principal)) hosts_.start(*hosts);
}

}  // namespace pelton::broker
