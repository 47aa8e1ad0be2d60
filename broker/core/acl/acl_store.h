// AclStore: the ACLs of the cluster, indexed by resource pattern, principal and host.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
// Copying takes constant time. No other operation depends on the number of ACLs, except where its comment says so.
//
// A second index lists each principal's ALLOW ACLs, so that InitProducerId finds a writable topic without a scan.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/core/acl/acl_binding.h"
#include "broker/core/acl/radix_tree.h"
#include "reactor/base/uuid.h"

namespace pelton::proto {
struct AccessControlEntryRecord;
struct RemoveAccessControlEntryRecord;
}  // namespace pelton::proto

namespace pelton::broker {

// An ACL that owns the texts of its binding.
struct StoredAcl {
  explicit StoredAcl(const proto::AccessControlEntryRecord& record);
  StoredAcl(const StoredAcl&) = delete;
  StoredAcl& operator=(const StoredAcl&) = delete;

  Uuid id;
  std::string texts;
  AclBinding binding;
};

// The client whose access is checked.
struct AclClient {
  std::string_view principal;
  std::string_view address;
  bool allowed_without_acls = false;  // It may use a resource that no ACL applies to.
};

class AclStore {
 public:
  // A record replaces an ACL that has its id. Removing an ACL that does not exist has no effect.
  void apply(const proto::AccessControlEntryRecord& record);
  void apply(const proto::RemoveAccessControlEntryRecord& record);

  size_t size() const { return size_; }
  size_t text_bytes() const { return text_bytes_; }
  bool contains(const Uuid& id) const;
  bool contains(const AclBinding& binding) const;

  // Decides as Apache Kafka's StandardAuthorizer does for a client that is not a super user.
  bool allows(const AclClient& client, Operation operation, ResourceType type, std::string_view name) const;
  // Decides as Authorizer.authorizeByResourceType does. It examines the ALLOW ACLs that the principal has for the
  // operation, up to the first one that takes effect.
  bool allows_any(const AclClient& client, Operation operation, ResourceType type) const;

 private:
  friend class AclScan;
  class Decision;
  using Acls = RadixTree<std::shared_ptr<const StoredAcl>>;

  // The ACLs of one pattern, principal and HostKey. The masks have one bit for each operation.
  struct Grants {
    uint16_t allowed = 0;
    uint16_t denied = 0;
    Acls acls;

    explicit operator bool() const { return static_cast<bool>(acls); }
  };
  using ByHost = RadixTree<Grants>;
  using ByPrincipal = RadixTree<ByHost>;
  using ByName = RadixTree<ByPrincipal>;

  // Resource types that are unknown share the trees of ResourceType::kNone.
  static size_t tree_index(ResourceType type, PatternType pattern);
  const ByName& names(ResourceType type, PatternType pattern) const { return names_[tree_index(type, pattern)]; }

  // Calls visit(principals) for each pattern that applies to a literal name, or to every name with a prefix.
  template <class Visit>
  void visit_patterns(ResourceType type, std::string_view name, PatternType pattern, const Visit& visit) const {
    const ByName& literals = names(type, PatternType::kLiteral);
    if (const auto* wildcard = literals.find(kAclWildcard)) visit(*wildcard);
    if (pattern == PatternType::kLiteral && name != kAclWildcard) {
      if (const auto* literal = literals.find(name)) visit(*literal);
    }
    names(type, PatternType::kPrefixed).visit_prefixes_of(name, visit);
  }

  void remove(const Uuid& id);
  // Sets the entries of `acl` in every index to `entry`, which is null for a removal.
  void index(const StoredAcl& acl, const std::shared_ptr<const StoredAcl>& entry);

  std::array<ByName, 2 * (static_cast<size_t>(ResourceType::kUser) + 1)> names_;
  Acls by_id_;
  RadixTree<Acls> allows_by_principal_;  // The inner key is the resource type, the operation and the id.
  size_t size_ = 0;
  size_t text_bytes_ = 0;
};

}  // namespace pelton::broker
