// AuditLog: a shard's part of the audit log, which limits the rate of the lines that any client can cause.
//
// The shard owns it. Other code uses it through audit.h and authorize.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/core/acl/acl.h"
#include "broker/core/common/connection_info.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class Request;

// Admits a bounded number of lines in each period, of which one client gets only a part, and reports the number of
// the others when the period ends.
class AuditBudget {
 public:
  static constexpr uint64_t kPeriodNs = 10'000'000'000;
  static constexpr size_t kLines = 100;
  static constexpr size_t kLinesPerClient = 20;

  // `events` is a literal that names the lines in the report.
  AuditBudget(Loop& loop, std::string_view events) : loop_(loop), events_(events) {}
  AuditBudget(const AuditBudget&) = delete;
  AuditBudget& operator=(const AuditBudget&) = delete;

  bool admit(const ConnectionInfo& connection);
  void end_period();

 private:
  Loop& loop_;
  std::string_view events_;
  std::vector<size_t> clients_;  // It has a hash of the principal and the address for each line of this period.
  uint64_t suppressed_ = 0;
  Timer period_ = Timer::bind<&AuditBudget::end_period>(this);
};

class AuditLog {
 public:
  explicit AuditLog(Loop& loop) : denials_(loop, "denials"), failed_logins_(loop, "failed_logins") {}

  void record_denial(const Request& request, Operation operation, ResourceType type, std::string_view resource);
  void record_failed_login(const ConnectionInfo& connection, std::string_view mechanism, std::string_view user,
                           std::string_view reason);
  // Reports the suppressed lines now. Call it at shutdown, when no more requests arrive.
  void flush() {
    denials_.end_period();
    failed_logins_.end_period();
  }

 private:
  AuditBudget denials_;
  AuditBudget failed_logins_;
};

}  // namespace pelton::broker
