#include "broker/security/auth/audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "broker/core/acl/acl_binding.h"
#include "broker/core/config/loggers.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/audit_log.h"
#include "reactor/base/priority_log.h"

namespace pelton::broker {
namespace {

// Any client can cause a denial or a failed login, so their texts are cut shorter than the texts of a change.
constexpr size_t kMaxAuditFieldBytes = 256;
constexpr size_t kMaxAuditChangeBytes = 16 * 1024;

// Returns the text in quotes that it cannot close. The logger escapes control characters and invalid UTF-8.
std::string audit_field(std::string_view text, size_t max_bytes = kMaxAuditFieldBytes) {
  std::string field = "\"";
  for (char c : text.substr(0, max_bytes)) {
    if (c == '"' || c == '\\') field += '\\';
    field += c;
  }
  field += text.size() > max_bytes ? "\"..." : "\"";
  return field;
}

std::string audit_origin(const Request& request) {
  const ConnectionInfo& from = request.connection();
  return fmt::format("principal={} host={} listener={} client_id={} api={}", audit_field(from.principal),
                     from.client.host, from.listener, audit_field(request.client_id()),
                     proto::find_api(static_cast<int16_t>(request.api_key()))->name);
}

}  // namespace

bool AuditBudget::admit(const ConnectionInfo& connection) {
  if (!audit_enabled(LogLevel::kInfo)) return false;
  if (!period_.active()) loop_.timers().start(period_, loop_.now_ns() + kPeriodNs);
  std::hash<std::string> hash;
  size_t client = 31 * hash(connection.principal) + hash(connection.client.host);
  if (clients_.size() == kLines || std::cmp_equal(std::ranges::count(clients_, client), kLinesPerClient)) {
    ++suppressed_;
    return false;
  }
  clients_.push_back(client);
  return true;
}

void AuditBudget::end_period() {
  clients_.clear();
  if (suppressed_ == 0) return;
  log_priority_line(LogLevel::kInfo,
                    fmt::format("{}: suppressed {}={}", kAuditLogger, events_, std::exchange(suppressed_, 0)));
}

void AuditLog::record_denial(const Request& request, Operation operation, ResourceType type,
                             std::string_view resource) {
  if (!denials_.admit(request.connection())) return;
  log_line(LogLevel::kInfo,
           fmt::format("{}: denied {} operation={} resource_type={} resource={}", kAuditLogger, audit_origin(request),
                       name_of(operation), name_of(type), audit_field(resource)));
}

void AuditLog::record_failed_login(const ConnectionInfo& connection, std::string_view mechanism, std::string_view user,
                                   std::string_view reason) {
  if (!failed_logins_.admit(connection)) return;
  log_line(LogLevel::kInfo, fmt::format("{}: login_failed user={} host={} listener={} mechanism={} reason={}",
                                        kAuditLogger, audit_field(user), connection.client.host, connection.listener,
                                        audit_field(mechanism), audit_field(reason)));
}

void audit_failed_login(BrokerShard& here, const ConnectionInfo& connection, std::string_view mechanism,
                        std::string_view user, std::string_view reason) {
  here.audit->record_failed_login(connection, mechanism, user, reason);
}

void audit_change(const Request& request, std::string_view change) {
  if (!audit_enabled(LogLevel::kWarn)) return;
  log_priority_line(LogLevel::kInfo, fmt::format("{}: changed {}: {}{}", kAuditLogger, audit_origin(request),
                                                 change.substr(0, kMaxAuditChangeBytes),
                                                 change.size() > kMaxAuditChangeBytes ? "..." : ""));
}

void audit_acl_change(const Request& request, std::string_view verb, const AclBinding& acl) {
  auto whole = [](std::string_view text) { return audit_field(text, kMaxAuditChangeBytes); };
  audit_change(request, fmt::format("{} the ACL {} {} from {} to {} {} {} {}", verb,
                                    acl.permission == Permission::kAllow ? "ALLOW" : "DENY", whole(acl.principal),
                                    whole(acl.host), name_of(acl.operation), name_of(acl.type),
                                    acl.pattern == PatternType::kLiteral ? "LITERAL" : "PREFIXED", whole(acl.name)));
}

}  // namespace pelton::broker
