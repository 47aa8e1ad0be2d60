// AclScan: finds the ACLs that a filter selects, in steps of bounded cost. The ACLs of one pattern are adjacent.
//
// A filter with a resource name visits only the patterns that can match it, and a filter with a principal visits only
// that principal's ACLs in each pattern. The store and the filter's texts must outlive the scan and must not change.
#pragma once

#include <cstddef>
#include <vector>

#include "broker/core/acl/acl_store.h"

namespace pelton::broker {

class AclScan {
 public:
  AclScan(const AclStore& store, const AclFilter& filter);

  // Appends to `found` until the scan is complete, which returns true, or until it has used up `steps`.
  bool run(size_t& steps, std::vector<const StoredAcl*>& found);

 private:
  bool step(std::vector<const StoredAcl*>& found);
  void enter(const AclStore::ByPrincipal& principals);

  AclFilter filter_;
  std::vector<const AclStore::ByName*> pending_trees_;
  std::vector<const AclStore::ByPrincipal*> pending_patterns_;
  AclStore::ByName::Cursor names_;
  AclStore::ByPrincipal::Cursor principals_;
  AclStore::ByHost::Cursor hosts_;
  AclStore::Acls::Cursor acls_;
};

}  // namespace pelton::broker
