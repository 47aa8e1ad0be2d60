#include "broker/core/acl/acl_store.h"

#include <optional>
#include <utility>

#include "broker/core/acl/host_key.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker {
namespace {

constexpr uint16_t bit_of(Operation operation) {
  return is_specific(operation) ? static_cast<uint16_t>(1U << static_cast<unsigned>(operation)) : 0;
}

// Returns the operations whose ALLOW ACLs permit `operation`. A DENY ACL implies no other operation.
constexpr unsigned operations_that_imply(Operation operation) {
  using enum Operation;
  unsigned bits = bit_of(operation) | bit_of(kAll);
  if (operation == kDescribe) bits |= bit_of(kRead) | bit_of(kWrite) | bit_of(kDelete) | bit_of(kAlter);
  if (operation == kDescribeConfigs) bits |= bit_of(kAlterConfigs);
  return bits;
}

// A stored ACL with an unknown pattern type or permission type counts as a DENY.
bool is_grant(const AclBinding& acl) { return acl.permission == Permission::kAllow && is_specific(acl.pattern); }

std::string_view id_key(const Uuid& id) { return {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()}; }

// The first two bytes of the key select the ACLs that share a bit of the masks.
std::string grant_key(const AclBinding& acl) {
  std::string key{is_grant(acl) ? '+' : '-', static_cast<char>(acl.operation)};
  return key.append(std::to_string(acl.host.size())).append(":").append(acl.host);
}

}  // namespace

// Collects the ACLs that apply to a client from the patterns that apply to a resource.
class AclStore::Decision {
 public:
  explicit Decision(const AclClient& client) : client_(client) {}

  void add(const AclStore& store, ResourceType type, std::string_view name, PatternType pattern) {
    store.visit_patterns(type, name, pattern, [this](const ByPrincipal& principals) { add(principals); });
  }
  void add(const ByPrincipal& principals) {
    has_acls_ = true;
    for (std::string_view principal : {client_.principal, kEveryPrincipal}) {
      if (const ByHost* hosts = principals.find(principal)) add(*hosts);
    }
  }

  bool denies(Operation operation) const { return (denied_ & (bit_of(operation) | bit_of(Operation::kAll))) != 0; }
  bool allows(Operation operation) const {
    if (!has_acls_) return client_.allowed_without_acls;
    return !denies(operation) && (allowed_ & operations_that_imply(operation)) != 0;
  }

 private:
  void add(const ByHost& hosts) {
    // Most ACLs are for every host, so the client's address is parsed only when an ACL names a host.
    if (!host_ && hosts.has_nonempty_key()) host_ = HostKey::of_client(client_.address);
    hosts.visit_prefixes_of(host_ ? host_->text() : "", [this](const Grants& grants) {
      allowed_ |= grants.allowed;
      denied_ |= grants.denied;
    });
  }

  const AclClient& client_;
  std::optional<HostKey> host_;
  unsigned allowed_ = 0;
  unsigned denied_ = 0;
  bool has_acls_ = false;
};

StoredAcl::StoredAcl(const proto::AccessControlEntryRecord& record) : id(record.id) {
  texts.reserve(record.resource_name.size() + record.principal.size() + record.host.size());
  texts.append(record.resource_name).append(record.principal).append(record.host);
  std::string_view all = texts;
  binding = {.type = ResourceType{record.resource_type},
             .name = all.substr(0, record.resource_name.size()),
             .pattern = PatternType{record.pattern_type},
             .principal = all.substr(record.resource_name.size(), record.principal.size()),
             .host = all.substr(all.size() - record.host.size()),
             .operation = Operation{record.operation},
             .permission = Permission{record.permission_type}};
}

size_t AclStore::tree_index(ResourceType type, PatternType pattern) {
  return 2 * (is_specific(type) ? static_cast<size_t>(type) : 0) + (pattern == PatternType::kLiteral ? 0 : 1);
}

