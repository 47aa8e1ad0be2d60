// AclStore: the ACLs of the cluster.
//
// CatalogReplay changes its own copy. The copy in a snapshot never changes, and any thread may read it.
#pragma once

namespace pelton::proto {
struct AccessControlEntryRecord;
struct RemoveAccessControlEntryRecord;
}  // namespace pelton::proto

namespace pelton::broker {

class AclStore {
 public:
  void apply(const proto::AccessControlEntryRecord& record);
  void apply(const proto::RemoveAccessControlEntryRecord& record);
};

}  // namespace pelton::broker
