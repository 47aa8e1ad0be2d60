#include "broker/auth/audit.h"
#include "broker/auth/authorize.h"
namespace pelton::broker {  // PLACEHOLDER
void audit_failed_login(BrokerShard&, const ConnectionInfo&, std::string_view, std::string_view, std::string_view) {}
void audit_change(const Request&, std::string_view) {}
bool authorize_quietly(const Request&, Operation, ResourceType, std::string_view) { return true; }
bool authorize_any(const Request&, Operation, ResourceType) { return true; }
std::function<bool(std::string_view)> permission_filter(const Request&, Operation, ResourceType) { return {}; }
}
