#include "broker/core/config/loggers.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include <fmt/format.h>

#include "broker/core/common/request_logging.h"
#include "broker/core/config/config_resource.h"
#include "reactor/base/log.h"
#include "reactor/base/priority_log.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;

constexpr std::string_view kRoot = "root";
constexpr std::string_view kRequests = "kafka.request.logger";
// Of two names for one level the first is told. Errors are always logged.
constexpr std::pair<std::string_view, LogLevel> kLevels[] = {
    {"TRACE", LogLevel::kTrace}, {"DEBUG", LogLevel::kDebug}, {"INFO", LogLevel::kInfo},
    {"WARN", LogLevel::kWarn},   {"ERROR", LogLevel::kError}, {"FATAL", LogLevel::kError}};

std::atomic<LogLevel> audit_level{LogLevel::kInfo};

auto find_level(std::string_view name) {
  return std::ranges::find(kLevels, name, [](const auto& level) { return level.first; });
}

DescribedConfig describe_logger(std::string_view name, LogLevel level) {
  DescribedConfig logger;
  logger.name = name;
  logger.value = std::string(std::ranges::find(kLevels, level, [](const auto& one) { return one.second; })->first);
  logger.source = ConfigSource::kBrokerLogger;
  logger.documentation = "";
  return logger;
}

ConfigFault check_level(std::string_view logger, std::string_view level) {
  if (find_level(level) != std::end(kLevels)) return {};
  return {ErrorCode::kInvalidConfig,
          fmt::format("{}={}: must be one of TRACE, DEBUG, INFO, WARN, ERROR, FATAL", logger, level)};
}

// The change is recorded at every level, so that a gap in the audit log has an explanation.
void set_audit_level(std::string_view name) {
  LogLevel level = find_level(name)->second;
  if (audit_level.exchange(level, std::memory_order_relaxed) == level) return;
  log_priority_line(LogLevel::kWarn, fmt::format("{}: the level is now {}", kAuditLogger, name));
}

}  // namespace

bool audit_enabled(LogLevel level) { return level >= audit_level.load(std::memory_order_relaxed); }

DescribedConfigs describe_loggers() {
  return {describe_logger(kAuditLogger, audit_level.load(std::memory_order_relaxed)),
          describe_logger(kRequests, logs_requests() ? LogLevel::kDebug : LogLevel::kWarn),
          describe_logger(kRoot, log_level())};
}

ConfigFault check_logger_change(std::string_view logger, int8_t operation,
                                std::optional<std::string_view> level) {
  switch (static_cast<AlterOperation>(operation)) {
    case AlterOperation::kSet:
    case AlterOperation::kDelete: break;
    default:
      return {ErrorCode::kInvalidRequest,
              fmt::format("{}: a logger level supports only the SET and DELETE operations", logger)};
  }
  if (logger != kRoot && logger != kRequests && logger != kAuditLogger) {
    return {ErrorCode::kInvalidConfig,
            fmt::format("unknown logger {}; the loggers are {}, {} and {}", logger, kRoot, kRequests, kAuditLogger)};
  }
  if (static_cast<AlterOperation>(operation) == AlterOperation::kDelete) {
    if (logger != kRoot) return {};
    return {ErrorCode::kInvalidRequest, "the level of the root logger cannot be deleted"};
  }
  return check_level(logger, level.value_or(""));
}

void change_logger(std::string_view logger, int8_t operation, std::optional<std::string_view> level,
                   RepeatedNotice& told) {
  if (static_cast<AlterOperation>(operation) == AlterOperation::kDelete) {
    return logger == kAuditLogger ? set_audit_level("INFO") : set_logs_requests(false);
  }
  auto found = find_level(level.value_or(""));
  if (found == std::end(kLevels)) return;
  if (logger == kAuditLogger) return set_audit_level(found->first);
  if (logger == kRequests) return set_logs_requests(found->second <= LogLevel::kDebug);
  if (found->second == log_level()) return;
  // Said while the one of the two levels holds that shows more.
  if (found->second < log_level()) log_set_level(found->second);
  told.tell("The log level is now {}", found->first);
  log_set_level(found->second);
}

}  // namespace pelton::broker