void AclStore::apply(const proto::AccessControlEntryRecord& record) {
  remove(record.id);
  auto acl = std::make_shared<const StoredAcl>(record);
  index(*acl, acl);
  ++size_;
  text_bytes_ += acl->texts.size();
}

void AclStore::apply(const proto::RemoveAccessControlEntryRecord& record) { remove(record.id); }

void AclStore::remove(const Uuid& id) {
  const auto* found = by_id_.find(id_key(id));
  if (found == nullptr) return;
  --size_;
  text_bytes_ -= (*found)->texts.size();
  index(*std::shared_ptr(*found), nullptr);  // The temporary keeps the ACL alive until it has left every index.
}

void AclStore::index(const StoredAcl& acl, const std::shared_ptr<const StoredAcl>& entry) {
  const AclBinding& binding = acl.binding;
  std::string key = grant_key(binding).append(id_key(acl.id));
  auto change_grants = [&](Grants& grants) {
    grants.acls.set(key, entry);
    uint16_t& mask = is_grant(binding) ? grants.allowed : grants.denied;
    mask &= ~bit_of(binding.operation);
    if (grants.acls.has_key_under(std::string_view(key).substr(0, 2))) mask |= bit_of(binding.operation);
  };
  names_[tree_index(binding.type, binding.pattern)].update(binding.name, [&](ByPrincipal& principals) {
    principals.update(binding.principal,
                      [&](ByHost& hosts) { hosts.update(HostKey::of_acl(binding.host).text(), change_grants); });
  });
  by_id_.set(id_key(acl.id), entry);
  if (!is_grant(binding)) return;
  std::string codes{static_cast<char>(binding.type), static_cast<char>(binding.operation)};
  allows_by_principal_.update(binding.principal, [&](Acls& acls) { acls.set(codes.append(id_key(acl.id)), entry); });
}

bool AclStore::contains(const Uuid& id) const { return by_id_.find(id_key(id)) != nullptr; }

bool AclStore::contains(const AclBinding& binding) const {
  const ByPrincipal* principals = names(binding.type, binding.pattern).find(binding.name);
  const ByHost* hosts = principals == nullptr ? nullptr : principals->find(binding.principal);
  const Grants* grants = hosts == nullptr ? nullptr : hosts->find(HostKey::of_acl(binding.host).text());
  return grants != nullptr &&
         grants->acls.any_under(grant_key(binding), [&](const auto& acl) { return acl->binding == binding; });
}

bool AclStore::allows(const AclClient& client, Operation operation, ResourceType type, std::string_view name) const {
  Decision decision(client);
  decision.add(*this, type, name, PatternType::kLiteral);
  return decision.allows(operation);
}

bool AclStore::allows_any(const AclClient& client, Operation operation, ResourceType type) const {
  // Apache Kafka tests this name first, which makes allow.everyone.if.no.acl.found take effect here.
  if (allows(client, operation, type, "hardcode")) return true;
  HostKey host = HostKey::of_client(client.address);
  auto takes_effect = [&](const std::shared_ptr<const StoredAcl>& stored) {
    const AclBinding& acl = stored->binding;
    if (!host.text().starts_with(HostKey::of_acl(acl.host).text())) return false;
    Decision decision(client);
    // Only a DENY for the wildcard overrides an ALLOW for the wildcard, and the empty prefix selects just that pattern.
    bool wildcard = acl.pattern == PatternType::kLiteral && acl.name == kAclWildcard;
    decision.add(*this, type, wildcard ? "" : acl.name, wildcard ? PatternType::kPrefixed : acl.pattern);
    return !decision.denies(operation);
  };
  for (std::string_view principal : {client.principal, kEveryPrincipal}) {
    const Acls* acls = allows_by_principal_.find(principal);
    if (acls == nullptr) continue;
    for (Operation granted : {operation, Operation::kAll}) {
      std::array codes{static_cast<char>(type), static_cast<char>(granted)};
      if (acls->any_under({codes.data(), codes.size()}, takes_effect)) return true;
    }
  }
  return false;
}

}  // namespace pelton::broker
