#include "broker/acl/acl_store.h"
namespace pelton::broker {
void AclStore::apply(const proto::AccessControlEntryRecord&) {}  // PLACEHOLDER
void AclStore::apply(const proto::RemoveAccessControlEntryRecord&) {}  // PLACEHOLDER
}
