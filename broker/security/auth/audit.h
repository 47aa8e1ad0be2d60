// The audit log: denials, failed logins and changes to security settings. Any shard may write to it.
// The functions escape the texts that they receive, which must not hold secrets.
#pragma once

#include <string_view>

#include "broker/core/common/connection_info.h"

namespace pelton::broker {

struct AclBinding;
struct BrokerShard;
class Request;

// `user` is the name that the client claimed, and may be empty.
void audit_failed_login(BrokerShard& here, const ConnectionInfo& connection, std::string_view mechanism,
                        std::string_view user, std::string_view reason);

// Records a change that is committed, such as "deleted the SCRAM-SHA-256 credential of user alice".
void audit_change(const Request& request, std::string_view change);

// Records a committed change of an ACL. `verb` is "created" or "deleted".
void audit_acl_change(const Request& request, std::string_view verb, const AclBinding& acl);

}  // namespace pelton::broker
